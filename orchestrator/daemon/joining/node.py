"""The supervision tree of a joined machine: ``ClusterRuntime`` without a control plane.

The components are those of the daemon. Their client sends its requests over HTTPS, all as the node itself.
"""

from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any

from msgspec.structs import replace

from actors import Actor, ChildSpec, Ref, Supervisor, System, one_for_one
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.messages import InformerRequest
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.client.recorder import WARNING, InvolvedObject
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.machine_ranges import build_reached_networks_annotation
from orchestrator.cluster.network.routes import build_router_specs, release_routes
from orchestrator.cluster.placement import KUBELET_PREFIX
from orchestrator.cluster.specs import RESTARTS, build_component_spec, build_supervisor, run_stop_steps
from orchestrator.cluster.tree.branches import build_events_supervisor
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_check import MembershipWatcher, get_node_overrides, update_membership_state
from orchestrator.daemon.joining.membership_file import Membership
from orchestrator.daemon.joining.registration import register_and_await_cidr
from orchestrator.daemon.joining.relay import ApiRelay
from orchestrator.daemon.joining.removal_watcher import NodeRemovalWatcher
from orchestrator.daemon.joining.renewal import CertificateRenewer, NodeCredentials
from orchestrator.daemon.joining.servers import ServerFollower, refresh_addresses
from orchestrator.daemon.restarts import AddressWatcher
from orchestrator.pki import certificates
from orchestrator.pki.inspection import CertificateSpec, is_intact, read_validity
from orchestrator.pki.keyring import KeyEntry
from orchestrator.pki.tls import TransientCertificate, build_renewing_context

REQUEST_SECONDS = 15.0
"""The timeout of API requests. It is shorter than the node's Lease, so a lost server does not block heartbeats."""
NETWORK_COMPONENTS = ("proxy", "dns", "policies", "restorer")


