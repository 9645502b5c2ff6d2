"""Attaches a store to a system."""

import math
from collections.abc import Callable
from weakref import WeakValueDictionary

from actors._core.extensions import Extension
from actors._core.lifecycle import wait_until_done
from actors._core.runtime import Runtime
from actors._core.shutdown import DURABLE_DRAIN_SECONDS
from actors.actor import Actor
from actors.durable.accepted import AcceptedMessages
from actors.durable.journal import Journal
from actors.durable.store import Store
from actors.errors import StoreFailed
from actors.log import log


class Storage(Extension):
    """The journal of a system, and what decides the keys of its actors in the store."""

    def __init__(self, system: Runtime, store: Store, *, has_stable_name: bool = False) -> None:
        self._system = system
        self.journal = Journal(store, system.loops)
        self.has_stable_name = has_stable_name
        self.home = system.name
        """The system that has opened the store. In a worker process, that is the parent."""
        self.state_keys: dict[str, str] = {}
        """In a worker process, for each placed actor by its path: the key of its state in the parent's store."""
        self.placed_keys: set[str] = set()
        """The paths of those whose stand-ins belong to a ``Keyed``."""
        self.topics: WeakValueDictionary[str, Actor] = WeakValueDictionary()
        """The topics that have loaded their stored subscriptions, by path."""
        self.lease_seconds = math.inf
        self.answer_call: Callable[[str, str], object] | None = None
        """With a shared store, this is called with the node and the ``Keyed`` of each call; see ``wakeups``."""

    @property
    def may_be_shared(self) -> bool:
        """Whether another system may take over an actor. A worker process does not know."""
        return self._system.placement is not None or self.home != self._system.name

    async def start(self) -> None:
        await self.journal.open()

    async def drain_accepted(self) -> bool:
        return await AcceptedMessages(self._system).wait_until_handled(DURABLE_DRAIN_SECONDS)

    async def close(self, seconds: float) -> None:
        system = self._system
        closing = system.create_task(self.journal.close(), "close the store")
        if not await wait_until_done(system.clock, seconds, [closing]):
            log.error("the store did not close in time", system=system.name, after_seconds=seconds)


def require_storage(system: Runtime) -> Storage:
    if (storage := system.find_extension(Storage)) is None:
        raise StoreFailed(f"of {system.name}", "the system has no store")
    return storage
