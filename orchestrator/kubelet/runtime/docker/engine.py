"""The connection to a Docker engine: its address, the limits on concurrent requests, and its errors."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING, Any, NamedTuple

from orchestrator.kubelet.runtime.docker.address import EngineAddress, create_engine_tls_context, find_address
from orchestrator.kubelet.runtime.docker.group_lock import GroupLock
from orchestrator.kubelet.runtime.docker.limiter import ConcurrencyLimiter
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker
    import aiohttp

MAX_STARTS = 8
"""The most sandboxes and containers that are started concurrently."""
MAX_NETWORKS = 4
"""The most sandboxes that join the network at once, or leave it before waiting joins get a turn. More are no faster."""
MAX_STOPS = 1
"""The most stop signals that are sent concurrently. If all containers of a burst ended at the same time, no sandbox
could leave the network until then, and that is the slowest step of their removal."""
STOP_SECONDS = 0.25
"""A stop signal that takes longer no longer counts for ``MAX_STOPS``, so that a hanging container delays no others."""
REQUEST_SECONDS = 120.0
"""Timeout of a request that does not stream, like ``runtimeRequestTimeout`` of the Kubernetes kubelet."""
WAIT_SECONDS = 60.0
"""Timeout of one request that waits for the exit of a container."""
PODMAN_WAIT_INTERVAL = "2s"
"""How often Podman checks whether the container of such a request has exited."""
HEALTH_CHECK_SECONDS = 10.0
"""Timeout of a health check. An engine with a deadlock still answers pings, but not questions about its networks."""
PODMAN_INFO_SECONDS = 50.0
"""Podman runs the package manager several times to describe itself, which takes long on a busy machine."""
DEFAULT_NETWORKS = ("bridge", "podman")
"""The names of the default network in Docker and in Podman."""
PODMAN_BRIDGES = {"netavark": "podman0", "cni": "cni-podman0"}
"""The interface of Podman's default network, by network backend."""
ICC_OPTION = "com.docker.network.bridge.enable_icc"


class EngineSettings(NamedTuple):
    """The settings in the engine's ``daemon.json`` that affect pods and that Podium does not override."""

    default_network_connects_pods: bool = True
    """False with ``"icc": false`` or ``"bridge": "none"``."""
    remaps_users: bool = False
    """True with ``userns-remap``."""
    podman_bridge: str = ""
    storage_driver: str = ""
    is_podman: bool = False
    is_rootless: bool = False
    missing_controllers: tuple[str, ...] = ()
    """The cgroup controllers that the engine may not use."""


def is_rootless(info: Mapping[str, Any]) -> bool:
    return bool(info.get("Rootless")) or "name=rootless" in (info.get("SecurityOptions") or ())


def may_delegate_cgroups(info: Mapping[str, Any]) -> bool:
    return info.get("CgroupVersion") == "2" and info.get("CgroupDriver") == "systemd"


def find_missing_controllers(info: Mapping[str, Any], podman_host: Mapping[str, Any]) -> tuple[str, ...]:
    """The cgroup controllers that the machine has not delegated to a rootless engine."""
    if not is_rootless(info):
        return ()
    delegated = [name for name, key in (("cpu", "CpuCfsQuota"), ("memory", "MemoryLimit")) if info.get(key)]
    if "BuildahVersion" in info:
        delegated = podman_host.get("cgroupControllers") or []
    return tuple(name for name in ("cpu", "memory") if not (may_delegate_cgroups(info) and name in delegated))


def parse_engine_settings(info: Mapping[str, Any], networks: list[dict[str, Any]]) -> EngineSettings:
    """Parse the engine's responses to ``docker info`` and ``docker network ls``."""
    options = [network.get("Options") or {} for network in networks if network["Name"] in DEFAULT_NETWORKS]
    return EngineSettings(
        default_network_connects_pods=bool(options) and options[0].get(ICC_OPTION) != "false",
        remaps_users="name=userns" in (info.get("SecurityOptions") or ()),
        storage_driver=info.get("Driver", ""),
        is_podman="BuildahVersion" in info,
        is_rootless=is_rootless(info),
    )


