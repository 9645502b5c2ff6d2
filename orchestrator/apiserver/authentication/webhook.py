"""Webhook token authentication: sends TokenReviews to an external service, as kube-apiserver does."""

import hashlib
import re
from collections import OrderedDict

import msgspec

from actors import Clock
from orchestrator.apiserver.authentication.authenticator import AUTHENTICATED, Unauthenticated
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.apiserver.webhook_service import WebhookService
from orchestrator.client.protocol import Identity

MAX_CACHED_RESPONSES = 4096
"""The most webhook responses that are cached; the oldest are dropped."""
TIMEOUT_SECONDS = 30.0
TOKEN_PART_CHARACTERS = 6
"""A word counts as a quotation of the token if both have this many consecutive characters in common."""
MAX_ERROR_CHARACTERS = 1024


class User(msgspec.Struct, frozen=True):
    username: str = ""
    uid: str = ""
    groups: list[str] | None = None
    extra: dict[str, list[str]] | None = None


class TokenReviewStatus(msgspec.Struct, frozen=True):
    """The status of a TokenReview."""

    authenticated: bool = False
    error: str = ""
    user: User = User()


class TokenWebhook:
    """Authenticates tokens by a webhook. Its responses are cached for ``ttl_seconds``; errors are not cached."""

    def __init__(
        self, service: WebhookService, ttl_seconds: float, version: str, outbound: OutboundClient, clock: Clock
    ) -> None:
        self._api_version = f"authentication.k8s.io/{version}"
        self._service = service
        self._ttl = ttl_seconds
        self._outbound = outbound
        self._clock = clock
        self._cache: OrderedDict[bytes, tuple[float, TokenReviewStatus]] = OrderedDict()

    async def authenticate(self, token: str) -> Identity | None:
        """The user of a token; None if the service does not know the token. Raises ``Unauthenticated``."""
        key, now = hashlib.sha256(token.encode()).digest(), self._clock.monotonic()
        until, status = self._cache.get(key, (0.0, TokenReviewStatus()))
        if until <= now:
            review = {"apiVersion": self._api_version, "kind": "TokenReview", "spec": {"token": token}}
            try:
                status = await self._service.request_review(self._outbound, review, TIMEOUT_SECONDS, TokenReviewStatus)
            except CallError as error:
                raise Unauthenticated(f"webhook: {error}") from error
            self._cache[key] = now + self._ttl, status
            self._cache.move_to_end(key)
            if len(self._cache) > MAX_CACHED_RESPONSES:
                self._cache.popitem(last=False)
        if not status.authenticated:
            if status.error:
                message = _remove_token(status.error, token)
                raise Unauthenticated(message, f"webhook: {message}")
            return None
        user = status.user
        groups = tuple(group for group in user.groups or () if group != AUTHENTICATED)
        return Identity(user.username, (*groups, AUTHENTICATED), user.uid, user.extra or {})


def _remove_token(error: str, token: str) -> str:
    """A webhook's error without the words that quote the token or a part of it."""
    size = min(len(token), TOKEN_PART_CHARACTERS)

    def mask_word(match: re.Match[str]) -> str:
        word = match[0]
        return "***" if any(word[start : start + size] in token for start in range(len(word) - size + 1)) else word

    return re.sub(r"\S+", mask_word, error.replace(token, "***")[:MAX_ERROR_CHARACTERS])
