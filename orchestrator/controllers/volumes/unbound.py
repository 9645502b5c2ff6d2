"""Brings free volumes and waiting claims together, without comparing every volume with every claim. Pure."""

from bisect import bisect_left, insort
from collections.abc import Callable, Iterator
from itertools import count

from orchestrator.api.volumes import SELECTED_NODE
from orchestrator.apimachinery.label_indexes import LabelIndex, SelectorIndex
from orchestrator.client.view import View
from orchestrator.controllers.volumes.matching import (
    choose_volume,
    find_mismatch,
    get_requested_storage,
    get_storage_class_name,
    get_volume_capacity,
    is_available,
    read_claim_selector,
)

Pool = list[tuple[int, str]]
"""The sorted capacities and names of volumes with equal classes and modes."""
Demand = tuple[str, bytes, str]
"""The StorageClass, the encoded spec and the selected node of a claim."""


class FreeVolumes:
    def __init__(self) -> None:
        self.views: dict[str, View] = {}
        self._pools: dict[str, dict[tuple[object, ...], Pool]] = {}
        self._labels: LabelIndex[str] = LabelIndex()

    def set_volume(self, name: str, volume: View | None) -> None:
        if (before := self.views.pop(name, None)) is not None:
            pools, key = self._pools[get_storage_class_name(before)], _build_pool_key(before)
            del pools[key][bisect_left(pools[key], (get_volume_capacity(before).nanos, name))]
            if not pools[key]:
                del pools[key]
            if not pools:
                del self._pools[get_storage_class_name(before)]
            self._labels.discard(name)
        if volume is not None and is_available(volume):
            entry = get_volume_capacity(volume).nanos, name
            self.views[name] = volume
            pools = self._pools.setdefault(get_storage_class_name(volume), {})
            insort(pools.setdefault(_build_pool_key(volume), []), entry)
            self._labels.put(name, volume.labels, get_storage_class_name(volume))

    def find_best_volume(self, claim: View, node: View | None) -> View | None:
        """The volume that ``choose_volume`` would choose among all free volumes."""
        candidates = list(self._iter_smallest_fitting(claim))
        if not all(choose_volume(claim, [volume], node) for volume in candidates):
            names = self._labels.select(claim.memoize(read_claim_selector), get_storage_class_name(claim))
            candidates = [self.views[name] for name in names]
        return choose_volume(claim, candidates, node)

    def _iter_smallest_fitting(self, claim: View) -> Iterator[View]:
        """The best volume of each pool, regardless of labels and node affinity."""
        for pool in self._pools.get(get_storage_class_name(claim), {}).values():
            index = bisect_left(pool, (get_requested_storage(claim).nanos, ""))
            if index < len(pool) and not find_mismatch(volume := self.views[pool[index][1]], claim):
                yield volume


def _build_pool_key(volume: View) -> tuple[object, ...]:
    spec = volume.spec
    return spec.get("volumeAttributesClassName"), spec.get("volumeMode"), *(spec.get("accessModes") or ())


class WaitingClaims:
    """The claims that no free volume suits. ``find_node`` returns the selected node of a claim."""

    def __init__(self, find_node: Callable[[View], View | None]) -> None:
        self._find_node = find_node
        self._positions = count()
        self._demands: dict[str, Demand] = {}
        self._claims: dict[Demand, dict[str, tuple[int, View]]] = {}
        self._selectors: SelectorIndex[Demand] = SelectorIndex()

    def add_claim(self, claim: View) -> None:
        demand = get_storage_class_name(claim), claim.encoded.rest, claim.annotations.get(SELECTED_NODE, "")
        if self._demands.get(claim.key) != demand:
            self.discard_claim(claim.key)
            self._selectors.put(demand, claim.memoize(read_claim_selector), demand[0])
            self._demands[claim.key] = demand
            self._claims.setdefault(demand, {})[claim.key] = next(self._positions), claim

    def discard_claim(self, key: str) -> None:
        if (demand := self._demands.pop(key, None)) is not None:
            del self._claims[demand][key]
            if not self._claims[demand]:
                del self._claims[demand]
                self._selectors.discard(demand)

    def take_claim(self, volume: View) -> str | None:
        """Remove the claim that has waited longest among those that the volume suits, and return its key."""
        demands = self._selectors.find_selecting(volume.labels, get_storage_class_name(volume))
        for _, claim in sorted(next(iter(self._claims[demand].values())) for demand in demands):
            if choose_volume(claim, [volume], self._find_node(claim)):
                self.discard_claim(claim.key)
                return claim.key
        return None
