"""The actor that serves Gateways: it follows their objects, and writes their status."""

from __future__ import annotations

import ssl
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import count
from typing import Any

from aiohttp import web

from actors import Actor, Exit
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.definitions import definition_of
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, ENDPOINTSLICES, NAMESPACES, SECRETS, SERVICES, Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.served import defined
from orchestrator.client.view import View
from orchestrator.forwarding.grpc import refusal
from orchestrator.gateway.attachment import Attached, attach, gateway_of, unresolved
from orchestrator.gateway.cors import allowance, cors_of, is_preflight, preflight
from orchestrator.gateway.entrance import Entrance, Opening, addresses_of, objects, service_name
from orchestrator.gateway.facts import GROUP, Facts, Grants
from orchestrator.gateway.filters import change_headers, redirect, rewrite
from orchestrator.gateway.listeners import Listener, listeners_of
from orchestrator.gateway.matching import Asked, Entry, Share, Table, entries
from orchestrator.gateway.matching import Mirror as Copied
from orchestrator.gateway.status import CONTROLLER, class_status, gateway_fault, gateway_status, route_status
from orchestrator.ingress.backends import Backends
from orchestrator.ingress.certificates import context_of, secret_context
from orchestrator.ingress.forwarder import Changes, Forwarder, in_turn
from orchestrator.ingress.mirroring import Mirror
from orchestrator.ingress.table import host_of
from orchestrator.proxy.portals import Endpoint

CLASS = "podium"
KINDS = ("gatewayclasses", "gateways", "httproutes", "referencegrants")
"""The Gateway API resources whose CRDs must be installed before the router starts."""
OTHER_ROUTES = ("grpcroutes", "tcproutes", "tlsroutes")
"""Optional resources, which are served as soon as they are defined."""
ALL = ("all",)
"""The single work queue key for every change, because all routes are computed together."""


