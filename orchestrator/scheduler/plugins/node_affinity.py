"""``nodeSelector`` and node affinity, required and preferred. Each distinct label value is compared only once."""

from collections.abc import Iterable, Sequence

import numpy as np

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.node_terms import NAME_FIELD, NodeRequirement, NodeTerm
from orchestrator.scheduler.constraints.node_selector import PreferredNodeTerm, format_node_terms
from orchestrator.scheduler.framework import Block, Filter, Nodes, Normalize, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot

REASON = "node(s) didn't match Pod's node affinity/selector"
REASON_ENFORCED = "node(s) didn't match scheduler-enforced node affinity"
REASON_NAMES = "node(s) didn't satisfy plugin(s) [NodeAffinity]"
REASON_CONFLICT = "pod affinity terms conflict"


class NodeAffinity(Filter):
    """Filters by ``nodeSelector`` and required node affinity.

    ``added`` has the terms that the profile requires for all its pods (``addedAffinity``).
    """

    name = "NodeAffinity"
    scope = Scope.STATIC

    def __init__(self, added: Sequence[NodeTerm] | None = None) -> None:
        self._added = added

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.node_selector) or shape.node_terms is not None or self._added is not None

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        pod_block = Block(~matching_nodes(shape, nodes), REASON, False)
        if self._added is None:
            return [pod_block]
        enforced = ~match_any_term(self._added, nodes)
        return [Block(enforced, REASON_ENFORCED, False), Block(pod_block.nodes & ~enforced, REASON, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        if reason == REASON_ENFORCED:
            return [Reason("the scheduler's profile allows other nodes only", "addedAffinity")]
        return [explain_node_selection(shape, nodes)]


class NodeNameTerms(Filter):
    """Required terms that list node names. They exclude all other nodes before any other filter runs."""

    name = "NodeAffinity"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return _required_node_names(shape) is not None

    def refuses(self, shape: Shape, snapshot: Snapshot) -> str:
        return "" if _required_node_names(shape) else REASON_CONFLICT

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        names = _required_node_names(shape) or frozenset()
        return [Block(~match_names(names, nodes), REASON_NAMES, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        return [explain_node_selection(shape, nodes)]


class PreferredNodeAffinity(Score):
    name = "NodeAffinity"
    scope = Scope.STATIC
    normalize = Normalize.HIGHEST_IS_BEST

    def __init__(self, added: Sequence[PreferredNodeTerm] = ()) -> None:
        self._added = tuple(added)

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.node_preferences or self._added)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        total = np.zeros(len(nodes), np.int64)
        for preference in (*shape.node_preferences, *self._added):
            if preference.weight and not preference.term.empty:
                total += preference.weight * _match_term(preference.term, nodes)
        return total


def matching_nodes(shape: Shape, nodes: Nodes) -> Mask:
    """The nodes that match the pod's ``nodeSelector`` and required affinity."""
    allowed = nodes.every()
    for key, value in shape.node_selector.items():
        labels = nodes.snapshot.label(key)
        allowed &= nodes.cut(labels.ids) == labels.values.get(value, -1)
    if shape.node_terms is not None:
        allowed &= match_any_term(shape.node_terms, nodes)
    return allowed


def match_any_term(terms: Sequence[NodeTerm], nodes: Nodes) -> Mask:
    """The nodes that match at least one of the terms."""
    matched = nodes.none()
    for term in terms:
        if not term.empty:
            matched |= _match_term(term, nodes)
    return matched


def match_names(names: Iterable[str], nodes: Nodes) -> Mask:
    """The nodes with these names, looked up by name instead of searching all nodes."""
    columns = nodes.snapshot.columns
    named_columns = [columns[name] for name in names if name in columns]
    if nodes.columns is not None:
        matching: Mask = np.isin(nodes.columns, named_columns)
        return matching
    mask = nodes.none()
    mask[named_columns] = True
    return mask


def _required_node_names(shape: Shape) -> frozenset[str] | None:
    """The only node names that the required terms can match; None if some term does not restrict names."""
    if not shape.node_terms:
        return None
    names_by_term = [term.names() for term in shape.node_terms]
    return None if None in names_by_term else frozenset().union(*(names for names in names_by_term if names))


def _match_term(term: NodeTerm, nodes: Nodes) -> Mask:
    allowed = nodes.every()
    for requirement in term.labels:
        allowed &= _match_label_requirement(requirement, nodes)
    for requirement in term.fields:
        if requirement.key == NAME_FIELD and requirement.operator == "In":
            allowed &= match_names(requirement.values, nodes)
        elif requirement.key == NAME_FIELD and requirement.operator == "NotIn":
            allowed &= ~match_names(requirement.values, nodes)
        elif requirement.key == NAME_FIELD:
            allowed &= np.array([requirement.matches(name) for name in nodes.names()], np.bool_)
        else:
            allowed[:] = False
    return allowed


def _match_label_requirement(requirement: NodeRequirement, nodes: Nodes) -> Mask:
    labels = nodes.snapshot.label(requirement.key)
    if requirement.operator in ("Gt", "Lt"):
        verdicts = np.array([False, *map(requirement.matches, labels.values)], np.bool_)
    else:
        verdicts = np.full(len(labels.values) + 1, requirement.operator in ("NotIn", "Exists"))
        verdicts[0] = requirement.matches(None)
        for value in labels.values.keys() & requirement.values:
            verdicts[labels.values[value]] = requirement.matches(value)
    matching: Mask = verdicts[nodes.cut(labels.ids)]
    return matching


def explain_node_selection(shape: Shape, nodes: Nodes) -> Reason:
    """Name the pod's ``nodeSelector``, its required affinity or both, whichever exclude these nodes."""
    rules: dict[str, str] = {}
    if any(not shape.node_selector.items() <= labels.items() for labels in nodes.labels()):
        rules["spec.nodeSelector"] = ",".join(f"{key}={value}" for key, value in sorted(shape.node_selector.items()))
    if shape.node_terms is not None and not match_any_term(shape.node_terms, nodes).all():
        rules["spec.affinity.nodeAffinity"] = format_node_terms(shape.node_terms)
    text = "none has the labels of " + " and ".join(f"{field} {value}" for field, value in rules.items())
    labels = rules.get("spec.nodeSelector", "KEY=VALUE").replace(",", " ")
    remedy = f"Correct the selector, or label a node: kubectl label node {min(nodes.names())} {labels} --overwrite"
    return Reason(text, next(iter(rules), ""), remedy=remedy)
