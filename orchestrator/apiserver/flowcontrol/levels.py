"""Priority levels: each has a share of all seats, and lets requests wait in fair queues.

A flow is dealt a hand of queues, and each of its requests joins the shortest of them (shuffle sharding): a flow that
floods its queues leaves others a free one. Among the queues the one that was served least comes next. A level borrows
idle seats that others lend as soon as it needs them; kube-apiserver decides on that every ten seconds.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
from collections import deque
from collections.abc import Iterable, Mapping

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object

WAIT_SECONDS = 15.0
"""How long a request waits for a seat: a quarter of its timeout, as in Kubernetes."""
Turn = asyncio.Future["Level"]
"""The future of a queued request. Its result is the level whose seat the request gets."""


class Queue:
    __slots__ = ("served", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[Turn] = deque()
        self.served = 0.0
        """How many requests of this queue were started. An idle queue catches up with ``Level.served`` when it gets a
        request."""


class Level:
    """``seats`` None: the level is exempt from all limits."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.uid = ""
        self.seats: int | None = None
        self.lendable = 0
        self.may_borrow: float = 0
        self.running = 0
        """Requests that hold a seat of this level, lent ones included."""
        self.lent = 0
        self.borrowed = 0
        self.hand = 0
        self.longest = 0
        """How many requests may wait in one queue."""
        self.queues: list[Queue] = []
        self.waiting = 0
        """The number of requests in the queues, including those that have stopped waiting."""
        self.dispatched = 0
        self.rejected = 0
        self.served = 0.0
        """The ``served`` count of the queue that was served last. An idle queue restarts from it, and so gains no
        advantage from having been idle."""

    def configure(self, obj: Object, total: int, shares: int) -> None:
        """Apply a PriorityLevelConfiguration. ``shares`` is the sum of all levels' shares of the ``total`` seats."""
        self.uid, spec = obj["metadata"].get("uid", ""), obj.get("spec") or {}
        exempt = spec.get("type") == "Exempt"
        its = spec.get("exempt" if exempt else "limited") or {}
        nominal = math.ceil(total * (its.get("nominalConcurrencyShares") or 0) / shares) if shares else 0
        self.seats = None if exempt else nominal
        self.lendable = round(nominal * (its.get("lendablePercent") or 0) / 100)
        percent = its.get("borrowingLimitPercent")
        self.may_borrow = math.inf if percent is None else round(nominal * percent / 100)
        response = its.get("limitResponse") or {}
        queuing = (response.get("queuing") or {}) if response.get("type") == "Queue" else {}
        self.hand, self.longest = queuing.get("handSize") or 0, queuing.get("queueLengthLimit") or 0
        wanted = queuing.get("queues") or 0
        self.queues += [Queue() for _ in range(wanted - len(self.queues))]
        while len(self.queues) > wanted and not self.queues[-1].waiting:
            self.queues.pop()

    @property
    def idle(self) -> int:
        """Seats that nobody uses."""
        return 0 if self.seats is None else max(self.seats - self.running, 0)

    def figures(self) -> dict[str, int]:
        """The values of the metrics ``apiserver_flowcontrol_*``, by their names."""
        return {
            "nominal_limit_seats": self.seats or 0,
            "current_executing_requests": self.running - self.lent + self.borrowed,
            "current_inqueue_requests": self.waiting,
            "dispatched_requests_total": self.dispatched,
            "rejected_requests_total": self.rejected,
        }

    def enqueue(self, flow: str, turn: Turn) -> bool:
        """Let a request wait. False: the queues of its flow are full, or the level has none."""
        hand = [self.queues[number] for number in dealt(f"{self.name}/{flow}", len(self.queues), self.hand)]
        if not hand:
            return False
        queue = min(hand, key=lambda one: len(one.waiting))
        if len(queue.waiting) >= self.longest:
            return False
        if not queue.waiting:
            queue.served = max(queue.served, self.served)
        queue.waiting.append(turn)
        self.waiting += 1
        return True

    def next(self) -> Turn | None:
        """Dequeue the request that runs next."""
        while self.waiting:
            queue = min((queue for queue in self.queues if queue.waiting), key=lambda one: one.served)
            turn = queue.waiting.popleft()
            self.waiting -= 1
            if not turn.done():  # a request that gave up is passed over
                self.served = queue.served
                queue.served += 1
                return turn
        return None


