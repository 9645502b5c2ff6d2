"""Marks in the store for actors that have unfinished work there, so that their keys start without a message.

The actor of a key is normally created by a message. When its system has stopped or is lost, no message may ever come.
An actor with stored work therefore keeps a mark, and each ``Keyed`` regularly starts the keys that have a mark.
"""

from __future__ import annotations

from collections.abc import Callable

from actors._core.cell import Cell
from actors.durable.journal import Journal, JournalEntry
from actors.durable.key import _find_parent_process_key, state_key
from actors.durable.store import Change
from actors.errors import StoreFailed
from actors.log import log
from actors.supervision import Keyed

PREFIX = "//wake/"
"""The store key of a mark is this prefix and the key of the actor's state. No state has a key that begins like this."""
MARK = b"\x01"
SCAN_SECONDS = 10.0
"""The interval at which a ``Keyed`` looks for marks."""


class WakeupMark:
    """The mark of one actor. An actor that cannot belong to a key stores no mark."""

    def __init__(self, cell: Cell, journal: Journal) -> None:
        self._journal = journal
        self._key = PREFIX + state_key(cell) if _may_belong_to_key(cell) else None
        self._is_set = False

    async def load(self) -> None:
        """Read whether the mark is set. Raises ``StoreFailed``."""
        if self._key is not None:
            self._is_set = bool((await self._journal.load(self._key)).state)

    def update(self, has_work: bool) -> JournalEntry | None:
        """Set or delete the mark. Returns the pending write, or None if nothing changes."""
        if self._key is None or has_work == self._is_set:
            return None
        self._is_set = has_work
        return self._journal.write(Change(self._key, MARK if has_work else b""))


async def wake_marked_keys(keyed: Cell, journal: Journal, wake: Callable[[str], object]) -> None:
    """Call ``wake`` with the name of each child of ``keyed`` that has a mark at or below it, now and then regularly."""
    prefix = f"{PREFIX}{_find_parent_process_key(keyed) or keyed.path}/"
    while True:
        try:
            marks = await journal.scan(prefix)
        except StoreFailed as failure:
            log.warning("keys with stored work are not started yet", actor=keyed.path, error=str(failure))
        else:
            for key, _ in marks:
                wake(key.removeprefix(prefix).partition("/")[0])
        await keyed.system.clock.sleep(SCAN_SECONDS)


def _may_belong_to_key(cell: Cell) -> bool:
    """Whether ``cell`` is below a ``Keyed``, or runs in a worker process, which does not know its parent's tree."""
    ancestor = cell.parent
    while ancestor is not None and not isinstance(ancestor.spec.factory, Keyed):
        ancestor = ancestor.parent
    return ancestor is not None or _find_parent_process_key(cell) is not None
