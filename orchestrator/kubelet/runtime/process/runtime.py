"""The process runtime: a container is a session of processes; a pod has a shim, which is their parent, and an address.

Pods survive the daemon. Their state is in ``root/<pod uid>/``: ``pod.json``, the shim's socket and lock, and for each
container ``<name>.<attempt>/`` with ``container.json``, ``log``, ``state`` and ``root/``. Programs see the machine's
file system. Volumes are symbolic links below the container's ``root/``, which is the default working directory and the
value of ``PODIUM_ROOT``.
"""

from __future__ import annotations

import asyncio
import os
import resource
import shutil
import signal
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.client.node_images import Image
from orchestrator.client.node_images import Images as KnownImages
from orchestrator.client.node_usage import MachineUsage
from orchestrator.kubelet.hosts_file import write_hosts
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.exec import result_of
from orchestrator.kubelet.runtime.image_user import check_non_root
from orchestrator.kubelet.runtime.process.capabilities import dropped
from orchestrator.kubelet.runtime.process.disk import (
    Made,
    Stored,
    end_leftovers,
    end_shim,
    inside,
    make_container,
    make_folder,
    read_made,
    read_states,
    shim_command,
    shim_pid,
    start_shim,
    store_pod,
)
from orchestrator.kubelet.runtime.process.figures import machine, machine_usage, members, sessions
from orchestrator.kubelet.runtime.process.host_ports import HostPorts
from orchestrator.kubelet.runtime.process.images import Images
from orchestrator.kubelet.runtime.process.link import Link, State
from orchestrator.kubelet.runtime.process.logs import read_log
from orchestrator.kubelet.runtime.process.network import PodNetwork
from orchestrator.kubelet.runtime.process.session import ProcessSession
from orchestrator.kubelet.runtime.process.support import SUPPORT, SUPPORT_WITHOUT_NETWORK
from orchestrator.kubelet.runtime.runtime import (
    Container,
    ContainerConfig,
    ContainerFigures,
    ContainerSize,
    ExecResult,
    FindLogins,
    LogOptions,
    Machine,
    Notify,
    PodFigures,
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
)
from orchestrator.kubelet.runtime.runtime import State as Phase
from orchestrator.kubelet.volumes.limits import used_bytes

DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
NANO = 1e-9
SEEN = Path("/run/podium")
"""Where the files of a container that runs as another user are mounted, because only root may enter the data
directory."""


class _Pod:
    """One pod: its files and the connection to its shim."""

    def __init__(self, folder: Path, config: SandboxConfig, sandbox: Sandbox) -> None:
        self.folder = folder
        self.config = config
        self.sandbox = sandbox
        self.made: dict[str, Made] = {}
        self.states: dict[str, State] = {}
        self.link: Link | None = None

    def seen(self) -> RuntimePod:
        containers = tuple(_container(made.container, self.states.get(key)) for key, made in self.made.items())
        return RuntimePod(self.config.pod_uid, self.config.namespace, self.config.name, self.sandbox, containers)


