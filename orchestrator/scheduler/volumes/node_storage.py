"""Finds the free volumes, or the reported capacities, that one node can reach."""

from bisect import bisect_left, insort
from collections.abc import Iterator
from heapq import merge

from orchestrator.apimachinery.node_terms import NodeTerm, matches_node
from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.constraints.node_selector import list_node_anchors, list_term_anchors
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.node_results import NodeResults
from orchestrator.scheduler.volumes.info import StorageCapacityInfo, VolumeInfo

Terms = tuple[NodeTerm, ...] | None


class NodeStorage:
    """Sizes and names, in a sorted pool for each storage class and node affinity. A change invalidates its nodes."""

    def __init__(self, node_results: NodeResults) -> None:
        self._node_results = node_results
        self._pools: dict[str, dict[Terms, list[tuple[int, str]]]] = {}
        self._terms: AnchorIndex[Terms] = AnchorIndex()

    def add(self, name: str, storage: VolumeInfo | StorageCapacityInfo) -> None:
        anchors = list_term_anchors(storage.terms)
        insort(self._pools.setdefault(storage.storage_class, {}).setdefault(storage.terms, []), (storage.size, name))
        self._terms.add(storage.terms, [(storage.storage_class, anchor) for anchor in anchors])
        self._node_results.invalidate_nodes(anchors)

    def remove(self, name: str, storage: VolumeInfo | StorageCapacityInfo) -> None:
        anchors, pools = list_term_anchors(storage.terms), self._pools[storage.storage_class]
        pool = pools[storage.terms]
        del pool[bisect_left(pool, (storage.size, name))]
        if not pool:
            del pools[storage.terms]
            self._terms.remove(storage.terms, [(storage.storage_class, anchor) for anchor in anchors])
        if not pools:
            del self._pools[storage.storage_class]
        self._node_results.invalidate_nodes(anchors)

    def has_class(self, storage_class: str) -> bool:
        return storage_class in self._pools

    def iter_reachable(self, storage_class: str, min_size: int, node: NodeInfo | None) -> Iterator[tuple[int, str]]:
        """The sizes and names in ascending order. Without a node, all storage counts as reachable."""
        pools = self._pools.get(storage_class, {})
        if node is not None:
            anchors = [(storage_class, anchor) for anchor in list_node_anchors(node.name, node.labels)]
            candidates = self._terms.iter_items(anchors)
            pools = {terms: pools[terms] for terms in candidates if matches_node({}, terms, node.name, node.labels)}
        return iter(merge(*(_iter_from_size(pool, min_size) for pool in pools.values())))


def _iter_from_size(pool: list[tuple[int, str]], min_size: int) -> Iterator[tuple[int, str]]:
    return (pool[index] for index in range(bisect_left(pool, (min_size, "")), len(pool)))
