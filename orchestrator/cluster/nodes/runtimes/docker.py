"""Creates the kubelets of nodes that share a Docker engine, and the network of their pods."""

import asyncio
import ipaddress
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from actors import Clock
from orchestrator.cluster.cleanup import release_volume_mounts
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.dual_stack import get_pod_ipv6_range
from orchestrator.cluster.nodes.engine_advice import check_cgroup_controllers, check_storage_driver
from orchestrator.cluster.nodes.engines import check_docker, find_cluster_engine
from orchestrator.cluster.nodes.runtimes.host import HostNodeFactory, NodeRuntime, PodBridge
from orchestrator.cluster.nodes.stopping import PodStopOptions
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, KIND_NAME_FILE, compute_owner_hash
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, EngineSettings
from orchestrator.kubelet.runtime.docker.network.engine_rules import EngineRules
from orchestrator.kubelet.runtime.docker.network.pod_network import (
    DOCKER_BRIDGE,
    DockerNetwork,
    open_network,
    remove_network,
)
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.docker.network.sandbox_routes import SandboxRoutes
    from orchestrator.network.restorer import RestoreStep


class DockerNodeFactory(HostNodeFactory):
    """The caller may have chosen the ``engine`` and the pods' ``network``. ``release`` removes that network too."""

    def __init__(
        self,
        config: ClusterConfig,
        clock: Clock,
        engine: DockerEngine | None = None,
        network: DockerNetwork | None = None,
        routes: SandboxRoutes | None = None,
    ) -> None:
        super().__init__(config, clock)
        try:
            self._engine = engine or DockerEngine(find_cluster_engine(config.data_dir))
        except ValueError as error:
            raise ConfigError("runtime", str(error)) from error
        self._routes = routes
        self._network = network
        """None for Docker's default network."""
        self._default_bridge = DOCKER_BRIDGE
        self._engine_rules: EngineRules | None = None

    @property
    def bridge(self) -> PodBridge | None:
        network = self._network
        return None if network is None else PodBridge(network.bridge, network.range, network.ipv6)

    @property
    def _pod_interface(self) -> str:
        return super()._pod_interface or self._default_bridge

    async def prepare(self) -> None:
        try:
            settings = await self._engine.fetch_settings()
        except RuntimeFailure:  # The nodes report an engine that does not respond.
            settings = EngineSettings()
        self._default_bridge = settings.podman_bridge or DOCKER_BRIDGE
        if self.config.kernel and (_needs_own_network(self.config) or not settings.default_network_connects_pods):
            self._network = await self._open_network()
        if self.config.kernel and self._engine.address.socket is not None:
            self._engine_rules = EngineRules(self._pod_interface)
            await asyncio.to_thread(self._engine_rules.restore_egress)  # Learns which rules Docker has.
        if self._network is None and not settings.default_network_connects_pods:
            remedy = 'remove "icc": false and "bridge": "none" from the daemon.json of Docker'
            self._report_degradation("Docker's default network does not connect pods", remedy)
        if warning := check_storage_driver(settings.storage_driver, is_podman=settings.is_podman):
            self.warnings.append(warning)
        if warning := check_cgroup_controllers(settings.missing_controllers):
            self.warnings.append(warning)
        if settings.remaps_users:
            problem = "Docker remaps user IDs, so hostNetwork, fsGroup and volume files with private modes do not work"
            self._report_degradation(problem, 'remove "userns-remap" from the daemon.json of Docker')
        await super().prepare()

    async def _open_network(self) -> DockerNetwork | None:
        """Open the Docker network of the pods. Returns None if the engine runs on another machine."""
        config = self.config
        if self._engine.address.socket is None:
            if config.service_ipv6 is not None:
                raise ConfigError("serviceCIDR", "two IP families need a Docker engine on this machine")
            return None
        owner = compute_owner_hash(config.data_dir)
        return await open_network(self._engine, owner, config.pod_ipv4, get_pod_ipv6_range(config))

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        from orchestrator.cluster.network.pod_rules import list_docker_steps

        if self._engine_rules is not None:
            yield from list_docker_steps(self._engine_rules, self._network)
        yield from super().list_restore_steps()

    def list_degradations(self) -> list[Degradation]:
        degradations = super().list_degradations()
        if problem := check_docker(allow_remote=True, data_dir=self.config.data_dir):
            degradations.append(Degradation(f"no pod can start ({problem.reason})", problem.remedy))
        return degradations

    async def release(self, stopping: PodStopOptions, *, keep_containers: bool) -> None:
        await super().release(stopping, keep_containers=keep_containers)
        if self._network is not None and not keep_containers:
            await remove_network(self._engine, compute_owner_hash(self.config.data_dir))

    async def _release_volume_mounts(self, data_dir: Path) -> None:
        await release_volume_mounts(data_dir, self._engine)

    def _create_runtime(self, config: NodeConfig, folder: Path) -> NodeRuntime:
        containers = folder / CONTAINERS_DIRECTORY
        containers.mkdir(parents=True, exist_ok=True)
        label, network = self._format_node_label(config.name), self._network.name if self._network else ""
        runtime = DockerRuntime(label, containers, self._engine, self.config.registry_mirrors, network, self._routes)
        images = self._create_image_collector(config, folder, runtime, runtime.measure_image_disk)
        return NodeRuntime(runtime, images, self._engine.address.socket, runtime.remove_tree)


def _needs_own_network(config: ClusterConfig) -> bool:
    """Whether other machines can join the cluster or reach its Services, or pods have two addresses or kind's range."""
    if config.pod_cidr and config.data_dir is not None and (config.data_dir / KIND_NAME_FILE).exists():
        return True
    is_exposed = _is_externally_reachable(config) or bool(config.balancer_pool)
    return bool(config.node_name or config.machine_address) or is_exposed or config.service_ipv6 is not None


def _is_externally_reachable(config: ClusterConfig) -> bool:
    try:
        return config.listen is not None and not ipaddress.ip_address(config.listen[0] or "0.0.0.0").is_loopback
    except ValueError:
        return config.listen is not None and config.listen[0] != "localhost"
