"""Sets up a worker process, whose components use the API server of the daemon's process."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from actors import Actor, Ref, Supervisor, System, one_for_one
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.mailboxes import MailboxTransportFactory
from orchestrator.cluster.renewal import KeyRenewer
from orchestrator.cluster.specs import RESTARTS, build_component_spec
from orchestrator.cluster.status_report import WORKER_REPORTER, WorkerReporter
from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper
from orchestrator.daemon.process import configure_logging, tune_process


async def set_up(system: System, home: str, document: dict[str, Any], daemon_info: dict[str, Any]) -> ComponentFactory:
    """Prepare this process for components.

    ``document`` has the settings; ``daemon_info`` has the values that only the daemon knows.
    """
    configure_logging(Path(document["dataDir"]) if "dataDir" in document else None)
    tune_process()
    config = ClusterConfig(**{**settings(document), "kernel": daemon_info["kernel"]})
    pki = None
    if daemon_info["url"] and config.data_dir is not None:
        pki = load_or_create_pki(config, daemon_info["url"], time.time())
        await system.spawn(build_component_spec(partial(KeyRenewer, config, pki), "certificates"))
    informers = await system.spawn(Supervisor(one_for_one, RESTARTS), name="informers")

    async def spawn_informer(make: Callable[[], Informer], name: str) -> Ref[InformerRequest]:
        return await system.spawn(build_component_spec(make, name), parent=informers)

    mailboxes = MailboxTransportFactory(system.ref("server/apiserver", home))

    def client_for(identity: Identity) -> Client:
        return Client(mailboxes.create_transport(identity))

    components = ComponentFactory(
        system,
        config,
        home=home,
        client_for=client_for,
        spawn_informer=spawn_informer,
        pki=pki,
    )
    await system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
    group_degradations = partial(components.group_degradations, is_starting=True)  # The daemon checks the rest.
    await system.spawn(build_component_spec(WorkerReporter, WORKER_REPORTER, group_degradations))
    components.is_daemon = daemon_info["is_daemon"]
    components.kubelet_ports = daemon_info["ports"]
    components.network.adopt_settings(
        daemon_info["reachable"],
        daemon_info["node_network"],
        daemon_info["pod_interfaces"],
        daemon_info["node_ipv6_network"],
    )
    components.network.pod_ranges = daemon_info["pod_ranges"]
    if daemon_info["proxy"] and (restorer := components.network.create_restorer_factory(None)):
        await system.spawn(build_component_spec(restorer, "restorer"))
    if daemon_info["kubelets"]:
        await components.nodes.prepare()
    return components


def member(components: ComponentFactory, part: str) -> Actor:
    """Create the component ``part`` in this worker process, at the request of its proxy in the daemon's process."""
    factory = components.get_factory(part)
    assert factory is not None, "only what the cluster has is placed"
    return factory()
