"""The cri runtime: the pods of a node as sandboxes and containers of containerd or another runtime with CRI v1.

All state is in the runtime, except for the files of a pod, which are below ``root``. Labels identify the owner, so a
restarted kubelet can adopt its pods. The runtime refuses to create the same attempt twice.
"""

import asyncio
import contextlib
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from actors.log import Log
from actors.patterns.tasks import BackgroundTasks, RequestTasks
from orchestrator.client.nodes.images import NodeImage
from orchestrator.client.nodes.usage import MachineUsage
from orchestrator.health import BackgroundWork
from orchestrator.http.spdy import PORT_FORWARD, build_port_stream_headers
from orchestrator.kubelet.runtime import pod_cgroup
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import (
    containerd,
    exec_processes,
    files,
    image_store,
    images,
    network,
    parsing,
    specification,
    unpacking,
)
from orchestrator.kubelet.runtime.cri.client import HEALTH_CHECK_SECONDS, CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.specification import (
    CONTAINER_LABEL,
    OWNER_LABEL,
    POD_UID,
    STOP_SIGNAL,
    TTY,
)
from orchestrator.kubelet.runtime.cri.streaming import (
    open_session,
    program_stream_headers,
)
from orchestrator.kubelet.runtime.cri.support import SUPPORT, support_for_features
from orchestrator.kubelet.runtime.cri.user_namespaces import allocate_user_namespace
from orchestrator.kubelet.runtime.cri.view import RuntimeView
from orchestrator.kubelet.runtime.cri.watcher import RuntimeWatcher
from orchestrator.kubelet.runtime.deadlines import add_deadlines
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors
from orchestrator.kubelet.runtime.docker.resources import cpu_and_memory_settings
from orchestrator.kubelet.runtime.errors import ExecTimeout, NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.exec import MAX_EXEC_OUTPUT
from orchestrator.kubelet.runtime.image_user import check_non_root
from orchestrator.kubelet.runtime.leftovers import remove_leftovers
from orchestrator.kubelet.runtime.process.logs import read_log
from orchestrator.kubelet.runtime.process.proc_stats import machine_usage, read_machine_info
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    ContainerMetrics,
    ContainerSize,
    ExecResult,
    FindLogins,
    LogOptions,
    MachineInfo,
    Notify,
    PodMetrics,
    RuntimeContainer,
    RuntimeHandler,
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
)
from orchestrator.kubelet.runtime.termination_message import create_message_file
from orchestrator.kubelet.settings import DEFAULT_LOG_ROTATION, LogRotation

MAX_STARTS = 8
"""The most sandboxes and containers that are started concurrently."""
NETWORK_SECONDS = 10.0
"""How long the runtime may take to read a new CNI configuration."""
REQUIRED_CONDITIONS = ("RuntimeReady", "NetworkReady")
"""The conditions that decide whether a runtime is ready. Others, such as deprecation warnings, are only advice."""
POLL_SECONDS = 0.05
GRACE_SECONDS = 365 * 24 * 3600
"""The stop timeout passed to the runtime. It is practically infinite, because the kubelet enforces grace periods."""
STOP_REFUSAL_SECONDS = 0.1
"""How long the kubelet waits for the runtime to refuse a stop signal."""
STOP_RETRY_SECONDS = 2.0

