"""The composition root: the supervision tree of the daemon, the benchmark and embedders alike.

    async with ClusterRuntime(ClusterConfig(nodes=3, runtime="simulated")) as cluster:
        await cluster.client.list(PODS)

State is in memory unless ``data_dir`` is set; no HTTPS port is opened unless ``listen`` is set.
``_start_api`` and ``_start_components`` list the whole tree, and ``cluster.tree`` builds its branches.
"""

import socket
from collections.abc import Callable, Sequence
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any

from actors import (
    Actor,
    ChildSpec,
    Clock,
    Context,
    Ref,
    Supervisor,
    System,
    child,
    one_for_one,
)
from actors.remoting.limits import Limits
from actors.system import Tap
from orchestrator.api.volumes import DEFAULT_CLASS_ANNOTATIONS
from orchestrator.apimachinery import interned
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import BUILT_IN_LABEL, find_newest_default
from orchestrator.apimachinery.status_error import is_admission_refusal
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.client.client import Client
from orchestrator.client.kinds import STORAGECLASSES
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity
from orchestrator.cluster import membership
from orchestrator.cluster.components import ComponentFactory, create_http_server
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.incarnation.gate import record_cluster_id
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.kind_monitor import KIND_MONITOR_PATH, KindMonitor
from orchestrator.cluster.mailboxes import MailboxTransportFactory
from orchestrator.cluster.members.connector import PeerSettings
from orchestrator.cluster.placement import API_SERVER, KUBELET_PREFIX, format_controller_part, has_worker_api_servers
from orchestrator.cluster.specs import RESTARTS, build_component_spec, build_supervisor, run_stop_steps
from orchestrator.cluster.tree import branches
from orchestrator.cluster.tree.nodes import NodeBranch
from orchestrator.cluster.tree.server import DaemonSetup, ServerBranch, StoreRef, build_gateway_spec
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.controllers.volumes.default_class import build_default_storage_class
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION
from orchestrator.store.watch_stamps import WatchStamps

if TYPE_CHECKING:
    from orchestrator.apiserver.admission.plugins import Plugin
    from orchestrator.apiserver.http.server import HttpServer
    from orchestrator.controllers.framework.controller import Controller

WORKER_LIMITS = Limits(silence_seconds=120.0)
"""The limits of a cluster whose only peers are its worker processes. The end of a process is noticed at once. Silence
means that a process hangs or is merely busy, and a restart would give a busy process even more work."""
MEMBER_LIMITS = Limits(silence_seconds=8.0)
"""The default, made explicit so that it also applies to a member's worker processes."""
CONTROLLERS_LEASE = "kube-controller-manager"
CONTROLLERS_PATH = "control-plane/controllers"