class DockerEngine:
    """The Docker engine that all nodes of a process share.

    Docker 20.10 can deadlock when two containers leave a network at the same time: ``getSvcRecords`` and
    ``processEndpointDelete`` take two locks in opposite order (moby/moby#42545). So sandboxes leave one by one, and
    never while others join.
    """

    def __init__(self, address: EngineAddress | None = None) -> None:
        self.address = address or find_address()
        self.starts = asyncio.Semaphore(MAX_STARTS)
        self._network_turns = GroupLock(MAX_NETWORKS)
        self._leave_lock = asyncio.Lock()
        self._podman_host: dict[str, Any] = {}
        self._is_podman: bool | None = None
        self.stops = ConcurrencyLimiter(MAX_STOPS, STOP_SECONDS)

    def connect(self) -> aiodocker.Docker:
        """Create a client, which the caller closes with ``disconnect``.

        Raises ``RuntimeFailure`` for an unusable address.
        """
        from orchestrator.kubelet.runtime.docker.creation import RecoveringContainers

        docker = self._create_client()
        docker.containers = RecoveringContainers(docker)
        return docker

    def _create_client(self) -> aiodocker.Docker:
        import aiodocker
        import aiohttp

        from orchestrator.kubelet.runtime.docker.client import EngineClient

        timeout = aiohttp.ClientTimeout(total=REQUEST_SECONDS)
        try:
            if self.address.socket is not None:
                # Sessions and followed logs keep their connections, so a connection limit would block other requests.
                connector = aiohttp.UnixConnector(str(self.address.socket), limit=0)
                session = aiohttp.ClientSession(connector=connector, timeout=timeout)
                return EngineClient("unix://localhost", connector, session, timeout)
            if tls := create_engine_tls_context(self.address, os.environ):
                url = f"https://{self.address.url.partition('://')[2]}"
                return EngineClient(url=url, timeout=timeout, ssl_context=tls)
            if self.address.context:
                return EngineClient(context=self.address.context, timeout=timeout)
            return EngineClient(url=self.address.url, timeout=timeout)
        except (ValueError, aiodocker.DockerError) as failure:
            raise RuntimeFailure("EngineFailed", f"cannot use {self.address.url}: {failure}") from failure

    def joining_network(self) -> AbstractAsyncContextManager[None]:
        """A context manager to hold while a sandbox joins the network."""
        return self._network_turns.hold("join")

    @contextlib.asynccontextmanager
    async def leaving_network(self) -> AsyncIterator[None]:
        """A context manager to hold while a sandbox leaves the network."""
        async with self._network_turns.hold("leave"), self._leave_lock:
            yield

    async def prepare_removal(self, docker: aiodocker.Docker, container_id: str) -> None:
        """A forced removal on Podman sends SIGTERM and waits ten seconds, so the container is killed first."""
        with contextlib.suppress(RuntimeFailure), translate_engine_errors("KillFailed"):
            if await self._detect_podman(docker):
                await docker.containers.container(container_id).kill(signal="SIGKILL")

    async def _detect_podman(self, docker: aiodocker.Docker) -> bool:
        if self._is_podman is None:
            self._is_podman = await detect_podman(docker)
        return self._is_podman

    async def wait_for_late_exit(self, docker: aiodocker.Docker, container_id: str) -> int:
        """Like ``wait_for_exit``, for a container that runs for long. Podman serves Docker's route with a busy loop."""
        if not await self._detect_podman(docker):
            return await wait_for_exit(docker.containers.container(container_id))
        path, params = f"libpod/containers/{container_id}/wait", {"interval": PODMAN_WAIT_INTERVAL}
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(WAIT_SECONDS), open_request(docker, path, "POST", params=params) as response:
                    return int(await response.text())

    async def remove_sandbox(self, docker: aiodocker.Docker, sandbox_id: str, networks: Iterable[str]) -> None:
        """Remove a sandbox that is in ``networks``. Raises ``RuntimeFailure``.

        It is disconnected first, so that the slower half of the removal can run beside other removals.
        """
        import aiodocker

        sandbox = docker.containers.container(sandbox_id)
        await self.prepare_removal(docker, sandbox_id)
        with translate_engine_errors("RemoveFailed", ignore_missing=True):
            async with self.leaving_network():
                try:
                    for name in networks:
                        await request_json(
                            docker, f"networks/{name}/disconnect", "POST", data={"Container": sandbox_id}
                        )
                except aiodocker.DockerError:  # For example, a container cannot disconnect from the host network.
                    await sandbox.delete(force=True, v=True)
                    return
            await sandbox.delete(force=True, v=True)

    async def fetch_settings(self) -> EngineSettings:
        """Ask the engine for its settings. Raises ``RuntimeFailure``."""
        docker = self.connect()
        try:
            with translate_engine_errors("EngineFailed"):
                async with asyncio.timeout(HEALTH_CHECK_SECONDS) as deadline:
                    if await detect_podman(docker):
                        deadline.reschedule(asyncio.get_running_loop().time() + PODMAN_INFO_SECONDS)
                    info = await docker.system.info()
                    settings = parse_engine_settings(info, await request_json(docker, "networks"))
                    host = await self.fetch_podman_host(docker) if settings.is_podman else {}
                    bridge = PODMAN_BRIDGES.get(host.get("networkBackend", "cni"), "") if settings.is_podman else ""
                    missing = find_missing_controllers(info, host)
                    return settings._replace(podman_bridge=bridge, missing_controllers=missing)
        finally:
            await disconnect(docker)

    async def fetch_podman_host(self, docker: aiodocker.Docker) -> Mapping[str, Any]:
        """What Podman says about its machine. The request is slow, so its result is cached."""
        self._podman_host = self._podman_host or (await request_json(docker, "libpod/info"))["host"]
        return self._podman_host

    async def check_health(self, docker: aiodocker.Docker, *, is_podman: bool) -> str:
        """Why the engine cannot work; "" if it answers."""
        try:
            with translate_engine_errors("EngineFailed"):
                async with asyncio.timeout(HEALTH_CHECK_SECONDS):
                    # Podman lists no networks while it unpacks a large image, so it gets only a ping.
                    await (detect_podman(docker) if is_podman else request_json(docker, "networks"))
        except RuntimeFailure:
            return f"the Docker engine at {self.address.url} does not answer; restart it"
        return ""


