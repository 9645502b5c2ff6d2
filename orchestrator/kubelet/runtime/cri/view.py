"""What exists in the runtime: the pods of one node, from its lists of sandboxes and containers."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import files, reading
from orchestrator.kubelet.runtime.cri.client import CallFailure, Client
from orchestrator.kubelet.runtime.cri.specification import (
    CONTAINER,
    MESSAGE_FROM_LOG,
    OWNER,
    POD_NAME,
    POD_NAMESPACE,
    POD_UID,
    log_name,
)
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.process.logs import read_log
from orchestrator.kubelet.runtime.runtime import (
    FALLBACK_BYTES,
    FALLBACK_LINES,
    Container,
    LogOptions,
    RuntimePod,
    Sandbox,
    State,
)

FAILED = "EngineFailed"


class View:
    """``owner`` is the label of the node's pods. Sandbox and container details that no longer change are cached."""

    def __init__(self, client: Client, owner: str, root: Path) -> None:
        self._client = client
        self._owner = owner
        self._root = root
        self._addresses: dict[str, tuple[str, str]] = {}
        """The two IP addresses of each sandbox, by its id. The second is "" if there is only one."""
        self._containers: dict[str, Container] = {}

    async def sandboxes(self, uid: str = "") -> list[api.Sandbox]:
        """All sandboxes, or those of a pod, oldest first."""
        request = api.ListSandboxes(filter=api.SandboxFilter(label_selector=self._labels(uid)))
        listed = (await self._client.call("ListPodSandbox", request, api.Sandboxes, reason=FAILED)).items
        return sorted(listed, key=lambda one: one.created_at)

    async def containers(self, uid: str = "") -> list[api.Container]:
        request = api.ListContainers(filter=api.ContainerFilter(label_selector=self._labels(uid)))
        listed = (await self._client.call("ListContainers", request, api.Containers, reason=FAILED)).containers
        return sorted(listed, key=lambda one: one.created_at)

    def _labels(self, uid: str) -> dict[str, str]:
        return {OWNER: self._owner, **({POD_UID: uid} if uid else {})}

    async def pods(self, uid: str = "") -> list[RuntimePod]:
        sandboxes, containers = await asyncio.gather(self.sandboxes(uid), self.containers(uid))
        if not uid:
            self._forget({one.id for one in sandboxes}, {one.id for one in containers})
        latest = {one.labels[POD_UID]: one for one in sandboxes}
        marks = {one.labels[POD_UID]: one.labels for one in containers}
        marks |= {one.labels[POD_UID]: one.labels for one in sandboxes}
        grouped: dict[str, list[Container]] = {found: [] for found in marks}
        for listed in containers:
            if (container := await self._container(listed)) is not None:
                grouped[container.pod_uid].append(container)
        return [
            RuntimePod(
                found,
                labels[POD_NAMESPACE],
                labels[POD_NAME],
                await self._sandbox(latest[found]) if found in latest else None,
                tuple(grouped[found]),
            )
            for found, labels in marks.items()
        ]

    def _forget(self, sandboxes: set[str], containers: set[str]) -> None:
        """Drop the cached details of all sandboxes and containers except those with these ids."""
        self._addresses = {one: ip for one, ip in self._addresses.items() if one in sandboxes}
        self._containers = {one: seen for one, seen in self._containers.items() if one in containers}

    async def _sandbox(self, listed: api.Sandbox) -> Sandbox:
        if listed.id not in self._addresses:
            request = api.SandboxId(pod_sandbox_id=listed.id)
            reply = await self._client.call("PodSandboxStatus", request, api.SandboxStatusReply, reason=FAILED)
            self._addresses[listed.id] = reading.addresses_of(reply.status.network)
        return reading.read_sandbox(listed, *self._addresses[listed.id])

    async def _container(self, listed: api.Container) -> Container | None:
        """The state of a listed container, from the cache if unchanged; None if it was removed since the listing."""
        seen = self._containers.get(listed.id)
        if seen is not None and seen.state is reading.STATES.get(listed.state, State.EXITED) is not State.CREATED:
            return seen
        try:
            return await self.container(listed.id)
        except NoSuchContainer:
            return None

    async def status(self, container_id: str) -> api.ContainerStatus:
        """Raises ``NoSuchContainer``."""
        return (await self.described(container_id)).status

    async def described(self, container_id: str, *, verbose: bool = False) -> api.ContainerStatusReply:
        request = api.ContainerStatusRequest(container_id=container_id, verbose=verbose)
        try:
            return await self._client.call("ContainerStatus", request, api.ContainerStatusReply, reason=FAILED)
        except CallFailure as failure:
            if failure.is_missing:
                raise NoSuchContainer(container_id) from failure
            raise

    async def container(self, container_id: str) -> Container:
        """Ask for the current state of a container. Raises ``NoSuchContainer``."""
        status = await self.status(container_id)
        message = await self._message(status) if status.state == api.EXITED else ""
        found = self._containers[container_id] = reading.read_container(status, message)
        return found

    async def refresh(self, identifier: str) -> None:
        """Fetch the state of a cached container again. Ids that are not in the cache are ignored."""
        if identifier in self._containers:
            with contextlib.suppress(RuntimeFailure):
                await self.container(identifier)

    def is_running(self, container_id: str) -> bool:
        """Whether the container was running when its state was last fetched."""
        seen = self._containers.get(container_id)
        return seen is not None and seen.state is State.RUNNING

    def started_at(self, container_id: str) -> float:
        seen = self._containers.get(container_id)
        return seen.started_at if seen is not None else 0.0

    async def _message(self, status: api.ContainerStatus) -> str:
        """The termination message of an ended container."""
        folder, name = self._root / status.labels[POD_UID], status.labels[CONTAINER]
        text = await asyncio.to_thread(files.read_message, files.message_file(folder, name, status.metadata.attempt))
        if not text and status.exit_code and status.annotations[MESSAGE_FROM_LOG]:
            log = folder / log_name(name, status.metadata.attempt)
            options = LogOptions(tail_lines=FALLBACK_LINES)
            text = b"".join([piece async for piece in read_log(log, options, lambda: False)])[-FALLBACK_BYTES:]
        return text.decode(errors="replace")