class GatewayRouter(Actor):
    """``kinds`` maps each resource in ``KINDS`` to its kind. The router listens at ``address``, which pods should be
    able to reach, and in dual-stack clusters also at ``ipv6``."""

    def __init__(
        self,
        client: Client,
        informers: Informers,
        kinds: Mapping[str, Kind],
        address: str,
        default_pair: Callable[[], tuple[bytes, bytes]],
        ipv6: str = "",
    ) -> None:
        self._client = client
        self._informers = informers
        self._kinds = dict(kinds)
        self._addresses = (address, ipv6) if ipv6 else (address,)
        self._default_pair = default_pair
        self._pair: tuple[bytes, bytes] | None = None
        self._entrances: dict[str, Entrance] = {}
        """The servers of each Gateway, by the Gateway's key."""
        self._tables: dict[tuple[str, int], Table] = {}
        """The routing table of each port, by the Gateway's key and the port."""
        self._applied: dict[str, tuple[Object, list[Object]]] = {}
        self._contexts: dict[tuple[str, int], ssl.SSLContext | ValueError] = {}
        """The TLS context of each certificate, by the Secret's key and revision."""
        self._turn = count()

    async def start(self) -> None:
        subscribe, ref = self._informers.subscribe, self.context.ref
        self._forwarder = Forwarder()
        self._backends = await Backends.follow(self._informers)
        self._pair = await self.context.blocking(self._default_pair)
        await subscribe(SERVICES, ref, _reach_alone, "services")
        self._secrets = await subscribe(SECRETS, ref, _certificates_alone, "secrets")
        self._namespaces = await subscribe(NAMESPACES, ref, _labels_alone, "namespaces")
        self._grants = await subscribe(self._kinds["referencegrants"], ref, _spec_alone, "grants")
        self._routes = {"httproutes": await subscribe(self._kinds["httproutes"], ref, _spec_alone, "routes")}
        self._definitions = await subscribe(CUSTOMRESOURCEDEFINITIONS, ref, _new_alone, "definitions")
        self._classes = await subscribe(self._kinds["gatewayclasses"], ref, _spec_alone, "classes")
        self._gateways = await subscribe(self._kinds["gateways"], ref, _spec_alone, "gateways")
        self.context.task(self._create_class(), "gateway class")

    async def stop(self, exit: Exit) -> None:
        for entrance in self._entrances.values():
            await entrance.close()
        await self._forwarder.close()

    async def receive(self, message: Enqueue) -> Any:
        await self._update()

    async def _create_class(self) -> None:
        made: Object = {"metadata": {"name": CLASS}, "spec": {"controllerName": CONTROLLER}}
        try:
            await self._client.create(self._kinds["gatewayclasses"], made)
        except StatusError as refused:
            if refused.code != 409:
                raise

    # The objects

    async def _find_routes(self) -> None:
        """Start watching the optional route kinds that have been defined since the last call."""
        missing = [name for name in OTHER_ROUTES if name not in self._routes]
        for kind in defined(self._definitions.list()) if missing else ():
            if kind.group == GROUP and kind.resource in missing:
                self._kinds[kind.resource] = kind
                self._routes[kind.resource] = await self._informers.subscribe(
                    kind, self.context.ref, _spec_alone, kind.resource
                )

    async def _update(self) -> None:
        """Update the servers, routing tables, Services and statuses to match the current objects."""
        await self._find_routes()
        now = self.context.clock.time()
        classes = [view for view in self._classes.list() if view.spec.get("controllerName") == CONTROLLER]
        for view in classes:
            await self._write("gatewayclasses", view, class_status(view.status, view.generation, now))
        names = {view.name for view in classes}
        own = {
            view.key: view
            for view in self._gateways.list()
            if not view.deleting and view.spec.get("gatewayClassName") in names
        }
        for key in self._entrances.keys() - own.keys():
            await self._entrances.pop(key).close()
            self._applied.pop(key, None)
        facts = self._facts()
        listeners = {
            key: [] if gateway_fault(view.object) else listeners_of(view.object, facts) for key, view in own.items()
        }
        attached = await self._attach(own, listeners, facts, now)
        for key, view in own.items():
            await self._serve(view, listeners[key], attached[key], facts, now)

    def _facts(self) -> Facts:
        def service(namespace: str, name: str) -> Object | None:
            view = self._backends.services.get_key(f"{namespace}/{name}")
            return None if view is None else view.object

        def labels(namespace: str) -> Mapping[str, str]:
            view = self._namespaces.get_key(namespace)
            return {} if view is None else view.labels

        grants, kinds = (
            Grants(view.object for view in self._grants.list()),
            [self._kinds[one].kind for one in self._routes],
        )
        return Facts(grants, service, self._fault_of_secret, labels, kinds)

    async def _attach(
        self, own: Mapping[str, View], listeners: Mapping[str, Sequence[Listener]], facts: Facts, now: float
    ) -> dict[str, list[tuple[Object, Attached]]]:
        """Attach the routes to Gateways and write the routes' status. Returns the routes of each Gateway."""
        found: dict[str, list[tuple[Object, Attached]]] = {key: [] for key in own}
        for resource, view in [(name, view) for name, cache in self._routes.items() for view in cache.list()]:
            route: Object = {"kind": self._kinds[resource].kind, **view.object}
            mine = []
            for parent in view.spec.get("parentRefs") or ():
                place = gateway_of(parent, view.namespace)
                gateway = own.get("/".join(place)) if place is not None else None
                if gateway is not None:
                    one = attach(route, parent, gateway.object, listeners[gateway.key], facts)
                    mine.append(one)
                    found[gateway.key].append((route, one))
            held = view.status.get("parents") or ()
            if mine or any(one["controllerName"] == CONTROLLER for one in held):
                await self._write(resource, view, route_status(route, mine, unresolved(route, facts), now))
        return found

    async def _serve(
        self,
        view: View,
        listeners: Sequence[Listener],
        routes: Sequence[tuple[Object, Attached]],
        facts: Facts,
        now: float,
    ) -> None:
        """Open the ports of one Gateway and point its Service at them."""
        attached: Counter[str] = Counter()
        tables: dict[int, dict[str, list[Entry]]] = {}
        ports: dict[int, Opening] = {}
        for one in listeners:
            if one.serves:
                tables.setdefault(one.port, {})[one.hostname] = []
                held = ports.get(one.port)
                hosts = dict(held.certificates or {}) if held is not None else {}
                if one.is_secure:
                    hosts[one.hostname or "*."] = self._certificate(one)
                ports[one.port] = Opening(one.is_http, hosts if one.is_secure else None, one.passes_tls)
        for route, how in routes:
            for one, hostnames in how.listeners:
                attached[one.name] += 1
                if one.serves:
                    tables[one.port][one.hostname] += entries(route, hostnames, facts)
        entrance = self._entrances.get(view.key)
        if entrance is None:
            handle, choose = partial(self._handle, view.key), partial(self._choose, view.key)
            entrance = Entrance(self._addresses, handle, choose, self._default_context)
            self._entrances[view.key] = entrance
        for port in [port for key, port in self._tables if key == view.key and port not in tables]:
            del self._tables[view.key, port]
        self._tables.update({(view.key, port): Table(found) for port, found in tables.items()})
        await entrance.follow(ports)
        addresses = await self._lead(view, entrance.ports) if ports else ()
        await self._write("gateways", view, gateway_status(view.object, listeners, attached, addresses, now))

    async def _lead(self, view: View, ports: Mapping[int, Sequence[int]]) -> Sequence[str]:
        """Point the Gateway's Service at ``ports``. Returns the Service's addresses; it may have none yet."""
        name = service_name(view.name)
        held = self._backends.services.get(view.namespace, name)
        if held is not None and view.uid not in [one["uid"] for one in held.metadata.get("ownerReferences") or ()]:
            self.context.log.warning("a Service has the name of a Gateway's own", service=held.key, gateway=view.key)
            return ()
        wanted = objects(view.object, self._addresses, ports)
        if held is None or self._applied.get(view.key) != wanted:
            try:
                service = await self._client.apply(SERVICES, wanted[0])
                for one in wanted[1]:
                    await self._client.apply(ENDPOINTSLICES, one)
            except (StatusError, TransportError) as error:
                self.context.log.warning(
                    "the Service of a Gateway was not written", gateway=view.key, reason=str(error)
                )
                return ()
            self._applied[view.key] = wanted
            return addresses_of(service)
        return addresses_of(held.object)

    async def _write(self, resource: str, view: View, status: Object) -> None:
        if all(view.status.get(key) == value for key, value in status.items()):
            return
        try:
            await self._client.patch(
                self._kinds[resource], view.name, view.namespace, {"status": status}, subresource="status"
            )
        except (StatusError, TransportError) as error:
            self.context.log.warning("a status was not written", object=f"{resource}/{view.key}", reason=str(error))

    # Certificates

    def _default_context(self) -> ssl.SSLContext:
        assert self._pair is not None
        return context_of(*self._pair)

    def _certificate(self, listener: Listener) -> ssl.SSLContext:
        """The TLS context for the listener's first certificate. The listener must be valid."""
        found = self._context("/".join(listener.certificates[0]))
        assert isinstance(found, ssl.SSLContext)
        return found

    def _fault_of_secret(self, namespace: str, name: str) -> str:
        found = self._context(f"{namespace}/{name}")
        return "" if isinstance(found, ssl.SSLContext) else str(found)

    def _context(self, key: str) -> ssl.SSLContext | ValueError:
        secret = self._secrets.get_key(key)
        if secret is None:
            return ValueError("it does not exist")
        version = key, secret.revision
        if version not in self._contexts:
            self._contexts = {one: held for one, held in self._contexts.items() if one[0] != key}
            try:
                self._contexts[version] = secret_context(secret.object)
            except ValueError as wrong:
                self._contexts[version] = wrong
        return self._contexts[version]

    # Connections and requests

    def _choose(self, key: str, port: int, host: str) -> Sequence[Endpoint]:
        """The endpoints to try, in order, for a connection of a TCPRoute or TLSRoute."""
        table = self._tables.get((key, port))
        entry = None if table is None else table.find(Asked(host, "/", "", {}, {}))
        share = None if entry is None else entry.rule.choose(self.context.random.random())
        if share is None or share.backend is None:
            return ()
        found = self._backends.endpoints(share.backend)
        return tuple(in_turn(found, next(self._turn)))

    async def _handle(self, key: str, port: int, request: web.BaseRequest) -> web.StreamResponse:
        table, host = self._tables.get((key, port)), host_of(request.host)
        entry = None
        if table is not None:
            entry = table.find(Asked(host, request.path, request.method, request.headers, request.query))
        if entry is None:
            return refusal(request, 404, "No route serves this request.")
        rule, target = entry.rule, request.raw_path
        cors = cors_of(rule.filters)
        if cors is not None and is_preflight(request.method, request.headers):
            return web.Response(status=204, headers=preflight(cors, request.headers))
        scheme = "https" if request.secure else "http"
        elsewhere = redirect(rule.filters, scheme, port, host, target, entry.prefix)
        if elsewhere is not None:
            return web.Response(status=elsewhere.code, headers={"Location": elsewhere.location})
        share = rule.choose(self.context.random.random())
        if share is None or share.backend is None:
            return refusal(request, 500, "The route has no valid backend.")
        found = self._backends.endpoints(share.backend)
        if not found:
            where = f"service/{share.backend.service} in {share.backend.namespace}"
            return refusal(request, 503, f"{where} has no endpoint for port {share.backend.port}.")
        changes = self._changes(request, entry, share, cors)
        http2 = self._backends.speaks_http2(share.backend, request)
        return await self._forwarder.forward(request, in_turn(found, next(self._turn)), changes, http2=http2)

    def _changes(self, request: web.BaseRequest, entry: Entry, share: Share, cors: Object | None) -> Changes:
        filters = [*entry.rule.filters, *share.filters]
        new = rewrite(filters, request.raw_path, entry.prefix)

        def change_request(headers: Any) -> None:
            if new.host:
                headers["Host"] = new.host
            change_headers("RequestHeaderModifier", filters, headers)

        def change_response(headers: Any) -> None:
            if cors is not None:
                headers.update(allowance(cors, request.headers))
            change_headers("ResponseHeaderModifier", filters, headers)

        mirrors = tuple(self._mirrors(request, entry.rule.mirrors))
        return Changes(new.target, change_request, change_response, entry.rule.seconds, mirrors)

    def _mirrors(self, request: web.BaseRequest, wanted: Iterable[Copied]) -> Iterator[Mirror]:
        for one in wanted:
            found = self._backends.endpoints(one.backend)
            if found and self.context.random.random() < one.portion:
                endpoint = found[next(self._turn) % len(found)]
                yield Mirror(endpoint, self._backends.speaks_http2(one.backend, request))


