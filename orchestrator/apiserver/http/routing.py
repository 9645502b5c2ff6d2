"""Routes, middleware, and the router that finds the handler of an HTTP request."""

import re
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from enum import IntEnum
from functools import partial
from typing import Any, NamedTuple

from aiohttp import web

from actors import Actor, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.definitions import CatalogReplica
from orchestrator.apiserver.http.limits.list_memory import ListClaim, ListMemory
from orchestrator.apiserver.http.limits.slow_readers import SEND_TURN_SECONDS
from orchestrator.apiserver.http.limits.turns import TimedTurn
from orchestrator.apiserver.http.paths import ResourcePath, parse_resource_path
from orchestrator.apiserver.http.pending_writes import PendingWrites
from orchestrator.apiserver.offloading import Offloader
from orchestrator.client.protocol import Identity

ANY_METHOD = ("*",)
"""The methods of a route whose handler receives every HTTP method."""
READ_METHODS = ("GET", "HEAD")
CORE_RESOURCES = "/api/{version}/{resource}/{rest...}"
GROUP_RESOURCES = "/apis/{group}/{version}/{resource}/{rest...}"


@dataclass(frozen=True, slots=True)
class ServerState:
    """The parts of the running HTTP server that handlers and middleware use."""

    actor: Actor
    api: Ref[ServerRequest]
    config: ServerConfig
    definitions: CatalogReplica
    offloader: Offloader
    pending_writes: PendingWrites
    list_memory: ListMemory


@dataclass(slots=True)
class Exchange:
    """One HTTP request on its way through the middleware to its handler."""

    server: ServerState
    request: web.BaseRequest
    audit_id: str
    resource_path: ResourcePath | None
    """The parsed path, if the request is for a resource."""
    identity: Identity | None = None
    """The authenticated user; None before authentication and on public routes."""
    session_token: str = ""
    """The caller's token, if the caller is a session of the web page."""
    turn: TimedTurn | None = None
    """The turn of a watch that resumes, which ends when the watch has started."""
    list_claim: ListClaim | None = None
    """The memory of a list, or of the initial objects of a watch."""
    changed_nothing: bool = False
    """Whether the request was a write that succeeded without changing its object."""

    @property
    def user(self) -> Identity:
        """The authenticated user, for the handlers of routes that are not public."""
        assert self.identity is not None
        return self.identity

    def begin_sending(self) -> None:
        if self.turn is not None:
            self.turn.end_within(SEND_TURN_SECONDS)

    def end_turn(self) -> None:
        if self.turn is not None:
            self.turn.release()
        if self.list_claim is not None:
            self.server.list_memory.release(self.list_claim)


Handler = Callable[[Exchange], Coroutine[Any, Any, web.StreamResponse]]
"""Returns the response to a request, or raises ``StatusError``."""


class Access(IntEnum):
    """The checks that a request passes before it reaches its handler. Each level includes the levels before it."""

    PUBLIC = 0
    AUTHENTICATED = 1
    """The caller is identified, possibly as anonymous. The handler or the API server authorizes the request."""
    PATH_AUTHORIZED = 2
    """The caller is permitted to use the path as a non-resource URL."""


class Route(NamedTuple):
    """One row of the routing table. A request with a method that is not in ``methods`` gets 405.

    In ``pattern``, ``{name}`` matches one path segment, and a final ``{name...}`` matches any number of segments,
    including none.
    """

    methods: tuple[str, ...]
    pattern: str
    handler: Handler
    access: Access
    ignores_leading_slashes: bool = False
    ignores_trailing_slashes: bool = False


class Middleware(NamedTuple):
    """A function around the handler of each route that has at least the level ``access``."""

    run: Callable[[Handler, Exchange], Coroutine[Any, Any, web.StreamResponse]]
    """Is called with the next handler and the exchange."""
    access: Access = Access.PUBLIC


class Router:
    """Maps a path to the handler of its route, wrapped in the middleware.

    The path of a resource selects the route for its resource and subresource, else ``CORE_RESOURCES`` or
    ``GROUP_RESOURCES``. Any other path selects the first route that matches. The table has to cover every path.

    Middleware of a lower access level runs first; within one level, middleware runs in the order of the list.
    """

    def __init__(self, routes: Sequence[Route], middleware: Sequence[Middleware]) -> None:
        self._resource_handlers: dict[str | tuple[str, ...], Handler] = {}
        self._path_handlers: list[Handler] = []
        expressions: list[str] = []
        for route in routes:
            handler = _wrap_handler(route, middleware)
            if route.pattern in (CORE_RESOURCES, GROUP_RESOURCES):
                self._resource_handlers[route.pattern] = handler
            elif (path := parse_resource_path(route.pattern)) is not None:
                self._resource_handlers[_make_resource_key(path)] = handler
            else:
                self._path_handlers.append(handler)
                expressions.append(f"({_translate_pattern(route)})")
        self._match_path = re.compile("|".join(expressions), re.DOTALL).fullmatch

    def resolve_path(self, path: str) -> tuple[Handler, ResourcePath | None]:
        """The handler for a percent-decoded path, and the parsed path if the request is for a resource."""
        parsed_path = parse_resource_path(path)
        if parsed_path is None:
            match = self._match_path(path)
            assert match is not None, "the last route matches every path"
            assert match.lastindex is not None
            return self._path_handlers[match.lastindex - 1], None
        handlers = self._resource_handlers
        general_pattern = GROUP_RESOURCES if parsed_path.target.group else CORE_RESOURCES
        return handlers.get(_make_resource_key(parsed_path)) or handlers[general_pattern], parsed_path


def _make_resource_key(path: ResourcePath) -> tuple[str, ...]:
    target = path.target
    return target.group, target.version, target.resource, target.subresource


def _translate_pattern(route: Route) -> str:
    """The regular expression, without capturing groups, for the paths of a route."""
    if route.pattern == "/{path...}":
        return ".*"  # also the targets of ``OPTIONS *`` and CONNECT, which have no slash
    expression = "/*" if route.ignores_leading_slashes else ""
    for segment in route.pattern.split("/")[1:]:
        if segment.endswith("...}"):
            expression += "(?:/.*)?"
        else:
            expression += "/[^/]*" if segment.startswith("{") else f"/{re.escape(segment)}"
    return f"{expression}/*" if route.ignores_trailing_slashes else expression


def _wrap_handler(route: Route, middleware: Sequence[Middleware]) -> Handler:
    handler = route.handler if route.methods == ANY_METHOD else partial(_check_method, route)
    outermost_first = sorted(middleware, key=lambda layer: layer.access)
    for layer in reversed(outermost_first):
        if layer.access <= route.access:
            handler = partial(layer.run, handler)
    return handler


async def _check_method(route: Route, exchange: Exchange) -> web.StreamResponse:
    if exchange.request.method not in route.methods:
        raise errors.method_not_served()
    return await route.handler(exchange)
