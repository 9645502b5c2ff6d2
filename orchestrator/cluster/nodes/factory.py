"""Creates nodes: a kubelet with its runtime, its prober and its volumes."""

from __future__ import annotations

import asyncio
import hashlib
import ipaddress
import random
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from sys import intern
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

import msgspec

from actors import Clock, Ref
from actors.log import Log
from orchestrator.api.features.declared import list_declared_features
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apiserver.flags import read_features
from orchestrator.client.client import Client
from orchestrator.client.recorder import EventRecorder
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.dual_stack import get_pod_ipv6_range
from orchestrator.cluster.nodes.engines import check_docker, choose_runtime, describe_process_fallback
from orchestrator.cluster.nodes.node_settings import load_node_settings, open_static_manifests
from orchestrator.cluster.nodes.shutdown import is_machine_shutting_down, shut_down_nodes
from orchestrator.cluster.nodes.stopping import PodStopOptions, remove_pods, stop_pods, wait_for_statuses
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, CRI_DIRECTORY, compute_owner_hash
from orchestrator.controllers.stages.claims import StageClaims
from orchestrator.extras import format_install_command
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.kwok_kubelet import KwokAwareKubelet
from orchestrator.kubelet.messages import KubeletRequest
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import KUBELET_PORT, NodeConfig, count_heartbeat_slots
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.probes.prober import Prober, SimulatedProber, SlowProber
from orchestrator.kubelet.runtime.behaviour import Behaviours, read_rule
from orchestrator.kubelet.runtime.cri.address import find_socket, is_installed
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork, PodNetwork
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime, SimulatedWorld
from orchestrator.kubelet.runtime.slow import SlowRuntime
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY, LocalVolumeDirectories
from orchestrator.kubelet.volumes.removal import RemoveDirectory, remove_directory
from orchestrator.kubelet.volumes.simulated_volume_manager import SimulatedVolumeManager
from orchestrator.private_files import create_private_directory
from orchestrator.version import format_git_version

DOCKER_BRIDGE = "docker0"
"""The interface of Docker's default network."""
PULLED_IMAGES_FILE = "pulled_images.json"
"""The file that lists pulled images. It is beside the nodes' directories; no node can have this name."""

if TYPE_CHECKING:
    from orchestrator.client.nodes.usage import FilesystemStats
    from orchestrator.kubelet.garbage.collector import ImageCollector, PullingImageStore
    from orchestrator.kubelet.garbage.pulled import PulledImages
    from orchestrator.kubelet.pods.pod import Pod
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine
    from orchestrator.kubelet.runtime.docker.engine_rules import EngineRules
    from orchestrator.kubelet.runtime.docker.pod_network import DockerNetwork
    from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
    from orchestrator.network.restorer import RestoreStep

KubeletFactory = Callable[[], Kubelet]

log = Log(name="orchestrator.nodes")


@runtime_checkable
class BridgedNetwork(Protocol):
    """A pod network behind an interface of this machine."""

    name: str
    ipv6: ipaddress.IPv6Network | None


