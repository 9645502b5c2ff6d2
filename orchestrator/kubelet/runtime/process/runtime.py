"""The process runtime: a container is a session of processes; a pod has a shim, which is their parent, and an address.

Pods survive the daemon. Their state is in ``root/<pod uid>/``: ``pod.json``, the shim's socket and lock, and for each
container ``<name>.<attempt>/`` with ``container.json``, ``log``, ``state`` and ``root/``. Programs see the part of
the machine's file system that ``isolation`` allows. Volumes are mounts or symbolic links below the container's
``root/``, which is the default working directory and the value of ``PODIUM_ROOT``. In a mount namespace, volumes are
also at their ``mountPath``.
"""

import asyncio
import errno
import os
import signal
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import msgspec

from actors.patterns.tasks import BackgroundTasks
from orchestrator.client.nodes.images import NodeImage
from orchestrator.client.nodes.images import NodeImageList as KnownImages
from orchestrator.client.nodes.usage import MachineUsage
from orchestrator.kubelet.container_config.hosts_file import write_hosts
from orchestrator.kubelet.runtime.deadlines import add_deadlines
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.exec import collect_exec_result
from orchestrator.kubelet.runtime.image_user import check_non_root
from orchestrator.kubelet.runtime.process.exit_check import ShimReport, check_exits_periodically
from orchestrator.kubelet.runtime.process.host_ports import HostPortForwarder
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.isolation.kernel_support import KernelSupport
from orchestrator.kubelet.runtime.process.isolation.policy import NO_ISOLATION, IsolationPolicy
from orchestrator.kubelet.runtime.process.logs import read_log
from orchestrator.kubelet.runtime.process.network import PodNetwork
from orchestrator.kubelet.runtime.process.pod_files import (
    StoredContainer,
    StoredPod,
    create_pod_folder,
    end_shim,
    kill_orphaned_containers,
    read_states,
    read_stored_containers,
    remove_folder,
    shim_pid,
    start_shim,
    store_container,
    store_pod,
)
from orchestrator.kubelet.runtime.process.proc_stats import (
    machine_usage,
    read_machine_info,
    session_usage,
)
from orchestrator.kubelet.runtime.process.session import ProcessSession
from orchestrator.kubelet.runtime.process.shim_client import ShimClient, ShimContainerState, build_python_command
from orchestrator.kubelet.runtime.process.specification import prepare_container
from orchestrator.kubelet.runtime.process.support import select_support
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
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
)
from orchestrator.kubelet.runtime.runtime import RunState as Phase
from orchestrator.kubelet.volumes.limits import measure_disk_usage
from orchestrator.private_files import create_private_directory

SECONDS_PER_NANOSECOND = 1e-9


class _ProcessPod:
    """One pod: its files and the connection to its shim."""

    def __init__(self, folder: Path, config: SandboxConfig, sandbox: Sandbox, kernel: KernelSupport) -> None:
        self.folder = folder
        self.kernel = kernel
        self.config = config
        self.sandbox = sandbox
        self.containers: dict[str, StoredContainer] = {}
        self.states: dict[str, ShimContainerState] = {}
        self.link: ShimClient | None = None
        self.checked_servers: dict[int, tuple[str, str]] = {}
        """For each port, the descriptor and the socket with which the pod was last found to listen there."""

    def is_on_loopback(self) -> bool:
        """Whether the servers of the machine also answer at the pod's address, although it has no ``hostNetwork``."""
        return not self.config.host_network and ip_address(self.sandbox.ip).is_loopback

    def to_stored_pod(self) -> StoredPod:
        return StoredPod(self.config, self.sandbox, self.kernel)

    def to_runtime_pod(self) -> RuntimePod:
        containers = tuple(
            _with_shim_state(stored.container, self.states.get(key)) for key, stored in self.containers.items()
        )
        return RuntimePod(self.config.pod_uid, self.config.namespace, self.config.name, self.sandbox, containers)


