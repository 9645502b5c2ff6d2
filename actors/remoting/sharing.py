"""What two connected nodes of a shared store tell each other about their keys.

``SHARE`` names a ``Keyed`` actor that both nodes run on the same store. With a prefix, the frame only says that the
sender has begun or ceased to run that actor. ``DRAINS`` in place of a name says that the sender wants no new keys, but
still serves the keys that it holds. A node of 0.7.0 ignores it. ``KILL`` before the path of a key ends its instance.
The receiver must have announced that it understands this, by ``KILL`` without a path.

``LEAVE`` says that the sender stops, and wants
no more forwarded messages. The other node answers each ``LEAVE`` with ``LEAVE_SEEN``, after all messages that it has
already forwarded. A ``LEAVE_SEEN`` therefore proves that no message is under way in either direction.
"""

from typing import TYPE_CHECKING

from actors.remoting import wire
from actors.remoting.limits import MAX_KNOWN_PATHS
from actors.remoting.watches import Writer

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors._core.runtime import Runtime

CONFIRM_SECONDS = 5.0
"""How long a stopping node waits for a ``LEAVE_SEEN``."""
RUNS, STOPPED = "//runs/", "//stopped/"
DRAINS = "//drains"
KILL = "//kill/"


class KeySharing:
    """The state of one connection."""

    def __init__(self, system: Runtime, connection: Writer) -> None:
        self._system = system
        self._connection = connection
        self._unconfirmed_leaves = 0
        self._confirm_deadline = 0.0
        self.owed_confirmations = 0
        self.keyed_paths: set[str] = set()
        """The ``Keyed`` actors that the peer is known to run on the store of this node."""
        self.offered_paths: set[str] = set()
        """The ``Keyed`` actors that the peer says it runs on a shared store, which may be another one."""
        self._obeys_kill = False
        self.draining = False
        """Whether the peer has announced its drain."""
        self.leaving = False
        """Whether the peer has announced that it stops."""

    @property
    def has_unconfirmed_leave(self) -> bool:
        """Whether the peer has yet to confirm that this node stops."""
        return self._unconfirmed_leaves > 0

    @property
    def awaits_confirmation(self) -> bool:
        """Whether messages may be under way that the peer forwarded before it learned that this node stops."""
        return self.has_unconfirmed_leave and self._system.clock.monotonic() < self._confirm_deadline

    def can_take_keys(self, keyed_path: str) -> bool:
        """Whether the peer runs that ``Keyed`` actor, stays, and has confirmed that this node stops."""
        return keyed_path in self.keyed_paths and not self.leaving and not self.has_unconfirmed_leave

    def share(self, keyed_path: str) -> None:
        """Record that the store has named the peer as the holder of a key below ``keyed_path``, and tell the peer."""
        if keyed_path not in self.keyed_paths:
            self.keyed_paths.add(keyed_path)
            self._connection.write(wire.encode_frame(wire.SHARE, keyed_path.encode()))

    def announce_keyed(self, keyed_path: str, is_running: bool) -> None:
        """Tell the peer, which may not run that ``Keyed`` actor, whether its keys can be reached through this node."""
        path = f"{RUNS if is_running else STOPPED}{keyed_path}"
        self._connection.write(wire.encode_frame(wire.SHARE, path.encode()))
        if is_running:
            self._connection.write(wire.encode_frame(wire.SHARE, KILL.encode()))

    def kill(self, path: str) -> bool:
        """Make the peer end the instance of a key that it holds. Returns False if the peer cannot."""
        if self._obeys_kill:
            self._connection.write(wire.encode_frame(wire.SHARE, f"{KILL}{path}".encode()))
        return self._obeys_kill

    def announce_drain(self) -> None:
        self._connection.write(wire.encode_frame(wire.SHARE, DRAINS.encode()))

    def announce_leave(self) -> None:
        """Send ``LEAVE``. A peer that has missed one deadline gets no new deadline."""
        if not self._unconfirmed_leaves:
            self._confirm_deadline = self._system.clock.monotonic() + CONFIRM_SECONDS
        self._unconfirmed_leaves += 1
        self._connection.write(wire.encode_frame(wire.LEAVE, b""))

    def confirm_leaves(self) -> None:
        """Answer the peer's ``LEAVE`` frames. Call it when no message for the peer waits for credit."""
        count, self.owed_confirmations = self.owed_confirmations, 0
        self._connection.write(wire.encode_frame(wire.LEAVE_SEEN, b"") * count)

    def handle_frame(self, kind: int, payload: bytes) -> None:
        if kind == wire.LEAVE:
            self.leaving = True
            self.owed_confirmations += 1
        elif kind == wire.LEAVE_SEEN:
            self._unconfirmed_leaves = max(0, self._unconfirmed_leaves - 1)
        elif (path := payload.decode(errors="replace")) in self._system.cells:
            self.keyed_paths.add(path)
        elif path == DRAINS:
            self.draining = True
        elif path == KILL:
            self._obeys_kill = True
        elif path.startswith(KILL):
            cell, placement = self._system.cells.get(path.removeprefix(KILL)), self._system.placement
            if cell is not None and placement is not None and placement.holds(cell):
                cell.kill()
        elif path.startswith(RUNS) and len(self.offered_paths) < MAX_KNOWN_PATHS:
            self.offered_paths.add(path.removeprefix(RUNS))
        elif path.startswith(STOPPED):
            self.offered_paths.discard(path.removeprefix(STOPPED))


def get_keyed_path(cell: Cell) -> str:
    """The path of the ``Keyed`` actor above the actor of a key."""
    return cell.path.rpartition("/")[0]
