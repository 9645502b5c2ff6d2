"""A webhook authorizer: a service outside answers SubjectAccessReviews.

``ask`` fetches an answer, ``known`` reads it without waiting: a request waits once, however often it is authorized.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import NamedTuple

import msgspec
import orjson

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.configuration import Asked
from orchestrator.apiserver.outbound import CallError, Outbound
from orchestrator.apiserver.rbac import Attributes
from orchestrator.client.protocol import Identity

MAX_ANSWERS = 8192
"""The most webhook answers that are cached; the oldest are dropped."""

log = Log(name="orchestrator.authorization")


class Opinion(NamedTuple):
    """An authorizer's decision. If ``allowed`` is None, the next authorizer decides."""

    allowed: bool | None
    reason: str = ""


NONE = Opinion(None)


class Status(msgspec.Struct, frozen=True):
    """The status of a SubjectAccessReview."""

    allowed: bool = False
    denied: bool = False
    reason: str = ""


class WebhookAuthorizer:
    def __init__(self, asked: Asked, outbound: Outbound, clock: Clock) -> None:
        self._asked = asked
        self._outbound = outbound
        self._clock = clock
        self._answers: OrderedDict[bytes, tuple[float, Opinion]] = OrderedDict()

    def known(self, who: Identity, asked: Attributes) -> Opinion:
        """The last answer, which ``ask`` has fetched for the same request."""
        return self._answers.get(_key(review_spec(who, asked)), (0.0, NONE))[1]

    async def ask(self, who: Identity, asked: Attributes) -> Opinion:
        """The answer, from the service unless an earlier one is still good."""
        spec = review_spec(who, asked)
        key, now = _key(spec), self._clock.monotonic()
        until, opinion = self._answers.get(key, (0.0, NONE))
        if until > now:
            return opinion
        seconds, opinion = await self._answer(spec)
        self._answers[key] = now + seconds, opinion
        self._answers.move_to_end(key)
        if len(self._answers) > MAX_ANSWERS:
            self._answers.popitem(last=False)
        return opinion

    async def _answer(self, spec: Object) -> tuple[float, Opinion]:
        """Returns for how many seconds the webhook's decision may be cached, and the decision."""
        its = self._asked
        failed = 0.0, Opinion(False if its.denies_on_failure else None)
        verdicts = [condition.evaluate(spec) for condition in its.conditions]
        if any(not verdict.problem and verdict.value is not True for verdict in verdicts):
            return 0.0, NONE
        problem = next((verdict.problem for verdict in verdicts if verdict.problem), "")
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
        try:
            if problem:
                raise CallError(f"a match condition failed: {problem}")
            status = await its.service.ask(self._outbound, review, its.timeout_seconds, Status)
        except CallError as error:
            log.warning("an authorization webhook gave no answer", reason=str(error), denied=its.denies_on_failure)
            return failed
        if status.denied:
            return its.refused_seconds, Opinion(False, status.reason)
        if status.allowed:
            return its.allowed_seconds, Opinion(True, status.reason)
        return its.refused_seconds, Opinion(None, status.reason)


def _key(spec: Object) -> bytes:
    return orjson.dumps(spec, option=orjson.OPT_SORT_KEYS)


def review_spec(who: Identity, asked: Attributes) -> Object:
    """The spec of the SubjectAccessReview for a request."""
    spec: Object = {"user": who.user, "uid": who.uid, "groups": list(who.groups), "extra": who.extra}
    if asked.path:
        about: Object = {"path": asked.path, "verb": str(asked.verb)}
        return {key: value for key, value in spec.items() if value} | {"nonResourceAttributes": about}
    names = ("namespace", "verb", "group", "version", "resource", "subresource", "name")
    about = {name: str(value) for name in names if (value := getattr(asked, name))}
    if asked.fields:
        terms = [{"key": name, "operator": "In", "values": [value]} for name, value in asked.fields]
        about["fieldSelector"] = {"requirements": terms}
    return {key: value for key, value in spec.items() if value} | {"resourceAttributes": about}
