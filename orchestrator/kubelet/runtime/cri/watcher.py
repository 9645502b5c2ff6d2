"""Reports the pods whose containers or sandboxes changed, and whether the runtime and its network work."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from actors.log import Log
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, Client
from orchestrator.kubelet.runtime.cri.containerd import changed_tasks
from orchestrator.kubelet.runtime.cri.specification import POD_UID
from orchestrator.kubelet.runtime.cri.view import View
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

log = Log(name="orchestrator.kubelet")


class Watcher:
    """``check`` is called before each comparison, every second while the runtime does not answer."""

    def __init__(self, client: Client, view: View, notify: Notify, check: Callable[[], Awaitable[None]]) -> None:
        self._client = client
        self._view = view
        self._notify = notify
        self._check = check
        self._interval = CHECK_SECONDS
        self._states: dict[str, tuple[str, int]] = {}
        """The pod uid and the last known state of each container and sandbox, by its id."""
        self._tasks = {
            asyncio.create_task(self._listen(), name="cri events"),
            asyncio.create_task(self._compare_always(), name="cri health"),
        }

    def add(self, identifier: str, pod_uid: str) -> None:
        """Report the changes of a new container or sandbox, whose state is not known yet."""
        self._states[identifier] = (pod_uid, NEW)

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _listen(self) -> None:
        is_told = False
        while True:
            try:
                async for identifier, ended in changed_tasks(self._client):
                    is_told = False
                    if identifier in self._states and not ended:
                        self._notify(self._states[identifier][0])
                    elif identifier in self._states:
                        task = asyncio.create_task(self._settle(identifier), name=f"cri change {identifier[:12]}")
                        self._tasks.add(task)
                        task.add_done_callback(self._tasks.discard)
            except CallFailure as failure:
                if failure.is_unknown_method:
                    self._interval = POLL_SECONDS
                    return
                if not is_told:
                    log.warning("the runtime's events broke off", reason=failure.message)
                is_told = True
            await asyncio.sleep(REOPEN_SECONDS)
            await self._check()
            await self._compare()

    async def _settle(self, identifier: str) -> None:
        """Poll a container or sandbox that has exited, and report its pod as soon as CRI shows the exit."""
        pod_uid, _ = self._states[identifier]
        for delay in SETTLE_SECONDS:
            await asyncio.sleep(delay)
            try:
                now = (await self._current(pod_uid)).get(identifier)
            except RuntimeFailure:
                break
            if now is None or now[1] != LIVE:
                await self._view.refresh(identifier)
                break
        self._notify(pod_uid)

    async def _current(self, pod_uid: str = "") -> dict[str, tuple[str, int]]:
        sandboxes, containers = await self._view.sandboxes(pod_uid), await self._view.containers(pod_uid)
        found = {
            one.id: (one.labels[POD_UID], LIVE if one.state == api.READY else int(api.EXITED)) for one in sandboxes
        }
        return found | {one.id: (one.labels[POD_UID], int(one.state)) for one in containers}

    async def _compare_always(self) -> None:
        while True:
            await self._check()
            await self._compare()
            await asyncio.sleep(self._interval)

    async def _compare(self) -> None:
        """Report the pods whose containers or sandboxes changed since the last comparison."""
        try:
            current = await self._current()
        except RuntimeFailure:
            return  # ``check`` has already reported the runtime's failure.
        before = self._states
        # An object created during the list call may be missing from it, so it is kept for one more comparison.
        made = {identifier: (uid, MISSED) for identifier, (uid, state) in before.items() if state == NEW}
        self._states = made | current
        changed = {uid for identifier, (uid, state) in current.items() if before.get(identifier) != (uid, state)}
        changed |= {uid for identifier, (uid, _) in before.items() if identifier not in self._states}
        for uid in changed:
            self._notify(uid)
