"""``HttpServer``: the actor that serves HTTPS, authenticates callers and forwards requests to the API server.

It holds no cluster state, so it can restart at any time and can run in another process. Its child actors receive the
events of the watches that it serves.
"""

import asyncio
import socket
import ssl
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

import msgspec
from aiohttp import web

from actors import Actor, Exit, Ref
from orchestrator.api.custom.definition import CUSTOM_PATCH_TYPES, CustomResource
from orchestrator.api.groups.apiregistration import REPLACEABLE
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.aggregated import forward_if_aggregated
from orchestrator.apiserver.http.audit import CURRENT
from orchestrator.apiserver.http.cluster_info import serve_cluster_info
from orchestrator.apiserver.http.deadline import parse_timeout
from orchestrator.apiserver.http.definitions import CatalogReplica
from orchestrator.apiserver.http.delete_query import (
    EMPTY_POLICY_WARNING,
    IGNORED_QUERY_WARNING,
    drop_ignored_options,
    has_empty_policy,
)
from orchestrator.apiserver.http.deprecations import get_deprecation_warning
from orchestrator.apiserver.http.encoding.bodies import (
    body_to_msgpack,
    parse_patch_type,
    patch_to_msgpack,
)
from orchestrator.apiserver.http.encoding.forms import Form, select_form, select_json_form
from orchestrator.apiserver.http.encoding.list_cache import ListCache, ListCacheEntry
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML, negotiate_media_type
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.encoding.protobuf import has_protobuf
from orchestrator.apiserver.http.encoding.responses import (
    ResponseFormat,
    build_http_response,
    prefer_protobuf,
    select_shard,
)
from orchestrator.apiserver.http.history import AT, find_revision, require_historical_read, serve_historical_read
from orchestrator.apiserver.http.identity import CallerAuthenticator
from orchestrator.apiserver.http.limits.bodies import BodyGate, WriteRefused, read_body
from orchestrator.apiserver.http.limits.list_memory import ListClaim, ListMemory
from orchestrator.apiserver.http.limits.slow_readers import (
    BUILD_TURN_SECONDS,
    WRITE_BYTES,
    LargeResponse,
    SlowReaderMonitor,
)
from orchestrator.apiserver.http.metrics import REPORT_PATH, DegradationMetrics, FetchDegradations
from orchestrator.apiserver.http.middleware import (
    add_default_headers,
    audit_request,
    authenticate_caller,
    authorize_path,
    convert_errors,
    limit_connections,
)
from orchestrator.apiserver.http.nonresource import (
    ApiDocuments,
    make_not_found_response,
    serve_component_status,
    serve_flags,
    serve_health,
    serve_health_metrics,
    serve_key_set,
    serve_metrics,
    serve_openid_configuration,
    serve_status_report,
    wants_indented_json,
)
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.pending_writes import ORDERED_VERBS, PendingWrites
from orchestrator.apiserver.http.query import WRITES, default_manager, parse_boolean, parse_query_options
from orchestrator.apiserver.http.request_counts import CountRequests, RequestCount, RequestCounter
from orchestrator.apiserver.http.request_metrics import RequestMetrics
from orchestrator.apiserver.http.resolution import authorize_request, resolve_verb
from orchestrator.apiserver.http.routing import (
    ANY_METHOD,
    CORE_RESOURCES,
    GROUP_RESOURCES,
    READ_METHODS,
    Access,
    Exchange,
    Middleware,
    Route,
    Router,
    ServerState,
)
from orchestrator.apiserver.http.session_requests import SessionRequests
from orchestrator.apiserver.http.verbs import VERBS, body_kind
from orchestrator.apiserver.http.warming.warmer import CacheWarmer
from orchestrator.apiserver.http.watch_stream import stream_watch
from orchestrator.apiserver.http.watching import WatchEventEncoder, WatchSink
from orchestrator.apiserver.http.websocket_streams import is_websocket
from orchestrator.apiserver.offloading import Offloader, is_simulated
from orchestrator.apiserver.reads.item_slices import LIST_VERBS, ItemCollector
from orchestrator.apiserver.reads.local import LocalReader
from orchestrator.apiserver.reads.watch import starts_with_current_state
from orchestrator.apiserver.streaming.routes import STREAMING_ROUTES
from orchestrator.apiserver.writes.delete_options import UNSAFE_OPTION
from orchestrator.client.metrics.components import ComponentMetrics
from orchestrator.client.nodes.joining import CLUSTER_INFO_PATH
from orchestrator.client.protocol import ApiRequest, ItemSlice, Options, PatchType, Request, Response, Verb
from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.server import Http2WebServer
from orchestrator.store.local_access import LocalAccess

