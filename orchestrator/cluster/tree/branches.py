"""The branches of the supervision tree that need no state outside their actors."""

import socket
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial

import msgspec

from actors import ChildSpec, Mailbox, Supervisor, child, drop_oldest, one_for_one
from actors.processes.placement import Placed
from actors.processes.process import NodeProcess
from orchestrator.client.election import LeaderElector
from orchestrator.client.recorder import EventWriter
from orchestrator.cluster import renewal
from orchestrator.cluster.addons import AddonFactory, AddonStarter
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import document
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.nodes.kwok_stages import build_stage_controller_specs
from orchestrator.cluster.placement import KUBELET_PREFIX, format_worker_node_name
from orchestrator.cluster.specs import RESTART_BACKOFF, build_component_spec, build_supervisor
from orchestrator.cluster.status_report import StatusReportBuilder, StatusReporter
from orchestrator.cluster.tree.server import StoreRef
from orchestrator.store.protocol import MemberList
from orchestrator.store.watch_stamps import WatchStamps

EVENTS_MAILBOX = Mailbox(capacity=65_536, overflow=drop_oldest)
"""The mailbox of an event writer. When it is full, the oldest Events are dropped."""
EVENT_SOURCES = {
    "scheduler": "default-scheduler",
    "controllers": "controller-manager",
    "kubelets": "kubelet",
    "proxy": "kube-proxy",
}
"""Maps each actor that writes Events to the component name that it puts into their ``source`` by default."""
NETWORK_PARTS = ("proxy", "dns", "ingress", "policies", "restorer", "port-mappings")


def build_events_supervisor(components: ComponentFactory, names: Iterable[str] = EVENT_SOURCES) -> Supervisor:
    """One event writer for each group of components."""

    def build_writer_spec(name: str) -> ChildSpec:
        factory = partial(EventWriter, components.client_for(ADMIN_IDENTITY), EVENT_SOURCES[name])
        return child(factory, name=name, mailbox=EVENTS_MAILBOX, backoff=RESTART_BACKOFF)

    return build_supervisor(one_for_one, *map(build_writer_spec, names))


def has_key_directory(components: ComponentFactory) -> bool:
    pki = components.pki
    return pki is not None and pki.snapshot is not None and components.config.data_dir is not None


def build_renewer_spec(components: ComponentFactory, store: StoreRef, on_change: Callable[[], object]) -> ChildSpec:
    async def list_members() -> list[int]:
        return [member.member for member in await store.ask(MemberList())]

    assert components.pki is not None
    factory = partial(
        renewal.KeyRenewer,
        components.config,
        components.pki,
        client=components.client,
        list_members=list_members if components.config.member else None,
        on_change=on_change,
    )
    return build_component_spec(factory, renewal.ACTOR_NAME)


def build_reporter_spec(components: ComponentFactory, store: StoreRef) -> ChildSpec:
    system = components.system
    report = StatusReportBuilder(
        system,
        store,
        client=components.client,
        clock=system.clock,
        renewer=system.ref(renewal.ACTOR_NAME) if has_key_directory(components) else None,
        group_degradations=components.group_degradations,
        workers=components.list_worker_nodes(),
        data_dir=components.config.data_dir,
        on_etcd=bool(components.config.store),
        has_key_file=bool(components.config.encryption_keys),
    )
    return build_component_spec(lambda: StatusReporter(report), "report")


