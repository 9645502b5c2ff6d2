"""The proxy actor: watches Services and EndpointSlices, and has the dataplane open the portals that they need.

A portal is an address and port of a Service, with the endpoints behind it. The wanted portals are the actor's only
state. Every start of the actor creates a new dataplane.
"""

from __future__ import annotations

import errno
import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network
from typing import TYPE_CHECKING, Any, Protocol, assert_never

from actors import Actor, Ask, Clock, Exit, Tell
from actors.log import Log
from orchestrator.apimachinery.addresses import in_url
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, NODES, PODS, SERVICES
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import WARNING, Recorder, involved
from orchestrator.client.view import View
from orchestrator.proxy.addresses import LoopbackAddresses, ServiceAddresses, is_outside
from orchestrator.proxy.dataplane import Dataplane, DataplaneStatistics, Failure
from orchestrator.proxy.errors import RulesError
from orchestrator.proxy.health import Check, HealthChecks, Site, checks
from orchestrator.proxy.plan import Plan, plan
from orchestrator.proxy.portals import FORWARDED, SERVICE_LABEL, Front, Place, Portal, is_translatable, portals
from orchestrator.proxy.sources import own_addresses

if TYPE_CHECKING:
    from orchestrator.routing.sockets import ContainerSockets

RETRY_SECONDS = 5.0
"""Delay before portals that could not be opened, because the port is in use, are tried again."""
BY_SERVICE = "service"
ZONE_LABEL = "topology.kubernetes.io/zone"

log = Log(name="orchestrator.proxy")

MakeDataplane = Callable[[random.Random, Clock], Dataplane]


class Translator(Protocol):
    """Installs kernel rules (DNAT) that send pod traffic for these portals to the endpoints. Raises ``RulesError``."""

    async def put(self, portals: Sequence[Portal], pods: Mapping[str, Collection[str]]) -> None: ...


class Retry(Tell, wire_name="orchestrator.proxy.actor.Retry"):
    """Try again to open the portals that failed."""


class Reopen(Tell, wire_name="orchestrator.proxy.actor.Reopen"):
    """The network container has started: open new listeners, because those in the previous one receive nothing."""


class ProxyStatus(Ask[DataplaneStatistics], wire_name="orchestrator.proxy.actor.ProxyStatus"):
    """Ask for the statistics of the dataplane."""


