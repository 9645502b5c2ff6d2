"""Inter-pod affinity and anti-affinity: the pod's own terms, and the terms of placed pods that select the pod."""

from collections.abc import Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.constraints.counters import AFFINITY, ANTI_AFFINITY, sum_by_domain
from orchestrator.scheduler.constraints.terms import PodTerm
from orchestrator.scheduler.framework import MAX_SCORE, Block, Filter, Nodes, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot

REASON_EXISTING = "node(s) didn't satisfy existing pods anti-affinity rules"
REASON_AFFINITY = "node(s) didn't match pod affinity rules"
REASON_ANTI_AFFINITY = "node(s) didn't match pod anti-affinity rules"

HARD_AFFINITY_WEIGHT = 1
"""The score that a required affinity term of a placed pod adds to its domain, unless the profile sets another."""


class InterPodAffinity(Filter):
    name = "InterPodAffinity"
    scope = Scope.CLUSTER

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        if shape.terms.affinity or shape.terms.anti_affinity:
            return True
        return any(role == ANTI_AFFINITY for role, _ in snapshot.counters.existing_terms(shape.namespace, shape.labels))

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        blocks = self.session(shape, nodes.snapshot).blocks()
        return [Block(nodes.cut(block.nodes), block.reason, block.resolvable) for block in blocks]

    def session(self, shape: Shape, snapshot: Snapshot) -> AffinityFilterSession:
        return AffinityFilterSession(shape, snapshot)

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        if reason == REASON_AFFINITY:
            return [_explain_affinity(shape, nodes)]
        return _explain_anti_affinity(shape, nodes, of_placed_pods=reason == REASON_EXISTING)


class InterPodAffinityScore(Score):
    name = "InterPodAffinity"
    scope = Scope.CLUSTER

    def __init__(self, hard_weight: int = HARD_AFFINITY_WEIGHT, *, ignore_preferred_of_others: bool = False) -> None:
        self._hard_weight = hard_weight
        self._ignore_preferred = ignore_preferred_of_others

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        if shape.terms.preferred:
            return True
        if self._ignore_preferred:
            return False
        if shape.terms.affinity:
            return True
        return any(role != ANTI_AFFINITY for role, _ in snapshot.counters.existing_terms(shape.namespace, shape.labels))

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        feasible = nodes.snapshot.present[: nodes.snapshot.size]
        return nodes.cut(self.session(shape, nodes.snapshot).scores(feasible))

    def session(self, shape: Shape, snapshot: Snapshot) -> AffinityScoreSession:
        return AffinityScoreSession(shape, snapshot, self._hard_weight)


class _DomainSums:
    """Adds up per-node values for each domain of one topology key."""

    def __init__(self, snapshot: Snapshot, topology: str) -> None:
        self.ids = snapshot.domains(topology)
        self.sums = np.zeros(int(self.ids.max(initial=0)) + 1, np.int64)

    def add(self, by_node: Ints) -> None:
        summed = sum_by_domain(by_node, self.ids)
        self.sums[: len(summed)] += summed

    def add_at_node(self, column: int, amount: int) -> None:
        domain = self.ids[column]
        if domain:
            self.sums[domain] += amount

    def by_node(self) -> Ints:
        sums: Ints = self.sums[self.ids]
        return sums


def _selects_own_pod(term: PodTerm, shape: Shape, snapshot: Snapshot) -> bool:
    """Whether the pod's term selects the pod itself."""
    return term.pods.matches(shape.namespace, shape.labels, lambda name: snapshot.namespaces.get(name, {}))


class AffinityFilterSession:
    def __init__(self, shape: Shape, snapshot: Snapshot) -> None:
        self._size = snapshot.size
        terms = shape.terms
        self._affinity = [_DomainSums(snapshot, term.topology) for term in terms.affinity]
        self._selects_itself = all(_selects_own_pod(term, shape, snapshot) for term in terms.affinity)
        if terms.affinity:
            matching_counts = snapshot.counters.counts(tuple(term.pods for term in terms.affinity), terminating=True)
            for domains in self._affinity:
                domains.add(matching_counts[: self._size].astype(np.int64))
        self._anti = [
            (_DomainSums(snapshot, t.topology), _selects_own_pod(t, shape, snapshot)) for t in terms.anti_affinity
        ]
        for term, (domains, _) in zip(terms.anti_affinity, self._anti, strict=True):
            counts = snapshot.counters.counts((term.pods,), terminating=True)
            domains.add(counts[: self._size].astype(np.int64))
        self._existing: dict[str, _DomainSums] = {}
        for role, existing in snapshot.counters.existing_terms(shape.namespace, shape.labels):
            if role == ANTI_AFFINITY:
                topology = existing.term.topology
                existing_domains = self._existing.setdefault(topology, _DomainSums(snapshot, topology))
                existing_domains.add(existing.counts[: self._size].astype(np.int64))

    def blocks(self) -> Sequence[Block]:
        """Rejects each node for the first reason that applies: the pod's affinity, its anti-affinity, or the
        anti-affinity of placed pods."""
        feasible = np.ones(self._size, np.bool_)
        blocks: list[Block] = []
        for violating, reason, resolvable in (
            (self._nodes_lacking_affinity(), REASON_AFFINITY, False),
            (self._nodes_with_matches([domains for domains, _ in self._anti]), REASON_ANTI_AFFINITY, True),
            (self._nodes_with_matches(list(self._existing.values())), REASON_EXISTING, True),
        ):
            blocked = feasible & violating
            blocks.append(Block(blocked, reason, resolvable))
            feasible &= ~blocked
        return blocks

    def _nodes_lacking_affinity(self) -> Mask:
        """Nodes without the pods that required affinity selects. The first pod of a group that selects itself needs
        only the topology labels."""
        missing = np.zeros(self._size, np.bool_)
        anywhere = any(domains.sums.any() for domains in self._affinity)
        for domains in self._affinity:
            missing |= domains.ids == 0
            if anywhere or not self._selects_itself:
                missing |= domains.by_node() <= 0
        return missing

    def _nodes_with_matches(self, domain_sums: Sequence[_DomainSums]) -> Mask:
        matched = np.zeros(self._size, np.bool_)
        for domains in domain_sums:
            matched |= domains.by_node() > 0
        return matched

    def placed(self, column: int) -> None:
        for domains in self._affinity if self._selects_itself else ():
            domains.add_at_node(column, 1)
        for domains, matches in self._anti:
            if matches:
                domains.add_at_node(column, 1)


