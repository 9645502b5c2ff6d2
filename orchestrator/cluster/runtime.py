"""The composition root: the whole supervision tree on one screen, for the daemon, the benchmark and embedders alike.

    async with ClusterRuntime(ClusterConfig(nodes=3, runtime="simulated")) as cluster:
        await cluster.client.list(PODS)

State is in memory unless ``data_dir`` is set; no HTTPS port is opened unless ``listen`` is set.
"""

from __future__ import annotations

import socket
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any

from actors import (
    Actor,
    ChildSpec,
    Clock,
    Context,
    Mailbox,
    Ref,
    Supervisor,
    System,
    child,
    drop_oldest,
    one_for_one,
    rest_for_one,
)
from actors.remoting.limits import Limits
from actors.remoting.placement import Placed
from actors.remoting.process import NodeProcess
from actors.system import Tap
from orchestrator.api.volumes import DEFAULT_CLASS_ANNOTATIONS
from orchestrator.apimachinery import interned
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import BUILT_IN_LABEL, find_newest_default
from orchestrator.apimachinery.status_error import is_admission_refusal
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.client import Client
from orchestrator.client.election import LeaderElector
from orchestrator.client.kinds import NODES, STORAGECLASSES
from orchestrator.client.messages import InformerRequest
from orchestrator.client.nodes.joining import MACHINE_ADDRESS_ANNOTATION, NETWORKS_ANNOTATION
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventWriter
from orchestrator.cluster import membership, renewal
from orchestrator.cluster.addons import AddonFactory, AddonStarter
from orchestrator.cluster.components import ComponentFactory, create_http_server
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.cluster.disk_policy import build_disk_policy
from orchestrator.cluster.identities import ADMIN_IDENTITY, build_node_identity
from orchestrator.cluster.incarnation.gate import EtcdIncarnationGate, IncarnationGate, record_cluster_id
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.kind_monitor import KIND_MONITOR_PATH, KindMonitor
from orchestrator.cluster.mailboxes import MailboxTransportFactory
from orchestrator.cluster.members.connector import CONNECTOR_NAME, PeerConnector, PeerSettings
from orchestrator.cluster.members.node_proxies import MemberNodeProxies
from orchestrator.cluster.metrics import UsageCollector
from orchestrator.cluster.nodes.fleet import SimulatedNodeManager
from orchestrator.cluster.nodes.kwok_stages import build_stage_controller_specs
from orchestrator.cluster.placement import KUBELET_PREFIX, format_controller_part, format_worker_node_name
from orchestrator.cluster.specs import RESTART_BACKOFF, RESTARTS, build_component_spec, build_supervisor
from orchestrator.cluster.status_report import StatusReportBuilder, StatusReporter
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.controllers.volumes.default_class import build_default_storage_class
from orchestrator.kubelet.messages import KubeletRequest
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION
from orchestrator.store.protocol import MemberList, MembershipRequest, SkipRevisions, StoreRequest
from orchestrator.store.replication.group import MemberLost
from orchestrator.store.store import Store

if TYPE_CHECKING:
    from orchestrator.apiserver.admission.plugins import Plugin
    from orchestrator.apiserver.http.server import HttpServer
    from orchestrator.cluster.nodes.kubelet_ports import KubeletPorts
    from orchestrator.controllers.framework.controller import Controller
    from orchestrator.store.etcd_backend.rollback import RollbackRecord

SERVER_MAILBOX = Mailbox(capacity=16_384)
"""The mailbox of the API server, the store and similar actors, large enough for the traffic of all components."""
SERVER_LATER = 4096
"""The maximum number of requests that one server actor handles at the same time."""
EVENTS_MAILBOX = Mailbox(capacity=65_536, overflow=drop_oldest)
"""The mailbox of an event writer. When it is full, the oldest Events are dropped."""
WORKER_LIMITS = Limits(silence_seconds=120.0)
"""The limits of a cluster whose only peers are its worker processes. The end of a process is noticed at once. Silence
means that a process hangs or is merely busy, and a restart would give a busy process even more work."""
MEMBER_LIMITS = Limits(silence_seconds=8.0)
"""The default, made explicit so that it also applies to a member's worker processes."""
EVENT_SOURCES = {
    "scheduler": "default-scheduler",
    "controllers": "controller-manager",
    "kubelets": "kubelet",
    "proxy": "kube-proxy",
}
"""Maps each actor that writes Events to the component name that it puts into their ``source`` by default."""


