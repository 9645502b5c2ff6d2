"""The proxy actor: watches Services and EndpointSlices, and has the dataplane open the service ports that they need.

A service port is an address and port of a Service, with the endpoints behind it. The desired service ports are the
actor's only state. Every start of the actor creates a new dataplane. A sync visits only its *scope*: the frontends and
addresses that a change affects. The first sync and the retries have no scope, and visit everything.
"""

from __future__ import annotations

import errno
import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from ipaddress import IPv4Address, IPv4Network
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
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.changes import Relation, select_entries
from orchestrator.network.partial_update import PartialUpdater, UpdateTarget
from orchestrator.network.proxy.addresses import (
    LoopbackAddresses,
    ServiceAddresses,
    is_outside_range,
    list_fixed_addresses,
)
from orchestrator.network.proxy.balancer_addresses import BalancerRole, choose_balancer_role
from orchestrator.network.proxy.candidates import describe_invalid_ports
from orchestrator.network.proxy.dataplane import Dataplane, DataplaneStatistics, ListenFailure
from orchestrator.network.proxy.entry_rules import PlanScope
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.health import HealthCheck, HealthCheckServer, ListenAddress, build_health_checks
from orchestrator.network.proxy.listen_failures import (
    choose_remedy,
    describe_failure,
    describe_frontend,
    report_blocked_ports,
)
from orchestrator.network.proxy.nftables.bridges import find_interface, read_routes
from orchestrator.network.proxy.plan import DataplanePlan, plan_dataplane
from orchestrator.network.proxy.policy.pod import TERMINAL_PHASES
from orchestrator.network.proxy.precedence import PortIndex, merge_service_ports
from orchestrator.network.proxy.service_ports import (
    FORWARDED_PROTOCOLS,
    HEADLESS,
    SERVICE_LABEL,
    Frontend,
    ProxyLocation,
    ServicePort,
    build_dns_ports,
    build_service_ports,
    list_own_balancer_addresses,
    supports_dnat,
)
from orchestrator.network.proxy.source_ranges import load_balancer_addresses
from orchestrator.network.proxy.status import ProxyStatusServer, StatusPorts

if TYPE_CHECKING:
    from orchestrator.network.proxy.forwarding import KernelForwarding
    from orchestrator.network.routes.sockets import ContainerSockets