class AffinityScoreSession:
    def __init__(self, shape: Shape, snapshot: Snapshot, hard_weight: int) -> None:
        self._snapshot = snapshot
        self._sums_by_topology: dict[str, _DomainSums] = {}
        self._increment_by_topology: dict[str, int] = {}
        """What one more pod of the shape adds to the sum of its domain, by topology key."""
        for term in shape.terms.preferred:
            counts = snapshot.counters.counts((term.pods,), terminating=True)
            self._add_term(term, counts, term.weight)
            self._add_self_matching_term(term, shape, 2 * term.weight)
        for term in shape.terms.affinity:
            self._add_self_matching_term(term, shape, hard_weight)
        for role, existing in snapshot.counters.existing_terms(shape.namespace, shape.labels):
            if role != ANTI_AFFINITY:
                weight = hard_weight if role == AFFINITY else existing.term.weight
                self._add_term(existing.term, existing.counts, weight)

    def _add_self_matching_term(self, term: PodTerm, shape: Shape, amount: int) -> None:
        """Counts a term that selects pods of its own shape: each placed pod adds to the score of the next one."""
        if _selects_own_pod(term, shape, self._snapshot):
            self._increment_by_topology[term.topology] = self._increment_by_topology.get(term.topology, 0) + amount

    def _add_term(self, term: PodTerm, counts: np.ndarray[tuple[int], np.dtype[np.int32]], weight: int) -> None:
        domains = self._get_domain_sums(term.topology)
        domains.add(counts[: self._snapshot.size].astype(np.int64) * weight)

    def _get_domain_sums(self, topology: str) -> _DomainSums:
        sums = self._sums_by_topology.get(topology)
        if sums is None:
            sums = self._sums_by_topology[topology] = _DomainSums(self._snapshot, topology)
        return sums

    def scores(self, feasible: Mask) -> Ints:
        raw = np.zeros(len(feasible), np.int64)
        for domains in self._sums_by_topology.values():
            raw += domains.by_node()
        feasible_scores = raw[feasible]
        lowest, highest = int(feasible_scores.min(initial=2**62)), int(feasible_scores.max(initial=-(2**62)))
        if highest <= lowest:
            return np.zeros(len(feasible), np.int64)
        return (MAX_SCORE * ((raw - lowest) / (highest - lowest))).astype(np.int64)

    def placed(self, column: int) -> None:
        for topology, amount in self._increment_by_topology.items():
            self._get_domain_sums(topology).add_at_node(column, amount)


def _explain_affinity(shape: Shape, nodes: Nodes) -> Reason:
    field, remedy = "spec.affinity.podAffinity", "Start the pods that it needs, or relax the rule."
    for term in shape.terms.affinity:
        if not nodes.cut(nodes.snapshot.domains(term.topology)).any():
            text = f"{field} has the topologyKey {term.topology}, and the nodes lack that label"
            return Reason(text, field, remedy="Correct the topologyKey, or label the nodes.")
    wanted = " and ".join(_format_term(term) for term in shape.terms.affinity)
    return Reason(f"{field} wants it beside pods {wanted} that do not run there", field, remedy=remedy)


def _format_term(term: PodTerm) -> str:
    scope = "that namespaceSelector selects" if term.pods.namespace_selector else format_names(term.pods.namespaces)
    return f"with {term.pods.selector or 'any labels'} in the namespace {scope}"


def _explain_anti_affinity(shape: Shape, nodes: Nodes, *, of_placed_pods: bool) -> list[Reason]:
    """Name the pods in the domains of these nodes that the pod avoids, or that avoid the pod."""
    snapshot, field = nodes.snapshot, "spec.affinity.podAntiAffinity"
    domains_by_key: dict[str, set[int]] = {}
    pods_by_key: dict[str, list[str]] = {}
    for column in snapshot.columns.values():
        for pod in snapshot.on_node[column].values():
            avoiding, avoided = (pod.shape, shape) if of_placed_pods else (shape, pod.shape)
            for term in avoiding.terms.anti_affinity:
                domains = snapshot.domains(term.topology)
                if term.topology not in domains_by_key:
                    domains_by_key[term.topology] = set(nodes.cut(domains).tolist()) - {0}
                if domains[column] in domains_by_key[term.topology] and _selects_own_pod(term, avoided, snapshot):
                    pods_by_key.setdefault(term.topology, []).append(f"pod/{pod.name}")
    reasons = []
    for key, titles in pods_by_key.items():
        pods = format_names(titles)
        rule = f"{field} of {pods} keeps it away" if of_placed_pods else f"{field} keeps it away from {pods}"
        owner, remedy = pods if of_placed_pods else "", "Add a node that fits, or relax the rule."
        reasons.append(Reason(f"{rule} (topologyKey {key})", field, owner, remedy))
    return reasons
