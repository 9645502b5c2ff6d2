"""Compares the reports of shims with ``/proc``, to notice a container whose exit its shim has not reported."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from orchestrator.health import BackgroundWork, report_missed_events
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import has_process_ended
from orchestrator.kubelet.runtime.process.shim_client import ShimClient, ShimContainerState
from orchestrator.kubelet.runtime.relist import EVENT_DELAY_SECONDS, RELIST_SECONDS

SHIM_REPORTS = BackgroundWork(
    "shim",
    "a container has ended, but the helper process of its pod does not answer",
    "continue the helper process if it is stopped, or kill it so that the pod starts again",
    min_seconds=0,
    expiry_seconds=60,
)


class ShimReport(NamedTuple):
    """What the shim of a pod has reported so far. ``title`` is the pod's namespace and name."""

    title: str
    link: ShimClient
    states: Mapping[str, ShimContainerState]


async def check_exits_periodically(list_reports: Callable[[], Iterable[ShimReport]]) -> None:
    while True:
        await asyncio.sleep(RELIST_SECONDS)
        if suspected := _find_unreported_exits(list_reports()):
            await asyncio.sleep(EVENT_DELAY_SECONDS)
            unreported = _find_unreported_exits(list_reports()).items()
            late = {report.title: report for key, report in unreported if key in suspected}
            await asyncio.gather(*map(_reconnect_shim, late.values()))


def _find_unreported_exits(reports: Iterable[ShimReport]) -> dict[str, ShimReport]:
    """The containers that run according to their report, although their main process has ended."""
    return {
        container_id: report
        for report in reports
        for container_id, state in report.states.items()
        if not state["finished"] and has_process_ended(state["pid"], state["ticks"])
    }


async def _reconnect_shim(report: ShimReport) -> None:
    if not report.link.has_answered:
        SHIM_REPORTS.report_failure("no answer on a new connection", subject=f"pod {report.title}")
        return
    report_missed_events("shim", f"a container of pod {report.title} has ended")
    try:
        await report.link.reopen()
    except RuntimeFailure as failure:
        SHIM_REPORTS.report_failure(failure.message, subject=f"pod {report.title}")