class Levels:
    """All levels of a server. ``total`` is the number of seats that they share."""

    def __init__(self, total: int) -> None:
        self._total = total
        self.by_name: dict[str, Level] = {}

    def configure(self, objects: Iterable[Object]) -> None:
        """Apply the PriorityLevelConfigurations. Requests under way keep their seats."""
        held = {obj["metadata"]["name"]: obj for obj in objects}
        shares = sum(map(_shares, held.values()))
        for name, obj in held.items():
            self.by_name.setdefault(name, Level(name)).configure(obj, self._total, shares)
        for name in self.by_name.keys() - held.keys():
            del self.by_name[name]
        for level in self.by_name.values():
            self._serve(level)

    def take_nowait(self, level: Level) -> Level | None:
        """A free seat: of ``level``, or one that another lends. None: there is none."""
        if level.seats is None or level.idle:
            level.running += 1
            level.dispatched += 1
            return level
        if level.borrowed < level.may_borrow:
            for lender in self.by_name.values():
                if lender is not level and lender.idle and lender.lent < lender.lendable:
                    lender.running += 1
                    lender.lent += 1
                    level.borrowed += 1
                    level.dispatched += 1
                    return lender
        return None

    async def take(self, level: Level, flow: str) -> Level:
        """Wait for a seat. Raises TooManyRequests if the queues are full, or none is free in time."""
        free = self.take_nowait(level)
        if free is not None:
            return free
        turn: Turn = asyncio.get_running_loop().create_future()
        if not level.enqueue(flow, turn):
            level.rejected += 1
            raise full()
        try:
            return await asyncio.wait_for(asyncio.shield(turn), WAIT_SECONDS)
        except BaseException as given_up:
            if turn.done() and not turn.cancelled():
                self.give(turn.result(), level)
            turn.cancel()
            if isinstance(given_up, TimeoutError):
                level.rejected += 1
                raise full() from given_up
            raise

    def give(self, owner: Level, level: Level) -> None:
        """Give back a seat of ``owner`` that a request of ``level`` held."""
        owner.running -= 1
        if owner is not level:
            owner.lent -= 1
            level.borrowed -= 1
        self._serve(owner)
        if owner is not level or owner.idle:
            for other in (level, *self.by_name.values()) if owner.lendable else (level,):
                if other.waiting:
                    self._serve(other)

    def _serve(self, level: Level) -> None:
        """Start waiting requests while there are seats for them."""
        while level.waiting:
            free = self.take_nowait(level)
            if free is None:
                return
            turn = level.next()
            if turn is None:
                level.dispatched -= 1
                free.running -= 1
                if free is not level:
                    free.lent -= 1
                    level.borrowed -= 1
                return
            turn.set_result(free)


def full() -> errors.StatusError:
    return errors.too_many_requests("too many requests, please try again later", 1)


def _shares(obj: Object) -> int:
    spec = obj.get("spec") or {}
    its: Mapping[str, int] = spec.get("exempt" if spec.get("type") == "Exempt" else "limited") or {}
    return its.get("nominalConcurrencyShares") or 0


def dealt(flow: str, queues: int, hand: int) -> list[int]:
    """The queues of a flow (shuffle sharding): ``hand`` distinct numbers below ``queues``, the same at every call."""
    rest = int.from_bytes(hashlib.blake2b(flow.encode(), digest_size=16).digest(), "big")
    deck = list(range(queues))
    chosen = []
    for _ in range(min(hand, queues)):
        rest, position = divmod(rest, len(deck))
        chosen.append(deck.pop(position))
    return chosen