def build_workers_supervisor(
    components: ComponentFactory, *, relays_faults: bool, stamps: WatchStamps | None = None
) -> Supervisor:
    """The worker processes, which ``daemon.worker`` sets up."""
    config, home = components.config, components.system.name
    descriptors = [stamps.descriptor] if stamps else []

    def build_worker_spec(name: str) -> ChildSpec:
        daemon_info = {
            "kernel": config.kernel,
            "is_daemon": components.is_daemon,
            "faults": relays_faults,
            "url": f"https://{config.listen[0]}:{config.listen[1]}" if config.listen and components.pki else "",
            "kubelets": config.place.get("kubelets") == name,
            "proxy": config.place.get("proxy") == name,
            "layout": msgspec.to_builtins(components.layout),
            "stamps": stamps and [stamps.descriptor, 1 + config.workers.index(name)],
        }
        settings = msgspec.msgpack.encode(document(replace(config, runtime=components.nodes.runtime)))
        args = [home, msgspec.msgpack.decode(settings), daemon_info]  # As in a file, the settings have no tuples.
        process = format_worker_node_name(home, name)

        def create_process() -> NodeProcess:
            daemon_info["resumes"] = bool(components.nodes.simulation.booted)
            return NodeProcess(process, setup="orchestrator.daemon.worker:set_up", args=args, pass_fds=descriptors)

        return build_component_spec(create_process, name)

    return build_supervisor(one_for_one, *map(build_worker_spec, config.workers))


def build_placed_spec(components: ComponentFactory, part: str, name: str) -> ChildSpec:
    """A component, or the actor that represents it here while it runs in a worker process."""
    component = f"{KUBELET_PREFIX}{name}" if part == "kubelets" else part
    # The factory is also needed for a kubelet in a worker process: this process stops its containers at the end.
    factory = components.get_factory(component)
    assert factory is not None, "only what the cluster has is kept"
    if not (process := components.config.place.get(part)):
        return build_component_spec(factory, name)
    node = format_worker_node_name(components.system.name, process)
    if part == "kubelets" and components.nodes.runtime == "simulated":
        from orchestrator.cluster.nodes.placed import PlacedKubelet

        return build_component_spec(partial(PlacedKubelet, node, name, components.nodes.simulation), name)
    return build_component_spec(Placed, name, node, "orchestrator.daemon.worker:member", component)


def build_elected_spec(components: ComponentFactory, lease: str, spec: ChildSpec, *, apart_from: str = "") -> ChildSpec:
    """Let ``spec`` run at one control plane at a time, if the cluster can have several."""
    config = components.config
    if config.member:
        identity = components.system.name
    elif components.is_daemon and config.store:  # Another daemon may use the etcd before both have become members.
        identity = f"{socket.gethostname()}:{config.data_dir and config.data_dir.resolve()}"
    else:
        return spec
    client = components.client_for(ADMIN_IDENTITY)
    return child(
        lambda: LeaderElector(
            client, "kube-system", lease, identity, spec, apart_from=apart_from, informers=components.informers
        ),
        name=spec.name,
    )


def build_network_supervisor(components: ComponentFactory) -> Supervisor:
    """Proxy, DNS, Ingress router, policy enforcer and kernel restorer, where pods have reachable addresses."""
    parts = [part for part in NETWORK_PARTS if components.get_factory(part) is not None]
    return build_supervisor(one_for_one, *(build_placed_spec(components, part, part) for part in parts))


def adopts_simulated_nodes(components: ComponentFactory) -> bool:
    """Whether Node objects get simulated kubelets, and KWOK's Stages apply."""
    return components.nodes.runtime == "simulated" and (not components.config.member or bool(components.config.store))


def build_addon_specs(components: ComponentFactory, *, has_kubelets: bool) -> list[ChildSpec]:
    """The actor that waits for CRDs: KWOK's Stage in a simulated cluster, those of Gateway API otherwise.

    Stages are played in the process of the kubelets, with which they share the pods and their addresses.
    """
    factory: AddonFactory = components.build_gateway_specs
    if adopts_simulated_nodes(components) and has_kubelets:
        client, recorder = components.client_for(ADMIN_IDENTITY), components.get_recorder("controllers")
        factory = partial(build_stage_controller_specs, client, components.informers, recorder, components.nodes)
    elif components.nodes.runtime == "simulated":
        return []
    elif components.config.member:  # A Gateway has one address, so one member at a time serves all Gateways.
        spec = build_component_spec(lambda: AddonStarter(components.informers, None, [factory]), "addons")
        return [build_elected_spec(components, "podium-gateways", spec)]
    waiting = [factory]
    return [
        build_component_spec(lambda: AddonStarter(components.informers, components.system.spawn, waiting), "addons")
    ]
