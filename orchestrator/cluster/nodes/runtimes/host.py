"""What the factories of real nodes share: the directories, volumes and images, and the firewall of the pods."""

import asyncio
import ipaddress
import shutil
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.client.client import Client
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.monitor import NETWORK_CHECK, NetworkMonitor, remove_pod_route
from orchestrator.cluster.network.node_openings import remove_openings
from orchestrator.cluster.network.service_range import uses_network_container
from orchestrator.cluster.nodes.node_settings import is_kind_cluster, open_static_manifests
from orchestrator.cluster.nodes.pod_isolation import MemorySharing
from orchestrator.cluster.nodes.runtimes.services import KubeletFactory, KubeletServices
from orchestrator.cluster.nodes.stopping import PodStopOptions, remove_pods_of_nodes
from orchestrator.cluster.owner_labels import HOST_PATHS_DIRECTORY, compute_owner_hash
from orchestrator.kubelet.container_config.builder import ConfigBuilder, IsolatePod
from orchestrator.kubelet.container_config.strictness import StrictnessPolicy
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.devices.plugins import DevicePlugins
from orchestrator.kubelet.disks.volumes import LocalDisks
from orchestrator.kubelet.dra.claims import ClaimManager
from orchestrator.kubelet.garbage.collector import ImageCollector, PullingImageStore, create_image_provider
from orchestrator.kubelet.garbage.pulled import PulledImages
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.logs.publisher import LogFileRuntime, LogPublisher, LogStreamRuntime
from orchestrator.kubelet.metrics.transport import MeasuredTransport
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.probes.network_prober import NetworkProber
from orchestrator.kubelet.runtime.cri.address import is_installed
from orchestrator.kubelet.runtime.process.firewall import allow_services, disallow_services
from orchestrator.kubelet.runtime.process.proc_stats import read_machine_info
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.volumes.expansion import VolumeExpander
from orchestrator.kubelet.volumes.host_path import HostPathProvider, PathCreator, Substitutes
from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
from orchestrator.kubelet.volumes.image import ImageVolumes
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY, LocalVolumeDirectories
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from orchestrator.kubelet.volumes.node_files import NodeFiles
from orchestrator.kubelet.volumes.ownership import OwnerSetter
from orchestrator.kubelet.volumes.removal import RemoveDirectory, remove_directory
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from orchestrator.network.restorer import RestoreStep
from orchestrator.private_files import create_private_directory

PULLED_IMAGES_FILE = "pulled_images.json"
"""The file that lists pulled images. It is beside the nodes' directories; no node can have this name."""

log = Log(name="orchestrator.nodes")


class NodeRuntime(NamedTuple):
    """The runtime of a node, and the parts of its kubelet that depend on the kind of the runtime."""

    runtime: Runtime
    images: ImageCollector | None = None
    engine_socket: Path | None = None
    remove_tree: RemoveDirectory = remove_directory
    strictness: StrictnessPolicy | None = None
    api_address: tuple[str, int] | None = None


class PodBridge(NamedTuple):
    """The interface of this machine to its pods, and their ranges, to which other machines can have a route."""

    name: str
    ipv4: ipaddress.IPv4Network
    ipv6: ipaddress.IPv6Network | None
    is_in_use: Callable[[], bool] = lambda: True
    """Returns False once a CNI plugin has taken over the pod network. Blocking."""


