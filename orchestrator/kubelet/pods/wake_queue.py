"""The wake-up times of a kubelet's pods: one heap, and one timer for the earliest."""

import heapq
from collections.abc import Callable

from actors import Clock, Handle
from orchestrator.kubelet.pods.state import PodState

MIN_SECONDS = 0.001
"""The shortest timer. Without it, rounding could fire a timer again and again just before its time."""


class WakeQueue:
    """A queue of pods by wake-up time.

    Outdated entries stay in the heap and are skipped later: only a record's current ``wake_at`` counts.
    """

    __slots__ = ("_armed_for", "_clock", "_heap", "_timer", "_wake")

    def __init__(self, clock: Clock, wake: Callable[[], object]) -> None:
        self._clock = clock
        self._wake = wake
        self._heap: list[tuple[float, str]] = []
        self._armed_for: float | None = None
        self._timer: Handle | None = None

    def schedule(self, pod_state: PodState) -> None:
        if pod_state.wake_at is not None:
            heapq.heappush(self._heap, (pod_state.wake_at, pod_state.uid))
            self._arm_timer()

    def pop_due(self, pod_states: dict[str, PodState]) -> list[PodState]:
        """The pods whose wake-up time has come. Arms the timer for the next."""
        now = self._clock.time()
        self._armed_for = None
        due_records: list[PodState] = []
        while self._heap and self._heap[0][0] <= now:
            wake_at, uid = heapq.heappop(self._heap)
            pod_state = pod_states.get(uid)
            if pod_state is not None and pod_state.wake_at == wake_at:
                pod_state.wake_at = None
                due_records.append(pod_state)
        self._arm_timer()
        return due_records

    def _arm_timer(self) -> None:
        now = self._clock.time()  # This comes first, because a jump of the clock clears the queue.
        if not self._heap:
            return
        earliest = self._heap[0][0]
        if self._armed_for is None or earliest < self._armed_for:
            self.stop()
            self._armed_for = earliest
            self._timer = self._clock.call_later(max(earliest - now, MIN_SECONDS), self._wake)

    def clear(self) -> None:
        """Forget all wake-up times."""
        self.stop()
        self._heap.clear()
        self._armed_for = None

    def stop(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()
