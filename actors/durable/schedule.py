"""Wall-clock times at which stored work is due, and a timer for them. Reminders and jobs use both."""

import heapq
import itertools
from collections.abc import Callable

from actors._core.cell import Cell
from actors.clock import Handle

STAY_ACTIVE_SECONDS = 20.0
"""A key is not stopped as idle if work is due within this time, because the next scan for marks could be too late."""
TOLERANCE_SECONDS = 1e-6
"""Work is due this much early, so that rounding cannot cause a timer of zero length to be set again and again."""


class Schedule:
    """Names with their due times. Names that are due at the same time keep the order in which they were set."""

    def __init__(self) -> None:
        self._entries: dict[str, tuple[float, int, str]] = {}
        self._heap: list[tuple[float, int, str]] = []  # also contains replaced and removed entries
        self._numbers = itertools.count()

    def __contains__(self, name: str) -> bool:
        return name in self._entries

    def set(self, name: str, due: float | None) -> None:
        """Set the due time of ``name``. None removes the name."""
        if due is None:
            self._entries.pop(name, None)
        else:
            entry = self._entries[name] = (due, next(self._numbers), name)
            heapq.heappush(self._heap, entry)
        if len(self._heap) > 2 * len(self._entries) + 8:
            self._heap = sorted(self._entries.values())

    def find_first(self) -> tuple[float, str] | None:
        """The earliest due time and its name."""
        heap = self._heap
        while heap and self._entries.get(heap[0][2]) is not heap[0]:
            heapq.heappop(heap)
        return (heap[0][0], heap[0][2]) if heap else None

    def pop_due(self, now: float) -> str | None:
        """Remove and return the earliest name if it is due."""
        first = self.find_first()
        if first is None or first[0] > now + TOLERANCE_SECONDS:
            return None
        self.set(first[1], None)
        return first[1]


class ScheduleTimer:
    """Calls ``on_due`` when the first entry of ``schedule`` is due, and after the wall clock has jumped.

    The timer ends with the current instance of ``cell``.
    """

    def __init__(self, cell: Cell, schedule: Schedule, on_due: Callable[[], object]) -> None:
        self._cell = cell
        self._schedule = schedule
        self._on_due = on_due
        self._due: float | None = None
        self._handle: Handle | None = None

    @property
    def _counts_as_work(self) -> bool:
        return self._due is not None and self._due - self._cell.system.clock.time() <= STAY_ACTIVE_SECONDS

    def update(self) -> None:
        """Follow a change of the schedule."""
        first, cell = self._schedule.find_first(), self._cell
        if first is None:
            self._expire()
        elif first[0] != self._due:
            if self._due is None:
                cell.system.clock_jumps.add_listener(self._on_clock_jump)
            if cell.timers is None:
                cell.timers = {}
            cell.timers[self] = None
            self._due = first[0]
            self._call_later(max(0.0, self._due - cell.system.clock.time()))

    def _call_later(self, seconds: float) -> None:
        if self._handle is not None:
            self._handle.cancel()
        system = self._cell.system
        self._handle = system.context.copy().run(system.clock.call_later, seconds, self._fire)

    def _on_clock_jump(self, seconds: float) -> None:
        self._call_later(0.0)

    def _fire(self) -> None:
        self._expire()
        self._on_due()

    def _expire(self) -> None:
        if self._handle is not None:
            self._handle.cancel()
        self._handle = self._due = None
        self._cell.system.clock_jumps.remove_listener(self._on_clock_jump)
        if self._cell.timers is not None:
            self._cell.timers.pop(self, None)
