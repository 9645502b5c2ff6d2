"""``HttpDoor``: the actor that serves HTTPS, authenticates callers and forwards requests to the API server.

It holds no cluster state, so it can restart at any time and can run in another process. Its child actors receive the
events of the watches that it serves.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any
from urllib.parse import quote as url_quote
from urllib.parse import unquote

import msgspec
import orjson
from aiohttp import web

from actors import Actor, ActorError, AskTimeout, Exit, Ref
from orchestrator.api.apiregistration import REPLACEABLE
from orchestrator.api.custom.definition import CUSTOM_PATCH_TYPES, CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.door_messages import (
    Authorize,
    Fetch,
    FindBackend,
    FindServer,
    FoundMoment,
    Locate,
)
from orchestrator.apiserver.http.answers import FLOW_HEADERS, View, answer, document_answer, status_answer
from orchestrator.apiserver.http.binary import has_protobuf
from orchestrator.apiserver.http.bodies import MAX_BODY_BYTES, Body, encode_body, encode_patch, patch_type
from orchestrator.apiserver.http.closing import Server, abort_silent, stop_accepting
from orchestrator.apiserver.http.cluster import is_cluster, serve_cluster
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS, timeout_seconds
from orchestrator.apiserver.http.definitions import Definitions
from orchestrator.apiserver.http.deprecations import deprecation_of
from orchestrator.apiserver.http.identity import Callers
from orchestrator.apiserver.http.jsoncache import JsonCache
from orchestrator.apiserver.http.listcache import Entry, ListCache
from orchestrator.apiserver.http.measures import Requests, actor_lines, level_lines
from orchestrator.apiserver.http.negotiation import JSON, PROTOBUF, YAML, MediaType, choose
from orchestrator.apiserver.http.past import AT, check, serve_past
from orchestrator.apiserver.http.paths import ResourcePath, resource_path
from orchestrator.apiserver.http.plain import (
    METRICS_TEXT,
    Document,
    health_document,
    health_metrics,
    is_health,
    plain_document,
    process_metrics,
    respond,
)
from orchestrator.apiserver.http.query import boolean, default_manager, options_of
from orchestrator.apiserver.http.verbs import OPTIONS_OF, PROXIED, body_kind, verb_of
from orchestrator.apiserver.http.visit import CLIENT_GONE, CURRENT, Visit, begin, followed, start
from orchestrator.apiserver.http.watch_stream import stream_watch
from orchestrator.apiserver.http.watching import WatchForm, WatchSink
from orchestrator.apiserver.kubelets.paths import serve_kubelet
from orchestrator.apiserver.streaming.forward import forward
from orchestrator.apiserver.streaming.logs import stream_log
from orchestrator.apiserver.streaming.ports import stream_ports
from orchestrator.apiserver.streaming.program import connect_options
from orchestrator.apiserver.streaming.remote import stream_remote
from orchestrator.client.protocol import ApiRequest, Identity, Options, PatchType, Request, Response, Target, Verb
from orchestrator.forwarding.headers import upgrade_of
from orchestrator.ui.routes import CHAIN, WHY, is_own, is_page, serve_own, serve_page, serve_why

if TYPE_CHECKING:
    from orchestrator.apiserver.aggregation.openapi import Descriptions
    from orchestrator.ui.reasons import Replay

REPORT_PATH = "/podium/v1/status"
"""Serves the output of ``podium status``, to callers with access to this path. Not part of the Kubernetes API."""
STOP_SECONDS = 2.0
"""How long open requests may still run when the actor stops."""
MAX_LINE_BYTES = 1024 * 1024
"""The maximum length of a request line (Go's default). The command of an exec is in its query."""
BROWSERS = ("curl", "Wget", "Mozilla")
DEFAULT_VIEW = View(MediaType(JSON))
PRETTY_VIEW = View(MediaType(JSON), pretty=True)
"""The format of the error when no requested format is available."""


class HttpDoor(Actor):
    """``tls`` None: serves plain HTTP. ``port`` 0: listens on a free port, which the attribute ``port`` returns.

    ``listener`` is a socket to accept connections from, in place of ``host`` and ``port``; it stays open when the actor
    stops. ``report`` returns the document for ``podium status``, ``replay`` explains why a pod has its node.
    """

    def __init__(
        self,
        api: Ref[Any],
        config: ServerConfig,
        *,
        host: str = "127.0.0.1",
        port: int = 0,
        tls: ssl.SSLContext | None = None,
        listener: socket.socket | None = None,
        report: Callable[[], Awaitable[Object]] | None = None,
        replay: Replay | None = None,
    ) -> None:
        self._replay = replay
        self._listener = listener
        self._report = report
        self._api = api
        self._config = config
        self._host = host
        self._port = port
        self._tls = tls
        self._cache = JsonCache()
        self._lists = ListCache()
        self._requests = Requests()
        self._descriptions: Descriptions | None = None

    @property
    def port(self) -> int:
        """The port on which the started actor listens."""
        return self._port

    async def start(self) -> None:
        self._callers = Callers(self._api, self.context.clock)
        self._definitions = Definitions(self.context, self._api)
        self._streams = self._definitions.streams
        # Cancels the handler when its client disconnects. Otherwise an abandoned watch would run until its timeout.
        self._server = Server(self._handle, access_log=None, handler_cancellation=True, max_line_size=MAX_LINE_BYTES)
        self._runner = web.ServerRunner(self._server, handle_signals=False, shutdown_timeout=STOP_SECONDS)
        await self._runner.setup()
        await self._site().start()
        self._port = self._runner.addresses[0][1]

    def _site(self) -> web.BaseSite:
        if self._listener is not None:
            return web.SockSite(self._runner, self._listener.dup(), ssl_context=self._tls)
        # None listens on all addresses; "::" would listen only on IPv6.
        host = None if self._host == "::" else self._host
        return web.TCPSite(self._runner, host, self._port, ssl_context=self._tls)

    async def stop(self, exit: Exit) -> None:
        transports = stop_accepting(self._server)
        await self._streams.end()
        await self._runner.cleanup()
        abort_silent(transports)

    async def receive(self, message: Any) -> Any:
        return await super().receive(message)

    # Handling of one request

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        if self._config.audit is None:
            return await self._served(request, request.headers.get("Audit-Id") or self._audit_id())
        audit_id = request.headers.get("Audit-Id") or self._audit_id()
        visit = Visit(request, audit_id, self.context.clock.time())
        return await followed(visit, self._api, self._served(request, audit_id))

    async def _served(self, request: web.BaseRequest, audit_id: str) -> web.StreamResponse:
        try:
            made = await self._answer(request)
        except errors.StatusError as error:
            made = status_answer(error.status, PRETTY_VIEW if error.code == 406 else DEFAULT_VIEW)
        except AskTimeout:
            made = status_answer(
                errors.timeout("request did not complete within the allotted timeout").status, DEFAULT_VIEW
            )
        except ActorError as gone:
            made = status_answer(errors.service_unavailable(str(gone)).status, DEFAULT_VIEW)
        except ConnectionError:
            return web.Response(status=CLIENT_GONE)
        except Exception as bug:
            self.context.log.exception("a request failed at the door", path=request.path)
            made = status_answer(errors.internal(str(bug)).status, DEFAULT_VIEW)
        if not made.prepared:
            made.headers["Cache-Control"] = made.headers.get("Cache-Control", "no-cache, private")
            made.headers["Audit-Id"] = audit_id
        return made

    def _audit_id(self) -> str:
        text = f"{self.context.random.getrandbits(128):032x}"
        return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"

    async def _answer(self, request: web.BaseRequest) -> web.StreamResponse:
        if is_page(request.path):
            return await serve_page(self, self._api, request)
        if is_cluster(request.path):
            return serve_cluster(self._config, request)
        return await self.serve(request, await self._callers.identity(request, REQUEST_SECONDS))

    async def serve(self, request: web.BaseRequest, who: Identity) -> web.StreamResponse:
        """Answer the request of an authenticated user."""
        if is_own(request.path):
            return await serve_own(self._api, request, who)
        text = unquote(request.path)
        path = resource_path(text)
        if path is None:
            if request.path in (WHY, CHAIN):
                return await serve_why(self._api, request, who, await self._definitions.current(), self._replay)
            if request.path.startswith(AT):
                return await serve_past(self, self._api, request, who)
            return await self._plain(request, who)
        if path.target.group in REPLACEABLE and (aggregated := await self._aggregated(request, who, text)):
            return aggregated
        return await self.resource(request, who, path)

    # Resources

    async def resource(
        self, request: web.BaseRequest, who: Identity, path: ResourcePath, moment: FoundMoment | None = None
    ) -> web.StreamResponse:
        """Answer a request for a resource; with ``moment``, as it was then."""
        target = path.target
        resource = await self._definitions.find(target)
        if resource is None:
            if moment is not None:
                raise errors.no_such_route()
            aggregated = await self._aggregated(request, who, unquote(request.path))
            if aggregated is not None:
                return aggregated
            if not any(one.group == target.group for one in self._definitions.catalog.served):
                return nowhere()
            raise errors.no_such_route()
        if moment is not None:
            check(verb_of(request, path, resource), target.group, target.subresource)
        if target.subresource in STREAMED and target.resource == "pods" and not target.group:
            with self._streams.held():
                return await self._stream(request, who, path)
        if target.subresource == "proxy" and "proxy" in resource.subresources:
            with self._streams.held():
                return await self._proxy(request, who, target)
        verb = verb_of(request, path, resource)
        view = self._view(request)
        if view.media.type == PROTOBUF and not has_protobuf(resource, view.media):
            raise errors.not_acceptable((JSON, YAML))
        asked = await self._request(request, verb, path, resource)
        if moment is not None:
            asked = at_revision(asked, moment.revision)
        visit, entry = CURRENT.get(), None
        # The list cache is bypassed when auditing, because the audit log may record the items.
        if verb is Verb.LIST and visit is None and not view.media.as_kind:
            entry = self._lists.entry(asked, resource)
            asked = asked if entry is None else entry.conditional(asked)
        message = ApiRequest(who, asked) if visit is None else visit.message(who, asked)
        if verb == Verb.WATCH:
            form = WatchForm(resource, view, self._cache, self.context.clock.time)
            audit_id = self._audit_id() if visit is None else visit.origin.audit_id
            sink = self.sink(resource)
            found = await stream_watch(self, self._api, request, message, form, self._streams, audit_id, sink)
            return await self._made(found, view, resource) if isinstance(found, Response) else found
        began, seconds = self.context.clock.monotonic(), timeout_seconds(request.query.get("timeout", ""))
        response = await self.ask(request, message, seconds)
        key = (verb.value, target.group, target.version, target.resource, target.subresource, response.code)
        self._requests.observe(key, self.context.clock.monotonic() - began)
        if deprecated := deprecation_of(resource):
            response = msgspec.structs.replace(response, warnings=(deprecated, *response.warnings))
        return await self._made(response, view, resource, None if moment is None else moment.at, entry)

    async def ask(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
        """Let the API server perform ``call``, the decoded ``request``."""
        response: Response = await self._api.ask(call, seconds)
        return response

    async def _made(
        self, response: Response, view: View, resource: Resource, now: float | None = None, entry: Entry | None = None
    ) -> web.Response:
        now = self.context.clock.time() if now is None else now
        return await answer(response, view, resource, self._cache, now, self.context.blocking, entry)

    def sink(self, resource: Resource) -> Callable[[asyncio.Queue[Any]], Actor]:
        """The factory of the actor that receives the events of a watch."""
        return WatchSink

    def _view(self, request: web.BaseRequest) -> View:
        headers = request.headers
        media = choose(headers.get("Accept", ""))
        agent = headers.get("User-Agent", "")
        pretty = request.query.get("pretty")
        indented = boolean(pretty) if pretty is not None else agent.startswith(BROWSERS)
        include = request.query.get("includeObject") or "Metadata"
        if media.as_kind == "Table" and include not in ("Metadata", "Object", "None"):
            why = f"includeObject: Invalid value: {quote(include)}: must be 'Metadata', 'Object', 'None', or empty"
            raise errors.bad_request(f"Unable to convert to Table as requested: {why}")
        compressed = "gzip" in headers.get("Accept-Encoding", "")
        return View(media, indented, compressed, include)

    async def _request(self, request: web.BaseRequest, verb: Verb, path: ResourcePath, resource: Resource) -> Request:
        kind = patch_type(request.headers.get("Content-Type", "")) if verb == Verb.PATCH else None
        if kind is PatchType.STRATEGIC and isinstance(resource, CustomResource):
            raise errors.unsupported_media_type(CUSTOM_PATCH_TYPES)
        options = options_of(request.query, OPTIONS_OF.get(request.method, "ListOptions"))
        if not options.field_manager and verb in (Verb.CREATE, Verb.UPDATE, Verb.PATCH) and kind is not PatchType.APPLY:
            options = with_manager(options, default_manager(request.headers.get("User-Agent", "")))
        body = Body(b"")
        if verb not in (Verb.GET, Verb.LIST, Verb.WATCH):
            raw = await read_body(request)
            if kind is not None:
                body = encode_patch(raw, kind)
            else:
                content_type = request.headers.get("Content-Type", "")
                body = encode_body(raw, content_type, body_kind(request.method, path, resource))
        encoded, problems, order = body
        return Request(verb, path.target, encoded, kind, options, problems=problems, order=order)

    async def _stream(self, request: web.BaseRequest, who: Identity, path: ResourcePath) -> web.StreamResponse:
        """Serve logs, exec, attach or port-forward."""
        target = path.target
        verb = "create" if request.method == "POST" else "get"
        container = request.query.get("container", "")
        begin(self._api)
        options = connect_options(request.query, target.subresource)
        asked = Locate(who, verb, target.namespace, target.name, target.subresource, container, options)
        located = await self._api.ask(asked, REQUEST_SECONDS)
        if located.status is not None:
            raise errors.from_status(located.status)
        start(self._api, request.headers)
        if target.subresource == "log":
            return await stream_log(self, request, located)
        if target.subresource == "portforward":
            return await stream_ports(self, request, located)
        return await stream_remote(self, request, located, target.subresource)

    async def _proxy(self, request: web.BaseRequest, who: Identity, target: Target) -> web.StreamResponse:
        """Forward the request to a pod, a Service or a kubelet."""
        verb = PROXIED.get(request.method)
        path = resource_path(request.path)
        if verb is None or path is None:
            raise errors.method_not_served()
        begin(self._api)
        found = await self._api.ask(
            FindBackend(who, verb, target.resource, target.namespace, target.name, path.rest), REQUEST_SECONDS
        )
        if found.status is not None:
            raise errors.from_status(found.status)
        start(self._api, request.headers)
        namespace = f"/namespaces/{target.namespace}" if target.namespace else ""
        prefix = f"/api/v1{namespace}/{target.resource}/{target.name}/proxy"
        if not path.rest and request.method in ("GET", "HEAD") and not upgrade_of(request.headers):
            # Relative links of a page need the trailing slash.
            query = request.rel_url.raw_query_string
            location = f"{url_quote(prefix)}/{'?' if query else ''}{query}"
            return web.Response(status=301, headers={"Location": location})
        if found.node:
            return await serve_kubelet(self, self._api, request, found, path.rest)
        return await forward(self, request, found, prefix, path.rest)

    async def _aggregated(self, request: web.BaseRequest, who: Identity, path: str) -> web.StreamResponse | None:
        """The answer of another API server; None if the path does not belong to one."""
        await self._definitions.current()
        if not self._definitions.apis:
            return None
        from orchestrator.apiserver.aggregation.forwarding import forward_to, target_of, verb_of

        target = target_of(path)
        if target is None or (target.group, target.version) not in self._definitions.apis:
            return None
        verb = verb_of(request.method, target, watch=boolean(request.query.get("watch", "false")))
        found = await self._api.ask(FindServer(who, verb, target), REQUEST_SECONDS)
        if found.status is not None:
            raise errors.from_status(found.status)
        with self._streams.held():
            return await forward_to(self, request, who, found, self._config.front_proxy)

    # Non-resource paths

    async def _metrics(self) -> Document:
        """Metrics of the process, the requests, the priority levels and the actors."""
        levels = (await self._api.ask(Fetch("flows"), REQUEST_SECONDS)).body or {}
        lines = [*self._requests.lines(), *level_lines(levels), *actor_lines(self.context.system.tree()), ""]
        return Document(process_metrics() + "\n".join(lines).encode(), METRICS_TEXT)

    async def _plain(self, request: web.BaseRequest, who: Identity) -> web.StreamResponse:
        verb = "get" if request.method == "HEAD" else request.method.lower()
        seconds = timeout_seconds(request.query.get("timeout", ""))
        begin(self._api)
        refused = await self._api.ask(Authorize(who, verb, request.path), seconds)
        if refused.status is not None:
            raise errors.from_status(refused.status)
        made = await self._page(request, who)
        if refused.flow is not None and not made.prepared:
            made.headers.update(zip(FLOW_HEADERS, refused.flow, strict=True))
        return made

    async def _page(self, request: web.BaseRequest, who: Identity) -> web.StreamResponse:
        """The answer to an authorized request for a path."""
        view = View(
            MediaType(JSON), bool(self._view_pretty(request)), "gzip" in request.headers.get("Accept-Encoding", "")
        )
        if is_health(request.path):
            document = health_document(
                request.path, verbose="verbose" in request.query, ready=await self._ready(request)
            )
        elif request.path == "/metrics":
            document = await self._metrics()
        elif request.path == "/metrics/slis":
            document = health_metrics(ready=await self._ready(request))
        elif request.path == REPORT_PATH and self._report is not None:
            document = Document(orjson.dumps(await self._report()))
        elif request.path.rstrip("/") in ISSUER:
            return await self._issuer(ISSUER[request.path.rstrip("/")])
        else:
            accept, address = request.headers.get("Accept", ""), f"{self._host}:{self._port}"
            aggregated = await self._aggregated(request, who, unquote(request.path))
            if aggregated is not None:
                return aggregated
            found = await self._document(request.path, accept, address)
            if found is None:
                return nowhere()
            document = found
        return respond(document, view, request.headers.get("If-None-Match", ""))

    async def _document(self, path: str, accept: str, address: str) -> Document | None:
        """The document at a path. OpenAPI documents are built in a thread, because they would block the event loop."""
        catalog = await self._definitions.current()
        if path.startswith("/openapi"):
            found = await self.context.blocking(plain_document, path, accept, self._config, address, catalog)
        else:
            found = plain_document(path, accept, self._config, address, catalog)
        if not self._definitions.apis:
            return found
        from orchestrator.apiserver.aggregation import documents, openapi

        if path.rstrip("/") != openapi.PATH:
            return documents.with_apis(path, found, list(self._definitions.apis.values()))
        if self._descriptions is None:
            self._descriptions = openapi.Descriptions(self.context, self._api, self._config.front_proxy)
        json = await self.context.blocking(plain_document, path, "", self._config, address, catalog)
        assert json is not None
        return await self._descriptions.merged(json, accept, self._definitions.apis.values())

    def _view_pretty(self, request: web.BaseRequest) -> bool:
        pretty = request.query.get("pretty")
        return boolean(pretty) if pretty is not None else request.headers.get("User-Agent", "").startswith(BROWSERS)

    async def _ready(self, request: web.BaseRequest) -> bool:
        if request.path.startswith("/livez"):
            return True
        try:
            return (await self._api.ask(Fetch("ready"))).body is not None
        except ActorError:
            return False

    async def _issuer(self, what: str) -> web.Response:
        body: Object | None = (await self._api.ask(Fetch(what), REQUEST_SECONDS)).body
        if body is None:
            raise errors.no_such_route()
        made = document_answer(200, orjson.dumps(body), DEFAULT_VIEW, {})
        if what == "jwks":
            made.headers["Content-Type"] = "application/jwk-set+json"
        return made


STREAMED = frozenset(("log", "exec", "attach", "portforward"))
ISSUER = {"/openid/v1/jwks": "jwks", "/.well-known/openid-configuration": "openid"}


def nowhere() -> web.Response:
    """404 for an unknown path, in plain text like Go's HTTP server."""
    return web.Response(status=404, text="404 page not found\n")


def with_manager(options: Options, manager: str) -> Options:
    return msgspec.structs.replace(options, field_manager=manager)


def at_revision(asked: Request, revision: int) -> Request:
    return msgspec.structs.replace(asked, options=msgspec.structs.replace(asked.options, at=revision))


async def read_body(request: web.BaseRequest) -> bytes:
    """Read the request body. Raises RequestEntityTooLarge."""
    chunks: list[bytes] = []
    size = 0
    async for chunk in request.content.iter_any():
        size += len(chunk)
        if size > MAX_BODY_BYTES:
            raise errors.too_large(f"limit is {MAX_BODY_BYTES}")
        chunks.append(chunk)
    return b"".join(chunks)