class JoinedNode:
    """The actors of a machine that has joined a cluster.

    ``config`` has the settings for this machine, ``membership`` those of the cluster. ``leave`` is called when somebody
    has deleted the node.
    """

    def __init__(
        self, data_dir: Path, config: ClusterConfig, membership: Membership, leave: Callable[[], None]
    ) -> None:
        self._data_dir = data_dir
        self._config = config
        self._membership = membership
        self._leave = leave
        self._folder = data_dir / membership_file.FOLDER
        self._transport = HttpTransport(
            membership_file.load_node_access(data_dir, membership), timeout_seconds=REQUEST_SECONDS
        )
        self._client = Client(self._transport)
        self.system = System("podium", intensity=RESTARTS, given_up=lambda ref, exit: None)
        self.components: ComponentFactory

    async def __aenter__(self) -> JoinedNode:
        await self.system.__aenter__()
        try:
            await self._start_components()
        except BaseException:
            await self._stop_components(has_start_failed=True)
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._stop_components()

    async def _start_components(self) -> None:
        system, name = self.system, self._membership.name
        await self._check_membership()
        authority = self._load_or_create_ca()
        annotations = {KUBELET_AUTHORITY_ANNOTATION: authority.certificate.decode()}
        annotations |= build_reached_networks_annotation()
        credentials = NodeCredentials(self._data_dir, self._transport, system.clock, annotations)
        self._membership = await register_and_await_cidr(
            self._client, self._data_dir, self._membership, annotations, system.clock
        )
        config = self._config = membership_file.apply_membership(self._config, self._membership)
        informers = await system.spawn(Supervisor(one_for_one, RESTARTS), name="informers")

        async def spawn_informer(make: Callable[[], Actor], actor_name: str) -> Ref[InformerRequest]:
            return await system.spawn(build_component_spec(make, actor_name), parent=informers)

        self.components = ComponentFactory(
            system,
            config,
            home=system.name,
            client_for=lambda identity: self._client,
            spawn_informer=spawn_informer,
            founding_authority=self._membership.cluster.founding_authority or self._membership.cluster.authority,
            is_daemon=True,
            node_overrides={
                "labels": self._membership.labels,
                "taints": tuple(self._membership.taints),
                "annotations": annotations,
                "pod_cidr": self._membership.pod_cidr,
                **get_node_overrides(self._membership.cluster),
            },
        )
        await system.spawn(
            build_supervisor(one_for_one, build_component_spec(lambda: ApiRelay(self._client), "apiserver")),
            name="server",
        )
        await system.spawn(build_events_supervisor(self.components, ("kubelets", "proxy")), name="events")
        if "," in self._membership.cluster.service_cidr and config.service_ipv6 is None:
            text = "Pods have IPv4 addresses only: the node joined before the cluster had IPv6, or its machine has none"
            involved = InvolvedObject("v1", "Node", "", name, uid=name)
            self.components.get_recorder("kubelets").event(involved, WARNING, "NoIPv6Address", text)
        await self.components.prepare_machine(opens_ports=True)
        parts = [part for part in NETWORK_COMPONENTS if self.components.get_factory(part) is not None]
        await system.spawn(build_supervisor(one_for_one, *map(self._build_component_spec, parts)), name="network")
        await system.spawn(
            build_supervisor(one_for_one, self._build_component_spec(f"{KUBELET_PREFIX}{name}", name)), name="nodes"
        )
        await system.spawn(
            build_supervisor(one_for_one, *self._build_kubelet_server_specs(authority, credentials)),
            name="kubelet-ports",
        )
        for spec in build_router_specs(self.components, config, [name], self._membership.server_address):
            await system.spawn(spec)
        renewal = partial(CertificateRenewer, credentials, self._leave)
        await system.spawn(build_component_spec(renewal, "renewal"))
        await system.spawn(
            build_component_spec(partial(NodeRemovalWatcher, self._client, name, self._leave), "presence")
        )

    async def _check_membership(self) -> None:
        """Raise ``JoinError`` if the cluster says that this node must join again."""
        with suppress(OSError):
            self._membership = await update_membership_state(self._data_dir, self._transport) or replace(
                self._membership, refusal=""
            )
        if self._membership.refusal:
            raise JoinError(self._membership.refusal)

    async def follow_addresses(self, restart: Callable[[], None]) -> None:
        """Follow the API servers from now on. ``restart`` is called when the node has to start with new addresses."""
        membership = self._membership
        follower = partial(
            ServerFollower, self.components.informers, self._transport, self._data_dir, membership, restart
        )
        await self.system.spawn(build_component_spec(follower, "servers"))
        watcher = partial(AddressWatcher, membership.address, restart, lambda: refresh_addresses(membership).address)
        await self.system.spawn(build_component_spec(watcher, "address"))
        checker = partial(MembershipWatcher, self._data_dir, self._transport, membership, restart)
        await self.system.spawn(build_component_spec(checker, "membership"))

    async def _stop_components(self, *, has_start_failed: bool = False) -> None:
        components = getattr(self, "components", None)
        if components is None:
            await run_stop_steps(self.system.stop, self._transport.close)
            return
        components.nodes.keep_containers |= has_start_failed
        await run_stop_steps(
            partial(components.nodes.stop_pods, [self.system.ref(f"nodes/{self._membership.name}")]),
            self.system.stop,
            partial(release_routes, components, self._config),
            *components.list_release_steps(),
            self._transport.close,
        )

    def _build_component_spec(self, component: str, name: str = "") -> ChildSpec:
        make = self.components.get_factory(component)
        assert make is not None, "only what the machine has is started"
        return build_component_spec(make, name or component)

    def _load_or_create_ca(self) -> certificates.CertKeyPair:
        """Load or create the CA that signs the kubelet's serving certificate. The Node object publishes this CA."""
        authority = certificates.CertKeyPair.load(self._folder, membership_file.KUBELET_CA_NAME)
        if authority is None or not is_intact(authority):
            authority = certificates.make_ca(datetime.now(UTC), f"kubelet of {self._membership.name}")
        elif read_validity(authority.certificate)[1] < certificates.NO_EXPIRY.timestamp():
            authority = certificates.CertKeyPair(certificates.extend_ca(authority), authority.key)
        else:
            return authority
        authority.save(self._folder, membership_file.KUBELET_CA_NAME)
        return authority

    def _build_kubelet_server_specs(
        self, authority: certificates.CertKeyPair, credentials: NodeCredentials
    ) -> list[ChildSpec]:
        name, issuer = self._membership.name, KeyEntry(authority.key.decode(), authority.certificate.decode())

        def make_tls(node: str, address: str) -> Any:
            spec = CertificateSpec("kubelet", "server", f"system:node:{node}", hosts=(node, address))
            return build_renewing_context(TransientCertificate(spec, lambda: issuer), credentials.get_authorities)

        clients, api = {name: self._client}, self.system.ref("server/apiserver")
        assert self.components.ports is not None
        return list(
            self.components.ports.build_specs(api, lambda node: self.system.ref(f"nodes/{node}"), clients, make_tls)
        )
