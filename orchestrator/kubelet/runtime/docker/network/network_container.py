"""The network container: it has the addresses of Services, for a daemon that may not change the machine's network.

The cluster's Docker network contains the range of Services. So pods and this machine ask for these addresses on the
bridge, and the container answers. It runs ``network/router/program.py`` with the daemon's own Python. It outlives the
daemon together with the pods, and the next daemon adopts it unless its program or its settings have changed.
"""

import asyncio
import hashlib
import ipaddress
import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from actors import Actor
from actors.delays import compute_delay
from actors.log import Log
from actors.patterns.tasks import RequestTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.network.pod_network import DockerNetwork, ensure_network
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL, publish_ports
from orchestrator.kubelet.runtime.docker.tool import bind_mount, locate_python
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import HostPort
from orchestrator.kubelet.support import parse_engine_version

if TYPE_CHECKING:
    import aiodocker

FIRST_DELAY_SECONDS, LAST_DELAY_SECONDS = 0.5, 16.0
"""The delay before the container is started again doubles while it keeps ending at once."""
STABLE_SECONDS = 3.0
"""A container that has run this long counts as working."""
SPEC_LABEL = "podium.dev/spec-digest"
SYSCTLS = {
    "net.ipv4.ip_unprivileged_port_start": "0",
    "net.ipv4.ip_forward": "0",  # The program begins to forward when it has the policies.
    "net.ipv4.conf.all.send_redirects": "0",
    "net.ipv4.conf.all.arp_notify": "1",  # Announces the MAC address that the program sets.
}
CONNTRACK_SYSCTLS = {
    "net.netfilter.nf_conntrack_tcp_timeout_close_wait": "3600",  # As with kube-proxy, late replies still arrive.
    "net.netfilter.nf_conntrack_tcp_be_liberal": "1",  # A segment outside the window does not reset its connection.
}
PROTOCOLS_FILE = "/etc/protocols"
"""libnftables looks up the names of protocols there."""
SOCKET_FOLDER = "/run/podium"
"""Where the container sees the directory of its Unix socket."""

RUNNING = BackgroundWork(
    "network-container",
    "Services and DNS do not answer, because the network container does not run",
    "check the container engine and its log",
    min_failures=3,
    min_seconds=0,
)

log = Log(name="orchestrator.network")


class ContainerSetup(Protocol):
    async def prepare_container(self, docker: aiodocker.Docker) -> None:
        """Runs beside each container, and is cancelled when that container ends."""

    def handle_exit(self, reason: str) -> None: ...


