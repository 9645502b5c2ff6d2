"""The store of a worker process: that of its parent, reached by messages to the actor that owns the process."""

import asyncio
from collections.abc import Sequence
from typing import Any

from actors.durable.journal import Journal, wait_for_commit
from actors.durable.store import Change, Stored
from actors.errors import UNHANDLED, ActorError, Refused, StoreFailed
from actors.message import Ask
from actors.ref import Ref


class Load(Ask[list[Stored]], wire_name="actors.durable.parent.Load"):
    keys: list[str]


class Scan(Ask[list[tuple[str, bytes]]], wire_name="actors.durable.parent.Scan"):
    prefix: str


class ListKeys(Ask[list[str]], wire_name="actors.durable.parent.ListKeys"):
    prefix: str
    after: str
    limit: int


class Commit(Ask[None], wire_name="actors.durable.parent.Commit"):
    changes: list[Change]


async def serve_store_request(journal: Journal, message: Any) -> Any:
    """Do in the parent what its worker process asks for."""
    try:
        match message:
            case Load(keys):
                return list(await asyncio.gather(*map(journal.load, keys)))
            case Scan(prefix):
                return await journal.scan(prefix)
            case ListKeys(prefix, after, limit):
                return await journal.list_keys(prefix, after, limit)
            case Commit(changes):
                for change in changes:
                    journal.check_writer(change.key)
                waits = [wait_for_commit(journal.write(change)) for change in changes]
                for failure in await asyncio.gather(*waits):
                    if failure is not None:
                        raise failure
            case _:
                raise Refused(UNHANDLED, f"a worker process keeps state, and does not send {type(message).__name__}")
    except StoreFailed as failure:
        raise Refused("store", str(failure)) from failure
    return None


class ParentStore:
    """The store behind ``owner``, the actor that owns this process."""

    def __init__(self, owner: Ref[Any]) -> None:
        self._owner = owner

    async def open(self) -> None:
        """The parent has opened it."""

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        states: list[Stored] = await self._ask_parent(Load(list(keys)))
        return states

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        states: list[tuple[str, bytes]] = await self._ask_parent(Scan(prefix))
        return states

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        return list(await self._ask_parent(ListKeys(prefix, after, limit)))

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes``."""
        await self._ask_parent(Commit(list(changes)))

    async def close(self) -> None:
        """The parent closes it."""

    async def _ask_parent(self, message: Any) -> Any:
        try:
            # The parent may be busy or in a debugger. Its store reports failures itself.
            return await self._owner.ask(message, timeout=None)
        except ActorError as error:
            reason = error.message if isinstance(error, Refused) else str(error)
            raise StoreFailed("of the parent process", reason) from error
