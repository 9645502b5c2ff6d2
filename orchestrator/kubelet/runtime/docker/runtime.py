"""The docker runtime: the containers of a pod share the network of its sandbox container.

All state is in the engine. Container names consist of pod UID, container name and attempt, so it refuses duplicates.
Labels identify the owner, so a restarted kubelet can adopt its containers. The engine's restart policy is ``no``,
because the kubelet restarts containers.
"""

import asyncio
import contextlib
import json
import os
import shutil
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.client.nodes.images import NodeImage
from orchestrator.client.nodes.usage import FilesystemStats, MachineUsage
from orchestrator.kubelet.runtime import pod_cgroup
from orchestrator.kubelet.runtime.deadlines import add_deadlines
from orchestrator.kubelet.runtime.docker import images, limits, parsing, podman_defaults, specification
from orchestrator.kubelet.runtime.docker.containerd_check import ContainerdMonitor
from orchestrator.kubelet.runtime.docker.engine import (
    DockerEngine,
    disconnect,
    is_rootless,
    open_request,
    request_json,
    translate_engine_errors,
)
from orchestrator.kubelet.runtime.docker.image_users import ImageUserCache
from orchestrator.kubelet.runtime.docker.inspect_cache import InspectCache
from orchestrator.kubelet.runtime.docker.localhost import SocketPools, fetch_sockets
from orchestrator.kubelet.runtime.docker.logs.reader import fetch_cri_lines, read_log
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors
from orchestrator.kubelet.runtime.docker.network.resolv_conf import add_resolv_conf_mount, write_resolv_conf
from orchestrator.kubelet.runtime.docker.network.sandbox_program import SANDBOX_IMAGE
from orchestrator.kubelet.runtime.docker.privileges import CapabilityLimits
from orchestrator.kubelet.runtime.docker.resources import cpu_and_memory_settings, raise_to_minimum_memory
from orchestrator.kubelet.runtime.docker.session import EXEC_START_ERROR, open_attach, open_exec
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL, POD_NAME, POD_NAMESPACE, POD_UID
from orchestrator.kubelet.runtime.docker.support import SUPPORT, build_support, supports_cdi
from orchestrator.kubelet.runtime.docker.tool import create_path, is_local_container_process, remove_tree, set_owners
from orchestrator.kubelet.runtime.docker.unpacking import unpack_image
from orchestrator.kubelet.runtime.docker.watcher import EngineWatcher
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.exec import collect_exec_result
from orchestrator.kubelet.runtime.image_disk import find_snapshot_folder, measure_folder_disk
from orchestrator.kubelet.runtime.leftovers import remove_leftovers
from orchestrator.kubelet.runtime.oom_group import enable_group_kill
from orchestrator.kubelet.runtime.oom_log import KILLED_EXIT_CODE, was_oom_killed
from orchestrator.kubelet.runtime.process.proc_stats import machine_usage
from orchestrator.kubelet.runtime.runtime import (
    FALLBACK_BYTES,
    FALLBACK_LINES,
    ContainerConfig,
    ContainerMetrics,
    ContainerSize,
    ExecResult,
    FindLogins,
    LogOptions,
    MachineInfo,
    Notify,
    PodMetrics,
    RunState,
    RuntimeContainer,
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
)
from orchestrator.kubelet.runtime.termination_message import create_message_file, read_termination_message
from orchestrator.kubelet.support import CLAIM_FIELDS

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer

    from orchestrator.kubelet.runtime.docker.network.sandbox_routes import SandboxRoutes

UNCONFINED = "unconfined"
MAX_STATS = 16
"""The most concurrent requests for resource usage. The engine is slow to answer them."""
MAX_INSPECTS = 16
"""The most containers that are inspected concurrently."""
CHECK_SECONDS = 10.0
"""Interval of the engine's health checks."""
MAX_FAILED_CHECKS = 2
"""The number of consecutive failed health checks after which the engine counts as down."""

log = Log(name="orchestrator.kubelet")


