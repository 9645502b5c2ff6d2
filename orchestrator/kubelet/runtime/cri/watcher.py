"""Reports the pods whose containers or sandboxes changed, and whether the runtime and its network work."""

import asyncio
from collections.abc import Awaitable, Callable

from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.containerd import watch_task_events
from orchestrator.kubelet.runtime.cri.parsing import STATES
from orchestrator.kubelet.runtime.cri.specification import POD_UID
from orchestrator.kubelet.runtime.cri.view import RuntimeView
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.relist import ListedContainer, Relister
from orchestrator.kubelet.runtime.runtime import Notify, RunState

POLL_SECONDS = 1.0
"""The interval of the lists of a runtime without events. The Kubernetes kubelet polls at this interval too."""
REOPEN_SECONDS = 1.0
"""Delay before the event stream is opened again after an error."""
SETTLE_SECONDS = (0.0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0)
"""The delays between polls of a container that has exited: containerd sends the event before CRI shows the exit."""

EVENT_STREAM = BackgroundWork(
    "cri-events",
    "the container runtime sends no events, so exits of containers are noticed late",
    "check the container engine and its log",
    expiry_seconds=15,
)

log = Log(name="orchestrator.kubelet")


class RuntimeWatcher:
    """Reports changed pods, by containerd's events and by periodic comparison.

    ``check`` returns whether the runtime is ready. It is called as often as the comparison, and every second while
    the runtime is not ready or the event stream fails.
    """

    def __init__(
        self, client: CriClient, view: RuntimeView, notify: Notify, check: Callable[[], Awaitable[bool]]
    ) -> None:
        self._client = client
        self._view = view
        self._notify = notify
        self._check_health = check
        self.relister = Relister("cri", self._list_containers, notify, self._open_stream)
        self._stream = BackgroundTasks()
        self._tasks = BackgroundTasks()
        self._open_stream()
        self._tasks.start(self.relister.run(), "cri relist")
        self._tasks.start(self._check_health_periodically(), "cri health")

    async def close(self) -> None:
        self._stream.cancel()  # The stream starts tasks, and the relister starts the stream.
        await self._tasks.close()
        await self._stream.close()

    def _open_stream(self) -> None:
        self._stream.cancel()
        self._stream.start(self._follow_events(), "cri events")

    async def _follow_events(self) -> None:
        is_logged = False
        while True:
            self.relister.record_stream_opened()
            try:
                async for identifier, ended in watch_task_events(self._client):
                    is_logged = False
                    EVENT_STREAM.report_success()
                    self._handle_event(identifier, ended=ended)
            except CallFailure as failure:
                if failure.is_unknown_method:
                    self.relister.interval_seconds, self.relister.expects_events = POLL_SECONDS, False
                    self.relister.record_stream_opened()
                    return
                if not is_logged:
                    log.warning("the runtime's events broke off", reason=failure.message)
                is_logged = True
                EVENT_STREAM.report_failure(failure.message)
            await asyncio.sleep(REOPEN_SECONDS)
            await self._check_health()

    def _handle_event(self, identifier: str, *, ended: bool) -> None:
        pod_uid = self.relister.find_pod(identifier)
        if ended:
            self.relister.record_exit_event(identifier)
        if pod_uid and ended:
            self._tasks.start(self._await_exit_and_notify(identifier, pod_uid), f"cri change {identifier[:12]}")
        elif pod_uid:
            self._notify(pod_uid)

    async def _await_exit_and_notify(self, identifier: str, pod_uid: str) -> None:
        """Poll a container or sandbox that has exited, and report its pod as soon as CRI shows the exit."""
        for delay in SETTLE_SECONDS:
            await asyncio.sleep(delay)
            try:
                listed = (await self._list_containers(pod_uid)).get(identifier)
            except RuntimeFailure:
                break
            if listed is None or listed.state is not RunState.RUNNING:
                await self._view.refresh(identifier)
                break
        self._notify(pod_uid)

    async def _list_containers(self, pod_uid: str = "") -> dict[str, ListedContainer]:
        listed = {}
        for sandbox in await self._view.list_sandboxes(pod_uid):
            state = RunState.RUNNING if sandbox.state == api.READY else RunState.EXITED
            listed[sandbox.id] = ListedContainer(sandbox.labels[POD_UID], state)
        for container in await self._view.list_containers(pod_uid):
            state = STATES.get(container.state, RunState.EXITED)
            listed[container.id] = ListedContainer(container.labels[POD_UID], state)
        return listed

    async def _check_health_periodically(self) -> None:
        was_ready = True
        while True:
            is_ready = await self._check_health()
            if is_ready and not was_ready:
                self._notify("")
            was_ready = is_ready
            await asyncio.sleep(self.relister.interval_seconds if is_ready else POLL_SECONDS)
