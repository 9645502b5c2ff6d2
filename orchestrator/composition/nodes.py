"""Creates nodes: a kubelet with its runtime, its prober and its volumes."""

from __future__ import annotations

import asyncio
import hashlib
import ipaddress
import random
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from sys import intern
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

import msgspec

from actors import Clock, Ref
from actors.log import Log
from orchestrator.apimachinery.addresses import networks_of
from orchestrator.client.client import Client
from orchestrator.client.recorder import Recorder
from orchestrator.composition.membership import node_names
from orchestrator.composition.node_settings import manifests_of, node_settings
from orchestrator.composition.owners import CONTAINERS, CRI, owner
from orchestrator.composition.second_family import pod_range
from orchestrator.composition.shutdown import is_shutdown, shut_down
from orchestrator.composition.stopping import Stopping, remove_pods, stop_pods
from orchestrator.controllers.stages.claims import Claims
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.errors import ConfigError
from orchestrator.kubelet.heartbeats import Heartbeats
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.messages import KubeletRequest
from orchestrator.kubelet.node import KUBELET_PORT, NodeConfig, heartbeat_slots
from orchestrator.kubelet.prober import Prober, SimulatedProber, SlowProber
from orchestrator.kubelet.registrations import Registrations
from orchestrator.kubelet.runtime.behaviour import Behaviours, read_rule
from orchestrator.kubelet.runtime.cri.address import EXTRA, find_socket, is_installed
from orchestrator.kubelet.runtime.docker.address import find_address
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork, PodNetwork
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime, SimulatedWorld
from orchestrator.kubelet.runtime.slow import SlowRuntime
from orchestrator.kubelet.simulated_materials import SimulatedMaterials
from orchestrator.kubelet.skewed_clock import SkewedClock
from orchestrator.kubelet.volumes.removal import Remove, remove_plainly
from orchestrator.kubelet.yielding import YieldingKubelet

DOCKER_BRIDGE = "docker0"
"""The interface of Docker's default network."""
PULLED = "pulled_images.json"
"""The file that lists pulled images. It is beside the nodes' directories; no node can have this name."""
MANY_NODES = 10
"""Above this many nodes, kubelets report less (``NodeConfig.normal_events``): nobody reads it for thousands of pods."""

if TYPE_CHECKING:
    from orchestrator.client.node_usage import Disk
    from orchestrator.kubelet.garbage.collector import ImageCollector, Store
    from orchestrator.kubelet.garbage.pulled import PulledImages
    from orchestrator.kubelet.pod import Pod
    from orchestrator.kubelet.runtime.docker.engine import Engine
    from orchestrator.kubelet.runtime.docker.pod_network import DockerNetwork

Make = Callable[[], Kubelet]

log = Log(name="orchestrator.nodes")


@runtime_checkable
class Bridged(Protocol):
    """A pod network behind an interface of this machine."""

    name: str
    ipv6: ipaddress.IPv6Network | None