@add_deadlines
class DockerRuntime:
    """The runtime of one node whose containers run in a Docker engine.

    ``owner`` consists of the data directory's id and the node's name. ``root`` holds termination messages. ``network``
    is the Docker network of pods; "" selects Docker's default network.

    While the engine does not answer, ``problem`` says so and every operation fails at once.
    """

    def __init__(
        self,
        owner: str,
        root: Path,
        engine: DockerEngine | None = None,
        mirrors: Mirrors | None = None,
        network: str = "",
        routes: SandboxRoutes | None = None,
    ) -> None:
        self._mirrors, self._network, self._routes = mirrors or {}, network, routes
        self.name = "docker"
        self.support = SUPPORT
        self.does_io = True
        self.before_removal: Callable[[str], Awaitable[None]] | None = None
        self.problem = ""
        self._engine = engine or DockerEngine()
        self.starts: asyncio.Semaphore | None = self._engine.starts
        self._privileges = CapabilityLimits()
        self._image_users = ImageUserCache()
        self._limits_pods = False
        self._image_folder = ""
        self._open_files = limits.OpenFileLimit()
        self._missing_controllers: list[str] = []
        self._is_podman = False
        self._owner = owner
        self._root = root
        self._client: aiodocker.Docker | None = None
        self._watcher: EngineWatcher | None = None
        self._tasks = BackgroundTasks()
        self._engine_up = asyncio.Event()
        self._engine_up.set()
        # This event is set while the engine answers.
        self._machine: MachineInfo | None = None
        self._info: dict[str, Any] = {}
        """The engine's last response to ``/info``. Pods never wait for that request, which can be very slow."""
        self._configs: dict[str, SandboxConfig] = {}
        self._start_errors: dict[str, str] = {}
        """Why the OCI runtime has refused to start a container. Podman 4.3 does not record that error."""
        self._messages: dict[str, str] = {}
        self._stats_slots = asyncio.Semaphore(MAX_STATS)
        self._inspect_slots = asyncio.Semaphore(MAX_INSPECTS)
        self._inspect_cache = InspectCache()
        self._socket_pools = SocketPools(self._fetch_sockets)

    @property
    def _docker_client(self) -> aiodocker.Docker:
        if self.problem:
            raise RuntimeFailure("EngineFailed", self.problem)
        return self._ensure_connected()

    def _ensure_connected(self) -> aiodocker.Docker:
        if self._client is None:
            self._client = self._engine.connect()
        return self._client

    async def start(self, notify: Notify) -> None:
        if self.problem and not await self._engine.check_health(self._ensure_connected(), is_podman=self._is_podman):
            self._clear_problem()  # The health checks ended with the previous kubelet.
        if self._machine is None:
            await self.machine()  # The kind of engine determines how containers are created and removed.
        await images.ensure_pause_image(self._docker_client)
        if self._routes is not None:
            await images.ensure_pause_image(self._docker_client, SANDBOX_IMAGE)
        await self._remove_unstarted_containers()
        self._image_folder = self._image_folder or await self._find_image_folder()
        if self._watcher is None:
            self._watcher = EngineWatcher(
                self._owner,
                self._wait_for_client,
                self._inspect_cache,
                notify=notify,
                on_oom=self._handle_oom_event,
                is_podman=self._is_podman,
            )
            self._tasks.start(self._monitor_health(), "docker health")
            if not self._is_podman:
                monitor = ContainerdMonitor(self._wait_for_client, self._inspect_containers)
                self._tasks.start(monitor.run(), "docker containerd")

    async def _wait_for_client(self) -> aiodocker.Docker:
        await self._engine_up.wait()
        return self._docker_client

    async def _monitor_health(self) -> None:
        """Check the engine's health regularly and update ``problem``. When the engine is lost, requests that wait for
        its reply are given up."""
        misses = 0
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            error = await self._engine.check_health(self._ensure_connected(), is_podman=self._is_podman)
            misses = misses + 1 if error else 0
            if misses == MAX_FAILED_CHECKS:
                log.error("the engine is lost", reason=error)
                self.problem = error
                self._engine_up.clear()
                await self._close_client()
            elif not error and self.problem:
                self._clear_problem()

    def _clear_problem(self) -> None:
        log.info("the engine answers again")
        self.problem = ""
        self._engine_up.set()

    async def _close_client(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            await disconnect(client)

    async def _remove_unstarted_containers(self) -> None:
        """Remove containers that a previous daemon created but did not start before it died."""
        created = [entry for entry in await self._list_containers() if entry["State"] == "created"]
        created.sort(key=lambda entry: parsing.is_sandbox(entry["Labels"]))
        names = {entry.id: entry["Names"][0].lstrip("/") for entry in created}
        await remove_leftovers(names, self._remove_if_unstarted, self._tasks)

    async def _remove_if_unstarted(self, container_id: str) -> None:
        state = (await self._inspect_container(container_id))["State"]
        if state["Status"] == "created" and not parsing.has_ended_with_machine(state):
            await self.remove_container(container_id)

    async def close(self) -> None:
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            await watcher.close()
        await self._tasks.close()
        self._socket_pools.close()
        await self._close_client()

    async def machine(self) -> MachineInfo:
        """What the engine says of its machine; while it does not answer, what it said before."""
        if not self.problem or self._machine is None:
            self._machine = await self._fetch_machine_info()
        return self._machine

    async def _fetch_machine_info(self) -> MachineInfo:
        with translate_engine_errors("EngineFailed"):
            info = self._info = dict(await self._docker_client.system.info())
        self._is_podman = "BuildahVersion" in info
        has_local_cgroups = self._engine.address.socket is not None and info.get("CgroupDriver") == "cgroupfs"
        # Podman would put its own monitor processes into a pod's group, where they use about 13 MiB of the limit.
        may_group_pods = has_local_cgroups and not self._is_podman
        self._limits_pods = may_group_pods and await asyncio.to_thread(pod_cgroup.is_available)
        self._missing_controllers = await limits.list_missing_controllers(self._docker_client, info)
        self.support = build_support(
            self._missing_controllers,
            limits_pods=self._limits_pods,
            is_rootless=is_rootless(info),
            may_mount=os.geteuid() == 0,
        ).lift_refusals(CLAIM_FIELDS if supports_cdi(info) else ())
        return parsing.parse_machine_info(info, (await asyncio.to_thread(shutil.disk_usage, "/")).total)

    async def pods(self) -> list[RuntimePod]:
        grouped: dict[str, list[parsing.InspectResult]] = {}
        for inspected in await self._inspect_containers():
            grouped.setdefault(inspected["Config"]["Labels"][POD_UID], []).append(inspected)
        return [await self._build_runtime_pod(inspected) for inspected in grouped.values()]

    async def observe(self, uid: str) -> RuntimePod | None:
        inspected = await self._inspect_containers(f"{POD_UID}={uid}")
        return await self._build_runtime_pod(inspected) if inspected else None

    async def _list_containers(self, label: str = "") -> list[DockerContainer]:
        label_filters = [f"{OWNER_LABEL}={self._owner}", *([label] if label else [])]
        with translate_engine_errors("EngineFailed"):
            return await self._docker_client.containers.list(all=True, filters=json.dumps({"label": label_filters}))

    async def _inspect_containers(self, label: str = "") -> list[parsing.InspectResult]:
        """The engine's details of our containers, oldest first."""
        listed = await self._list_containers(label)
        summaries = {container.id: (container["State"], container["NetworkSettings"]) for container in listed}
        results = await asyncio.gather(
            *(self._inspect_cache.get_or_inspect(*entry, self._inspect_if_present) for entry in summaries.items())
        )
        return sorted(
            (inspected for inspected in results if inspected is not None),
            key=lambda inspected: str(inspected["Created"]),
        )

    async def _inspect_if_present(self, container_id: str) -> parsing.InspectResult | None:
        async with self._inspect_slots:
            with contextlib.suppress(NoSuchContainer):
                inspected = await self._inspect_container(container_id)
                state = inspected["State"]
                if state.get("ExitCode") == KILLED_EXIT_CODE and not state.get("OOMKilled"):
                    state["OOMKilled"] = await asyncio.to_thread(was_oom_killed, container_id)
                return inspected
        return None

    async def _build_runtime_pod(self, inspect_results: list[parsing.InspectResult]) -> RuntimePod:
        labels = inspect_results[0]["Config"]["Labels"]
        sandbox: Sandbox | None = None
        containers: list[RuntimeContainer] = []
        for inspected in inspect_results:
            if parsing.is_sandbox(inspected["Config"]["Labels"]):
                sandbox = parsing.parse_sandbox(inspected)
            else:
                containers.append(parsing.parse_container(inspected, await self._termination_message(inspected)))
        return RuntimePod(labels[POD_UID], labels[POD_NAMESPACE], labels[POD_NAME], sandbox, tuple(containers))

    async def _termination_message(self, inspected: parsing.InspectResult) -> str:
        """The termination message of an ended container. It is read once and cached."""
        state = inspected["State"]
        if state["Status"] not in ("exited", "dead", "stopped"):  # Podman says "stopped" until it has cleaned up.
            return ""
        key = inspected["Id"]
        if key not in self._messages:
            labels = inspected["Config"]["Labels"]
            text = await asyncio.to_thread(read_termination_message, Path(labels[specification.MESSAGE_FILE]))
            if not text and state["ExitCode"] and labels[specification.MESSAGE_FROM_LOG]:
                options = LogOptions(tail_lines=FALLBACK_LINES)
                text = b"".join([chunk async for chunk in self.logs(key, options)])[-FALLBACK_BYTES:]
            self._messages[key] = text.decode(errors="replace")
        return self._messages[key]

    @property
    def _remaps_users(self) -> bool:
        return "name=userns" in (self._info.get("SecurityOptions") or ())

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        name = specification.engine_container_name(specification.SANDBOX_NAME, config, config.attempt)
        if self._network and not config.host_network:
            await asyncio.to_thread(write_resolv_conf, self._root / config.pod_uid, config)
        size = config.sharing.size if self._limits_pods else None
        if size is not None:
            await asyncio.to_thread(pod_cgroup.create_cgroup, config.pod_uid, size)
        spec = specification.build_sandbox_spec(self._owner, config, self._network, grouped=size is not None)
        routes = None if config.host_network else self._routes
        with translate_engine_errors("SandboxFailed"):
            if routes is not None:
                await routes.extend_spec(spec, config, remaps_users=self._remaps_users)
            if self._is_podman:
                podman_host = await self._engine.fetch_podman_host(self._docker_client)
                podman_defaults.override_sandbox_defaults(spec, config, podman_host)
            created = await images.create_pause_container(self._docker_client, spec, name)
            self._record_creation(created.id, config.pod_uid)
            try:
                async with self._engine.joining_network():
                    await created.start()
                if routes is not None:
                    await routes.confirm_start(created, spec)
            except BaseException:
                await self._engine.prepare_removal(self._docker_client, created.id)
                async with self._engine.leaving_network():
                    await created.delete(force=True)
                raise
            self._record_start(created.id)
            self._configs[config.pod_uid] = config
            sandbox = parsing.parse_sandbox(await created.show())
        if size is not None and not await asyncio.to_thread(pod_cgroup.contains_container, config.pod_uid, sandbox.id):
            # The daemon runs in a container of the engine, and sees other control groups.
            self._limits_pods, self.support = False, SUPPORT
        return sandbox

    async def stop_sandbox(self, pod_uid: str) -> None:
        for inspected in await self._inspect_containers(f"{POD_UID}={pod_uid}"):
            if not parsing.is_sandbox(inspected["Config"]["Labels"]):
                continue
            if not self._is_podman:
                await self._remove_sandbox_or_container(inspected)
            elif inspected["State"]["Running"]:  # Podman removes no container whose namespaces others have joined.
                await self.kill_container(inspected["Id"])

    async def _remove_sandbox_or_container(self, inspected: parsing.InspectResult) -> None:
        if parsing.is_sandbox(inspected["Config"]["Labels"]):
            await self._engine.remove_sandbox(
                self._docker_client, inspected["Id"], parsing.network_names(inspected["NetworkSettings"])
            )
        else:
            if inspected["State"]["Running"]:
                await self._engine.prepare_removal(self._docker_client, inspected["Id"])
            await self._delete_container(inspected["Id"])

    async def network_pid(self, pod_uid: str) -> int | None:
        inspected = await self._inspect_sandbox(pod_uid)
        pid = int(inspected["State"]["Pid"])
        return pid if is_local_container_process(inspected["Id"], pid) else None

    async def create_pod_socket(self, sandbox_id: str) -> socket.socket:
        return await self._socket_pools.take(sandbox_id)

    async def _fetch_sockets(self, sandbox_id: str, count: int) -> list[socket.socket]:
        if self._engine.address.socket is None and self._info.get("Name") != os.uname().nodename:
            raise RuntimeFailure("PortForwardFailed", "the engine runs on another machine")
        sandbox = await self._inspect_container(sandbox_id)
        folder = self._root / sandbox["Config"]["Labels"][POD_UID]
        await asyncio.to_thread(folder.mkdir, parents=True, exist_ok=True)
        return await fetch_sockets(self._docker_client, parsing.choose_network_mode(sandbox), folder, count)

    async def _inspect_sandbox(self, pod_uid: str) -> parsing.InspectResult:
        for inspected in reversed(await self._inspect_containers(f"{POD_UID}={pod_uid}")):
            if parsing.is_sandbox(inspected["Config"]["Labels"]):
                return await self._inspect_container(
                    inspected["Id"]
                )  # The process id must not be that of an ended process.
        raise NoSuchContainer(f"the sandbox of pod {pod_uid}")

    async def remove_pod(self, pod_uid: str) -> None:
        if self.before_removal is not None:
            await self.before_removal(pod_uid)
        newest_first = reversed(await self._inspect_containers(f"{POD_UID}={pod_uid}"))
        # Sandboxes last, even if the clock was set back: Podman keeps a container whose namespaces others have joined.
        for inspected in sorted(newest_first, key=lambda entry: parsing.is_sandbox(entry["Config"]["Labels"])):
            await self._remove_sandbox_or_container(inspected)
        self._configs.pop(pod_uid, None)
        await asyncio.to_thread(shutil.rmtree, self._root / pod_uid, True)
        await asyncio.to_thread(pod_cgroup.remove_cgroup, pod_uid)

    async def remove_tree(self, folder: Path) -> None:
        """Delete a directory with the files that containers created in it. Raises ``RuntimeFailure``."""
        await remove_tree(self._docker_client, folder)

    @property
    def _shares_files(self) -> bool:
        return self._engine.address.socket is not None and self._info.get("Name") == os.uname().nodename

    @property
    def is_unprivileged(self) -> bool:
        return self._shares_files and is_rootless(self._info)

    async def create_path(self, parent: Path, path: Path, mode: int, *, is_file: bool) -> bool:
        return self._shares_files and await create_path(self._docker_client, parent, path, mode, is_file=is_file)

    @property
    def sets_owners(self) -> bool:
        """Whether the daemon needs the engine to set the owners of files, and containers would see these owners."""
        is_needed = os.geteuid() != 0 and not self._remaps_users and self._shares_files
        return is_needed and shutil.which("chown", path="/usr/bin:/bin") is not None

    async def set_owners(
        self, folder: Path, owners: Mapping[str, int], group: int | None, *, read_only: bool, on_mismatch: bool = False
    ) -> None:
        await set_owners(self._docker_client, folder, owners, group, read_only=read_only, on_mismatch=on_mismatch)

    async def _delete_container(self, container_id: str) -> None:
        self._messages.pop(container_id, None)
        with translate_engine_errors("RemoveFailed", ignore_missing=True):
            await self._docker_client.containers.container(container_id).delete(force=True, v=True)
        self._start_errors.pop(container_id, None)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        return await images.ensure_image(
            self._docker_client, image, policy, logins, self._mirrors, is_podman=self._is_podman
        )

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = await self.observe(pod_uid)
        if pod is None or pod.sandbox is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        file = self._root / pod_uid / f"{config.name}.{config.attempt}.termination-log"
        await asyncio.to_thread(create_message_file, file)
        config = await asyncio.to_thread(add_resolv_conf_mount, config, self._root / pod_uid)
        names = SandboxConfig(pod_uid, pod.namespace, pod.name, pod.sandbox.attempt)
        target = next((container.id for container in reversed(pod.containers) if container.name == config.target), "")
        config, user = await self._image_users.resolve_groups(self._docker_client, config)
        self._check_apparmor(config.confinement.apparmor)
        if self._is_podman and config.confinement.seccomp not in ("", UNCONFINED):
            config = await asyncio.to_thread(podman_defaults.write_seccomp_profile, config, self._root / pod_uid)
        grouped = self._limits_pods and config.sharing.size is not None
        shared_group = pod_cgroup.SHARED_PARENTS.get(self._info.get("CgroupDriver", ""), "")
        joined = specification.JoinedNamespaces(
            pod.sandbox.id, target, pod_cgroup.cgroup_path(pod_uid) if grouped else shared_group
        )
        spec = specification.build_container_spec(self._owner, names, config, joined, str(file), image_user=user)
        with translate_engine_errors("CreateContainerError"):
            image = await self._docker_client.images.inspect(config.image_id)
        spec["Labels"][specification.REPO_DIGEST] = images.find_repo_digest(image, config.image)
        sandbox = self._inspect_cache.get_cached(pod.sandbox.id) or await self._inspect_container(pod.sandbox.id)
        if self._is_podman:
            podman_defaults.override_defaults(spec, config, sandbox, image.get("Config") or {})
        else:
            spec["HostConfig"]["Ulimits"] = await self._open_files.build_ulimits(self._docker_client, sandbox)
        if is_rootless(self._info):
            spec["HostConfig"] = limits.restrict_to_rootless(spec["HostConfig"], self._missing_controllers)
        spec["HostConfig"] = await self._privileges.restrict_host_config(self._docker_client, spec["HostConfig"])
        name = specification.engine_container_name(config.name, names, config.attempt)
        with translate_engine_errors("CreateContainerError"):
            created = await self._docker_client.containers.create(spec, name=name)
        self._record_creation(created.id, pod_uid)
        return str(created.id)

    def _record_creation(self, container_id: str, pod_uid: str) -> None:
        if self._watcher is not None:
            self._watcher.relister.record_creation(container_id, pod_uid)

    def _record_start(self, container_id: str) -> None:
        if self._watcher is not None:
            self._watcher.relister.record_start(container_id)

    def _check_apparmor(self, profile: str) -> None:
        """The engine ignores a profile if its kernel has no AppArmor. Raises ``RuntimeFailure``."""
        if profile in ("", UNCONFINED):
            return
        if not any("apparmor" in option for option in self._info.get("SecurityOptions") or ()):
            text = f"cannot enforce the AppArmor profile {profile!r}: AppArmor is not enabled on the node"
            raise RuntimeFailure("CreateContainerError", text)

    async def start_container(self, container_id: str) -> str | None:
        try:
            with translate_engine_errors("RunContainerError"):
                await self._docker_client.containers.container(container_id).start()
        except RuntimeFailure as failure:
            if self._is_podman and "OCI " in failure.message:
                self._start_errors[container_id] = failure.message
            self._inspect_cache.invalidate(container_id)  # Podman sends no event after a failed start.
            state = (await self._inspect_container(container_id))["State"]
            if not state.get("ExitCode") and not parsing.has_failed_to_start(state):
                raise
            return failure.message
        self._record_start(container_id)
        if self._has_cgroup_v2:
            with contextlib.suppress(RuntimeFailure):
                state = (await self._inspect_container(container_id))["State"]
                await asyncio.to_thread(enable_group_kill, container_id, state["Pid"])
        return None

    @property
    def _has_cgroup_v2(self) -> bool:
        return self._info.get("CgroupVersion") == "2"

    def _handle_oom_event(self, container_id: str) -> None:
        if self._has_cgroup_v2:
            self._tasks.start(self._finish_oom_kill(container_id), "docker oom kill")

    async def _finish_oom_kill(self, container_id: str) -> None:
        """Kill the rest of a container whose ``memory.oom.group`` could not be set, or was reset by systemd."""
        with contextlib.suppress(RuntimeFailure):
            await self.kill_container(container_id)

    async def stop_container(self, container_id: str) -> None:
        async with self._engine.stops.hold_slot():
            with contextlib.suppress(NoSuchContainer):
                inspected = self._inspect_cache.get_cached(container_id) or await self._inspect_container(container_id)
                await self._send_signal(container_id, inspected["Config"].get("StopSignal") or "SIGTERM")

    async def kill_container(self, container_id: str) -> None:
        await self._send_signal(container_id, "SIGKILL")

    async def _send_signal(self, container_id: str, name: str) -> None:
        with translate_engine_errors("KillFailed", ignore_missing=True):
            await self._docker_client.containers.container(container_id).kill(signal=name)

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        with translate_engine_errors("ResizeFailed"):
            await request_json(
                self._docker_client,
                f"containers/{container_id}/update",
                "POST",
                data=raise_to_minimum_memory(cpu_and_memory_settings(size)),
            )

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        if self._limits_pods:
            await asyncio.to_thread(pod_cgroup.resize_cgroup, pod_uid, size)

    async def remove_container(self, container_id: str) -> None:
        await self._delete_container(container_id)

    async def _inspect_container(self, container_id: str) -> parsing.InspectResult:
        import aiodocker

        with translate_engine_errors("EngineFailed"):
            try:
                inspected: parsing.InspectResult = await self._docker_client.containers.container(container_id).show()
            except aiodocker.DockerError as error:
                if error.status == 404:
                    raise NoSuchContainer(container_id) from error
                raise
        if container_id in self._start_errors:
            inspected["State"]["Error"] = self._start_errors[container_id]
        return inspected

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        session = await open_exec(
            self._docker_client, container_id, command, tty=False, stdin=False, kill_on_close=True
        )
        result = await collect_exec_result(session, command, timeout)
        if result.code in (126, 127) and EXEC_START_ERROR.search(result.output):
            raise RuntimeFailure("ExecFailed", result.output.decode(errors="replace").strip())
        return result

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        return await open_exec(self._docker_client, container_id, command, tty=tty, stdin=stdin, kill_on_close=tty)

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        async def fetch_exit_code() -> int:
            return int((await self._inspect_container(container_id))["State"].get("ExitCode") or 0)

        # The engine would accept the request, and wait for the next start of the container.
        if not (await self._inspect_container(container_id))["State"]["Running"]:
            raise RuntimeFailure("AttachFailed", "the container is not running")
        return await open_attach(self._docker_client, container_id, fetch_exit_code, stdin=stdin)

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        return read_log(self._docker_client, container_id, options, is_podman=self._is_podman)

    async def fetch_log_lines(self, container_id: str, count: int | None) -> list[bytes]:
        inspected = self._inspect_cache.get_cached(container_id) or await self._inspect_container(container_id)
        tty = bool(inspected["Config"]["Tty"])
        return await fetch_cri_lines(self._docker_client, container_id, count, tty=tty, is_podman=self._is_podman)

    async def disk_bytes(self, container_id: str) -> int:
        inspected: parsing.InspectResult = {}  # A pruned container uses no space.
        with translate_engine_errors("StatsFailed", ignore_missing=True):
            inspected = await request_json(
                self._docker_client, f"containers/{container_id}/json", params={"size": "true"}
            )
        return int(inspected.get("SizeRw") or 0)

    async def collect_stats(self) -> list[PodMetrics]:
        pods = await self.pods()
        running = [candidate for pod in pods for candidate in pod.containers if candidate.state is RunState.RUNNING]
        all_stats = await asyncio.gather(*(self._fetch_container_stats(candidate) for candidate in running))
        by_pod: dict[str, list[ContainerMetrics]] = {}
        for container, stats in zip(running, all_stats, strict=True):
            if stats is not None:
                by_pod.setdefault(container.pod_uid, []).append(stats)
        return [PodMetrics(uid, tuple(containers)) for uid, containers in by_pod.items()]

    async def unpack_image(self, image_id: str, folder: Path) -> None:
        await unpack_image(self._docker_client, image_id, folder)

    async def image_store_id(self) -> str:
        if not self._info:
            await self.machine()
        return images.identify_image_store(self._info)

    async def images(self) -> list[NodeImage]:
        return await images.list_images(self._docker_client)

    async def load_images(self, archive: AsyncIterator[bytes]) -> list[str]:
        return await images.load_images(self._docker_client, archive)

    async def remove_image(self, name: str, *, exact: bool = False) -> None:
        await images.remove_image(self._docker_client, name, all_spellings=self._is_podman and not exact)

    async def _find_image_folder(self) -> str:
        """The result is "" if the engine's files are on another machine, such as a virtual machine."""
        root: str = self._info.get("DockerRootDir") or ""
        if self._engine.address.socket is None or await asyncio.to_thread(measure_folder_disk, root) is None:
            return ""
        return await find_snapshot_folder(self._docker_client) if images.uses_containerd_store(self._info) else root

    async def measure_image_disk(self) -> FilesystemStats | None:
        return await asyncio.to_thread(measure_folder_disk, self._image_folder)

    async def machine_usage(self) -> MachineUsage | None:
        """The usage of this machine; None if the engine is reached over the network and so runs on another machine."""
        usage = await asyncio.to_thread(machine_usage, self._root) if self._engine.address.socket is not None else None
        return usage and msgspec.structs.replace(usage, image_disk=await self.measure_image_disk())

    async def _fetch_container_stats(self, container: RuntimeContainer) -> ContainerMetrics | None:
        if "memory" in self._missing_controllers:  # Podman would report the usage of all processes of its user.
            return None
        async with self._stats_slots:
            with contextlib.suppress(RuntimeFailure), translate_engine_errors("StatsFailed"):
                path = f"containers/{container.id}/stats"
                params = {"stream": "false", "one-shot": "true"}
                async with open_request(self._docker_client, path, params=params) as response:
                    stats = await response.json(content_type=None)  # Podman sends no Content-Type here.
                return parsing.parse_stats(container.name, stats, container.started_at)
        return None
