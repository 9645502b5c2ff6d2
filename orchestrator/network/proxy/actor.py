"""The proxy actor: watches Services and EndpointSlices, and has the dataplane open the service ports that they need.

A service port is an address and port of a Service, with the endpoints behind it. The desired service ports are the
actor's only state. Every start of the actor creates a new dataplane. A sync visits only its *scope*: the frontends and
addresses that a change affects. The first sync and the retries have no scope, and visit everything.
"""

import random
from collections.abc import Callable, Collection, Coroutine, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from ipaddress import IPv4Network
from itertools import chain
from typing import TYPE_CHECKING, Any, assert_never

from actors import Actor, Ask, Clock, Exit, Tell
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.boundary import ObjectBoundary
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, NETWORKPOLICIES, NODES, PODS, SERVICES
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import WARNING, EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.reporters import PROXY_START, report_start
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.changes import select_entries
from orchestrator.network.partial_update import PartialUpdater, UpdateTarget
from orchestrator.network.proxy.addresses import (
    LoopbackAddresses,
    ServiceAddresses,
)
from orchestrator.network.proxy.candidates import describe_invalid_ports
from orchestrator.network.proxy.dataplane import Dataplane, DataplaneStatistics
from orchestrator.network.proxy.entry_rules import PlanScope
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.health import HealthCheckServer
from orchestrator.network.proxy.listen_failures import (
    ListenFailureRecorder,
    report_blocked_ports,
)
from orchestrator.network.proxy.local_addresses import LocalAddresses
from orchestrator.network.proxy.plan import DataplanePlan, plan_dataplane
from orchestrator.network.proxy.policy.pod import TERMINAL_PHASES
from orchestrator.network.proxy.precedence import PortIndex, merge_service_ports
from orchestrator.network.proxy.service_ports import (
    FORWARDED_PROTOCOLS,
    SERVICE_LABEL,
    Frontend,
    ServicePort,
    build_dns_ports,
)
from orchestrator.network.proxy.service_table import ServiceTable
from orchestrator.network.proxy.status import ProxyStatusServer, StatusPorts
from orchestrator.network.proxy.topology import ProxyLocation

if TYPE_CHECKING:
    from orchestrator.network.proxy.forwarding import KernelForwarding
    from orchestrator.network.router.services import RouterForwarding
    from orchestrator.network.routes.sockets import ContainerSockets

RETRY_SECONDS = 5.0
"""Delay before service ports that could not be opened, because the port is in use, are tried again."""
SERVICE_RULES = BackgroundWork(
    "service-rules",
    "the kernel does not forward new Services, and while a NetworkPolicy exists only this machine reaches them",
    "check that `nft list ruleset` works, and that the kernel has the modules of nftables and br_netfilter",
)
HEALTH_CHECKS = BackgroundWork(
    "service-health-checks",
    "load balancers get no answer to their health checks",
    "stop the program that uses the port, or recreate the Service with another healthCheckNodePort",
)
BY_SERVICE = "service"
ZONE_LABEL = "topology.kubernetes.io/zone"

log = Log(name="orchestrator.proxy")

DataplaneFactory = Callable[[random.Random, Clock], Dataplane]
PortsByService = Mapping[str, Mapping[Frontend, ServicePort]]
AddressWatch = Callable[[Callable[[object], object]], Coroutine[Any, Any, None]]
"""Calls its argument whenever the machine's addresses change."""


class RetryListeners(Tell, wire_name="orchestrator.proxy.actor.Retry"):
    """Try again to open the service ports that failed."""


class ReopenListeners(Tell, wire_name="orchestrator.proxy.actor.Reopen"):
    """The network container has started: open new listeners, because those in the previous one receive nothing."""


class FollowAddresses(Tell, wire_name="orchestrator.proxy.actor.FollowAddresses"):
    """The machine has other addresses, so another set of frontends and endpoints belongs to the machine."""


class GetProxyStatistics(Ask[DataplaneStatistics], wire_name="orchestrator.proxy.actor.ProxyStatus"):
    """Ask for the statistics of the dataplane."""


