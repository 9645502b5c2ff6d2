"""Webhook token authentication: sends TokenReviews to an external service, as kube-apiserver does."""

import hashlib
import re
from collections import OrderedDict
from collections.abc import Sequence

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.answer_types import ApiStruct, ObjectMeta, UserInfo
from orchestrator.apiserver.authentication.authenticator import TokenIdentity, Unauthenticated, add_authenticated_group
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.apiserver.webhook_service import WebhookService
from orchestrator.client.protocol import Identity

MAX_CACHED_RESPONSES = 4096
"""The most webhook responses that are cached; the oldest are dropped."""
TIMEOUT_SECONDS = 30.0
TOKEN_PART_CHARACTERS = 6
"""A word counts as a quotation of the token if both have this many consecutive characters in common."""
MAX_ERROR_CHARACTERS = 1024


class TokenReviewSpec(ApiStruct, frozen=True):
    token: str = ""
    audiences: list[str] = []


class TokenReviewStatus(ApiStruct, frozen=True):
    authenticated: bool = False
    user: UserInfo = UserInfo()
    audiences: list[str] = []
    error: str = ""


class TokenReview(ApiStruct, frozen=True):
    metadata: ObjectMeta = ObjectMeta()
    spec: TokenReviewSpec = TokenReviewSpec()
    status: TokenReviewStatus = TokenReviewStatus()


class TokenWebhook:
    """Authenticates tokens by a webhook. Its responses are cached for ``ttl_seconds``; errors are not cached.

    A response that names no audiences confirms the token for ``server_audiences``.
    """

    def __init__(
        self,
        service: WebhookService,
        ttl_seconds: float,
        version: str,
        server_audiences: Sequence[str],
        outbound: OutboundClient,
        clock: Clock,
    ) -> None:
        self._server_audiences = server_audiences
        self._api_version = f"authentication.k8s.io/{version}"
        self._service = service
        self._ttl = ttl_seconds
        self._outbound = outbound
        self._clock = clock
        self._cache: OrderedDict[bytes, tuple[float, TokenReviewStatus]] = OrderedDict()

    async def authenticate(self, token: str, audiences: Sequence[str]) -> TokenIdentity | None:
        """The user of a token, and those of ``audiences`` for which it is valid. Raises ``Unauthenticated``."""
        status = await self._fetch_status({"token": token, "audiences": list(audiences)})
        if not status.authenticated:
            if status.error:
                message = _remove_token(status.error, token)
                raise Unauthenticated(message, f"webhook: {message}")
            return None
        confirmed = status.audiences or self._server_audiences
        valid_audiences = tuple(audience for audience in audiences if audience in confirmed)
        if not valid_audiences:
            reason = f"webhook: the token is for the audiences {list(confirmed)}, not for {list(audiences)}"
            raise Unauthenticated("invalid bearer token", reason)
        user = status.user
        groups = add_authenticated_group(user.username, user.groups)
        return Identity(user.username, groups, user.uid, user.extra), valid_audiences

    async def _fetch_status(self, spec: Object) -> TokenReviewStatus:
        key, now = hashlib.sha256(ascii(spec).encode()).digest(), self._clock.monotonic()
        until, status = self._cache.get(key, (0.0, TokenReviewStatus()))
        if until > now:
            return status
        review = {
            "kind": "TokenReview",
            "apiVersion": self._api_version,
            "metadata": {},
            "spec": spec,
            "status": {"user": {}},
        }
        try:
            status = (await self._service.request_review(self._outbound, review, TIMEOUT_SECONDS, TokenReview)).status
        except CallError as error:
            raise Unauthenticated(f"webhook: {error}") from error
        self._cache[key] = now + self._ttl, status
        self._cache.move_to_end(key)
        if len(self._cache) > MAX_CACHED_RESPONSES:
            self._cache.popitem(last=False)
        return status


def _remove_token(error: str, token: str) -> str:
    """A webhook's error without the words that quote the token or a part of it."""
    size = min(len(token), TOKEN_PART_CHARACTERS)

    def mask_word(match: re.Match[str]) -> str:
        word = match[0]
        return "***" if any(word[start : start + size] in token for start in range(len(word) - size + 1)) else word

    return re.sub(r"\S+", mask_word, error.replace(token, "***")[:MAX_ERROR_CHARACTERS])
