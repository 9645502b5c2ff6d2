"""Moves the keys of a stopping node, and their unhandled messages, to the other nodes of its shared store.

0. During the drain, the node takes no new keys, and each key moves when its running work has ended; see ``draining``.
1. The node announces that it leaves. Its peers keep further messages for its keys until the keys are free.
2. The actor of each key finishes what it has begun, and is replaced by a proxy to an *heir*: a peer that runs the same
   ``Keyed`` actor. The proxy returns the asks of peers to these peers, and forwards all other messages to the heir.
3. The other actors stop, and the store is closed.
4. The node waits for the replies that it has to relay, and until its peers have read everything. Then it disconnects.

An ask is sent again only after this node has answered that it did not handle the ask, so nothing is handled twice.
"""

from collections.abc import Callable, Iterable
from itertools import islice
from typing import TYPE_CHECKING

from actors._core.cell import Cell, State
from actors._core.drain import POLL_SECONDS, has_work, walk_subtree
from actors._core.extensions import Extension
from actors._core.keyed import KeyedRestartManager
from actors.actor import Actor
from actors.log import log
from actors.remoting.sharing import get_keyed_path
from actors.sharding.draining import DrainingKey

if TYPE_CHECKING:
    from actors.codec import Frame
    from actors.remoting.remoting import Remoting
    from actors.sharding.claims import Claims

FINISH_SECONDS = 2.0
"""How long the ``later`` replies and the children of a key may delay its move, and thereby its queued messages."""
RELAY_SECONDS = 5.0
"""How long a stopped node stays connected for the replies and streams that it awaits from other nodes."""


