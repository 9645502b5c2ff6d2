"""Where the systems of a shared store listen.

Each system claims a key with its name, so its address disappears with its lease. A store tells the holder of a key only
in answer to a claim. A lookup therefore takes the key of an absent system, and releases that key at once.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from actors._core.loops import Loops
from actors.durable.isolation import fail_waiters
from actors.durable.store import NODE_PREFIX, Holder, Session
from actors.errors import StoreFailed


class NodeAddresses:
    """Announces the system ``node``, and looks up other systems."""

    def __init__(self, node: str, session: Session, address: Callable[[], str], loops: Loops) -> None:
        self._node = node
        self._session = session
        self._address = address
        self._loops = loops
        self._lookups: dict[str, asyncio.Future[Holder | None]] = {}
        self._borrowed: set[str] = set()  # the names of other systems that this system may hold
        self._task: asyncio.Task[None] | None = None
        self._is_stopped = False
        self.is_announced = False

    async def find(self, node: str) -> Holder | None:
        """The system called ``node``; None unless it listens and has a lease. Raises ``StoreFailed``."""
        if self._is_stopped:
            raise StoreFailed(self._node, "its system stops")
        if node not in self._lookups:
            self._lookups[node] = asyncio.get_running_loop().create_future()
            self.sync()
        return await asyncio.shield(self._lookups[node])

    def sync(self) -> None:
        """Begin the calls of the store that are due, including those that have failed before."""
        if not self.is_announced and self._address():
            self._lookups.setdefault(self._node, asyncio.get_running_loop().create_future())
        if (self._lookups or self._borrowed) and not self._is_stopped and (self._task is None or self._task.done()):
            self._task = self._loops.start("addresses", self._call_store, "find the systems of the store")

    def stop(self) -> None:
        self._is_stopped = True
        if self._task is not None:
            self._task.cancel()

    async def _call_store(self) -> None:
        while True:
            if self._lookups:
                await self._claim_names(list(self._lookups))
            if self._borrowed:
                with suppress(StoreFailed):
                    await self._session.release([NODE_PREFIX + node for node in sorted(self._borrowed)])
                    self._borrowed.clear()
            if not self._lookups:
                return

    async def _claim_names(self, nodes: list[str]) -> None:
        self._borrowed.update(node for node in nodes if node != self._node)  # A failed call may have taken effect.
        try:
            holders = await self._session.claim([NODE_PREFIX + node for node in nodes], self._address())
        except BaseException as error:
            fail_waiters([self._lookups.pop(node) for node in nodes], error)
            if isinstance(error, StoreFailed):
                return
            raise
        for node, holder in zip(nodes, holders, strict=True):
            if holder.node != self._node:
                self._borrowed.discard(node)
            elif node == self._node:
                self.is_announced = True
            self._lookups.pop(node).set_result(holder if holder.node == node else None)
