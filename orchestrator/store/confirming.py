"""Reads and lease renewals of one member that wait for the leader's confirmation.

A member asks the leader, or its own Raft core if it leads, for the read index: the log index that a read must reflect.
Reads that arrive in the same turn of the event loop share one request. A read is served here once that index is applied
here. For another member's read, only the index is returned.
"""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.raft.core import Role
from orchestrator.raft.ready import ReadIndex
from orchestrator.store.replica import Replica
from orchestrator.store.wire import Confirm, Confirmed, Wire

RETRY_TICKS = 10
"""The number of ticks without a reply after which the leader, or its successor, is asked again."""
GIVE_UP_TICKS = 750
"""The timeout in ticks for a proposal or read that no leader accepts. Request ids are kept for much longer."""
NEVER = -1

AnswerRead = Callable[[bool], None]
"""A read's callback.

True: this member has applied all writes acknowledged before the read. False: no leader confirms.
"""
AnswerLease = Callable[[int | None], None]
"""A lease renewal's callback. It gets the time to live in milliseconds; 0: no such lease; None: no leader confirms."""


class _Read:
    """A read, or the renewal of ``lease``. ``origin``: the member that asked for it (0: this one)."""

    __slots__ = ("age", "answers", "asked", "index", "lease", "origin", "origin_token")

    def __init__(self, lease: int = 0, origin: int = 0, origin_token: int = 0) -> None:
        self.lease = lease
        self.origin = origin
        self.origin_token = origin_token
        self.answers: list[AnswerLease] = []
        self.index = NEVER
        self.asked = NEVER
        self.age = 0


class Reads:
    """The pending reads and lease renewals.

    ``token`` returns a number that this member has never used for a request, not even before a restart. ``extend``
    renews a lease as its leader, and returns its duration in milliseconds (0: no such lease).
    """

    def __init__(
        self,
        replica: Replica,
        *,
        send: Callable[[Wire], None],
        token: Callable[[], int],
        extend: Callable[[int], int],
    ) -> None:
        self._replica = replica
        self._number = replica.settings.member
        self._send = send
        self._token = token
        self._extend = extend
        # The reads that arrived since the last ``ask``. The leader gets one request for all of them.
        self._gathered: _Read | None = None
        self._reads: dict[int, _Read] = {}

    @property
    def gathered(self) -> bool:
        """Whether any reads have arrived since the last ``ask``."""
        return self._gathered is not None

    # Inputs

    def read(self, answer: AnswerRead) -> None:
        if self._gathered is None:
            self._gathered = _Read()
        self._gathered.answers.append(lambda ttl: answer(ttl is not None))

    def keep_alive(self, lease: int, answer: AnswerLease) -> None:
        read = _Read(lease)
        read.answers.append(answer)
        self._ask(read)

    def ask(self) -> None:
        """Sends one request for the gathered reads."""
        if self._gathered is not None:
            gathered, self._gathered = self._gathered, None
            self._ask(gathered)

    def tick(self) -> None:
        for token, read in list(self._reads.items()):
            self._age(token, read)

    def ask_again(self) -> None:
        """Repeats the open requests to a new leader."""
        for token, read in list(self._reads.items()):
            if read.index == NEVER and not read.origin:
                self._confirm(token, read)

    def confirmed(self, reads: list[ReadIndex], lost: list[int]) -> None:
        """Takes the read indices from the Raft core, and serves the reads whose index is applied by now."""
        for confirmed in reads:
            if confirmed.token in self._reads:
                self._reads[confirmed.token].index = confirmed.index
        for token in lost:
            self._lose(token)
        self._serve()

    def on_confirm(self, confirm: Confirm) -> None:
        if not self._leads:
            self._send(Confirmed(self._number, confirm.sender, confirm.token, NEVER))
            return
        self._ask(_Read(confirm.lease, confirm.sender, confirm.token))

    def on_confirmed(self, confirmed: Confirmed) -> None:
        read = self._reads.get(confirmed.token)
        if read is None or read.origin or read.index != NEVER:
            return
        if confirmed.index == NEVER:
            read.asked = read.age - RETRY_TICKS + 1  # retry at the next tick: another member may lead then
        elif read.lease:
            del self._reads[confirmed.token]
            for answer in read.answers:
                answer(confirmed.ttl_milliseconds)
        else:
            read.index = confirmed.index
            self._serve()

    # Doing

    @property
    def _leads(self) -> bool:
        return self._replica.raft.role is Role.LEADER

    def _ask(self, read: _Read) -> None:
        token = self._token()
        self._reads[token] = read
        self._confirm(token, read)

    def _confirm(self, token: int, read: _Read) -> None:
        """Asks the leader, or the core if this member leads."""
        read.asked = read.age
        if self._leads:
            self._replica.raft.read(token)
        elif leader := self._replica.raft.leader:
            self._send(Confirm(self._number, leader, token, read.lease))

    def _age(self, token: int, read: _Read) -> None:
        read.age += 1
        if read.age > GIVE_UP_TICKS:
            del self._reads[token]
            for answer in read.answers:
                answer(None)
        elif read.index == NEVER and not read.origin and read.age - read.asked >= RETRY_TICKS:
            self._confirm(token, read)

    def _lose(self, token: int) -> None:
        """The core cannot confirm the read, usually because this member no longer leads."""
        read = self._reads.get(token)
        if read is None:
            return
        if read.origin:
            del self._reads[token]
            self._send(Confirmed(self._number, read.origin, read.origin_token, NEVER))
        else:
            read.asked = read.age - RETRY_TICKS + 1

    def _serve(self) -> None:
        """Serves the reads whose index is known and applied. For another member's read, a known index is enough."""
        applied = self._replica.applied
        for token, read in list(self._reads.items()):
            if read.index == NEVER or (read.index > applied and not (read.origin and not read.lease)):
                continue
            del self._reads[token]
            ttl = self._extend(read.lease) if read.lease else 0
            if read.origin:
                self._send(Confirmed(self._number, read.origin, read.origin_token, read.index, ttl))
            for answer in read.answers:
                answer(ttl)
