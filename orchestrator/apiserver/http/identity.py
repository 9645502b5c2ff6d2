"""Authenticates the caller of an HTTPS request, and resolves impersonation."""

from collections.abc import Mapping
from typing import Any

import msgspec
from aiohttp import web

from actors import Clock, Ref
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apiserver.authentication.authenticator import (
    describe_certificate,
    get_certificate_seconds_left,
    read_certificate_identity,
)
from orchestrator.apiserver.authentication.credentials import read_impersonated_extra, read_websocket_token
from orchestrator.apiserver.authentication.sessions import SESSION_TOKEN_PREFIX
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.config import ServerKeys
from orchestrator.apiserver.frontend_messages import Authenticate, ServerRequest
from orchestrator.apiserver.http.audit import CURRENT
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.apiserver.http.verbs import derive_attributes
from orchestrator.client.protocol import Identity
from orchestrator.http.limits.web_server import log_refused_login
from orchestrator.http.server import close_after_response, get_http2_stream

MAX_TOKENS = 4096
"""The most verified tokens that are cached; a full cache is cleared."""


class CallerAuthenticator:
    """Authenticates HTTP callers, and caches verified tokens for as long as the API server says."""

    def __init__(self, api: Ref[ServerRequest], clock: Clock, keys: ServerKeys | None = None) -> None:
        self._keys = keys
        self._api = api
        self._clock = clock
        self._token_cache: BoundedDict[str, tuple[Identity, float]] = BoundedDict(MAX_TOKENS, PART_BYTES)
        """For each token the identity, and the time until which it is valid."""

    async def authenticate(self, exchange: Exchange, seconds: float) -> Identity:
        """Returns the identity of the caller, or the impersonated one. Raises ``StatusError``."""
        request = exchange.request
        identity, impersonator, status = self._authenticate_nowait(request), None, None
        if identity is None:
            if self._has_retired_certificate(request):
                subject = describe_certificate(request.get_extra_info("peercert"))
                log_refused_login(request, f"{subject} is from a retired certificate authority")
                _limit_unauthenticated_http2(exchange)
                raise errors.unauthorized()
            credential = read_credential(request)
            if credential.as_user:
                credential = msgspec.structs.replace(credential, action=_describe_constrained_action(exchange))
            if credential.token.startswith(SESSION_TOKEN_PREFIX):
                exchange.session_token = credential.token
            reply = await self._api.ask(credential, seconds)
            identity, impersonator, status = reply.identity, reply.impersonator, reply.status
            if (caller := impersonator or identity) is None or "system:unauthenticated" in caller.groups:
                _limit_unauthenticated_http2(exchange)
            if reply.seconds and identity is not None:
                self._cache_identity(credential.token, identity, reply.seconds)
            if identity is None and status is None:
                log_refused_login(request, reply.reason)
            elif not credential.as_user and (credential.as_groups or credential.as_uid or credential.as_extra):
                status = errors.bad_request("requested groups, a UID or extras without impersonating a user").status
        audit_state = CURRENT.get()
        if audit_state is not None:
            audit_state.identity = identity or impersonator
            audit_state.origin = msgspec.structs.replace(
                audit_state.origin, impersonator=impersonator if identity else None
            )
        if status is not None:
            raise errors.from_status(status)
        if identity is None:
            raise errors.unauthorized()
        return identity if identity.remote else msgspec.structs.replace(identity, remote=True)

    def _authenticate_nowait(self, request: web.BaseRequest) -> Identity | None:
        """The identity of a valid certificate or of a cached token; None if ``authenticate`` has to decide."""
        if "impersonate-" in " ".join(request.headers).lower():
            return None
        if certificate := request.get_extra_info("peercert"):
            if self._has_retired_certificate(request) or get_certificate_seconds_left(certificate) < 0:
                return None
            if (identity := read_certificate_identity(certificate)) is not None:
                return msgspec.structs.replace(identity, remote=True)
        token = _read_bearer_token(request.headers)
        return None if not token or token.startswith(SESSION_TOKEN_PREFIX) else self._get_cached_identity(token)

    def forget_tokens(self) -> None:
        self._token_cache.clear()

    def _has_retired_certificate(self, request: web.BaseRequest) -> bool:
        """Whether the connection was opened before the authority of the client's certificate was retired."""
        certificate = request.get_extra_info("peercert")
        return bool(certificate) and self._keys is not None and certificate["issuer"] in self._keys.retired_issuers

    def _get_cached_identity(self, token: str) -> Identity | None:
        entry = self._token_cache.get(token)
        if entry is None:
            return None
        if entry[1] > self._clock.monotonic():
            return entry[0]
        del self._token_cache[token]
        return None

    def _cache_identity(self, token: str, identity: Identity, seconds: float) -> None:
        self._token_cache.put(
            token, (msgspec.structs.replace(identity, remote=True), self._clock.monotonic() + seconds)
        )


def _limit_unauthenticated_http2(exchange: Exchange) -> None:
    """A client without valid credentials may not keep a connection on which requests cost it almost nothing."""
    stream = get_http2_stream(exchange.request)
    if stream is not None and "UnauthenticatedHTTP2DOSMitigation" in exchange.server.config.features.gates:
        stream.is_last = True


def read_credential(request: web.BaseRequest) -> Authenticate:
    """The message that authenticates the caller of ``request``. Raises Unauthorized for an expired certificate."""
    headers = request.headers
    return Authenticate(
        *_read_certificate_or_token(request, request.get_extra_info("peercert")),
        headers.get("Impersonate-User", ""),
        tuple(headers.getall("Impersonate-Group", ())),
        headers.get("Impersonate-Uid", ""),
        read_impersonated_extra(headers),
        request.path,
    )


def _describe_constrained_action(exchange: Exchange) -> RequestAttributes | None:
    """The action for constrained impersonation; None if that kind of impersonation is not available.

    It is not available on Podium's own paths, which read resources and open sessions that the path does not name.
    """
    request, path = exchange.request, exchange.resource_path
    if "ConstrainedImpersonation" not in exchange.server.config.features.gates or request.path.startswith("/podium/"):
        return None
    if path is None:
        return RequestAttributes("get" if request.method == "HEAD" else request.method.lower(), path=request.path)
    return derive_attributes(request, path)


def _read_certificate_or_token(
    request: web.BaseRequest, certificate: Mapping[str, Any] | None
) -> tuple[Identity | None, str]:
    if certificate and get_certificate_seconds_left(certificate) < 0:
        log_refused_login(request, f"{describe_certificate(certificate)} expired at {certificate['notAfter']}")
        close_after_response(request)  # The client's next connection may present a renewed certificate.
        raise errors.unauthorized()
    identity = read_certificate_identity(certificate) if certificate else None
    return identity, "" if identity is not None else _read_bearer_token(request.headers)


def _read_bearer_token(headers: Mapping[str, str]) -> str:
    scheme, _, token = headers.get("Authorization", "").partition(" ")
    return token.strip() if scheme.lower() == "bearer" else read_websocket_token(headers)