class Proxy(Actor):
    """One per node, or one per daemon if its nodes share the machine's network."""

    def __init__(
        self,
        informers: Informers,
        recorder: Recorder,
        place: Place,
        make_dataplane: MakeDataplane,
        translator: Translator | None = None,
        addresses: ServiceAddresses | None = None,
        pool: Sequence[IPv4Network] = (),
        sockets: ContainerSockets | None = None,
    ) -> None:
        """Without a ``translator``, pods connect to the same listeners as programs of this machine.

        ``addresses`` makes Service addresses from additional ServiceCIDRs reachable, and also load balancer addresses
        from ``pool``, for which this machine then answers in its network. ``sockets`` provides the dataplane's
        listening sockets in the network container.
        """
        self._sockets = sockets
        self._informers = informers
        self._recorder = recorder
        self._place = place
        self._make_dataplane = make_dataplane
        self._translator = translator
        self._addresses = addresses or LoopbackAddresses()
        self._dual_stack = "," in self._addresses.cidr
        self._pool = pool
        self._outside: dict[str, tuple[str, ...]] = {}
        """The addresses of each Service that are outside of the cluster's range."""
        self._included: set[str] = set()
        self._refusal = ""
        """The last error from installing the DNAT rules, kept so that it is logged only once."""
        self._wanted: dict[str, dict[Front, Portal]] = {}
        """The portals (addresses and ports, with their endpoints) that each Service needs, by ``namespace/name``."""
        self._checks: dict[str, dict[Site, Check]] = {}
        """The ``healthCheckNodePort`` checks that each Service needs, by ``namespace/name``."""
        self._health: HealthChecks | None = None
        self._retrying = False
        self._reported: dict[Front, str] = {}
        """The failures for which an Event was already recorded, so that retries do not record it again."""
        self._pods: Cache | None = None
        """The pod cache. Pods are watched only once a Service's endpoints depend on the client's node."""
        self._dataplane: Dataplane
        self._services: Cache
        self._slices: Cache

    async def start(self) -> None:
        self._dataplane = self._make_dataplane(self.context.random, self.context.clock)
        self._slices = await self._informers.cache(ENDPOINTSLICES, {BY_SERVICE: _service_of})
        ref = self.context.ref
        self._services = await self._informers.subscribe(SERVICES, ref, _service_keys)
        await self._informers.subscribe(ENDPOINTSLICES, ref, _slice_keys)
        if self._sockets is not None:
            self.context.task(self._sockets.watch(lambda: self.context.send_after(0, Reopen())), "network container")

    async def receive(self, message: Enqueue | Retry | Reopen | ProxyStatus) -> Any:
        match message:
            case Enqueue():
                for key in message.keys:
                    await self._update_portals(key)
                await self._sync()
            case Retry():
                self._retrying = False
                await self._sync()
            case Reopen():
                if self._sockets is not None:
                    lost = (front for front in self._dataplane.observed() if self._sockets.has(front.address))
                    await self._dataplane.apply(Plan(close=tuple(lost)))
                    await self._sync()
            case ProxyStatus():
                return self._dataplane.statistics()
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        await self._dataplane.close()
        if self._health is not None:
            await self._health.close()

    async def _update_portals(self, key: str) -> None:
        service = self._services.get_key(key)
        self._checks.pop(key, None)
        self._outside.pop(key, None)
        if service is None:
            self._wanted.pop(key, None)
            return
        slices = [view.object for view in self._slices.by_index(BY_SERVICE, key)]
        if service.spec.get("healthCheckNodePort"):
            self._checks[key] = checks(service.object, slices, self._place)
        made = portals(service.object, slices, self._place, await self._zones(slices))
        # A portal without endpoints gets no listener, so the kernel refuses connections at once, as clients expect.
        kept = {front: self._translatable(portal) for front, portal in made.items() if self._is_served(portal)}
        if kept:
            self._wanted[key] = kept
            if outside := self._claimed(service.object):
                self._outside[key] = outside
        else:
            self._wanted.pop(key, None)

    def _claimed(self, service: Object) -> tuple[str, ...]:
        """The addresses of a Service that this machine must make local.

        These are its ClusterIPs outside the cluster's range, and its load balancer addresses from ``pool``.
        """
        cluster = (one for one in service["spec"].get("clusterIPs") or () if is_outside(one, self._addresses.cidr))
        if not self._pool:
            return tuple(cluster)
        balancers = (one for one in own_addresses(service) if any(_is_in(one, network) for network in self._pool))
        return (*cluster, *balancers)

    def _is_served(self, portal: Portal) -> bool:
        """Whether to serve a portal: it needs endpoints, and an IPv6 address also needs a dual-stack machine."""
        return bool(portal.endpoints) and (self._dual_stack or ":" not in portal.front.address)

    def _translatable(self, portal: Portal) -> Portal:
        chosen = self._translator is not None and is_translatable(portal)
        return replace(portal, translated=True) if chosen else portal

    async def _zones(self, slices: Iterable[Object]) -> dict[str, str]:
        """The zone of each node; empty unless some endpoint has ``forZones`` hints."""
        every = (endpoint for one in slices for endpoint in one.get("endpoints") or ())
        if not any((endpoint.get("hints") or {}).get("forZones") for endpoint in every):
            return {}
        nodes = await self._informers.cache(NODES)
        return {view.name: view.labels.get(ZONE_LABEL, "") for view in nodes.list()}

    async def _sync(self) -> None:
        desired = {front: portal for made in self._wanted.values() for front, portal in made.items()}
        if self._translator is not None:
            desired = await self._translate(self._translator, desired)
        await self._open_checks()
        await self._include()
        forwarded = {front: portal for front, portal in desired.items() if front.protocol in FORWARDED}
        change = plan(forwarded, self._dataplane.observed())
        if not change:
            return
        failures = await self._dataplane.apply(change)
        for failure in failures:
            self._record_failure(failure)
        self._reported = {failure.portal.front: failure.reason for failure in failures}
        if failures:
            self._retry()

    async def _include(self) -> None:
        wanted = {address for every in self._outside.values() for address in every}
        if wanted == self._included:
            return
        try:
            await self._addresses.include(wanted)
        except OSError as error:
            log.warning("addresses of Services are not reachable from this machine", reason=str(error))
        self._included = wanted

    async def _open_checks(self) -> None:
        if self._health is None:
            if not self._checks:
                return
            self._health = HealthChecks()
        wanted = {site: check for made in self._checks.values() for site, check in made.items()}
        for (address, port), reason in (await self._health.put(wanted)).items():
            log.warning("cannot answer health checks", address=address, port=port, reason=reason)

    async def _translate(self, translator: Translator, desired: dict[Front, Portal]) -> dict[Front, Portal]:
        """Have the kernel forward pod traffic where it can, so endpoints and policies see the client pod's address."""
        chosen = [portal for portal in desired.values() if portal.translated]
        try:
            await translator.put(chosen, await self._pods_by_node(chosen))
        except RulesError as error:
            if self._refusal != str(error):
                self._refusal = str(error)
                log.error("NetworkPolicies do not hold for Service addresses", reason=self._refusal)
            self._retry()
            return {front: replace(portal, translated=False) for front, portal in desired.items()}
        self._refusal = ""
        return desired

    async def _pods_by_node(self, chosen: Iterable[Portal]) -> dict[str, list[str]]:
        """The pod addresses on each node; empty unless some Service's endpoints depend on the client's node."""
        if not any(portal.near for portal in chosen):
            return {}
        if self._pods is None:
            self._pods = await self._informers.subscribe(PODS, self.context.ref, _pod_keys, "pods")
        found: dict[str, list[str]] = {}
        for view in self._pods.list():
            if view.status.get("podIP") and not view.spec.get("hostNetwork"):
                addresses = [one["ip"] for one in view.status.get("podIPs") or [{"ip": view.status["podIP"]}]]
                found.setdefault(view.spec.get("nodeName", ""), []).extend(addresses)
        return found

    def _retry(self) -> None:
        if not self._retrying:
            self._retrying = True
            self.context.send_after(RETRY_SECONDS, Retry())

    def _record_failure(self, failure: Failure) -> None:
        front = failure.portal.front
        view = self._services.get_key(failure.portal.service)
        if view is None or (failure.errno == errno.EADDRNOTAVAIL and front.address in own_addresses(view.object)):
            return  # This machine need not have the load balancer's address: kernel rules forward the traffic for it.
        if failure.errno == errno.ENOTCONN:
            return  # The network container is starting. If that fails, the log says why.
        if self._reported.get(front) != failure.reason:
            text = f"cannot listen on {front.protocol} {in_url(front.address)}:{front.port}: {failure.reason}"
            self._recorder.event(involved(SERVICES, view), WARNING, "ListenFailed", text, action="Listening")


def _is_in(address: str, network: IPv4Network) -> bool:
    return ":" not in address and IPv4Address(address) in network


def _service_of(view: View) -> Iterable[str]:
    name = view.labels.get(SERVICE_LABEL)
    return (f"{view.namespace}/{name}",) if name else ()


def _service_keys(old: View | None, new: View | None) -> Iterable[str]:
    if old is not None and new is not None and _served_by(old) == _served_by(new):
        return ()
    view = new or old
    return (view.key,) if view is not None else ()


def _served_by(view: View) -> tuple[bytes, bytes]:
    """The encoded spec and status of a Service, which determine its listeners.

    The status has load balancer addresses.
    """
    return view.encoded.rest, view.encoded.status


def _slice_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The keys of the Services that own an EndpointSlice before and after a change."""
    return dict.fromkeys(key for view in (old, new) if view is not None for key in _service_of(view))


def _pod_keys(old: View | None, new: View | None) -> Iterable[str]:
    """One shared work queue key if a pod's node or address changed, which affects the kernel rules but no Service."""
    places = [view and (view.spec.get("nodeName"), view.status.get("podIP")) for view in (old, new)]
    return () if places[0] == places[1] else ("",)
