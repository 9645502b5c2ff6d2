"""The supervisor ``nodes``, whose children change while the cluster runs, and the actors that change them."""

from collections.abc import Awaitable, Callable
from functools import partial

from actors import ChildSpec, Ref, Supervisor, System, one_for_one, unlimited
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import MACHINE_ADDRESS_ANNOTATION, NETWORKS_ANNOTATION
from orchestrator.cluster import membership
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import build_node_identity
from orchestrator.cluster.keys import build_kubelet_tls_context
from orchestrator.cluster.members.node_proxies import MemberNodeProxies
from orchestrator.cluster.metrics import UsageCollector
from orchestrator.cluster.nodes.fleet import SimulatedNodeManager
from orchestrator.cluster.specs import RESTARTS, build_component_spec, build_supervisor
from orchestrator.kubelet.messages import KubeletRequest


class NodeBranch:
    """Knows every node that this process runs or reaches. ``begin_node`` and ``end_node`` are those of the runtime."""

    def __init__(
        self,
        system: System,
        config: ClusterConfig,
        *,
        begin_node: Callable[[str, str], Awaitable[None]],
        end_node: Callable[[str], Awaitable[None]],
    ) -> None:
        self._system = system
        self._config = config
        self._begin_node = begin_node
        self._end_node = end_node
        self._find_kubelet = partial(membership.get_kubelet_ref, system, config)
        self.local = dict.fromkeys(membership.list_node_names(config), "")
        """The nodes of this process, each with the uid of its Node if ``SimulatedNodeManager`` started it, else ""."""
        self.of_members = MemberNodeProxies(system, config, self._release_adopted_node)
        self._joined: set[str] = set()
        self._specs: list[ChildSpec] = []
        """The current children, so that a restarted supervisor starts them all again."""
        self.has_router = False

    def list_local_kubelets(self) -> list[Ref[KubeletRequest]]:
        return [self._find_kubelet(name) for name in self.local]

    def build_supervisor(self, build_kubelet_spec: Callable[[str], ChildSpec]) -> Supervisor:
        self._specs = [build_kubelet_spec(name) for name in self.local]
        # The end of a worker process ends all its kubelets at once, however many there are.
        return Supervisor(one_for_one, unlimited if self._config.place.get("kubelets") else RESTARTS, self._specs)

    async def start_child(self, spec: ChildSpec) -> None:
        await self._system.spawn(spec, parent=self._system.ref("nodes"))
        self._specs.append(spec)

    async def stop_child(self, name: str) -> None:
        self._specs.remove(next(spec for spec in self._specs if spec.name == name))
        await self._system.stop_actor(self._system.ref(f"nodes/{name}"))

    def build_port_specs(self, components: ComponentFactory) -> list[ChildSpec]:
        """The HTTPS servers of the kubelets."""
        assert components.pki is not None
        assert components.ports is not None
        make_tls = partial(build_kubelet_tls_context, components.pki)
        clients = {name: components.client_for(build_node_identity(name)) for name in components.layout.kubelet_ports}
        api = self._system.ref("server/apiserver")
        return list(components.ports.build_specs(api, self._find_kubelet, clients, make_tls))

    def build_metrics_supervisor(self, is_reachable: Callable[[str], bool]) -> Supervisor:
        local, joined, of_members = self.local, self._joined, self.of_members.members_by_node

        def list_nodes() -> list[str]:
            return list(filter(is_reachable, (*local, *joined, *of_members)))

        collector = build_component_spec(partial(UsageCollector, list_nodes, self._find_kubelet), "collector")
        return build_supervisor(one_for_one, collector)

    # Simulated nodes

    def build_fleet_spec(self, components: ComponentFactory) -> ChildSpec:
        """The actor that starts a kubelet for each Node object that is added to a simulated cluster."""
        factory = partial(SimulatedNodeManager, components.informers, self.local, self._adopt_node, self._end_node)
        return build_component_spec(factory, "fleet")

    async def _adopt_node(self, name: str, uid: str) -> None:
        if self._config.member:
            from orchestrator.cluster.members.roster import read_roster

            roster = await read_roster(self._system.ref(membership.STORE_PATH))
            if any(name in record.node_names for record in roster.values()):
                return
        await self._begin_node(name, uid)

    async def _release_adopted_node(self, name: str) -> None:
        if name in self.local and name not in membership.list_node_names(self._config):
            await self._end_node(name)

    # Other machines

    def build_joined_node_specs(self, components: ComponentFactory) -> list[ChildSpec]:
        """The actor that represents the nodes of other machines. They can join only a cluster that has a CA."""
        if components.pki is None or components.pki.authority is None:
            return []
        from orchestrator.cluster.nodes.joined_nodes import JoinedNodeManager

        factory = partial(
            JoinedNodeManager,
            components.informers,
            components.client,
            own_nodes=self.local,
            annotations=_build_routing_annotations(components),
            joined=self._joined,
            add_node=partial(self._add_joined_node, components),
            remove_node=self._remove_joined_node,
        )
        return [build_component_spec(factory, "machines")]

    async def start_router(self, components: ComponentFactory) -> None:
        """Start the actor that keeps the routes to other machines, unless it runs."""
        from orchestrator.cluster.network.routes import build_router_specs

        if not self.has_router:
            self.has_router = True
            for spec in build_router_specs(components, components.config, self.local, ""):
                await self._system.spawn(spec)

    async def _add_joined_node(self, components: ComponentFactory, name: str) -> None:
        from orchestrator.cluster.nodes.remote_nodes import create_remote_kubelet

        await self.start_router(components)
        assert components.pki is not None
        nodes = await components.informers.synced(NODES)
        factory = partial(create_remote_kubelet, name, nodes, components.pki.get_serving_authority)
        await self.start_child(build_component_spec(factory, name))
        self._joined.add(name)

    async def _remove_joined_node(self, name: str) -> None:
        self._joined.discard(name)
        await self.stop_child(name)


def _build_routing_annotations(components: ComponentFactory) -> dict[str, str]:
    """The annotations that tell other machines which address ranges they reach through this machine."""
    from orchestrator.cluster.network.machine_ranges import build_reached_networks_annotation

    config, bridge, network = components.config, components.nodes.pod_bridge, components.layout.network
    networks = (bridge and bridge.ipv4, network.node_range, bridge and bridge.ipv6, network.node_ipv6_range)
    # The nodes of a restored member still have the address of the original machine, which "" replaces.
    own_address = config.machine_address or config.node_address
    has_address = own_address or membership.read_restored_node_names(config.data_dir)
    address = {MACHINE_ADDRESS_ANNOTATION: own_address} if has_address else {}
    reached = build_reached_networks_annotation() if bridge else {}
    return {NETWORKS_ANNOTATION: ",".join(map(str, filter(None, networks))), **address, **reached}