@dataclass(slots=True)
class SyncScope:
    """What one sync visits. Its steps widen the scope as they find what the change affects."""

    addresses: set[str]
    frontends: Collection[Frontend] | None = None
    """None stands for all frontends."""


class ServiceProxy(Actor):
    """The actor that keeps the listeners and DNAT rules of all Services up to date.

    There is one per node, or one per daemon if its nodes share the machine's network.
    """

    def __init__(
        self,
        informers: Informers,
        recorder: EventRecorder,
        location: ProxyLocation,
        make_dataplane: DataplaneFactory,
        forwarding: KernelForwarding | RouterForwarding | None = None,
        addresses: ServiceAddresses | None = None,
        pool: Sequence[IPv4Network] = (),
        sockets: ContainerSockets | None = None,
        status_ports: StatusPorts | None = None,
        watch_addresses: AddressWatch | None = None,
    ) -> None:
        """Without ``forwarding``, each service port gets a listener.

        ``addresses`` makes the ClusterIPs reachable, and also load balancer addresses
        from ``pool``, for which this machine then answers in its network. ``sockets`` provides the dataplane's
        listening sockets in the network container. Without ``status_ports``, the proxy does not serve its status.
        """
        self._status_ports = status_ports
        self._watch_addresses = watch_addresses
        self._status: ProxyStatusServer | None = None
        self._sockets = sockets
        self._informers = informers
        self._recorder = recorder
        self._location = location
        self._make_dataplane = make_dataplane
        self._forwarding = forwarding
        self._dns_ports = build_dns_ports(location)
        self._addresses = addresses or LoopbackAddresses()
        self._table = ServiceTable(location, self._addresses.cidr, has_dnat=forwarding is not None)
        self._pool = pool
        self._reported_hiding: set[str] = set()
        """The Services that have got an Event because their load balancer hides the addresses of clients."""
        self._reported_refusals: set[tuple[str, str]] = set()
        """Each Service and external address for which an Event has said that the address belongs to another Service."""
        self._port_index = PortIndex()
        self._refused_frontends: list[Frontend] = []
        self._failed_frontends: list[Frontend] = []
        self._guards_policies = False
        self._last_rules_error = ""
        """The last error from installing the DNAT rules, kept so that it is logged only once."""
        self._health_server: HealthCheckServer | None = None
        self._has_synced = False
        self._retrying = False
        self._pods: Cache | None = None
        """The pod cache. Pods are watched only once a Service's endpoints depend on the client's node."""
        self._policies: Cache | None = None
        self._nodes: Cache | None = None
        self._dataplane: Dataplane
        self._services: Cache
        self._slices: Cache

    async def start(self) -> None:
        report_start(self._recorder, PROXY_START)
        self._dataplane = self._make_dataplane(self.context.random, self.context.clock)
        self._local = LocalAddresses(self._table, self._addresses, self._pool, self.context.clock, self._schedule_retry)
        self._boundary = ObjectBoundary(self.context, self._recorder, "the proxy", self._retry_service)
        self._rules = PartialUpdater[Mapping[Frontend, ServicePort]](
            UpdateTarget(self._install_rules, self._check_rules, self._describe_service), self._boundary
        )
        if self._status_ports is not None:
            self._status = ProxyStatusServer(self._status_ports, self._location, self._informers, self.context.clock)
            await self._status.open()
        self._slices = await self._informers.cache(ENDPOINTSLICES, {BY_SERVICE: _owning_service_key})
        ref = self.context.ref
        self._services = await self._informers.subscribe(SERVICES, ref, _service_keys)
        self._failure_recorder = ListenFailureRecorder(self._services, self._recorder, self.context.clock)
        await self._informers.subscribe(ENDPOINTSLICES, ref, _slice_keys)
        if self._forwarding is not None:
            self._policies = await self._informers.subscribe(NETWORKPOLICIES, ref, _policy_keys, "policies")
        if self._sockets is not None:
            self.context.task(
                self._sockets.watch_restarts(lambda: self.context.send_after(0, ReopenListeners())), "network container"
            )
        if self._watch_addresses is not None and self._forwarding is not None:
            watch = self._watch_addresses(lambda _: self.context.send_after(0, FollowAddresses()))
            self.context.task(watch, "addresses")

    async def receive(
        self, message: Enqueue | RetryListeners | ReopenListeners | FollowAddresses | GetProxyStatistics
    ) -> Any:
        match message:
            case Enqueue(kind=NETWORKPOLICIES.label) if not self._has_synced:
                pass  # The Services may not be known yet.
            case Enqueue():
                # The first rules replace those of the previous daemon, so they must cover all Services.
                keys = message.keys if self._has_synced else [view.key for view in self._services.list()]
                changed, self._has_synced = keys if self._has_synced else None, True
                cluster_ips = [address for key in keys for address in await self._read_service(key)]
                await self._sync_dataplane(changed, cluster_ips)
            case RetryListeners():
                self._retrying = False
                await self._sync_dataplane()
                self._record_hidden_clients()  # Not earlier, because the routes to other machines follow the start.
            case ReopenListeners():
                if self._forwarding is not None:
                    self._forwarding.follow_container()
                if self._sockets is not None and self._has_synced:
                    stale_frontends = (
                        frontend
                        for frontend in self._dataplane.list_open_ports()
                        if self._sockets.owns_address(frontend.address)
                    )
                    await self._dataplane.apply(DataplanePlan(close=tuple(stale_frontends)))
                    await self._sync_dataplane()
            case FollowAddresses():
                if self._has_synced:
                    await self._sync_dataplane()
            case GetProxyStatistics():
                return self._dataplane.get_statistics()
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        async with AsyncExitStack() as cleanup:
            for server in (self._status, self._health_server, self._dataplane):
                if server is not None:
                    cleanup.push_async_callback(server.close)
            if self._forwarding is not None:
                self._forwarding.close()

    def _retry_service(self, key: str) -> None:
        self._rules.allow_retry(key)
        self.context.ref.tell_nowait(Enqueue(SERVICES.label, [key], [[]], 0))

    def _describe_service(self, key: str) -> InvolvedObject | None:
        view = self._services.get_key(key)
        return None if view is None else build_involved_object(SERVICES, view)

    async def _read_service(self, key: str) -> set[str]:
        """Update the Service in the table. Returns the ClusterIPs that the change may affect."""
        service = self._services.get_key(key)
        if service is None:
            self._boundary.forget(key)
            return self._table.forget_service(key)
        about = build_involved_object(SERVICES, service)
        with self._boundary.guard(key, about):
            slices = [view.object for view in self._slices.by_index(BY_SERVICE, key)]
            for text in describe_invalid_ports(slices):
                self._recorder.event(about, WARNING, "InvalidEndpointPort", text, action="Forwarding")
            return self._table.put_service(key, service.object, slices, await self._read_node_zones(slices))
        return set()  # The boundary has contained an exception.

    async def _read_node_zones(self, slices: Iterable[Object]) -> dict[str, str]:
        """The zone of each node of this machine; empty unless some endpoint has ``forZones`` hints."""
        endpoints = (endpoint for endpoint_slice in slices for endpoint in endpoint_slice.get("endpoints") or ())
        if not any((endpoint.get("hints") or {}).get("forZones") for endpoint in endpoints):
            return {}
        if self._nodes is None:
            self._nodes = await self._informers.subscribe(NODES, self.context.ref, self._keys_for_node, "nodes")
        views = map(self._nodes.get_key, (self._location.node, *dict(self._location.nodes)))
        return {view.name: view.labels.get(ZONE_LABEL, "") for view in views if view is not None}

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """All Services, if the zone of one of this machine's nodes has changed."""
        before, after = (view.labels.get(ZONE_LABEL) if view is not None else None for view in (old, new))
        if before == after or (node := new or old) is None:
            return ()
        return self._services.keys() if node.name in (self._location.node, *dict(self._location.nodes)) else ()

    async def _sync_dataplane(
        self, keys: Collection[str] | None = None, changed_cluster_ips: Iterable[str] = ()
    ) -> None:
        """``keys`` are the Services that have changed; None stands for all Services."""
        if self._status is not None:
            self._status.begin_sync()
        scope = SyncScope(self._local.update_addresses(set(changed_cluster_ips)))
        if self._forwarding is None:
            desired = self._merge_changed_ports(select_entries(self._table.desired_ports, keys), keys, scope)
        else:
            desired = await self._sync_dnat_rules(self._forwarding, keys, scope)
        await self._sync_health_checks()
        await self._local.route_addresses()
        forwarded = {
            frontend: service_port
            for frontend, service_port in desired.items()
            if frontend.protocol in FORWARDED_PROTOCOLS
            and (frontend.address, frontend.port) != self._location.dns_listener
        }
        open_ports = select_entries(self._dataplane.list_open_ports(), scope.frontends)
        await self._apply_plan(plan_dataplane(forwarded, open_ports))
        if self._status is not None:
            has_rules = self._forwarding is not None and self._forwarding.is_active
            self._status.finish_sync(uses_nftables=has_rules and not self._last_rules_error)

    async def _apply_plan(self, change: DataplanePlan) -> None:
        failures = await self._dataplane.apply(change) if change else []
        self._failed_frontends = [failure.service_port.frontend for failure in failures]
        failures += self._forwarding.list_failures() if self._forwarding else ()
        self._failure_recorder.record_failures(failures)
        if failures:
            self._schedule_retry()
        report_blocked_ports(failures)

    def _record_hidden_clients(self) -> None:
        text = "pods do not see the addresses of clients, because none runs in the network of the load balancer"
        for key in self._local.hiding_services - self._reported_hiding:
            if (view := self._services.get_key(key)) is not None:
                involved = build_involved_object(SERVICES, view)
                self._recorder.event(involved, WARNING, "ClientAddressHidden", text, action="Forwarding")
        self._reported_hiding = self._local.hiding_services

    async def _sync_health_checks(self) -> None:
        if self._health_server is None:
            if not self._table.health_checks:
                return
            self._health_server = HealthCheckServer()
        desired = {
            site: check
            for service_checks in self._table.health_checks.values()
            for site, check in service_checks.items()
        }
        if failures := await self._health_server.set_checks(desired):
            (address, port), reason = min(failures.items())
            HEALTH_CHECKS.report_failure(f"{desired[address, port].service}, port {port} of {address}: {reason}")
            self._schedule_retry()
        else:
            HEALTH_CHECKS.report_success()

    def _merge_changed_ports(
        self, ports: PortsByService, keys: Collection[str] | None, scope: SyncScope
    ) -> dict[Frontend, ServicePort]:
        """Set the scope for a change of the Services with ``keys``. Returns the service ports in the scope."""
        frontends = self._port_index.replace_ports(ports, keys)
        frontends += self._port_index.list_frontends(scope.addresses)
        frontends += (*self._dns_ports, *self._refused_frontends, *self._failed_frontends)
        frontends += self._forwarding.list_recurring_frontends() if self._forwarding else ()
        scope.frontends = None if keys is None else dict.fromkeys(frontends)
        return self._merge_ports(self._port_index.list_ports(scope.frontends))

    def _merge_ports(self, ports: Iterable[ServicePort]) -> dict[Frontend, ServicePort]:
        """Choose one port for each frontend. The outdated ports of a suspended Service yield to those of others.

        The name decides between equal claims, because a restart does not repeat the order of the changes.
        """
        ordered = sorted(ports, key=lambda port: (port.service not in self._boundary.suspended, port.service))
        merged = merge_service_ports(
            chain(self._dns_ports.values(), ordered), self._table.cluster_ips.values, self._table.balancer_ports
        )
        self._refused_frontends = [port.frontend for port in merged.refused]
        refusals = {(port.service, port.frontend.address) for port in merged.refused}
        for key, address in refusals - self._reported_refusals:
            if (about := self._describe_service(key)) is not None:
                text = f"the external address {address} is not served, because it is assigned to another Service"
                self._recorder.event(about, WARNING, "ExternalAddressInUse", text, action="Forwarding")
        self._reported_refusals = refusals
        return merged.served

    async def _sync_dnat_rules(
        self, forwarding: KernelForwarding | RouterForwarding, keys: Collection[str] | None, scope: SyncScope
    ) -> dict[Frontend, ServicePort]:
        """Have the kernel forward the traffic where it can. Returns the service ports for the listeners."""
        scope.addresses |= forwarding.begin_sync(self._local.addresses, self._dataplane.list_open_ports())
        try:
            await self._rules.update(self._table.desired_ports, keys, scope)
        except RulesError as error:
            if self._last_rules_error != str(error):
                self._last_rules_error = str(error)
                log.error("the kernel refuses the rules of Services", reason=self._last_rules_error)
            SERVICE_RULES.report_failure(error)
            desired = await forwarding.fall_back(self._merge_changed_ports(self._table.desired_ports, None, scope))
        else:
            self._last_rules_error = ""
            SERVICE_RULES.report_success()
            if self._guards_policies != self._may_have_policies():
                scope.frontends = None
            desired = forwarding.list_sockets(scope.frontends)
        if self._last_rules_error or forwarding.needs_retry:
            self._schedule_retry()
        self._guards_policies = self._may_have_policies()
        if not self._guards_policies:
            return desired
        dns_endpoints = {port.endpoints for port in self._dns_ports.values()}
        return {
            frontend: replace(
                port, guards_policies=port.endpoints not in dns_endpoints and forwarding.may_bypass_policies(port)
            )
            for frontend, port in desired.items()
        }

    def _may_have_policies(self) -> bool:
        return self._policies is not None and (not self._policies.synced or len(self._policies) > 0)

    async def _install_rules(self, ports: PortsByService, keys: Collection[str] | None, scope: SyncScope) -> None:
        assert self._forwarding is not None
        merged = self._merge_changed_ports(ports, keys, scope)
        plan_scope = None if scope.frontends is None else PlanScope(scope.frontends, scope.addresses)
        await self._forwarding.install_rules(merged, await self._list_pod_ips_by_node(merged.values()), plan_scope)

    async def _check_rules(self, ports: PortsByService) -> None:
        assert self._forwarding is not None
        merged = self._merge_ports(port for service_ports in ports.values() for port in service_ports.values())
        await self._forwarding.check_rules(merged, await self._list_pod_ips_by_node(merged.values()))

    async def _list_pod_ips_by_node(self, service_ports: Iterable[ServicePort]) -> dict[str, list[str]]:
        """The pod addresses on each node; empty unless some Service's endpoints depend on the client's node."""
        if not any(service_port.endpoints_by_node for service_port in service_ports):
            return {}
        if self._pods is None:
            self._pods = await self._informers.subscribe(PODS, self.context.ref, _pod_keys, "pods")
        ips_by_node: dict[str, list[str]] = {}
        for view in self._pods.list():
            if addresses := _list_pod_addresses(view):
                ips_by_node.setdefault(view.spec.get("nodeName", ""), []).extend(addresses)
        return ips_by_node

    def _schedule_retry(self) -> None:
        if not self._retrying:
            self._retrying = True
            self.context.send_after(RETRY_SECONDS, RetryListeners())


