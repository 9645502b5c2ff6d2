"""Priority levels: each has a share of all seats, and lets requests wait in fair queues.

A flow is dealt a hand of queues, and each of its requests joins the shortest of them (shuffle sharding): a flow that
floods its queues leaves others a free one. Among the queues the one that was served least comes next. A level borrows
idle seats that others lend as soon as it needs them; kube-apiserver decides on that every ten seconds.
"""

import asyncio
import hashlib
import math
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object

WAIT_SECONDS = 15.0
"""How long a request waits for a seat: a quarter of its timeout, as in Kubernetes."""
SeatFuture = asyncio.Future["PriorityLevel"]
"""The future of a queued request. Its result is the level whose seat the request gets."""
FlowSample = tuple[str, dict[str, str], int]
"""The name of a metric without its prefix ``apiserver_flowcontrol_``, the labels and the value."""


@dataclass(slots=True)
class RequestCounts:
    """The requests that one FlowSchema has assigned to a priority level."""

    waiting: int = 0
    executing: int = 0
    dispatched: int = 0
    rejected: Counter[str] = field(default_factory=Counter)
    """By the reasons of kube-apiserver: ``concurrency-limit``, ``queue-full`` and ``time-out``."""


class FairQueue:
    __slots__ = ("served", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[SeatFuture] = deque()
        self.served = 0.0
        """How many requests of this queue were started. An idle queue catches up with ``PriorityLevel.served`` when it
        gets a request."""


class PriorityLevel:
    """The seats and queues of one priority level. If ``seats`` is None, the level is exempt from all limits."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.uid = ""
        self.seats: int | None = None
        self.lendable = 0
        self.borrowing_limit: float = 0
        self.running = 0
        """Requests that hold a seat of this level, lent ones included."""
        self.lent = 0
        self.borrowed = 0
        self.hand_size = 0
        self.queue_length_limit = 0
        """How many requests may wait in one queue."""
        self.queues: list[FairQueue] = []
        self.waiting = 0
        """The number of requests in the queues, including those that have stopped waiting."""
        self.counts_by_schema: defaultdict[str, RequestCounts] = defaultdict(RequestCounts)
        self.served = 0.0
        """The ``served`` count of the queue that was served last. An idle queue restarts from it, and so gains no
        advantage from having been idle."""

    def configure(self, obj: Object, total: int, shares: int) -> None:
        """Apply a PriorityLevelConfiguration. ``shares`` is the sum of all levels' shares of the ``total`` seats."""
        self.uid, spec = obj["metadata"].get("uid", ""), obj.get("spec") or {}
        exempt = spec.get("type") == "Exempt"
        settings = spec.get("exempt" if exempt else "limited") or {}
        nominal = math.ceil(total * (settings.get("nominalConcurrencyShares") or 0) / shares) if shares else 0
        self.seats = None if exempt else nominal
        self.lendable = round(nominal * (settings.get("lendablePercent") or 0) / 100)
        percent = settings.get("borrowingLimitPercent")
        self.borrowing_limit = math.inf if percent is None else round(nominal * percent / 100)
        response = settings.get("limitResponse") or {}
        queuing = (response.get("queuing") or {}) if response.get("type") == "Queue" else {}
        self.hand_size, self.queue_length_limit = queuing.get("handSize") or 0, queuing.get("queueLengthLimit") or 0
        queue_count = queuing.get("queues") or 0
        self.queues += [FairQueue() for _ in range(queue_count - len(self.queues))]
        while len(self.queues) > queue_count and not self.queues[-1].waiting:
            self.queues.pop()

    @property
    def idle_seats(self) -> int:
        """Seats that nobody uses."""
        return 0 if self.seats is None else max(self.seats - self.running, 0)

    def collect_samples(self) -> Iterator[FlowSample]:
        yield "nominal_limit_seats", {"priority_level": self.name}, self.seats or 0
        for schema, counts in self.counts_by_schema.items():
            labels = {"flow_schema": schema, "priority_level": self.name}
            yield "current_executing_requests", labels, counts.executing
            yield "current_inqueue_requests", labels, counts.waiting
            yield "dispatched_requests_total", labels, counts.dispatched
            for reason, count in counts.rejected.items():
                yield "rejected_requests_total", labels | {"reason": reason}, count

    def enqueue(self, flow: str, waiter: SeatFuture) -> bool:
        """Let a request wait. False: the queues of its flow are full, or the level has none."""
        hand = [
            self.queues[number]
            for number in choose_shuffle_shard(f"{self.name}/{flow}", len(self.queues), self.hand_size)
        ]
        if not hand:
            return False
        queue = min(hand, key=lambda candidate: len(candidate.waiting))
        if len(queue.waiting) >= self.queue_length_limit:
            return False
        if not queue.waiting:
            queue.served = max(queue.served, self.served)
        queue.waiting.append(waiter)
        self.waiting += 1
        return True

    def dequeue(self) -> SeatFuture | None:
        """Dequeue the request that runs next."""
        while self.waiting:
            queue = min((queue for queue in self.queues if queue.waiting), key=lambda candidate: candidate.served)
            waiter = queue.waiting.popleft()
            self.waiting -= 1
            if not waiter.done():  # a request that gave up is passed over
                self.served = queue.served
                queue.served += 1
                return waiter
        return None


class PriorityLevelSet:
    """All levels of a server. ``total`` is the number of seats that they share."""

    def __init__(self, total: int) -> None:
        self._total = total
        self.by_name: dict[str, PriorityLevel] = {}

    def configure(self, objects: Iterable[Object]) -> None:
        """Apply the PriorityLevelConfigurations. Requests under way keep their seats."""
        objects_by_name = {obj["metadata"]["name"]: obj for obj in objects}
        shares = sum(map(_get_nominal_shares, objects_by_name.values()))
        for name, obj in objects_by_name.items():
            self.by_name.setdefault(name, PriorityLevel(name)).configure(obj, self._total, shares)
        for name in self.by_name.keys() - objects_by_name.keys():
            del self.by_name[name]
        for level in self.by_name.values():
            self._dispatch_waiting(level)

    def take_nowait(self, level: PriorityLevel) -> PriorityLevel | None:
        """A free seat: of ``level``, or one that another lends. None: there is none."""
        if level.seats is None or level.idle_seats:
            level.running += 1
            return level
        if level.borrowed < level.borrowing_limit:
            for lender in self.by_name.values():
                if lender is not level and lender.idle_seats and lender.lent < lender.lendable:
                    lender.running += 1
                    lender.lent += 1
                    level.borrowed += 1
                    return lender
        return None

    async def take(self, level: PriorityLevel, flow: str, counts: RequestCounts) -> PriorityLevel:
        """Wait for a seat. Raises TooManyRequests if the queues are full, or none is free in time."""
        seat_owner = self.take_nowait(level)
        if seat_owner is not None:
            return seat_owner
        waiter: SeatFuture = asyncio.get_running_loop().create_future()
        if not level.enqueue(flow, waiter):
            counts.rejected["queue-full" if level.queues else "concurrency-limit"] += 1
            raise queue_full_error()
        counts.waiting += 1
        try:
            return await asyncio.wait_for(asyncio.shield(waiter), WAIT_SECONDS)
        except BaseException as error:
            if waiter.done() and not waiter.cancelled():
                self.release(waiter.result(), level)
            waiter.cancel()
            counts.rejected["time-out"] += 1  # kube-apiserver has this reason for a cancelled request too
            if isinstance(error, TimeoutError):
                raise queue_full_error() from error
            raise
        finally:
            counts.waiting -= 1

    def release(self, owner: PriorityLevel, level: PriorityLevel) -> None:
        """Give back a seat of ``owner`` that a request of ``level`` held."""
        owner.running -= 1
        if owner is not level:
            owner.lent -= 1
            level.borrowed -= 1
        self._dispatch_waiting(owner)
        if owner is not level or owner.idle_seats:
            for other in (level, *self.by_name.values()) if owner.lendable else (level,):
                if other.waiting:
                    self._dispatch_waiting(other)

    def _dispatch_waiting(self, level: PriorityLevel) -> None:
        """Start waiting requests while there are seats for them."""
        while level.waiting:
            seat_owner = self.take_nowait(level)
            if seat_owner is None:
                return
            waiter = level.dequeue()
            if waiter is None:
                seat_owner.running -= 1
                if seat_owner is not level:
                    seat_owner.lent -= 1
                    level.borrowed -= 1
                return
            waiter.set_result(seat_owner)


def queue_full_error() -> errors.StatusError:
    return errors.too_many_requests("too many requests, please try again later", 1)


def _get_nominal_shares(obj: Object) -> int:
    spec = obj.get("spec") or {}
    settings: Mapping[str, int] = spec.get("exempt" if spec.get("type") == "Exempt" else "limited") or {}
    return settings.get("nominalConcurrencyShares") or 0


def choose_shuffle_shard(flow: str, queues: int, hand: int) -> list[int]:
    """The queues of a flow (shuffle sharding): ``hand`` distinct numbers below ``queues``, the same at every call."""
    rest = int.from_bytes(hashlib.blake2b(flow.encode(), digest_size=16).digest(), "big")
    deck = list(range(queues))
    queue_numbers = []
    for _ in range(min(hand, queues)):
        rest, position = divmod(rest, len(deck))
        queue_numbers.append(deck.pop(position))
    return queue_numbers
