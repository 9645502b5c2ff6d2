"""Claims and devices as the scheduler knows them: what the caches show, and allocations that are being written."""

from collections import OrderedDict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import NamedTuple

from orchestrator.api.groups.devices.allocation import MAX_CONSUMERS, allocation_results
from orchestrator.api.groups.devices.claims import MAX_ALTERNATIVES
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NodeTerm, matches_node
from orchestrator.scheduler.devices.allocator import AllocationError, DevicePick, DeviceSearch, StepLimitExceeded
from orchestrator.scheduler.devices.claims import DeviceClaim, parse_claim
from orchestrator.scheduler.devices.extended import RequestMapping, build_extended_requests
from orchestrator.scheduler.devices.inventory import DeviceInventory, NodeDevices, parse_selector_terms
from orchestrator.scheduler.devices.results import build_allocation
from orchestrator.scheduler.devices.usage import DeviceUsage
from orchestrator.scheduler.node_info import NodeInfo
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

DEFAULT_SEARCH_SECONDS = 10.0
STEPS_PER_SECOND = 5_000
"""The attempts to take a device on one node that each second of ``filterTimeout`` allows. The limit counts steps
instead of time, so that scheduling is reproducible. The 50,000 steps of the default take about 0.2 s."""
MAX_STEPS = 500_000
"""The highest limit, even without a timeout, because the search blocks the event loop."""
FEW_STEPS = 1_000
"""The lowest limit. It also applies to the remaining nodes after the search on one node has timed out."""
MAX_CACHED_SPECS = 32
"""The most distinct sets of claim specs whose search results are cached, each for every node."""


class SearchResult(NamedTuple):
    """The devices for the unallocated claims of a pod on a node, or the reason why there are none."""

    reason: str = ""
    picks: Sequence[DevicePick] = ()


@dataclass(frozen=True, slots=True)
class ClaimUse:
    """A pod uses a claim with this allocation. ``new``: the allocation may not be stored yet."""

    key: str
    uid: str
    allocation: Object
    new: bool


@dataclass(frozen=True, slots=True)
class ExtendedUse:
    """A claim to create for the extended resources of a pod."""

    devices: Object
    mappings: Sequence[RequestMapping]
    allocation: Object


@dataclass(frozen=True, slots=True, eq=False)
class ClaimPlan:
    """What to write before the pod with the uid ``pod`` is bound."""

    pod: str
    uses: tuple[ClaimUse, ...]
    extended: ExtendedUse | None

    def new_allocations(self) -> list[Object]:
        return [use.allocation for use in self.uses if use.new] + ([self.extended.allocation] if self.extended else [])


_ResultCache = dict[str, tuple[NodeDevices, list[int], SearchResult]]
"""Cached search results by node name, each with the node's devices and the pool versions for which it is valid."""


