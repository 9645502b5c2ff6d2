"""A webhook authorizer: an external service answers SubjectAccessReviews.

``fetch_decision`` fetches a decision and ``get_cached_decision`` reads it without waiting, so a request waits once,
however often it is authorized.
"""

from typing import NamedTuple

import orjson

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.access_review import (
    REVIEW_TYPES,
    build_review,
    build_review_spec,
    fill_unset_fields,
)
from orchestrator.apiserver.authorization.configuration import WebhookAuthorizerSettings
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.client.protocol import Identity
from orchestrator.health import BackgroundWork

MAX_CACHED_DECISIONS = 8192
"""The most webhook decisions that are cached; the oldest are dropped."""
REVIEW = BackgroundWork(
    "authorization-webhook",
    "an authorization webhook fails",
    "check the webhook and its configuration",
    expiry_seconds=600,
)

log = Log(name="orchestrator.authorization")


class AuthorizerDecision(NamedTuple):
    """An authorizer's decision. If ``allowed`` is None, the next authorizer decides."""

    allowed: bool | None
    reason: str = ""
    error: str = ""
    """Why the authorizer failed. Callers see this text, so the details are only in the log."""


NO_OPINION = AuthorizerDecision(None)
NOT_FETCHED = AuthorizerDecision(False, "the decision of the authorization webhook is not available; try again")
"""Replaces a decision that was evicted or lost in a reload. It may have been a denial, so no later authorizer runs."""


class WebhookAuthorizer:
    def __init__(self, settings: WebhookAuthorizerSettings, outbound: OutboundClient, clock: Clock) -> None:
        self._settings = settings
        self._outbound = outbound
        self._clock = clock
        self._cache: BoundedDict[bytes, tuple[float, AuthorizerDecision]] = BoundedDict(
            MAX_CACHED_DECISIONS, PART_BYTES
        )

    def get_cached_decision(self, identity: Identity, attributes: RequestAttributes) -> AuthorizerDecision:
        """The last decision that ``fetch_decision`` has fetched for the same request."""
        return self._cache.get(_build_cache_key(build_review_spec(identity, attributes)), (0.0, NOT_FETCHED))[1]

    async def fetch_decision(self, identity: Identity, attributes: RequestAttributes) -> AuthorizerDecision:
        """The decision for a request, from the service unless a cached one is still valid."""
        spec = build_review_spec(identity, attributes)
        key, now = _build_cache_key(spec), self._clock.monotonic()
        until, opinion = self._cache.get(key, (0.0, NO_OPINION))
        if until > now:
            return opinion
        seconds, opinion = await self._call_webhook(spec)
        self._cache.pop(key, None)
        self._cache.put(key, (now + seconds, opinion), len(key))
        return opinion

    async def _call_webhook(self, spec: Object) -> tuple[float, AuthorizerDecision]:
        """Returns for how many seconds the webhook's decision may be cached, and the decision."""
        settings = self._settings
        failed = (
            0.0,
            AuthorizerDecision(False if settings.denies_on_failure else None, error="an authorization webhook failed"),
        )
        request = fill_unset_fields(spec)
        verdicts = [condition.evaluate(request) for condition in settings.conditions]
        if any(not verdict.error and verdict.value is not True for verdict in verdicts):
            return 0.0, NO_OPINION
        condition_error = next((verdict.error for verdict in verdicts if verdict.error), "")
        review = build_review(settings.version, spec)
        try:
            if condition_error:
                raise CallError(f"a match condition failed: {condition_error}")
            answer = await settings.service.request_review(
                self._outbound, review, settings.timeout_seconds, REVIEW_TYPES[settings.version]
            )
        except CallError as error:
            log.warning("an authorization webhook failed", reason=str(error), denied=settings.denies_on_failure)
            if not condition_error:
                REVIEW.report_failure(error, subject=settings.service.url)
            return failed
        REVIEW.report_success(subject=settings.service.url)
        status = answer.status
        if status.denied and status.allowed:
            contradiction = "webhook subject access review returned both allow and deny response"
            return settings.refused_seconds, AuthorizerDecision(False, status.reason, contradiction)
        if status.denied:
            return settings.refused_seconds, AuthorizerDecision(False, status.reason)
        if status.allowed:
            return settings.allowed_seconds, AuthorizerDecision(True, status.reason)
        return settings.refused_seconds, AuthorizerDecision(None, status.reason and f"{settings.name}: {status.reason}")


def _build_cache_key(spec: Object) -> bytes:
    return orjson.dumps(spec, option=orjson.OPT_SORT_KEYS)
