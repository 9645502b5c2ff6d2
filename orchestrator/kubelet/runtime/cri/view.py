"""What exists in the runtime: the pods of one node, from its lists of sandboxes and containers."""

import asyncio
import contextlib
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import files, parsing
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.specification import (
    CONTAINER_LABEL,
    MESSAGE_FROM_LOG,
    OWNER_LABEL,
    POD_NAME,
    POD_NAMESPACE,
    POD_UID,
    log_name,
)
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.oom_log import KILLED_EXIT_CODE, was_oom_killed
from orchestrator.kubelet.runtime.process.logs import read_log
from orchestrator.kubelet.runtime.runtime import (
    FALLBACK_BYTES,
    FALLBACK_LINES,
    LogOptions,
    RunState,
    RuntimeContainer,
    RuntimePod,
    Sandbox,
)
from orchestrator.kubelet.runtime.termination_message import read_termination_message

ENGINE_FAILED = "EngineFailed"


class RuntimeView:
    """Reads the pods of one node from the runtime.

    ``owner`` is the label of the node's pods. Sandbox and container details that no longer change are cached.
    """

    def __init__(self, client: CriClient, owner: str, root: Path) -> None:
        self._client = client
        self._owner = owner
        self._root = root
        self._addresses: dict[str, tuple[str, str]] = {}
        """The two IP addresses of each sandbox, by its id. The second is "" if there is only one."""
        self._containers: dict[str, RuntimeContainer] = {}

    async def list_sandboxes(self, uid: str = "") -> list[api.Sandbox]:
        """All sandboxes, or those of a pod, oldest first."""
        request = api.ListSandboxes(filter=api.SandboxFilter(label_selector=self._label_selector(uid)))
        listed = (await self._client.call("ListPodSandbox", request, api.Sandboxes, reason=ENGINE_FAILED)).items
        return sorted(listed, key=lambda sandbox: sandbox.created_at)

    async def list_containers(self, uid: str = "") -> list[api.Container]:
        request = api.ListContainers(filter=api.ContainerFilter(label_selector=self._label_selector(uid)))
        listed = (await self._client.call("ListContainers", request, api.Containers, reason=ENGINE_FAILED)).containers
        return sorted(listed, key=lambda container: container.created_at)

    def _label_selector(self, uid: str) -> dict[str, str]:
        return {OWNER_LABEL: self._owner, **({POD_UID: uid} if uid else {})}

    async def list_pods(self, uid: str = "") -> list[RuntimePod]:
        sandboxes, containers = await asyncio.gather(self.list_sandboxes(uid), self.list_containers(uid))
        if not uid:
            self._prune_cache({entry.id for entry in sandboxes}, {entry.id for entry in containers})
        latest = {entry.labels[POD_UID]: entry for entry in sandboxes}
        labels_by_pod = {entry.labels[POD_UID]: entry.labels for entry in containers}
        labels_by_pod |= {entry.labels[POD_UID]: entry.labels for entry in sandboxes}
        grouped: dict[str, list[RuntimeContainer]] = {pod_uid: [] for pod_uid in labels_by_pod}
        for listed in containers:
            if (container := await self._read_container_cached(listed)) is not None:
                grouped[container.pod_uid].append(container)
        return [
            RuntimePod(
                pod_uid,
                labels[POD_NAMESPACE],
                labels[POD_NAME],
                await self._read_sandbox(latest[pod_uid]) if pod_uid in latest else None,
                tuple(grouped[pod_uid]),
            )
            for pod_uid, labels in labels_by_pod.items()
        ]

    def _prune_cache(self, sandboxes: set[str], containers: set[str]) -> None:
        """Drop the cached details of all sandboxes and containers except those with these ids."""
        self._addresses = {sandbox_id: ip for sandbox_id, ip in self._addresses.items() if sandbox_id in sandboxes}
        self._containers = {
            container_id: container
            for container_id, container in self._containers.items()
            if container_id in containers
        }

    async def _read_sandbox(self, listed: api.Sandbox) -> Sandbox:
        if listed.id not in self._addresses:
            request = api.SandboxId(pod_sandbox_id=listed.id)
            reply = await self._client.call("PodSandboxStatus", request, api.SandboxStatusReply, reason=ENGINE_FAILED)
            self._addresses[listed.id] = parsing.sandbox_addresses(reply.status.network)
        return parsing.parse_sandbox(listed, *self._addresses[listed.id])

    async def _read_container_cached(self, listed: api.Container) -> RuntimeContainer | None:
        """The state of a listed container, from the cache if unchanged; None if it was removed since the listing."""
        cached = self._containers.get(listed.id)
        if (
            cached is not None
            and cached.state is parsing.STATES.get(listed.state, RunState.EXITED) is not RunState.CREATED
        ):
            return cached
        try:
            return await self.fetch_container(listed.id)
        except NoSuchContainer:
            return None

    async def fetch_status(self, container_id: str) -> api.ContainerStatus:
        """Fetch the CRI status of a container. Raises ``NoSuchContainer``."""
        return (await self.fetch_status_reply(container_id)).status

    async def fetch_status_reply(self, container_id: str, *, verbose: bool = False) -> api.ContainerStatusReply:
        request = api.ContainerStatusRequest(container_id=container_id, verbose=verbose)
        try:
            return await self._client.call("ContainerStatus", request, api.ContainerStatusReply, reason=ENGINE_FAILED)
        except CallFailure as failure:
            if failure.is_missing:
                raise NoSuchContainer(container_id) from failure
            raise

    async def fetch_container(self, container_id: str) -> RuntimeContainer:
        """Ask for the current state of a container. Raises ``NoSuchContainer``."""
        status = await self.fetch_status(container_id)
        message = await self._read_termination_message(status) if status.state == api.EXITED else ""
        may_be_oom_kill = status.exit_code == KILLED_EXIT_CODE and status.reason != "OOMKilled"
        if may_be_oom_kill and await asyncio.to_thread(was_oom_killed, status.id):
            status.reason = "OOMKilled"
        container = self._containers[container_id] = parsing.parse_container(status, message)
        return container

    async def refresh(self, identifier: str) -> None:
        """Fetch the state of a cached container again. Ids that are not in the cache are ignored."""
        if identifier in self._containers:
            with contextlib.suppress(RuntimeFailure):
                await self.fetch_container(identifier)

    def is_running(self, container_id: str) -> bool:
        """Whether the container was running when its state was last fetched."""
        cached = self._containers.get(container_id)
        return cached is not None and cached.state is RunState.RUNNING

    def started_at(self, container_id: str) -> float:
        cached = self._containers.get(container_id)
        return cached.started_at if cached is not None else 0.0

    async def _read_termination_message(self, status: api.ContainerStatus) -> str:
        """The termination message of an ended container."""
        folder, name = self._root / status.labels[POD_UID], status.labels[CONTAINER_LABEL]
        text = await asyncio.to_thread(
            read_termination_message, files.message_file(folder, name, status.metadata.attempt)
        )
        if not text and status.exit_code and status.annotations[MESSAGE_FROM_LOG]:
            log = folder / log_name(name, status.metadata.attempt)
            options = LogOptions(tail_lines=FALLBACK_LINES)
            text = b"".join([chunk async for chunk in read_log(log, options, lambda: False)])[-FALLBACK_BYTES:]
        return text.decode(errors="replace")