def open_request(
    docker: aiodocker.Docker, path: str, method: str = "GET", **options: Any
) -> AbstractAsyncContextManager[aiohttp.ClientResponse]:
    """Send a request for which aiodocker has no suitable method. Only this module and ``client`` use private ones."""
    return docker._query(path, method, **options)


async def request_json(docker: aiodocker.Docker, path: str, method: str = "GET", **options: Any) -> Any:
    """Like ``open_request``, for a request and a response in JSON."""
    return await docker._query_json(path, method, **options)


async def detect_podman(docker: aiodocker.Docker) -> bool:
    """Ping the engine, and return whether it is Podman."""
    async with open_request(docker, "_ping") as response:
        await response.read()
        return "Libpod-API-Version" in response.headers


async def wait_for_exit(container: aiodocker.containers.DockerContainer) -> int:
    """Wait for the exit code of a container. The request is repeated at intervals, in case its connection has died."""
    while True:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(WAIT_SECONDS):
                return int((await container.wait(timeout=None))["StatusCode"])


async def disconnect(docker: aiodocker.Docker) -> None:
    """Close a client. Requests that still wait for a reply fail, and so do the readers of streamed replies."""
    # aiohttp detaches the reader of a body from a connection that it closes, and that reader would wait for ever.
    transports = [protocol.transport for protocol in docker.connector._acquired if protocol.transport is not None]
    for transport in transports:
        transport.abort()
    if transports:
        await asyncio.sleep(0)  # The transports report the loss to their readers.
    await docker.close()
    await docker.session.close()


@contextlib.contextmanager
def translate_engine_errors(reason: str, *, ignore_missing: bool = False) -> Iterator[None]:
    """Raise the engine's errors as ``RuntimeFailure`` with ``reason``. ``ignore_missing`` ignores a missing
    container."""
    import aiodocker
    import aiohttp

    try:
        yield
    except aiodocker.DockerError as error:
        if ignore_missing and error.status in (304, 404, 409):
            return
        raise RuntimeFailure(reason, str(error.message)) from error
    except TimeoutError as failure:
        raise RuntimeFailure(reason, "the Docker engine did not answer in time") from failure
    except (aiohttp.ClientError, OSError) as failure:
        raise RuntimeFailure(reason, f"the Docker engine does not answer: {failure}") from failure
    except RuntimeError as failure:
        if str(failure) != "Session is closed":  # aiohttp has no class for a request after ``disconnect``.
            raise
        raise RuntimeFailure(reason, "the connection to the Docker engine was closed") from failure
