"""Waits until the operators of a run watch the kinds of a job, so that their start does not count as latency.

The API server's metrics count the open watches of each resource. A count above that before the operators' start is
taken as an operator's watch.
"""

import asyncio
import re
from collections import Counter
from collections.abc import Callable, Sequence

from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.plan import JobPlan
from orchestrator.bench.burner.processes import wait_until_idle
from orchestrator.bench.burner.readiness import is_custom_group
from orchestrator.client.errors import TransportError

WATCH_SECONDS = 60.0
"""How long a job waits for a watch. An operator may poll, or watch only a namespace that the job creates."""
POLL_SECONDS = 0.25
_SAMPLE = re.compile(r'^apiserver_longrunning_requests\{(.*verb="WATCH".*)\} (\S+)', re.MULTILINE)
_LABEL = re.compile(r'(\w+)="([^"]*)"')

WatchCounts = Counter[tuple[str, str]]
"""By group and resource."""


async def count_watches(api: ClusterApi) -> WatchCounts | None:
    """None if the server's metrics cannot be read."""
    try:
        text = await api.transport.read_text("/metrics")
    except TransportError:
        return None
    counts: WatchCounts = Counter()
    for labels_text, value in _SAMPLE.findall(text or ""):
        labels = dict(_LABEL.findall(labels_text))
        counts[labels.get("group", ""), labels.get("resource", "")] += round(float(value))
    return counts if counts else None


class OperatorStart:
    """``baseline`` is the result of ``count_watches`` before the start of the processes ``pids``."""

    def __init__(self, api: ClusterApi, baseline: WatchCounts | None, pids: Sequence[int]) -> None:
        self._api, self._baseline, self._pids = api, baseline, pids
        self._notes: dict[tuple[str, str] | None, str] = {}
        """For each kind that was waited for, what to say about it. None stands for any kind."""

    async def wait_for_watches(self, plan: JobPlan, show_activity: Callable[[str], None]) -> set[str]:
        """Returns the notes for the job's report."""
        kinds: Sequence[tuple[str, str] | None] = _list_operator_kinds(plan) or [None]
        for kind in kinds:
            if kind not in self._notes:
                subject = "anything" if kind is None else kind[1]
                show_activity(f"{plan.job.name}: waiting until an operator watches {subject}")
                self._notes[kind] = await self._wait_for_watch(kind, subject)
                self._notes.setdefault(None, "")
        return {self._notes[kind] for kind in kinds} - {""}

    async def _wait_for_watch(self, kind: tuple[str, str] | None, subject: str) -> str:
        consequence = "so the figures may include an operator's start"
        if self._baseline is None:
            return f"The server's /metrics do not show whether an operator watches {subject}, {consequence}."
        loop = asyncio.get_running_loop()
        deadline = loop.time() + WATCH_SECONDS
        while not await self._is_watched(kind, self._baseline):
            if loop.time() >= deadline:
                return f"No operator began to watch {subject} within {WATCH_SECONDS:g} s, {consequence}."
            await asyncio.sleep(POLL_SECONDS)
        for pid in self._pids:
            await wait_until_idle(pid)
        return ""

    async def _is_watched(self, kind: tuple[str, str] | None, baseline: WatchCounts) -> bool:
        added = (await count_watches(self._api) or Counter()) - baseline
        if kind is None:
            return bool(added)
        served = await self._api.find_kind(*kind)  # The operator may install the definition itself.
        return served is not None and (served.group, served.resource) in added


def _list_operator_kinds(plan: JobPlan) -> list[tuple[str, str]]:
    """The API version and name of the kinds whose changes an operator has to answer within the job."""
    steps = plan.list_distinct_steps()
    if plan.job.job_type == "read" or any(step.kind == "CustomResourceDefinition" for step in steps):
        return []
    custom = [step for step in steps if is_custom_group(step.api_version.rpartition("/")[0])]
    awaited = [step for step in steps if step.status_rule is not None and "." in step.api_version]
    return list(dict.fromkeys((step.api_version, step.kind) for step in awaited or custom))
