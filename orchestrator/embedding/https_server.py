"""The HTTPS port of an embedded cluster: its clients are hit by the same faults as the components."""

import asyncio
import re
import socket
from collections.abc import Callable
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol

from aiohttp import web

from actors import Actor, Clock, LoopClock
from actors.patterns.tasks import RequestTasks
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.delete_query import EMPTY_POLICY_WARNING, IGNORED_QUERY_WARNING
from orchestrator.apiserver.http.limits.bodies import read_body
from orchestrator.apiserver.http.paths import parse_resource_path
from orchestrator.apiserver.http.routing import Access, Exchange, Handler, Middleware, Route
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.http.verbs import METHODS, derive_verb
from orchestrator.apiserver.http.watch_stream import SENT_AS_EVENT, send_watch_error
from orchestrator.apiserver.http.watching import WatchSink
from orchestrator.apiserver.streaming.control import STREAM_CONTROL
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import ApiRequest, Identity, Request, Response, Target, Verb
from orchestrator.embedding.faults import Outage
from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher
from orchestrator.embedding.injection.http_streams import SESSION_SUBRESOURCES, HttpStream, drop_request
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.embedding.request_log import RequestLog
from orchestrator.embedding.response_notices import ResponseNotices
from orchestrator.embedding.virtual_time.clock import VirtualClock
from orchestrator.embedding.virtual_time.guest import GuestGroup
from orchestrator.embedding.virtual_time.idle import IdleHeartbeats
from orchestrator.embedding.virtual_time.pace import ADVANCE_PATH, TimePacer
from orchestrator.http.server import get_http2_stream
from orchestrator.kubelet.runtime.notices import MAX_TEXT_CHARACTERS, Cause, RunRecord
from orchestrator.store.protocol import Changes, WatchFrame

STREAMING_SUBRESOURCES = (*SESSION_SUBRESOURCES, "proxy")
"""Streaming subresources, whose requests do not go through ``ask``."""
WARNINGS_WITH_OWN_NOTICES = (IGNORED_QUERY_WARNING, EMPTY_POLICY_WARNING)
DECODED_REQUEST: ContextVar[Request | None] = ContextVar("decoded", default=None)
"""The decoded form of the request that the current task answers."""
IS_GUEST_REQUEST: ContextVar[bool] = ContextVar("of_guest", default=False)
"""Whether the client of the current request runs on the cluster's clock."""
CURRENT_CALL: ContextVar[ClientCall] = ContextVar("call")
"""The call that the current task answers."""
REQUEST_SECONDS = 1.0
"""Virtual time stands still for this long while a request is performed. A longer request may itself wait for virtual
time to pass."""
REACTION_SECONDS = 0.15
"""Virtual time stands still for this long after a client got a response or an event: kopf collects events for 0.1 s."""


class ControlRoutes(Protocol):
    """Answers requests to ``paths``, which no fault hits."""

    @property
    def paths(self) -> tuple[str, ...]: ...

    def state(self) -> Object: ...

    async def handle_post(self, path: str, body: bytes) -> Object: ...


class NotifyingWatcher(DelayedWatcher):
    """Receives the events of a watch. ``on_events`` is called for each frame that reaches the client."""

    def __init__(self, inner: Actor, lag: Callable[[], float], on_events: Callable[[], None]) -> None:
        super().__init__(inner, lag, lambda: False)
        self._on_events = on_events

    async def receive(self, message: object) -> Any:
        if isinstance(message, Changes) and message.has_events:
            self._on_events()
        return await super().receive(message)


class HoldingSink(WatchSink):
    """Keeps the frames of a watch from the client while a ``HoldWatch`` is in force. Flow control bounds them."""

    def __init__(self, frames: asyncio.Queue[Any], hold: Callable[[Callable[[], None]], bool]) -> None:
        super().__init__(frames)
        self._hold = hold
        self._held: list[WatchFrame] = []

    async def receive(self, message: WatchFrame) -> Any:
        if self._held or (isinstance(message, Changes) and message.has_events and self._hold(self._deliver_held)):
            self._held.append(message)
        else:
            await super().receive(message)

    def _deliver_held(self) -> None:
        while self._held:
            self._frames.put_nowait(self._held.pop(0))


