"""Ends open requests, such as watches and terminals, when their web session ends or their node is deleted."""

import asyncio
from contextlib import suppress
from typing import NamedTuple

from aiohttp import web

from actors import ActorError, Context, Ref
from orchestrator.apiserver.authorization.authorizer import node_name_of
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import Authenticate, AuthorizeResource, ServerRequest
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.client.nodes.joining import NODE_REMOVED_MESSAGE
from orchestrator.client.protocol import Identity

RECHECK_SECONDS = 2.0
"""How often a caller with open requests is checked again."""


class NodeCaller(NamedTuple):
    user: str
    groups: tuple[str, ...]
    since: float
    """The start of the node's certificate."""


Caller = str | NodeCaller
"""The token of a web session, or a node."""


class SessionRequests:
    """The open requests of each session and node. A task checks these callers while there are such requests."""

    def __init__(self, context: Context, api: Ref[ServerRequest]) -> None:
        self._context = context
        self._api = api
        self._transports: dict[Caller, list[asyncio.Transport]] = {}
        self._is_checking = False

    async def track_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """Middleware that aborts the connection of a request if its caller loses access before the response."""
        user = exchange.user
        node = NodeCaller(user.user, user.groups, user.since) if user.since and node_name_of(user) else None
        caller = exchange.session_token or node
        if not caller or (transport := exchange.request.transport) is None:
            return await call_next(exchange)
        transports = self._transports.setdefault(caller, [])
        transports.append(transport)
        if not self._is_checking:
            self._is_checking = True
            self._context.task(self._check_sessions(), "sessions")
        try:
            return await call_next(exchange)
        finally:
            transports.remove(transport)
            if not transports:
                del self._transports[caller]

    async def _check_sessions(self) -> None:
        while self._transports:
            await asyncio.sleep(
                RECHECK_SECONDS
            )  # The client runs in real time, even if the cluster's clock is virtual.
            await asyncio.gather(*map(self._check_session, list(self._transports)))
        self._is_checking = False

    async def _check_session(self, caller: Caller) -> None:
        with suppress(ActorError):  # The API server or the store is unavailable, and the next round asks again.
            if await self._has_lost_access(caller):
                for transport in list(self._transports.get(caller, ())):
                    transport.abort()

    async def _has_lost_access(self, caller: Caller) -> bool:
        if isinstance(caller, str):
            return (await self._api.ask(Authenticate(token=caller), REQUEST_SECONDS)).identity is None
        identity = Identity(caller.user, caller.groups, remote=True, since=caller.since)
        attributes = RequestAttributes("get", version="v1", resource="nodes", name=node_name_of(identity))
        status = (await self._api.ask(AuthorizeResource(identity, attributes), REQUEST_SECONDS)).status
        return status is not None and NODE_REMOVED_MESSAGE in status["message"]
