"""The release of a channel is a message, and so starts a key. It must not bring back an actor that was erased.

A local actor finds that out when it loads its state. An actor in a worker process gets its messages only after its
``start``, so its parent process looks for the state first.
"""

from collections.abc import Iterator
from contextlib import suppress

from actors._core.asks import OK
from actors._core.cell import Cell
from actors.call import PLAIN, read_call
from actors.durable.key_listing import has_stored_key
from actors.errors import ActorError
from actors.message import Release


def begins_with_release(cell: Cell) -> bool:
    """Whether the next message of ``cell`` is a release."""
    return not cell.box.urgent and next(_iter_is_release(cell), False)


async def answer_without_start(cell: Cell) -> bool:
    """Answer for an erased key in a worker process that has only releases. Returns whether it has done so."""
    assert cell.parent is not None, "a key has a parent"
    with suppress(ActorError):  # The start deals with a failing store.
        is_erased = _has_only_releases(cell) and not await has_stored_key(cell.parent, cell.name)
        if is_erased and _has_only_releases(cell):  # Other messages may have arrived meanwhile.
            for frame in cell.box.drain():
                cell.system.asks.complete(read_call(frame[1])[0], OK, PLAIN)
            return True
    return False


def _has_only_releases(cell: Cell) -> bool:
    return begins_with_release(cell) and all(_iter_is_release(cell))


def _iter_is_release(cell: Cell) -> Iterator[bool]:
    return (cell.system.codec.find_message_type(frame) is Release for frame in cell.box.normal)