class NodeFactory:
    """Creates kubelets for the configured runtime. A node's runtime and clock outlive restarts of its kubelet."""

    def __init__(self, config: ClusterConfig, clock: Clock, random: random.Random, dns: tuple[str, ...] = ()) -> None:
        self._config = config
        self._clock = clock
        features = read_features(config.apiserver)
        self._shared_config = NodeConfig(
            "",
            cluster_dns=dns,
            cluster_domain=config.cluster_domain,
            heartbeat_slots=count_heartbeat_slots(config.nodes),
            settings=load_node_settings(config),
            declared_features=list_declared_features(features.gates),
            version=format_git_version(features.minor),
        )
        """The settings that all nodes share."""
        self._configured = frozenset(list_node_names(config))
        self._first_node = next(iter(list_node_names(config)), "")
        self.rules = tuple(map(read_rule, config.behaviours))
        """The configured rules for simulated containers."""
        self._world = SimulatedWorld(clock, random, Behaviours(self.rules), member=config.member)
        self._world.dual_stack = config.service_ipv6 is not None
        self._registrations = RegistrationLimiter()
        self.heartbeats = HeartbeatScheduler(clock)
        self.claims = StageClaims()
        """Tracks which simulated pods and nodes are controlled by KWOK Stages."""
        self.simulated: dict[str, SimulatedRuntime] = {}
        """The runtimes of simulated nodes, by node name."""
        self.latency_seconds = 0.0
        """The longest time that an operation of a simulated runtime takes. Set it before nodes are created."""
        self.runtime, self.note = choose_runtime(config)
        self._degradations: list[Degradation] = []
        self.pod_network: PodNetwork = LoopbackNetwork()
        """The network of pods of the process runtime; ``prepare`` sets it before nodes are created."""
        self.keep_containers = False
        """Whether containers keep running after the cluster has stopped, so that the next start adopts them."""
        self.stopping = PodStopOptions()
        """How pods are stopped at the end of the cluster."""
        self.isolate: Callable[[Pod, tuple[str, ...]], Awaitable[None]] | None = None
        """Applies the NetworkPolicies to a pod before its containers start. None if policies are not enforced."""
        self._isolation: IsolationPolicy
        """The confinement of pods of the process runtime; ``prepare`` sets it before nodes are created."""
        self._runtimes: list[tuple[Runtime, ContainerArchive]] = []
        self._have_pods_stopped = False
        self._engine: DockerEngine | None = None
        """The Docker engine of all nodes."""
        self._docker_network: DockerNetwork | None = None
        """The network of the pods; None for Docker's default network."""
        self._engine_rules: EngineRules | None = None
        self._firewall_degradation: Degradation | None = None
        """A failure at the start, which is shown until the ``KernelRestorer`` takes over."""
        self._remove_tree: RemoveDirectory = remove_directory
        self._clocks: dict[str, SkewedClock] = {}
        self._pulled_images: PulledImages | None = None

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
        return self.pod_network.ipv6 if isinstance(self.pod_network, BridgedNetwork) else None

    @property
    def pod_ranges(self) -> tuple[str, ...]:
        """``pod_networks`` and ``pod_ipv6_network`` as text."""
        return tuple(str(network) for network in (*self.pod_networks, self.pod_ipv6_network) if network is not None)

    @property
    def pod_bridge(self) -> str:
        """The interface of this machine to the pods in ``pod_networks``; "" if there are none."""
        if self._docker_network is not None:
            return self._docker_network.bridge
        return self.pod_network.name if isinstance(self.pod_network, BridgedNetwork) else ""

    def update_shared_config(self, **settings: Any) -> None:
        """Change settings that all nodes share, named as in ``NodeConfig``. Call it before creating any node."""
        self._shared_config = msgspec.structs.replace(self._shared_config, **settings)

    def adopt_pod_ranges(self, pod_cidr: str) -> None:
        """Use the address ranges that the cluster has allocated to this member. Call it before ``prepare``."""
        self._config = replace(self._config, pod_cidr=pod_cidr)

    def use_docker(self, engine: DockerEngine, network: DockerNetwork) -> None:
        """Put the pods into a Docker network that the caller creates. ``release`` removes it after the pods."""
        self._engine, self._docker_network = engine, network

    async def prepare(self) -> None:
        """Prepare what the nodes of this machine share; call it before creating any node."""
        if self.runtime == "cri" and self._config.runtime == "auto":
            await self._fall_back_if_cri_unavailable()
        if self.runtime == "process":
            self.pod_network = await _create_pod_network(self._config, self._report_degradation)
            await self._prepare_isolation()
        if self.runtime == "docker":
            await self._prepare_docker()
        if self._config.kernel and self._pod_interface:
            await self._allow_services_in_firewall()

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        """The steps that put back the bridge and the firewall rules of the pods. Call it after ``prepare``."""
        from orchestrator.cluster.network import pod_rules
        from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork

        if isinstance(self.pod_network, BridgeNetwork):
            yield from pod_rules.list_bridge_steps(self.pod_network)
        elif self._engine_rules is not None:
            yield from pod_rules.list_docker_steps(self._engine_rules, self._docker_network)
        elif self.runtime == "cri":
            yield from pod_rules.list_cri_steps(runtime for runtime, _ in self._runtimes)
        if self._pod_interface:
            self._firewall_degradation = None
            yield pod_rules.build_service_input_step(self._pod_interface, self._service_ranges)

    async def _prepare_docker(self) -> None:
        from orchestrator.kubelet.runtime.docker.engine import EngineSettings

        try:
            settings = await self._get_docker_engine().fetch_settings()
        except RuntimeFailure:  # The nodes report an engine that does not respond.
            settings = EngineSettings()
        if self._config.kernel and (self._needs_docker_network() or not settings.default_network_connects_pods):
            self._docker_network = await self._open_docker_network()
        if self._config.kernel and self._get_docker_engine().address.socket is not None:
            from orchestrator.kubelet.runtime.docker.engine_rules import EngineRules

            self._engine_rules = EngineRules(self._pod_interface)
            await asyncio.to_thread(self._engine_rules.restore_egress)  # Learns which rules Docker has.
        if self._docker_network is None and not settings.default_network_connects_pods:
            remedy = 'remove "icc": false and "bridge": "none" from the daemon.json of Docker'
            self._report_degradation("Docker's default network does not connect pods", remedy)
        if settings.remaps_users:
            problem = "Docker remaps user IDs, so hostNetwork, fsGroup and volume files with private modes do not work"
            self._report_degradation(problem, 'remove "userns-remap" from the daemon.json of Docker')

    def _report_degradation(self, problem: str, remedy: str) -> None:
        log.warning(problem, remedy=remedy)
        self._degradations.append(Degradation(problem, remedy))

    def list_degradations(self) -> list[Degradation]:
        """The features of the nodes that do not work now. Call it after ``prepare``."""
        degradations = [*self._degradations, *filter(None, [self._firewall_degradation])]
        if self.runtime == "docker" and (problem := check_docker(allow_remote=True)):
            degradations.append(Degradation(f"no pod can start ({problem.reason})", problem.remedy))
        return degradations

    async def _prepare_isolation(self) -> None:
        from orchestrator.cluster.nodes.pod_isolation import build_isolation_policy

        self._isolation = await asyncio.to_thread(build_isolation_policy, self._config)
        self.note = "; ".join(filter(None, (self.note, self._isolation.kernel.describe_limits())))

    @property
    def _pod_interface(self) -> str:
        """The interface at which packets of pods for Services come in; "" if it is not known."""
        return self.pod_bridge or (DOCKER_BRIDGE if self.runtime == "docker" else "")

    @property
    def _service_ranges(self) -> list[str]:
        return [str(network) for network in parse_networks(self._config.service_cidr)]

    async def _allow_services_in_firewall(self) -> None:
        from orchestrator.kubelet.runtime.process.firewall import allow_services

        error = await asyncio.to_thread(allow_services, self._pod_interface, self._service_ranges)
        if error:
            remedy = f"let the firewall accept packets from {self._pod_interface} to {self._config.service_cidr}"
            self._firewall_degradation = Degradation(f"a firewall may keep pods from Services ({error})", remedy)

    async def _disallow_services_in_firewall(self) -> None:
        from orchestrator.kubelet.runtime.process.firewall import disallow_services

        await asyncio.to_thread(disallow_services, self._pod_interface, self._service_ranges)

    def _needs_docker_network(self) -> bool:
        """Whether other machines can join the cluster or reach its Services, or pods have two addresses."""
        config = self._config
        is_exposed = is_externally_reachable(config) or bool(config.load_balancer_addresses)
        return bool(config.node_name or config.machine_address) or is_exposed or config.service_ipv6 is not None

    async def _open_docker_network(self) -> DockerNetwork | None:
        """Open the Docker network of the pods. Returns None if the engine runs on another machine."""
        from orchestrator.kubelet.runtime.docker.pod_network import open_network

        engine, config = self._get_docker_engine(), self._config
        if engine.address.socket is None:
            if config.service_ipv6 is not None:
                raise ConfigError("serviceCIDR", "two IP families need a Docker engine on this machine")
            return None
        return await open_network(
            engine, compute_owner_hash(config.data_dir), config.pod_ipv4, get_pod_ipv6_range(config)
        )

    async def _fall_back_if_cri_unavailable(self) -> None:
        """Fall back to the process runtime if the CRI socket does not answer. Docker's containerd serves no CRI."""
        from orchestrator.kubelet.runtime.cri.client import check_socket

        socket = find_socket(self._config.container_runtime_endpoint)
        error = await check_socket(socket) if socket is not None else "its socket is gone"
        if error:
            self.runtime, self.note = "process", describe_process_fallback(error)

    async def stop_pods(self, kubelets: Sequence[Ref[KubeletRequest]]) -> None:
        """Let the pods end unless ``keep_containers`` is set. Call it while ``kubelets`` run. The pods stay in the
        store and follow their restart policy at the next start, unless the machine shuts down: then they fail."""
        if self._config.data_dir is not None and await is_machine_shutting_down(self._config):
            self.keep_containers = False
            await shut_down_nodes(kubelets, self.stopping, self._clock)
        if self._runtimes and not self.keep_containers and not self._have_pods_stopped:
            await stop_pods(kubelets, self.stopping, self._clock)
            await self.wait_for_statuses(kubelets)
            self._have_pods_stopped = True

    async def wait_for_statuses(self, kubelets: Sequence[Ref[KubeletRequest]]) -> None:
        """Wait a few seconds at most until the API shows no pod as running whose real containers have ended."""
        if self._runtimes:
            await wait_for_statuses(kubelets, self._clock)

    async def release(self) -> None:
        """Remove all containers unless ``keep_containers`` is set. Call it after the last kubelet has stopped."""
        if not self.keep_containers:
            await asyncio.gather(*(remove_pods(runtime, self.stopping, archive) for runtime, archive in self._runtimes))
            if self._runtimes and self._config.data_dir is not None:
                from orchestrator.cluster.cleanup import release_volume_mounts

                await release_volume_mounts(self._config.data_dir, self._engine)
            if self._docker_network is not None:
                from orchestrator.kubelet.runtime.docker.pod_network import remove_network

                await remove_network(self._get_docker_engine(), compute_owner_hash(self._config.data_dir))
            if self._config.kernel and self._pod_interface:
                await self._disallow_services_in_firewall()
        await self.pod_network.release(keep=self.keep_containers)

    @property
    def claims_folder(self) -> Path:
        """The directory of dynamically provisioned volumes. Simulated nodes have none."""
        return (self._config.data_dir or Path("/var/lib/podium")).absolute() / CLAIMS_DIRECTORY

    def _create_local_volume_directories(self) -> LocalVolumeDirectories:
        config = self._config
        remote_provisioner = bool(config.member or config.node_name or config.etcd_endpoints)
        return LocalVolumeDirectories(
            self.claims_folder, list_node_names(config), self._remove_tree, remote_provisioner=remote_provisioner
        )

    @property
    def world(self) -> SimulatedWorld:
        return self._world

    def create_kubelet_factory(
        self,
        name: str,
        address: str,
        client: Client,
        recorder: EventRecorder,
        port: int = KUBELET_PORT,
        ipv6: str = "",
    ) -> KubeletFactory:
        """The factory of the kubelet of ``name``. ``port`` is the kubelet port that its Node object reports."""
        config = msgspec.structs.replace(
            self._shared_config,
            name=intern(name),
            address=address,
            ipv6=ipv6,
            first=name == self._first_node,
            kubelet_port=port,
        )
        if name in self._config.kubelet.get("nodes", ()):
            config = msgspec.structs.replace(config, settings=load_node_settings(self._config, name))
        if not self.is_configured_node(name):
            simulated_count = len(self.simulated)
            config = msgspec.structs.replace(
                config,
                adopted=True,
                heartbeat_slots=count_heartbeat_slots(simulated_count),
            )
        builders = {
            "simulated": self._build_simulated_factory,
            "process": self._build_process_factory,
            "docker": self._build_docker_factory,
            "cri": self._build_cri_factory,
        }
        return builders[self.runtime](config, client, recorder)

    def _build_simulated_factory(self, config: NodeConfig, client: Client, recorder: EventRecorder) -> KubeletFactory:
        clock = self._clocks[config.name] = SkewedClock(self._clock)
        runtime, prober = self._create_simulated_runtime(clock)
        self.simulated[config.name] = runtime
        if runtime.range is not None:
            first, last = (self._world.ipv6_of(str(runtime.range[index])) for index in (0, -1))
            [ipv6_range] = ipaddress.summarize_address_range(ipaddress.IPv6Address(first), ipaddress.IPv6Address(last))
            config = msgspec.structs.replace(config, pod_cidr=f"{runtime.range},{ipv6_range}")
        volume_manager = SimulatedVolumeManager(client, config, self._world.machine, clock)
        shared = (recorder, self._registrations, self.heartbeats)
        factory = partial(
            KwokAwareKubelet, self.claims, client, config, runtime, prober, volume_manager, *shared, clock
        )
        return partial(factory, manifests=open_static_manifests(config)) if config.settings.static_pod_path else factory

    def _create_simulated_runtime(self, clock: Clock) -> tuple[SimulatedRuntime, Prober]:
        if self.latency_seconds:
            slow_runtime = SlowRuntime(self._world, clock, self.latency_seconds)
            return slow_runtime, SlowProber(slow_runtime)
        runtime = SimulatedRuntime(self._world, self._world.machine, clock)
        return runtime, SimulatedProber(runtime)

    def is_configured_node(self, name: str) -> bool:
        """Whether the node is one of this machine's own. Any other node runs because its Node object was created."""
        return name in self._configured

    def forget_node(self, name: str) -> None:
        """Drop a simulated node with its containers."""
        self.simulated.pop(name).power_off()
        del self._clocks[name]

    def set_clock_skew(self, name: str, seconds: float) -> None:
        """Set the clock of a simulated node ahead by ``seconds``, or behind when negative."""
        if name in self._clocks:
            self._clocks[name].skew_seconds = seconds

    def _build_process_factory(self, config: NodeConfig, client: Client, recorder: EventRecorder) -> KubeletFactory:
        from orchestrator.kubelet.runtime.process.images import ImagePrograms, Program
        from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime

        folder = self._create_node_directory(config)
        programs = {image: Program(tuple(command)) for image, command in self._config.images.items()}
        runtime = ProcessRuntime(folder / "pods", ImagePrograms(programs), self.pod_network, self._isolation)
        return self._build_host_kubelet_factory(config, client, recorder, runtime, None)

    def _get_docker_engine(self) -> DockerEngine:
        """The Docker engine that all nodes share. Raises ``ConfigError`` if its address is invalid."""
        from orchestrator.kubelet.runtime.docker.engine import DockerEngine

        if self._engine is None:
            try:
                self._engine = DockerEngine()
            except ValueError as error:
                raise ConfigError("runtime", str(error)) from error
        return self._engine

    def _build_docker_factory(self, config: NodeConfig, client: Client, recorder: EventRecorder) -> KubeletFactory:
        from orchestrator.cluster.nodes.image_disks import measure_docker_disk
        from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime

        engine, network = self._get_docker_engine(), self._docker_network
        folder = self._create_node_directory(config)
        (folder / CONTAINERS_DIRECTORY).mkdir(parents=True, exist_ok=True)
        label, mirrors = format_node_label(self._config.data_dir, config.name), self._config.registry_mirrors
        runtime = DockerRuntime(label, folder / CONTAINERS_DIRECTORY, engine, mirrors, network.name if network else "")
        self._remove_tree = runtime.remove_tree
        collector = self._create_image_collector(config, runtime, partial(measure_docker_disk, engine))
        return self._build_host_kubelet_factory(config, client, recorder, runtime, collector, engine.address.socket)

    def _build_cri_factory(self, config: NodeConfig, client: Client, recorder: EventRecorder) -> KubeletFactory:
        if not is_installed():
            raise ConfigError("runtime", f"the cri runtime needs further packages: {format_install_command('cri')}")
        from orchestrator.cluster.nodes.image_disks import measure_cri_disk
        from orchestrator.kubelet.runtime.cri.files import store_socket
        from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

        try:
            socket = find_socket(self._config.container_runtime_endpoint)
        except ValueError as error:
            raise ConfigError("containerRuntimeEndpoint", str(error)) from error
        if socket is None:
            raise ConfigError("runtime", "found no socket of containerd or CRI-O; set containerRuntimeEndpoint")
        folder = self._create_node_directory(config)
        store_socket(folder / CRI_DIRECTORY, socket)
        label, mirrors = format_node_label(self._config.data_dir, config.name), self._config.registry_mirrors
        runtime = CriRuntime(label, folder / CRI_DIRECTORY, socket, mirrors, get_pod_ipv6_range(self._config))
        collector = self._create_image_collector(config, runtime, partial(measure_cri_disk, runtime))
        return self._build_host_kubelet_factory(config, client, recorder, runtime, collector, socket)

    def _create_image_collector(
        self, config: NodeConfig, store: PullingImageStore, disk: Callable[[], Awaitable[FilesystemStats | None]]
    ) -> ImageCollector:
        from orchestrator.kubelet.garbage.collector import ImageCollector
        from orchestrator.kubelet.garbage.pulled import PulledImages

        if self._pulled_images is None:
            self._pulled_images = PulledImages(self._create_node_directory(config).parent / PULLED_IMAGES_FILE)
        policy = config.settings.images
        return ImageCollector(config.name, store, self._pulled_images, policy=policy, disk=disk, clock=self._clock)

    def _build_host_kubelet_factory(
        self,
        config: NodeConfig,
        client: Client,
        recorder: EventRecorder,
        runtime: Runtime,
        collector: ImageCollector | None,
        engine_socket: Path | None = None,
    ) -> KubeletFactory:
        from orchestrator.cluster.nodes.pod_isolation import MemorySharing, build_strictness_policy
        from orchestrator.kubelet.csi.root import KubeletRoot
        from orchestrator.kubelet.csi.volumes import CsiVolumes
        from orchestrator.kubelet.devices.plugins import DevicePlugins
        from orchestrator.kubelet.garbage.collector import create_image_provider
        from orchestrator.kubelet.logs.publisher import LogFileRuntime, LogPublisher, LogStreamRuntime
        from orchestrator.kubelet.probes.network_prober import NetworkProber
        from orchestrator.kubelet.runtime.process.proc_stats import read_machine_info
        from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
        from orchestrator.kubelet.volumes.image import ImageVolumes
        from orchestrator.kubelet.volumes.mounts import VolumeMounter
        from orchestrator.kubelet.volumes.sources import VolumeSources
        from orchestrator.kubelet.volumes.volumes import PodVolumes

        folder = self._create_node_directory(config)
        archive = ContainerArchive(folder / "volumes")
        self._runtimes.append((runtime, archive))
        sources = VolumeSources(client, self._clock)
        plugins = DevicePlugins(folder / "device-plugins", folder / "devices.json") if is_installed() else None
        provider = create_image_provider(runtime, collector)
        images = ImageVolumes(runtime, folder / "images", folder / "volumes", self._remove_tree, provider)
        plugin_folder = None if plugins is None else plugins.folder
        root = KubeletRoot(folder)
        csi = CsiVolumes(client, config.name, root, sources, self._clock, folder / "csi.json") if plugins else None
        mounts = VolumeMounter(root, sources, csi)
        regroup = getattr(runtime, "regroup", None)
        local = self._create_local_volume_directories()
        assert isinstance(runtime, LogFileRuntime | LogStreamRuntime)
        volumes = PodVolumes(
            folder / "volumes",
            sources,
            self._remove_tree,
            plugin_folder,
            images,
            mounts,
            regroup,
            local=local,
            shares_memory=MemorySharing(runtime, engine_socket).is_shared,
            logs=LogPublisher(runtime, folder.absolute() / "log", folder / "volumes", self._clock),
        )
        strictness = None
        if runtime.name == "process":
            strictness = build_strictness_policy(self._config, config.settings, self._isolation.kernel)
        profiles = (self._config.data_dir or folder) / "seccomp"
        volume_manager = HostVolumeManager(
            config, read_machine_info(folder, ""), volumes, sources, profiles, self.isolate, plugins, strictness
        )
        prober = NetworkProber(runtime, config.address)
        shared = (recorder, self._registrations, self.heartbeats)
        parts = (client, config, runtime, prober, volume_manager)
        return partial(
            Kubelet, *parts, *shared, manifests=open_static_manifests(config), images=collector, archive=archive
        )

    def _create_node_directory(self, config: NodeConfig) -> Path:
        if self._config.data_dir is None:
            raise ConfigError("runtime", f"the {self.runtime} runtime needs a data directory")
        # Volumes have the modes that their pods ask for, so this directory is what keeps the machine's users out.
        folder = self._config.data_dir / "nodes" / config.name
        create_private_directory(folder)
        return folder