class HostNodeFactory(ABC):
    substitutes_paths = True
    """False if the runtime always runs as root, and so can create any hostPath."""

    def __init__(self, config: ClusterConfig, clock: Clock) -> None:
        self.config = config
        self.founding_authority = ""
        """Identifies the cluster at all of its daemons."""
        self.runtimes: list[tuple[Runtime, ContainerArchive]] = []
        self.note = ""
        """What the runtime cannot do on this machine."""
        self.warnings: list[Degradation] = []
        """What works, but badly. The start of a daemon prints these."""
        self._clock = clock
        self._degradations: list[Degradation] = []
        self._firewall_degradation: Degradation | None = None
        """A failure at the start, which is shown until the ``KernelRestorer`` takes over."""
        self._monitor: NetworkMonitor | None = None
        self._pulled_images: PulledImages | None = None

    @abstractmethod
    def _create_runtime(self, config: NodeConfig, folder: Path) -> NodeRuntime:
        """``folder`` is the directory of the node."""

    @property
    def bridge(self) -> PodBridge | None:
        return None

    @property
    def pod_ranges(self) -> tuple[str, ...]:
        """The address ranges that contain all pods of this machine; empty if they are not known."""
        bridge = self.bridge
        return () if bridge is None else tuple(str(network) for network in (bridge.ipv4, bridge.ipv6) if network)

    @property
    def has_pod_interfaces(self) -> bool:
        """Whether each pod has a network interface of its own."""
        return True

    @property
    def _pod_interface(self) -> str:
        """The interface at which packets of pods for Services come in; "" if it is not known."""
        return self.bridge.name if self.bridge else ""

    @property
    def _service_ranges(self) -> list[str]:
        return [str(network) for network in parse_networks(self.config.service_cidr)]

    async def prepare(self) -> None:
        """Prepare what the nodes of this machine share."""
        if self.config.kernel or uses_network_container(self.config):
            self._monitor = NetworkMonitor(self.config, self._pod_interface)
            with suppress(OSError):  # The ``KernelRestorer`` repeats the check and reports its failure.
                await self._monitor.refresh()
        if not (self.config.kernel and self._pod_interface):
            return
        if error := await asyncio.to_thread(allow_services, self._pod_interface, self._service_ranges):
            remedy = f"let the firewall accept packets from {self._pod_interface} to {self.config.service_cidr}"
            self._firewall_degradation = Degradation(f"a firewall may keep pods from Services ({error})", remedy)

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        """The steps that put back the bridge and the firewall rules of the pods."""
        from orchestrator.cluster.network.pod_rules import build_service_input_step

        if self._monitor is not None:
            yield RestoreStep(NETWORK_CHECK, self._monitor.refresh)
        yield from filter(None, [self._refusal_step])
        if self.config.kernel and self._pod_interface:
            self._firewall_degradation = None
            yield build_service_input_step(self._pod_interface, self._service_ranges)

    @cached_property
    def _refusal_step(self) -> RestoreStep | None:
        from orchestrator.cluster.network.unassigned_addresses import build_refusal_step

        config = self.config
        if not (config.kernel and config.data_dir and self.has_pod_interfaces and shutil.which("nft")):
            return None
        return build_refusal_step(config.data_dir, self._pod_interface, config.service_cidr)

    def list_degradations(self) -> list[Degradation]:
        conflicts = self._monitor.degradations if self._monitor else []
        return [*self._degradations, *conflicts, *filter(None, [self._firewall_degradation])]

    def _report_degradation(self, problem: str, remedy: str) -> None:
        log.warning(problem, remedy=remedy)
        self._degradations.append(Degradation(problem, remedy))

    async def release(self, stopping: PodStopOptions, *, keep_containers: bool) -> None:
        if keep_containers:
            return
        await remove_pods_of_nodes(self.runtimes, stopping)
        if self.runtimes and self.config.data_dir is not None:
            await self._release_volume_mounts(self.config.data_dir)
        if self.config.kernel and self.config.data_dir is not None:
            await asyncio.to_thread(remove_openings, self.config.data_dir)
        if self.config.kernel and self._pod_interface:
            await asyncio.to_thread(disallow_services, self._pod_interface, self._service_ranges)
            with suppress(OSError):  # Without netlink, there is no such route.
                await asyncio.to_thread(remove_pod_route, str(self.config.data_dir))

    async def _release_volume_mounts(self, data_dir: Path) -> None:
        from orchestrator.cluster.cleanup import release_volume_mounts

        await release_volume_mounts(data_dir, None)

    def create_kubelet_factory(
        self, config: NodeConfig, client: Client, services: KubeletServices, isolate: IsolatePod | None
    ) -> KubeletFactory:
        data_dir = self.config.data_dir
        if data_dir is None:
            raise ConfigError("runtime", "real containers need a data directory")
        # Volumes have the modes that their pods ask for, so this directory is what keeps the machine's users out.
        folder = data_dir / "nodes" / config.name
        upgraded_at = int(self._clock.time()) if folder.exists() else 0
        create_private_directory(folder)
        is_in_group = data_dir.name == f"member-{self.config.member}"
        substitutes = Substitutes((data_dir.parent if is_in_group else data_dir).absolute() / HOST_PATHS_DIRECTORY)
        mappings, node_files = config.settings.host_paths, None
        if is_kind_cluster(self.config):
            node_files = NodeFiles(folder.absolute(), mappings, substitutes, upgraded_at)
        node, client = self._create_runtime(config, folder), Client(MeasuredTransport(client.transport))
        archive = ContainerArchive(folder / "volumes")
        self.runtimes.append((node.runtime, archive))
        sources = VolumeSources(client, self._clock)
        plugins = DevicePlugins(folder / "device-plugins", folder / "devices.json") if is_installed() else None
        root = KubeletRoot(folder)
        claims = csi = None
        if plugins is not None:
            claims = ClaimManager(client, config.name, self._clock, folder)
            csi = CsiVolumes(client, config.name, root, sources, self._clock, folder / "csi.json", claims.drivers)
        disks = LocalDisks(root, VolumeExpander(client, sources, self._clock), mappings, node_files)
        local = LocalVolumeDirectories(
            data_dir.absolute() / CLAIMS_DIRECTORY,
            list_node_names(self.config),
            node.remove_tree,
            remote_provisioner=bool(self.config.member or self.config.node_name or self.config.etcd_endpoints),
        )
        provider = create_image_provider(node.runtime, node.images, requires_pulls=config.requires_pulls)
        assert isinstance(node.runtime, LogFileRuntime | LogStreamRuntime)
        volumes = PodVolumes(
            folder / "volumes",
            sources,
            node.remove_tree,
            None if plugins is None else plugins.folder,
            ImageVolumes(node.runtime, folder / "images", folder / "volumes", node.remove_tree, provider),
            VolumeMounter(root, sources, csi, disks),
            node.runtime if isinstance(node.runtime, OwnerSetter) else None,
            local=local,
            host_paths=mappings,
            node_files=node_files,
            encrypts_secrets=config.encrypts_secrets,
            path_provider=HostPathProvider(
                substitutes if self.substitutes_paths else None,
                node.runtime if isinstance(node.runtime, PathCreator) else None,
                services.recorder,
            ),
            shares_memory=MemorySharing(node.runtime, node.engine_socket).is_shared,
            logs=LogPublisher(
                node.runtime, folder.absolute() / "log", folder / "volumes", self._clock, config.settings.log_rotation
            ),
        )
        machine, profiles = read_machine_info(folder, ""), data_dir / "seccomp"
        builder = ConfigBuilder(
            config, machine, volumes, sources, profiles, isolate, plugins, node.strictness, node.api_address, claims
        )
        return partial(
            Kubelet,
            client,
            config,
            node.runtime,
            prober=NetworkProber(node.runtime, config.address),
            volume_manager=HostVolumeManager(volumes, sources, builder),
            **services._asdict(),
            manifests=open_static_manifests(config),
            images=node.images,
            archive=archive,
        )

    def _create_image_collector(
        self,
        config: NodeConfig,
        folder: Path,
        store: PullingImageStore,
        disk: Callable[[], Awaitable[FilesystemStats | None]],
    ) -> ImageCollector:
        if self._pulled_images is None:
            self._pulled_images = PulledImages(folder.parent / PULLED_IMAGES_FILE)
        policy = config.settings.images
        return ImageCollector(config.name, store, self._pulled_images, policy=policy, disk=disk, clock=self._clock)

    def _format_node_label(self, node: str) -> str:
        """The label of a node's containers in the engine."""
        return f"{compute_owner_hash(self.config.data_dir)}-{node}"
