"""Results that numpy cannot compute for all nodes at once. Each is kept until its node changes.

A node changes with its Node object, its pods, and the volumes and devices that it can reach. The key of a table must
hold everything else on which the table's results depend.
"""

from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterable
from typing import Any, NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from orchestrator.scheduler.constraints.node_selector import NodeAnchor

Ints = NDArray[np.int64]
Mask = NDArray[np.bool_]

MAX_TABLES = 64
"""The most tables that are kept. The least recently used table is dropped."""


class LabelIds(Protocol):
    ids: Ints
    values: dict[str, int]


class NodeColumns(Protocol):
    """The part of the snapshot that locates nodes."""

    version: int
    columns: dict[str, int]

    @property
    def size(self) -> int: ...

    def label(self, key: str) -> LabelIds: ...


class ResultTable(NamedTuple):
    """A result for each column, and the version of the node for which the result holds."""

    results: NDArray[Any]
    versions: Ints


class NodeResults:
    def __init__(self, snapshot: NodeColumns, capacity: int) -> None:
        self._snapshot = snapshot
        self._tables: OrderedDict[Hashable, ResultTable] = OrderedDict()
        self.versions: Ints = np.zeros(capacity, np.int64)
        """For each column, the snapshot's version at the node's last change."""

    def grow(self, capacity: int) -> None:
        self._tables.clear()
        self.versions = np.zeros(capacity, np.int64)

    def invalidate_columns(self, columns: int | list[int] | slice | Ints | Mask) -> None:
        self._snapshot.version += 1
        self.versions[columns] = self._snapshot.version

    def invalidate_nodes(self, anchors: Iterable[NodeAnchor] = (None,)) -> None:
        """Drops the results of the nodes that have any of the anchors; by default, of all nodes."""
        for anchor in anchors if self._tables else ():
            if anchor is None:
                self.invalidate_columns(slice(None))
            elif anchor[0] is not None:
                labels = self._snapshot.label(anchor[0])
                self.invalidate_columns(labels.ids == labels.values.get(anchor[1], -1))
            elif anchor[1] in self._snapshot.columns:
                self.invalidate_columns(self._snapshot.columns[anchor[1]])

    def get_table(self, key: Hashable, dtype: Any) -> ResultTable:
        if key not in self._tables:
            self._tables[key] = ResultTable(np.zeros(len(self.versions), dtype), np.full_like(self.versions, -1))
            if len(self._tables) > MAX_TABLES:
                self._tables.popitem(last=False)
        self._tables.move_to_end(key)
        return self._tables[key]

    def compute_results(
        self, key: Hashable, dtype: Any, columns: Ints | None, compute: Callable[[list[int]], Iterable[object]]
    ) -> NDArray[Any]:
        """The results for ``columns`` (None: all). ``compute`` gets only the columns without a valid result."""
        table = self.get_table(key, dtype)
        columns = np.arange(self._snapshot.size) if columns is None else columns
        if stale := columns[table.versions[columns] != self.versions[columns]].tolist():
            for column, result in zip(stale, compute(stale), strict=True):
                table.results[column], table.versions[column] = result, self.versions[column]
        results: NDArray[Any] = table.results[columns]
        return results
