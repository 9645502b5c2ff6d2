"""Clients that write, compare, delete and read, one operation at a time, and record the answers.

A client without an answer repeats the request at another member. A write keeps its request id, so it must be applied at
most once.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from orchestrator.store.commands import Command, CompactCommand, GrantLeaseCommand, TxnCommand, WriteCommand
from orchestrator.store.mvcc.machine import ApplyResult, CommandDenied
from orchestrator.store.mvcc.reading import read_keys
from orchestrator.store.protocol import BatchReply, Change, ChangeOutcome, ChangeResult, Get, LeaseReply, TxnReply
from orchestrator.store.replication.member import ProposalFailure
from tests.store.simulation.node import SimulatedMember
from tests.store.simulation.world import World

KEYS = ("a/1", "a/2", "b/1", "b/2")
TIMEOUT_MILLISECONDS = 900.0
BURST_TIMEOUT_MILLISECONDS = 100.0
"""The timeout of ``BurstClient`` clients, which must catch a short moment."""
MAX_TRIES = 4


@dataclass(slots=True)
class Operation:
    """One request of a client. ``ended`` None: it got no answer. ``results`` has one entry for each change or each key
    read."""

    client: int
    what: str
    keys: tuple[str, ...]
    values: tuple[bytes | None, ...]
    """The values to write (None: a delete)."""
    expected: tuple[int | None, ...]
    began: float
    ended: float | None = None
    revision: int = 0
    results: list[tuple[str, int, bytes | None]] = field(default_factory=list)
    """For each key the outcome, the mod revision and, for a read, the value."""


@dataclass(slots=True)
class Renewal:
    """A granted lease or an attempt to renew it: the times of the request and of the answer (None: no answer, so the
    outcome is unknown)."""

    lease: int
    ttl: float
    began: float
    ended: float | None
    granted: bool


class ClientEnvironment(Protocol):
    """The part of ``Universe`` that clients use."""

    world: World
    operations: list[Operation]
    renewals: list[Renewal]
    quiet: bool
    """Whether clients only read."""
    tries: int
    """The maximum number of times that a client sends the same write."""

    def some_node(self) -> SimulatedMember | None:
        """A random member that is up."""


READ_SHARE = 0.35
"""The probability that the next operation of a client is a read."""


class SimulatedClient:
    def __init__(
        self,
        environment: ClientEnvironment,
        number: int,
        *,
        choose: Callable[[], SimulatedMember | None] | None = None,
        reads: float = READ_SHARE,
    ) -> None:
        """Create a client. ``choose`` returns the member to ask; such a client sends its requests almost without a
        pause. Without it, each request goes to a random member."""
        self._environment = environment
        self._world = environment.world
        self._rng = environment.world.random
        self._number = number
        self._choose = choose or environment.some_node
        self._reads = reads
        self._timeout = BURST_TIMEOUT_MILLISECONDS if choose else TIMEOUT_MILLISECONDS
        self._count = 0
        self._known_revisions: dict[str, int] = {}
        # ``_known_revisions``: the last mod revision of each key that this client saw.
        self._max_pause = 10.0 if choose else self._rng.choice([10.0, 40.0, 150.0])
        self.stopped = False
        self._world.after(self._rng.random() * 100, self._start_operation)

    def _start_operation(self) -> None:
        if not self.stopped:
            chance = self._rng.random()
            if chance < self._reads or self._environment.quiet:
                self._start_read()
            elif chance < 0.97:
                self._start_write()
            else:
                self._propose_compaction()

    def _schedule_operation(self) -> None:
        self._world.after(self._rng.random() * self._max_pause, self._start_operation)

    # Writes

    def _start_write(self) -> None:
        rng = self._rng
        count = 1 if rng.random() < 0.8 else 2
        keys = tuple(rng.sample(KEYS, count))
        values = tuple(None if rng.random() < 0.12 else self._next_value() for _ in keys)
        compared = rng.random() < 0.35
        expected = tuple(self._known_revisions.get(key, 0) if compared else None for key in keys)
        atomic = count > 1 and rng.random() < 0.5
        operation = Operation(self._number, "txn" if atomic else "write", keys, values, expected, self._world.now)
        self._environment.operations.append(operation)
        changes = [
            Change(key, None if value is None else (value,), expect)
            for key, value, expect in zip(keys, values, expected, strict=True)
        ]
        self._count += 1
        request = f"c{self._number}.{self._count}"
        timestamp = round(self._world.now)
        command = (
            TxnCommand(timestamp, [], changes, [], request) if atomic else WriteCommand(timestamp, changes, request)
        )
        self._try_write(operation, command, 1)

    def _next_value(self) -> bytes:
        self._count += 1
        return b"%d.%d" % (self._number, self._count)

    def _try_write(self, operation: Operation, command: Command, tries: int) -> None:
        node = self._choose()

        def retry() -> None:
            if operation.ended is None and not settled:
                settled.append(True)
                if tries < self._environment.tries and not self.stopped:
                    self._world.tally.happened("client retried")
                    self._try_write(operation, command, tries + 1)
                else:
                    self._schedule_operation()

        def on_result(result: ApplyResult | ProposalFailure) -> None:
            if operation.ended is not None:
                return
            if isinstance(result, ProposalFailure):
                self._world.after(20.0, retry)
                return
            self._record_write(operation, result)
            if not settled:
                settled.append(True)
                self._schedule_operation()

        settled: list[bool] = []
        self._world.after(self._timeout, retry)
        if node is not None:
            node.do(lambda: node.member.propose(command, on_result))

    def _record_write(self, operation: Operation, applied: ApplyResult) -> None:
        reply = applied.reply
        assert isinstance(reply, BatchReply | TxnReply), f"a write is answered with {reply}"
        operation.ended = self._world.now
        operation.revision = reply.revision
        for key, result in zip(operation.keys, reply.results, strict=True):
            operation.results.append((result.outcome.name, result.revision, None))
            self._remember_revision(key, result)

    def _remember_revision(self, key: str, result: ChangeResult) -> None:
        if result.outcome in (ChangeOutcome.DONE, ChangeOutcome.CONFLICT):
            self._known_revisions[key] = result.revision

    def _propose_compaction(self) -> None:
        node = self._choose()
        if node is not None and node.up:
            revision = max(1, node.member.replica.machine.revision - self._rng.choice([0, 2, 10]))
            node.do(lambda: node.member.propose(CompactCommand(round(self._world.now), revision), None))
        self._schedule_operation()

    # Reads

    def _start_read(self) -> None:
        keys = tuple(self._rng.sample(KEYS, self._rng.choice([1, 1, 2])))
        operation = Operation(self._number, "read", keys, (None,) * len(keys), (None,) * len(keys), self._world.now)
        self._environment.operations.append(operation)
        self._try_read(operation, 1)

    def _try_read(self, operation: Operation, tries: int) -> None:
        node = self._choose()
        settled: list[bool] = []

        def retry() -> None:
            if operation.ended is None and not settled:
                settled.append(True)
                if tries < MAX_TRIES and not self.stopped:
                    self._try_read(operation, tries + 1)
                else:
                    self._schedule_operation()

        def on_confirmation(confirmed: bool) -> None:
            if operation.ended is not None:
                return
            if not confirmed:
                self._world.after(20.0, retry)
                return
            assert node is not None
            if self._world.now == operation.began and not node.member.replica.is_sole_voter and node.member.is_leader:
                self._world.tally.happened("read by lease")
            reply = read_keys(node.member.replica.machine, Get(list(operation.keys)))
            operation.ended = self._world.now
            operation.revision = reply.revision
            for key, value in zip(operation.keys, reply.values, strict=True):
                revision = value.mod_revision if value is not None else 0
                self._known_revisions[key] = revision
                operation.results.append(("READ", revision, value.parts[0] if value is not None else None))
            if not settled:
                settled.append(True)
                self._schedule_operation()

        self._world.after(self._timeout, retry)
        if node is not None:
            node.do(lambda: _confirm_read(node, on_confirmation))


class BurstClient(SimulatedClient):
    """A client that exists until ``end`` and sends requests almost without a pause to the member that ``choose``
    returns."""

    def __init__(
        self,
        environment: ClientEnvironment,
        number: int,
        choose: Callable[[], SimulatedMember | None],
        reads: float,
        end: float,
    ) -> None:
        super().__init__(environment, number, choose=choose, reads=reads)
        self._end = end

    def _start_operation(self) -> None:
        self.stopped = self.stopped or self._world.now > self._end
        super()._start_operation()


def _confirm_read(node: SimulatedMember, callback: object) -> None:
    node.member.process_due_ticks()
    node.member.read(callback)  # type: ignore[arg-type]


class LeaseHolder:
    """A client that attaches a key to a lease and renews the lease, sometimes too late."""

    def __init__(self, environment: ClientEnvironment, number: int) -> None:
        self._environment = environment
        self._world = environment.world
        self._rng = environment.world.random
        self._number = number
        self._ttl = self._rng.choice([600.0, 1500.0])
        self._count = 0
        self.stopped = False
        self._world.after(self._rng.random() * 500, self._request_lease)

    def _request_lease(self) -> None:
        node = self._environment.some_node()
        if self.stopped:
            return
        began = self._world.now
        answered: list[bool] = []

        def on_result(applied: ApplyResult | ProposalFailure) -> None:
            if answered or not isinstance(applied, ApplyResult):
                return
            answered.append(True)
            if isinstance(applied.reply, CommandDenied) or not isinstance(applied.reply, LeaseReply):
                self._world.after(200.0, self._request_lease)
                return
            lease = applied.reply.lease
            self._environment.renewals.append(Renewal(lease, self._ttl, began, self._world.now, True))
            self._attach_key(lease)
            self._schedule_renewal(lease)

        def give_up() -> None:
            if not answered:
                answered.append(True)
                self._request_lease()

        self._world.after(2 * TIMEOUT_MILLISECONDS, give_up)
        if node is not None:
            node.do(lambda: node.member.propose(GrantLeaseCommand(round(began), round(self._ttl)), on_result))

    def _attach_key(self, lease: int) -> None:
        node = self._environment.some_node()
        if node is not None:
            change = Change(f"lease/{self._number}", (b"held",), lease=lease)
            node.do(lambda: node.member.propose(WriteCommand(round(self._world.now), [change]), None))

    def _schedule_renewal(self, lease: int) -> None:
        self._world.after(self._ttl * self._rng.choice([0.2, 0.5, 0.9, 1.1, 1.3]), self._renew_lease, lease)

    def _renew_lease(self, lease: int) -> None:
        node = self._environment.some_node()
        if self.stopped:
            return
        renewal = Renewal(lease, self._ttl, self._world.now, None, False)
        self._environment.renewals.append(renewal)
        answered: list[bool] = []

        def on_result(ttl: int | None) -> None:
            if answered:
                return
            answered.append(True)
            if ttl == 0:
                self._environment.renewals.remove(renewal)
                self._request_lease()
                return
            if ttl is not None:
                renewal.ended = self._world.now
            self._schedule_renewal(lease)

        def give_up() -> None:
            if not answered:
                answered.append(True)
                self._renew_lease(lease)

        self._world.after(TIMEOUT_MILLISECONDS, give_up)
        if node is not None:
            node.do(lambda: _keep_lease_alive(node, lease, on_result))


def _keep_lease_alive(node: SimulatedMember, lease: int, callback: object) -> None:
    node.member.process_due_ticks()
    node.member.keep_alive(lease, callback)  # type: ignore[arg-type]
