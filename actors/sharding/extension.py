"""Attaches the sharing of keys to a system whose store is shared."""

import asyncio
from contextlib import suppress

from actors._core.cell import Cell
from actors._core.extensions import Extension
from actors._core.owned import start_background
from actors.durable.storage import Storage
from actors.durable.store import Change, Session
from actors.durable.stranded import looks_random
from actors.durable.wakeups import build_call
from actors.errors import StoreFailed
from actors.remoting.remoting import Remoting
from actors.sharding.adoption import Adoption
from actors.sharding.claims import Claims
from actors.sharding.connector import Connector
from actors.sharding.handover import Handover
from actors.sharding.key_proxy import KeyProxy, choose_host
from actors.supervision import ChildSpec


class Sharding(Extension):
    """Keeps the lease of the system, and is its ``Placement``."""

    def __init__(self, remoting: Remoting, storage: Storage, session: Session) -> None:
        system = self._system = remoting.system
        self._remoting = remoting
        self._journal = storage.journal
        self.claims = Claims(system, session, storage.journal, lambda: remoting.public)
        self.handover = Handover(remoting, self.claims)
        self.holds, self.release = self.claims.holds, self.claims.release
        self.postpone_stream = self.handover.postpone_stream
        storage.lease_seconds, storage.answer_call = session.lease_seconds, self._answer_call
        self._adoption = Adoption(system, session, storage.journal)
        storage.journal.adopt, storage.journal.check_writer = self._prepare_read, self.claims.own_states.check_write
        if looks_random(system.name) and not storage.has_stable_name:
            storage.journal.doubtful_name = system.name

    async def start(self) -> None:
        self.claims.start()

    async def close(self, seconds: float) -> None:
        self.claims.stop()

    async def _prepare_read(self, key: str) -> None:
        await self._adoption.adopt(key)
        self.claims.own_states.note_read(key)

    @property
    def has_peers(self) -> bool:
        return bool(self._remoting.peers)

    async def choose_host(self, cell: Cell, spec: ChildSpec) -> ChildSpec | None:
        return await choose_host(self._remoting, self.claims, cell, spec)

    def kill(self, cell: Cell) -> bool:
        """End the instance of ``cell``, or the one that it stands for."""
        return cell.actor.kill_held_actor() if isinstance(cell.actor, KeyProxy) else cell.kill()

    async def announce_address(self) -> None:
        """Called when the system listens. From then on it also dials the other systems of the store."""
        if self._remoting.connector is None:
            self._remoting.connector = Connector(self._remoting, self.claims.addresses)
            with suppress(StoreFailed):  # The next renewal of the lease announces the address again.
                await self.claims.addresses.find(self._system.name)

    def announce_keyed(self, keyed: Cell, lifetime: asyncio.Task[None]) -> None:
        """Tell the peers that this system runs ``keyed`` until ``lifetime`` ends, unless it is part of a key."""
        if not self.holds(keyed):
            self._remoting.announce_keyed(keyed.path, is_running=True)
            lifetime.add_done_callback(lambda _: self._remoting.announce_keyed(keyed.path, is_running=False))

    def _answer_call(self, node: str, keyed_path: str) -> None:
        if (keyed := self._system.cells.get(keyed_path)) is not None and keyed_path in self._remoting.keyed_paths:
            start_background(keyed, self._connect_to_caller(node, keyed_path), f"connect to {node}")

    async def _connect_to_caller(self, node: str, keyed_path: str) -> None:
        connector = self._remoting.connector
        with suppress(StoreFailed):  # The next scan finds the call again.
            is_reached = node == self._system.name or (connector is not None and await connector.connect(node))
            if is_reached or await self.claims.addresses.find(node) is None:
                self._journal.write(Change(build_call(node, keyed_path).key, b""))
