"""Clients that write, compare, delete and read, one operation at a time, and record the answers.

A client without an answer repeats the request at another member. A write keeps its request id, so it must be applied at
most once.
"""

from __future__ import annotations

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
PATIENCE_MILLISECONDS = 900.0
HASTE_MILLISECONDS = 100.0
"""The timeout of ``Passing`` clients, which must catch a short moment."""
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


class Place(Protocol):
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


READS = 0.35
"""The probability that the next operation of a client is a read."""


class Client:
    def __init__(
        self,
        place: Place,
        number: int,
        *,
        choose: Callable[[], SimulatedMember | None] | None = None,
        reads: float = READS,
    ) -> None:
        """``choose`` returns the member to ask; such a client sends its requests almost without a pause. Without it,
        each request goes to a random member."""
        self._place = place
        self._world = place.world
        self._draw = place.world.random
        self._number = number
        self._choose = choose or place.some_node
        self._reads = reads
        self._patience = HASTE_MILLISECONDS if choose else PATIENCE_MILLISECONDS
        self._count = 0
        self._known: dict[str, int] = {}
        # ``_known``: the last mod revision of each key that this client saw.
        self._haste = 10.0 if choose else self._draw.choice([10.0, 40.0, 150.0])
        self.stopped = False
        self._world.after(self._draw.random() * 100, self._next)

    def _next(self) -> None:
        if not self.stopped:
            chance = self._draw.random()
            if chance < self._reads or self._place.quiet:
                self._read()
            elif chance < 0.97:
                self._write()
            else:
                self._compact()

    def _later(self) -> None:
        self._world.after(self._draw.random() * self._haste, self._next)

    # Writes

    def _write(self) -> None:
        draw = self._draw
        count = 1 if draw.random() < 0.8 else 2
        keys = tuple(draw.sample(KEYS, count))
        values = tuple(None if draw.random() < 0.12 else self._fresh() for _ in keys)
        compared = draw.random() < 0.35
        expected = tuple(self._known.get(key, 0) if compared else None for key in keys)
        atomic = count > 1 and draw.random() < 0.5
        operation = Operation(self._number, "txn" if atomic else "write", keys, values, expected, self._world.now)
        self._place.operations.append(operation)
        changes = [
            Change(key, None if value is None else (value,), expect)
            for key, value, expect in zip(keys, values, expected, strict=True)
        ]
        self._count += 1
        request = f"c{self._number}.{self._count}"
        at = round(self._world.now)
        command = TxnCommand(at, [], changes, [], request) if atomic else WriteCommand(at, changes, request)
        self._try_write(operation, command, 1)

    def _fresh(self) -> bytes:
        self._count += 1
        return b"%d.%d" % (self._number, self._count)

    def _try_write(self, operation: Operation, command: Command, tries: int) -> None:
        node = self._choose()

        def again() -> None:
            if operation.ended is None and not settled:
                settled.append(True)
                if tries < self._place.tries and not self.stopped:
                    self._world.tally.happened("client retried")
                    self._try_write(operation, command, tries + 1)
                else:
                    self._later()

        def answer(result: ApplyResult | ProposalFailure) -> None:
            if operation.ended is not None:
                return
            if isinstance(result, ProposalFailure):
                self._world.after(20.0, again)
                return
            self._finish(operation, result)
            if not settled:
                settled.append(True)
                self._later()

        settled: list[bool] = []
        self._world.after(self._patience, again)
        if node is not None:
            node.do(lambda: node.member.propose(command, answer))

    def _finish(self, operation: Operation, applied: ApplyResult) -> None:
        reply = applied.reply
        assert isinstance(reply, BatchReply | TxnReply), f"a write is answered with {reply}"
        operation.ended = self._world.now
        operation.revision = reply.revision
        for key, result in zip(operation.keys, reply.results, strict=True):
            operation.results.append((result.outcome.name, result.revision, None))
            self._learn(key, result)

    def _learn(self, key: str, result: ChangeResult) -> None:
        if result.outcome in (ChangeOutcome.DONE, ChangeOutcome.CONFLICT):
            self._known[key] = result.revision

    def _compact(self) -> None:
        node = self._choose()
        if node is not None and node.up:
            revision = max(1, node.member.replica.machine.revision - self._draw.choice([0, 2, 10]))
            node.do(lambda: node.member.propose(CompactCommand(round(self._world.now), revision), None))
        self._later()

    # Reads

    def _read(self) -> None:
        keys = tuple(self._draw.sample(KEYS, self._draw.choice([1, 1, 2])))
        operation = Operation(self._number, "read", keys, (None,) * len(keys), (None,) * len(keys), self._world.now)
        self._place.operations.append(operation)
        self._try_read(operation, 1)

    def _try_read(self, operation: Operation, tries: int) -> None:
        node = self._choose()
        settled: list[bool] = []

        def again() -> None:
            if operation.ended is None and not settled:
                settled.append(True)
                if tries < MAX_TRIES and not self.stopped:
                    self._try_read(operation, tries + 1)
                else:
                    self._later()

        def answer(confirmed: bool) -> None:
            if operation.ended is not None:
                return
            if not confirmed:
                self._world.after(20.0, again)
                return
            assert node is not None
            if self._world.now == operation.began and not node.member.replica.is_sole_voter and node.member.is_leader:
                self._world.tally.happened("read by lease")
            reply = read_keys(node.member.replica.machine, Get(list(operation.keys)))
            operation.ended = self._world.now
            operation.revision = reply.revision
            for key, value in zip(operation.keys, reply.values, strict=True):
                revision = value.mod_revision if value is not None else 0
                self._known[key] = revision
                operation.results.append(("READ", revision, value.parts[0] if value is not None else None))
            if not settled:
                settled.append(True)
                self._later()

        self._world.after(self._patience, again)
        if node is not None:
            node.do(lambda: _confirm(node, answer))


