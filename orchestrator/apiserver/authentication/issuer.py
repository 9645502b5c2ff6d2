"""Tokens of one OpenID Connect issuer: its keys are discovered with the first token, and kept."""

from __future__ import annotations

import asyncio
from functools import cached_property
from typing import Any

from actors import Clock
from orchestrator.apiserver.admission.webhooks.client import tls_context
from orchestrator.apiserver.authentication.claims import ClaimMapper
from orchestrator.apiserver.authentication.configuration import Jwt
from orchestrator.apiserver.authn import Unauthenticated
from orchestrator.apiserver.outbound import CallError, Outbound
from orchestrator.client.protocol import Identity

ALGORITHMS = ("RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512")
FETCH_SECONDS = 10.0
REFRESH_SECONDS = 5.0
"""The keys are fetched again for a token with an unknown key, but not more often than this."""
LEEWAY_SECONDS = 300
"""How far the issuer's clock may be ahead."""


class JwtIssuer:
    def __init__(self, jwt: Jwt, outbound: Outbound, clock: Clock) -> None:
        self._jwt = jwt
        self._issuer = jwt.issuer
        self._outbound = outbound
        self._clock = clock
        self._keys: list[dict[str, Any]] = []
        self._fetched: float | None = None
        self._trouble = ""
        self._fetching = asyncio.Lock()

    @cached_property
    def _mapper(self) -> ClaimMapper:
        return ClaimMapper(self._jwt)

    async def identity(self, token: str) -> Identity | None:
        """The user of a token; None if the token has another issuer. Raises ``Unauthenticated``."""
        import jwt

        try:
            body = jwt.decode(token, options={"verify_signature": False})
            header = jwt.get_unverified_header(token)
        except jwt.PyJWTError:
            return None
        if body.get("iss") != self._issuer.url:
            return None
        if header.get("alg") not in ALGORITHMS:
            raise Unauthenticated(f"oidc: verify token: unsupported signing algorithm {header.get('alg')!r}")
        for key in await self._candidates(header.get("kid")):
            claims = _verified(token, key, header["alg"])
            if claims is not None:
                self._check(claims)
                return self._mapper.identity(claims)
        raise Unauthenticated(f"oidc: verify token: failed to verify id token signature{self._trouble}")

    def _check(self, claims: dict[str, Any]) -> None:
        """Audience and lifetime."""
        held = claims.get("aud")
        named = held if isinstance(held, list) else [held]
        if not any(audience in named for audience in self._issuer.audiences):
            raise Unauthenticated(f"oidc: verify token: expected audience in {list(self._issuer.audiences)} got {held}")
        now, end, begin = self._clock.time(), claims.get("exp"), claims.get("nbf", 0)
        if not isinstance(end, int | float) or not now < end:  # ``not <`` also rejects NaN
            raise Unauthenticated("oidc: verify token: token is expired")
        if isinstance(begin, int | float) and now + LEEWAY_SECONDS < begin:
            raise Unauthenticated("oidc: verify token: current time is before the nbf (not before) time")

    # Keys

    async def _candidates(self, key_id: str | None) -> list[dict[str, Any]]:
        """The keys that may have signed a token."""
        found = self._named(key_id)
        if found:
            return found
        async with self._fetching:
            found = self._named(key_id)
            now = self._clock.monotonic()
            if not found and (self._fetched is None or now - self._fetched >= REFRESH_SECONDS):
                self._fetched = now
                await self._fetch()
                found = self._named(key_id)
        return found

    def _named(self, key_id: str | None) -> list[dict[str, Any]]:
        return [key for key in self._keys if key_id is None or key.get("kid") in (None, key_id)]

    async def _fetch(self) -> None:
        """Read the keys of the issuer. On failure the old ones stay."""
        url = self._issuer.discovery_url or f"{self._issuer.url.rstrip('/')}/.well-known/openid-configuration"
        tls = tls_context(self._issuer.certificate_authority.encode())
        try:
            document = await self._outbound.call(url, tls, FETCH_SECONDS)
            if document.get("issuer") != self._issuer.url:
                raise CallError(f"{url}: the issuer is {document.get('issuer')!r}, expected {self._issuer.url!r}")
            held = (await self._outbound.call(str(document.get("jwks_uri")), tls, FETCH_SECONDS)).get("keys")
            self._keys = [key for key in held or () if isinstance(key, dict) and key.get("use", "sig") == "sig"]
            self._trouble = ""
        except CallError as error:
            self._trouble = f": {error}"


def _verified(token: str, key: dict[str, Any], algorithm: str) -> dict[str, Any] | None:
    """The token's claims; None unless ``key`` signed the token."""
    import jwt

    checks: Any = dict.fromkeys(("verify_aud", "verify_exp", "verify_nbf", "verify_iat"), False)
    try:
        public = jwt.PyJWK(key, algorithm=algorithm)
        return jwt.decode(token, public, algorithms=[algorithm], options=checks)
    except (jwt.PyJWTError, ValueError, TypeError):  # PyJWT raises TypeError if a number of the key is not a string
        return None
