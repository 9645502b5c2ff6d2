"""The active faults that affect requests, and the requests that each of them matches. Pure."""

import math
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple
from urllib.parse import unquote

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.protocol import Request, Verb
from orchestrator.embedding.faults import Delay, Drop, FailWrite, HoldWatch, Late, OldList, Outage, Refuse, TimeOut

RequestFault = Drop | Late | Delay | Refuse | TimeOut | Outage | FailWrite | HoldWatch | OldList
READ_VERBS = (Verb.GET, Verb.LIST, Verb.WATCH)

REASONS_BY_CODE = {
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
"""The reason in the ``Status`` of an error, which clients compare."""


class ClientCall(NamedTuple):
    """Requests that a client sends together.

    ``agent`` is the User-Agent of a client that comes over HTTPS, ``url`` the path of its request, and ``clock`` the
    client's clock (None for the cluster's clock). A controller of ``cluster.run`` counts as an HTTPS client.
    """

    user: str
    requests: Sequence[Request]
    agent: str = ""
    url: str = ""
    clock: Clock | None = None
    is_https: bool = False

    def is_from(self, who: str) -> bool:
        return who == "*" or fnmatchcase(self.user, who) or bool(self.agent and fnmatchcase(self.agent, who))

    def text(self) -> str:
        return self.path(self.requests[0]) if len(self.requests) == 1 else f"{len(self.requests)} requests"

    def path(self, request: Request) -> str:
        return self.url or unquote(request.target.path)


class ActiveFault:
    """One fault in force. ``left`` is how many more requests it hits, or for ``FailWrite``, counts."""

    __slots__ = ("fault", "has_matched", "has_matched_client", "hits", "is_replaced", "left")

    def __init__(self, fault: RequestFault) -> None:
        self.fault = fault
        self.left: float = fault.nth if isinstance(fault, FailWrite) else getattr(fault, "times", 0) or math.inf
        self.hits = 0
        self.has_matched = False
        self.has_matched_client = False
        """Whether the fault has matched a request over HTTPS."""
        self.is_replaced = False

    def record_match(self, call: ClientCall) -> None:
        self.has_matched = True
        self.has_matched_client |= call.is_https

    def matches(self, call: ClientCall) -> bool:
        return matches_call(call, self.fault.who, getattr(self.fault, "verb", "*"), self.fault.path)


def matches_call(call: ClientCall, who: str, verb: str, path: str) -> bool:
    """Whether the patterns match the client, and verb and path of one of its requests."""
    if not call.is_from(who):
        return False
    return (verb == "*" and path == "*") or any(
        _matches_verb(request, verb) and _matches_path(call, request, path) for request in call.requests
    )


def _matches_verb(request: Request, verbs: str) -> bool:
    return any(fnmatchcase(request.verb, verb) for verb in verbs.split(","))


def _matches_path(call: ClientCall, request: Request, path: str) -> bool:
    if path == "*":
        return True
    if "/" in path and fnmatchcase(call.path(request), path):
        return True
    target = request.target
    suffix = f"/{target.subresource}" if "/" in path and target.subresource else ""
    return any(fnmatchcase(name + suffix, path) for name in (target.resource, f"{target.resource}.{target.group}"))


class ActiveFaults:
    """All faults of requests, in the order in which they were injected.

    ``report_end`` is called with each fault that ends.
    """

    def __init__(self, report_end: Callable[[ActiveFault], object] = lambda active: None) -> None:
        self._report_end = report_end
        self._active: list[ActiveFault] = []

    def __bool__(self) -> bool:
        return bool(self._active)

    def add(self, fault: RequestFault) -> ActiveFault:
        """Put ``fault`` in force. It replaces a fault of the same type for the same requests.

        A fault whose amount is 0 only ends the earlier one.
        """
        for existing in list(self._active):
            if _replacement_key(existing.fault) == _replacement_key(fault):
                existing.is_replaced = _fault_strength(fault) > 0
                self.end(existing)
        active = ActiveFault(fault)
        if _fault_strength(fault) > 0:
            self._active.append(active)
        return active

    def sum_delays(self) -> float:
        """The longest time by which the faults can hold up one request and its response."""
        faults = (active.fault for active in self._active)
        return sum(2 * fault.seconds for fault in faults if isinstance(fault, Delay | Late))

    def end(self, active: ActiveFault) -> None:
        if active in self._active:
            self._active.remove(active)
            self._report_end(active)

    def clear(self) -> None:
        for active in list(self._active):
            self.end(active)

    def find_matching[F](self, kind: type[F], call: ClientCall) -> list[tuple[F, ActiveFault]]:
        """The faults of a type that hit ``call``."""
        matching = self.list_candidates(kind, call)
        for _, active in matching:
            active.record_match(call)
        return matching

    def list_candidates[F](self, kind: type[F], call: ClientCall) -> list[tuple[F, ActiveFault]]:
        """Like ``find_matching``, for faults that have further conditions."""
        return [
            (active.fault, active) for active in self._active if isinstance(active.fault, kind) and active.matches(call)
        ]

    def find_strongest[F](
        self, kind: type[F], call: ClientCall, amount: Callable[[F], float]
    ) -> tuple[float, ActiveFault | None]:
        """The largest ``amount`` (such as a delay) among ``kind`` faults that match ``call``, and its fault; else 0."""
        amounts = ((amount(fault), active) for fault, active in self.find_matching(kind, call))
        return max(amounts, key=lambda pair: pair[0], default=(0.0, None))

    def record_hit(self, active: ActiveFault | None) -> None:
        """Count a request that the fault has hit. After ``left`` requests the fault ends."""
        if active is not None:
            active.hits += 1
            active.left -= 1
            if active.left <= 0:
                self.end(active)


def _replacement_key(fault: RequestFault) -> tuple[Any, ...]:
    return type(fault), fault.who, getattr(fault, "verb", "*"), fault.path


def _fault_strength(fault: RequestFault) -> float:
    match fault:
        case Drop(share=share) | Late(share=share):
            return share
        case Delay(seconds=seconds) | Outage(seconds=seconds):
            return seconds
    return 1.0


def error_for_fault(fault: Refuse | TimeOut) -> StatusError:
    """The error for a request that the fault hits."""
    if isinstance(fault, TimeOut):
        return errors.timeout("request did not complete within the allotted timeout")
    message = fault.message or f"injected fault: {fault.code}"
    details = {"retryAfterSeconds": fault.retry_after} if fault.retry_after else None
    return errors.status(fault.code, REASONS_BY_CODE.get(fault.code, "Unknown"), message, details)


def is_request_still_applied(verdict: Refuse | TimeOut | None) -> bool:
    """Whether the server performs a request that the fault ``verdict`` hits. True if there is no fault."""
    return verdict is None or (isinstance(verdict, TimeOut) and verdict.applied)
