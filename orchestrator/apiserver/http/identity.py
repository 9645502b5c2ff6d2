"""Authenticates the caller of an HTTPS request, and resolves impersonation."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from aiohttp import web

from actors import Clock, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authn import certificate_identity
from orchestrator.apiserver.door_messages import Authenticate, ServerRequest
from orchestrator.apiserver.http.credentials import impersonated_extra, websocket_token
from orchestrator.apiserver.http.visit import CURRENT
from orchestrator.client.protocol import Identity

MAX_TOKENS = 4096
"""The most verified tokens that are cached; a full cache is cleared."""


class Callers:
    """Remembers verified tokens for as long as the API server says."""

    def __init__(self, api: Ref[ServerRequest], clock: Clock) -> None:
        self._api = api
        self._clock = clock
        self._known: dict[str, tuple[Identity, float]] = {}
        """For each token the identity, and the time until which it is valid."""

    async def identity(self, request: web.BaseRequest, seconds: float) -> Identity:
        """Raises Unauthorized or Forbidden."""
        headers = request.headers
        certificate = request.transport.get_extra_info("peercert") if request.transport else None
        identity = certificate_identity(certificate) if certificate else None
        token = "" if identity is not None else _token(headers)
        impersonates = "Impersonate-User" in headers
        if token and not impersonates:
            identity = self._remembered(token)
        impersonator, status = None, None
        if identity is None or impersonates:
            asked = Authenticate(
                identity,
                token,
                headers.get("Impersonate-User", ""),
                tuple(headers.getall("Impersonate-Group", ())),
                headers.get("Impersonate-Uid", ""),
                impersonated_extra(headers),
                request.path,
            )
            found = await self._api.ask(asked, seconds)
            identity, impersonator, status = found.identity, found.impersonator, found.status
            if found.seconds and identity is not None:
                self._remember(token, identity, found.seconds)
        visit = CURRENT.get()
        if visit is not None:
            visit.who = identity or impersonator
            visit.origin = msgspec.structs.replace(visit.origin, impersonator=impersonator if identity else None)
        if status is not None:
            raise errors.from_status(status)
        if identity is None:
            raise errors.unauthorized()
        return identity if identity.remote else msgspec.structs.replace(identity, remote=True)

    def _remembered(self, token: str) -> Identity | None:
        found = self._known.get(token)
        if found is None:
            return None
        if found[1] > self._clock.monotonic():
            return found[0]
        del self._known[token]
        return None

    def _remember(self, token: str, identity: Identity, seconds: float) -> None:
        if len(self._known) >= MAX_TOKENS:
            self._known.clear()
        self._known[token] = msgspec.structs.replace(identity, remote=True), self._clock.monotonic() + seconds


def _token(headers: Mapping[str, str]) -> str:
    scheme, _, token = headers.get("Authorization", "").partition(" ")
    return token.strip() if scheme.lower() == "bearer" else websocket_token(headers)
