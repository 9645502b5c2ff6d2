"""Claims and devices as the scheduler knows them: what the caches show, and allocations that are being written."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import NamedTuple

from orchestrator.api.devices.allocation import MAX_CONSUMERS, results
from orchestrator.api.devices.claims import MAX_ALTERNATIVES
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.allocator import AllocationError, Pick, Search, TooLong
from orchestrator.scheduler.devices.claims import Claim, claim_of
from orchestrator.scheduler.devices.extended import Served, extended_requests
from orchestrator.scheduler.devices.inventory import Inventory, Offer, selector_terms
from orchestrator.scheduler.devices.results import allocation_of
from orchestrator.scheduler.devices.usage import Usage
from orchestrator.scheduler.node_facts import NodeFacts
from orchestrator.scheduler.node_selector import matches_labels
from orchestrator.scheduler.shape import Shape

NOT_CREATED = "ResourceClaim not created yet"
PAUSED = "waiting for allocations of an earlier scheduler to end"
UNAVAILABLE = "resourceclaim not available on the node"
NO_DEVICES = "cannot allocate all claims"
INVALID_POOLS = "invalid resource pools were encountered"
TIMED_OUT = "timed out trying to allocate devices"
FAILED = 'running "DynamicResources" filter plugin: '
"""The prefix of a node's rejection reason if the device search failed with an error. The pod is then not placed on any
other node either."""
EXTENDED_NAME = "<extended-resources>"

MAX_STEPS = 50_000
"""The maximum number of attempts to take a device on one node, about 0.2 s. The limit counts steps instead of time, so
that scheduling is reproducible."""
FEW_STEPS = 1_000
"""The step limit for the remaining nodes after the search on one node has reached ``MAX_STEPS``."""
MAX_DEMANDS = 32
"""The most distinct sets of claim specs whose search results are cached, each for every node."""


class Verdict(NamedTuple):
    """The devices for the unallocated claims of a pod on a node, or the reason why there are none."""

    reason: str = ""
    picks: Sequence[Pick] = ()


@dataclass(frozen=True, slots=True)
class Use:
    """A pod uses a claim with this allocation. ``new``: the allocation may not be stored yet."""

    key: str
    uid: str
    allocation: Object
    new: bool


@dataclass(frozen=True, slots=True)
class ExtendedUse:
    """A claim to create for the extended resources of a pod."""

    devices: Object
    served: Sequence[Served]
    allocation: Object


@dataclass(frozen=True, slots=True, eq=False)
class ClaimPlan:
    """What to write before the pod with the uid ``pod`` is bound."""

    pod: str
    uses: tuple[Use, ...]
    extended: ExtendedUse | None

    def new_allocations(self) -> list[Object]:
        return [use.allocation for use in self.uses if use.new] + ([self.extended.allocation] if self.extended else [])


_Verdicts = dict[str, tuple[Offer, list[int], Verdict]]
"""Cached search results by node name, each with the node's devices and the pool versions for which it is valid."""


