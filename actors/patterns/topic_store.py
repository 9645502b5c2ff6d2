"""The subscriptions of a topic whose key can move between the systems of a shared store.

Each subscription has a record in the store. A wake-up mark makes another system start the topic if its holder is lost,
so the subscribers learn of the gap even if nothing more is published.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import msgspec

from actors.durable.store import Change
from actors.durable.wakeups import Wakeup, WakeupMark
from actors.errors import StoreFailed
from actors.exit import CRASHED, Exit
from actors.supervision import Keyed

if TYPE_CHECKING:
    from actors.context import Context
    from actors.ref import Ref

RETRY_SECONDS = 1.0
ABSENCE_SECONDS = 300.0
"""How long subscriptions wait for a system that is neither reachable nor in the store, but may only be cut off."""


class Record(msgspec.Struct):
    """One stored subscription."""

    number: int
    """Orders the subscriptions."""
    node: str
    """Empty for the actor of a shared key, which runs on any system."""
    path: str
    incarnation: int
    """The run of the subscriber's system. In the next run, the path can belong to another actor."""
    request: bytes


class TopicStore:
    """Stores the subscriptions of the instance with ``context``. A failed write ends that instance."""

    def __init__(self, context: Context) -> None:
        self._cell = context._cell
        self._actor = self._cell.actor
        self._system = system = context.system
        assert system.journal is not None
        assert system.claims is not None
        self._journal, self._claims = system.journal, system.claims
        self._lease = self._journal.lease
        self._prefix = f"{context.path}//subscribers/"
        self._mark = WakeupMark(self._cell, self._journal, self._prefix)
        self._last_number = 0
        self._last_key = ""  # of the record that was changed last
        self.records: dict[Ref[Any], Record] = {}

    async def load(self) -> None:
        """Raises ``StoreFailed``."""
        records = [msgspec.msgpack.decode(state, type=Record) for _, state in await self._journal.scan(self._prefix)]
        for record in sorted(records, key=lambda record: record.number):
            self.records[self._system.ref(record.path, record.node or None)] = record
            self._last_number = record.number
        self._move_mark()

    async def locate(self, ref: Ref[Any]) -> tuple[Ref[Any], int | None]:
        """Where to reach a subscriber, and its system's incarnation; None if the subscription is not to be stored."""
        if ref.node != self._system.name:
            peer = self._system.remoting.peers.get(ref.node)
            if not (peer and peer.sharing.keyed_paths) and await self._is_absent(ref.node):
                return ref, None
        if self._is_shared_key(ref.path):
            return self._system.ref(ref.path), 0
        return ref, await self.connect(ref.node)

    async def _is_absent(self, node: str) -> bool:
        try:
            return await self._claims.addresses.find(node) is None
        except StoreFailed:
            return False

    def _is_shared_key(self, path: str) -> bool:
        parent = self._system.cells.get(path.rpartition("/")[0])
        return parent is not None and isinstance(parent.spec.factory, Keyed) and not self._claims.holds(parent)

    async def connect(self, node: str) -> int | None:
        """The incarnation of ``node``; None if that node is not reachable."""
        remoting = self._system.remoting
        if node == self._system.name:
            return remoting.incarnation
        peer = remoting.peers.get(node) if remoting.connector is None else await remoting.connector.connect(node)
        return None if peer is None else peer.incarnation

    async def wait_for_node(self, node: str) -> int | None:
        """Like ``connect``, but try again until the node has been absent from the store for a long time."""
        clock = self._system.clock
        last_seen = clock.monotonic()
        while (incarnation := await self.connect(node)) is None:
            if not await self._is_absent(node):
                last_seen = clock.monotonic()
            absence = clock.monotonic() - last_seen
            if absence >= ABSENCE_SECONDS:
                break
            await clock.sleep(max(RETRY_SECONDS, absence / 4))
        return incarnation

    def add(self, ref: Ref[Any], incarnation: int, request: bytes) -> None:
        self._last_number += 1
        number = self.records[ref].number if ref in self.records else self._last_number
        node = "" if self._is_shared_key(ref.path) else ref.node
        record = self.records[ref] = Record(number, node, ref.path, incarnation, request)
        self._move_mark()
        self._write_record(number, msgspec.msgpack.encode(record))

    def delete(self, ref: Ref[Any]) -> bool:
        record = self.records.pop(ref, None)
        if record is not None:
            self._write_record(record.number, b"")
            self._move_mark()
        return record is not None

    def confirm(self, reply: Any) -> asyncio.Future[Any]:
        """Done with ``reply`` when the last change is stored. If that change is lost, the instance ends instead."""
        done: asyncio.Future[Any] = self._system.loop.create_future()
        entry = self._journal.find_pending_entry(self._last_key)
        if entry is None:
            done.set_result(reply)
        else:
            entry.callbacks.append(lambda failure: None if failure or done.done() else done.set_result(reply))
        return done

    def _move_mark(self) -> None:
        for mark in self._mark.move(Wakeup(0.0) if self.records else None):
            self._write_change(mark)

    def _write_record(self, number: int, state: bytes) -> None:
        self._last_key = f"{self._prefix}{number}"
        self._write_change(Change(self._last_key, state))

    def _write_change(self, change: Change) -> None:
        if self._journal.lease != self._lease:
            raise StoreFailed(self._prefix, "the lease under which the subscriptions were loaded is over")
        self._journal.write(change).callbacks.append(self._crash_on_store_failure)

    def _crash_on_store_failure(self, failure: StoreFailed | None) -> None:
        if failure is not None and self._cell.actor is self._actor:
            self._cell.end(Exit(CRASHED, f"its subscriptions were not stored: {failure}"))
