"""The active faults that affect requests, and the requests that each of them matches. Pure."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple, TypeVar

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.protocol import Request, Target
from orchestrator.embedding.faults import Delay, Drop, Late, Outage, Refuse, TimeOut

OfRequests = Drop | Late | Delay | Refuse | TimeOut | Outage
F = TypeVar("F")

REASONS = {
    400: "BadRequest",
    401: "Unauthorized",
    403: "Forbidden",
    404: "NotFound",
    409: "Conflict",
    410: "Expired",
    422: "Invalid",
    429: "TooManyRequests",
    500: "InternalError",
    503: "ServiceUnavailable",
    504: "Timeout",
}
"""The reason in the ``Status`` of a refusal, which clients compare."""


class Call(NamedTuple):
    """Requests that a client sends together.

    ``agent`` is the User-Agent of a client that comes over HTTPS, ``url`` the path of its request, and ``clock`` the
    client's clock (None for the cluster's clock).
    """

    user: str
    requests: Sequence[Request]
    agent: str = ""
    url: str = ""
    clock: Clock | None = None

    def is_from(self, who: str) -> bool:
        return who == "*" or fnmatchcase(self.user, who) or bool(self.agent and fnmatchcase(self.agent, who))

    def text(self) -> str:
        return self.path(self.requests[0]) if len(self.requests) == 1 else f"{len(self.requests)} requests"

    def path(self, request: Request) -> str:
        return self.url or url_path(request.target)


def url_path(target: Target) -> str:
    """The path of the URL, such as ``/api/v1/namespaces/default/pods/web/status``."""
    parts = ["", "apis", target.group, target.version] if target.group else ["", "api", target.version]
    if target.namespace:
        parts += ["namespaces", target.namespace]
    return "/".join([*parts, target.resource, *filter(None, (target.name, target.subresource))])


class Standing:
    """One fault in force. ``left`` is how many more requests it hits."""

    __slots__ = ("fault", "left")

    def __init__(self, fault: OfRequests) -> None:
        self.fault = fault
        self.left: float = fault.times or math.inf

    def hits(self, call: Call) -> bool:
        return is_for(call, self.fault.who, self.fault.verb, self.fault.path)


def is_for(call: Call, who: str, verb: str, path: str) -> bool:
    """Whether the patterns match the client, and verb and path of one of its requests."""
    if not call.is_from(who):
        return False
    return (verb == "*" and path == "*") or any(
        _is_verb(one, verb) and _is_path(call, one, path) for one in call.requests
    )


def _is_verb(request: Request, verbs: str) -> bool:
    return any(fnmatchcase(request.verb, verb) for verb in verbs.split(","))


def _is_path(call: Call, request: Request, path: str) -> bool:
    if path == "*":
        return True
    if "/" in path:
        return fnmatchcase(call.path(request), path)
    target = request.target
    return fnmatchcase(target.resource, path) or fnmatchcase(f"{target.resource}.{target.group}", path)


class StandingFaults:
    """All faults of requests, in the order in which they were injected."""

    def __init__(self) -> None:
        self._held: list[Standing] = []

    def __bool__(self) -> bool:
        return bool(self._held)

    def add(self, fault: OfRequests) -> Standing:
        """Put ``fault`` in force. It replaces a fault of the same type for the same requests.

        A fault whose amount is 0 only ends the earlier one.
        """
        self._held = [one for one in self._held if _aim(one.fault) != _aim(fault)]
        standing = Standing(fault)
        if _amount(fault) > 0:
            self._held.append(standing)
        return standing

    def end(self, standing: Standing) -> None:
        if standing in self._held:
            self._held.remove(standing)

    def clear(self) -> None:
        self._held.clear()

    def of(self, kind: type[F], call: Call) -> list[tuple[F, Standing]]:
        """The faults of a type that hit ``call``."""
        return [(one.fault, one) for one in self._held if isinstance(one.fault, kind) and one.hits(call)]

    def worst(self, kind: type[F], call: Call, amount: Callable[[F], float]) -> tuple[float, Standing | None]:
        """The largest ``amount`` (such as a delay) among ``kind`` faults that match ``call``, and its fault; else 0."""
        found = ((amount(fault), one) for fault, one in self.of(kind, call))
        return max(found, key=lambda pair: pair[0], default=(0.0, None))

    def used(self, one: Standing | None) -> None:
        """Count a request that the fault has hit. After ``left`` requests the fault ends."""
        if one is not None:
            one.left -= 1
            if one.left <= 0:
                self.end(one)


def _aim(fault: OfRequests) -> tuple[Any, ...]:
    return type(fault), fault.who, fault.verb, fault.path


def _amount(fault: OfRequests) -> float:
    match fault:
        case Drop(share=share) | Late(share=share):
            return share
        case Delay(seconds=seconds) | Outage(seconds=seconds):
            return seconds
    return 1.0


def refusal(fault: Refuse | TimeOut) -> StatusError:
    """The answer to a request that the fault hits."""
    if isinstance(fault, TimeOut):
        return errors.timeout("request did not complete within the allotted timeout")
    message = fault.message or f"injected fault: {fault.code}"
    details = {"retryAfterSeconds": fault.retry_after} if fault.retry_after else None
    return errors.status(fault.code, REASONS.get(fault.code, "Unknown"), message, details)


def is_applied(verdict: Refuse | TimeOut | None) -> bool:
    """Whether the server performs a request that the fault ``verdict`` hits. True if there is no fault."""
    return verdict is None or (isinstance(verdict, TimeOut) and verdict.applied)
