"""The subscriptions of a topic whose key can move between the systems of a shared store.

Each subscription has a record in the store. A wake-up mark makes another system start the topic if its holder is lost,
so the subscribers learn of the gap even if nothing more is published.
"""

import asyncio
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import msgspec

from actors.durable.journal import JournalEntry, wait_for_commit
from actors.durable.storage import require_storage
from actors.durable.store import Change
from actors.durable.subscriptions import Record, format_ticket_key
from actors.durable.wakeups import TOPIC_SUFFIX, Wakeup, WakeupMark, build_call
from actors.errors import StoreFailed
from actors.exit import CRASHED, Exit

if TYPE_CHECKING:
    from actors.context import Context
    from actors.ref import Ref

RETRY_SECONDS = 1.0
ABSENCE_SECONDS = 300.0
"""How long subscriptions wait for a system that is neither reachable nor in the store, but may only be cut off."""
CALL_SECONDS = 60.0
"""How often a topic asks for a system that runs the ``Keyed`` actor of a subscriber, while it knows none."""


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
        self._prefix = context.path + TOPIC_SUFFIX
        self._mark = WakeupMark(self._cell, self._journal, self._prefix)
        self._last_number = 0
        self._last_key = ""  # of the record that was changed last
        self.records: dict[Ref[Any], Record] = {}
        """By the ref at which the subscriber is reached. A shared key is reached on any system with its ``Keyed``."""
        self._key_refs: dict[str, Ref[Any]] = {}  # those of the shared keys, by path
        assert self._actor is not None
        require_storage(system).topics[context.path] = self._actor

    async def load(self) -> None:
        """Raises ``StoreFailed``."""
        records = [msgspec.msgpack.decode(state, type=Record) for _, state in await self._journal.scan(self._prefix)]
        for record in sorted(records, key=lambda record: record.number):
            ref, self._last_number = self._system.ref(record.path, record.node or None), record.number
            self.records[ref] = record
            if not record.node:
                self._key_refs[ref.path] = ref
        await self._add_missing_tickets()
        self._move_mark()

    async def _add_missing_tickets(self) -> None:
        """Store the tickets before their records: a record whose ticket is lost would count as erased."""
        refs = [ref for ref in self._key_refs.values() if not self.records[ref].has_ticket]
        for failure in await asyncio.gather(*(wait_for_commit(self._write_ticket(ref)) for ref in refs)):
            if failure is not None:
                raise failure
        for ref in refs:
            self.add(ref, 0, self.records[ref].request)

    async def locate(self, ref: Ref[Any]) -> tuple[Ref[Any], int | None]:
        """Where to reach a subscriber, and its system's incarnation; None if the subscription is not to be stored."""
        if ref.node != self._system.name:
            peer = self._system.remoting.peers.get(ref.node)
            if not (peer and peer.sharing.keyed_paths) and await self._is_absent(ref.node):
                return ref, None
        if ref.path in self._key_refs:
            return self._key_refs[ref.path], 0
        if self._is_shared_key(self._system.ref(ref.path)):
            return self._system.ref(ref.path), 0
        return ref, await self.connect(ref.node)

    async def _is_absent(self, node: str) -> bool:
        try:
            return await self._claims.addresses.find(node) is None
        except StoreFailed:
            return False

    def _is_shared_key(self, ref: Ref[Any]) -> bool:
        """Whether the node of ``ref`` runs a ``Keyed`` actor above ``ref`` whose keys are shared."""
        keyed_path = ref.path.rpartition("/")[0]
        if ref.node == self._system.name:
            return keyed_path in self._system.remoting.keyed_paths
        peer = self._system.remoting.peers.get(ref.node)
        return peer is not None and keyed_path in peer.sharing.offered_paths

    def is_reachable(self, ref: Ref[Any]) -> bool:
        """Whether a message to ``ref`` would reach that shared key."""
        peer = self._system.remoting.peers.get(ref.node)
        return self._is_shared_key(ref) and not (peer and peer.sharing.leaving)

    async def wait_for_route(self, path: str) -> Ref[Any] | None:
        """Wait for a system of the store that can run the shared key at ``path``. None if the key has unsubscribed."""
        system, next_call = self._system, 0.0
        while path in self._key_refs:
            for ref in [system.ref(path, node) for node in (system.name, *system.remoting.peers)]:
                if self.is_reachable(ref) and (ref.node == system.name or not await self._is_absent(ref.node)):
                    return ref
            if system.clock.monotonic() >= next_call and system.running:
                self._journal.write(build_call(system.name, path.rpartition("/")[0]))
                next_call = system.clock.monotonic() + CALL_SECONDS
            await system.clock.sleep(RETRY_SECONDS)
        return None

    def reroute(self, path: str, ref: Ref[Any]) -> None:
        """Reach the shared key at ``path`` at ``ref`` from now on."""
        self.records[ref] = self.records.pop(self._key_refs[path])
        self._key_refs[path] = ref

    def find_key(self, path: str) -> Ref[Any] | None:
        return self._key_refs.get(path)

    async def list_erased(self, refs: Iterable[Ref[Any]]) -> list[Ref[Any]]:
        """Those of ``refs`` that are shared keys and were erased. While the store fails, none counts as erased."""
        keys = {ref: record for ref in refs if (record := self._find_key_record(ref.path)) is not None}
        try:
            tickets = await asyncio.gather(
                *(self._journal.load(format_ticket_key(ref.path, self._prefix)) for ref in keys)
            )
        except StoreFailed:
            return []
        erased = [ref for ref, ticket in zip(keys, tickets, strict=True) if ticket.state is None]
        return [ref for ref in erased if self._find_key_record(ref.path) is keys[ref]]  # It may have subscribed again.

    def _find_key_record(self, path: str) -> Record | None:
        return self.records[self._key_refs[path]] if path in self._key_refs else None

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
        is_key = ref.path in self._key_refs or self._is_shared_key(ref)
        record = self.records[ref] = Record(number, "" if is_key else ref.node, ref.path, incarnation, request, is_key)
        self._move_mark()
        if is_key:
            self._key_refs[ref.path] = ref
            self._write_ticket(ref)
        self._write_record(number, msgspec.msgpack.encode(record))

    def delete(self, ref: Ref[Any]) -> bool:
        record = self.records.pop(ref, None)
        if record is not None:
            self._write_record(record.number, b"")
            if record.has_ticket:
                del self._key_refs[ref.path]
                self._write_change(Change(format_ticket_key(ref.path, self._prefix), b""))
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

    def _write_ticket(self, ref: Ref[Any]) -> JournalEntry:
        return self._write_change(Change(format_ticket_key(ref.path, self._prefix), b"\xc3"))

    def _write_change(self, change: Change) -> JournalEntry:
        if self._journal.lease != self._lease:
            raise StoreFailed(self._prefix, "the lease under which the subscriptions were loaded is over")
        entry = self._journal.write(change)
        entry.callbacks.append(self._crash_on_store_failure)
        return entry

    def _crash_on_store_failure(self, failure: StoreFailed | None) -> None:
        if failure is not None and self._cell.actor is self._actor:
            self._cell.end(Exit(CRASHED, f"its subscriptions were not stored: {failure}"))