OPENID_PATH = "/.well-known/openid-configuration"
STOP_SECONDS = 2.0
"""How long open requests may still run when the actor stops."""
DOCUMENT_PATTERNS = (
    "/",
    "/version",
    "/api",
    "/api/{version}",
    "/apis",
    "/apis/{group}",
    "/apis/{group}/{version}",
    "/openapi/v2",
    "/openapi/v3/{path...}",
    "/{path...}",  # other spellings of these paths, and 404 for an unknown path
)


class HttpServer(Actor):
    """The HTTP server of the API. ``list_routes`` is its routing table, and ``list_middleware`` its middleware.

    ``tls`` None: serves plain HTTP. ``port`` 0: listens on a free port, which the attribute ``port`` returns.

    ``listener`` is a socket to accept connections from, in place of ``host`` and ``port``; it stays open when the actor
    stops. ``report`` returns the document for ``podium status``. ``extra_routes`` are served in addition to the
    API's routes, for example the routes of the web page. ``metrics`` returns the metrics of the controllers and the
    scheduler; by default, those of this process are served. ``local_reads`` serves a GET without a message if the API
    server runs in this process. ``degradations`` returns what does not work, for ``/metrics``. With
    ``encodes_ahead``, the objects of large kinds are encoded while the process is idle.
    """

    def __init__(
        self,
        api: Ref[ServerRequest],
        config: ServerConfig,
        *,
        host: str = "127.0.0.1",
        port: int = 0,
        tls: ssl.SSLContext | None = None,
        listener: socket.socket | None = None,
        report: Callable[[], Awaitable[Object]] | None = None,
        extra_routes: Sequence[Route] = (),
        metrics: Callable[[], Awaitable[list[ComponentMetrics]]] | None = None,
        local_reads: LocalAccess[LocalReader] | None = None,
        degradations: FetchDegradations | None = None,
        encodes_ahead: bool = False,
    ) -> None:
        self._encodes_ahead = encodes_ahead
        self._warmer: CacheWarmer | None = None
        self._component_metrics = metrics
        self._degradation_metrics = DegradationMetrics(degradations)
        self._local_reads = local_reads or LocalAccess()
        self._extra_routes = extra_routes
        self._listener = listener
        self._report = report
        self._api = api
        self._config = config
        self._host = host
        self._port = port
        self._tls = tls
        self._started_at = 0.0
        self._cache = ObjectCache()
        self._lists = ListCache()
        self._request_metrics = RequestMetrics()
        self._request_counter: RequestCounter | None = None
        self._documents = ApiDocuments(lambda: f"{self._host}:{self._port}")

    @property
    def port(self) -> int:
        """The port on which the started actor listens."""
        return self._port

    async def start(self) -> None:
        self._started_at = self.context.clock.time()
        self._authenticator = CallerAuthenticator(self._api, self.context.clock, self._config.keys)
        schema = self._config.features.served_schema
        self._definitions = CatalogReplica(self.context, self._api, self._local_reads, schema)
        self._streams = self._definitions.streams
        self._offloader = Offloader(self.context.clock)
        self._state = ServerState(
            self, self._api, self._config, self._definitions, self._offloader, PendingWrites(), ListMemory()
        )
        self._items = ItemCollector(self.context)
        self._bodies = BodyGate(self._api, self.context.random)
        self._slow_readers = SlowReaderMonitor()
        self._server = Http2WebServer(self._handle_request)
        self._server.blocking_observer = self._slow_readers
        self._router = Router(self.list_routes(), self.list_middleware())
        self._port = self._server.listen(await self._bind_sockets(), self._tls).port
        if self._config.keys is not None:
            self._config.keys.retirement_listeners.append(self._end_retired_access)
        if self._encodes_ahead and not is_simulated(self.context.clock):
            minor = self._config.features.minor
            self._warmer = CacheWarmer(self.context, self._api, self._definitions, self._cache, minor)
            self._warmer.start()

    def _end_retired_access(self, issuers: set[object]) -> None:
        """End the watches and terminals that a retired key may have opened. Clients with valid tokens reconnect."""
        self._authenticator.forget_tokens()
        self._server.abort_unverified_connections(issuers)

    async def _bind_sockets(self) -> list[socket.socket]:
        if self._listener is not None:
            return [self._listener.dup()]
        # None listens on all addresses; "::" would listen only on IPv6.
        return await bind_sockets(host=None if self._host == "::" else self._host, port=self._port)

    async def stop(self, exit: Exit) -> None:
        if self._config.keys is not None and self._end_retired_access in self._config.keys.retirement_listeners:
            self._config.keys.retirement_listeners.remove(self._end_retired_access)
        try:
            await self._server.stop_listening()
            await self._streams.end_all()
            await self._server.close(STOP_SECONDS)
        except asyncio.CancelledError:  # In virtual time, the supervisor's deadline does not wait for real sockets.
            self._server.abort_connections()
            raise
        finally:
            self._offloader.close()

    async def receive(self, message: ItemSlice | CountRequests) -> bool | list[RequestCount]:
        if isinstance(message, ItemSlice):
            return self._items.add_slice(message)
        if self._request_counter is None:
            self._request_counter = RequestCounter(message.clients)
            self._router = Router(self.list_routes(), self.list_middleware())
        return self._request_counter.list_counts()

    # Routing

    def list_routes(self) -> list[Route]:
        """The routing table. The table is also available before the actor starts."""
        public, authenticated, authorized = Access.PUBLIC, Access.AUTHENTICATED, Access.PATH_AUTHORIZED
        serve_document = self._documents.serve_document
        serve_earlier_state = partial(
            serve_historical_read, self.serve_resource, partial(authorize_path, serve_document)
        )
        serve_all_metrics = partial(
            serve_metrics, self._request_metrics, self._component_metrics, self._degradation_metrics
        )
        report_handlers = [] if self._report is None else [partial(serve_status_report, self._report)]
        return [
            *self._extra_routes,
            *STREAMING_ROUTES,
            Route(ANY_METHOD, CORE_RESOURCES, self._serve_resource, authenticated),
            Route(ANY_METHOD, GROUP_RESOURCES, self._serve_resource, authenticated),
            Route(READ_METHODS, CLUSTER_INFO_PATH, serve_cluster_info, public),
            Route(READ_METHODS, AT + "{moment}/{path...}", serve_earlier_state, authenticated),
            *(Route(ANY_METHOD, REPORT_PATH, handler, authorized) for handler in report_handlers),
            Route(ANY_METHOD, "/healthz/{check...}", serve_health, authorized, ignores_leading_slashes=True),
            Route(ANY_METHOD, "/livez/{check...}", serve_health, authorized, ignores_leading_slashes=True),
            Route(ANY_METHOD, "/readyz/{check...}", serve_health, authorized, ignores_leading_slashes=True),
            Route(READ_METHODS, "/statusz", partial(serve_component_status, self._started_at), authorized),
            Route(READ_METHODS, "/flagz", serve_flags, authorized),
            Route(ANY_METHOD, "/metrics", serve_all_metrics, authorized),
            Route(ANY_METHOD, "/metrics/slis", serve_health_metrics, authorized),
            Route(ANY_METHOD, "/openid/v1/jwks", serve_key_set, authorized, ignores_trailing_slashes=True),
            Route(ANY_METHOD, OPENID_PATH, serve_openid_configuration, authorized, ignores_trailing_slashes=True),
            *(Route(ANY_METHOD, pattern, serve_document, authorized) for pattern in DOCUMENT_PATTERNS),
        ]

    def list_middleware(self) -> list[Middleware]:
        """The middleware of the started actor, outermost first."""
        return [
            *([] if self._config.audit is None else [Middleware(audit_request)]),
            *([] if self._request_counter is None else [Middleware(self._request_counter.count_request)]),
            Middleware(self._request_metrics.measure_request),
            Middleware(add_default_headers),
            Middleware(convert_errors),
            Middleware(partial(authenticate_caller, self._authenticator), Access.AUTHENTICATED),
            Middleware(partial(limit_connections, self._server.connection_table), Access.AUTHENTICATED),
            Middleware(SessionRequests(self.context, self._api).track_request, Access.AUTHENTICATED),
            Middleware(authorize_path, Access.PATH_AUTHORIZED),
        ]

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        handler, path = self._router.resolve_path(request.path)
        exchange = Exchange(self._state, request, request.headers.get("Audit-Id") or self._generate_audit_id(), path)
        try:
            response = await handler(exchange)
            if isinstance(response, web.Response) and isinstance(body := response.body, bytes):
                if len(body) <= WRITE_BYTES:
                    return response
                response = LargeResponse(response.status, response.headers, [body])
                del body  # An equal body of another list may replace it.
            if isinstance(response, LargeResponse) and request.method != "HEAD":
                self._state.pending_writes.release(request)
                await self._send_large_response(exchange, response)
            return response
        finally:
            exchange.end_turn()
            if request.method != "GET":
                self._state.pending_writes.release(request)

    async def _send_large_response(self, exchange: Exchange, response: LargeResponse) -> None:
        user, claim = "" if exchange.identity is None else exchange.identity.user, exchange.list_claim
        if claim is not None:
            await self._state.list_memory.hold(claim, response.pieces, len, 2 * WRITE_BYTES)
        await self._slow_readers.send_large_response(
            exchange.request, user, response, claim.added_bytes if claim else 0
        )

    def _generate_audit_id(self) -> str:
        text = f"{self.context.random.getrandbits(128):032x}"
        return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"

    # Resources

    async def _serve_resource(self, exchange: Exchange) -> web.StreamResponse:
        path = exchange.resource_path
        assert path is not None
        if path.target.group in REPLACEABLE and (response := await forward_if_aggregated(exchange)) is not None:
            return response
        return await self.serve_resource(exchange, path)

    async def serve_resource(
        self, exchange: Exchange, path: ResourcePath, moment: str | None = None
    ) -> web.StreamResponse:
        """Serve a request for a resource. With ``moment``, the resource is read at that earlier time."""
        resource = await self._definitions.find_resource(path.target)
        if resource is None:
            aggregated = await forward_if_aggregated(exchange) if moment is None else None
            return await self._refuse_unknown_resource(exchange, path) if aggregated is None else aggregated
        try:
            verb = VERBS[resolve_verb(exchange, path, resource)]
            if moment is not None:
                require_historical_read(verb, path.target.group, path.target.subresource)
            view = self._negotiate_format(exchange.request)
            if view.media.type == PROTOBUF and not has_protobuf(resource, view.media):
                raise errors.not_acceptable((JSON, YAML))
            if verb in (Verb.LIST, Verb.WATCH) and not is_websocket(exchange.request.headers):
                view = prefer_protobuf(view, resource, exchange.request.headers.get("Accept", ""))
            if "ShardedListAndWatch" in self._config.features.gates:
                view = select_shard(view, verb, exchange.request.query.get("shardSelector", ""))
            api_request = await self._decode_request(exchange, verb, path, resource)
        except WriteRefused as refusal:
            return await self._encode_response(refusal.response, view, resource)
        except errors.StatusError:
            await authorize_request(exchange, path)
            raise
        # The API server authorizes each request, but only after the history has been searched, without knowing of
        # the prefix ``/watch/``, and without auditing the end of a watch.
        if moment is not None or path.watch or (verb is Verb.WATCH and self._config.audit is not None):
            await authorize_request(exchange, path)
        return await self._perform_request(exchange, api_request, resource, view, moment)

    async def _refuse_unknown_resource(self, exchange: Exchange, path: ResourcePath) -> web.Response:
        await authorize_request(exchange, path)
        group = path.target.group
        if any(served.group == group for served in self._definitions.catalog.select_group(group).served):
            raise errors.no_such_route()
        return make_not_found_response(exchange)

    async def _perform_request(
        self, exchange: Exchange, api_request: Request, resource: Resource, view: ResponseFormat, moment: str | None
    ) -> web.StreamResponse:
        request, who, verb = exchange.request, exchange.user, api_request.verb
        ignored_options: Sequence[str] = ()
        has_body = bool(api_request.body)
        if request.method == "DELETE":
            api_request, ignored_options = drop_ignored_options(api_request)
            if not api_request.body and parse_boolean(request.query.get(UNSAFE_OPTION, "false")):
                api_request = msgspec.structs.replace(api_request, body=encode_part({UNSAFE_OPTION: True}))
        is_list, is_watch = verb is Verb.LIST, verb is Verb.WATCH
        if is_list or (is_watch and starts_with_current_state(api_request.options)):
            exchange.list_claim = ListClaim(who)
        elif is_watch:
            exchange.turn = await self._slow_readers.take_turn(who.user, BUILD_TURN_SECONDS)
        past = None if moment is None else await find_revision(exchange, moment)
        if past is not None:
            api_request = with_options(api_request, at=past.revision)
        seconds = 0.0 if is_watch else parse_timeout(request.query.get("timeout", ""))
        audit_state, entry = CURRENT.get(), None
        if is_list or is_watch:
            form = select_form(resource, view.media, view.minor)
            if is_watch and is_websocket(request.headers):
                form = select_json_form(resource, view.media)
            # The audit log may record the items, so they are neither omitted nor cut to their metadata then.
            if audit_state is None and past is None and view.media.as_kind != "Table" and view.shard is None:
                entry = self._lists.get_entry(api_request, form)
                unless = None if entry.cached is None else entry.cached.stamp
                api_request = with_options(api_request, unless=unless, metadata_only=form.is_partial)
        message = (
            ApiRequest(who, api_request) if audit_state is None else audit_state.build_api_request(who, api_request)
        )
        if is_watch:
            encoder = WatchEventEncoder(
                resource, view, form, self._cache, self.context.clock.time, self._offloader, entry
            )
            audit_id = self._generate_audit_id() if audit_state is None else audit_state.origin.audit_id
            sink = self.get_sink_factory(resource)
            note_list = partial(self._note_list, resource, form)
            result = await stream_watch(
                exchange, message, encoder, self._slow_readers, self._items, audit_id, sink, note_list
            )
            return await self._encode_response(result, view, resource) if isinstance(result, Response) else result
        if verb in LIST_VERBS:
            ask = partial(self._items.fetch_response, lambda call: self.call_api_server(request, call, seconds))
            response = await self._state.list_memory.fetch_list(exchange.list_claim, ask, message, entry)
        else:
            response = await self.call_api_server(request, message, seconds)
        exchange.changed_nothing = response.changed_nothing
        if is_list:
            self._note_list(resource, form, response)
        elif response.code == 201 and self._warmer is not None:
            self._warmer.note_creations(1)
        if ignored_options:
            response = self.warn_of_ignored_options(request, ", ".join(ignored_options), response)
        if request.method == "DELETE" and has_empty_policy(request.query, has_body=has_body):
            response = self.warn_of_empty_policy(request, response)
        if deprecated := get_deprecation_warning(resource):
            response = msgspec.structs.replace(response, warnings=(deprecated, *response.warnings))
        return await self._encode_response(response, view, resource, None if past is None else past.at, entry)

    def _note_list(self, resource: Resource, form: Form, response: Response) -> None:
        if self._warmer is not None:
            self._warmer.note_list(resource, form, response)

    def warn_of_ignored_options(self, request: web.BaseRequest, names: str, response: Response) -> Response:
        return msgspec.structs.replace(response, warnings=(*response.warnings, IGNORED_QUERY_WARNING + names))

    def warn_of_empty_policy(self, request: web.BaseRequest, response: Response) -> Response:
        return msgspec.structs.replace(response, warnings=(*response.warnings, EMPTY_POLICY_WARNING))

    async def call_api_server(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
        """Let the API server perform ``call``, the decoded ``request``."""
        reader = self._local_reads.reader
        if reader is not None and (local_response := reader.serve_nowait(call)) is not None:
            return local_response
        if call.request.verb in ORDERED_VERBS:
            self._state.pending_writes.add(request, call.request, call.identity.user)
        elif call.request.verb is Verb.LIST:
            await self._state.pending_writes.wait_for_user(call.identity.user)
        response: Response = await self._api.ask(call, seconds)
        return response

    async def _encode_response(
        self,
        response: Response,
        view: ResponseFormat,
        resource: Resource,
        now: float | None = None,
        entry: ListCacheEntry | None = None,
    ) -> web.StreamResponse:
        now = self.context.clock.time() if now is None else now
        return await build_http_response(response, view, resource, self._cache, now, self._offloader, entry)

    def get_sink_factory(self, resource: Resource) -> Callable[[asyncio.Queue[Any]], Actor]:
        """The factory of the actor that receives the events of a watch."""
        return WatchSink

    def _negotiate_format(self, request: web.BaseRequest) -> ResponseFormat:
        headers = request.headers
        media = negotiate_media_type(headers.get("Accept", ""))
        indented = wants_indented_json(request)
        include = request.query.get("includeObject") or "Metadata"
        if media.as_kind == "Table" and include not in ("Metadata", "Object", "None"):
            reason = f"includeObject: Invalid value: {quote(include)}: must be 'Metadata', 'Object', 'None', or empty"
            raise errors.bad_request(f"Unable to convert to Table as requested: {reason}")
        compressed = "gzip" in headers.get("Accept-Encoding", "")
        return ResponseFormat(media, indented, compressed, include, self._config.features.minor)

    async def _decode_request(self, exchange: Exchange, verb: Verb, path: ResourcePath, resource: Resource) -> Request:
        """The API request of an HTTP request. Raises ``WriteRefused`` without reading the body."""
        request = exchange.request
        kind = parse_patch_type(request.headers.get("Content-Type", "")) if verb == Verb.PATCH else None
        if kind is PatchType.STRATEGIC and isinstance(resource, CustomResource):
            raise errors.unsupported_media_type(CUSTOM_PATCH_TYPES)
        options = parse_query_options(request.query, verb, kind)
        if verb in WRITES and not options.field_manager and kind is not PatchType.APPLY:
            options = with_field_manager(options, default_manager(request.headers.get("User-Agent", "")))
        bodiless = Request(verb, path.target, b"", kind, options)
        if verb in (Verb.GET, Verb.LIST, Verb.WATCH):
            return bodiless
        if verb in ORDERED_VERBS:
            self._state.pending_writes.begin(request, bodiless, exchange.user.user)
        async with await self._bodies.admit(request, exchange.user, bodiless):
            raw = await read_body(request)
            if kind is not None:
                body = await self._offloader.run(patch_to_msgpack, raw, kind)
            else:
                content_type = request.headers.get("Content-Type", "")
                body = await self._offloader.run(
                    body_to_msgpack, raw, content_type, body_kind(request.method, path, resource), resource.minor
                )
        encoded, problems, order = body
        return Request(verb, path.target, encoded, kind, options, problems=problems, order=order)


def with_field_manager(options: Options, manager: str) -> Options:
    return msgspec.structs.replace(options, field_manager=manager)


def with_options(request: Request, **changes: Any) -> Request:
    return msgspec.structs.replace(request, options=msgspec.structs.replace(request.options, **changes))
