"""Holds pods for which no node has room, and finds the oldest pod that fits into freed room."""

import heapq

import numpy as np

from orchestrator.bench.traces.trace import Resources
from orchestrator.scheduler.snapshot import Ints

EMPTY = np.iinfo(np.int64).max
"""The requests of an unused column, which fit nowhere."""


class Backlog:
    """Pods by their number in the order of arrival. Pods with equal requests share one column of the arrays."""

    def __init__(self) -> None:
        self._columns: dict[Resources, int] = {}
        self._unused_columns = [0]
        self._numbers: dict[int, list[int]] = {}
        """A heap for each column."""
        self._requests = np.full((len(Resources._fields), 1), EMPTY)
        self._oldest = np.full(1, EMPTY)

    def add(self, number: int, requests: Resources) -> None:
        if requests not in self._columns:
            if not self._unused_columns:
                self._double_columns()
            self._columns[requests] = self._unused_columns.pop()
            self._requests[:, self._columns[requests]] = requests
        column = self._columns[requests]
        heapq.heappush(self._numbers.setdefault(column, []), number)
        self._oldest[column] = self._numbers[column][0]

    def pop_oldest_fitting(self, room: Ints) -> int | None:
        """Remove the oldest pod that fits some node. ``room`` has a row per resource and a column per node."""
        columns = np.flatnonzero((self._requests <= room.max(axis=1, keepdims=True)).all(axis=0))
        if room.shape[1] > 1:
            fits = np.logical_and.reduce(self._requests[:, columns, None] <= room[:, None, :])
            columns = columns[np.logical_or.reduce(fits, axis=1)]
        if not len(columns):
            return None
        column = int(columns[self._oldest[columns].argmin()])
        number = heapq.heappop(self._numbers[column])
        if self._numbers[column]:
            self._oldest[column] = self._numbers[column][0]
        else:
            del self._columns[Resources(*self._requests[:, column].tolist())]
            self._requests[:, column] = EMPTY
            self._unused_columns.append(column)
        return number

    def _double_columns(self) -> None:
        count = len(self._oldest)
        self._requests = np.hstack([self._requests, np.full_like(self._requests, EMPTY)])
        self._oldest = np.hstack([self._oldest, np.full_like(self._oldest, EMPTY)])
        self._unused_columns += range(count, 2 * count)