@add_deadlines
class ProcessRuntime:
    """The runtime of one node whose containers are processes. ``root`` belongs to this node alone. Other nodes may
    share ``network``."""

    def __init__(
        self, root: Path, images: ImagePrograms, network: PodNetwork, isolation: IsolationPolicy = NO_ISOLATION
    ) -> None:
        self.name = "process"
        self.support = select_support(own_network=not network.shared, confined=isolation.kernel.confines_pods)
        self.does_io = True
        self.before_removal: Callable[[str], Awaitable[None]] | None = None
        self.starts: asyncio.Semaphore | None = None
        self.problem = ""
        self._root = root
        self._images = images
        self._isolation = isolation
        self._network = network
        self._addresses = network.addresses
        self._pods: dict[str, _ProcessPod] = {}
        self._notify: Notify | None = None
        self._host_ports = HostPortForwarder(shared=network.shared)
        self._tasks = BackgroundTasks()

    async def start(self, notify: Notify) -> None:
        self._notify = notify
        for folder in await asyncio.to_thread(self._list_pod_folders):
            try:
                await self._adopt_pod(folder)
            except msgspec.DecodeError:
                # A power cut has ended the pod before its files reached the disk. The kubelet creates the pod again.
                await asyncio.to_thread(end_shim, folder)
                await asyncio.to_thread(remove_folder, folder)
        if not self._tasks:
            self._tasks.start(check_exits_periodically(self._list_shim_reports), "process relist")

    def _list_pod_folders(self) -> list[Path]:
        create_private_directory(self._root)
        return sorted(folder for folder in self._root.iterdir() if (folder / "pod.json").exists())

    async def _adopt_pod(self, folder: Path) -> None:
        """Take over a pod of the previous daemon, by its shim if that still runs, otherwise from disk."""
        stored = msgspec.json.decode(await asyncio.to_thread((folder / "pod.json").read_bytes), type=StoredPod)
        pod = _ProcessPod(folder, stored.config, stored.sandbox, stored.kernel)
        for stored_container in await asyncio.to_thread(read_stored_containers, folder):
            pod.containers[stored_container.container.id] = stored_container
        pod.states = await asyncio.to_thread(read_states, folder, pod.containers)
        self._addresses.reserve(stored.sandbox.ip)
        self._pods[stored.config.pod_uid] = pod
        connected = await self._connect_shim(pod)
        if connected and stored.sandbox.ready:
            with suppress(RuntimeFailure):  # Meanwhile another program may have taken a host port.
                await self._host_ports.open(stored.config.pod_uid, stored.sandbox.addresses, stored.config.ports)
                return
        pod.sandbox = msgspec.structs.replace(pod.sandbox, ready=False)
        await self._end_shim(pod)  # The previous daemon died while it started or stopped the pod.

    async def _connect_shim(self, pod: _ProcessPod) -> bool:
        pod.link = ShimClient(
            pod.folder, lambda states: self._on_states_changed(pod, states), lambda: self._on_shim_lost(pod)
        )
        try:
            await pod.link.open()
        except OSError, RuntimeFailure:
            pod.link = None
            return False
        return True

    def _list_shim_reports(self) -> list[ShimReport]:
        return [
            ShimReport(f"{pod.config.namespace}/{pod.config.name}", pod.link, pod.states)
            for pod in self._pods.values()
            if pod.link is not None
        ]

    def _on_states_changed(self, pod: _ProcessPod, states: list[ShimContainerState]) -> None:
        for state in states:
            pod.states[state["id"]] = state
        self._notify_pod_changed(pod)

    def _on_shim_lost(self, pod: _ProcessPod) -> None:
        """End the pod's remaining processes: its shim has died, and nothing supervises them any more."""
        self._host_ports.close(pod.config.pod_uid)
        pod.link = None
        pod.sandbox = msgspec.structs.replace(pod.sandbox, ready=False)
        pod.states = kill_orphaned_containers(pod.states)
        self._notify_pod_changed(pod)

    def _notify_pod_changed(self, pod: _ProcessPod) -> None:
        if self._notify is not None:
            self._notify(pod.config.pod_uid)

    async def close(self) -> None:
        self._notify = None
        await self._tasks.close()
        self._host_ports.close_all()
        for pod in self._pods.values():
            if pod.link is not None:
                await pod.link.close()

    async def machine(self) -> MachineInfo:
        await asyncio.to_thread(self._root.mkdir, parents=True, exist_ok=True)
        return await asyncio.to_thread(read_machine_info, self._root, "process://1.0")

    async def pods(self) -> list[RuntimePod]:
        return [pod.to_runtime_pod() for pod in self._pods.values()]

    async def observe(self, uid: str) -> RuntimePod | None:
        pod = self._pods.get(uid)
        return None if pod is None else pod.to_runtime_pod()

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        self._isolation.check_pod(config)
        uid = config.pod_uid
        existing = self._pods.get(uid)
        if existing is not None and existing.sandbox.ready:
            raise RuntimeFailure("SandboxExists", f"pod {uid} has the sandbox {existing.sandbox.id} already")
        ip = self._addresses.allocate() if existing is None else self._addresses.reassign(existing.sandbox.ip)
        ipv6 = "" if config.host_network else self._network.ipv6_of(ip)
        sandbox = Sandbox(f"{uid}.{config.attempt}", uid, config.attempt, False, ip, time.time(), ipv6)
        pod = _ProcessPod(self._root / uid, config, sandbox, self._isolation.kernel)
        if existing is not None:
            pod.containers, pod.states = existing.containers, existing.states
        await asyncio.to_thread(create_pod_folder, pod.folder, pod.to_stored_pod())
        self._pods[uid] = pod
        await self._host_ports.open(uid, sandbox.addresses, config.ports)
        try:
            await self._start_shim(pod)
        except RuntimeFailure:
            self._host_ports.close(uid)
            raise
        pod.sandbox = msgspec.structs.replace(sandbox, ready=True)
        await asyncio.to_thread(store_pod, pod.folder, pod.to_stored_pod())
        return pod.sandbox

    async def _start_shim(self, pod: _ProcessPod) -> None:
        """Start the shim and attach its network. On ``RuntimeFailure`` nothing of it remains."""
        await asyncio.to_thread(write_hosts, pod.folder / "hosts", pod.config, pod.sandbox.ip, pod.sandbox.ipv6)
        command = build_python_command("shim", "main", str(pod.folder), *self._isolation.list_shim_options(pod.config))
        command = await asyncio.to_thread(self._network.wrap_command, pod.config, pod.folder, command)
        pid = await asyncio.to_thread(start_shim, pod.folder, command)
        name = f"{pod.config.namespace}/{pod.config.name}"
        if not await self._connect_shim(pod):
            raise RuntimeFailure("ShimFailed", f"the shim of pod {name} does not answer")
        if pod.config.host_network:
            return
        try:
            await self._network.attach(pod.sandbox.id, pod.sandbox.ip, pid)
        except OSError as failure:
            await self._end_shim(pod)
            raise RuntimeFailure("NetworkNotReady", f"the network of pod {name}: {failure}") from failure

    async def stop_sandbox(self, pod_uid: str) -> None:
        pod = self._pods.get(pod_uid)
        if pod is None or not pod.sandbox.ready:
            return
        self._host_ports.close(pod_uid)
        await self._end_shim(pod)
        pod.sandbox = msgspec.structs.replace(pod.sandbox, ready=False)
        await asyncio.to_thread(store_pod, pod.folder, pod.to_stored_pod())

    async def _end_shim(self, pod: _ProcessPod) -> None:
        link, pod.link = pod.link, None
        if link is not None:
            await link.close()
        # This connects to the shim's socket, because the link may already have been closed.
        await asyncio.to_thread(end_shim, pod.folder)
        await self._network.detach(pod.sandbox.ip)
        pod.states = await asyncio.to_thread(lambda: kill_orphaned_containers(read_states(pod.folder, pod.containers)))

    async def network_pid(self, pod_uid: str) -> int | None:
        pod = self._pods.get(pod_uid)
        return None if pod is None or pod.link is None else await asyncio.to_thread(shim_pid, pod.folder)

    async def find_server(self, pod_uid: str, port: int) -> str | None:
        if (pod := self._pods.get(pod_uid)) is None or not pod.is_on_loopback():
            return None
        _, _, host = await self._find_listener(pod, port)
        return str(ip_address(host))

    async def check_server(self, container_id: str, port: int) -> None:
        """The search reads the kernel's tables of all sockets, so it is not repeated while its result is open."""
        pod, _ = self._find_container(container_id)
        if not pod.is_on_loopback():
            return
        from orchestrator.kubelet.runtime.process.interception.exposure import find_descriptor, holds_socket

        if port not in pod.checked_servers or not holds_socket(*pod.checked_servers[port]):
            pid, socket, _ = await self._find_listener(pod, port)
            pod.checked_servers[port] = await asyncio.to_thread(find_descriptor, pid, socket), socket

    async def _find_listener(self, pod: _ProcessPod, port: int) -> tuple[int, str, bytes]:
        """The shim's PID, and the socket and packed address of the pod's server. Raises ``ConnectionRefusedError``."""
        from orchestrator.kubelet.runtime.process.interception.exposure import find_listener

        pid, address = await self.network_pid(pod.config.pod_uid), ip_address(pod.sandbox.ip)
        if pid is None or not (listener := await asyncio.to_thread(find_listener, pid, address.packed, port)):
            raise ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")
        return pid, *listener

    async def remove_pod(self, pod_uid: str) -> None:
        if self.before_removal is not None:
            await self.before_removal(pod_uid)
        pod = self._pods.get(pod_uid)
        if pod is None:
            return
        self._host_ports.close(pod_uid)
        await self._end_shim(pod)
        await asyncio.to_thread(remove_folder, pod.folder)
        self._pods.pop(pod_uid, None)
        self._addresses.release(pod.sandbox.ip)

    def explain_image_handling(self) -> KnownImages:
        note = (
            "process nodes run programs of this machine in place of images; the setting images says which program an "
            "image name stands for"
        )
        return KnownImages([NodeImage(" ".join(argv), [name]) for name, argv in self._images.programs()], note=note)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        program = self._images.get(image, policy)
        return f"process://{program.argv[0]}"

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = self._pods.get(pod_uid)
        if pod is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        key = f"{pod_uid}.{config.name}.{config.attempt}"
        if key in pod.containers:
            raise RuntimeFailure("ContainerExists", f"container {key} was created before")
        if config.non_root and config.user is None:
            check_non_root(str(os.geteuid()), config.name)
        if pod.is_on_loopback() and pod.config.declared_ports:
            from orchestrator.kubelet.runtime.process.machine_servers import check_declared_ports

            await asyncio.to_thread(check_declared_ports, pod.config.declared_ports)
        container = RuntimeContainer(
            key, pod_uid, config.name, config.attempt, config.image, config.image_id, Phase.CREATED, time.time()
        )
        folder = pod.folder / f"{config.name}.{config.attempt}"
        program = self._images.get(config.image, "Never")
        isolation = msgspec.structs.replace(self._isolation, kernel=pod.kernel)
        try:
            spec = await asyncio.to_thread(
                prepare_container,
                pod.to_stored_pod(),
                config,
                folder=folder,
                program=program,
                isolation=isolation,
                own_network=not self._network.shared,
            )
            stored = StoredContainer(container, {"id": key, **spec})
            await asyncio.to_thread(store_container, folder, stored)
        except OSError as failure:
            raise RuntimeFailure("CreateContainerError", str(failure)) from failure
        pod.containers[key] = stored
        return key

    def list_container_warnings(self, container_id: str) -> list[str]:
        return list(self._find_container(container_id)[1].spec.get("warnings", ()))

    async def start_container(self, container_id: str) -> str | None:
        pod, stored = self._find_container(container_id)
        [state] = await self._call_shim(pod, "start", stored.spec)
        return state["message"] if state["reason"] == "StartError" else None

    async def stop_container(self, container_id: str) -> None:
        _pod, stored = self._find_container(container_id)
        name = stored.spec["stop_signal"] or "SIGTERM"
        await self._send_signal(
            container_id, signal.Signals[name] if name in signal.Signals.__members__ else signal.SIGTERM
        )

    async def kill_container(self, container_id: str) -> None:
        await self._send_signal(container_id, signal.SIGKILL)

    async def _send_signal(self, container_id: str, number: int) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is not None and pod.link is not None:
            await self._call_shim(pod, "signal", container_id, int(number))

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        """Changes only the memory limit."""
        pod, _ = self._find_container(container_id)
        if self._container_phase(pod, container_id) is not Phase.RUNNING:
            raise NoSuchContainer(container_id)
        try:
            await self._call_shim(pod, "limit", container_id, size.memory_bytes)
        except RuntimeFailure as failure:
            raise RuntimeFailure("ResizeFailed", f"the memory limit cannot be changed: {failure.message}") from failure

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        """Nothing limits the processes of a pod together."""

    async def remove_container(self, container_id: str) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None or container_id not in pod.containers:
            return
        if pod.link is not None:
            await self._call_shim(pod, "forget", container_id)
        container = pod.containers.pop(container_id).container
        pod.states.pop(container_id, None)
        await asyncio.to_thread(remove_folder, pod.folder / f"{container.name}.{container.attempt}")

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        session = await self._start_command(container_id, command, tty=False, stdin=False)
        return await collect_exec_result(session, command, timeout)

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        return await self._start_command(container_id, command, tty=tty, stdin=stdin, outlives_client=not tty)

    async def _start_command(self, container_id: str, command: list[str], **options: bool) -> Session:
        pod, stored = self._find_container(container_id)
        if self._container_phase(pod, container_id) is not Phase.RUNNING:
            raise RuntimeFailure("ContainerNotRunning", f"container {stored.container.name} does not run")
        spec = {"id": container_id, "argv": command, "memory": 0, "mounts": [], **options}
        return await ProcessSession.open(pod.folder, "exec", spec)

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        pod, _ = self._find_container(container_id)
        return await ProcessSession.open(pod.folder, "attach", container_id)

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        pod, stored = self._find_container(container_id)
        return read_log(
            Path(stored.spec["log"]), options, lambda: self._container_phase(pod, container_id) is not Phase.EXITED
        )

    def locate_log(self, container: RuntimeContainer) -> Path:
        return Path(self._find_container(container.id)[1].spec["log"])

    async def disk_bytes(self, container_id: str) -> int:
        _, stored = self._find_container(container_id)
        return await asyncio.to_thread(measure_disk_usage, Path(stored.spec["log"]).parent)

    async def collect_stats(self) -> list[PodMetrics]:
        leaders = {
            state["pid"]: (uid, key)
            for uid, pod in self._pods.items()
            for key, state in pod.states.items()
            if not state["finished"] and key in pod.containers
        }
        usage = await asyncio.to_thread(session_usage, set(leaders))
        by_pod: dict[str, list[ContainerMetrics]] = {}
        for pid, (cpu, memory) in usage.items():
            uid, key = leaders[pid]
            pod = self._pods.get(uid)
            if pod is not None and key in pod.containers:
                started_at = pod.states[key]["started"] * SECONDS_PER_NANOSECOND
                by_pod.setdefault(uid, []).append(
                    ContainerMetrics(pod.containers[key].container.name, cpu, memory, started_at)
                )
        return [PodMetrics(uid, tuple(containers)) for uid, containers in by_pod.items()]

    async def machine_usage(self) -> MachineUsage | None:
        return await asyncio.to_thread(machine_usage, self._root)

    def _container_phase(self, pod: _ProcessPod, container_id: str) -> Phase:
        state = pod.states.get(container_id)
        if state is None:
            return Phase.CREATED
        return Phase.EXITED if state["finished"] else Phase.RUNNING

    def _find_container(self, container_id: str) -> tuple[_ProcessPod, StoredContainer]:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None or container_id not in pod.containers:
            raise NoSuchContainer(container_id)
        return pod, pod.containers[container_id]

    async def _call_shim(self, pod: _ProcessPod, *frame: Any) -> list[ShimContainerState]:
        if pod.link is None:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod.config.pod_uid} has no shim")
        return await pod.link.call(*frame)


def _with_shim_state(container: RuntimeContainer, state: ShimContainerState | None) -> RuntimeContainer:
    if state is None:
        return container
    return msgspec.structs.replace(
        container,
        state=Phase.EXITED if state["finished"] else Phase.RUNNING,
        started_at=state["started"] * SECONDS_PER_NANOSECOND,
        finished_at=state["finished"] * SECONDS_PER_NANOSECOND,
        exit_code=state["code"],
        signal=state["signal"],
        reason=state["reason"],
        message=state["message"],
    )
