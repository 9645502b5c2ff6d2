"""The actor that serves Gateways: it follows their objects, and writes their status."""

import ssl
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import count
from typing import Any, NamedTuple

from aiohttp import web

from actors import Actor, Exit
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.boundary import Guard, ObjectBoundary
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, ENDPOINTSLICES, NAMESPACES, SECRETS, SERVICES, Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import EventRecorder, build_involved_object
from orchestrator.client.served_kinds import list_custom_kinds
from orchestrator.client.subscription import Keys
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.http.grpc import error_response
from orchestrator.network.changes import ChangeLog, Relation
from orchestrator.network.classes import ensure_class
from orchestrator.network.gateway_api.cluster_info import GROUP, ClusterInfo, ReferenceGrants
from orchestrator.network.gateway_api.filters import build_redirect, change_headers, rewrite_url
from orchestrator.network.gateway_api.listeners import GatewayListener, validate_listeners
from orchestrator.network.gateway_api.matching import MirrorRule as Copied
from orchestrator.network.gateway_api.matching import (
    RequestAttributes,
    RouteEntry,
    RouteTable,
    WeightedBackend,
)
from orchestrator.network.gateway_api.routes import (
    AttachedRoutes,
    ValidatedGateway,
    read_route,
)
from orchestrator.network.gateway_api.servers import (
    GatewayServers,
    PortConfig,
    build_service_and_slices,
    gateway_addresses,
    list_slice_names,
    service_name,
)
from orchestrator.network.gateway_api.status import (
    CONTROLLER,
    build_class_status,
    build_gateway_status,
    check_gateway,
)
from orchestrator.network.ingress.backends import BackendResolver, ClusterNames
from orchestrator.network.ingress.certificates import context_from_secret
from orchestrator.network.ingress.cors import (
    cors_response_headers,
    find_cors_filter,
    is_preflight,
    preflight_response_headers,
)
from orchestrator.network.ingress.forwarder import Forwarder, ForwardingChanges, round_robin
from orchestrator.network.ingress.guard import Network
from orchestrator.network.ingress.mirroring import MirrorTarget
from orchestrator.network.ingress.table import parse_host_header
from orchestrator.network.ingress.write_queue import (
    UPDATE_LATER,
    UPDATE_NOW,
    WriteQueue,
    Writes,
    choose_update_time,
    guard_write,
    request_update,
)
from orchestrator.network.proxy.candidates import Endpoint

GATEWAY_CLASS = "podium"
REQUIRED_RESOURCES = ("gatewayclasses", "gateways", "httproutes", "referencegrants")
"""The Gateway API resources whose CRDs must be installed before the router starts."""
OPTIONAL_ROUTE_RESOURCES = ("grpcroutes", "tcproutes", "tlsroutes")
"""Optional resources, which are served as soon as they are defined."""
GATEWAY_OBJECTS = BackgroundWork(
    "gateway-objects",
    "the Service or the status of a Gateway or a route is not current",
    "rename the Gateway if its Service's name is taken, or check the quotas and admission policies of its namespace",
)
CONFLICT_SECONDS = 0.5
"""The time that the cache gets to catch up before a status is computed again."""
REAPPLY_SECONDS = 1.0
"""The least time between two equal writes of a Gateway's Service, which somebody else may keep changing or deleting."""


class _AppliedObjects(NamedTuple):
    """A Gateway's Service and EndpointSlices, and their revisions after the last write."""

    wanted: tuple[Object, list[Object]]
    revisions: list[int]
    service: Object
    written_at: float


