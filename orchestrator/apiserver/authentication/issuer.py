"""Tokens of one OpenID Connect issuer: its keys are discovered with the first token, and cached."""

import asyncio
import re
from functools import cached_property
from typing import Any

import msgspec

from actors import Clock
from orchestrator.api.codec.answers import Answer, AnswerError, CaseInsensitive
from orchestrator.apiserver.admission.webhooks.client import get_cached_tls_context
from orchestrator.apiserver.authentication.authenticator import Unauthenticated
from orchestrator.apiserver.authentication.claims import ClaimMapper
from orchestrator.apiserver.authentication.configuration import JwtAuthenticatorConfig
from orchestrator.apiserver.authentication.jose import (
    ALGORITHMS,
    SignedToken,
    VerifyingKey,
    decode_base64url,
    parse_key_set,
)
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.client.protocol import Identity
from orchestrator.health import BackgroundWork

FETCH_SECONDS = 10.0
REFRESH_SECONDS = 5.0
"""The keys are fetched again for a token that no known key has signed, but not more often than this."""
GOOGLE = "https://accounts.google.com"
"""Google's tokens may name their issuer without the scheme."""
LEEWAY_SECONDS = 60
"""How far the issuer's clock may be ahead."""
MAX_UNIX_TIME = 2**62
"""Go's times overflow near 2**63, with results that depend on the processor."""
KEY_FETCH = BackgroundWork(
    "issuer-keys",
    "the keys of an OpenID Connect issuer cannot be fetched",
    "check the issuer, and its URL and certificate authority in the configuration",
    expiry_seconds=600,
)


_is_number = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?").fullmatch


class DiscoveryDocument(CaseInsensitive, frozen=True):
    issuer: str = ""
    jwks_uri: str = ""
    authorization_endpoint: str = ""
    token_endpoint: str = ""
    userinfo_endpoint: str = ""
    id_token_signing_alg_values_supported: list[str] = []


class ClaimSource(CaseInsensitive, frozen=True):
    endpoint: str = ""
    access_token: str = ""


class IssuerClaim(CaseInsensitive, frozen=True):
    iss: str = ""


class StandardClaims(IssuerClaim, frozen=True):
    sub: str = ""
    aud: str | list[str] | None = None
    exp: Any = 0
    iat: Any = 0
    nbf: Any = None
    nonce: str = ""
    at_hash: str = ""
    claim_names: dict[str, str] = msgspec.field(name="_claim_names", default={})
    claim_sources: dict[str, ClaimSource] = msgspec.field(name="_claim_sources", default={})


class JwtIssuer:
    def __init__(self, jwt: JwtAuthenticatorConfig, outbound: OutboundClient, clock: Clock) -> None:
        self._jwt = jwt
        self._issuer = jwt.issuer
        self._outbound = outbound
        self._clock = clock
        self._keys: list[VerifyingKey] = []
        self._last_fetch_time: float | None = None
        self._fetch_error = ""
        self._fetching = asyncio.Lock()
        self._fetch_times: dict[str, float] = {}
        """The Unix time of the last fetch with each result, ``success`` or ``failure``."""

    def describe_fetches(self) -> dict[str, Any]:
        """The issuer's URL, the times of the last fetches and the current keys, for the server's metrics."""
        return {
            "url": self._issuer.url,
            "times": self._fetch_times,
            "keys": msgspec.to_builtins([key.jwk for key in self._keys]),
        }

    @cached_property
    def _claim_mapper(self) -> ClaimMapper:
        return ClaimMapper(self._jwt)

    async def authenticate(self, token: str) -> Identity | None:
        """The user of a token; None if the token has another issuer. Raises ``Unauthenticated``."""
        try:
            _, encoded_payload, _ = token.split(".")
            payload = Answer(decode_base64url(encoded_payload))
            issuer = payload.decode(IssuerClaim).iss
        except ValueError:
            return None
        if (GOOGLE if issuer == GOOGLE.removeprefix("https://") else issuer) != self._issuer.url:
            return None
        try:
            await self._verify_signature(SignedToken(token))
            self._check_standard_claims(payload.decode(StandardClaims))
            claims = payload.decode(dict[str, Any])
        except ValueError as error:
            raise Unauthenticated(f"oidc: verify token: {error}") from error
        return self._claim_mapper.map_to_identity(claims)

    def _check_standard_claims(self, claims: StandardClaims) -> None:
        """Check the token's audience and lifetime. Raises ``AnswerError``."""
        token_audiences = claims.aud if isinstance(claims.aud, list) else [claims.aud]
        if not any(audience in token_audiences for audience in self._issuer.audiences):
            raise AnswerError(f"expected audience in {list(self._issuer.audiences)} got {claims.aud}")
        now = self._clock.time()
        _read_unix_time("iat", claims.iat)
        if _read_unix_time("exp", claims.exp) < now:
            raise AnswerError("token is expired")
        if claims.nbf is not None and now + LEEWAY_SECONDS < _read_unix_time("nbf", claims.nbf):
            raise AnswerError("current time is before the nbf (not before) time")
        if not all(source and source in claims.claim_sources for source in claims.claim_names.values()):
            raise AnswerError("the source of a distributed claim does not exist")

    # Keys

    async def _verify_signature(self, token: SignedToken) -> None:
        """Raises ``AnswerError``."""
        if token.header.alg not in ALGORITHMS:
            raise AnswerError(f"unsupported signing algorithm {token.header.alg!r}")
        if not any(map(token.is_signed_by, self._keys)):
            await self._refresh_keys()
            if not any(map(token.is_signed_by, self._keys)):
                raise AnswerError(f"failed to verify id token signature{self._fetch_error}")

    async def _refresh_keys(self) -> None:
        """An issuer may replace a key and keep its ID."""
        async with self._fetching:
            now = self._clock.monotonic()
            if self._last_fetch_time is None or now - self._last_fetch_time >= REFRESH_SECONDS:
                self._last_fetch_time = now
                await self._fetch_keys()

    async def _fetch_keys(self) -> None:
        """Read the keys of the issuer. On failure the old ones stay."""
        url = self._issuer.discovery_url or f"{self._issuer.url.rstrip('/')}/.well-known/openid-configuration"
        tls = get_cached_tls_context(self._issuer.certificate_authority.encode())
        try:
            document = Answer(await self._outbound.request_bytes(url, tls, FETCH_SECONDS)).decode(DiscoveryDocument)
            if document.issuer != self._issuer.url:
                raise CallError(f"{url}: the issuer is {document.issuer!r}, expected {self._issuer.url!r}")
            url = document.jwks_uri
            self._keys = parse_key_set(await self._outbound.request_bytes(url, tls, FETCH_SECONDS))
            self._fetch_error = ""
            KEY_FETCH.report_success(subject=self._issuer.url)
        except (CallError, ValueError) as cause:
            error = cause if isinstance(cause, CallError) else CallError(f"GET {url}: {cause}")
            KEY_FETCH.report_failure(error, subject=self._issuer.url)
            self._fetch_error = f": cannot fetch the issuer's keys: {error}"
        self._fetch_times["failure" if self._fetch_error else "success"] = self._clock.time()


def _read_unix_time(name: str, value: Any) -> int:
    """A time in whole seconds, from a number that may be in quotes. Raises ``AnswerError``."""
    number = float(value) if isinstance(value, str) and _is_number(value) else value
    if type(number) not in (int, float) or not abs(number) < MAX_UNIX_TIME:
        raise AnswerError(f"the claim {name} is not a time")
    return int(number)
