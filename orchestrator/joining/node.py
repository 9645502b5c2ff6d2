"""The supervision tree of a joined machine: ``composition.cluster`` without a control plane.

The components are those of the daemon. Their client sends its requests over HTTPS, all as the node itself.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any

from actors import Actor, ChildSpec, Ref, Supervisor, System, child, one_for_one
from orchestrator.apiserver import certs
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.joining import SERVING
from orchestrator.client.messages import InformerRequest
from orchestrator.client.recorder import WARNING, EventWriter, Involved
from orchestrator.composition.cluster import EVENTS_MAILBOX
from orchestrator.composition.components import Components
from orchestrator.composition.kubelet_ports import KubeletPorts
from orchestrator.composition.placement import KUBELET_PREFIX
from orchestrator.composition.routes import release_routes, router
from orchestrator.composition.specs import RESTART_BACKOFF, RESTARTS, group, member_spec
from orchestrator.daemon.config import ClusterConfig
from orchestrator.joining import record
from orchestrator.joining.presence import Presence
from orchestrator.joining.record import Membership
from orchestrator.joining.registration import settled
from orchestrator.joining.relay import ApiRelay
from orchestrator.joining.renewal import Renewal

REQUEST_SECONDS = 15.0
"""The timeout of API requests. It is shorter than the node's Lease, so a lost server does not block heartbeats."""
AUTHORITY = "kubelet-ca"
SERVER = "kubelet"
"""The file names of the CA and of the serving certificate for the kubelet's port."""
NETWORK = ("proxy", "dns", "policies")


class JoinedNode:
    """``config`` has the settings for this machine, ``membership`` those of the cluster.

    ``leave`` is called when somebody has deleted the node.
    """

    def __init__(
        self, data_dir: Path, config: ClusterConfig, membership: Membership, leave: Callable[[], None]
    ) -> None:
        self._data_dir = data_dir
        self._config = config
        self._membership = membership
        self._leave = leave
        self._folder = data_dir / record.FOLDER
        self._transport = HttpTransport(record.access(data_dir, membership), timeout_seconds=REQUEST_SECONDS)
        self._client = Client(self._transport)
        self.system = System("podium", intensity=RESTARTS, given_up=lambda ref, exit: None)
        self._ports = KubeletPorts()
        self.components: Components

    async def __aenter__(self) -> JoinedNode:
        await self.system.__aenter__()
        try:
            await self._start()
        except BaseException:
            await self._stop()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._stop()

    async def _start(self) -> None:
        system, name = self.system, self._membership.name
        authority = self._port_authority()
        annotations = {SERVING: authority.certificate.decode()}
        self._membership = await settled(self._client, self._data_dir, self._membership, annotations, system.clock)
        config = self._config = record.applied(self._config, self._membership)
        informers = await system.spawn(Supervisor(one_for_one, RESTARTS), name="informers")

        async def spawn_informer(make: Callable[[], Actor], called: str) -> Ref[InformerRequest]:
            return await system.spawn(member_spec(make, called), parent=informers)

        self.components = Components(
            system,
            config,
            home=system.name,
            client_for=lambda who: self._client,
            spawn_informer=spawn_informer,
            certificate=self._membership.cluster.authority,
        )
        nodes, network = self.components.nodes, self.components.network
        nodes.describe(
            labels=self._membership.labels,
            taints=tuple(self._membership.taints),
            annotations=annotations,
            pod_cidr=self._membership.pod_cidr,
        )
        await system.spawn(group(one_for_one, member_spec(lambda: ApiRelay(self._client), "apiserver")), name="server")
        await system.spawn(group(one_for_one, *map(self._events, ("kubelets", "proxy"))), name="events")
        if "," in self._membership.cluster.service_cidr and config.service_ipv6 is None:
            text = "Pods have IPv4 addresses only: the node joined before the cluster had IPv6, or its machine has none"
            about = Involved("v1", "Node", "", name, uid=name)
            self.components.recorder("kubelets").event(about, WARNING, "NoIPv6Address", text)
        await network.prepare()
        await nodes.prepare()
        self._ports.prepare({name: self._membership.address})
        self.components.kubelet_ports = self._ports.numbers
        network.pod_interfaces = nodes.runtime != "process" or not nodes.pod_network.shared
        parts = [part for part in NETWORK if self.components.maker(part) is not None]
        await system.spawn(group(one_for_one, *map(self._part, parts)), name="network")
        await system.spawn(group(one_for_one, self._part(f"{KUBELET_PREFIX}{name}", name)), name="nodes")
        await system.spawn(group(one_for_one, *self._port_specs(authority)), name="kubelet-ports")
        for spec in router(self.components, config, [name], self._membership.server_address):
            await system.spawn(spec)
        renewal = partial(Renewal, self._client, self._transport, self._folder, name)
        await system.spawn(member_spec(renewal, "renewal"))
        await system.spawn(member_spec(partial(Presence, self._client, name, self._leave), "presence"))

    async def _stop(self) -> None:
        made = getattr(self, "components", None)
        if made is not None:
            await made.nodes.stop_pods([self.system.ref(f"nodes/{self._membership.name}")])
        await self.system.stop()
        self._ports.release()
        if made is not None:
            await release_routes(made, self._config)
            await made.network.release(keep=made.nodes.keep_containers)
            await made.nodes.release()
        await self._transport.close()

    def _part(self, part: str, name: str = "") -> ChildSpec:
        make = self.components.maker(part)
        assert make is not None, "only what the machine has is started"
        return member_spec(make, name or part)

    def _events(self, name: str) -> ChildSpec:
        source = {"kubelets": "kubelet", "proxy": "kube-proxy"}[name]
        make = partial(EventWriter, self._client, source)
        return child(make, name=name, mailbox=EVENTS_MAILBOX, backoff=RESTART_BACKOFF)

    def _port_authority(self) -> certs.Pair:
        """Load or create the CA that signs the kubelet's serving certificate. The Node object publishes this CA."""
        found = certs.Pair.load(self._folder, AUTHORITY)
        if found is None:
            found = certs.make_ca(datetime.now(UTC), f"kubelet of {self._membership.name}")
            found.save(self._folder, AUTHORITY)
        return found

    def _port_specs(self, authority: certs.Pair) -> list[ChildSpec]:
        name, cluster = self._membership.name, self._membership.cluster.authority.encode()

        def make_tls(node: str, address: str) -> Any:
            serving = certs.make_serving(authority, datetime.now(UTC), [node, address], f"system:node:{node}")
            return certs.server_context(serving, certs.Pair(cluster, b""), self._folder, SERVER)

        clients, api = {name: self._client}, self.system.ref("server/apiserver")
        return list(self._ports.specs(api, lambda node: self.system.ref(f"nodes/{node}"), clients, make_tls))