def _spec_alone(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update for every change except a change of the status, which the router writes itself."""
    if old is None or new is None or old.deleting != new.deleting:
        return ALL
    return () if old.encoded.rest == new.encoded.rest else ALL


def _new_alone(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update when a CRD of Gateway API becomes Established."""
    if new is None or not new.name.endswith(GROUP) or "Established" not in definition_of(new).holds:
        return ()
    return () if old is not None and "Established" in definition_of(old).holds else ALL


def _reach_alone(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update when a Service is created or deleted, or its ports or load balancer status change."""
    if old is None or new is None:
        return ALL
    same = old.spec.get("ports") == new.spec.get("ports")
    return () if same and old.status.get("loadBalancer") == new.status.get("loadBalancer") else ALL


def _labels_alone(old: View | None, new: View | None) -> Iterable[str]:
    if old is None or new is None:
        return ALL
    return () if old.labels == new.labels else ALL


def _certificates_alone(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return ALL if view is not None and view.rest.get("type") == "kubernetes.io/tls" else ()


def needed(kinds: Iterable[Kind]) -> dict[str, Kind] | None:
    """The kind of each resource in ``KINDS``; None unless all of these resources are defined."""
    found = {kind.resource: kind for kind in kinds if kind.group == GROUP and kind.resource in KINDS}
    return found if len(found) == len(KINDS) else None
