"""JSON documents that members share through the store.

A document is one key, so that a single compare-and-swap makes a change and excludes all concurrent changes. The key is
not an API object, and no role gives access to it.
"""

from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from actors import Ref, Refused
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Get, StoreRequest, Value

ASK_SECONDS = 20.0
"""Longer than the store waits for a leader, so that the store's own explanation arrives."""


@dataclass(frozen=True, slots=True)
class SharedDocument[T]:
    """The document at ``key``. A missing key counts as an empty object. Requests raise ``ActorError``."""

    key: str
    schema: type[T]

    def decode(self, value: Value | None) -> T:
        return msgspec.json.decode(b"{}" if value is None else value.parts[0], type=self.schema)

    async def read(self, store: Ref[StoreRequest]) -> T:
        return self.decode((await store.ask(Get([self.key]), ASK_SECONDS)).values[0])

    async def update(self, store: Ref[StoreRequest], change: Callable[[T], T]) -> T:
        """Store and return ``change(document)``. After a concurrent update, ``change`` is called again."""
        while True:
            [value] = (await store.ask(Get([self.key]), ASK_SECONDS)).values
            document = self.decode(value)
            updated = change(document)
            if updated == document:
                return document
            write = Change(self.key, (msgspec.json.encode(updated),), expect=value.mod_revision if value else 0)
            outcome = (await store.ask(Batch([write]), ASK_SECONDS)).results[0].outcome
            if outcome is ChangeOutcome.DONE:
                return updated
            if outcome is ChangeOutcome.NO_SPACE:
                raise Refused("full", "the quota of the store is used up")