@dataclass(slots=True)
class DeviceState:
    search_seconds: Mapping[str, float]
    """The ``filterTimeout`` of each scheduler profile."""
    inventory: DeviceInventory
    claims: dict[str, DeviceClaim] = field(default_factory=dict)
    extended_of: dict[str, set[str]] = field(default_factory=dict)
    """The keys of the claims for extended resources, by the uid of their pod."""
    paused: bool = False
    """True while nothing may be allocated, because an earlier scheduler's allocations may still be in flight."""
    _usage: DeviceUsage = field(init=False)
    _writing: dict[str, dict[ClaimPlan, ClaimUse]] = field(default_factory=dict)
    """The plans that are being written, by the uid of each of their claims."""
    _search_results: OrderedDict[tuple[object, ...], _ResultCache] = field(default_factory=OrderedDict)

    def __post_init__(self) -> None:
        self._usage = DeviceUsage(self.inventory.report_pool_change)

    def set_claim(self, key: str, obj: Object | None) -> bool:
        """Records a changed claim, or a deleted one (None). Returns whether devices were freed."""
        old, new = self.claims.pop(key, None), None if obj is None else parse_claim(key, obj)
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

    def _get_allocation(self, claim: DeviceClaim) -> Object | None:
        """The stored allocation, or the one that is being written."""
        if claim.allocation is not None:
            return claim.allocation
        return next((use.allocation for use in self._writing.get(claim.uid, {}).values() if use.new), None)

    def _get_consumers(self, claim: DeviceClaim) -> set[str]:
        return claim.consumers | {plan.pod for plan in self._writing.get(claim.uid, ())}

    # questions about a pod

    def concerns(self, shape: Shape) -> bool:
        return shape.device_claims is not None or any(name in self.inventory.extended for name in shape.requests)

    def refusal(self, shape: Shape) -> str:
        """Why the pod's claims cannot be used on any node; "" if they can. Call this before the other queries."""
        if self.paused:
            return PAUSED
        device_claims = shape.device_claims
        if device_claims is None:
            return ""
        if not device_claims.complete:
            return f'pod "{shape.namespace}/{device_claims.pod}": {NOT_CREATED}'
        for name in device_claims.names:
            key = f"{shape.namespace}/{name}"
            claim = self.claims.get(key)
            if claim is None:
                return f'could not find ResourceClaim "{key}"'
            if claim.deleting:
                return f'resourceclaim "{name}" is being deleted'
            if name in device_claims.generated and claim.owner != device_claims.uid:
                return (
                    f"ResourceClaim {key} was not created for Pod "
                    f"{shape.namespace}/{device_claims.pod} (Pod is not owner)"
                )
            if len(self._get_consumers(claim) - {device_claims.uid}) >= MAX_CONSUMERS:
                return "resourceclaim in use"
            for options in claim.requests if self._get_allocation(claim) is None else ():
                for option in options:
                    if option.device_class not in self.inventory.classes:
                        return f"request {option.name}: device class {option.device_class} does not exist"
        return ""

    def _list_pod_claims(self, shape: Shape) -> list[DeviceClaim]:
        names = shape.device_claims.names if shape.device_claims is not None else ()
        return [self.claims[f"{shape.namespace}/{name}"] for name in names]

    def _list_unallocated_claims(self, shape: Shape) -> list[DeviceClaim]:
        return [claim for claim in self._list_pod_claims(shape) if self._get_allocation(claim) is None]

    def describe_claims(self, shape: Shape) -> Hashable:
        """Pods with equal descriptions get the same verdicts and scores."""
        if refusal := self.refusal(shape):
            return refusal
        claims = tuple(
            (claim.spec_key, repr(self._get_allocation(claim)), claim.check_binding_conditions())
            for claim in self._list_pod_claims(shape)
        )
        fields = ("initContainers", "containers") if shape.extended else ()
        resources = [[{**container, "image": ""} for container in shape.spec.get(name, ())] for name in fields]
        return shape.scheduler, claims, repr(resources)

    def list_node_selectors(self, shape: Shape) -> list[tuple[NodeTerm, ...] | None]:
        """The node selector of each allocated claim of the pod."""
        allocations = filter(None, map(self._get_allocation, self._list_pod_claims(shape)))
        return [parse_selector_terms(allocation.get("nodeSelector")) for allocation in allocations]

    def verdicts(self, shape: Shape, nodes: Iterable[NodeInfo | None]) -> Iterator[SearchResult]:
        unallocated = self._list_unallocated_claims(shape)
        failed = any(isinstance(claim.check_binding_conditions(), str) for claim in self._list_pod_claims(shape))
        selectors = self.list_node_selectors(shape)
        provided = [name for name in shape.requests if name in self.inventory.extended]
        by_missing_resources: dict[tuple[str, ...], tuple[list[DeviceClaim], _ResultCache]] = {}
        steps = step_limit = _compute_step_limit(self.search_seconds.get(shape.scheduler, DEFAULT_SEARCH_SECONDS))
        for node in nodes:
            if (
                node is None
                or failed
                or not all(matches_node({}, terms, node.name, node.labels) for terms in selectors)
            ):
                yield SearchResult(UNAVAILABLE)
                continue
            lacking = tuple(name for name in provided if not node.allocatable.get(name))
            if lacking not in by_missing_resources:
                claims = [*unallocated, self._build_extended_claim(shape, node)[0]] if lacking else unallocated
                by_missing_resources[lacking] = claims, self._get_result_cache(claims, step_limit)
            result = self._search_node(*by_missing_resources[lacking], node, steps)
            if result.reason == TIMED_OUT:
                steps = FEW_STEPS
            yield result

    def _build_extended_claim(self, shape: Shape, node: NodeInfo) -> tuple[DeviceClaim, list[RequestMapping]]:
        """The claim for the extended resources that the node does not have itself. It may have no requests."""
        class_by_resource = self.inventory.extended
        classes = {
            name: class_by_resource[name]
            for name in shape.requests
            if name in class_by_resource and not node.allocatable.get(name)
        }
        requests, mappings = build_extended_requests(shape.spec, classes)
        obj = {"metadata": {}, "spec": {"devices": {"requests": requests}}}
        return parse_claim(f"{shape.namespace}/{EXTENDED_NAME}", obj), mappings

    def _get_result_cache(self, claims: Sequence[DeviceClaim], step_limit: int) -> _ResultCache:
        """The cached search results for claims with these specs.

        Claims from one template share them, so a search is repeated only on nodes that have changed.
        """
        cache_key = step_limit, *(claim.spec_key for claim in claims)
        cache = self._search_results.setdefault(cache_key, {})
        self._search_results.move_to_end(cache_key)
        if len(self._search_results) > MAX_CACHED_SPECS:
            self._search_results.popitem(last=False)
        return cache

    def _search_node(
        self, claims: Sequence[DeviceClaim], cache: _ResultCache, node: NodeInfo, steps: int
    ) -> SearchResult:
        offer = self.inventory.get_node_devices(node)
        versions = [self._usage.versions.get(pool, 0) for pool in offer.pools]
        cached = cache.get(node.name)
        if cached is not None and cached[0] is offer and cached[1] == versions:
            return cached[2]
        try:
            picks = DeviceSearch(claims, offer, self.inventory.classes, self._usage).run(steps)
        except AllocationError as error:
            return SearchResult(f"{FAILED}{error}")  # not cached, because the message names the claim
        except StepLimitExceeded:
            result = SearchResult(TIMED_OUT)
        else:
            valid = all(pool.valid or not pool.complete for pool in offer.pools.values())
            result = (
                SearchResult("", picks) if picks is not None else SearchResult(NO_DEVICES if valid else INVALID_POOLS)
            )
        cache[node.name] = offer, versions, result
        return result

    def forget_node(self, name: str) -> None:
        """Drops the cached search results and devices of a removed node."""
        for cache in self._search_results.values():
            cache.pop(name, None)
        self.inventory.forget_node(name)

    def has_alternatives(self, shape: Shape) -> bool:
        return any(len(options) > 1 for claim in self._list_pod_claims(shape) for options in claim.requests)

    def scores(self, shape: Shape, nodes: Iterable[NodeInfo | None]) -> Iterator[int]:
        """A score for each node: higher if earlier entries of ``firstAvailable`` are chosen there."""
        unallocated = self._list_unallocated_claims(shape)
        fixed = sum(
            _score_alternatives(
                claim, {result["request"] for result in allocation_results(self._get_allocation(claim))}
            )
            for claim in self._list_pod_claims(shape)
        )
        for verdict in self.verdicts(shape, nodes):
            yield fixed + sum(
                _score_alternatives(claim, {pick.option.name for pick in verdict.picks if pick.claim == index})
                for index, claim in enumerate(unallocated)
            )

    def plan(self, shape: Shape, pod: str, node: NodeInfo, ids: Random) -> ClaimPlan:
        """The allocations to write for the pod on ``node``, which must have passed the filter."""
        (verdict,) = self.verdicts(shape, [node])
        assert not verdict.reason, "the node has passed the filter, and nothing has changed since"
        extended, mappings = self._build_extended_claim(shape, node)
        allocations: dict[DeviceClaim, Object] = {}
        for index, claim in enumerate([*self._list_unallocated_claims(shape), extended]):
            picks = [pick for pick in verdict.picks if pick.claim == index]
            allocations[claim] = build_allocation(claim, picks, node.name, self.inventory.classes, ids)
        uses = tuple(
            ClaimUse(
                claim.key,
                claim.uid,
                allocations.get(claim) or self._get_allocation(claim) or {},
                claim.allocation is None,
            )
            for claim in self._list_pod_claims(shape)
        )
        return ClaimPlan(
            pod, uses, ExtendedUse(extended.devices, mappings, allocations[extended]) if mappings else None
        )

    def in_the_way(self, shape: Shape, pod: str, nodes: Sequence[NodeInfo]) -> DeviceClaim | None:
        """An allocated claim that no other pod uses and that keeps the pod from some node."""
        for claim in self._list_pod_claims(shape):
            if claim.allocation is not None and self._get_consumers(claim) <= {pod}:
                terms = parse_selector_terms(claim.allocation.get("nodeSelector"))
                everywhere = all(matches_node({}, terms, node.name, node.labels) for node in nodes)
                if not everywhere or isinstance(claim.check_binding_conditions(), str):
                    return claim
        return None


def _compute_step_limit(timeout_seconds: float) -> int:
    return min(MAX_STEPS, max(FEW_STEPS, int(timeout_seconds * STEPS_PER_SECOND))) if timeout_seconds else MAX_STEPS


def _score_alternatives(claim: DeviceClaim, chosen: set[str]) -> int:
    ranked = (ranked_option for options in claim.requests for ranked_option in enumerate(options))
    return sum(MAX_ALTERNATIVES - rank for rank, option in ranked if option.name in chosen and "/" in option.name)