def is_externally_reachable(config: ClusterConfig) -> bool:
    """Whether other machines reach the API server, so that they can join."""
    try:
        return config.listen is not None and not ipaddress.ip_address(config.listen[0] or "0.0.0.0").is_loopback
    except ValueError:
        return config.listen is not None and config.listen[0] != "localhost"


async def _create_pod_network(config: ClusterConfig, report_degradation: Callable[[str, str], None]) -> PodNetwork:
    """A network namespace for each pod if kernel and permissions allow it, else loopback addresses."""
    requested_range = config.pod_ipv4
    if config.kernel and config.data_dir is not None and not (requested_range and requested_range.is_loopback):
        from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork

        bridge = BridgeNetwork(str(config.data_dir), requested_range, get_pod_ipv6_range(config))
        try:
            await bridge.prepare()
            return bridge
        except OSError as error:
            if config.service_ipv6 is not None:
                raise ConfigError("serviceCIDR", f"pods cannot have two addresses: {error}") from error
            problem = f"pods have loopback addresses and no NetworkPolicies, because their bridge failed ({error})"
            report_degradation(problem, "use `--runtime docker`, or permit network namespaces and bridges")
            await bridge.release(keep=True)
    return LoopbackNetwork(
        _hash_to_number(str(config.data_dir)),
        requested_range if requested_range and requested_range.is_loopback else None,
    )


def _hash_to_number(text: str) -> int:
    """A number derived from the data directory, so that pods of different clusters rarely get the same address."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "big")


def format_node_label(data_dir: Path | None, node: str) -> str:
    """The label of a node's containers in the engine."""
    return f"{compute_owner_hash(data_dir)}-{node}"