class Passing(Client):
    """A client that exists until ``end`` and sends requests almost without a pause to the member that ``choose``
    returns."""

    def __init__(
        self, place: Place, number: int, choose: Callable[[], SimulatedMember | None], reads: float, end: float
    ) -> None:
        super().__init__(place, number, choose=choose, reads=reads)
        self._end = end

    def _next(self) -> None:
        self.stopped = self.stopped or self._world.now > self._end
        super()._next()


def _confirm(node: SimulatedMember, answer: object) -> None:
    node.member.process_due_ticks()
    node.member.read(answer)  # type: ignore[arg-type]


class Holder:
    """A client that attaches a key to a lease and renews the lease, sometimes too late."""

    def __init__(self, place: Place, number: int) -> None:
        self._place = place
        self._world = place.world
        self._draw = place.world.random
        self._number = number
        self._ttl = self._draw.choice([600.0, 1500.0])
        self._count = 0
        self.stopped = False
        self._world.after(self._draw.random() * 500, self._grant)

    def _grant(self) -> None:
        node = self._place.some_node()
        if self.stopped:
            return
        began = self._world.now
        answered: list[bool] = []

        def answer(applied: ApplyResult | ProposalFailure) -> None:
            if answered or not isinstance(applied, ApplyResult):
                return
            answered.append(True)
            if isinstance(applied.reply, CommandDenied) or not isinstance(applied.reply, LeaseReply):
                self._world.after(200.0, self._grant)
                return
            lease = applied.reply.lease
            self._place.renewals.append(Renewal(lease, self._ttl, began, self._world.now, True))
            self._hang(lease)
            self._wait(lease)

        def give_up() -> None:
            if not answered:
                answered.append(True)
                self._grant()

        self._world.after(2 * PATIENCE_MILLISECONDS, give_up)
        if node is not None:
            node.do(lambda: node.member.propose(GrantLeaseCommand(round(began), round(self._ttl)), answer))

    def _hang(self, lease: int) -> None:
        node = self._place.some_node()
        if node is not None:
            change = Change(f"lease/{self._number}", (b"held",), lease=lease)
            node.do(lambda: node.member.propose(WriteCommand(round(self._world.now), [change]), None))

    def _wait(self, lease: int) -> None:
        self._world.after(self._ttl * self._draw.choice([0.2, 0.5, 0.9, 1.1, 1.3]), self._renew, lease)

    def _renew(self, lease: int) -> None:
        node = self._place.some_node()
        if self.stopped:
            return
        renewal = Renewal(lease, self._ttl, self._world.now, None, False)
        self._place.renewals.append(renewal)
        answered: list[bool] = []

        def answer(ttl: int | None) -> None:
            if answered:
                return
            answered.append(True)
            if ttl == 0:
                self._place.renewals.remove(renewal)
                self._grant()
                return
            if ttl is not None:
                renewal.ended = self._world.now
            self._wait(lease)

        def give_up() -> None:
            if not answered:
                answered.append(True)
                self._renew(lease)

        self._world.after(PATIENCE_MILLISECONDS, give_up)
        if node is not None:
            node.do(lambda: _keep(node, lease, answer))


def _keep(node: SimulatedMember, lease: int, answer: object) -> None:
    node.member.process_due_ticks()
    node.member.keep_alive(lease, answer)  # type: ignore[arg-type]