@dataclass(slots=True)
class Devices:
    inventory: Inventory = field(default_factory=Inventory)
    claims: dict[str, Claim] = field(default_factory=dict)
    extended_of: dict[str, set[str]] = field(default_factory=dict)
    """The keys of the claims for extended resources, by the uid of their pod."""
    paused: bool = False
    """True while nothing may be allocated, because an earlier scheduler's allocations may still be in flight."""
    _usage: Usage = field(default_factory=Usage)
    _writing: dict[str, dict[ClaimPlan, Use]] = field(default_factory=dict)
    """The plans that are being written, by the uid of each of their claims."""
    _verdicts: OrderedDict[tuple[str, ...], _Verdicts] = field(default_factory=OrderedDict)

    def set_claim(self, key: str, obj: Object | None) -> bool:
        """Records a changed claim, or a deleted one (None). Returns whether devices were freed."""
        old, new = self.claims.pop(key, None), None if obj is None else claim_of(key, obj)
        if old is not None and old.extended:
            self.extended_of[old.owner].discard(key)
            if not self.extended_of[old.owner]:
                del self.extended_of[old.owner]
        if new is not None:
            self.claims[key] = new
            if new.extended:
                self.extended_of.setdefault(new.owner, set()).add(key)
        before, after = (claim.allocation if claim is not None else None for claim in (old, new))
        if before != after:
            self._usage.remove(before)
            self._usage.add(after)
        return before is not None and before != after

    def assume(self, plan: ClaimPlan) -> None:
        """Reserves the devices of the plan, so that no other claim gets them until ``forget`` is called."""
        for use in plan.uses:
            self._writing.setdefault(use.uid, {})[plan] = use
        for allocation in plan.new_allocations():
            self._usage.add(allocation)

    def forget(self, plan: ClaimPlan) -> None:
        for use in plan.uses:
            del self._writing[use.uid][plan]
            if not self._writing[use.uid]:
                del self._writing[use.uid]
        for allocation in plan.new_allocations():
            self._usage.remove(allocation)

    def _allocation(self, claim: Claim) -> Object | None:
        """The stored allocation, or the one that is being written."""
        if claim.allocation is not None:
            return claim.allocation
        return next((use.allocation for use in self._writing.get(claim.uid, {}).values() if use.new), None)

    def _consumers(self, claim: Claim) -> set[str]:
        return claim.consumers | {plan.pod for plan in self._writing.get(claim.uid, ())}

    # questions about a pod

    def concerns(self, shape: Shape) -> bool:
        return shape.device_claims is not None or any(name in self.inventory.extended for name in shape.requests)

    def refusal(self, shape: Shape) -> str:
        """Why the pod's claims cannot be used on any node; "" if they can. Call this before the other queries."""
        if self.paused:
            return PAUSED
        wanted = shape.device_claims
        if wanted is None:
            return ""
        if not wanted.complete:
            return f'pod "{shape.namespace}/{wanted.pod}": {NOT_CREATED}'
        for name in wanted.names:
            key = f"{shape.namespace}/{name}"
            claim = self.claims.get(key)
            if claim is None:
                return f'could not find ResourceClaim "{key}"'
            if claim.deleting:
                return f'resourceclaim "{name}" is being deleted'
            if name in wanted.generated and claim.owner != wanted.uid:
                return f"ResourceClaim {key} was not created for Pod {shape.namespace}/{wanted.pod} (Pod is not owner)"
            if len(self._consumers(claim) - {wanted.uid}) >= MAX_CONSUMERS:
                return "resourceclaim in use"
            for options in claim.requests if self._allocation(claim) is None else ():
                for option in options:
                    if option.device_class not in self.inventory.classes:
                        return f"request {option.name}: device class {option.device_class} does not exist"
        return ""

    def _claims(self, shape: Shape) -> list[Claim]:
        names = shape.device_claims.names if shape.device_claims is not None else ()
        return [self.claims[f"{shape.namespace}/{name}"] for name in names]

    def _unallocated(self, shape: Shape) -> list[Claim]:
        return [claim for claim in self._claims(shape) if self._allocation(claim) is None]

    def verdicts(self, shape: Shape, nodes: Iterable[NodeFacts | None]) -> Iterator[Verdict]:
        own = self._unallocated(shape)
        allocated = [(claim, held) for claim in self._claims(shape) if (held := self._allocation(claim)) is not None]
        failed = any(isinstance(claim.binding(), str) for claim, _ in allocated)
        selectors = [selector_terms(held.get("nodeSelector")) for _, held in allocated]
        provided = [name for name in shape.requests if name in self.inventory.extended]
        by_lack: dict[tuple[str, ...], tuple[list[Claim], _Verdicts]] = {}
        steps = MAX_STEPS
        for node in nodes:
            if (
                node is None
                or failed
                or not all(matches_labels({}, each, node.name, node.labels) for each in selectors)
            ):
                yield Verdict(UNAVAILABLE)
                continue
            lacking = tuple(name for name in provided if not node.allocatable.get(name))
            if lacking not in by_lack:
                claims = [*own, self._extended(shape, node)[0]] if lacking else own
                by_lack[lacking] = claims, self._kept(claims)
            verdict = self._verdict(*by_lack[lacking], node, steps)
            if verdict.reason == TIMED_OUT:
                steps = FEW_STEPS
            yield verdict

    def _extended(self, shape: Shape, node: NodeFacts) -> tuple[Claim, list[Served]]:
        """The claim for the extended resources that the node does not have itself. It may have no requests."""
        known = self.inventory.extended
        classes = {name: known[name] for name in shape.requests if name in known and not node.allocatable.get(name)}
        requests, served = extended_requests(shape.spec, classes)
        obj = {"metadata": {}, "spec": {"devices": {"requests": requests}}}
        return claim_of(f"{shape.namespace}/{EXTENDED_NAME}", obj), served

    def _kept(self, claims: Sequence[Claim]) -> _Verdicts:
        """The cached search results for claims with these specs.

        Claims from one template share them, so a search is repeated only on nodes that have changed.
        """
        demand = tuple(claim.demand for claim in claims)
        kept = self._verdicts.setdefault(demand, {})
        self._verdicts.move_to_end(demand)
        if len(self._verdicts) > MAX_DEMANDS:
            self._verdicts.popitem(last=False)
        return kept

    def _verdict(self, claims: Sequence[Claim], kept: _Verdicts, node: NodeFacts, steps: int) -> Verdict:
        offer = self.inventory.offer(node)
        versions = [self._usage.versions.get(pool, 0) for pool in offer.pools]
        held = kept.get(node.name)
        if held is not None and held[0] is offer and held[1] == versions:
            return held[2]
        try:
            picks = Search(claims, offer, self.inventory.classes, self._usage).run(steps)
        except AllocationError as error:
            return Verdict(f"{FAILED}{error}")  # not cached, because the message names the claim
        except TooLong:
            verdict = Verdict(TIMED_OUT)
        else:
            valid = all(pool.valid or not pool.complete for pool in offer.pools.values())
            verdict = Verdict("", picks) if picks is not None else Verdict(NO_DEVICES if valid else INVALID_POOLS)
        kept[node.name] = offer, versions, verdict
        return verdict

    def forget_nodes(self) -> None:
        """Clears the cached search results and device lists of all nodes. Called after a node was removed."""
        self._verdicts.clear()
        self.inventory.forget_offers()

    def has_alternatives(self, shape: Shape) -> bool:
        return any(len(options) > 1 for claim in self._claims(shape) for options in claim.requests)

    def scores(self, shape: Shape, nodes: Iterable[NodeFacts | None]) -> Iterator[int]:
        """A score for each node: higher if earlier entries of ``firstAvailable`` are chosen there."""
        own = self._unallocated(shape)
        fixed = sum(
            _preference(claim, {result["request"] for result in results(self._allocation(claim))})
            for claim in self._claims(shape)
        )
        for verdict in self.verdicts(shape, nodes):
            yield fixed + sum(
                _preference(claim, {pick.option.name for pick in verdict.picks if pick.claim == index})
                for index, claim in enumerate(own)
            )

    def plan(self, shape: Shape, pod: str, node: NodeFacts, ids: Random) -> ClaimPlan:
        """The allocations to write for the pod on ``node``, which must have passed the filter."""
        (verdict,) = self.verdicts(shape, [node])
        assert not verdict.reason, "the node has passed the filter, and nothing has changed since"
        extended, served = self._extended(shape, node)
        made: dict[Claim, Object] = {}
        for index, claim in enumerate([*self._unallocated(shape), extended]):
            picks = [pick for pick in verdict.picks if pick.claim == index]
            made[claim] = allocation_of(claim, picks, node.name, self.inventory.classes, ids)
        uses = tuple(
            Use(claim.key, claim.uid, made.get(claim) or self._allocation(claim) or {}, claim.allocation is None)
            for claim in self._claims(shape)
        )
        return ClaimPlan(pod, uses, ExtendedUse(extended.devices, served, made[extended]) if served else None)

    def in_the_way(self, shape: Shape, pod: str, nodes: Sequence[NodeFacts]) -> Claim | None:
        """An allocated claim that no other pod uses and that keeps the pod from some node."""
        for claim in self._claims(shape):
            if claim.allocation is not None and self._consumers(claim) <= {pod}:
                terms = selector_terms(claim.allocation.get("nodeSelector"))
                everywhere = all(matches_labels({}, terms, node.name, node.labels) for node in nodes)
                if not everywhere or isinstance(claim.binding(), str):
                    return claim
        return None


def _preference(claim: Claim, chosen: set[str]) -> int:
    ranked = (each for options in claim.requests for each in enumerate(options))
    return sum(MAX_ALTERNATIVES - rank for rank, option in ranked if option.name in chosen and "/" in option.name)