class Handover(Extension):
    """The steps that a shared store adds to the stop of a system."""

    def __init__(self, remoting: Remoting, claims: Claims) -> None:
        self._remoting = remoting
        self._claims = claims
        self._system = remoting.system
        self._clock = remoting.clock
        self._finishing: dict[Cell, tuple[Actor | None, float]] = {}  # the paused instance, and when it must end
        self._draining: dict[Cell, DrainingKey] = {}
        self._stop_deadline = 0.0

    def begin_drain(self) -> None:
        """Until ``begin``, each key that has an heir moves as soon as its running work has ended."""
        self._remoting.announce_drain()
        self._system.loops.start("handover", self._keep_draining_keys, "drain keys")

    def has_work(self) -> bool:
        """Whether the drain has to wait for a key to move, or for a stream from the holder of a key."""
        return bool(self._draining) or self._remoting.has_open_streams()

    async def finish_drain(self, deadline: float) -> bool:
        """Announce the stop, and handle the tells that were under way. Returns False at the deadline.

        A peer that stops at the same time may have handed them over, and cannot take them back.
        """
        if not self._remoting.peers:
            return True
        self.begin()
        await self._poll(lambda: not self._awaits_confirmations(), deadline)
        return await self._poll(lambda: not self._has_queued_tells(), deadline)

    def begin(self) -> None:
        """Announce the stop, once. Until the system has stopped, each key moves as soon as it has an heir."""
        if self._remoting.leaving:
            return
        for cell in list(self._draining):
            self._draining.pop(cell).close()
        self._remoting.announce_leave()
        self._system.loops.start("handover", self._keep_moving_keys, "hand over keys")

    async def hand_over(self, deadline: float, stop_deadline: float) -> None:
        """Wait until the keys that have an heir, and the messages that were queued for them, have left this node."""
        self._stop_deadline = stop_deadline
        self.begin()
        await self._poll(lambda: not self._awaits_confirmations() and not self._holds_movable_keys(), deadline)
        queued = self._select_movable(cell for cell in self._system.cells.values() if len(cell.box))

        def have_messages_left() -> bool:
            # Each mailbox has to be empty only once, because local senders may continue until they are stopped.
            queued[:] = self._select_movable(cell for cell in queued if len(cell.box))
            return not queued and not self._holds_movable_keys()

        if not await self._poll(have_messages_left, deadline):
            log.warning("the system stops before its keys have moved", system=self._system.name)

    async def stop(self) -> None:
        """Wait until closing the connections loses no message."""
        deadline = self._stop_deadline
        self._remoting.refuse_connections()
        await self._poll(self._are_connections_idle, min(deadline, self._clock.monotonic() + RELAY_SECONDS))
        self._remoting.announce_leave()  # Closing a socket can discard what the other side has not read yet.
        await self._poll(lambda: not self._awaits_confirmations(), deadline)

    async def _keep_draining_keys(self) -> None:
        while not self._remoting.leaving:
            movable = dict.fromkeys(self._select_movable(self._claims.iter_held()))
            for cell in [cell for cell, key in self._draining.items() if not (key.is_running and cell in movable)]:
                self._draining.pop(cell).close()
            for cell in movable:
                if cell.state is State.RUNNING and self._track_key(cell).advance():
                    _move_key(cell)
                    self._draining.pop(cell).close()
            await self._clock.sleep(POLL_SECONDS)

    def _track_key(self, cell: Cell) -> DrainingKey:
        if cell not in self._draining:
            self._draining[cell] = DrainingKey(cell)
        return self._draining[cell]

    def postpone_stream(self, cell: Cell, frame: Frame) -> bool:
        if not self._remoting.draining or self._remoting.leaving:
            return False
        is_movable = self._claims.holds(cell) and self._remoting.list_heirs(get_keyed_path(cell))
        return bool(is_movable) and self._track_key(cell).postpone_stream(frame)

    async def _keep_moving_keys(self) -> None:
        while True:
            for cell in dict.fromkeys([*self._finishing, *self._select_movable(self._claims.iter_held())]):
                if cell.state is not State.RUNNING or not self._claims.holds(cell):
                    self._finishing.pop(cell, None)
                else:
                    self._move_when_finished(cell)
            await self._clock.sleep(POLL_SECONDS)

    def _move_when_finished(self, cell: Cell) -> None:
        now = self._clock.monotonic()
        actor, deadline = self._finishing.get(cell, (None, 0.0))
        if actor is not cell.actor:
            deadline = now + min(FINISH_SECONDS, cell.spec.stop_seconds)
            self._finishing[cell] = cell.actor, deadline
            cell.hold_messages()
        if now >= deadline or not _has_unfinished_messages(cell):
            del self._finishing[cell]
            _move_key(cell)

    def _select_movable(self, cells: Iterable[Cell]) -> list[Cell]:
        """Those of ``cells`` that belong to a key and have an heir."""
        shared = {path for peer in self._remoting.peers.values() for path in peer.sharing.keyed_paths}
        paths = set(filter(self._remoting.list_heirs, shared))
        return [cell for cell in cells if get_keyed_path(cell) in paths] if paths else []

    def _holds_movable_keys(self) -> bool:
        return bool(self._select_movable(self._claims.iter_held()))

    def _has_queued_tells(self) -> bool:
        paths = self._remoting.keyed_paths
        return any(get_keyed_path(cell) in paths for cell in self._system.cells.values() if cell.box.has_tells())

    def _awaits_confirmations(self) -> bool:
        return any(peer.sharing.awaits_confirmation for peer in self._remoting.peers.values())

    def _are_connections_idle(self) -> bool:
        remoting = self._remoting
        return not (
            self._awaits_confirmations()
            or remoting.has_opening_connections()
            or remoting.has_queued_messages()
            or remoting.has_forwarded_asks()
            or remoting.has_open_streams()
            or any(peer.open_asks for peer in remoting.peers.values())
        )

    async def _poll(self, is_done: Callable[[], bool], deadline: float) -> bool:
        """Wait until ``is_done`` returns True. Returns False at the deadline."""
        while not is_done():
            if self._clock.monotonic() >= deadline:
                return False
            await self._clock.sleep(POLL_SECONDS)
        return True


def _move_key(cell: Cell) -> None:
    manager = cell.parent and cell.parent.restart_manager
    assert isinstance(manager, KeyedRestartManager), "only the actors of keys are claimed"
    manager.move(cell)


def _has_unfinished_messages(cell: Cell) -> bool:
    """Whether an actor whose messages are held still handles or sends one, owes a reply, or has busy children."""
    if cell.worker is not None or cell.pending_replies > cell.spec.later or any((cell.tasks or {}).values()):
        return True
    return any(map(has_work, islice(walk_subtree(cell), 1, None)))
