"""Finds the loops in which an operator writes one object without end, so that virtual time hardly moves."""

from collections import Counter
from collections.abc import Callable
from urllib.parse import unquote

import msgspec

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.client.protocol import Request, Target, Verb
from orchestrator.embedding.errors import ControllerLoop

WINDOW_SECONDS = 5.0
MAX_PATCHES = 500
"""How often kopf may patch one object within ``WINDOW_SECONDS``. A loop reaches about four times as many."""


class KopfLoopDetector:
    """kopf patches an object after each handler. Other programs may have reasons to write without pause."""

    def __init__(self, clock: Clock, report_loop: Callable[[ControllerLoop], None]) -> None:
        self._clock = clock
        self._report_loop = report_loop
        self._window_start = 0.0
        self._patches: Counter[Target] = Counter()
        self._looping: set[Target] = set()

    def check_request(self, agent: str, request: Request) -> None:
        """Raises ``StatusError`` for each patch of an object in a loop, which ends that loop."""
        if request.verb is not Verb.PATCH or not agent.startswith("kopf"):
            return
        if (now := self._clock.monotonic()) - self._window_start >= WINDOW_SECONDS:
            self._window_start, self._patches = now, Counter()
        target = request.target
        self._patches[target] += 1
        if self._patches[target] == MAX_PATCHES and target not in self._looping:
            self._looping.add(target)
            subject = f"{target.resource} {f'{target.namespace}/{target.name}'.lstrip('/')}"
            self._report_loop(ControllerLoop("The kopf operator", subject, describe_write(request)))
        if target in self._looping:
            raise errors.bad_request("Podium has ended an endless loop of writes to this object")


def describe_write(request: Request) -> str:
    """Only the body of a status is shown, because other bodies may be secret."""
    text = f"{request.verb} {unquote(request.target.path)}"
    body = msgspec.msgpack.decode(request.body) if request.body else None
    if isinstance(body, dict) and "status" in body:
        return f"{text} {msgspec.json.encode(body['status']).decode()[:300]}"
    return text
