"""Sets up a worker process, whose components use the API server of the daemon's process."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from actors import Actor, Ref, Supervisor, System, one_for_one
from orchestrator.apiserver.certs import Pair
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity
from orchestrator.composition.components import Components
from orchestrator.composition.mailboxes import Mailboxes
from orchestrator.composition.specs import RESTARTS, member_spec
from orchestrator.daemon.config import ClusterConfig, settings
from orchestrator.daemon.process import plain_logs, tune
from orchestrator.memory.housekeeper import Housekeeper


async def set_up(system: System, home: str, document: dict[str, Any], facts: dict[str, Any]) -> Components:
    """Prepare this process for components.

    ``document`` has the settings; ``facts`` has the values that only the daemon knows.
    """
    plain_logs()
    tune()
    config = ClusterConfig(**{**settings(document), "kernel": facts["kernel"]})
    tls, ca, front_proxy = None, None, None
    if facts["url"] and facts["door"]:
        from orchestrator.composition.pki import prepare

        keys = prepare(config, facts["url"], system.clock.time())
        tls, front_proxy = keys.tls, keys.front_proxy
    if facts["certificate"] and config.data_dir is not None:
        ca = Pair.load(config.data_dir / "pki", "ca")
    informers = await system.spawn(Supervisor(one_for_one, RESTARTS), name="informers")

    async def spawn_informer(make: Callable[[], Informer], name: str) -> Ref[InformerRequest]:
        return await system.spawn(member_spec(make, name), parent=informers)

    mailboxes = Mailboxes(system.ref("server/apiserver", home))

    def client_for(identity: Identity) -> Client:
        return Client(mailboxes.transport(identity))

    components = Components(
        system,
        config,
        home=home,
        client_for=client_for,
        spawn_informer=spawn_informer,
        certificate=facts["certificate"],
        authority=ca,
        tls=tls,
        front_proxy=front_proxy,
    )
    await system.spawn(member_spec(Housekeeper, "housekeeper"))
    components.kubelet_ports = facts["ports"]
    components.network.assume(
        facts["reachable"], facts["node_network"], facts["pod_interfaces"], facts["node_ipv6_network"]
    )
    if facts["kubelets"]:
        await components.nodes.prepare()
    return components


def member(components: Components, part: str) -> Actor:
    """Create the component ``part`` in this worker process, at the request of its proxy in the daemon's process."""
    make = components.maker(part)
    assert make is not None, "only what the cluster has is placed"
    return make()