class GatewayRouter(Actor):
    """The actor that routes the traffic of all Gateways.

    ``kinds`` maps each resource in ``REQUIRED_RESOURCES`` to its kind. The router listens at ``address``, which pods
    should be able to reach, and in dual-stack clusters also at ``ipv6``. With ``has_address_pool``, load
    balancers get addresses that other machines reach, and a Gateway shows no other address.
    """

    def __init__(
        self,
        client: Client,
        informers: Informers,
        kinds: Mapping[str, Kind],
        address: str,
        default_pair: Callable[[], tuple[bytes, bytes]],
        ipv6: str = "",
        allowed_networks: Sequence[Network] = (),
        names: ClusterNames | None = None,
        *,
        recorder: EventRecorder | None = None,
        has_address_pool: bool = False,
    ) -> None:
        self._recorder = recorder or EventRecorder(None)
        self._has_address_pool = has_address_pool
        self._names = names
        self._client = client
        self._allowed_networks = allowed_networks
        self._informers = informers
        self._kinds = dict(kinds)
        self._addresses = (address, ipv6) if ipv6 else (address,)
        self._default_pair = default_pair
        self._servers: dict[str, GatewayServers] = {}
        """The servers of each Gateway, by the Gateway's key."""
        self._tables: dict[str, dict[int, RouteTable]] = {}
        """The routing table of each port, by the Gateway's key."""
        self._validated: dict[str, ValidatedGateway] = {}
        self._attached = AttachedRoutes()
        """The entries of each route. As in ``_validated``, a suspended object keeps its last result."""
        self._changes = ChangeLog()
        self._subjects: dict[str, None] = {}
        """The classes, Gateways and routes that this router has read, each as ``resource/key``."""
        self._dependencies = Relation[str, str]()
        """What was looked up for each subject. ``listeners/KEY`` stands for the validated listeners of a Gateway."""
        self._lookups: list[str] = []
        self._applied: dict[str, _AppliedObjects] = {}
        self._contexts: dict[str, tuple[int, ssl.SSLContext | ValueError]] = {}
        """The revision and the TLS context of each Secret."""
        self._round_robin = count()
        self._writes = WriteQueue(GATEWAY_OBJECTS)

    async def start(self) -> None:
        self._forwarder = Forwarder()
        self._boundary = ObjectBoundary(self.context, self._recorder, "the Gateway router", self._retry_subject)
        self._backends = await BackendResolver.from_informers(self._informers, self._allowed_networks, self._names)
        await self.context.blocking(self._default_pair)  # The first call is slow.
        await self._follow_lookups(SERVICES)
        self._slices = await self._follow_lookups(ENDPOINTSLICES)
        self._secrets = await self._follow_lookups(SECRETS)
        self._namespaces = await self._follow_lookups(NAMESPACES)
        self._grants = await self._subscribe(self._kinds["referencegrants"], choose_update_time)
        self._routes = {"httproutes": await self._subscribe(self._kinds["httproutes"], choose_update_time)}
        self._definitions = await self._subscribe(CUSTOMRESOURCEDEFINITIONS, _keys_on_crd_established)
        self._classes = await self._subscribe(self._kinds["gatewayclasses"], choose_update_time)
        self._gateways = await self._subscribe(self._kinds["gateways"], choose_update_time)
        self.context.task(self._create_gateway_class(), "gateway class")

    async def _subscribe(self, kind: Kind, keys: Keys) -> Cache:
        logged_keys = self._changes.wrap_keys(keys, f"{kind.resource}/")
        return await self._informers.subscribe(kind, self.context.ref, logged_keys, kind.resource)

    async def _follow_lookups(self, kind: Kind) -> Cache:
        keys = self._changes.follow_lookups(self._dependencies.values, f"{kind.resource}/", UPDATE_NOW)
        return await self._informers.subscribe(kind, self.context.ref, keys, kind.resource)

    async def stop(self, exit: Exit) -> None:
        for servers in self._servers.values():
            await servers.close()
        await self._forwarder.close()

    async def receive(self, message: Enqueue) -> Any:
        if tuple(message.keys) == UPDATE_LATER:
            self._writes.request_later_update(self.context)
            return
        await self._watch_new_route_kinds()
        looked_up = self._backends.services, self._slices, self._secrets, self._namespaces, self._grants
        if all(cache.synced for cache in (*looked_up, self._classes, self._gateways, self._routes["httproutes"])):
            with self._writes.track_update(self.context) as writes:
                await self._sync_gateways(writes)

    async def _create_gateway_class(self) -> None:
        gateway_class: Object = {"metadata": {"name": GATEWAY_CLASS}, "spec": {"controllerName": CONTROLLER}}
        await ensure_class(self._client, self._kinds["gatewayclasses"], gateway_class, self.context.clock)

    # The objects

    async def _watch_new_route_kinds(self) -> None:
        """Start watching the optional route kinds that have been defined since the last call."""
        missing = [name for name in OPTIONAL_ROUTE_RESOURCES if name not in self._routes]
        definitions = [view for name in missing if (view := self._definitions.get_key(f"{name}.{GROUP}")) is not None]
        for kind in list_custom_kinds(definitions):
            self._kinds[kind.resource] = kind
            self._routes[kind.resource] = await self._subscribe(kind, choose_update_time)
            self._changes.mark_all_changed()

    async def _sync_gateways(self, writes: Writes) -> None:
        """Update the servers, routing tables, Services and statuses that depend on the changed objects."""
        now, info, changed = self.context.clock.time(), self._build_cluster_info(), self._take_changed_subjects()
        for name in _select_keys(changed, "gatewayclasses"):
            if view := self._visit_subject(f"gatewayclasses/{name}", self._find_own_class(name), writes):
                write = partial(self._publish_class, view, now)
                writes[f"gatewayclasses/{name}"] = guard_write(self._guard("gatewayclasses", view, "status"), write)
        gateways = _select_keys(changed, "gateways")
        for key in gateways:
            if self._validate_gateway(key, info, writes):
                changed += self._dependencies.get_keys(f"listeners/{key}")
        for resource in self._routes:
            for key in _select_keys(changed, resource):
                gateways += self._attach_route(resource, key, info, writes)
        # A closed Gateway comes last, because closing waits for its requests.
        for key in sorted(dict.fromkeys(gateways), key=lambda key: key not in self._validated):
            await self._serve_gateway(key, writes)

    def _take_changed_subjects(self) -> list[str]:
        """The objects that have changed, and the subjects that depend on them."""
        changed = self._changes.take_keys()
        if changed is None or _select_keys(changed, "gatewayclasses"):
            caches = (self._classes, self._gateways, *self._routes.values())
            changed = [
                *(f"{cache.kind.resource}/{view.key}" for cache in caches for view in cache.list()),
                *self._subjects,
            ]
        changed += [f"grants/{key.partition('/')[0]}" for key in _select_keys(changed, "referencegrants")]
        dependents = (subject for key in dict.fromkeys(changed) for subject in self._dependencies.get_keys(key))
        return [*changed, *dependents, *self._writes.failed_keys]

    def _visit_subject(self, subject: str, view: View | None, writes: Writes) -> View | None:
        """Cancel the subject's pending write, and forget the subject if ``view`` is None. Returns ``view``."""
        writes[subject] = None
        if view is None:
            self._subjects.pop(subject, None)
            self._dependencies.set_values(subject, ())
            self._boundary.forget(subject)
        else:
            self._subjects[subject] = None
        return view

    def _retry_subject(self, subject: str) -> None:
        self._changes.add_key(subject)
        request_update(self.context)

    def _guard(self, resource: str, view: View, step: str = "") -> Guard:
        return self._boundary.guard(f"{resource}/{view.key}", build_involved_object(self._kinds[resource], view), step)

    @contextmanager
    def _record_lookups(self, subject: str) -> Iterator[None]:
        self._lookups = []
        yield
        self._dependencies.set_values(subject, self._lookups)

    def _find_own_class(self, name: str) -> View | None:
        view = self._classes.get_key(name)
        return view if view is not None and view.spec.get("controllerName") == CONTROLLER else None

    def _validate_gateway(self, key: str, info: ClusterInfo, writes: Writes) -> bool:
        """Returns whether the listeners have changed."""
        view, previous = self._gateways.get_key(key), self._validated.get(key)
        if view is not None and (view.deleting or self._find_own_class(view.spec.get("gatewayClassName", "")) is None):
            view = None
        if (view := self._visit_subject(f"gateways/{key}", view, writes)) is None:
            return self._validated.pop(key, None) is not None
        with self._record_lookups(f"gateways/{key}"), self._guard("gateways", view):
            self._lookups.append(f"services/{view.namespace}/{service_name(view.name)}")
            slice_names = list_slice_names(view.name, len(self._addresses))
            self._lookups += (f"endpointslices/{view.namespace}/{name}" for name in slice_names)
            listeners = [] if check_gateway(view.object) else validate_listeners(view.object, info)
            self._validated[key] = ValidatedGateway(view, listeners)
            return previous is None or previous.listeners != listeners
        return False

    def _build_cluster_info(self) -> ClusterInfo:
        def find_service(namespace: str, name: str) -> Object | None:
            self._lookups.append(f"services/{namespace}/{name}")
            view = self._backends.services.get_key(f"{namespace}/{name}")
            return None if view is None else view.object

        def namespace_labels(namespace: str) -> Mapping[str, str]:
            self._lookups.append(f"namespaces/{namespace}")
            view = self._namespaces.get_key(namespace)
            return {} if view is None else view.labels

        def list_grant_specs(namespace: str) -> list[Object]:
            self._lookups.append(f"grants/{namespace}")
            return [view.spec for view in self._grants.list(namespace)]

        kinds = [self._kinds[resource].kind for resource in self._routes]
        return ClusterInfo(
            ReferenceGrants(list_grant_specs), find_service, self._check_tls_secret, namespace_labels, kinds
        )

    def _find_gateway(self, key: str) -> ValidatedGateway | None:
        self._lookups.append(f"listeners/{key}")
        return self._validated.get(key)

    def _attach_route(self, resource: str, key: str, info: ClusterInfo, writes: Writes) -> list[str]:
        """Attach a route to its Gateways and add its status to ``writes``. Returns the affected Gateways."""
        subject = f"{resource}/{key}"
        if (view := self._visit_subject(subject, self._routes[resource].get_key(key), writes)) is None:
            return self._attached.replace_route(subject, ())
        with self._record_lookups(subject), self._guard(resource, view):
            route: Object = {"kind": self._kinds[resource].kind, **view.object}
            attachments, status = read_route(route, self._find_gateway, info, self.context.clock.time())
            write = partial(self._write_status, resource, view, status or {})
            writes[subject] = guard_write(self._guard(resource, view, "status"), write)
            return self._attached.replace_route(subject, attachments)
        return []

    async def _serve_gateway(self, key: str, writes: Writes) -> None:
        if key not in self._validated:
            self._applied.pop(key, None)
            self._tables.pop(key, None)
            if key in self._servers:
                await self._servers.pop(key).close()
            return
        view, listeners = self._validated[key]
        with self._guard("gateways", view, "ports"):
            await self._sync_gateway(view, listeners)
            if not self._boundary.has_failed(f"gateways/{key}"):
                counts = self._attached.count_routes(key, listeners)
                write = partial(self._publish_gateway, view, listeners, counts, self.context.clock.time())
                writes[f"gateways/{key}"] = guard_write(self._guard("gateways", view, "status"), write)

    async def _sync_gateway(self, view: View, listeners: Sequence[GatewayListener]) -> None:
        """Open the ports of one Gateway."""
        ports: dict[int, PortConfig] = {}
        for listener in listeners:
            if listener.is_served:
                existing = ports.get(listener.port)
                hosts = dict(existing.certificates or {}) if existing is not None else {}
                if listener.is_secure:
                    hosts[listener.hostname or "*."] = self._listener_tls_context(listener)
                ports[listener.port] = PortConfig(
                    listener.is_http, hosts if listener.is_secure else None, listener.is_tls_passthrough
                )
        self._tables[view.key] = self._attached.build_port_tables(view.key, listeners)
        if view.key not in self._servers:
            handle, choose = partial(self._handle_request, view.key), partial(self._choose_stream_endpoints, view.key)
            self._servers[view.key] = GatewayServers(self._addresses, handle, choose, self._default_pair)
        await self._servers[view.key].sync_ports(ports)

    async def _publish_class(self, view: View, now: float) -> None:
        await self._write_status("gatewayclasses", view, build_class_status(view.status, view.generation, now))

    async def _publish_gateway(
        self, view: View, listeners: Sequence[GatewayListener], attached: Mapping[str, int], now: float
    ) -> None:
        """Point the Gateway's Service at its open ports, and write the Gateway's status."""
        servers = self._servers.get(view.key)
        if servers is None:
            return  # A later update has closed the Gateway.
        is_served = any(listener.is_served for listener in listeners)
        addresses = await self._sync_service(view, servers.ports) if is_served else ()
        await self._write_status(
            "gateways", view, build_gateway_status(view.object, listeners, attached, addresses, now)
        )

    async def _sync_service(self, view: View, ports: Mapping[int, Sequence[int]]) -> Sequence[str]:
        """Point the Gateway's Service at ``ports``. Returns the Service's addresses; it may have none yet."""
        name = service_name(view.name)
        existing = self._backends.services.get(view.namespace, name)
        if existing is not None and view.uid not in [
            reference["uid"] for reference in existing.metadata.get("ownerReferences") or ()
        ]:
            self._writes.record_failure(view.key, f"the Service {name} exists and does not belong to the Gateway")
            return ()
        wanted = build_service_and_slices(view.object, self._addresses, ports)
        applied, now = self._applied.get(view.key), self.context.clock.monotonic()
        if applied is not None and applied.wanted == wanted:
            stored = [existing, *(self._slices.get(view.namespace, item["metadata"]["name"]) for item in wanted[1])]
            is_intact = [item.revision for item in stored if item is not None] == applied.revisions
            if is_intact or now < applied.written_at + REAPPLY_SECONDS:
                if not is_intact:
                    self._recheck_gateway_later(view.key)
                service = applied.service if existing is None else existing.object
                return gateway_addresses(service, has_pool=self._has_address_pool)
        self._applied.pop(view.key, None)
        try:
            written = [await self._client.apply(SERVICES, wanted[0])]
            written += [await self._client.apply(ENDPOINTSLICES, item) for item in wanted[1]]
        except (StatusError, TransportError) as error:
            self.context.log.warning("the Service of a Gateway was not written", gateway=view.key, reason=str(error))
            self._writes.record_failure(view.key, error)
            return ()
        revisions = [int(item["metadata"]["resourceVersion"]) for item in written]
        self._applied[view.key] = _AppliedObjects(wanted, revisions, written[0], now)
        self._recheck_gateway_later(view.key)  # If the watch is broken, no event may ever show these objects.
        return gateway_addresses(written[0], has_pool=self._has_address_pool)

    def _recheck_gateway_later(self, key: str) -> None:
        self._changes.add_key(f"gateways/{key}")
        self._writes.request_later_update(self.context)

    async def _write_status(self, resource: str, view: View, status: Object) -> None:
        if all(view.status.get(key) == value for key, value in status.items()):
            return
        # The lists in the status include the entries of other controllers.
        change = {"metadata": {"resourceVersion": str(view.revision)}, "status": status}
        try:
            await self._client.patch(self._kinds[resource], view.name, view.namespace, change, subresource="status")
        except (StatusError, TransportError) as error:
            if isinstance(error, StatusError) and error.reason == "Conflict":
                self._changes.add_key(f"{resource}/{view.key}")
                self.context.send_after(CONFLICT_SECONDS, Enqueue("", [], [], 0))
                return
            self.context.log.warning("a status was not written", object=f"{resource}/{view.key}", reason=str(error))
            self._writes.record_failure(f"{resource}/{view.key}", error)

    # Certificates

    def _listener_tls_context(self, listener: GatewayListener) -> ssl.SSLContext:
        """The TLS context for the listener's first certificate. The listener must be valid."""
        tls_context = self._load_tls_context("/".join(listener.certificates[0]))
        assert isinstance(tls_context, ssl.SSLContext)
        return tls_context

    def _check_tls_secret(self, namespace: str, name: str) -> str:
        self._lookups.append(f"secrets/{namespace}/{name}")
        context_or_error = self._load_tls_context(f"{namespace}/{name}")
        return "" if isinstance(context_or_error, ssl.SSLContext) else str(context_or_error)

    def _load_tls_context(self, key: str) -> ssl.SSLContext | ValueError:
        secret = self._secrets.get_key(key)
        if secret is None:
            return ValueError("it does not exist")
        if key not in self._contexts or self._contexts[key][0] != secret.revision:
            try:
                self._contexts[key] = secret.revision, context_from_secret(secret.object)
            except ValueError as error:
                self._contexts[key] = secret.revision, error
        return self._contexts[key][1]

    # Connections and requests

    async def _choose_stream_endpoints(self, key: str, port: int, host: str) -> Sequence[Endpoint]:
        """The endpoints to try, in order, for a connection of a TCPRoute or TLSRoute."""
        table = self._tables.get(key, {}).get(port)
        entry = None if table is None else table.find(RequestAttributes(host, "/", "", {}, {}))
        share = None if entry is None else entry.rule.choose_backend(self.context.random.random())
        if share is None or share.backend is None:
            return ()
        endpoints = await self._backends.resolve_endpoints(share.backend)
        return tuple(round_robin(endpoints, next(self._round_robin)))

    async def _handle_request(self, key: str, port: int, request: web.BaseRequest) -> web.StreamResponse:
        table, host = self._tables.get(key, {}).get(port), parse_host_header(request.host)
        entry = None
        if table is not None:
            entry = table.find(RequestAttributes(host, request.path, request.method, request.headers, request.query))
        if entry is None:
            return error_response(request, 404, "No route serves this request.")
        rule, target = entry.rule, request.raw_path
        if rule.is_denied:
            return error_response(request, 500, "This route has a filter that Podium lacks.")
        cors = find_cors_filter(rule.filters)
        if cors is not None and is_preflight(request.method, request.headers):
            return web.Response(status=204, headers=preflight_response_headers(cors, request.headers))
        scheme = "https" if request.secure else "http"
        redirection = build_redirect(rule.filters, scheme, port, host, target, entry.prefix)
        if redirection is not None:
            return web.Response(status=redirection.code, headers={"Location": redirection.location})
        share = rule.choose_backend(self.context.random.random())
        if share is None or share.backend is None:
            return error_response(request, 500, "The route has no valid backend.")
        endpoints = await self._backends.resolve_endpoints(share.backend)
        if not endpoints:
            return error_response(request, 503, self._backends.describe_missing_endpoints(share.backend))
        changes = await self._build_forwarding_changes(request, entry, share, cors)
        http2 = self._backends.speaks_http2(share.backend, request)
        return await self._forwarder.forward(
            request, round_robin(endpoints, next(self._round_robin)), changes, http2=http2
        )

    async def _build_forwarding_changes(
        self, request: web.BaseRequest, entry: RouteEntry, share: WeightedBackend, cors: Object | None
    ) -> ForwardingChanges:
        filters = [*entry.rule.filters, *share.filters]
        rewritten = rewrite_url(filters, request.raw_path, entry.prefix)

        def change_request(headers: Any) -> None:
            if rewritten.host:
                headers["Host"] = rewritten.host
            change_headers("RequestHeaderModifier", filters, headers)

        def change_response(headers: Any) -> None:
            if cors is not None:
                headers.update(cors_response_headers(cors, request.headers))
            change_headers("ResponseHeaderModifier", filters, headers)

        mirrors = [mirror async for mirror in self._choose_mirrors(request, entry.rule.mirrors)]
        return ForwardingChanges(rewritten.target, change_request, change_response, entry.rule.timeout_seconds, mirrors)

    async def _choose_mirrors(self, request: web.BaseRequest, rules: Iterable[Copied]) -> AsyncIterator[MirrorTarget]:
        for rule in rules:
            endpoints = await self._backends.resolve_endpoints(rule.backend)
            if endpoints and self.context.random.random() < rule.fraction:
                endpoint = endpoints[next(self._round_robin) % len(endpoints)]
                yield MirrorTarget(endpoint, self._backends.speaks_http2(rule.backend, request))


def _select_keys(subjects: Iterable[str], resource: str) -> list[str]:
    """The distinct keys of the subjects of one resource."""
    return list(dict.fromkeys(subject.partition("/")[2] for subject in subjects if subject.startswith(f"{resource}/")))


def _keys_on_crd_established(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update when a CRD of Gateway API becomes Established."""
    if new is None or not new.name.endswith(GROUP) or "Established" not in get_definition_summary(new).holds:
        return ()
    return () if old is not None and "Established" in get_definition_summary(old).holds else UPDATE_NOW


def find_required_kinds(kinds: Iterable[Kind]) -> dict[str, Kind] | None:
    """The kind of each resource in ``REQUIRED_RESOURCES``; None unless all of these resources are defined."""
    required = {kind.resource: kind for kind in kinds if kind.group == GROUP and kind.resource in REQUIRED_RESOURCES}
    return required if len(required) == len(REQUIRED_RESOURCES) else None