class ProcessRuntime:
    """``root`` belongs to this node alone. Other nodes may share ``network``."""

    def __init__(self, root: Path, images: Images, network: PodNetwork) -> None:
        self.name = "process"
        self.support = SUPPORT_WITHOUT_NETWORK if network.shared else SUPPORT
        self.does_io = True
        self.starts: asyncio.Semaphore | None = None
        self.problem = ""
        self._root = root
        self._images = images
        self._network = network
        self._addresses = network.addresses
        self._pods: dict[str, _Pod] = {}
        self._notify: Notify | None = None
        self._host_ports = HostPorts(shared=network.shared)

    async def start(self, notify: Notify) -> None:
        self._notify = notify
        for folder in await asyncio.to_thread(self._folders):
            await self._adopt(folder)

    def _folders(self) -> list[Path]:
        self._root.mkdir(parents=True, exist_ok=True, mode=0o700)
        return sorted(one for one in self._root.iterdir() if (one / "pod.json").exists())

    async def _adopt(self, folder: Path) -> None:
        """Take over a pod of the previous daemon, by its shim if that still runs, otherwise from disk."""
        stored = msgspec.json.decode(await asyncio.to_thread((folder / "pod.json").read_bytes), type=Stored)
        pod = _Pod(folder, stored.config, stored.sandbox)
        for made in await asyncio.to_thread(read_made, folder):
            pod.made[made.container.id] = made
        pod.states = await asyncio.to_thread(read_states, folder, pod.made)
        self._addresses.keep(stored.sandbox.ip)
        self._pods[stored.config.pod_uid] = pod
        served = await self._connect(pod)
        if served and stored.sandbox.ready:
            with suppress(RuntimeFailure):  # Meanwhile another program may have taken a host port.
                await self._host_ports.open(stored.config.pod_uid, stored.sandbox.addresses, stored.config.ports)
                return
        pod.sandbox = msgspec.structs.replace(pod.sandbox, ready=False)
        await self._end_shim(pod)  # The previous daemon died while it started or stopped the pod.

    async def _connect(self, pod: _Pod) -> bool:
        pod.link = Link(pod.folder, lambda states: self._changed(pod, states), lambda: self._lost(pod))
        try:
            await pod.link.open()
        except (OSError, RuntimeFailure):
            pod.link = None
            return False
        return True

    def _changed(self, pod: _Pod, states: list[State]) -> None:
        for state in states:
            pod.states[state["id"]] = state
        self._tell(pod)

    def _lost(self, pod: _Pod) -> None:
        """End the pod's remaining processes: its shim has died, and nothing supervises them any more."""
        self._host_ports.close(pod.config.pod_uid)
        pod.link = None
        pod.sandbox = msgspec.structs.replace(pod.sandbox, ready=False)
        pod.states = end_leftovers(pod.states)
        self._tell(pod)

    def _tell(self, pod: _Pod) -> None:
        if self._notify is not None:
            self._notify(pod.config.pod_uid)

    async def close(self) -> None:
        self._notify = None
        self._host_ports.close_all()
        for pod in self._pods.values():
            if pod.link is not None:
                await pod.link.close()

    async def machine(self) -> Machine:
        await asyncio.to_thread(self._root.mkdir, parents=True, exist_ok=True)
        return await asyncio.to_thread(machine, self._root, "process://1.0")

    async def pods(self) -> list[RuntimePod]:
        return [pod.seen() for pod in self._pods.values()]

    async def observe(self, uid: str) -> RuntimePod | None:
        pod = self._pods.get(uid)
        return None if pod is None else pod.seen()

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        uid = config.pod_uid
        held = self._pods.get(uid)
        if held is not None and held.sandbox.ready:
            raise RuntimeFailure("SandboxExists", f"pod {uid} has the sandbox {held.sandbox.id} already")
        ip = held.sandbox.ip if held is not None else self._addresses.take()
        self._addresses.keep(ip)
        second = "" if config.host_network else self._network.ipv6_of(ip)
        sandbox = Sandbox(f"{uid}.{config.attempt}", uid, config.attempt, False, ip, time.time(), second)
        pod = _Pod(self._root / uid, config, sandbox)
        if held is not None:
            pod.made, pod.states = held.made, held.states
        await asyncio.to_thread(make_folder, pod.folder, Stored(config, sandbox))
        self._pods[uid] = pod
        await self._host_ports.open(uid, sandbox.addresses, config.ports)
        try:
            await self._start_shim(pod)
        except RuntimeFailure:
            self._host_ports.close(uid)
            raise
        pod.sandbox = msgspec.structs.replace(sandbox, ready=True)
        await asyncio.to_thread(store_pod, pod.folder, Stored(config, pod.sandbox))
        return pod.sandbox

    async def _start_shim(self, pod: _Pod) -> None:
        """Start the shim and attach its network. On ``RuntimeFailure`` nothing of it remains."""
        await asyncio.to_thread(write_hosts, pod.folder / "hosts", pod.config, pod.sandbox.ip, pod.sandbox.ipv6)
        command = await asyncio.to_thread(self._network.command, pod.config, pod.folder, shim_command(pod.folder))
        pid = await asyncio.to_thread(start_shim, pod.folder, command)
        name = f"{pod.config.namespace}/{pod.config.name}"
        if not await self._connect(pod):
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
        await asyncio.to_thread(store_pod, pod.folder, Stored(pod.config, pod.sandbox))

    async def _end_shim(self, pod: _Pod) -> None:
        link, pod.link = pod.link, None
        if link is not None:
            await link.close()
        # This connects to the shim's socket, because the link may already have been closed.
        await asyncio.to_thread(end_shim, pod.folder)
        pod.states = await asyncio.to_thread(lambda: end_leftovers(read_states(pod.folder, pod.made)))

    async def network_pid(self, pod_uid: str) -> int | None:
        pod = self._pods.get(pod_uid)
        return None if pod is None or pod.link is None else await asyncio.to_thread(shim_pid, pod.folder)

    async def remove_pod(self, pod_uid: str) -> None:
        pod = self._pods.get(pod_uid)
        if pod is None:
            return
        self._host_ports.close(pod_uid)
        await self._end_shim(pod)
        await asyncio.to_thread(shutil.rmtree, pod.folder, True)
        self._pods.pop(pod_uid, None)
        self._addresses.give_back(pod.sandbox.ip)

    def explain_images(self) -> KnownImages:
        note = (
            "process nodes run programs of this machine in place of images; the setting images says which program an "
            "image name stands for"
        )
        return KnownImages([Image(" ".join(argv), [name]) for name, argv in self._images.programs()], note=note)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        program = self._images.get(image, policy)
        return f"process://{program.argv[0]}"

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = self._pods.get(pod_uid)
        if pod is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        key = f"{pod_uid}.{config.name}.{config.attempt}"
        if key in pod.made:
            raise RuntimeFailure("ContainerExists", f"container {key} was created before")
        if config.non_root and config.user is None:
            check_non_root(str(os.geteuid()), config.name)
        container = Container(
            key, pod_uid, config.name, config.attempt, config.image, config.image_id, Phase.CREATED, time.time()
        )
        folder = pod.folder / f"{config.name}.{config.attempt}"
        working_dir = config.working_dir or self._images.get(config.image, "Never").working_dir
        made = Made(container, self._spec(pod, key, config, folder, working_dir))
        try:
            await asyncio.to_thread(make_container, folder, made, config, working_dir)
        except OSError as failure:
            raise RuntimeFailure("CreateContainerError", str(failure)) from failure
        pod.made[key] = made
        return key

    def _spec(self, pod: _Pod, key: str, config: ContainerConfig, folder: Path, working_dir: str) -> dict[str, Any]:
        """The specification of the process, for the shim."""
        program = self._images.get(config.image, "Never")
        files = root = folder / "root"
        mounts: list[str] = []
        if config.user and not self._network.shared:  # Only root may enter the data directory.
            root = SEEN / folder.name
            volumes = sorted(config.mounts, key=lambda mount: mount.target)
            pairs = [(mount.source, str(inside(Path("/"), mount.target))) for mount in volumes]
            mounts = [str(root), str(files), *(word for pair in pairs for word in pair)]
        env = {
            "PATH": os.environ.get("PATH", DEFAULT_PATH),
            "HOME": str(root),
            "HOSTNAME": pod.config.kernel_hostname,
            "POD_IP": pod.sandbox.ip,
            **({"POD_IPV6": pod.sandbox.ipv6} if pod.sandbox.ipv6 else {}),
            "POD_NAME": pod.config.name,
            "POD_NAMESPACE": pod.config.namespace,
            "PODIUM_ROOT": str(root),
            **program.env,
            **dict(config.env),
        }
        return {
            "id": key,
            "argv": program.run_by(config.command, config.args),
            "env": env,
            "cwd": str(inside(root, working_dir)) if working_dir else str(root),
            "log": str(folder / "log"),
            "memory": config.memory_bytes,
            "user": config.user,
            "group": config.group,
            "groups": list(config.supplemental_groups),
            "tty": config.tty,
            "stdin": config.stdin,
            "stdin_once": config.stdin_once,
            "no_new_privileges": config.no_new_privileges,
            "dropped": [] if config.privileged else dropped(config.add_capabilities, config.drop_capabilities),
            "stop_signal": config.stop_signal,
            "mounts": mounts,
            "message_path": str(inside(files, config.termination_message_path)),
            "message_from_log": config.termination_message_policy == "FallbackToLogsOnError",
        }

    async def start_container(self, container_id: str) -> None:
        pod, made = self._find(container_id)
        await self._call(pod, "start", made.spec)

    async def stop_container(self, container_id: str) -> None:
        _pod, made = self._find(container_id)
        name = made.spec["stop_signal"] or "SIGTERM"
        await self._signal(container_id, signal.Signals[name] if name in signal.Signals.__members__ else signal.SIGTERM)

    async def kill_container(self, container_id: str) -> None:
        await self._signal(container_id, signal.SIGKILL)

    async def _signal(self, container_id: str, number: int) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is not None and pod.link is not None:
            await self._call(pod, "signal", container_id, int(number))

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        """Changes only the memory limit, which applies to each process separately."""
        for pod in self._pods.values():
            state = pod.states.get(container_id)
            if state is not None and not state["finished"]:
                await asyncio.to_thread(_limit_memory, state["pid"], size.memory_bytes)
                return
        raise NoSuchContainer(container_id)

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        """Nothing limits the processes of a pod together."""

    async def remove_container(self, container_id: str) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None or container_id not in pod.made:
            return
        if pod.link is not None:
            await self._call(pod, "forget", container_id)
        container = pod.made.pop(container_id).container
        pod.states.pop(container_id, None)
        await asyncio.to_thread(shutil.rmtree, pod.folder / f"{container.name}.{container.attempt}", True)

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        session = await self.open_exec(container_id, command, tty=False, stdin=False)
        return await result_of(session, command, timeout)

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        pod, made = self._find(container_id)
        if self._phase(pod, container_id) is not Phase.RUNNING:
            raise RuntimeFailure("ContainerNotRunning", f"container {made.container.name} does not run")
        spec = {**made.spec, "argv": command, "tty": tty, "stdin": stdin, "memory": 0, "mounts": []}
        return await ProcessSession.open(pod.folder, "exec", spec)

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        pod, _ = self._find(container_id)
        return await ProcessSession.open(pod.folder, "attach", container_id)

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        pod, made = self._find(container_id)
        return read_log(Path(made.spec["log"]), options, lambda: self._phase(pod, container_id) is not Phase.EXITED)

    async def disk_bytes(self, container_id: str) -> int:
        _, made = self._find(container_id)
        return await asyncio.to_thread(used_bytes, Path(made.spec["log"]).parent)

    async def figures(self) -> list[PodFigures]:
        leaders = {
            state["pid"]: (uid, key)
            for uid, pod in self._pods.items()
            for key, state in pod.states.items()
            if not state["finished"] and key in pod.made
        }
        usage = await asyncio.to_thread(sessions, set(leaders))
        found: dict[str, list[ContainerFigures]] = {}
        for pid, (cpu, memory) in usage.items():
            uid, key = leaders[pid]
            pod = self._pods.get(uid)
            if pod is not None and key in pod.made:
                began = pod.states[key]["started"] * NANO
                found.setdefault(uid, []).append(ContainerFigures(pod.made[key].container.name, cpu, memory, began))
        return [PodFigures(uid, tuple(containers)) for uid, containers in found.items()]

    async def machine_usage(self) -> MachineUsage | None:
        return await asyncio.to_thread(machine_usage, self._root)

    def _phase(self, pod: _Pod, container_id: str) -> Phase:
        state = pod.states.get(container_id)
        if state is None:
            return Phase.CREATED
        return Phase.EXITED if state["finished"] else Phase.RUNNING

    def _find(self, container_id: str) -> tuple[_Pod, Made]:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None or container_id not in pod.made:
            raise NoSuchContainer(container_id)
        return pod, pod.made[container_id]

    async def _call(self, pod: _Pod, *frame: Any) -> list[State]:
        if pod.link is None:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod.config.pod_uid} has no shim")
        return await pod.link.call(*frame)


def _container(made: Container, state: State | None) -> Container:
    if state is None:
        return made
    return msgspec.structs.replace(
        made,
        state=Phase.EXITED if state["finished"] else Phase.RUNNING,
        started_at=state["started"] * NANO,
        finished_at=state["finished"] * NANO,
        exit_code=state["code"],
        signal=state["signal"],
        reason=state["reason"],
        message=state["message"],
    )


def _limit_memory(leader: int, memory: int) -> None:
    """Limit the data of each process of a session. Raises ``RuntimeFailure``."""
    for pid in members(leader):
        try:
            highest = resource.prlimit(pid, resource.RLIMIT_DATA)[1]
            resource.prlimit(pid, resource.RLIMIT_DATA, (memory or resource.RLIM_INFINITY, highest))
        except ProcessLookupError:
            continue  # it has ended
        except (PermissionError, ValueError) as failure:
            why = f"the memory limit of process {pid} cannot be changed: {failure}"
            raise RuntimeFailure("ResizeFailed", why) from failure