RETRY_SECONDS = 5.0
"""Delay before service ports that could not be opened, because the port is in use, are tried again."""
REPEAT_EVENT_SECONDS = 300.0
"""How often the Event about a closed port is repeated. It would expire otherwise, and ``podium why`` relies on it."""
ROUTE_WAIT_SECONDS = 15.0
"""How long a missing route to a pod may take to appear, after a start or after another program has removed it."""
SERVICE_RULES = BackgroundWork(
    "service-rules",
    "the kernel does not forward new Services, and while a NetworkPolicy exists only this machine reaches them",
    "check that `nft list ruleset` works, and that the kernel has the modules of nftables and br_netfilter",
)
SERVICE_ROUTES = BackgroundWork(
    "service-routes",
    "this machine does not answer at the addresses of some Services",
    "give the daemon the capability CAP_NET_ADMIN",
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


class RetryListeners(Tell, wire_name="orchestrator.proxy.actor.Retry"):
    """Try again to open the service ports that failed."""


class ReopenListeners(Tell, wire_name="orchestrator.proxy.actor.Reopen"):
    """The network container has started: open new listeners, because those in the previous one receive nothing."""


class GetProxyStatistics(Ask[DataplaneStatistics], wire_name="orchestrator.proxy.actor.ProxyStatus"):
    """Ask for the statistics of the dataplane."""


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
        forwarding: KernelForwarding | None = None,
        addresses: ServiceAddresses | None = None,
        pool: Sequence[IPv4Network] = (),
        sockets: ContainerSockets | None = None,
        status_ports: StatusPorts | None = None,
    ) -> None:
        """Without ``forwarding``, each service port gets a listener.

        ``addresses`` makes the ClusterIPs reachable, and also load balancer addresses
        from ``pool``, for which this machine then answers in its network. ``sockets`` provides the dataplane's
        listening sockets in the network container. Without ``status_ports``, the proxy does not serve its status.
        """
        self._status_ports = status_ports
        self._status: ProxyStatusServer | None = None
        self._sockets = sockets
        self._informers = informers
        self._recorder = recorder
        self._location = location
        self._make_dataplane = make_dataplane
        self._forwarding = forwarding
        self._dns_ports = build_dns_ports(location)
        self._addresses = addresses or LoopbackAddresses()
        self._dual_stack = "," in self._addresses.cidr
        self._pool = pool
        self._cluster_ips = Relation[str, str]()
        """The ClusterIPs of each Service that this machine makes local."""
        self._balancer_ports: dict[str, dict[str, list[ServicePort]]] = {}
        """For each Service, the service ports at each address that Podium's load balancer has given to it."""
        self._reported_hiding: set[str] = set()
        """The Services that have got an Event because their load balancer hides the addresses of clients."""
        self._hiding: set[str] = set()
        self._reported_refusals: set[tuple[str, str]] = set()
        """Each Service and external address for which an Event has said that the address belongs to another Service."""
        self._route_deadlines: dict[str, float] = {}
        """When this machine stops waiting for routes and takes the address, by address of a load balancer."""
        self._fixed_addresses = list_fixed_addresses(self._addresses.cidr)
        self._balancer_addresses: set[str] = set()
        self._local_addresses = set(self._fixed_addresses)
        """The ClusterIPs, the chosen addresses of load balancers, and the fixed addresses."""
        self._changed_addresses: set[str] = set()
        self._routed_addresses: set[str] = set()
        self._has_outdated_routes = False
        self._port_index = PortIndex()
        self._scope: Collection[Frontend] | None = None
        """The frontends of the current sync."""
        self._refused_frontends: list[Frontend] = []
        self._failed_frontends: list[Frontend] = []
        self._guards_policies = False
        self._last_rules_error = ""
        """The last error from installing the DNAT rules, kept so that it is logged only once."""
        self._desired_ports: dict[str, dict[Frontend, ServicePort]] = {}
        """The service ports that each Service needs, by ``namespace/name``."""
        self._health_checks: dict[str, dict[ListenAddress, HealthCheck]] = {}
        """The ``healthCheckNodePort`` checks that each Service needs, by ``namespace/name``."""
        self._health_server: HealthCheckServer | None = None
        self._has_synced = False
        self._retrying = False
        self._reported_failures: dict[Frontend, tuple[ListenFailure, float]] = {}
        """The failures for which an Event was recorded, and when, so that not every retry records it again."""
        self._pods: Cache | None = None
        """The pod cache. Pods are watched only once a Service's endpoints depend on the client's node."""
        self._policies: Cache | None = None
        self._nodes: Cache | None = None
        self._dataplane: Dataplane
        self._services: Cache
        self._slices: Cache

    async def start(self) -> None:
        self._dataplane = self._make_dataplane(self.context.random, self.context.clock)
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
        await self._informers.subscribe(ENDPOINTSLICES, ref, _slice_keys)
        if self._forwarding is not None:
            self._policies = await self._informers.subscribe(NETWORKPOLICIES, ref, _policy_keys, "policies")
        if self._sockets is not None:
            self.context.task(
                self._sockets.watch_restarts(lambda: self.context.send_after(0, ReopenListeners())), "network container"
            )

    async def receive(self, message: Enqueue | RetryListeners | ReopenListeners | GetProxyStatistics) -> Any:
        match message:
            case Enqueue(kind=NETWORKPOLICIES.label) if not self._has_synced:
                pass  # The Services may not be known yet.
            case Enqueue():
                # The first rules replace those of the previous daemon, so they must cover all Services.
                keys = message.keys if self._has_synced else [view.key for view in self._services.list()]
                changed, self._has_synced = keys if self._has_synced else None, True
                for key in keys:
                    await self._update_service_ports(key)
                await self._sync_dataplane(changed)
            case RetryListeners():
                self._retrying = False
                await self._sync_dataplane()
                self._record_hidden_clients()  # Not earlier, because the routes to other machines follow the start.
            case ReopenListeners():
                if self._sockets is not None:
                    stale_frontends = (
                        frontend
                        for frontend in self._dataplane.list_open_ports()
                        if self._sockets.owns_address(frontend.address)
                    )
                    await self._dataplane.apply(DataplanePlan(close=tuple(stale_frontends)))
                    await self._sync_dataplane()
            case GetProxyStatistics():
                return self._dataplane.get_statistics()
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        if self._forwarding is not None:
            self._forwarding.close()
        await self._dataplane.close()
        if self._health_server is not None:
            await self._health_server.close()
        if self._status is not None:
            await self._status.close()

    def _retry_service(self, key: str) -> None:
        self._rules.allow_retry(key)
        self.context.ref.tell_nowait(Enqueue(SERVICES.label, [key], [[]], 0))

    def _describe_service(self, key: str) -> InvolvedObject | None:
        view = self._services.get_key(key)
        return None if view is None else build_involved_object(SERVICES, view)

    async def _update_service_ports(self, key: str) -> None:
        service = self._services.get_key(key)
        if service is None:
            self._forget_service(key)
            self._boundary.forget(key)
            return
        about = build_involved_object(SERVICES, service)
        with self._boundary.guard(key, about):
            await self._read_service(key, service.object, about)

    def _forget_service(self, key: str) -> None:
        for state in (self._health_checks, self._balancer_ports, self._desired_ports):
            state.pop(key, None)
        self._changed_addresses.update(self._cluster_ips.set_values(key, ()))

    async def _read_service(self, key: str, service: Object, about: InvolvedObject) -> None:
        """Compute what a Service needs. After an exception, the Service keeps what it had."""
        slices = [view.object for view in self._slices.by_index(BY_SERVICE, key)]
        for text in describe_invalid_ports(slices):
            self._recorder.event(about, WARNING, "InvalidEndpointPort", text, action="Forwarding")
        health_checks = build_health_checks(service, slices, self._location)
        all_ports = build_service_ports(service, slices, self._location, await self._read_node_zones(slices))
        # A service port without endpoints gets neither a rule nor a listener, so the kernel refuses connections.
        served_ports = {
            frontend: self._mark_for_dnat(service_port)
            for frontend, service_port in all_ports.items()
            if self._is_served(service_port)
        }
        cluster_ips = self._list_local_cluster_ips(service, is_served=bool(served_ports))
        # Without endpoints, a load balancer keeps its address to refuse clients, unless the address follows the pods.
        answered_ports = served_ports if service["spec"].get("externalTrafficPolicy") == "Local" else all_ports
        balancer_ports = {
            address: ports
            for address in (list_own_balancer_addresses(service) if answered_ports else ())
            if (ports := [port for frontend, port in answered_ports.items() if frontend.address == address])
        }
        self._forget_service(key)
        self._changed_addresses.update(self._cluster_ips.set_values(key, cluster_ips))
        if health_checks:
            self._health_checks[key] = health_checks
        if served_ports:
            self._desired_ports[key] = served_ports
        if balancer_ports:
            self._balancer_ports[key] = balancer_ports

    def _list_local_cluster_ips(self, service: Object, *, is_served: bool) -> list[str]:
        """The ClusterIPs to make local. Unserved ones in the cluster's range count too, to refuse clients."""
        return [
            address
            for address in service["spec"].get("clusterIPs") or ()
            if address != HEADLESS
            and (self._dual_stack or ":" not in address)
            and (is_served or not is_outside_range(address, self._addresses.cidr))
        ]

    def _is_served(self, service_port: ServicePort) -> bool:
        """Whether to serve a service port: it needs endpoints, and an IPv6 address also needs a dual-stack machine."""
        has_endpoints = service_port.endpoints or (service_port.external and service_port.external.inside_endpoints)
        return bool(has_endpoints) and (self._dual_stack or ":" not in service_port.frontend.address)

    def _mark_for_dnat(self, service_port: ServicePort) -> ServicePort:
        use_dnat = self._forwarding is not None and supports_dnat(service_port)
        return replace(service_port, uses_dnat=True) if use_dnat else service_port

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

    async def _sync_dataplane(self, keys: Collection[str] | None = None) -> None:
        """``keys`` are the Services that have changed; None stands for all Services."""
        if self._status is not None:
            self._status.begin_sync()
        self._update_local_addresses()
        if self._forwarding is None:
            desired = self._merge_changed_ports(select_entries(self._desired_ports, keys), keys)
        else:
            desired = await self._sync_dnat_rules(self._forwarding, keys)
        self._changed_addresses = set()
        await self._sync_health_checks()
        await self._route_addresses()
        forwarded = {
            frontend: service_port
            for frontend, service_port in desired.items()
            if frontend.protocol in FORWARDED_PROTOCOLS
            and (frontend.address, frontend.port) != self._location.dns_listener
        }
        open_ports = select_entries(self._dataplane.list_open_ports(), self._scope)
        await self._apply_plan(plan_dataplane(forwarded, open_ports))
        if self._status is not None:
            self._status.finish_sync(uses_nftables=self._forwarding is not None and not self._last_rules_error)

    async def _apply_plan(self, change: DataplanePlan) -> None:
        failures = await self._dataplane.apply(change) if change else []
        self._failed_frontends = [failure.service_port.frontend for failure in failures]
        failures += self._forwarding.list_failures() if self._forwarding else ()
        for failure in failures:
            self._record_failure(failure)
        for frontend in self._reported_failures.keys() - {failure.service_port.frontend for failure in failures}:
            self._record_end_of_failure(self._reported_failures.pop(frontend)[0])
        if failures:
            self._schedule_retry()
        report_blocked_ports(failures)

    def _update_local_addresses(self) -> None:
        previous, self._balancer_addresses = self._balancer_addresses, self._choose_balancer_addresses()
        self._changed_addresses |= previous ^ self._balancer_addresses
        for address in self._changed_addresses:
            is_used = address in self._cluster_ips.values or address in self._balancer_addresses
            self._has_outdated_routes |= is_used != (address in self._routed_addresses)
            if is_used:
                self._local_addresses.add(address)
            elif address not in self._fixed_addresses:
                self._local_addresses.discard(address)

    async def _route_addresses(self) -> None:
        if not self._has_outdated_routes:
            SERVICE_ROUTES.report_success()
            return
        desired = self._balancer_addresses.union(self._cluster_ips.values)
        try:
            await self._addresses.set_addresses(desired)
        except OSError as error:
            SERVICE_ROUTES.report_failure(error)
            self._schedule_retry()
        else:
            self._routed_addresses, self._has_outdated_routes = desired, False
            SERVICE_ROUTES.report_success()

    def _choose_balancer_addresses(self) -> set[str]:
        """The addresses of load balancers for which this machine answers. Updates ``_hiding``.

        The machine does not take an address from a neighbour just because a route is missing for a moment. Clients
        would stay with this machine after it has given the address back, for as long as it forwards their traffic.
        """
        get_routes, chosen, self._hiding = cache(read_routes), set(), set()
        now, deadlines, self._route_deadlines = self.context.clock.monotonic(), self._route_deadlines, {}
        for key, ports_by_address in self._balancer_ports.items():
            for address, ports in ports_by_address.items():
                is_in_pool = any(_is_in_network(address, network) for network in self._pool)
                role = choose_balancer_role(ports, lambda ip: find_interface(ip, get_routes()), is_in_pool=is_in_pool)
                if role is BalancerRole.AWAITS_ROUTES:
                    deadline = self._route_deadlines[address] = deadlines.get(address, now + ROUTE_WAIT_SECONDS)
                    if now < deadline and address not in self._routed_addresses:
                        self._schedule_retry()
                        continue
                    role = BalancerRole.HIDES_CLIENTS
                if role is not BalancerRole.SILENT:
                    chosen.add(address)
                if role is BalancerRole.HIDES_CLIENTS:
                    self._hiding.add(key)
                    self._schedule_retry()
        return chosen

    def _record_hidden_clients(self) -> None:
        text = "pods do not see the addresses of clients, because none runs in the network of the load balancer"
        for key in self._hiding - self._reported_hiding:
            if (view := self._services.get_key(key)) is not None:
                involved = build_involved_object(SERVICES, view)
                self._recorder.event(involved, WARNING, "ClientAddressHidden", text, action="Forwarding")
        self._reported_hiding = self._hiding

    async def _sync_health_checks(self) -> None:
        if self._health_server is None:
            if not self._health_checks:
                return
            self._health_server = HealthCheckServer()
        desired = {
            site: check for service_checks in self._health_checks.values() for site, check in service_checks.items()
        }
        if failures := await self._health_server.set_checks(desired):
            (address, port), reason = min(failures.items())
            HEALTH_CHECKS.report_failure(f"{desired[address, port].service}, port {port} of {address}: {reason}")
            self._schedule_retry()
        else:
            HEALTH_CHECKS.report_success()

    def _merge_changed_ports(self, ports: PortsByService, keys: Collection[str] | None) -> dict[Frontend, ServicePort]:
        """Set the scope for a change of the Services with ``keys``. Returns the service ports in the scope."""
        frontends = self._port_index.replace_ports(ports, keys)
        frontends += self._port_index.list_frontends(self._changed_addresses)
        frontends += (*self._dns_ports, *self._refused_frontends, *self._failed_frontends)
        frontends += self._forwarding.list_recurring_frontends() if self._forwarding else ()
        self._scope = None if keys is None else dict.fromkeys(frontends)
        return self._merge_ports(self._port_index.list_ports(self._scope))

    def _merge_ports(self, ports: Iterable[ServicePort]) -> dict[Frontend, ServicePort]:
        """Choose one port for each frontend. The outdated ports of a suspended Service yield to those of others.

        The name decides between equal claims, because a restart does not repeat the order of the changes.
        """
        ordered = sorted(ports, key=lambda port: (port.service not in self._boundary.suspended, port.service))
        merged = merge_service_ports(
            chain(self._dns_ports.values(), ordered), self._cluster_ips.values, self._balancer_ports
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
        self, forwarding: KernelForwarding, keys: Collection[str] | None
    ) -> dict[Frontend, ServicePort]:
        """Have the kernel forward the traffic where it can. Returns the service ports for the listeners."""
        self._changed_addresses |= forwarding.begin_sync(self._local_addresses, self._dataplane.list_open_ports())
        try:
            await self._rules.update(self._desired_ports, keys)
        except RulesError as error:
            if self._last_rules_error != str(error):
                self._last_rules_error = str(error)
                log.error("the kernel refuses the rules of Services", reason=self._last_rules_error)
            SERVICE_RULES.report_failure(error)
            desired = await forwarding.fall_back(self._merge_changed_ports(self._desired_ports, None))
        else:
            self._last_rules_error = ""
            SERVICE_RULES.report_success()
            if self._guards_policies != self._may_have_policies():
                self._scope = None
            desired = forwarding.list_sockets(self._scope)
        if self._last_rules_error or forwarding.awaits_addresses:
            self._schedule_retry()
        self._guards_policies = self._may_have_policies()
        if not self._guards_policies:
            return desired
        dns_endpoints = {port.endpoints for port in self._dns_ports.values()}
        return {
            frontend: replace(port, guards_policies=port.endpoints not in dns_endpoints)
            for frontend, port in desired.items()
        }

    def _may_have_policies(self) -> bool:
        return self._policies is not None and (not self._policies.synced or len(self._policies) > 0)

    async def _install_rules(self, ports: PortsByService, keys: Collection[str] | None) -> None:
        assert self._forwarding is not None
        merged = self._merge_changed_ports(ports, keys)
        scope = None if self._scope is None else PlanScope(self._scope, self._changed_addresses)
        await self._forwarding.install_rules(merged, await self._list_pod_ips_by_node(merged.values()), scope)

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

    def _record_failure(self, failure: ListenFailure) -> None:
        frontend = failure.service_port.frontend
        view = self._services.get_key(failure.service_port.service)
        if view is None or (
            failure.errno == errno.EADDRNOTAVAIL and frontend.address in load_balancer_addresses(view.object)
        ):
            return  # This machine need not have the load balancer's address: kernel rules forward the traffic for it.
        if failure.errno == errno.ENOTCONN:
            return  # The network container is starting. If that fails, the log says why.
        reported, reported_at = self._reported_failures.get(frontend, (None, 0.0))
        now = self.context.clock.monotonic()
        if reported is None or reported.reason != failure.reason or now - reported_at >= REPEAT_EVENT_SECONDS:
            self._reported_failures[frontend] = failure, now
            involved = build_involved_object(SERVICES, view)
            text = "; ".join(filter(None, (describe_failure(failure), choose_remedy(failure))))
            self._recorder.event(involved, WARNING, "ListenFailed", text, action="Listening")

    def _record_end_of_failure(self, failure: ListenFailure) -> None:
        if (about := self._describe_service(failure.service_port.service)) is not None:
            text = f"no longer fails to listen on {describe_frontend(failure.service_port.frontend)}"
            self._recorder.event(about, NORMAL, "ListenFailureEnded", text, action="Listening")


def _is_in_network(address: str, network: IPv4Network) -> bool:
    return ":" not in address and IPv4Address(address) in network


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
