"""Gives the Service addresses to a helper container, the network container.

A daemon on Docker needs this if it is not permitted to change the machine's network.
"""

import asyncio
import ipaddress
from collections.abc import Collection
from contextlib import suppress
from functools import cached_property

from actors import System
from orchestrator.apiserver.flags import DEFAULT_NODE_PORTS, NODE_PORT_FLAG, parse_node_port_range
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.privileges import read_lowest_bindable_port
from orchestrator.cluster.network.process_ranges import divide_pod_range
from orchestrator.cluster.network.router import RouterSetup
from orchestrator.cluster.network.service_range import derive_loopback_address, is_container_range
from orchestrator.cluster.nodes.engines import find_cluster_engine
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY, compute_owner_hash
from orchestrator.cluster.specs import build_component_spec
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect
from orchestrator.kubelet.runtime.docker.network.network_container import NetworkContainer, NetworkContainerKeeper
from orchestrator.kubelet.runtime.docker.network.pod_network import DockerNetwork, network_for_service_range
from orchestrator.kubelet.runtime.docker.network.sandbox_routes import SandboxRoutes
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import HostPort
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import read_router_state
from orchestrator.machine_network.usage import is_local_address
from orchestrator.network.proxy.addresses import is_outside_range
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.router.client import RouterClient, build_program
from orchestrator.network.router.machine_relay import MachineRelay
from orchestrator.network.routes.connection_redirect import ConnectionRedirector
from orchestrator.network.routes.sockets import ContainerSockets

START_SECONDS = 15.0
"""How long startup waits for the network container."""
LIST_SECONDS = 30.0
FIRST_PUBLISHED_PORT = 61500
"""Above the ports that the kernel chooses for clients, and unlikely to be the port of a Service."""


def plan_engine_network(owner: str, services: ipaddress.IPv4Network) -> DockerNetwork:
    """Where other daemons can have process pods behind a switch, the engine leaves their addresses alone."""
    network = network_for_service_range(owner, services)
    if network.pods is None or not is_container_range(str(services)):
        return network
    return network._replace(local_pods=divide_pod_range(network.pods)[0])


class ContainerServiceAddresses:
    """The ``ServiceAddresses`` of a daemon that uses the network container.

    The daemon's nodes share ``engine``, and their pods are in ``network``.
    """

    def __init__(self, config: ClusterConfig) -> None:
        assert config.data_dir is not None
        self.cidr = config.service_cidr
        services, path = ipaddress.IPv4Network(self.cidr), config.data_dir / NETWORK_DIRECTORY / "socket"
        self.engine = DockerEngine(find_cluster_engine(config.data_dir))
        self.network = plan_engine_network(compute_owner_hash(config.data_dir), services)
        self.sockets = ContainerSockets(path, services)
        self._config, owner = config, compute_owner_hash(config.data_dir)
        self.router = RouterClient(self.sockets, path.parent, lambda: self._router_addresses)
        self.routes = SandboxRoutes(self.engine, owner, path.parent, self.router.get_addresses)
        self.setup = RouterSetup(self.router, self.routes, self.network.name)
        self.keeps_container = False
        self._detour: ConnectionRedirector | None = None
        privileged = [mapping for mapping in config.port_mappings if mapping.host_port < read_lowest_bindable_port()]
        self.published_ports = {mapping: port for port, mapping in enumerate(privileged, FIRST_PUBLISHED_PORT)}
        """The container's port for each mapping whose host port only the engine may open."""
        ports = [
            HostPort(mapping.host_port, port, mapping.protocol, mapping.listen_address)
            for mapping, port in self.published_ports.items()
        ]
        assert self.network.pods is not None
        program = build_program(self.network.pods)
        self._container = NetworkContainer(
            self.engine,
            owner,
            self.network,
            services=services,
            path=path,
            program=program,
            setup=self.setup,
            ports=ports,
        )

    @cached_property
    def _router_addresses(self) -> RouterAddresses:
        assert self.network.pods is not None
        alias = "" if self.gateway else derive_loopback_address(self._config)
        node_ports = parse_node_port_range(self._config.apiserver.get(NODE_PORT_FLAG, DEFAULT_NODE_PORTS))
        return RouterAddresses(ipaddress.IPv4Network(self.cidr), self.network.pods, node_ports, alias)

    async def choose_node_alias(self) -> bool:
        """Whether the nodes on a rootless engine leave 127.0.0.1, so that pods reach NodePorts.

        The address never changes under running pods, nor under the port mappings that lead to it.
        """
        if self.gateway or self._config.name or self._config.node_address or self._config.port_mappings:
            return False
        if self.setup.state.routes_pods and not self.setup.state.has_node_alias:
            docker = self.engine.connect()
            try:
                with suppress(RuntimeFailure, OSError):  # The next start tries again.
                    self.setup.save_state(has_node_alias=not await self.routes.list_sandboxes(docker))
            finally:
                await disconnect(docker)
        return self.setup.state.has_node_alias

    async def list_hardware_addresses(self) -> dict[str, str]:
        """Raises ``RulesError``."""
        try:
            return await asyncio.wait_for(self.routes.list_hardware_addresses(), LIST_SECONDS)
        except (RuntimeFailure, TimeoutError) as error:
            raise RulesError(f"the engine does not list the pods: {str(error) or 'it does not answer'}") from error

    def find_policy_gap(self) -> str:
        return read_router_state(self.router.folder).explain_inactivity()

    async def prepare(self) -> None:
        """Create the cluster's Docker network. Raises ``ConfigError`` if the engine cannot create it."""
        try:
            await self._container.prepare()
        except RuntimeFailure as failure:
            text = f"Docker cannot create the cluster's network {self.network.range}: {failure.message}"
            raise ConfigError("runtime", text) from None
        self.enable_pod_access()

    async def start_container(self, system: System, relay_address: str) -> None:
        """Start the actors that keep the network container running and useful. Call it after ``prepare``."""
        await system.spawn(build_component_spec(lambda: NetworkContainerKeeper(self._container), "network-container"))
        if not self.gateway:
            await system.spawn(build_component_spec(lambda: MachineRelay(self.router, relay_address), "machine-relay"))
            await self.wait_for_container()  # Probes of running pods would fail without the container.

    async def wait_for_container(self) -> None:
        """Wait for a limited time. If the container does not start, its keeper logs the reason."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self.setup.checked.wait(), START_SECONDS)

    def enable_pod_access(self) -> None:
        """Let this process connect to pods even if the machine cannot. Call it once the network exists."""
        if not self.gateway:
            self._detour = ConnectionRedirector(asyncio.get_running_loop(), self.network.range, self.sockets)

    @cached_property
    def gateway(self) -> str:
        """This machine's address in the Docker network; "" if it has none, as with rootless engines. Known after
        ``prepare``."""
        address = str(self.network.gateway)
        return address if is_local_address(address) else ""

    async def set_addresses(self, addresses: Collection[str]) -> None:
        if any(is_outside_range(address, self.cidr) for address in addresses):
            raise OSError(f"without root, Services need addresses in {self.cidr}")

    async def release(self) -> None:
        if self._detour is not None:
            self._detour.close()
            self._detour = None
        await self._container.release(keep=self.keeps_container)
        self.setup.close()
