"""Ends the open requests of a web session, such as watches and terminals, when the session ends."""

from __future__ import annotations

import asyncio
from contextlib import suppress

from aiohttp import web

from actors import ActorError, Context, Ref
from orchestrator.apiserver.frontend_messages import Authenticate, ServerRequest
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.routing import Exchange, Handler

RECHECK_SECONDS = 2.0
"""How often a session with open requests is authenticated again."""


class SessionRequests:
    """The open requests of each session token. A task checks the tokens while there are such requests."""

    def __init__(self, context: Context, api: Ref[ServerRequest]) -> None:
        self._context = context
        self._api = api
        self._transports: dict[str, list[asyncio.Transport]] = {}
        self._is_checking = False

    async def track_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """Middleware that aborts the connection of a request if its session ends before the response."""
        token, transport = exchange.session_token, exchange.request.transport
        if not token or transport is None:
            return await call_next(exchange)
        transports = self._transports.setdefault(token, [])
        transports.append(transport)
        if not self._is_checking:
            self._is_checking = True
            self._context.task(self._check_sessions(), "sessions")
        try:
            return await call_next(exchange)
        finally:
            transports.remove(transport)
            if not transports:
                del self._transports[token]

    async def _check_sessions(self) -> None:
        while self._transports:
            await asyncio.sleep(
                RECHECK_SECONDS
            )  # The client runs in real time, even if the cluster's clock is virtual.
            await asyncio.gather(*map(self._check_session, list(self._transports)))
        self._is_checking = False

    async def _check_session(self, token: str) -> None:
        with suppress(ActorError):  # The API server or the store is unavailable, and the next round asks again.
            if (await self._api.ask(Authenticate(token=token), REQUEST_SECONDS)).identity is None:
                for transport in list(self._transports.get(token, ())):
                    transport.abort()