class ClusterRuntime:
    """A whole Kubernetes cluster. ``client`` has administrator rights, and ``system`` runs the cluster's actors."""

    retention = DEFAULT_RETENTION
    plugins: Sequence[Plugin] = ()
    """Admission plugins of the API server, besides the built-in ones."""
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
        memory: MemoryLog | None = None,
        daemon: DaemonSetup | None = None,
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
        self._daemon = daemon
        self.peers: PeerSettings | None = None
        """How a member reaches the other members; None in a cluster of one."""
        if self.config.member:
            create_settings = (daemon.create_peer_settings if daemon else None) or partial(
                PeerSettings.from_config, self.config
            )
            self.peers = create_settings(security=membership.load_member_security(self.config, peering))
        self.node_overrides = dict(daemon.node_overrides if daemon else {})
        self.memory = MemoryLog() if memory is None and self.config.data_dir is None else memory
        # The methods are looked up at each call, because programs may replace those of a ``Cluster``.
        self.nodes = NodeBranch(
            self.system,
            self.config,
            begin_node=lambda name, uid: self.begin_node(name, uid),
            end_node=lambda name: self.end_node(name),
        )
        self.member_nodes = self.nodes.of_members
        self._stamps: WatchStamps | None = None
        self._informer_specs: list[ChildSpec] = []
        """Every informer started so far, so that a restarted supervisor starts them all again."""

    async def __aenter__(self) -> ClusterRuntime:
        await self.system.__aenter__()
        self.store: StoreRef = self.system.ref("server/store")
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
                is_daemon=self._daemon is not None,
                node_overrides=self.node_overrides,
            )
        except BaseException:
            await self.system.stop()
            raise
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

    # The supervision tree. Its actors start in this order, and stop in the reverse order.

    async def _start_api(self) -> None:
        spawn, components, config = self.system.spawn, self.components, self.config
        self.client, self.informers = components.client, components.informers
        self.informers.on_stop = self._forget_informer
        for name, create_guard in self._daemon.guards.items() if self._daemon else ():
            await spawn(build_component_spec(partial(create_guard, self.store), name))
        await self._start_server()  # the store, the gates and the API server
        await spawn(Supervisor(one_for_one, RESTARTS, self._informer_specs), name="informers")
        await spawn(branches.build_events_supervisor(components), name="events")
        if config.listen is not None:
            await spawn(branches.build_reporter_spec(components, self.store))
        if branches.has_key_directory(components):
            await spawn(branches.build_renewer_spec(components, self.store, self._before_listen))
        await self._start_http_server(placed=False)

    async def _start_components(self) -> None:
        spawn, components, nodes = self.system.spawn, self.components, self.nodes
        report_step = self._daemon.report_step if self._daemon else lambda step: None
        report_step("starting the store and the API server")
        await self._start_api()
        await self._try_default_storage_class()
        await spawn(build_component_spec(partial(KindMonitor, self.store, self.informers), KIND_MONITOR_PATH))
        report_step("preparing the runtime and the network")
        await self._prepare_machine()
        report_step("starting the controllers")
        workers = branches.build_workers_supervisor(components, relays_faults=self.relays_faults, stamps=self._stamps)
        await spawn(workers, name="workers")
        await self._start_http_server(placed=True)
        components.started.clear()
        await spawn(self._build_control_plane_supervisor(), name="control-plane")
        await spawn(branches.build_network_supervisor(components), name="network")
        report_step("starting the nodes")
        await spawn(nodes.build_supervisor(self._build_kubelet_spec), name="nodes")
        if components.ports is not None:
            await spawn(build_supervisor(one_for_one, *nodes.build_port_specs(components)), name="kubelet-ports")
        managers = (*self._build_fleet_specs(), *nodes.build_joined_node_specs(components))
        addons = branches.build_addon_specs(components, has_kubelets=not self.config.place.get("kubelets"))
        for spec in (*managers, *addons):
            await spawn(spec)
        if self.config.machine_address:
            await nodes.start_router(components)
        await spawn(self._build_metrics_supervisor(), name="metrics")
        components.started.set()
        if self.config.data_dir is not None and hasattr(socket, "AF_UNIX"):
            await spawn(build_gateway_spec(self.store, self.config.data_dir))

    # The steps of the start and the stop

    async def _start_server(self) -> None:
        if API_SERVER in self.config.place:
            self._check_worker_api_servers()
        if has_worker_api_servers(self.config.place):
            self._stamps = WatchStamps.create(1 + len(self.config.workers))
        if self.peers is not None:
            await self.peers.listen(self.system)
        branch = ServerBranch(
            self.components,
            memory=self.memory,
            retention=self.retention,
            peers=self.peers,
            peering=self._peering,
            daemon=self._daemon,
            stamps=self._stamps,
        )
        await self.system.spawn(branch.build_supervisor(self.plugins, self._create_mirror), name="server")
        if self.pki is not None and self.config.data_dir is not None:
            await record_cluster_id(self.client, self.config.data_dir)

    def _check_worker_api_servers(self) -> None:
        """Raise ``ConfigError`` if the API server has something that cannot be shared with a worker process."""
        if len(self.config.place) == 1:
            raise ConfigError(
                "place", "api-server=each needs a component in a worker process, such as scheduler=worker"
            )
        if self.plugins:
            raise ConfigError("place", "api-server=each cannot be combined with a program's own admission plugins")
        if self.pki is not None and not (self.config.data_dir and self.config.listen):
            raise ConfigError("place", "api-server=each needs a data directory and a port, or workers have no keys")

    async def _start_http_server(self, *, placed: bool) -> None:
        """Start the HTTPS server if ``placed`` matches whether it is configured to run in a worker process."""
        if self.config.listen is not None and placed is bool(self.config.place.get("http-server")):
            self._before_listen()
            await self.system.spawn(branches.build_placed_spec(self.components, "http-server", "http-server"))

    async def _try_default_storage_class(self) -> None:
        try:
            await self.ensure_default_storage_class()
        except StatusError as error:
            if not is_admission_refusal(error):  # A daemon tries again after a refusal.
                raise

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

    async def _prepare_machine(self) -> None:
        """A member first takes ranges for its pods and nodes that no other machine of the cluster has."""
        config, record = self.config, None
        if config.member:
            from orchestrator.cluster.members import ranges

            if ranges.needs_ranges(config):
                record = await ranges.allocate_ranges(self.store, self.client, config)
        await self.components.prepare_machine(
            record, opens_ports=bool(config.kubelet_ports and self.pki and config.data_dir)
        )
        self.config = self.components.config

    async def _stop_components(self) -> None:
        await run_stop_steps(
            self.stop_pods,
            self._stop_raft_server,
            self.system.stop,
            lambda: None if self._stamps is None else self._stamps.close(),
            self._release_routes,
            *self.components.list_release_steps(),
            interned.clear_intern_caches,
        )

    async def _stop_raft_server(self) -> None:
        """Other members may have stopped. Without the server, requests fail at once and wait for no majority."""
        if self.config.member and not self.config.store:
            await self.system.stop_actor(self.system.ref(KIND_MONITOR_PATH))  # It would start the dormant informers.
            await self.system.stop_actor(self.system.ref("server"))

    async def _release_routes(self) -> None:
        if self.nodes.has_router:
            from orchestrator.cluster.network.routes import release_routes

            await release_routes(self.components, self.config)

    # The parts that subclasses replace

    def _build_control_plane_supervisor(self) -> Supervisor:
        components = self.components
        controllers = build_supervisor(one_for_one, *(self._build_controller_spec(entry.name) for entry in CONTROLLERS))
        scheduler = branches.build_placed_spec(components, "scheduler", "scheduler")
        apart_from = CONTROLLERS_LEASE if components.is_daemon else ""  # Embedded members share one core.
        return build_supervisor(
            one_for_one,
            branches.build_elected_spec(components, CONTROLLERS_LEASE, child(controllers, name="controllers")),
            branches.build_elected_spec(components, "kube-scheduler", scheduler, apart_from=apart_from),
        )

    def _build_controller_spec(self, name: str) -> ChildSpec:
        return branches.build_placed_spec(self.components, format_controller_part(name), name)

    def _build_kubelet_spec(self, name: str) -> ChildSpec:
        return branches.build_placed_spec(self.components, "kubelets", name)

    def _build_fleet_specs(self) -> list[ChildSpec]:
        if not branches.adopts_simulated_nodes(self.components):
            return []
        spec = self.nodes.build_fleet_spec(self.components)
        return [branches.build_elected_spec(self.components, "podium-simulated-nodes", spec)]

    def _build_metrics_supervisor(self, is_reachable: Callable[[str], bool] = lambda node: True) -> Supervisor:
        return self.nodes.build_metrics_supervisor(is_reachable)

    def _create_mirror(self, context: Context) -> ObjectMirror:
        return ObjectMirror()

    def make_http_server(self, *args: Any, **options: Any) -> HttpServer:
        return create_http_server(*args, **options)

    async def _spawn_informer(self, make: Callable[[], Actor], name: str) -> Ref[InformerRequest]:
        spec = build_component_spec(make, name)
        ref = await self.system.spawn(spec, parent=self.system.ref("informers"))
        self._informer_specs.append(spec)
        return ref

    def _forget_informer(self, name: str) -> None:
        self._informer_specs[:] = [spec for spec in self._informer_specs if spec.name != name]

    # Operations on the running cluster

    async def run(self, controller: type[Controller], name: str = "") -> Ref[Any]:
        """Run an installed controller beside the built-in ones, with their caches and an administrator's rights."""
        from orchestrator.controllers.framework.creation import create_controller

        client, recorder = self.client_for(ADMIN_IDENTITY), self.components.get_recorder("controllers")
        create = partial(create_controller, controller, client, self.informers, recorder, {})
        spec = build_component_spec(create, name or controller.__name__.lower())
        return await self.system.spawn(spec)

    async def stop_controller(self, name: str) -> None:
        """Stop a built-in controller until ``start_controller``."""
        path = f"{CONTROLLERS_PATH}/{name}"
        await self.system.stop_actor(self.system.ref(path))
        self.components.informers.unsubscribe_subtree(path)

    async def start_controller(self, name: str) -> None:
        await self.system.spawn(self._build_controller_spec(name), parent=self.system.ref(CONTROLLERS_PATH))

    def client_for(self, identity: Identity) -> Client:
        """A client that sends requests by mailbox as ``identity``."""
        return Client(self.mailboxes.create_transport(identity))

    async def begin_node(self, name: str, uid: str = "") -> None:
        """Start a simulated node. ``uid`` is that of its Node object, if there is one."""
        await self.nodes.start_child(self._build_kubelet_spec(name))
        self.nodes.local[name] = uid

    async def end_node(self, name: str) -> None:
        """Stop a simulated node and forget it."""
        del self.nodes.local[name]
        await self.nodes.stop_child(name)
        self.components.forget_factory(f"{KUBELET_PREFIX}{name}")
        self.node_factory.simulation.forget_node(name)
        if process := self.config.place.get("kubelets"):
            from orchestrator.cluster.nodes.placed import forget_placed_node

            await forget_placed_node(self.system, process, name)

    async def stop_pods(self) -> None:
        """Stop the pods of this process's nodes, within the time limit in ``node_factory.stopping``."""
        await self.node_factory.stop_pods(self.nodes.list_local_kubelets())

    async def wait_for_pod_statuses(self) -> None:
        """Wait briefly until the nodes of this process have corrected the statuses from before the start."""
        await self.node_factory.wait_for_statuses(self.nodes.list_local_kubelets())

    async def start_stand_in_monitor(self) -> None:
        """Let the system pods of real nodes show whether their components work."""
        from orchestrator.cluster.nodes.system_pods import StandInMonitor

        client = self.client_for(ADMIN_IDENTITY)
        factory = partial(StandInMonitor, client, self.informers, self.network.find_service_problem)
        await self.system.spawn(build_component_spec(factory, "stand-ins"))