class NetworkContainer:
    """The container, which a ``NetworkContainerKeeper`` runs. ``path`` is its Unix socket on this machine."""

    def __init__(
        self,
        docker_engine: DockerEngine,
        owner: str,
        network: DockerNetwork,
        *,
        services: ipaddress.IPv4Network,
        path: Path,
        program: tuple[str, Mapping[str, str]],
        setup: ContainerSetup,
        ports: Sequence[HostPort] = (),
    ) -> None:
        """``program`` is Python source and its environment."""
        self._spec = network_container_spec(owner, network, services, path, program)
        publish_ports(self._spec, tuple(ports))
        self._spec["Labels"][SPEC_LABEL] = hashlib.sha256(json.dumps(self._spec).encode()).hexdigest()
        if _can_tune_conntrack():  # This is no reason to replace a container, and so no part of the digest.
            self._spec["HostConfig"]["Sysctls"] = SYSCTLS | CONNTRACK_SYSCTLS
        self._setup = setup
        self._engine = docker_engine
        self._network = network
        self._path = path
        self._name = f"{network.name}-network"
        self._is_prepared = False
        self._replacements = RequestTasks(Exception)
        """The creation of a container. If that were cancelled, the engine would still create it and leak it."""

    async def prepare(self) -> None:
        """Create the network. Raises ``RuntimeFailure``."""
        docker = self._engine.connect()
        try:
            await ensure_network(docker, self._network)
            if not await self._find_running_container(docker):
                self._path.unlink(missing_ok=True)
        finally:
            await disconnect(docker)
        self._is_prepared = True

    async def _find_running_container(self, docker: aiodocker.Docker) -> str:
        """The ID of the container if it can be adopted, and otherwise ""."""
        if not self._path.exists():
            return ""
        with translate_engine_errors("NetworkFailed", ignore_missing=True):
            found = await docker.containers.container(self._name).show()
            is_current = found["Config"]["Labels"].get(SPEC_LABEL) == self._spec["Labels"][SPEC_LABEL]
            if is_current and found["State"]["Status"] == "running" and found["NetworkSettings"].get("Networks"):
                return str(found["Id"])
        return ""

    async def release(self, *, keep: bool) -> None:
        """Remove the container unless ``keep`` is set. The network stays. Call it after ``keep_running`` has ended."""
        if not self._is_prepared:
            return
        self._is_prepared = False
        await asyncio.gather(*self._replacements, return_exceptions=True)
        if keep:
            return
        docker = self._engine.connect()
        try:
            await self._remove_container(docker)
        except RuntimeFailure as failure:
            log.warning("the network container remains", name=self._name, reason=failure.message)
        finally:
            await disconnect(docker)

    async def keep_running(self) -> None:
        """Start the container, and replace it whenever it ends."""
        delay, now = FIRST_DELAY_SECONDS, asyncio.get_running_loop().time
        while True:
            start_time, docker = now(), self._engine.connect()
            try:
                reason = await self._run_until_exit(docker)
            except RuntimeFailure as failure:
                reason = failure.message
            finally:
                await disconnect(docker)
            log.warning("Services and DNS do not answer until the network container runs again", reason=reason)
            RUNNING.report_failure(reason)
            self._setup.handle_exit(reason)
            has_lasted = now() - start_time > LAST_DELAY_SECONDS
            delay = FIRST_DELAY_SECONDS if has_lasted else compute_delay(delay, LAST_DELAY_SECONDS, 1)
            await asyncio.sleep(delay)

    async def _run_until_exit(self, docker: aiodocker.Docker) -> str:
        """Run a new or adopted container to its end, and say how it ended. Raises ``RuntimeFailure``."""
        with translate_engine_errors("NetworkFailed"):
            if self._replacements:
                await asyncio.wait(self._replacements)
            replacement = self._replacements.start(self._replace_container(), "new network container")
            container = docker.containers.container(await asyncio.shield(replacement))
            recovery = asyncio.get_running_loop().call_later(STABLE_SECONDS, RUNNING.report_success)
            try:
                async with RequestTasks() as setup:
                    setup.start(self._setup.prepare_container(docker), "router setup")
                    code = await self._engine.wait_for_late_exit(docker, container.id)
            finally:
                recovery.cancel()
            last_line = "".join(await container.log(stderr=True, tail=1)).strip()
        return f"it ended with {code}: {last_line}" if last_line else f"it ended with {code}"

    async def _replace_container(self) -> str:
        """Returns the ID of the container that runs now."""
        docker = self._engine.connect()
        try:
            if running := await self._find_running_container(docker):
                return running
            await self._remove_container(docker)
            await ensure_network(docker, self._network)
            container = await create_pause_container(docker, self._spec, self._name)
            async with self._engine.joining_network():
                await container.start()
            return str(container.id)
        finally:
            await disconnect(docker)

    async def _remove_container(self, docker: aiodocker.Docker) -> None:
        await self._engine.remove_sandbox(docker, self._name, ())
        self._path.unlink(missing_ok=True)


class NetworkContainerKeeper(Actor):
    """Keeps the network container running. The container stays when the actor stops."""

    def __init__(self, container: NetworkContainer) -> None:
        self._container = container

    async def start(self) -> None:
        self.context.task(self._container.keep_running(), "network container")


def _can_tune_conntrack() -> bool:
    """The settings exist once the module is loaded. Older kernels hide them from a rootless engine."""
    is_loaded = os.path.exists("/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal")
    return is_loaded and parse_engine_version(os.uname().release) >= (5, 10)


def network_container_spec(
    owner: str,
    network: DockerNetwork,
    services: ipaddress.IPv4Network,
    path: Path,
    program: tuple[str, Mapping[str, str]],
) -> dict[str, Any]:
    """The request that creates the container. Its label is that of a node without a name, which no kubelet adopts."""
    python, prefix, borrowed = locate_python()
    borrowed += filter(os.path.exists, [PROTOCOLS_FILE])
    source, environment = program
    host = {
        "NetworkMode": network.name,
        "Mounts": [
            *map(bind_mount, borrowed),
            {"Type": "bind", "Source": str(path.parent.absolute()), "Target": SOCKET_FOLDER},
        ],
        "ReadonlyRootfs": True,
        "UsernsMode": "host",
        "CapDrop": ["ALL"],
        "CapAdd": ["NET_ADMIN", "DAC_OVERRIDE"],
        "SecurityOpt": ["apparmor=unconfined", "label=disable"],
        "Sysctls": SYSCTLS,
        "LogConfig": {"Type": "json-file"},
    }
    return {
        "Image": PAUSE_IMAGE,
        "Entrypoint": [python, "-I", "-S", "-c", source, str(services), f"{SOCKET_FOLDER}/{path.name}"],
        "Env": [f"LD_LIBRARY_PATH={prefix}/lib", *(f"{name}={value}" for name, value in environment.items())],
        "Labels": {OWNER_LABEL: f"{owner}-"},
        "HostConfig": host,
        "NetworkingConfig": {"EndpointsConfig": {network.name: {}}},
    }
