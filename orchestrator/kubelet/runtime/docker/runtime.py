"""The docker runtime: the containers of a pod share the network of its sandbox container.

All state is in the engine. Container names consist of pod UID, container name and attempt, so it refuses duplicates.
Labels identify the owner, so a restarted kubelet can adopt its containers. The engine's restart policy is ``no``,
because the kubelet restarts containers.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.log import Log
from orchestrator.client.node_images import Image
from orchestrator.client.node_usage import MachineUsage
from orchestrator.kubelet.runtime import pod_group
from orchestrator.kubelet.runtime.docker import images, reading, specification
from orchestrator.kubelet.runtime.docker.engine import Engine, disconnect, engine
from orchestrator.kubelet.runtime.docker.image_users import ImageUsers
from orchestrator.kubelet.runtime.docker.inspections import Inspections
from orchestrator.kubelet.runtime.docker.localhost import open_localhost
from orchestrator.kubelet.runtime.docker.logs import Closing, read_log
from orchestrator.kubelet.runtime.docker.message import make_message, read_message
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors
from orchestrator.kubelet.runtime.docker.privileges import Privileges
from orchestrator.kubelet.runtime.docker.resolvers import with_resolver, write_resolver
from orchestrator.kubelet.runtime.docker.resources import limits
from orchestrator.kubelet.runtime.docker.session import open_attach, open_exec
from orchestrator.kubelet.runtime.docker.specification import OWNER, POD_NAME, POD_NAMESPACE, POD_UID
from orchestrator.kubelet.runtime.docker.support import SUPPORT, SUPPORT_WITH_POD_LIMITS
from orchestrator.kubelet.runtime.docker.tool import is_here, regroup, remove_tree
from orchestrator.kubelet.runtime.docker.unpacking import unpack
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.exec import result_of
from orchestrator.kubelet.runtime.process.figures import machine_usage
from orchestrator.kubelet.runtime.runtime import (
    FALLBACK_BYTES,
    FALLBACK_LINES,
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
    State,
)

if TYPE_CHECKING:
    import aiodocker

UNCONFINED = "unconfined"
CHANGES = ("start", "die", "destroy", "oom")
"""The events after which a container's state differs."""
REOPEN_SECONDS = 1.0
"""Delay before the engine's event stream is opened again after an error."""
MAX_STATS = 16
"""The most concurrent requests for resource usage. The engine is slow to answer them."""
MAX_LOOKS = 16
"""The most containers that are inspected concurrently."""
CHECK_SECONDS = 10.0
"""Interval of the engine's health checks."""
MISSES = 2
"""The number of consecutive failed health checks after which the engine counts as down."""

log = Log(name="orchestrator.kubelet")


