"""Enters the faults that did less than a test has asked for into the cluster's record.

Each text ends with the description of its fault.
"""

from collections import deque
from collections.abc import Callable

from actors.log import Log
from orchestrator.embedding.faults import (
    CrashAfterWrite,
    CutWatches,
    Drop,
    FailPod,
    FailPull,
    Fault,
    Kill,
    Lag,
    Late,
    Outage,
    Refuse,
    TimeOut,
    describe,
)
from orchestrator.embedding.injection.active_faults import ActiveFault
from orchestrator.embedding.injection.delayed_watcher import find_longest_lag
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.kubelet.runtime.notices import MAX_ENTRIES, Cause, RunRecord

NO_EFFECT_MESSAGE = "a fault found nothing to hit"

log = Log(name="orchestrator.embedding")


class FaultUsage:
    """``has_client`` tells whether an HTTPS client that matches a pattern has made a request."""

    def __init__(self, record: RunRecord, has_client: Callable[[str], bool]) -> None:
        self._record = record
        self._has_client = has_client
        self._lasting_faults: deque[FailPull | Lag | CrashAfterWrite] = deque(maxlen=MAX_ENTRIES)

    def report_injection(self, fault: Fault, *, done: bool, has_cut_client: bool) -> None:
        """Judge a fault that acts at once. ``done`` is False if there was nothing to kill or cut."""
        if isinstance(fault, FailPull | Lag | CrashAfterWrite):
            self._lasting_faults.append(fault)
        elif not done:
            self._add(NO_EFFECT_MESSAGE, fault)
        elif isinstance(fault, CutWatches) and not has_cut_client:
            self._report_missed_client(fault, fault.who)
        elif isinstance(fault, CutWatches | Kill):  # A test may repeat these faults until they have an effect.
            ending = f": {describe(fault)}"
            self._record.discard(Cause.FAULT, lambda text: text.endswith(ending))

    def report_lasting_faults(self, links: SimulatedLinks, failed_pulls: set[str]) -> None:
        """Judge the faults that are about to end and that ``ActiveFaults`` does not have. Empties ``failed_pulls``."""
        for fault in self._lasting_faults:
            match fault:
                case FailPull(image=image):
                    has_hit = not image or image in failed_pulls
                case Lag(seconds=seconds, kind=kind):
                    has_hit = not seconds or any(find_longest_lag({kind: 1.0}, late) for late in links.delayed_kinds)
                case CrashAfterWrite(user=user):
                    has_hit = user not in links.kills_after_write
            if not has_hit:
                self._add(NO_EFFECT_MESSAGE, fault)
        self._lasting_faults.clear()
        failed_pulls.clear()

    def report_request_fault(self, active: ActiveFault) -> None:
        """Judge a fault of requests that has ended."""
        fault, times = active.fault, getattr(active.fault, "times", 0)
        if not active.has_matched:
            self._warn("a fault never matched a request", fault)
        elif active.hits < times or (_counts_hits(fault) and not active.hits):
            self._add(f"a fault hit {active.hits} {f'of {times} ' if times else ''}times", fault)
        elif not active.has_matched_client:
            self._report_missed_client(fault, fault.who)
        if active.is_replaced and (not active.has_matched or active.hits < times):
            self._add("a later call replaced a fault", fault)

    def report_pod_fault(self, fault: FailPod, hits: int) -> None:
        if not hits:
            self._warn("a fault never hit a pod", fault)
        elif hits < fault.times:
            self._add(f"a fault hit {hits} of {fault.times} times", fault)

    def _report_missed_client(self, fault: Fault, who: str) -> None:
        """The fault has met only components. That counts if the test has, or later gets, a client that it selects."""
        if isinstance(fault, Outage):
            text = f"a fault never matched a request of a client: {describe(fault)}"
            self._record.add(Cause.FAULT, text, warn=True, applies=self._ask_for_client(who))
        else:
            self._add("a fault met only Podium's own components", fault, self._ask_for_client(who))

    def _ask_for_client(self, who: str) -> Callable[[], bool]:
        return lambda: self._has_client(who)

    def _add(self, message: str, fault: Fault, applies: Callable[[], bool] = lambda: True) -> None:
        self._record.add(Cause.FAULT, f"{message}: {describe(fault)}", applies=applies)

    def _warn(self, message: str, fault: Fault) -> None:
        self._record.add(Cause.FAULT, f"{message}: {describe(fault)}", warn=True)
        log.warning(message, fault=describe(fault))


def _counts_hits(fault: Fault) -> bool:
    """Whether the fault can match a request and yet leave it alone, by chance or because another fault answers."""
    return isinstance(fault, Drop | Late | Refuse | TimeOut)