class EmbeddedServer(HttpServer):
    """The HTTPS server of an embedded cluster. Requests wait until ``usable`` is set, as on a slow server.

    ``listener`` accepts connections before the start and during restarts. ``asked`` records the requests, with times
    relative to ``began``.
    """

    def __init__(
        self,
        links: SimulatedLinks,
        usable: asyncio.Event,
        listener: socket.socket | None,
        asked: RequestLog,
        began: float,
        *args: Any,
        **options: Any,
    ) -> None:
        super().__init__(*args, listener=listener, **options)
        self._links = links
        self._usable = usable
        self.switches: ControlRoutes | None = None
        """The handler of the routes that control time and faults; None if they are not served."""
        self.requests = 0
        """How many requests clients have made."""
        self.guests = GuestGroup()
        """The client programs that run on the cluster's clock."""
        self.pace: TimePacer | None = None
        """Records each request, if clients set the pace of virtual time."""
        self.idle: IdleHeartbeats | None = None
        """The pause of the heartbeats, which each request ends."""
        self.get_record: Callable[[], RunRecord] = RunRecord
        """Returns the record that gets the mistakes of clients."""
        self.notices: ResponseNotices | None = None
        self.check_request: Callable[[str, Request], None] = lambda agent, request: None
        """Gets the User-Agent and each decoded request. It may raise ``StatusError``."""
        self._in_flight = 0
        self._request_log = asked
        self._start_time = began

    @property
    def clients(self) -> int:
        """The number of open connections of clients that do not follow the cluster's virtual time."""
        return sum(not self._is_guest(connection.transport) for connection in self._server.connections)

    @property
    def has_connections(self) -> bool:
        return bool(self._server.connections)

    def list_connection_descriptors(self) -> list[int]:
        transports = [connection.transport for connection in self._server.connections]
        sockets = [transport.get_extra_info("socket") for transport in transports if transport is not None]
        return [opened.fileno() for opened in sockets if opened is not None and opened.fileno() >= 0]

    def is_awaited(self) -> bool:
        """Whether a client waits for the cluster, as ``pace`` sees it."""
        pace, now = self.pace, asyncio.get_running_loop().time()
        return pace is not None and pace.is_client_waiting(self._server.connections, now, in_flight=self._in_flight)

    def _is_guest(self, transport: asyncio.BaseTransport | None) -> bool:
        peer = transport.get_extra_info("peername") if transport is not None else None
        return peer is not None and self.guests.have(peer[1])

    def rest(self, seconds: float) -> None:
        """Let virtual time wait for the client of the current request, if it runs in real time."""
        if not IS_GUEST_REQUEST.get() and isinstance(self._links.clock, VirtualClock):
            self._links.clock.rest(seconds)

    def list_routes(self) -> list[Route]:
        routes = super().list_routes()
        if self.switches is None:
            return routes
        handler = partial(self._serve_control_request, self.switches)
        return [
            *(Route(("GET", "POST"), path, handler, Access.PATH_AUTHORIZED) for path in self.switches.paths),
            *routes,
        ]

    def list_middleware(self) -> list[Middleware]:
        return [*super().list_middleware(), Middleware(self.intercept_request, Access.AUTHENTICATED)]

    async def intercept_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """Middleware that paces virtual time by the request, logs the request, and applies the faults in force."""
        request = exchange.request
        await self._usable.wait()
        if self.idle is not None:
            await self.idle.wake()
        if self.switches is not None and request.path in self.switches.paths:  # these routes may advance virtual time
            return await call_next(exchange)
        read = request.path_qs if request.method == "GET" else ""
        stream = get_http2_stream(request)
        polls = self.pace is not None and self.pace.record_request(
            request.protocol if stream is None else stream.connection, read, asyncio.get_running_loop().time()
        )
        self._in_flight += 1
        try:
            # With a rest after each response, a client that polls quickly would keep time from ever jumping.
            return await self._serve_client(call_next, exchange, pause_time=not polls)
        finally:
            self._in_flight -= 1

    async def _serve_client(self, call_next: Handler, exchange: Exchange, *, pause_time: bool) -> web.StreamResponse:
        request = exchange.request
        guest = self._is_guest(request.transport)
        if not guest and not self.guests.has_working_thread():  # Programs on the cluster's clock extend no wait.
            self.requests += 1
        IS_GUEST_REQUEST.set(guest)
        if pause_time:
            self.rest(REQUEST_SECONDS)
        call = describe_call(request, exchange.user, None if guest else LoopClock())
        CURRENT_CALL.set(call)
        self._links.remember_client(call)
        DECODED_REQUEST.set(None)
        at, code = self.context.clock.monotonic() - self._start_time, 0
        try:
            response = await self._serve_with_faults(call, call_next, exchange)
            code = response.status
            self._record_notices(call, response)
            return response
        except StatusError as error:
            code = error.code
            if self.notices is not None:
                self.notices.record_refusal(call.user, error.message)
            raise
        finally:
            if pause_time:
                self.rest(REACTION_SECONDS)
            if call.requests[0].verb != Verb.WATCH or code >= 400:
                self._request_log.add(at, call, code, DECODED_REQUEST.get())

    def _record_notices(self, call: ClientCall, response: web.StreamResponse) -> None:
        if self.notices is None:
            return
        if response.status == 403 and isinstance(body := getattr(response, "body", None), bytes):
            # JSON escapes the quotes of the message, and protobuf has the message as it is.
            self.notices.record_refusal(call.user, body.decode(errors="replace").replace('\\"', '"'))
        if headers := response.headers.getall("Warning", ()):
            texts = (re.sub(r"\\(.)", r"\1", header.partition('"')[2][:-1]) for header in headers)
            warnings = [text for text in texts if not text.startswith(WARNINGS_WITH_OWN_NOTICES)]
            self.notices.record_warnings(call.requests[0].target, warnings)

    async def _serve_with_faults(self, call: ClientCall, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """Answer a request with the faults that are in force."""
        request = exchange.request
        is_watch = call.requests[0].verb == Verb.WATCH
        try:
            if is_watch or await self._is_streamed(call):
                await self._links.apply_stream_faults(call)
                return await self._serve_stream(call, call_next, exchange)
            await self._links.apply_request_faults(call)
            if call.url:  # The request is not for a resource, so it never reaches ``ask``.
                return await self._links.call_with_faults(call, lambda: call_next(exchange))
            return await call_next(exchange)
        except TransportError as lost:
            drop_request(request, is_outage=bool(self._links.faults.find_matching(Outage, call)))
            raise ConnectionResetError(str(lost)) from lost
        except StatusError as error:
            if is_watch and error.code in SENT_AS_EVENT:
                return await send_watch_error(
                    request, self._negotiate_format(request), error.status, self._generate_audit_id()
                )
            raise

    async def _serve_control_request(self, controls: ControlRoutes, exchange: Exchange) -> web.StreamResponse:
        """Report the state of time and faults (GET), or change that state (POST)."""
        request = exchange.request
        if request.method == "GET":
            return web.json_response(controls.state())
        answer = await controls.handle_post(request.path, await read_body(request))
        if self.pace is not None:
            self.pace.reset_waits(pause=request.path == ADVANCE_PATH)
        return web.json_response(answer)

    async def call_api_server(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
        DECODED_REQUEST.set(call.request)
        clock = None if IS_GUEST_REQUEST.get() else LoopClock()
        links, client_call = self._links, describe_call(request, call.identity, clock)
        self.check_request(client_call.agent, call.request)
        call_server, has_faults = super().call_api_server, not links.is_healthy

        async def send(message: ApiRequest) -> Response:
            try:
                return await call_server(request, message, seconds)
            finally:
                if has_faults:  # A fault that holds back the response must not hold back the watch events.
                    self._state.pending_writes.release(request)

        return await links.call_with_faults(client_call, lambda: links.clients.perform(client_call, call, send))

    def warn_of_ignored_options(self, request: web.BaseRequest, names: str, response: Response) -> Response:
        self.get_record().add(Cause.QUERY, f"{names} for {request.path}"[:MAX_TEXT_CHARACTERS])
        return super().warn_of_ignored_options(request, names, response)

    def warn_of_empty_policy(self, request: web.BaseRequest, response: Response) -> Response:
        self.get_record().add(Cause.POLICY, request.path[:MAX_TEXT_CHARACTERS])
        return super().warn_of_empty_policy(request, response)

    def get_sink_factory(self, resource: Resource) -> Callable[[asyncio.Queue[Any]], Actor]:
        links, kind = self._links, resource.plural
        on_events = (lambda: None) if IS_GUEST_REQUEST.get() else (lambda: self.rest(REACTION_SECONDS))
        call = CURRENT_CALL.get(None)

        def hold(deliver: Callable[[], None]) -> bool:
            return call is not None and links.clients.hold_events(call, deliver)

        return lambda frames: NotifyingWatcher(HoldingSink(frames, hold), lambda: links.draw_watch_lag(kind), on_events)

    async def _is_streamed(self, call: ClientCall) -> bool:
        """Whether a kubelet, a pod or an aggregated server writes the response."""
        target = call.requests[0].target
        if target.group and self._links.faults:
            await self._definitions.refresh_catalog()
        return target.subresource in STREAMING_SUBRESOURCES or (target.group, target.version) in self._definitions.apis

    async def _serve_stream(self, call: ClientCall, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """Serve a request in a task of its own: once that is cancelled, the connection stays open and silent."""
        self.rest(REACTION_SECONDS)
        stream = HttpStream(call, exchange.request, self._links.is_cut)
        token = STREAM_CONTROL.set(stream)
        stream.serving = RequestTasks(Exception).start(call_next(exchange), f"stream of {call.user}")
        STREAM_CONTROL.reset(token)
        self._links.http_streams[stream] = None
        if call.requests[0].verb == Verb.WATCH:
            self._links.register_watch(stream)
            self._request_log.add(self.context.clock.monotonic() - self._start_time, call, 200, None)
        try:
            return await stream.serving
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if stream.is_silent and task is not None and not task.cancelling():
                with self._streams.track():
                    # Keep the connection open until the client disconnects or the cluster stops.
                    await asyncio.Event().wait()
            raise
        finally:
            self._links.unregister_watch(stream)
            del self._links.http_streams[stream]


def describe_call(request: web.BaseRequest, identity: Identity, clock: Clock | None) -> ClientCall:
    """The call that ``request`` makes. ``clock`` is the one that its client uses; None: the cluster's."""
    path = parse_resource_path(request.path)
    verbs = METHODS.get(request.method, (Verb.GET, Verb.GET))
    agent = request.headers.get("User-Agent", "")
    if path is None:
        other = Request(verbs[1], Target("", "", ""))
        return ClientCall(identity.user, (other,), agent, request.path, clock, is_https=True)
    verb = Verb(derive_verb(request, path) or Verb.GET)
    return ClientCall(identity.user, (Request(verb, path.target),), agent, "", clock, is_https=True)
