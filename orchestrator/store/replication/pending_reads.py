"""Reads and lease renewals of one member that wait for the leader's confirmation.

A member asks the leader, or its own Raft core if it leads, for the read index: the log index that a read must reflect.
Reads that arrive in the same turn of the event loop share one request. A read is served here once that index is applied
here. For another member's read, only the index is returned.
"""

from collections.abc import Callable

from orchestrator.store.raft.core import Role
from orchestrator.store.raft.ready import ReadIndex
from orchestrator.store.replication.replica import Replica
from orchestrator.store.replication.wire import MemberMessage, ReadIndexReply, ReadIndexRequest

RETRY_TICKS = 10
"""The number of ticks without a reply after which the leader, or its successor, is asked again."""
GIVE_UP_TICKS = 750
"""The timeout in ticks for a proposal or read that no leader accepts. Request ids are kept for much longer."""
NEVER = -1

ReadCallback = Callable[[bool], None]
"""A read's callback.

True: this member has applied all writes acknowledged before the read. False: no leader confirms.
"""
LeaseCallback = Callable[[int | None], None]
"""A lease renewal's callback. It gets the time to live in milliseconds; 0: no such lease; None: no leader confirms."""


class _PendingRead:
    """A read, or the renewal of ``lease``. ``origin``: the member that asked for it (0: this one)."""

    __slots__ = ("age", "age_at_request", "callbacks", "index", "lease", "origin", "origin_token")

    def __init__(self, lease: int = 0, origin: int = 0, origin_token: int = 0) -> None:
        self.lease = lease
        self.origin = origin
        self.origin_token = origin_token
        self.callbacks: list[LeaseCallback] = []
        self.index = NEVER
        self.age_at_request = NEVER
        self.age = 0


class PendingReads:
    """The pending reads and lease renewals.

    ``token`` returns a number that this member has never used for a request, not even before a restart. ``extend``
    renews a lease as its leader, and returns its duration in milliseconds (0: no such lease).
    """

    def __init__(
        self,
        replica: Replica,
        *,
        send: Callable[[MemberMessage], None],
        token: Callable[[], int],
        extend: Callable[[int], int],
    ) -> None:
        self._replica = replica
        self._member_id = replica.settings.member
        self._send = send
        self._next_token = token
        self._renew_lease = extend
        # The reads that arrived since the last ``send_batched_reads``. The leader gets one request for all of them.
        self._batched: _PendingRead | None = None
        self._reads: dict[int, _PendingRead] = {}

    @property
    def has_batched_reads(self) -> bool:
        """Whether any reads have arrived since the last ``send_batched_reads``."""
        return self._batched is not None

    # Inputs

    def read(self, callback: ReadCallback) -> None:
        if self._batched is None:
            self._batched = _PendingRead()
        self._batched.callbacks.append(lambda ttl: callback(ttl is not None))

    def keep_alive(self, lease: int, callback: LeaseCallback) -> None:
        read = _PendingRead(lease)
        read.callbacks.append(callback)
        self._start_read(read)

    def send_batched_reads(self) -> None:
        """Sends one request for the gathered reads."""
        if self._batched is not None:
            batched, self._batched = self._batched, None
            self._start_read(batched)

    def tick(self) -> None:
        for token, read in list(self._reads.items()):
            self._tick_read(token, read)

    def abandon_reads(self) -> None:
        """Fails all pending reads and renewals."""
        reads = [*self._reads.values(), *filter(None, [self._batched])]
        self._reads, self._batched = {}, None
        for read in reads:
            for callback in read.callbacks:
                callback(None)

    def resend_requests(self) -> None:
        """Repeats the open requests to a new leader."""
        for token, read in list(self._reads.items()):
            if read.index == NEVER and not read.origin:
                self._request_read_index(token, read)

    def on_read_indexes(self, reads: list[ReadIndex], lost: list[int]) -> None:
        """Takes the read indices from the Raft core, and serves the reads whose index is applied by now."""
        for confirmed in reads:
            if confirmed.token in self._reads:
                self._reads[confirmed.token].index = confirmed.index
        for token in lost:
            self._on_read_lost(token)
        self._serve_ready_reads()

    def on_read_index_request(self, request: ReadIndexRequest) -> None:
        if not self._is_leader:
            self._send(ReadIndexReply(self._member_id, request.sender, request.token, NEVER))
            return
        self._start_read(_PendingRead(request.lease, request.sender, request.token))

    def on_read_index_reply(self, reply: ReadIndexReply) -> None:
        read = self._reads.get(reply.token)
        if read is None or read.origin or read.index != NEVER:
            return
        if reply.index == NEVER:
            read.age_at_request = read.age - RETRY_TICKS + 1  # retry at the next tick: another member may lead then
        elif read.lease:
            del self._reads[reply.token]
            for callback in read.callbacks:
                callback(reply.ttl_milliseconds)
        else:
            read.index = reply.index
            self._serve_ready_reads()

    # Internals

    @property
    def _is_leader(self) -> bool:
        return self._replica.raft.role is Role.LEADER

    def _start_read(self, read: _PendingRead) -> None:
        token = self._next_token()
        self._reads[token] = read
        self._request_read_index(token, read)

    def _request_read_index(self, token: int, read: _PendingRead) -> None:
        """Asks the leader, or the core if this member leads."""
        read.age_at_request = read.age
        if self._is_leader:
            self._replica.raft.request_read_index(token)
        elif leader := self._replica.raft.leader:
            self._send(ReadIndexRequest(self._member_id, leader, token, read.lease))

    def _tick_read(self, token: int, read: _PendingRead) -> None:
        read.age += 1
        if read.age > GIVE_UP_TICKS:
            del self._reads[token]
            for callback in read.callbacks:
                callback(None)
        elif read.index == NEVER and not read.origin and read.age - read.age_at_request >= RETRY_TICKS:
            self._request_read_index(token, read)

    def _on_read_lost(self, token: int) -> None:
        """The core cannot confirm the read, usually because this member no longer leads."""
        read = self._reads.get(token)
        if read is None:
            return
        if read.origin:
            del self._reads[token]
            self._send(ReadIndexReply(self._member_id, read.origin, read.origin_token, NEVER))
        else:
            read.age_at_request = read.age - RETRY_TICKS + 1

    def _serve_ready_reads(self) -> None:
        """Serves the reads whose index is known and applied. For another member's read, a known index is enough."""
        applied = self._replica.applied
        for token, read in list(self._reads.items()):
            if read.index == NEVER or (read.index > applied and not (read.origin and not read.lease)):
                continue
            del self._reads[token]
            ttl = self._renew_lease(read.lease) if read.lease else 0
            if read.origin:
                self._send(ReadIndexReply(self._member_id, read.origin, read.origin_token, read.index, ttl))
            for callback in read.callbacks:
                callback(ttl)