class NodeFactory:
    """Creates kubelets for the configured runtime. A node's runtime and clock outlive restarts of its kubelet."""

    def __init__(self, config: ClusterConfig, clock: Clock, random: random.Random, dns: tuple[str, ...] = ()) -> None:
        self._config = config
        self._clock = clock
        self._node = NodeConfig(
            "",
            normal_events=config.nodes <= MANY_NODES,
            cluster_dns=dns,
            cluster_domain=config.cluster_domain,
            heartbeat_slots=heartbeat_slots(config.nodes),
            settings=node_settings(config),
        )
        """The settings that all nodes share."""
        self._configured = frozenset(node_names(config))
        self._first = next(iter(node_names(config)), "")
        self.rules = tuple(map(read_rule, config.behaviours))
        """The configured rules for simulated containers."""
        self._world = SimulatedWorld(clock, random, Behaviours(self.rules), member=config.member)
        self._world.dual_stack = config.service_ipv6 is not None
        self._registrations = Registrations()
        self._heartbeats = Heartbeats(clock)
        self.claims = Claims()
        """Tracks which simulated pods and nodes are controlled by KWOK Stages."""
        self.simulated: dict[str, SimulatedRuntime] = {}
        """The runtimes of simulated nodes, by node name."""
        self.latency_seconds = 0.0
        """The longest time that an operation of a simulated runtime takes. Set it before nodes are created."""
        self.runtime, self.note = _chosen(config)
        self.pod_network: PodNetwork = LoopbackNetwork()
        """The network of pods of the process runtime; ``prepare`` sets it before nodes are created."""
        self.keep_containers = False
        """Whether containers keep running after the cluster has stopped, so that the next start adopts them."""
        self.stopping = Stopping()
        """How pods are stopped at the end of the cluster."""
        self.isolate: Callable[[Pod, tuple[str, ...]], Awaitable[None]] | None = None
        """Applies the NetworkPolicies to a pod before its containers start. None if policies are not enforced."""
        self._runtimes: list[Runtime] = []
        self._engine: Engine | None = None
        """The Docker engine of all nodes."""
        self._docker_network: DockerNetwork | None = None
        """The network of the pods; None for Docker's default network."""
        self._remove: Remove = remove_plainly
        self._clocks: dict[str, SkewedClock] = {}
        self._pulled: PulledImages | None = None

    @property
    def pod_networks(self) -> list[ipaddress.IPv4Network]:
        """The address ranges of this machine's pods that other machines can have a route to."""
        if self._docker_network is not None:
            return [self._docker_network.range]
        return [] if self.runtime != "process" or self.pod_network.shared else [self.pod_network.addresses.network]

    @property
    def pod_ipv6_network(self) -> ipaddress.IPv6Network | None:
        """The IPv6 range of this machine's pods, to which other machines can have a route."""
        if self._docker_network is not None:
            return self._docker_network.ipv6
        return self.pod_network.ipv6 if isinstance(self.pod_network, Bridged) else None

    @property
    def pod_bridge(self) -> str:
        """The interface of this machine to the pods in ``pod_networks``; "" if there are none."""
        if self._docker_network is not None:
            return self._docker_network.bridge
        return self.pod_network.name if isinstance(self.pod_network, Bridged) else ""

    def describe(self, **settings: Any) -> None:
        """Change settings that all nodes share, named as in ``NodeConfig``. Call it before creating any node."""
        self._node = msgspec.structs.replace(self._node, **settings)

    def use_docker(self, engine: Engine, network: DockerNetwork) -> None:
        """Put the pods into a Docker network that the caller creates. ``release`` removes it after the pods."""
        self._engine, self._docker_network = engine, network

    async def prepare(self) -> None:
        """Prepare what the nodes of this machine share; call it before creating any node."""
        if self.runtime == "cri" and self._config.runtime == "auto":
            await self._check_cri()
        if self.runtime == "process":
            self.pod_network = await _pod_network(self._config)
        if self.runtime == "docker" and self._config.kernel and self._needs_docker_network():
            self._docker_network = await self._open_docker_network()
        if self._config.kernel and self._pod_interface:
            await self._allow_services()

    @property
    def _pod_interface(self) -> str:
        """The interface at which packets of pods for Services come in; "" if it is not known."""
        return self.pod_bridge or (DOCKER_BRIDGE if self.runtime == "docker" else "")

    @property
    def _services(self) -> list[str]:
        return [str(network) for network in networks_of(self._config.service_cidr)]

    async def _allow_services(self) -> None:
        from orchestrator.kubelet.runtime.process.firewall import allow_services

        problem = await asyncio.to_thread(allow_services, self._pod_interface, self._services)
        if problem:
            log.warning("a firewall may keep pods from Services", reason=problem)

    async def _disallow_services(self) -> None:
        from orchestrator.kubelet.runtime.process.firewall import disallow_services

        await asyncio.to_thread(disallow_services, self._pod_interface, self._services)

    def _needs_docker_network(self) -> bool:
        """Whether other machines can join the cluster or reach its Services, or pods have two addresses."""
        config = self._config
        reached = is_outside(config) or bool(config.load_balancer_addresses)
        return bool(config.node_name) or reached or config.service_ipv6 is not None

    async def _open_docker_network(self) -> DockerNetwork | None:
        """Open the Docker network of the pods. Returns None if the engine runs on another machine."""
        from orchestrator.kubelet.runtime.docker.pod_network import open_network

        used, config = self._used_engine(), self._config
        if used.address.socket is None:
            if config.service_ipv6 is not None:
                raise ConfigError("serviceCIDR", "two IP families need a Docker engine on this machine")
            return None
        return await open_network(used, owner(config.data_dir), config.pod_ipv4, pod_range(config))

    async def _check_cri(self) -> None:
        """Fall back to the process runtime if the CRI socket does not answer. Docker's containerd serves no CRI."""
        from orchestrator.kubelet.runtime.cri.client import problem_at

        socket = find_socket(self._config.container_runtime_endpoint)
        problem = await problem_at(socket) if socket is not None else "its socket is gone"
        if problem:
            self.runtime, self.note = "process", f"no Docker engine found, and {problem}"

    async def stop_pods(self, kubelets: Sequence[Ref[KubeletRequest]]) -> None:
        """Let the pods end unless ``keep_containers`` is set. Call it while ``kubelets`` run. The pods stay in the
        store and run again at the next start, unless the machine shuts down: then they fail."""
        if self._config.data_dir is not None and await is_shutdown(self._config):
            self.keep_containers = False
            await shut_down(kubelets, self.stopping, self._clock)
        if self._runtimes and not self.keep_containers:
            await stop_pods(kubelets, self.stopping, self._clock)

    async def release(self) -> None:
        """Remove all containers unless ``keep_containers`` is set. Call it after the last kubelet has stopped."""
        if not self.keep_containers:
            await asyncio.gather(*(remove_pods(runtime, self.stopping) for runtime in self._runtimes))
            if self._runtimes and self._config.data_dir is not None:
                from orchestrator.composition.remains import release_memory

                await release_memory(self._config.data_dir, self._engine)
            if self._docker_network is not None:
                from orchestrator.kubelet.runtime.docker.pod_network import remove_network

                await remove_network(self._used_engine(), owner(self._config.data_dir))
            if self._config.kernel and self._pod_interface:
                await self._disallow_services()
        await self.pod_network.release(keep=self.keep_containers)

    @property
    def claims_folder(self) -> Path:
        """The directory of dynamically provisioned volumes. Simulated nodes have none."""
        return (self._config.data_dir or Path("/var/lib/podium")).absolute() / "claims"

    @property
    def remove_claim(self) -> Callable[[str], Awaitable[None]] | None:
        """A function that deletes the directory of a released volume; None for simulated nodes."""
        return None if self.runtime == "simulated" else self._remove_claim

    async def _remove_claim(self, path: str) -> None:
        folder = Path(path)
        if folder.parent != self.claims_folder or folder.name == "..":
            raise OSError(f"expected a directory in {self.claims_folder}, found {path}")
        try:
            await self._remove(folder)
        except RuntimeFailure as failure:
            raise OSError(failure.message) from failure

    @property
    def world(self) -> SimulatedWorld:
        return self._world

    def make(
        self,
        name: str,
        address: str,
        client: Client,
        recorder: Recorder,
        port: int = KUBELET_PORT,
        ipv6: str = "",
    ) -> Make:
        """The factory of the kubelet of ``name``. ``port`` is the kubelet port that its Node object reports."""
        config = msgspec.structs.replace(
            self._node, name=intern(name), address=address, ipv6=ipv6, first=name == self._first, kubelet_port=port
        )
        if name in self._config.kubelet.get("nodes", ()):
            config = msgspec.structs.replace(config, settings=node_settings(self._config, name))
        if not self.is_configured(name):
            several = len(self.simulated)
            config = msgspec.structs.replace(
                config, adopted=True, heartbeat_slots=heartbeat_slots(several), normal_events=several < MANY_NODES
            )
        makers = {"simulated": self._simulated, "process": self._process, "docker": self._docker, "cri": self._cri}
        return makers[self.runtime](config, client, recorder)

    def _simulated(self, config: NodeConfig, client: Client, recorder: Recorder) -> Make:
        clock = self._clocks[config.name] = SkewedClock(self._clock)
        runtime, prober = self._create_simulated_runtime(clock)
        self.simulated[config.name] = runtime
        if runtime.range is not None:
            first, last = (self._world.ipv6_of(str(runtime.range[at])) for at in (0, -1))
            [second] = ipaddress.summarize_address_range(ipaddress.IPv6Address(first), ipaddress.IPv6Address(last))
            config = msgspec.structs.replace(config, pod_cidr=f"{runtime.range},{second}")
        materials = SimulatedMaterials(client, config, self._world.machine, clock)
        shared = (recorder, self._registrations, self._heartbeats)
        make = partial(YieldingKubelet, self.claims, client, config, runtime, prober, materials, *shared, clock)
        return partial(make, manifests=manifests_of(config)) if config.settings.static_pod_path else make

    def _create_simulated_runtime(self, clock: Clock) -> tuple[SimulatedRuntime, Prober]:
        if self.latency_seconds:
            slow_runtime = SlowRuntime(self._world, clock, self.latency_seconds)
            return slow_runtime, SlowProber(slow_runtime)
        runtime = SimulatedRuntime(self._world, self._world.machine, clock)
        return runtime, SimulatedProber(runtime)

    def is_configured(self, name: str) -> bool:
        """Whether the node is one of this machine's own. Any other node runs because its Node object was created."""
        return name in self._configured

    def forget(self, name: str) -> None:
        """Drop a simulated node with its containers."""
        self.simulated.pop(name).power_off()
        del self._clocks[name]

    def skew(self, name: str, seconds: float) -> None:
        """Set the clock of a simulated node ahead by ``seconds``, or behind when negative."""
        if name in self._clocks:
            self._clocks[name].skew_seconds = seconds

    def _process(self, config: NodeConfig, client: Client, recorder: Recorder) -> Make:
        from orchestrator.kubelet.runtime.process.images import Images, Program
        from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime

        folder = self._folder(config)
        programs = {image: Program(tuple(words)) for image, words in self._config.images.items()}
        runtime = ProcessRuntime(folder / "pods", Images(programs), self.pod_network)
        return self._real(config, client, recorder, runtime, None)

    def _used_engine(self) -> Engine:
        """The Docker engine that all nodes share. Raises ``ConfigError`` if its address is invalid."""
        from orchestrator.kubelet.runtime.docker.engine import Engine

        if self._engine is None:
            try:
                self._engine = Engine()
            except ValueError as error:
                raise ConfigError("runtime", str(error)) from error
        return self._engine

    def _docker(self, config: NodeConfig, client: Client, recorder: Recorder) -> Make:
        from orchestrator.composition.image_disks import docker_disk
        from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime

        used, network = self._used_engine(), self._docker_network
        folder = self._folder(config)
        (folder / CONTAINERS).mkdir(parents=True, exist_ok=True)
        label, mirrors = identity(self._config.data_dir, config.name), self._config.registry_mirrors
        runtime = DockerRuntime(label, folder / CONTAINERS, used, mirrors, network.name if network else "")
        self._remove = runtime.remove_tree
        collector = self._collector(config, runtime, partial(docker_disk, used))
        return self._real(config, client, recorder, runtime, collector)

    def _cri(self, config: NodeConfig, client: Client, recorder: Recorder) -> Make:
        if not is_installed():
            raise ConfigError("runtime", f"the cri runtime needs further packages: {EXTRA}")
        from orchestrator.composition.image_disks import cri_disk
        from orchestrator.kubelet.runtime.cri.files import store_socket
        from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

        try:
            socket = find_socket(self._config.container_runtime_endpoint)
        except ValueError as error:
            raise ConfigError("containerRuntimeEndpoint", str(error)) from error
        if socket is None:
            raise ConfigError("runtime", "found no socket of containerd or CRI-O; set containerRuntimeEndpoint")
        folder = self._folder(config)
        store_socket(folder / CRI, socket)
        label, mirrors = identity(self._config.data_dir, config.name), self._config.registry_mirrors
        runtime = CriRuntime(label, folder / CRI, socket, mirrors, pod_range(self._config))
        collector = self._collector(config, runtime, partial(cri_disk, runtime))
        return self._real(config, client, recorder, runtime, collector)

    def _collector(
        self, config: NodeConfig, store: Store, disk: Callable[[], Awaitable[Disk | None]]
    ) -> ImageCollector:
        from orchestrator.kubelet.garbage.collector import ImageCollector
        from orchestrator.kubelet.garbage.pulled import PulledImages

        if self._pulled is None:
            self._pulled = PulledImages(self._folder(config).parent / PULLED)
        policy = config.settings.images
        return ImageCollector(config.name, store, self._pulled, policy=policy, disk=disk, clock=self._clock)

    def _real(
        self, config: NodeConfig, client: Client, recorder: Recorder, runtime: Runtime, collector: ImageCollector | None
    ) -> Make:
        from orchestrator.kubelet.csi.root import KubeletRoot
        from orchestrator.kubelet.csi.volumes import CsiVolumes
        from orchestrator.kubelet.devices.plugins import DevicePlugins
        from orchestrator.kubelet.full_materials import FullMaterials
        from orchestrator.kubelet.network_prober import NetworkProber
        from orchestrator.kubelet.runtime.process.figures import machine
        from orchestrator.kubelet.volumes.image import ImageVolumes
        from orchestrator.kubelet.volumes.mounts import Mounts
        from orchestrator.kubelet.volumes.sources import Sources
        from orchestrator.kubelet.volumes.volumes import Volumes

        self._runtimes.append(runtime)
        folder = self._folder(config)
        folder.mkdir(parents=True, exist_ok=True)
        sources = Sources(client, self._clock)
        plugins = DevicePlugins(folder / "device-plugins", folder / "devices.json") if is_installed() else None
        ensure = (collector or runtime).ensure_image
        images = ImageVolumes(runtime, folder / "images", folder / "volumes", self._remove, ensure)
        plugin_folder = None if plugins is None else plugins.folder
        root = KubeletRoot(folder)
        csi = CsiVolumes(client, config.name, root, sources, self._clock, folder / "csi.json") if plugins else None
        mounts = Mounts(root, sources, csi)
        regroup = getattr(runtime, "regroup", None)
        volumes = Volumes(folder / "volumes", sources, self._remove, plugin_folder, images, mounts, regroup)
        profiles = (self._config.data_dir or folder) / "seccomp"
        materials = FullMaterials(config, machine(folder, ""), volumes, sources, profiles, self.isolate, plugins)
        prober = NetworkProber(runtime, config.address)
        shared = (recorder, self._registrations, self._heartbeats)
        parts = (client, config, runtime, prober, materials)
        return partial(Kubelet, *parts, *shared, manifests=manifests_of(config), images=collector)

    def _folder(self, config: NodeConfig) -> Path:
        if self._config.data_dir is None:
            raise ConfigError("runtime", f"the {self.runtime} runtime needs a data directory")
        return self._config.data_dir / "nodes" / config.name


