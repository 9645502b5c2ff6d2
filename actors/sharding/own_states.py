"""Restarts the actors without a key that have read their state under an earlier lease.

Without its lease, a system does not know what has happened to the store: it may have been restored from a backup, or
edited. The actors of keys end with the lease. The others answer from memory until the store is back.
"""

from collections.abc import Iterator
from weakref import WeakValueDictionary

from actors._core.cell import Cell
from actors._core.runtime import Runtime
from actors.actor import Actor
from actors.durable.layout import find_owner, list_ancestors, split_name
from actors.errors import LeaseLost
from actors.exit import CRASHED, NEW_LEASE, Exit


class OwnStates:
    """The instances that have read something under the name of ``system``: durable actors and queues of jobs.

    An actor that stands for one in a worker process also stands for its descendants.
    """

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._prefix = f"/{system.name}/"
        self._current = WeakValueDictionary[str, Actor]()
        self._outdated = WeakValueDictionary[str, Actor]()

    def note_read(self, key: str) -> None:
        for cell in self._iter_owners(key):
            if cell.actor is not None and self._outdated.get(cell.path) is not cell.actor:
                self._outdated.pop(cell.path, None)
                self._current[cell.path] = cell.actor

    def check_write(self, key: str) -> None:
        """Raise ``LeaseLost`` if the instance that writes ``key`` is outdated."""
        if self._outdated and any(cell.path in self._outdated for cell in self._iter_owners(key)):
            raise LeaseLost(key, "the lease under which the state was loaded is over")

    def mark_outdated(self) -> None:
        self._outdated.update(self._current)
        self._current.clear()

    def restart_outdated(self) -> None:
        for path, actor in sorted(self._outdated.items(), key=lambda item: item[0]):
            if (cell := self._system.cells.get(path)) is not None and cell.actor is actor:
                cell.end(Exit(CRASHED, NEW_LEASE))

    def _iter_owners(self, key: str) -> Iterator[Cell]:
        if key.startswith(self._prefix):
            path = split_name(find_owner(key))[1]
            for cell in filter(None, map(self._system.cells.get, list_ancestors(path))):
                if cell.path == path or hasattr(cell.actor, "_count_handled_on_node"):
                    yield cell
