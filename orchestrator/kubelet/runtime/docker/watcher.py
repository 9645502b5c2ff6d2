"""Reports the pods whose containers changed, by the engine's events and by periodic comparison."""

import asyncio
import contextlib
import json
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.engine import open_request, request_json, translate_engine_errors
from orchestrator.kubelet.runtime.docker.inspect_cache import InspectCache
from orchestrator.kubelet.runtime.docker.logs.reader import ResponseCloser
from orchestrator.kubelet.runtime.docker.parsing import parse_listed_state
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL, POD_UID
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.relist import ListedContainer, Relister
from orchestrator.kubelet.runtime.runtime import Notify

if TYPE_CHECKING:
    import aiodocker

STATE_CHANGE_EVENTS = ("start", "die", "destroy", "oom")
"""The events after which a container's state differs."""
EXIT_EVENTS = ("die", "destroy")
DISCONNECTS = {"type": ["network"], "event": ["disconnect"]}
"""The filter for the events of ``docker network disconnect``. These events lack the container's labels."""
REOPEN_SECONDS = 1.0
"""Delay before the engine's event stream is opened again after an error."""

EVENT_STREAM = BackgroundWork(
    "docker-events",
    "the Docker engine sends no events, so exits of containers are noticed late",
    "check the container engine and its log",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


class EngineWatcher:
    """Follows the containers of ``owner`` until it is closed.

    ``wait_for_client`` returns the client as soon as the engine counts as healthy. ``on_oom`` gets the id of a
    container in which the kernel has killed a process.
    """

    def __init__(
        self,
        owner: str,
        wait_for_client: Callable[[], Awaitable[aiodocker.Docker]],
        inspect_cache: InspectCache,
        *,
        notify: Notify,
        on_oom: Callable[[str], None],
        is_podman: bool,
    ) -> None:
        self._owner = owner
        self._wait_for_client = wait_for_client
        self._inspect_cache = inspect_cache
        self._notify = notify
        self._on_oom = on_oom
        self._is_podman = is_podman
        self.relister = Relister("docker", self._list_containers, notify, self._open_streams)
        self._streams = BackgroundTasks()
        self._tasks = BackgroundTasks()
        self._open_streams()
        self._tasks.start(self.relister.run(), "docker relist")

    async def close(self) -> None:
        await self._tasks.close()
        await self._streams.close()

    def _open_streams(self) -> None:
        self._streams.cancel()
        own_containers = {"type": ["container"], "label": [f"{OWNER_LABEL}={self._owner}"]}
        self._streams.start(self._follow_events(own_containers), "docker events")
        if not self._is_podman:
            self._streams.start(self._follow_events(DISCONNECTS), "docker disconnects")

    async def _list_containers(self) -> dict[str, ListedContainer]:
        params = {"all": "true", "filters": json.dumps({"label": [f"{OWNER_LABEL}={self._owner}"]})}
        with translate_engine_errors("EngineFailed"):
            entries = await request_json(await self._wait_for_client(), "containers/json", params=params)
        return {
            entry["Id"]: ListedContainer(entry["Labels"][POD_UID], parse_listed_state(entry, is_podman=self._is_podman))
            for entry in entries
        }

    async def _follow_events(self, filters: dict[str, list[str]]) -> None:
        """Report the pods that the matching events concern. After an error, open the event stream again."""
        subject = f"{filters['type'][0]} events of {self._owner}"
        while True:
            try:
                await self._read_event_stream(filters, subject)
            except (RuntimeFailure, OSError, ValueError) as failure:
                log.warning("the engine's events broke off", reason=str(failure))
                EVENT_STREAM.report_failure(failure, subject=subject)
            await asyncio.sleep(REOPEN_SECONDS)

    async def _read_event_stream(self, filters: dict[str, list[str]], subject: str) -> None:
        cache_scope = contextlib.nullcontext if filters is DISCONNECTS else self._inspect_cache.while_receiving_events
        docker = await self._wait_for_client()
        with translate_engine_errors("EngineFailed"):
            # aiodocker does not close the response itself.
            query = open_request(docker, "events", params={"filters": json.dumps(filters)}, timeout=None)
            async with query as response, contextlib.aclosing(ResponseCloser(response)):
                EVENT_STREAM.report_success(subject=subject)
                self.relister.record_stream_opened()
                with cache_scope():
                    async for line in response.content:
                        self._handle_event(json.loads(line))

    def _handle_event(self, event: dict[str, Any]) -> None:
        action = str(event.get("Action"))
        if action == "oom":
            self._on_oom(event["Actor"]["ID"])
        if action in EXIT_EVENTS:
            self.relister.record_exit_event(event["Actor"]["ID"])
        if action in STATE_CHANGE_EVENTS:
            self._inspect_cache.invalidate(event["Actor"]["ID"])
            self._report_pod(event["Actor"]["Attributes"].get(POD_UID, ""))
        elif action == "disconnect":
            container_id = event["Actor"]["Attributes"].get("container", "")
            self.relister.record_exit_event(container_id)
            self._report_pod(self.relister.find_pod(container_id))

    def _report_pod(self, uid: str) -> None:
        if uid:
            self._notify(uid)
