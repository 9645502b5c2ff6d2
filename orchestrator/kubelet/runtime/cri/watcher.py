"""Reports the pods whose containers or sandboxes changed, and whether the runtime and its network work."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.containerd import watch_task_events
from orchestrator.kubelet.runtime.cri.specification import POD_UID
from orchestrator.kubelet.runtime.cri.view import RuntimeView
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Notify

CHECK_SECONDS = 10.0
"""The interval at which all containers and sandboxes are listed and compared, in case an event was lost."""
POLL_SECONDS = 1.0
"""Replaces ``CHECK_SECONDS`` for a runtime without events. The Kubernetes kubelet polls at this interval too."""
REOPEN_SECONDS = 1.0
"""Delay before the event stream is opened again after an error."""
SETTLE_SECONDS = (0.0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0)
"""The delays between polls of a container that has exited: containerd sends the event before CRI shows the exit."""
LIVE = int(api.RUNNING)
"""The state of a container that runs, also used for sandboxes."""
NEW, MISSED = -1, -2
"""Placeholder states of a container or sandbox: added since the last comparison, or absent from one comparison."""

EVENT_STREAM = BackgroundWork(
    "cri-events",
    "the container runtime sends no events, so exits of containers are noticed late",
    "check the container engine and its log",
    expiry_seconds=15,
)

log = Log(name="orchestrator.kubelet")


class RuntimeWatcher:
    """Reports changed pods, by containerd's events and by periodic comparison.

    ``check`` is called before each comparison, every second while the runtime does not answer.
    """

    def __init__(
        self, client: CriClient, view: RuntimeView, notify: Notify, check: Callable[[], Awaitable[None]]
    ) -> None:
        self._client = client
        self._view = view
        self._notify = notify
        self._check_health = check
        self._interval = CHECK_SECONDS
        self._states: dict[str, tuple[str, int]] = {}
        """The pod uid and the last known state of each container and sandbox, by its id."""
        self._tasks = BackgroundTasks()
        self._tasks.start(self._follow_events(), "cri events")
        self._tasks.start(self._compare_periodically(), "cri health")

    def add(self, identifier: str, pod_uid: str) -> None:
        """Report the changes of a new container or sandbox, whose state is not known yet."""
        self._states[identifier] = (pod_uid, NEW)

    async def close(self) -> None:
        await self._tasks.close()

    async def _follow_events(self) -> None:
        is_logged = False
        while True:
            try:
                async for identifier, ended in watch_task_events(self._client):
                    is_logged = False
                    EVENT_STREAM.report_success()
                    if identifier in self._states and not ended:
                        self._notify(self._states[identifier][0])
                    elif identifier in self._states:
                        waiting = self._await_exit_and_notify(identifier, self._states[identifier][0])
                        self._tasks.start(waiting, f"cri change {identifier[:12]}")
            except CallFailure as failure:
                if failure.is_unknown_method:
                    self._interval = POLL_SECONDS
                    return
                if not is_logged:
                    log.warning("the runtime's events broke off", reason=failure.message)
                is_logged = True
                EVENT_STREAM.report_failure(failure.message)
            await asyncio.sleep(REOPEN_SECONDS)
            await self._check_health()
            await self._notify_changed_pods()

    async def _await_exit_and_notify(self, identifier: str, pod_uid: str) -> None:
        """Poll a container or sandbox that has exited, and report its pod as soon as CRI shows the exit."""
        for delay in SETTLE_SECONDS:
            await asyncio.sleep(delay)
            try:
                state = (await self._list_states(pod_uid)).get(identifier)
            except RuntimeFailure:
                break
            if state is None or state[1] != LIVE:
                await self._view.refresh(identifier)
                break
        self._notify(pod_uid)

    async def _list_states(self, pod_uid: str = "") -> dict[str, tuple[str, int]]:
        sandboxes, containers = await self._view.list_sandboxes(pod_uid), await self._view.list_containers(pod_uid)
        sandbox_states = {
            sandbox.id: (sandbox.labels[POD_UID], LIVE if sandbox.state == api.READY else int(api.EXITED))
            for sandbox in sandboxes
        }
        return sandbox_states | {
            container.id: (container.labels[POD_UID], int(container.state)) for container in containers
        }

    async def _compare_periodically(self) -> None:
        while True:
            await self._check_health()
            await self._notify_changed_pods()
            await asyncio.sleep(self._interval)

    async def _notify_changed_pods(self) -> None:
        """Report the pods whose containers or sandboxes changed since the last comparison."""
        try:
            current = await self._list_states()
        except RuntimeFailure:
            return  # ``check`` has already reported the runtime's failure.
        before = self._states
        # An object created during the list call may be missing from it, so it is kept for one more comparison.
        recently_created = {identifier: (uid, MISSED) for identifier, (uid, state) in before.items() if state == NEW}
        self._states = recently_created | current
        changed = {uid for identifier, (uid, state) in current.items() if before.get(identifier) != (uid, state)}
        changed |= {uid for identifier, (uid, _) in before.items() if identifier not in self._states}
        for uid in changed:
            self._notify(uid)