class ClusterRuntime:
    """A whole Kubernetes cluster. ``client`` has administrator rights, and ``system`` runs the cluster's actors."""

    retention = DEFAULT_RETENTION
    plugins: Sequence[Plugin] = ()
    """Admission plugins of the API server, besides the built-in ones."""
    is_daemon = False
    """Whether the cluster is a daemon's, which has the add-ons of kind and k3d. Set it before the start."""
    relays_faults = False
    """Whether worker processes take their faults from this process."""

    def __init__(
        self,
        config: ClusterConfig | None = None,
        *,
        clock: Clock | None = None,
        seed: int | None = None,
        tap: Tap | None = None,
        pki: Pki | None = None,
        peering: membership.PeerTransportConfig | None = None,
        opening: Callable[[], object] = lambda: None,
    ) -> None:
        """Create the cluster without starting it. ``opening`` is called before the HTTPS port opens, once this process
        has locked the store's log, and again whenever the kubeconfig has changed."""
        self._before_listen = opening
        self.config = config or ClusterConfig(runtime="simulated")
        self.pki = pki
        self._peering = peering
        self.system = System(
            membership.format_system_name(self.config.member),
            clock=clock,
            seed=seed,
            tap=tap,
            intensity=RESTARTS,
            given_up=lambda ref, exit: None,  # A component that crashes too often is logged; the others go on.
            network=peering.network if peering else None,
            limits=WORKER_LIMITS if self.config.workers and not self.config.member else MEMBER_LIMITS,
        )
        self.peers: PeerSettings | None = None
        """How a member reaches the other members; None in a cluster of one. It may be changed before the start."""
        if self.config.member:
            security = membership.load_member_security(self.config, peering, self.system)
            self.peers = PeerSettings.from_config(self.config, security)
        self.member_nodes = MemberNodeProxies(
            self.system, self.config, self._release_node if self.config.store else None
        )
        self.node_overrides: dict[str, Any] = {}
        """Fields of ``NodeConfig`` for all nodes of this process. They may be set before the start."""
        self.guard_specs: list[ChildSpec] = []
        """Actors that start first, and so also run while a member waits for a majority. Set them before the start."""
        self.gate_specs: list[ChildSpec] = []
        """Actors that start when the store serves, before the API server. Set them before the start."""
        self.report_progress: Callable[[str], None] = lambda text: None
        """Gets lines for the user while the store reads an etcd. Set it before the start."""
        self._has_router = False
        self.memory = MemoryLog() if self.config.data_dir is None else None
        self._local_nodes = dict.fromkeys(membership.list_node_names(self.config), "")
        """The nodes of this process by name, each with the uid of its Node object if ``SimulatedNodeManager`` started
        it, else ""."""
        self._joined_nodes: set[str] = set()
        """The names of the nodes that have joined from other machines."""
        self._ports: KubeletPorts | None = None
        """The nodes' kubelet ports. If None, kubelets can be reached only through ``nodes/proxy``."""
        self._kubelet_specs: list[ChildSpec] = []
        self._informer_specs: list[ChildSpec] = []
        """Every informer started so far, so that a restarted supervisor starts them all again."""

    async def __aenter__(self) -> ClusterRuntime:
        await self.system.__aenter__()
        self.store: Ref[StoreRequest | MembershipRequest | SkipRevisions | MemberLost] = self.system.ref("server/store")
        self.api: Ref[ServerRequest] = self.system.ref("server/apiserver")
        self.mailboxes = MailboxTransportFactory(self.api)
        try:
            self.components = ComponentFactory(
                self.system,
                self.config,
                home=self.system.name,
                client_for=self.client_for,
                spawn_informer=self._spawn_informer,
                pki=self.pki,
                make_http_server=self.make_http_server,
            )
        except BaseException:
            await self.system.stop()
            raise
        self.components.is_daemon = self.is_daemon
        self.network, self.node_factory = self.components.network, self.components.nodes
        try:
            await self._start_components()
        except BaseException:
            self.node_factory.keep_containers = True
            await self._stop_components()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._stop_components()

    async def _stop_components(self) -> None:
        await self.stop_pods()
        if self.config.member and not self.config.store:
            # Members may have stopped already. Requests that need a majority would then wait until their timeout, so
            # stop the server first: they fail at once. The monitor would react by starting the dormant informers.
            await self.system.stop_actor(self.system.ref(KIND_MONITOR_PATH))
            await self.system.stop_actor(self.system.ref("server"))
        await self.system.stop()
        if self._ports is not None:
            self._ports.release()
        if self._has_router:
            from orchestrator.cluster.network.routes import release_routes

            await release_routes(self.components, self.config)
        await self.network.release(keep=self.node_factory.keep_containers)
        await self.node_factory.release()
        interned.clear_intern_caches()

    async def stop_pods(self) -> None:
        """Stop the pods of this process's nodes, within the time limit in ``nodes.stopping``."""
        await self.node_factory.stop_pods([self._kubelet_ref_lookup(name) for name in self._list_node_names()])

    async def wait_for_pod_statuses(self) -> None:
        """Wait briefly until the nodes of this process have corrected the statuses from before the start."""
        await self.node_factory.wait_for_statuses([self._kubelet_ref_lookup(name) for name in self._list_node_names()])

    async def _start_components(self) -> None:
        """Start the API first, then the components that act."""
        system = self.system
        await self._start_api()
        try:
            await self.ensure_default_storage_class()
        except StatusError as error:
            if not is_admission_refusal(error):  # A daemon tries again after a refusal.
                raise
        await system.spawn(build_component_spec(partial(KindMonitor, self.store, self.informers), KIND_MONITOR_PATH))
        await self._allocate_address_ranges()
        self.node_factory.update_shared_config(**self.node_overrides)
        await self.network.prepare(system)
        await self.node_factory.prepare()
        self.network.check_pod_access(self.node_factory.runtime, is_embedded=not self.is_daemon)
        self._bind_kubelet_ports()
        self.network.pod_interfaces = self.node_factory.has_pod_interfaces
        self.network.pod_ranges = self.node_factory.pod_ranges
        await system.spawn(self._build_workers_supervisor(), name="workers")
        await self._start_http_server(placed=True)
        self.components.started.clear()
        await system.spawn(self._build_control_plane_supervisor(), name="control-plane")
        await system.spawn(self._build_network_supervisor(), name="network")
        await system.spawn(self._build_nodes_supervisor(), name="nodes")
        if self._ports is not None:
            await system.spawn(self._build_kubelet_servers_supervisor(self._ports), name="kubelet-ports")
        for spec in (*self._build_fleet_specs(), *self._build_joined_node_specs(), *self._build_addon_specs()):
            await system.spawn(spec)
        if self.config.machine_address:
            await self._start_router()
        await system.spawn(self._build_metrics_supervisor(), name="metrics")
        self.components.started.set()
        if self.config.data_dir is not None and hasattr(socket, "AF_UNIX"):
            await system.spawn(self._build_etcd_gateway_spec(self.config.data_dir))

    async def _start_api(self) -> None:
        """Start the store, the API server, the informers, and the HTTPS server with the actors that its routes ask."""
        system = self.system
        self.client, self.informers = self.components.client, self.components.informers
        for spec in self.guard_specs:
            await system.spawn(spec)
        if self.peers is not None:
            await self.peers.listen(system)
        await system.spawn(self._build_server_supervisor(), name="server")
        if self.pki is not None and self.config.data_dir is not None:
            await record_cluster_id(self.client, self.config.data_dir)
        await system.spawn(Supervisor(one_for_one, RESTARTS, self._informer_specs), name="informers")
        await system.spawn(self._build_events_supervisor(), name="events")
        if self.config.listen is not None:
            await system.spawn(self._build_reporter_spec(), name="report")
        for spec in self._build_renewer_specs():
            await system.spawn(spec)
        await self._start_http_server(placed=False)

    async def _start_http_server(self, *, placed: bool) -> None:
        """Start the HTTPS server if ``placed`` matches whether it is configured to run in a worker process.

        Call this once the API server runs and, with ``placed``, once the worker process runs too.
        """
        if self.config.listen is not None and placed is bool(self.config.place.get("door")):
            self._before_listen()
            await self.system.spawn(self._build_component_spec("door", "door"))

    async def ensure_default_storage_class(self) -> None:
        """Create a default StorageClass if the cluster has none, so that volume claims are provisioned."""
        if self.components.server_config.features.hides("storage.k8s.io", "v1", "storageclasses"):
            return
        classes = (await self.client.list(STORAGECLASSES)).objects()
        own_classes = [entry for entry in classes if BUILT_IN_LABEL not in (entry["metadata"].get("labels") or ())]
        if not own_classes and not find_newest_default(classes, DEFAULT_CLASS_ANNOTATIONS):
            try:
                await self.client.create(STORAGECLASSES, build_default_storage_class())
            except StatusError as error:
                if error.code != 409:  # 409: another member created the StorageClass first
                    raise

    async def _allocate_address_ranges(self) -> None:
        """Let a member take ranges for its pods and nodes that no other machine of the cluster has."""
        if not self.config.member:
            return
        from orchestrator.cluster.members import ranges

        if ranges.needs_ranges(self.config):
            record = await ranges.allocate_ranges(self.store, self.client, self.config)
            self.config = replace(self.config, pod_cidr=",".join(record.pod_ranges))
            self.network.adopt_ranges(self.config.pod_cidr, record.node_ranges)
            self.node_factory.adopt_pod_ranges(self.config.pod_cidr)

    # The supervision tree

    def _build_server_supervisor(self) -> Supervisor:
        """The store and the API server, which restarts with the store because its caches reflect it."""
        parts = [
            child(self._make_store, name="store", mailbox=SERVER_MAILBOX, backoff=RESTART_BACKOFF, later=SERVER_LATER),
            *self.gate_specs,
            child(
                lambda: ApiServer(
                    self.store,
                    self.components.server_config,
                    tokens=self.pki.tokens if self.pki else None,
                    nodes=self._kubelet_ref_lookup,
                    client_ca=self.pki.client_authorities if self.pki else "",
                    measure=self.components.usage_reader,
                    recorder=self.system.ref("server/recorder") if self.config.history else None,
                    plugins=self.plugins,
                    local_store=self.components.local_store,
                    local_reads=self.components.local_reads,
                    data_dir=self.config.data_dir,
                    create_mirror=self._create_mirror,
                ),
                name="apiserver",
                mailbox=SERVER_MAILBOX,
                backoff=RESTART_BACKOFF,
                later=SERVER_LATER,
            ),
        ]
        if self.pki is not None and self.config.data_dir is not None:
            parts.insert(1, child(self._make_incarnation_gate, name="incarnation", backoff=RESTART_BACKOFF))
            if self.config.store:
                from orchestrator.cluster.incarnation.ownership import OwnershipGate

                create_gate = partial(OwnershipGate, self.store, self.config.data_dir, self.config.store)
                parts.insert(1, child(create_gate, name="ownership", backoff=RESTART_BACKOFF))
        if (peers := self.peers) is not None:
            parts[1:1] = [
                build_component_spec(lambda: PeerConnector(self.store, peers), CONNECTOR_NAME),
                child(lambda: membership.QuorumGate(self.store), name="quorum", backoff=RESTART_BACKOFF),
            ]
        if self.config.history:
            parts.append(child(self._make_recorder, name="recorder", mailbox=SERVER_MAILBOX, backoff=RESTART_BACKOFF))
        return build_supervisor(rest_for_one, *parts)

    def _make_recorder(self) -> Actor:
        from orchestrator.store.archive.recorder import HistoryRecorder

        config = self.config
        assert config.data_dir is not None
        assert config.history is not None
        return HistoryRecorder(self.store, config.data_dir / "history", config.history, config.encryption_keys)

    @cached_property
    def _etcd_rollback(self) -> RollbackRecord:
        from orchestrator.store.etcd_backend.rollback import RollbackRecord  # imported late: it loads an HTTP client

        return RollbackRecord()

    def _make_incarnation_gate(self) -> Actor:
        assert self.config.data_dir is not None
        if self.config.etcd_endpoints:
            return EtcdIncarnationGate(self.store, self.config.data_dir, self._etcd_rollback)
        return IncarnationGate(self.store, self.config.data_dir, is_member=bool(self.config.member))

    def _make_store(self) -> Actor:
        if self.config.etcd_endpoints:
            from orchestrator.cluster.members.etcd_group import EtcdGroupStore

            return EtcdGroupStore(
                self.config.etcd_endpoints,
                settings=self.config.etcd,
                rollback=self._etcd_rollback,
                report_progress=self.report_progress,
            )
        name, member_group = (
            membership.format_store_name(self.config),
            membership.build_raft_group(self.system, self.config, self._peering),
        )
        disk = build_disk_policy(self.config.data_dir) if self.config.data_dir else None
        local = self.components.local_store
        return Store(self._open_store_log(), self.retention, name, member_group, disk=disk, local=local)

    def _build_events_supervisor(self) -> Supervisor:
        """One event writer for each group of components."""
        return build_supervisor(one_for_one, *(self._build_event_writer_spec(name) for name in EVENT_SOURCES))

    def _build_workers_supervisor(self) -> Supervisor:
        """The worker processes."""
        return build_supervisor(one_for_one, *map(self._build_worker_spec, self.config.workers))

    def _build_control_plane_supervisor(self) -> Supervisor:
        controller_specs = (self._build_controller_spec(entry.name) for entry in CONTROLLERS)
        parts = [
            ("kube-controller-manager", child(build_supervisor(one_for_one, *controller_specs), name="controllers"))
        ]
        parts.append(("kube-scheduler", self._build_component_spec("scheduler", "scheduler")))
        is_elected = self.config.member or self._may_share_etcd
        return build_supervisor(
            one_for_one, *(self._wrap_in_leader_election(name, part) if is_elected else part for name, part in parts)
        )

    @property
    def _may_share_etcd(self) -> bool:
        return self.is_daemon and bool(self.config.etcd_endpoints)

    def _wrap_in_leader_election(self, name: str, part: ChildSpec) -> ChildSpec:
        """A component that runs at one control plane at a time, elected by a Lease."""
        client, identity = self.client_for(ADMIN_IDENTITY), self.system.name
        if not self.config.member:  # After a restart, the daemon has the same identity and need not wait for its Lease.
            identity = f"{socket.gethostname()}:{self.config.data_dir and self.config.data_dir.resolve()}"
        apart_from = "kube-controller-manager" if self.is_daemon and name == "kube-scheduler" else ""
        return child(
            lambda: LeaderElector(client, "kube-system", name, identity, part, apart_from=apart_from), name=part.name
        )

    def _build_nodes_supervisor(self) -> Supervisor:
        self._kubelet_specs = [self._build_kubelet_spec(name) for name in self._local_nodes]
        return Supervisor(one_for_one, RESTARTS, self._kubelet_specs)

    def _bind_kubelet_ports(self) -> None:
        """Open the port of each kubelet's HTTPS server, if the configuration asks for such servers."""
        if self.config.kubelet_ports and self.pki is not None and self.config.data_dir is not None:
            from orchestrator.cluster.nodes.kubelet_ports import KubeletPorts

            self._ports = KubeletPorts()
            self._ports.prepare({name: self.network.get_node_address(name) for name in self._local_nodes}, self.system)
            self.components.kubelet_ports = self._ports.ports_by_node

    def _build_kubelet_servers_supervisor(self, ports: KubeletPorts) -> Supervisor:
        from orchestrator.cluster.keys import build_kubelet_tls_context

        assert self.pki is not None
        assert self.pki.authority is not None, "only envtest's API server has none"
        make_tls = partial(build_kubelet_tls_context, self.pki)
        clients = {name: self.client_for(build_node_identity(name)) for name in ports.ports_by_node}
        return build_supervisor(one_for_one, *ports.build_specs(self.api, self._kubelet_ref_lookup, clients, make_tls))

    def _list_node_names(self) -> list[str]:
        return list(self._local_nodes)

    def _build_fleet_specs(self) -> list[ChildSpec]:
        """The spec of the actor that starts a kubelet for each Node object added to a simulated cluster."""
        if self.node_factory.runtime != "simulated" or (self.config.member and not self.config.store):
            return []
        spec = build_component_spec(
            lambda: SimulatedNodeManager(self.informers, self._local_nodes, self._adopt_node, self.end_node), "fleet"
        )
        return [self._wrap_in_leader_election("podium-simulated-nodes", spec) if self._may_share_etcd else spec]

    def _build_joined_node_specs(self) -> list[ChildSpec]:
        """The actor that represents the nodes of other machines. They can join only a cluster that has a CA."""
        if self.pki is None or self.pki.authority is None:
            return []
        from orchestrator.cluster.nodes.joined_nodes import JoinedNodeManager

        parts = (self.informers, self.client, self._local_nodes, self._build_routing_annotations(), self._joined_nodes)
        return [
            build_component_spec(
                lambda: JoinedNodeManager(*parts, self._add_remote_node, self._remove_remote_node), "machines"
            )
        ]

    def _build_routing_annotations(self) -> dict[str, str]:
        """The annotations that tell other machines which address ranges they reach through this machine."""
        from orchestrator.cluster.network.machine_ranges import build_reached_networks_annotation

        bridge, network = self.node_factory.pod_bridge, self.network
        networks = (bridge and bridge.ipv4, network.node_network, bridge and bridge.ipv6, network.node_ipv6_network)
        # The nodes of a restored member still have the address of the original machine, which "" replaces.
        own_address = self.config.machine_address or self.config.node_address
        has_address = own_address or membership.read_restored_node_names(self.config.data_dir)
        address = {MACHINE_ADDRESS_ANNOTATION: own_address} if has_address else {}
        reached = build_reached_networks_annotation() if bridge else {}
        return {NETWORKS_ANNOTATION: ",".join(map(str, filter(None, networks))), **address, **reached}

    async def _start_router(self) -> None:
        """Start the actor that keeps the routes to other machines, unless it runs."""
        from orchestrator.cluster.network.routes import build_router_specs

        if not self._has_router:
            self._has_router = True
            for spec in build_router_specs(self.components, self.config, self._local_nodes, ""):
                await self.system.spawn(spec)

    async def _add_remote_node(self, name: str) -> None:
        from orchestrator.cluster.nodes.remote_nodes import create_remote_kubelet

        await self._start_router()
        assert self.pki is not None
        assert self.pki.authority is not None
        nodes = await self.informers.synced(NODES)
        factory = partial(create_remote_kubelet, name, nodes, self.pki.get_serving_authority)
        spec = build_component_spec(factory, name)
        await self.system.spawn(spec, parent=self.system.ref("nodes"))
        self._kubelet_specs.append(spec)
        self._joined_nodes.add(name)

    async def _remove_remote_node(self, name: str) -> None:
        self._joined_nodes.discard(name)
        self._kubelet_specs.remove(next(spec for spec in self._kubelet_specs if spec.name == name))
        await self.system.stop_actor(self.system.ref(f"nodes/{name}"))

    def _build_addon_specs(self) -> list[ChildSpec]:
        """The actor that waits for CRDs: KWOK's Stage in a simulated cluster, those of Gateway API otherwise."""
        factory: AddonFactory = self.components.build_gateway_specs
        is_simulated = self.node_factory.runtime == "simulated"
        if self.config.member and not (is_simulated and self.config.store):
            # A Gateway has one address, so one member at a time serves all Gateways.
            spec = build_component_spec(lambda: AddonStarter(self.informers, None, [factory]), "addons")
            return [] if is_simulated else [self._wrap_in_leader_election("podium-gateways", spec)]
        if self.node_factory.runtime == "simulated":
            client, recorder = self.client_for(ADMIN_IDENTITY), self.components.get_recorder("controllers")
            factory = partial(build_stage_controller_specs, client, self.informers, recorder, self.node_factory)
        waiting = [factory]
        return [build_component_spec(lambda: AddonStarter(self.informers, self.system.spawn, waiting), "addons")]

    def _build_network_supervisor(self) -> Supervisor:
        """Proxy, DNS, Ingress router, policy enforcer and kernel restorer, where pods have reachable addresses."""
        parts = [
            part
            for part in ("proxy", "dns", "ingress", "policies", "restorer")
            if self.components.get_factory(part) is not None
        ]
        specs = [self._build_component_spec(part, part) for part in parts]
        if (create_forwarder := self.network.create_port_forwarder_factory()) is not None:
            specs.append(build_component_spec(create_forwarder, "port-mappings"))
        return build_supervisor(one_for_one, *specs)

    async def start_stand_in_monitor(self) -> None:
        """Let the system pods of real nodes show whether their components work."""
        from orchestrator.cluster.nodes.system_pods import StandInMonitor

        arguments = self.client_for(ADMIN_IDENTITY), self.informers, self.network.find_service_problem
        await self.system.spawn(build_component_spec(partial(StandInMonitor, *arguments), "stand-ins"))

    async def begin_node(self, name: str, uid: str = "") -> None:
        """Start a simulated node. ``uid`` is that of its Node object, if there is one."""
        spec = self._build_kubelet_spec(name)
        await self.system.spawn(spec, parent=self.system.ref("nodes"))
        self._kubelet_specs.append(spec)
        self._local_nodes[name] = uid

    async def _adopt_node(self, name: str, uid: str) -> None:
        """Start a simulated node for a Node object, unless another member runs that node."""
        if self.config.member:
            from orchestrator.cluster.members.roster import read_roster

            if any(name in record.node_names for record in (await read_roster(self.store)).values()):
                return
        await self.begin_node(name, uid)

    async def _release_node(self, name: str) -> None:
        if name in self._local_nodes and not self.node_factory.is_configured_node(name):
            await self.end_node(name)

    async def end_node(self, name: str) -> None:
        """Stop a simulated node and forget it."""
        del self._local_nodes[name]
        self._kubelet_specs.remove(next(spec for spec in self._kubelet_specs if spec.name == name))
        await self.system.stop_actor(self.system.ref(f"nodes/{name}"))
        self.components.forget_factory(f"{KUBELET_PREFIX}{name}")
        self.node_factory.simulation.forget_node(name)

    # Components and their specifications

    def make_http_server(self, *args: Any, **options: Any) -> HttpServer:
        return create_http_server(*args, **options)

    def _build_component_spec(self, part: str, name: str) -> ChildSpec:
        """A component, or the actor that represents it here while it runs in a worker process."""
        component = f"{KUBELET_PREFIX}{name}" if part == "kubelets" else part
        # The factory is also needed for a kubelet in a worker process: this process stops its containers at the end.
        factory = self.components.get_factory(component)
        assert factory is not None, "only what the cluster has is kept"
        process = self.config.place.get(part)
        if not process:
            return build_component_spec(factory, name)
        return build_component_spec(
            Placed, name, self._format_worker_node_name(process), "orchestrator.daemon.worker:member", component
        )

    def _build_controller_spec(self, name: str) -> ChildSpec:
        return self._build_component_spec(format_controller_part(name), name)

    def _create_mirror(self, context: Context) -> ObjectMirror:
        return ObjectMirror()

    def _build_kubelet_spec(self, name: str) -> ChildSpec:
        return self._build_component_spec("kubelets", name)

    def _build_worker_spec(self, name: str) -> ChildSpec:
        placed = [part for part, process in self.config.place.items() if process == name]
        listen = self.config.listen
        worker_info = {
            "kernel": self.config.kernel,
            "is_daemon": self.is_daemon,
            "faults": self.relays_faults,
            "reachable": self.network.services_reachable,
            "node_network": str(self.network.node_network or ""),
            "node_ipv6_network": str(self.network.node_ipv6_network or ""),
            "pod_interfaces": self.network.pod_interfaces,
            "url": f"https://{listen[0]}:{listen[1]}" if listen and self.pki else "",
            "kubelets": "kubelets" in placed,
            "proxy": "proxy" in placed,
            "pod_ranges": list(self.network.pod_ranges),
            "ports": self.components.kubelet_ports,
        }
        settings = document(replace(self.config, runtime=self.node_factory.runtime))
        args = [self.system.name, settings, worker_info]
        process = self._format_worker_node_name(name)
        return build_component_spec(
            lambda: NodeProcess(process, setup="orchestrator.daemon.worker:set_up", args=args), name
        )

    def _format_worker_node_name(self, process: str) -> str:
        return format_worker_node_name(self.system.name, process)

    def _list_worker_nodes(self) -> list[str]:
        return [self._format_worker_node_name(process) for process in self.config.workers]

    def _build_metrics_supervisor(self, is_reachable: Callable[[str], bool] = lambda node: True) -> Supervisor:
        names, joined, find = self._local_nodes, self._joined_nodes, self._kubelet_ref_lookup
        of_members = self.member_nodes.members_by_node
        return build_supervisor(
            one_for_one,
            build_component_spec(
                lambda: UsageCollector(lambda: [*filter(is_reachable, (*names, *joined, *of_members))], find),
                "collector",
            ),
        )

    @cached_property
    def _kubelet_ref_lookup(self) -> Callable[[str], Ref[KubeletRequest]]:
        """A function from a node's name to its kubelet's ref. It does not keep the ``ClusterRuntime`` alive."""
        system, config = self.system, self.config
        return lambda name: membership.get_kubelet_ref(system, config, name)

    def _build_renewer_specs(self) -> list[ChildSpec]:
        """The actor that renews the certificates, if the cluster keeps them in its data directory."""
        if self.pki is None or self.pki.snapshot is None or self.config.data_dir is None:
            return []
        store = self.store

        async def list_members() -> list[int]:
            return [member.member for member in await store.ask(MemberList())]

        make_renewer = partial(
            renewal.KeyRenewer,
            self.config,
            self.pki,
            client=self.client,
            list_members=list_members if self.config.member else None,
            on_change=self._before_listen,
        )
        return [build_component_spec(make_renewer, renewal.ACTOR_NAME)]

    def _build_reporter_spec(self) -> ChildSpec:
        renewer = self.system.ref(renewal.ACTOR_NAME) if self._build_renewer_specs() else None
        report = StatusReportBuilder(
            self.system,
            self.store,
            self.client,
            self.system.clock,
            renewer,
            self.components.group_degradations,
            self._list_worker_nodes(),
            self.config.data_dir,
            on_etcd=bool(self.config.store),
        )
        return build_component_spec(lambda: StatusReporter(report), "report")

    def _build_etcd_gateway_spec(self, data_dir: Path) -> ChildSpec:
        """etcd's JSON API on a Unix socket, for ``podium store`` and other local programs that may read the log."""
        from orchestrator.store.etcd_api.server import EtcdGateway  # Imported late to speed up the start.

        path = str(data_dir / "store" / "gateway.sock")
        return child(lambda: EtcdGateway(self.store, path=path), name="gateway", mailbox=SERVER_MAILBOX)

    def _build_event_writer_spec(self, name: str) -> ChildSpec:
        client = self.client_for(ADMIN_IDENTITY)
        return child(
            lambda: EventWriter(client, EVENT_SOURCES[name]), name=name, mailbox=EVENTS_MAILBOX, backoff=RESTART_BACKOFF
        )

    async def _spawn_informer(self, make: Callable[[], Actor], name: str) -> Ref[InformerRequest]:
        spec = build_component_spec(make, name)
        ref = await self.system.spawn(spec, parent=self.system.ref("informers"))
        self._informer_specs.append(spec)
        return ref

    async def run(self, controller: type[Controller], name: str = "") -> Ref[Any]:
        """Run the embedding program's own controller beside the built-in ones. It has an administrator's rights."""
        client, recorder = self.client_for(ADMIN_IDENTITY), self.components.get_recorder("controllers")
        spec = build_component_spec(
            lambda: controller(client, self.informers, recorder), name or controller.__name__.lower()
        )
        return await self.system.spawn(spec)

    def client_for(self, identity: Identity) -> Client:
        """A client that sends requests by mailbox as ``identity``."""
        return Client(self.mailboxes.create_transport(identity))

    def _open_store_log(self) -> StoreLog:
        if self.memory is not None:
            return self.memory
        assert self.config.data_dir is not None
        # Imported late: only a data directory needs SQLite.
        from orchestrator.store.log.encryption import EncryptedLog, load_keys
        from orchestrator.store.log.sqlite_log import SqliteLog

        keys = load_keys(self.config.encryption_keys) if self.config.encryption_keys else None
        return EncryptedLog(SqliteLog(self.config.data_dir / "store" / "log.sqlite"), keys)
