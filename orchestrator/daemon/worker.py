"""Sets up a worker process, whose components use its own API server or that of the daemon's process."""

import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from actors import Actor, Ref, Supervisor, System, child, one_for_one
from orchestrator.apiserver.mirror_feed import StampSlot
from orchestrator.apiserver.worker_server import WorkerApiServer
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.host.loop import resolve_addresses_inline
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.mailboxes import MailboxTransportFactory
from orchestrator.cluster.membership import STORE_PATH
from orchestrator.cluster.network.machine import MachineLayout
from orchestrator.cluster.nodes.placed import NODE_KEEPER_PATH, NodeKeeper, inherit_pods
from orchestrator.cluster.placement import CONTROLLERS_BY_PART, KUBELET_PREFIX
from orchestrator.cluster.renewal import KeyRenewer
from orchestrator.cluster.specs import (
    RESTART_BACKOFF,
    RESTARTS,
    SERVER_LATER,
    SERVER_MAILBOX,
    build_component_spec,
    build_supervisor,
)
from orchestrator.cluster.status_report import API_SERVER_PATH, WORKER_REPORTER, WorkerReporter
from orchestrator.cluster.tree.branches import build_addon_specs, build_events_supervisor
from orchestrator.daemon.log.setup import configure_logging, log_as_daemon
from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper
from orchestrator.daemon.process import tune_process
from orchestrator.embedding.injection.worker_faults import WORKER_FAULTS_PATH, WorkerFaultActor, WorkerFaults
from orchestrator.store.watch_stamps import WatchStamps


class Worker(NamedTuple):
    """What the components of a worker process share. ``faults`` is None if the daemon accepts no faults."""

    components: ComponentFactory
    faults: WorkerFaults | None


async def set_up(system: System, home: str, document: dict[str, Any], daemon_info: dict[str, Any]) -> Worker:
    """Prepare this process for components.

    ``document`` has the settings; ``daemon_info`` has the values that only the daemon knows.
    """
    configure_logging(Path(document["dataDir"]) if "dataDir" in document else None)
    tune_process()
    resolve_addresses_inline(system.loop)
    config = ClusterConfig(**{**settings(document), "kernel": daemon_info["kernel"]})
    if daemon_info["is_daemon"]:
        log_as_daemon(config.runtime)
    pki = None
    if daemon_info["url"] and config.data_dir is not None:
        pki = load_or_create_pki(config, daemon_info["url"], time.time())
        await system.spawn(build_component_spec(partial(KeyRenewer, config, pki), "certificates"))
    informers = await system.spawn(Supervisor(one_for_one, RESTARTS), name="informers")
    faults = WorkerFaults(system, home) if daemon_info["faults"] else None

    async def spawn_informer(make: Callable[[], Informer], name: str) -> Ref[InformerRequest]:
        def create_informer() -> Actor:
            kind = name.removeprefix("informer-")
            return make() if faults is None else faults.wrap_watcher(make(), kind, f"informers/{name}")

        return await system.spawn(build_component_spec(create_informer, name), parent=informers)

    stamps = daemon_info.get("stamps")  # A daemon that started before an upgrade sends none.
    mailboxes = MailboxTransportFactory(system.ref(API_SERVER_PATH, None if stamps else home))

    def client_for(identity: Identity) -> Client:
        transport = mailboxes.create_transport(identity)
        return Client(transport if faults is None else faults.wrap_transport(transport, identity))

    components = ComponentFactory(
        system,
        config,
        home=home,
        client_for=client_for,
        spawn_informer=spawn_informer,
        pki=pki,
        is_daemon=daemon_info["is_daemon"],
        layout=msgspec.convert(daemon_info["layout"], MachineLayout),
    )
    if stamps:
        descriptor, slot = stamps
        await system.spawn(
            _build_server_supervisor(components, home, StampSlot(WatchStamps(descriptor), slot)), name="server"
        )
        await system.spawn(build_events_supervisor(components), name="events")
    if faults is not None:
        await system.spawn(
            build_component_spec(WorkerFaultActor, WORKER_FAULTS_PATH, faults, components.nodes.simulation)
        )
    await system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
    group_degradations = partial(components.group_degradations, is_starting=True)  # The daemon checks the rest.
    await system.spawn(build_component_spec(WorkerReporter, WORKER_REPORTER, group_degradations))
    if components.network.contained is not None:
        components.network.contained.enable_pod_access()
    components.network.hook_process_pods(components.layout.pods)
    if daemon_info["proxy"] and (restorer := components.network_builder.create_restorer_factory(None)):
        await system.spawn(build_component_spec(restorer, "restorer"))
    if daemon_info["kubelets"]:
        await components.nodes.prepare(config.pod_cidr)
    if daemon_info["kubelets"] and config.runtime == "simulated":
        await system.spawn(build_component_spec(NodeKeeper, NODE_KEEPER_PATH, components))
        for spec in build_addon_specs(components, has_kubelets=True):
            await system.spawn(spec)
        if daemon_info.get("resumes"):
            await inherit_pods(Client(mailboxes.create_transport(ADMIN_IDENTITY)), components.nodes.simulation)
    return Worker(components, faults)


def _build_server_supervisor(components: ComponentFactory, home: str, stamp_slot: StampSlot) -> Supervisor:
    system, config, pki = components.system, components.config, components.pki

    def create_api_server() -> Actor:
        return WorkerApiServer(
            system.ref(API_SERVER_PATH, home),
            system.ref(STORE_PATH, home),
            replace(components.server_config, identity=None),
            tokens=pki.tokens if pki else None,
            measure=components.usage_reader,
            recorder=system.ref("server/recorder", home) if config.history else None,
            stamp_slot=stamp_slot,
        )

    spec = child(
        create_api_server, name="apiserver", mailbox=SERVER_MAILBOX, backoff=RESTART_BACKOFF, later=SERVER_LATER
    )
    return build_supervisor(one_for_one, spec)


def member(worker: Worker, part: str) -> Actor:
    """Create the component ``part`` in this worker process, at the request of its proxy in the daemon's process."""
    components, faults = worker
    factory = components.get_factory(part)
    assert factory is not None, "only what the cluster has is placed"
    if part in CONTROLLERS_BY_PART:
        CONTROLLERS_BY_PART[part].import_module()  # When the controller wakes, an upgrade may have replaced its files.
    if faults is None or not part.startswith(KUBELET_PREFIX):
        return factory()
    node = part.removeprefix(KUBELET_PREFIX)
    components.nodes.simulation.set_clock_skew(node, faults.state.clock_skews.get(node, 0.0))
    return faults.wrap_watcher(factory(), f"{node}/pods", f"nodes/{node}")


def simulated_kubelet(worker: Worker, node: str, has_booted: bool, pod_range: str) -> Actor:
    """Create the kubelet of a simulated node. A node that boots has no containers, whatever the pods' statuses say."""
    simulation = worker.components.nodes.simulation
    if pod_range:
        simulation.assigned_ranges[node] = IPv4Network(pod_range)
    kubelet = member(worker, f"{KUBELET_PREFIX}{node}")
    if not has_booted:
        simulation.power_off(node)
    return kubelet
