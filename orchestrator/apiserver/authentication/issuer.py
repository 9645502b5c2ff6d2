"""Tokens of one OpenID Connect issuer: its keys are discovered with the first token, and cached."""

import asyncio
from functools import cached_property
from typing import Any

from actors import Clock
from orchestrator.apiserver.admission.webhooks.client import get_cached_tls_context
from orchestrator.apiserver.authentication.authenticator import Unauthenticated
from orchestrator.apiserver.authentication.claims import ClaimMapper
from orchestrator.apiserver.authentication.configuration import JwtAuthenticatorConfig
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.client.protocol import Identity
from orchestrator.health import BackgroundWork

ALGORITHMS = ("RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512")
FETCH_SECONDS = 10.0
REFRESH_SECONDS = 5.0
"""The keys are fetched again for a token that no known key has signed, but not more often than this."""
GOOGLE = "https://accounts.google.com"
"""Google's tokens may name their issuer without the scheme."""
LEEWAY_SECONDS = 300
"""How far the issuer's clock may be ahead."""
KEY_FETCH = BackgroundWork(
    "issuer-keys",
    "the keys of an OpenID Connect issuer cannot be fetched",
    "check the issuer, and its URL and certificate authority in the configuration",
    expiry_seconds=600,
)


class JwtIssuer:
    def __init__(self, jwt: JwtAuthenticatorConfig, outbound: OutboundClient, clock: Clock) -> None:
        self._jwt = jwt
        self._issuer = jwt.issuer
        self._outbound = outbound
        self._clock = clock
        self._keys: list[dict[str, Any]] = []
        self._last_fetch_time: float | None = None
        self._fetch_error = ""
        self._fetching = asyncio.Lock()
        self._fetch_times: dict[str, float] = {}
        """The Unix time of the last fetch with each result, ``success`` or ``failure``."""

    def describe_fetches(self) -> dict[str, Any]:
        """The issuer's URL, the times of the last fetches and the current keys, for the server's metrics."""
        return {"url": self._issuer.url, "times": self._fetch_times, "keys": self._keys}

    @cached_property
    def _claim_mapper(self) -> ClaimMapper:
        return ClaimMapper(self._jwt)

    async def authenticate(self, token: str) -> Identity | None:
        """The user of a token; None if the token has another issuer. Raises ``Unauthenticated``."""
        import jwt

        try:
            body = jwt.decode(token, options={"verify_signature": False})
            header = jwt.get_unverified_header(token)
        except jwt.PyJWTError:
            return None
        issuer = body.get("iss")
        if (GOOGLE if issuer == GOOGLE.removeprefix("https://") else issuer) != self._issuer.url:
            return None
        if header.get("alg") not in ALGORITHMS:
            raise Unauthenticated(f"oidc: verify token: unsupported signing algorithm {header.get('alg')!r}")
        claims = self._verify_with_known_keys(token, header)
        if claims is None:
            await self._refresh_keys()
            claims = self._verify_with_known_keys(token, header)
        if claims is None:
            raise Unauthenticated(f"oidc: verify token: failed to verify id token signature{self._fetch_error}")
        self._check_audience_and_lifetime(claims)
        return self._claim_mapper.map_to_identity(claims)

    def _check_audience_and_lifetime(self, claims: dict[str, Any]) -> None:
        """Check the token's audience and lifetime. Raises ``Unauthenticated``."""
        audience_claim = claims.get("aud")
        token_audiences = audience_claim if isinstance(audience_claim, list) else [audience_claim]
        if not any(audience in token_audiences for audience in self._issuer.audiences):
            raise Unauthenticated(
                f"oidc: verify token: expected audience in {list(self._issuer.audiences)} got {audience_claim}"
            )
        now, end, begin = self._clock.time(), claims.get("exp"), claims.get("nbf", 0)
        if not isinstance(end, int | float) or not now < end:  # ``not <`` also rejects NaN
            raise Unauthenticated("oidc: verify token: token is expired")
        if isinstance(begin, int | float) and now + LEEWAY_SECONDS < begin:
            raise Unauthenticated("oidc: verify token: current time is before the nbf (not before) time")

    # Keys

    def _verify_with_known_keys(self, token: str, header: dict[str, Any]) -> dict[str, Any] | None:
        key_id = header.get("kid")
        keys = [key for key in self._keys if key_id is None or key.get("kid") in (None, key_id)]
        return next(filter(None, (_verify_signature(token, key, header["alg"]) for key in keys)), None)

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
            document = await self._outbound.request_json(url, tls, FETCH_SECONDS)
            if document.get("issuer") != self._issuer.url:
                raise CallError(f"{url}: the issuer is {document.get('issuer')!r}, expected {self._issuer.url!r}")
            published_keys = (await self._outbound.request_json(str(document.get("jwks_uri")), tls, FETCH_SECONDS)).get(
                "keys"
            )
            self._keys = [
                key for key in published_keys or () if isinstance(key, dict) and key.get("use", "sig") == "sig"
            ]
            self._fetch_error = ""
            KEY_FETCH.report_success(subject=self._issuer.url)
        except CallError as error:
            KEY_FETCH.report_failure(error, subject=self._issuer.url)
            self._fetch_error = f": cannot fetch the issuer's keys: {error}"
        self._fetch_times["failure" if self._fetch_error else "success"] = self._clock.time()


def _verify_signature(token: str, key: dict[str, Any], algorithm: str) -> dict[str, Any] | None:
    """The token's claims; None unless ``key`` signed the token."""
    import jwt

    checks: Any = dict.fromkeys(("verify_aud", "verify_exp", "verify_nbf", "verify_iat"), False)
    try:
        public = jwt.PyJWK(key, algorithm=algorithm)
        return jwt.decode(token, public, algorithms=[algorithm], options=checks)
    except jwt.PyJWTError, ValueError, TypeError:  # PyJWT raises TypeError if a number of the key is not a string
        return None
