"""Ends the pods of a node whose machine shuts down, in stages by their priority (KEP-2000, KEP-2712). Pure."""

from __future__ import annotations

from collections.abc import Collection

from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.phase import ended, is_terminal
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.settings import CRITICAL_PRIORITY, Stage

USUAL_STAGES: tuple[Stage, ...] = ((0, 20.0), (CRITICAL_PRIORITY, 10.0))
"""The default shutdown stages, for a node that is told to shut down and has none configured."""
REPORT_SECONDS = 5.0
"""After the last stage, the time to kill what still runs and to write the last statuses."""
MESSAGE = "Pod was terminated in response to imminent node shutdown."
REJECTED = Verdict("NodeShutdown", "Pod was rejected: Pod was rejected as the node is shutting down.")


class Shutdown:
    """A stage lasts until its pods have ended or its time is over."""

    def __init__(self, stages: tuple[Stage, ...]) -> None:
        self._stages = stages or USUAL_STAGES
        self._stage = -1
        self._deadline = 0.0

    def advance(self, records: Collection[Record], now: float) -> list[tuple[Record, Verdict]]:
        """The pods that must end now."""
        while self._stage < len(self._stages):
            pods = [one for one in records if self._stage_of(one) == self._stage and _is_active(one)]
            if pods and (now < self._deadline or any(one.observed.verdict is None for one in pods)):
                return [(one, self._verdict(one, now)) for one in pods if one.observed.verdict is None]
            self._stage += 1
            self._deadline = now + (self._stages[self._stage][1] if self._stage < len(self._stages) else REPORT_SECONDS)
        return []

    def waiting(self, records: Collection[Record], now: float, *, unreported: Collection[str]) -> list[str]:
        """The pods that still run or whose last status is not stored yet; none once all time is over."""
        if self.is_over(now):
            return []
        left = (one for one in records if not one.finished and not one.observed.gone)
        return [one.title for one in left if not is_terminal(one.pod()) or one.uid in unreported]

    def is_over(self, now: float) -> bool:
        return self._stage == len(self._stages) and now >= self._deadline

    def _verdict(self, record: Record, now: float) -> Verdict:
        since = record.observed.terminating_since or now  # A deleted pod has begun to end already.
        return Verdict("Terminated", MESSAGE, max(self._deadline - since, 0.0), disruption=True)

    def _stage_of(self, record: Record) -> int:
        priority = record.pod().spec.priority or 0
        return max((number for number, (lowest, _) in enumerate(self._stages) if lowest <= priority), default=0)


def _is_active(record: Record) -> bool:
    """Whether containers of the pod run, or may still start."""
    observed, pod = record.observed, record.pod()
    if record.finished or is_terminal(pod):
        return False
    return observed.alive() or (not ended(pod, observed) and (record.working or observed.verdict is None))