def _owning_service_key(view: View) -> Iterable[str]:
    name = view.labels.get(SERVICE_LABEL)
    return (f"{view.namespace}/{name}",) if name else ()


def _service_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()


def _slice_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The keys of the Services that own an EndpointSlice before and after a change."""
    return dict.fromkeys(key for view in (old, new) if view is not None for key in _owning_service_key(view))


def _policy_keys(old: View | None, new: View | None) -> Iterable[str]:
    """One shared work queue key if a NetworkPolicy was created or deleted, which affects the listeners."""
    return ("",) if old is None or new is None else ()


def _list_pod_addresses(pod: View) -> list[str]:
    """The addresses from which a pod sends. A finished pod has none, because another pod may get its addresses."""
    status = pod.status
    if not status.get("podIP") or pod.spec.get("hostNetwork") or status.get("phase") in TERMINAL_PHASES:
        return []
    return [pod_ip["ip"] for pod_ip in status.get("podIPs") or [{"ip": status["podIP"]}]]


def _pod_keys(old: View | None, new: View | None) -> Iterable[str]:
    """One shared work queue key if a pod's node or address changed, which affects the kernel rules but no Service."""
    placements = [view and (view.spec.get("nodeName"), _list_pod_addresses(view)) for view in (old, new)]
    return () if placements[0] == placements[1] else ("",)
