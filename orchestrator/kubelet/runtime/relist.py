"""Lists the containers of a node at intervals, because the event stream of an engine can die without an error."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import NamedTuple

from orchestrator.health import report_missed_events
from orchestrator.kubelet.metrics.definitions import RELIST_DURATION, RELIST_INTERVAL
from orchestrator.kubelet.metrics.registry import read_clock
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Notify, RunState

RELIST_SECONDS = 10.0
EVENT_DELAY_SECONDS = 3.0
"""How long after a list has shown an exit its event may still arrive."""
LIST_SECONDS = 30.0
"""The timeout of a list, which may have met a dead connection."""


class ListedContainer(NamedTuple):
    """A container or a sandbox."""

    pod_uid: str
    state: RunState


class Relister:
    """Reports the pods whose containers differ from the previous list, and notices exits that no event announced.

    ``list_containers`` returns the containers by id, or raises ``RuntimeFailure``. ``reopen_stream`` is called after a
    missed exit. Only exits are checked against events, because the kubelet itself causes every start.
    """

    def __init__(
        self,
        source: str,
        list_containers: Callable[[], Awaitable[Mapping[str, ListedContainer]]],
        notify: Notify,
        reopen_stream: Callable[[], None],
    ) -> None:
        self.interval_seconds = RELIST_SECONDS
        self.expects_events = True
        self._source = source
        self._list_containers = list_containers
        self._notify = notify
        self._reopen_stream = reopen_stream
        self._known: dict[str, ListedContainer] = {}
        self._announced_exits: set[str] = set()
        self._stream_opened = asyncio.Event()
        self._listed_at: float | None = None

    def find_pod(self, container_id: str) -> str:
        """The UID of a container's pod; "" if the container is not known to be on this node."""
        known = self._known.get(container_id)
        return known.pod_uid if known else ""

    def record_creation(self, container_id: str, pod_uid: str) -> None:
        self._known[container_id] = ListedContainer(pod_uid, RunState.CREATED)

    def record_start(self, container_id: str) -> None:
        """Expect an event for the container's exit, even if no list sees the container running."""
        if pod_uid := self.find_pod(container_id):
            self._known[container_id] = ListedContainer(pod_uid, RunState.RUNNING)

    def record_exit_event(self, container_id: str) -> None:
        self._announced_exits.add(container_id)

    def record_stream_opened(self) -> None:
        """List at once, to find the changes of the time without a stream. These changes do not count as missed."""
        self._stream_opened.set()

    async def run(self) -> None:
        while True:
            follows_gap = self._stream_opened.is_set()
            self._stream_opened.clear()
            unannounced = await self._relist()
            if unannounced and self.expects_events and not follows_gap:
                await self._reopen_unless_announced(unannounced)
            self._announced_exits &= {key for key, known in self._known.items() if known.state is not RunState.EXITED}
            with suppress(TimeoutError):
                async with asyncio.timeout(self.interval_seconds):
                    await self._stream_opened.wait()

    async def _relist(self) -> set[str]:
        """Report the changed pods. Returns the containers that have ended without an event so far."""
        before, previous_start, self._listed_at = dict(self._known), self._listed_at, read_clock()
        if previous_start is not None:
            RELIST_INTERVAL.observe(self._listed_at - previous_start)
        try:
            async with asyncio.timeout(LIST_SECONDS):
                with RELIST_DURATION.measure():
                    listed = await self._list_containers()
        except RuntimeFailure, TimeoutError:
            return set()  # The health checks of the runtime report the failure.
        # The list may be older than a creation or a start that was recorded during the call.
        recorded = {key: known for key, known in self._known.items() if before.get(key) != known}
        self._known = {**listed, **recorded}
        for pod_uid in {entry.pod_uid for _, entry in before.items() ^ listed.items()}:
            self._notify(pod_uid)
        running = {key for key, known in before.items() if known.state is RunState.RUNNING}
        ended = {key for key in running if key not in listed or listed[key].state is RunState.EXITED}
        return ended - self._announced_exits

    async def _reopen_unless_announced(self, ended: set[str]) -> None:
        await asyncio.sleep(EVENT_DELAY_SECONDS)
        if (missed := ended - self._announced_exits) and not self._stream_opened.is_set():
            report_missed_events(self._source, f"container {min(missed)[:12]} has ended")
            self._reopen_stream()