LOG_ROTATION = BackgroundWork(
    "log-rotation",
    "the log of a container is not rotated",
    "check the space and the permissions of the data directory",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


@add_deadlines
class CriRuntime:
    """The runtime of one node whose containers run in a CRI runtime.

    ``owner`` consists of the data directory's id and the node's name. ``root`` holds the files of pods. ``ipv4`` and
    ``ipv6`` are the ranges of pods in the CNI configuration that Podium writes.
    """

    def __init__(
        self,
        owner: str,
        root: Path,
        socket: Path,
        mirrors: Mirrors | None = None,
        ipv6: IPv6Network | None = None,
        *,
        ipv4: IPv4Network | None = None,
        log_rotation: LogRotation = DEFAULT_LOG_ROTATION,
    ) -> None:
        self.name = "cri"
        self.support = SUPPORT
        self.does_io = True
        self.before_removal: Callable[[str], Awaitable[None]] | None = None
        self.problem = ""
        self.starts: asyncio.Semaphore | None = asyncio.Semaphore(MAX_STARTS)
        self._owner = owner
        self._root = root
        self._socket = socket
        self._mirrors = mirrors or {}
        self._ipv4 = ipv4
        self._ipv6 = ipv6
        self._log_rotation = log_rotation
        self.cni_folders: network.CniFolders | None = None
        """Known once the runtime has answered and the network of pods is prepared."""
        self._version = ""
        self._sandbox_image = ""
        self.image_folder = ""
        self._importing = asyncio.Lock()
        self._allocating_ids = asyncio.Lock()
        self._handlers: dict[str, RuntimeHandler] = {}
        self._limits_pods = False
        self._has_cgroup_v2 = False
        self._connection: tuple[CriClient, RuntimeView] | None = None
        self._watcher: RuntimeWatcher | None = None
        self._tasks = BackgroundTasks()

    @property
    def _connected_client(self) -> CriClient:
        return self._ensure_connected()[0]

    @property
    def _runtime_view(self) -> RuntimeView:
        return self._ensure_connected()[1]

    def _ensure_connected(self) -> tuple[CriClient, RuntimeView]:
        if self._connection is None:
            client = CriClient(self._socket)
            self._connection = client, RuntimeView(client, self._owner, self._root)
        return self._connection

    async def start(self, notify: Notify) -> None:
        version = await self._connected_client.version()
        self.name = version.runtime_name
        self._version = f"{version.runtime_name}://{version.runtime_version}"
        status = await self._fetch_runtime_status()
        await self._prepare_network_and_image(status)
        self._limits_pods = containerd.manages_cgroups(status.info) and await asyncio.to_thread(pod_cgroup.is_available)
        self._has_cgroup_v2 = await asyncio.to_thread(pod_cgroup.is_unified)
        self._handlers = parsing.parse_handlers(status)
        self.support = support_for_features(
            groups_policy=status.features.supplemental_groups_policy,
            pod_limits=self._limits_pods,
            cdi=self.name != "containerd" or containerd.supports_cdi(version.runtime_version, status.info),
            handlers=self._handlers.values(),
        )
        await self._remove_unstarted_containers()
        if self._watcher is None:
            self._watcher = RuntimeWatcher(self._connected_client, self._runtime_view, notify, self._check_health)

    async def _remove_unstarted_containers(self) -> None:
        """Remove the containers that a killed daemon had created but not started."""
        created = [listed for listed in await self._runtime_view.list_containers() if listed.state == api.CREATED]
        names = {listed.id: f"{listed.metadata.name} ({listed.id[:12]})" for listed in created}
        await remove_leftovers(names, self._remove_if_unstarted, self._tasks)

    async def _remove_if_unstarted(self, container_id: str) -> None:
        for listed in await self._runtime_view.list_containers():
            if listed.id == container_id and listed.state == api.CREATED:
                await self.remove_container(container_id)

    async def _fetch_runtime_status(self) -> api.Status:
        return await _fetch_status(self._connected_client)

    async def _prepare_network_and_image(self, status: api.Status) -> None:
        """Provide the network of pods and the image of sandboxes if the runtime has none."""
        self._sandbox_image = containerd.read_sandbox_image(status.info) or self._sandbox_image
        self.image_folder = containerd.read_image_folder(status.info)
        await self._ensure_sandbox_image()
        self.problem = describe_unready_conditions(status)
        folders = network.read_cni_folders(status.info)
        if (folders.configuration / network.CONFIG_FILE).exists() or _is_without_network(status):
            await self._write_cni_configuration(folders)
        if error := await asyncio.to_thread(network.allow_remote_service_clients, folders):
            log.warning("other machines do not reach the Services", reason=error)
        self.cni_folders = folders

    async def _write_cni_configuration(self, folders: network.CniFolders) -> None:
        try:
            written = await asyncio.to_thread(network.write_configuration, folders, self._ipv6, self._ipv4)
        except RuntimeFailure as failure:
            self.problem = failure.message
            return
        if written:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(NETWORK_SECONDS):
                    while self.problem:
                        await asyncio.sleep(POLL_SECONDS)
                        self.problem = describe_unready_conditions(await self._fetch_runtime_status())

    async def _check_health(self) -> bool:
        """Update ``problem`` from the runtime's status, and rotate the logs. Returns whether there is no problem."""
        before = self.problem
        try:
            status = await self._fetch_runtime_status()
            await self._rotate_logs()
            self.problem = describe_unready_conditions(status)
            if _is_without_network(status):
                await self._prepare_network_and_image(status)
        except RuntimeFailure as failure:
            self.problem = failure.message
            await self._connected_client.replace_dead_connection()
        if self.problem != before:
            log.warning("the container runtime changed", problem=self.problem or "none")
        return not self.problem

    async def _rotate_logs(self) -> None:
        for listed in await self._runtime_view.list_containers():
            file = self._pod_folder(listed.labels) / specification.log_name(
                listed.metadata.name, listed.metadata.attempt
            )
            try:
                is_rotated = listed.state == api.RUNNING and await asyncio.to_thread(
                    files.rotate_log_if_full, file, self._log_rotation
                )
            except OSError as failure:
                LOG_ROTATION.report_failure(failure, subject=str(file))
                continue
            LOG_ROTATION.report_success(subject=str(file))
            if is_rotated:
                await self._call_ignoring_missing(
                    "ReopenContainerLog", api.ContainerId(container_id=listed.id), reason="LogFailed"
                )

    async def close(self) -> None:
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            await watcher.close()
        await self._tasks.close()
        opened, self._connection = self._connection, None
        if opened is not None:
            opened[0].close()

    async def machine(self) -> MachineInfo:
        machine = await asyncio.to_thread(read_machine_info, self._root, self._version)
        return replace(machine, handlers=tuple(self._handlers.values()))

    async def pods(self) -> list[RuntimePod]:
        return await self._runtime_view.list_pods()

    async def observe(self, uid: str) -> RuntimePod | None:
        return next(iter(await self._runtime_view.list_pods(uid)), None)

    async def _ensure_sandbox_image(self) -> None:
        async with self._importing:
            if self._sandbox_image and await containerd.ensure_sandbox_image(
                self._connected_client, self._sandbox_image
            ):
                log.info("created the image of sandboxes", image=self._sandbox_image)

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        await self._ensure_sandbox_image()  # An image prune may have removed the sandbox image.
        folder = self._root / config.pod_uid
        if self._limits_pods and config.sharing.size is not None:
            group = pod_cgroup.cgroup_path(config.pod_uid)
            await asyncio.to_thread(pod_cgroup.create_cgroup, config.pod_uid, config.sharing.size)
        else:
            group = containerd.choose_cgroup_parent((await self._fetch_runtime_status()).info, config.sharing.handler)
        sandbox = specification.build_sandbox_config(self._owner, config, str(folder), group)
        async with self._allocating_ids:
            if not config.host_users:
                await self._add_user_namespace(sandbox, config.sharing.handler)
            await asyncio.to_thread(files.store_sandbox, folder, sandbox)
        request = api.RunSandbox(config=sandbox, runtime_handler=config.sharing.handler)
        try:
            created = await self._run_sandbox(request)
        except RuntimeFailure as failure:
            missing_image = containerd.find_missing_sandbox_image(failure.message) if self.name == "containerd" else ""
            if not missing_image:
                raise
            self._sandbox_image = missing_image
            await self._ensure_sandbox_image()
            created = await self._run_sandbox(request)
        if self._watcher is not None:
            self._watcher.relister.record_creation(created.pod_sandbox_id, config.pod_uid)
            self._watcher.relister.record_start(created.pod_sandbox_id)
        pod = await self.observe(config.pod_uid)
        if pod is None or pod.sandbox is None:
            raise RuntimeFailure("SandboxFailed", f"the sandbox of pod {config.pod_uid} has disappeared")
        return pod.sandbox

    async def _add_user_namespace(self, sandbox: api.SandboxConfig, handler: str) -> None:
        if not self._handlers.get(handler, RuntimeHandler()).user_namespaces:
            raise RuntimeFailure("SandboxFailed", f'RuntimeClass handler "{handler}" does not support user namespaces')
        namespace = await asyncio.to_thread(allocate_user_namespace, self._root, sandbox.metadata.uid)
        sandbox.linux.security_context.namespace_options.userns_options.CopyFrom(namespace)

    async def _run_sandbox(self, request: api.RunSandbox) -> api.SandboxId:
        try:
            return await self._connected_client.call("RunPodSandbox", request, api.SandboxId, reason="SandboxFailed")
        except RuntimeFailure:
            await self._remove_sandboxes(request.config.metadata.uid, only_failed=True)
            raise

    async def stop_sandbox(self, pod_uid: str) -> None:
        for sandbox in await self._runtime_view.list_sandboxes(pod_uid):
            await self._call_ignoring_missing(
                "StopPodSandbox", api.SandboxId(pod_sandbox_id=sandbox.id), reason="RemoveFailed"
            )

    async def _remove_sandboxes(self, pod_uid: str, *, only_failed: bool = False) -> None:
        """Remove a pod's sandboxes with their containers.

        A sandbox that failed to start blocks its name until removed.
        """
        used = (
            {container.pod_sandbox_id for container in await self._runtime_view.list_containers(pod_uid)}
            if only_failed
            else ()
        )
        for sandbox in await self._runtime_view.list_sandboxes(pod_uid):
            if only_failed and (sandbox.state == api.READY or sandbox.id in used):
                continue
            for method in ("StopPodSandbox", "RemovePodSandbox"):
                await self._call_ignoring_missing(
                    method, api.SandboxId(pod_sandbox_id=sandbox.id), reason="RemoveFailed"
                )

    async def remove_pod(self, pod_uid: str) -> None:
        if self.before_removal is not None:
            await self.before_removal(pod_uid)
        await self._remove_sandboxes(pod_uid)
        for container in await self._runtime_view.list_containers(
            pod_uid
        ):  # Containers whose sandbox was removed by hand.
            await self._call_ignoring_missing(
                "RemoveContainer", api.ContainerId(container_id=container.id), reason="RemoveFailed"
            )
        await asyncio.to_thread(shutil.rmtree, self._root / pod_uid, True)
        await asyncio.to_thread(pod_cgroup.remove_cgroup, pod_uid)

    async def _call_ignoring_missing(self, method: str, request: Any, *, reason: str) -> None:
        """Call a method without a reply. It is no error if its object is gone."""
        await containerd.call_deleting_leaked_tasks(self._connected_client, method, request, reason=reason)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        return await images.ensure_image(
            self._connected_client, image, policy, logins, self._mirrors, load_images=self.load_images
        )

    async def image_store_id(self) -> str:
        return f"cri {self._socket}"

    async def images(self) -> list[NodeImage]:
        return await images.list_images(self._connected_client)

    async def load_images(self, archive: AsyncIterator[bytes]) -> list[str]:
        return await image_store.load_images(self._connected_client, archive, self._root)

    async def remove_image(self, name: str, *, exact: bool = False) -> None:
        await image_store.remove_image(self._connected_client, name)

    async def unpack_image(self, image_id: str, folder: Path) -> None:
        await unpacking.unpack_image(self._connected_client, image_id, folder)

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod, folder = await self.observe(pod_uid), self._root / pod_uid
        sandbox = await asyncio.to_thread(files.load_sandbox, folder)
        if pod is None or pod.sandbox is None or not pod.sandbox.ready or sandbox is None:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        message = files.message_file(folder, config.name, config.attempt)
        await asyncio.to_thread(create_message_file, message)
        profile = config.confinement.seccomp
        has_file = profile not in ("", specification.UNCONFINED)
        request = specification.build_container_config(
            sandbox,
            config,
            message_file=str(message),
            seccomp_file=await asyncio.to_thread(files.store_seccomp, folder, profile) if has_file else "",
            target=next(
                (container.id for container in reversed(pod.containers) if container.name == config.target), ""
            ),
            recursive_mounts=self._handlers.get(config.sharing.handler, RuntimeHandler()).recursive_read_only_mounts,
        )
        if self._has_cgroup_v2:
            # As with the kubelet, an OOM kill ends all processes of the container, which can then be restarted.
            request.linux.resources.unified["memory.oom.group"] = "1"
        if config.user is None and (config.non_root or config.group is not None):
            await self._set_image_user(request, config)
        created = await self._connected_client.call(
            "CreateContainer",
            api.CreateContainer(pod_sandbox_id=pod.sandbox.id, config=request, sandbox_config=sandbox),
            api.ContainerId,
            reason="CreateContainerError",
        )
        if self._watcher is not None:
            self._watcher.relister.record_creation(created.container_id, pod_uid)
        return created.container_id

    async def _set_image_user(self, request: api.ContainerConfig, config: ContainerConfig) -> None:
        """Set the image's user in the request, because CRI accepts a group only together with a user.

        Raises ``RuntimeFailure`` if the user violates ``runAsNonRoot``.
        """
        user = await images.image_user(self._connected_client, config.image_id)
        if config.non_root:
            check_non_root(user, config.name)
        security = request.linux.security_context
        if user and not user.isdecimal():
            security.run_as_username = user
        else:
            security.run_as_user.value = int(user or 0)

    async def start_container(self, container_id: str) -> str | None:
        try:
            request = api.ContainerId(container_id=container_id)
            await self._connected_client.call("StartContainer", request, api.Empty, reason="RunContainerError")
        except CallFailure as failure:
            if (await self._runtime_view.fetch_status(container_id)).state != api.EXITED:
                raise
            return failure.message
        if self._watcher is not None:
            self._watcher.relister.record_start(container_id)
        return None

    async def stop_container(self, container_id: str) -> None:
        with contextlib.suppress(NoSuchContainer):
            reply = await self._runtime_view.fetch_status_reply(container_id, verbose=True)
            if reply.status.state != api.RUNNING:
                return
            stop_signal, pid = reply.status.annotations[STOP_SIGNAL], parsing.parse_pid(reply.info)
            if not stop_signal or not await asyncio.to_thread(
                exec_processes.send_signal, pid, container_id, stop_signal
            ):
                await self._begin_stop(container_id)

    async def _begin_stop(self, container_id: str) -> None:
        """Raises a prompt refusal. CRI does not confirm the signal: its call lasts until the container has ended."""
        outcome: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._tasks.start(self._request_stop(container_id, outcome), f"cri stop {container_id[:12]}")
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(outcome, STOP_REFUSAL_SECONDS)

    async def _request_stop(self, container_id: str, outcome: asyncio.Future[None]) -> None:
        """Pass the result to ``outcome`` while the kubelet waits for it. After that, repeat a request that fails."""
        request = api.StopContainer(container_id=container_id, timeout=GRACE_SECONDS)
        while True:
            try:
                await self._connected_client.call(
                    "StopContainer", request, api.Empty, reason="KillFailed", seconds=None
                )
                break
            except CallFailure as failure:
                if failure.is_missing:
                    break
                if not outcome.done():
                    outcome.set_exception(failure)
                    break
                log.warning("a container could not be stopped", container=container_id, reason=failure.message)
            await asyncio.sleep(STOP_RETRY_SECONDS)
        if not outcome.done():
            outcome.set_result(None)

    async def kill_container(self, container_id: str) -> None:
        await self._call_ignoring_missing(
            "StopContainer", api.StopContainer(container_id=container_id), reason="KillFailed"
        )

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        request = api.UpdateContainer(
            container_id=container_id, linux=specification.to_cri_resources(cpu_and_memory_settings(size))
        )
        await self._connected_client.call("UpdateContainerResources", request, api.Empty, reason="ResizeFailed")

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        if self._limits_pods:
            await asyncio.to_thread(pod_cgroup.resize_cgroup, pod_uid, size)

    async def remove_container(self, container_id: str) -> None:
        with contextlib.suppress(NoSuchContainer):
            status = await self._runtime_view.fetch_status(container_id)
            await self._call_ignoring_missing(
                "RemoveContainer", api.ContainerId(container_id=container_id), reason="RemoveFailed"
            )
            folder, metadata = self._pod_folder(status.labels), status.metadata
            await asyncio.to_thread(files.remove_container_files, folder, metadata.name, metadata.attempt)

    def _pod_folder(self, labels: Any) -> Path:
        return self._root / str(labels[POD_UID])

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        exec_start = exec_processes.seconds_since_boot()
        request = api.ExecSync(container_id=container_id, cmd=command)
        call = self._connected_client.call("ExecSync", request, api.ExecSyncReply, reason="ExecFailed", seconds=None)
        async with RequestTasks(Exception) as tasks:
            task = tasks.start(call, f"cri exec {container_id[:12]}")
            if not (await asyncio.wait((task,), timeout=timeout))[0]:
                # Kill the program and its children before the call is cancelled: the runtime would kill the program
                # only.
                await self._kill_exec_process(container_id, command, exec_start)
                raise ExecTimeout(command, timeout)
            reply = task.result()
        return ExecResult(reply.exit_code, (reply.stdout + reply.stderr)[:MAX_EXEC_OUTPUT])

    async def _kill_exec_process(self, container_id: str, command: list[str], exec_start: float) -> None:
        with contextlib.suppress(NoSuchContainer):
            init_pid = parsing.parse_pid((await self._runtime_view.fetch_status_reply(container_id, verbose=True)).info)
            await asyncio.to_thread(exec_processes.kill_exec_process, init_pid, container_id, command, exec_start)

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        exec_start = exec_processes.seconds_since_boot()
        request = api.Exec(container_id=container_id, cmd=command, tty=tty, stdin=stdin, stdout=True, stderr=not tty)
        url = (await self._connected_client.call("Exec", request, api.Url, reason="ExecFailed")).url
        session = await open_session(url, program_stream_headers(tty=tty, stdin=stdin))
        if tty:
            session.on_abort = lambda: self._kill_exec_process(container_id, command, exec_start)
        return session

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        annotations = (await self._runtime_view.fetch_status(container_id)).annotations
        tty = bool(annotations[TTY])
        request = api.Attach(container_id=container_id, stdin=stdin, tty=tty, stdout=True, stderr=not tty)
        url = (await self._connected_client.call("Attach", request, api.Url, reason="AttachFailed")).url
        session = await open_session(url, program_stream_headers(tty=tty, stdin=stdin))

        async def fetch_exit_code() -> int:
            return (await self._runtime_view.fetch_container(container_id)).exit_code

        session.get_exit_code = fetch_exit_code
        return session

    async def network_pid(self, pod_uid: str) -> int | None:
        sandbox = await self._ready_sandbox_id(pod_uid)
        request = api.SandboxId(pod_sandbox_id=sandbox, verbose=True)
        reply = await self._connected_client.call(
            "PodSandboxStatus", request, api.SandboxStatusReply, reason="EngineFailed"
        )
        pid = parsing.parse_pid(reply.info)
        return pid if await asyncio.to_thread(exec_processes.is_in_container, pid, sandbox) else None

    async def open_localhost(self, pod_uid: str, port: int) -> Session:
        request = api.PortForward(pod_sandbox_id=await self._ready_sandbox_id(pod_uid), port=[port])
        url = (await self._connected_client.call("PortForward", request, api.Url, reason="PortForwardFailed")).url
        return await open_session(url, build_port_stream_headers(port), PORT_FORWARD)

    async def _ready_sandbox_id(self, pod_uid: str) -> str:
        for sandbox in await self._runtime_view.list_sandboxes(pod_uid):
            if sandbox.state == api.READY:
                return sandbox.id
        raise NoSuchContainer(f"the sandbox of pod {pod_uid}")

    async def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        container = await self._runtime_view.fetch_container(container_id)
        file = self.locate_log(container)
        async for chunk in read_log(file, options, lambda: self._runtime_view.is_running(container_id)):
            yield chunk

    def locate_log(self, container: RuntimeContainer) -> Path:
        return self._root / container.pod_uid / specification.log_name(container.name, container.attempt)

    async def disk_bytes(self, container_id: str) -> int:
        stats = await self._list_container_stats(api.StatsFilter(id=container_id))
        return stats[0].writable_layer.used_bytes.value if stats else 0

    async def machine_usage(self) -> MachineUsage | None:
        return await asyncio.to_thread(machine_usage, self._root)

    async def collect_stats(self) -> list[PodMetrics]:
        by_pod: dict[str, list[ContainerMetrics]] = {}
        for stats in await self._list_container_stats(api.StatsFilter(label_selector={OWNER_LABEL: self._owner})):
            if stats.HasField("cpu") and stats.attributes.labels[CONTAINER_LABEL]:
                started = self._runtime_view.started_at(stats.attributes.id)
                by_pod.setdefault(stats.attributes.labels[POD_UID], []).append(parsing.parse_stats(stats, started))
        return [PodMetrics(uid, tuple(containers)) for uid, containers in by_pod.items()]

    async def _list_container_stats(self, stats_filter: api.StatsFilter) -> list[api.Stats]:
        request = api.ListStats(filter=stats_filter)
        return list(
            (
                await self._connected_client.call("ListContainerStats", request, api.StatsList, reason="StatsFailed")
            ).stats
        )


async def fetch_cni_folders(socket: Path) -> network.CniFolders:
    """Ask the runtime for its CNI directories. Raises ``RuntimeFailure``."""
    with contextlib.closing(CriClient(socket)) as client:
        return network.read_cni_folders((await _fetch_status(client)).info)


async def _fetch_status(client: CriClient) -> api.Status:
    request = api.StatusRequest(verbose=True)
    return await client.call("Status", request, api.Status, reason="EngineFailed", seconds=HEALTH_CHECK_SECONDS)


def describe_unready_conditions(status: api.Status) -> str:
    """Why the runtime cannot run pods; "" if it can."""
    return "; ".join(
        f"{condition.type} is false: {condition.message}"
        for condition in status.status.conditions
        if condition.type in REQUIRED_CONDITIONS and not condition.status
    )


def _is_without_network(status: api.Status) -> bool:
    return any(condition.type == "NetworkReady" and not condition.status for condition in status.status.conditions)