class DockerRuntime:
    """``owner`` consists of the data directory's id and the node's name. ``root`` holds termination messages.
    ``network`` is the Docker network of pods; "" selects Docker's default network.

    While the engine does not answer, ``problem`` says so and every operation fails at once.
    """

    def __init__(
        self, owner: str, root: Path, engine: Engine | None = None, mirrors: Mirrors | None = None, network: str = ""
    ) -> None:
        self._mirrors, self._network = mirrors or {}, network
        self.name = "docker"
        self.support = SUPPORT
        self.does_io = True
        self.problem = ""
        self._engine = engine or Engine()
        self.starts: asyncio.Semaphore | None = self._engine.starts
        self._privileges = Privileges()
        self._image_users = ImageUsers()
        self._limits_pods = False
        self._is_podman = False
        self._owner = owner
        self._root = root
        self._client: aiodocker.Docker | None = None
        self._notify: Notify | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self._answers = asyncio.Event()
        self._answers.set()
        # This event is set while the engine answers.
        self._machine: Machine | None = None
        self._configs: dict[str, SandboxConfig] = {}
        self._messages: dict[str, str] = {}
        self._slots = asyncio.Semaphore(MAX_STATS)
        self._looks = asyncio.Semaphore(MAX_LOOKS)
        self._inspections = Inspections()

    @property
    def _docker(self) -> aiodocker.Docker:
        if self.problem:
            raise RuntimeFailure("EngineFailed", self.problem)
        return self._connected()

    def _connected(self) -> aiodocker.Docker:
        if self._client is None:
            self._client = self._engine.connect()
        return self._client

    async def start(self, notify: Notify) -> None:
        self._notify = notify
        await images.ensure_pause(self._docker)
        await self._remove_unborn()
        if not self._tasks:
            self._tasks.append(asyncio.create_task(self._listen(), name="docker events"))
            self._tasks.append(asyncio.create_task(self._check(), name="docker health"))

    async def _check(self) -> None:
        """Check the engine's health regularly and update ``problem``. When the engine is lost, requests that wait for
        its reply are given up."""
        misses = 0
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            problem = await self._engine.problem(self._connected())
            misses = misses + 1 if problem else 0
            if misses == MISSES:
                log.error("the engine is lost", reason=problem)
                self.problem = problem
                self._answers.clear()
                await self._disconnect()
            elif not problem and self.problem:
                log.info("the engine answers again")
                self.problem = ""
                self._answers.set()

    async def _disconnect(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            await disconnect(client)

    async def _remove_unborn(self) -> None:
        """Remove containers that a previous daemon created but did not start before it died."""
        for shown in await self._shown():
            if shown["State"]["Status"] == "created":
                await self.remove_container(shown["Id"])

    async def _listen(self) -> None:
        """Report each start and exit of our containers. After an error, open the event stream again."""
        while True:
            try:
                await self._hear()
            except (RuntimeFailure, OSError, ValueError) as failure:
                log.warning("the engine's events broke off", reason=str(failure))
            await asyncio.sleep(REOPEN_SECONDS)
            await self._answers.wait()
            for pod in await self._pods_or_none():
                self._tell(pod.uid)

    async def _hear(self) -> None:
        filters = json.dumps({"type": ["container"], "label": [f"{OWNER}={self._owner}"]})
        with engine("EngineFailed"):
            # aiodocker does not close the response itself.
            query = self._docker._query("events", params={"filters": filters}, timeout=None)
            async with query as response, contextlib.aclosing(Closing(response)):
                with self._inspections.listening():
                    async for line in response.content:
                        self._heard(json.loads(line))

    def _heard(self, event: dict[str, Any]) -> None:
        if str(event.get("Action")) in CHANGES:
            self._inspections.changed(event["Actor"]["ID"])
            self._tell(event["Actor"]["Attributes"].get(POD_UID, ""))

    async def _pods_or_none(self) -> list[RuntimePod]:
        try:
            return await self.pods()
        except RuntimeFailure:
            return []

    def _tell(self, uid: str) -> None:
        if self._notify is not None and uid:
            self._notify(uid)

    async def close(self) -> None:
        self._notify = None
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._disconnect()

    async def machine(self) -> Machine:
        """What the engine says of its machine; while it does not answer, what it said before."""
        if not self.problem or self._machine is None:
            self._machine = await self._ask_machine()
        return self._machine

    async def _ask_machine(self) -> Machine:
        with engine("EngineFailed"):
            info = await self._docker.system.info()
        self._is_podman = "BuildahVersion" in info
        here = self._engine.address.socket is not None and info.get("CgroupDriver") == "cgroupfs"
        self._limits_pods = here and await asyncio.to_thread(pod_group.is_available)
        self.support = SUPPORT_WITH_POD_LIMITS if self._limits_pods else SUPPORT
        return reading.read_machine(info, (await asyncio.to_thread(shutil.disk_usage, "/")).total)

    async def pods(self) -> list[RuntimePod]:
        grouped: dict[str, list[reading.Shown]] = {}
        for shown in await self._shown():
            grouped.setdefault(shown["Config"]["Labels"][POD_UID], []).append(shown)
        return [await self._pod(shown) for shown in grouped.values()]

    async def observe(self, uid: str) -> RuntimePod | None:
        shown = await self._shown(f"{POD_UID}={uid}")
        return await self._pod(shown) if shown else None

    async def _shown(self, label: str = "") -> list[reading.Shown]:
        """The engine's details of our containers, oldest first."""
        marks = [f"{OWNER}={self._owner}", *([label] if label else [])]
        with engine("EngineFailed"):
            listed = await self._docker.containers.list(all=True, filters=json.dumps({"label": marks}))
        summaries = {one.id: (one["State"], one["NetworkSettings"]) for one in listed}
        found = await asyncio.gather(*(self._inspections.of(*entry, self._look) for entry in summaries.items()))
        return sorted((shown for shown in found if shown is not None), key=lambda shown: str(shown["Created"]))

    async def _look(self, container_id: str) -> reading.Shown | None:
        async with self._looks:
            with contextlib.suppress(NoSuchContainer):
                return await self._show(container_id)
        return None

    async def _pod(self, shown: list[reading.Shown]) -> RuntimePod:
        labels = shown[0]["Config"]["Labels"]
        sandbox: Sandbox | None = None
        containers: list[Container] = []
        for one in shown:
            if reading.is_sandbox(one["Config"]["Labels"]):
                sandbox = reading.read_sandbox(one)
            else:
                containers.append(reading.read_container(one, await self._message(one)))
        return RuntimePod(labels[POD_UID], labels[POD_NAMESPACE], labels[POD_NAME], sandbox, tuple(containers))

    async def _message(self, shown: reading.Shown) -> str:
        """The termination message of an ended container. It is read once and cached."""
        state = shown["State"]
        if state["Status"] not in ("exited", "dead"):
            return ""
        key = shown["Id"]
        if key not in self._messages:
            labels = shown["Config"]["Labels"]
            text = await asyncio.to_thread(read_message, Path(labels[specification.MESSAGE_FILE]))
            if not text and state["ExitCode"] and labels[specification.MESSAGE_FROM_LOG]:
                options = LogOptions(tail_lines=FALLBACK_LINES)
                text = b"".join([piece async for piece in self.logs(key, options)])[-FALLBACK_BYTES:]
            self._messages[key] = text.decode(errors="replace")
        return self._messages[key]

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        name = specification.engine_name(specification.SANDBOX_NAME, config, config.attempt)
        if self._network and not config.host_network:
            await asyncio.to_thread(write_resolver, self._root / config.pod_uid, config)
        size = config.sharing.size if self._limits_pods else None
        if size is not None:
            await asyncio.to_thread(pod_group.make_group, config.pod_uid, size)
        spec = specification.sandbox_spec(self._owner, config, self._network, grouped=size is not None)
        with engine("SandboxFailed"):
            made = await images.create_from_pause(self._docker, spec, name)
            try:
                async with self._engine.joining():
                    await made.start()
            except BaseException:
                async with self._engine.leaving():
                    await made.delete(force=True)
                raise
            self._configs[config.pod_uid] = config
            sandbox = reading.read_sandbox(await made.show())
        if size is not None and not await asyncio.to_thread(pod_group.holds, config.pod_uid, sandbox.id):
            # The daemon runs in a container of the engine, and sees other control groups.
            self._limits_pods, self.support = False, SUPPORT
        return sandbox

    async def stop_sandbox(self, pod_uid: str) -> None:
        for shown in await self._shown(f"{POD_UID}={pod_uid}"):
            if not reading.is_sandbox(shown["Config"]["Labels"]):
                continue
            if not self._is_podman:
                await self._remove(shown)
            elif shown["State"]["Running"]:  # Podman removes no container whose namespaces others have joined.
                await self.kill_container(shown["Id"])

    async def _remove(self, shown: reading.Shown) -> None:
        if reading.is_sandbox(shown["Config"]["Labels"]):
            await self._engine.remove_sandbox(self._docker, shown["Id"], reading.networks(shown["NetworkSettings"]))
        else:
            await self._delete(shown["Id"])

    async def network_pid(self, pod_uid: str) -> int | None:
        shown = await self._sandbox(pod_uid)
        pid = int(shown["State"]["Pid"])
        return pid if is_here(shown["Id"], pid) else None

    async def open_localhost(self, pod_uid: str, port: int) -> Session:
        return await open_localhost(self._docker, (await self._sandbox(pod_uid))["Id"], port)

    async def _sandbox(self, pod_uid: str) -> reading.Shown:
        for shown in reversed(await self._shown(f"{POD_UID}={pod_uid}")):
            if reading.is_sandbox(shown["Config"]["Labels"]):
                return await self._show(shown["Id"])  # The process id must not be that of an ended process.
        raise NoSuchContainer(f"the sandbox of pod {pod_uid}")

    async def remove_pod(self, pod_uid: str) -> None:
        for shown in reversed(await self._shown(f"{POD_UID}={pod_uid}")):
            await self._remove(shown)
        self._configs.pop(pod_uid, None)
        await asyncio.to_thread(shutil.rmtree, self._root / pod_uid, True)
        await asyncio.to_thread(pod_group.remove_group, pod_uid)

    async def remove_tree(self, folder: Path) -> None:
        """Delete a directory with the files that containers created in it. Raises ``RuntimeFailure``."""
        await remove_tree(self._docker, folder)

    async def regroup(self, folder: Path, group: int, read_only: bool) -> None:
        """Apply ``fsGroup`` through the engine if the daemon is not root.

        Such a daemon can only make its own files accessible to everybody.
        """
        if os.geteuid() != 0:
            try:
                await regroup(self._docker, folder, group, read_only=read_only)
            except RuntimeFailure as failure:
                log.warning("a volume did not get its fsGroup", folder=str(folder), reason=failure.message)

    async def _delete(self, container_id: str) -> None:
        self._messages.pop(container_id, None)
        with engine("RemoveFailed", gone_is_fine=True):
            await self._docker.containers.container(container_id).delete(force=True, v=True)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        return await images.ensure(self._docker, image, policy, logins, self._mirrors)

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = await self.observe(pod_uid)
        if pod is None or pod.sandbox is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        file = self._root / pod_uid / f"{config.name}.{config.attempt}.termination-log"
        await asyncio.to_thread(make_message, file)
        config = await asyncio.to_thread(with_resolver, config, self._root / pod_uid)
        names = SandboxConfig(pod_uid, pod.namespace, pod.name, pod.sandbox.attempt)
        target = next((one.id for one in reversed(pod.containers) if one.name == config.target), "")
        config, user = await self._image_users.resolve(self._docker, config)
        await self._check_apparmor(config.confinement.apparmor)
        grouped = self._limits_pods and config.sharing.size is not None
        joined = specification.Joined(pod.sandbox.id, target, pod_group.group_of(pod_uid) if grouped else "")
        spec = specification.container_spec(self._owner, names, config, joined, str(file), image_user=user)
        if self._is_podman:  # Docker shares the host name together with the network.
            spec["HostConfig"]["UTSMode"] = f"container:{pod.sandbox.id}"
        spec["HostConfig"] = await self._privileges.grant(self._docker, spec["HostConfig"])
        name = specification.engine_name(config.name, names, config.attempt)
        with engine("CreateContainerError"):
            made = await self._docker.containers.create(spec, name=name)
        return str(made.id)

    async def _check_apparmor(self, profile: str) -> None:
        """The engine ignores a profile if its kernel has no AppArmor. Raises ``RuntimeFailure``."""
        if profile in ("", UNCONFINED):
            return
        with engine("CreateContainerError"):
            options = (await self._docker.system.info()).get("SecurityOptions") or ()
        if not any("apparmor" in option for option in options):
            text = f"cannot enforce the AppArmor profile {profile!r}: AppArmor is not enabled on the node"
            raise RuntimeFailure("CreateContainerError", text)

    async def start_container(self, container_id: str) -> None:
        """Start a container. If its program cannot be started, it counts as ended, and nothing is raised."""
        try:
            with engine("RunContainerError"):
                await self._docker.containers.container(container_id).start()
        except RuntimeFailure:
            shown = await self._show(container_id)
            if not shown["State"].get("ExitCode"):
                raise

    async def stop_container(self, container_id: str) -> None:
        async with self._engine.stops.take():
            with contextlib.suppress(NoSuchContainer):
                shown = self._inspections.last(container_id) or await self._show(container_id)
                await self._signal(container_id, shown["Config"].get("StopSignal") or "SIGTERM")

    async def kill_container(self, container_id: str) -> None:
        await self._signal(container_id, "SIGKILL")

    async def _signal(self, container_id: str, name: str) -> None:
        with engine("KillFailed", gone_is_fine=True):
            await self._docker.containers.container(container_id).kill(signal=name)

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        with engine("ResizeFailed"):
            await self._docker._query_json(f"containers/{container_id}/update", "POST", data=limits(size))

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        if self._limits_pods:
            await asyncio.to_thread(pod_group.resize_group, pod_uid, size)

    async def remove_container(self, container_id: str) -> None:
        await self._delete(container_id)

    async def _show(self, container_id: str) -> reading.Shown:
        import aiodocker

        with engine("EngineFailed"):
            try:
                shown: reading.Shown = await self._docker.containers.container(container_id).show()
            except aiodocker.DockerError as refusal:
                if refusal.status == 404:
                    raise NoSuchContainer(container_id) from refusal
                raise
        return shown

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        session = await self.open_exec(container_id, command, tty=False, stdin=False)
        return await result_of(session, command, timeout)

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        return await open_exec(self._docker, container_id, command, tty=tty, stdin=stdin)

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        async def code() -> int:
            return int((await self._show(container_id))["State"].get("ExitCode") or 0)

        return await open_attach(self._docker, container_id, code, stdin=stdin)

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        return read_log(self._docker, container_id, options)

    async def disk_bytes(self, container_id: str) -> int:
        with engine("StatsFailed"):
            shown = await self._docker._query_json(f"containers/{container_id}/json", params={"size": "true"})
        return int(shown.get("SizeRw") or 0)

    async def figures(self) -> list[PodFigures]:
        pods = await self.pods()
        running = [one for pod in pods for one in pod.containers if one.state is State.RUNNING]
        figures = await asyncio.gather(*(self._figures(one) for one in running))
        found: dict[str, list[ContainerFigures]] = {}
        for container, figure in zip(running, figures, strict=True):
            if figure is not None:
                found.setdefault(container.pod_uid, []).append(figure)
        return [PodFigures(uid, tuple(containers)) for uid, containers in found.items()]

    async def unpack_image(self, image_id: str, folder: Path) -> None:
        await unpack(self._docker, image_id, folder)

    async def image_store(self) -> str:
        with engine("EngineFailed"):
            return f"docker {(await self._docker.system.info())['ID']}"

    async def images(self) -> list[Image]:
        return await images.listed(self._docker)

    async def load_images(self, archive: AsyncIterator[bytes]) -> list[str]:
        return await images.load(self._docker, archive)

    async def remove_image(self, name: str) -> None:
        await images.remove(self._docker, name)

    async def machine_usage(self) -> MachineUsage | None:
        """The usage of this machine; None if the engine is reached over the network and so runs on another machine."""
        return await asyncio.to_thread(machine_usage, self._root) if self._engine.address.socket is not None else None

    async def _figures(self, container: Container) -> ContainerFigures | None:
        async with self._slots:
            with contextlib.suppress(RuntimeFailure), engine("StatsFailed"):
                path = f"containers/{container.id}/stats"
                params = {"stream": "false", "one-shot": "true"}
                stats = await self._docker._query_json(path, params=params)
                return reading.read_figures(container.name, stats, container.started_at)
        return None