def is_outside(config: ClusterConfig) -> bool:
    """Whether other machines reach the API server, so that they can join."""
    try:
        return config.listen is not None and not ipaddress.ip_address(config.listen[0] or "0.0.0.0").is_loopback
    except ValueError:
        return config.listen is not None and config.listen[0] != "localhost"


async def _pod_network(config: ClusterConfig) -> PodNetwork:
    """A network namespace for each pod if kernel and permissions allow it, else loopback addresses."""
    wanted = config.pod_ipv4
    if config.kernel and config.data_dir is not None and not (wanted and wanted.is_loopback):
        from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork

        bridge = BridgeNetwork(str(config.data_dir), wanted, pod_range(config))
        try:
            await bridge.prepare()
            return bridge
        except OSError as error:
            if config.service_ipv6 is not None:
                raise ConfigError("serviceCIDR", f"pods cannot have two addresses: {error}") from error
            log.warning("pods have loopback addresses", reason=str(error))
            await bridge.release(keep=True)
    return LoopbackNetwork(_spread(str(config.data_dir)), wanted if wanted and wanted.is_loopback else None)


def _chosen(config: ClusterConfig) -> tuple[str, str]:
    """The runtime, and a note for the user if it was chosen automatically."""
    if config.runtime != "auto":
        return config.runtime, ""
    try:
        if find_address().is_usable():
            return "docker", ""
    except ValueError as error:
        return "process", str(error)
    try:
        socket = find_socket(config.container_runtime_endpoint)
    except ValueError as error:
        return "process", str(error)
    if socket is None:
        return "process", "no Docker engine found"
    if not is_installed():
        return "process", f"no Docker engine found; to use {socket}, {EXTRA}"
    return "cri", f"no Docker engine found; using {socket}"


def _spread(text: str) -> int:
    """A number derived from the data directory, so that pods of different clusters rarely get the same address."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "big")


def identity(data_dir: Path | None, node: str) -> str:
    """The label of a node's containers in the engine."""
    return f"{owner(data_dir)}-{node}"
