"""A store in memory, for tests of actors with ``Durable`` fields."""

import asyncio
from collections.abc import Sequence

from actors.durable.store import NODE_PREFIX, Change, Holder, Stored
from actors.errors import LeaseLost, StoreFailed


class MemoryStore:
    """Keeps states in memory: ``System(store=store)``.

    It outlives its systems, so that the next one continues like the next run of a program. A commit takes ``seconds``.
    While ``broken`` is a reason, every call fails with it.
    """

    def __init__(self, seconds: float = 0.0) -> None:
        self.seconds = seconds
        self.broken = ""
        self._states: dict[str, Stored] = {}

    async def open(self) -> None:
        """Open the store. Raises ``StoreFailed`` if the store is broken."""
        self._raise_if_broken()

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        self._raise_if_broken()
        return [self._states.get(key, Stored()) for key in keys]

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        self._raise_if_broken()
        states = sorted((key, stored.state) for key, stored in self._states.items() if key.startswith(prefix))
        return [(key, state) for key, state in states if state is not None]

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes`` after ``seconds``."""
        if self.seconds:
            await asyncio.sleep(self.seconds)
        self._raise_if_broken()
        self.apply(changes)

    async def close(self) -> None:
        """Keeps the states."""

    def apply(self, changes: Sequence[Change]) -> None:
        """Store ``changes`` immediately."""
        for change in changes:
            stored = Stored(change.state) if change.state is not None else self._states.get(change.key, Stored())
            events = [*stored.events[: change.first], *change.events]
            if stored.state or events:
                self._states[change.key] = Stored(stored.state or None, events)
            else:
                self._states.pop(change.key, None)

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        self._raise_if_broken()
        return sorted(key for key in self._states if key > after and key.startswith(prefix))[:limit]

    def _raise_if_broken(self) -> None:
        if self.broken:
            raise StoreFailed("in memory", self.broken)


class SharedMemoryStore:
    """A database in memory for several systems: ``System("a", store=store)``, ``System("b", store=store)``.

    Calls of the systems in ``cut`` fail, so that their leases end after ``lease_seconds``. A call takes ``seconds``.
    """

    def __init__(self, lease_seconds: float = 10.0, seconds: float = 0.001) -> None:
        self.lease_seconds = lease_seconds
        self.seconds = seconds
        self.cut: set[str] = set()
        self.states = MemoryStore()
        self.leases: dict[str, tuple[object, float]] = {}
        """The session and the end of its lease, by system."""
        self.claims: dict[str, Holder] = {}
        self._node_claims: dict[str, Holder] = {}

    def session(self, node: str) -> MemorySession:
        """The store for the system called ``node``."""
        return MemorySession(self, node)

    def delay(self) -> float:
        """The seconds that the next call takes."""
        return self.seconds

    def _end_expired_leases(self) -> None:
        """End the leases whose time is up."""
        now = asyncio.get_running_loop().time()
        for node, (_, end) in list(self.leases.items()):
            if now >= end:
                self.end(node)

    def end(self, node: str) -> None:
        """End the lease of a system."""
        del self.leases[node]
        self.claims = {key: holder for key, holder in self.claims.items() if holder.node != node}
        self._node_claims = {key: holder for key, holder in self._node_claims.items() if holder.node != node}

    def _select_claims(self, key: str) -> dict[str, Holder]:
        """``claims`` has only the keys of actors, because tests inspect it."""
        return self._node_claims if key.startswith(NODE_PREFIX) else self.claims


class MemorySession:
    """The store of one system in a ``SharedMemoryStore``."""

    def __init__(self, store: SharedMemoryStore, node: str) -> None:
        self.lease_seconds = store.lease_seconds
        self._store = store
        self._node = node
        self._lease = object()
        self._is_open = False

    async def open(self) -> None:
        """Begin a lease. Waits for the end of an earlier one of the same name."""
        store, loop = self._store, asyncio.get_running_loop()
        self._is_open = False
        await self._simulate_round_trip(leased=False)
        if store.leases.get(self._node, (None,))[0] is self._lease:
            store.end(self._node)
        deadline = loop.time() + 1.5 * self.lease_seconds
        while self._node in store.leases:
            if loop.time() >= deadline:
                raise StoreFailed("in memory", f"another system is called {self._node!r}")
            await asyncio.sleep(0.1)
            await self._simulate_round_trip(leased=False)
        self._lease, self._is_open = object(), True
        store.leases[self._node] = self._lease, loop.time() + self.lease_seconds

    async def renew(self) -> None:
        """Extend the lease."""
        await self._simulate_round_trip()
        self._store.leases[self._node] = self._lease, asyncio.get_running_loop().time() + self.lease_seconds

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""
        await self._simulate_round_trip()
        return [self._store._select_claims(key).setdefault(key, Holder(self._node, address)) for key in keys]

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims."""
        await self._simulate_round_trip()
        for key in keys:
            holder = self._store._select_claims(key).get(key)
            if holder is not None and holder.node == self._node:
                del self._store._select_claims(key)[key]

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        await self._simulate_round_trip()
        return await self._store.states.load(keys)

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        await self._simulate_round_trip()
        return await self._store.states.scan(prefix)

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes``."""
        await self._simulate_round_trip()
        self._store.states.apply(changes)

    async def close(self) -> None:
        """End the lease, and with it all claims. If the store is out of reach, the lease has to expire."""
        self._is_open = False
        self._raise_if_unreachable()
        if self._store.leases.get(self._node, (None,))[0] is self._lease:
            self._store.end(self._node)

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        await self._simulate_round_trip()
        return await self._store.states._list_stored_keys(prefix, after, limit)

    async def _simulate_round_trip(self, *, leased: bool = True) -> None:
        """A round trip. The call takes effect after it, unless the lease under which it began is over."""
        store, lease = self._store, self._lease
        await asyncio.sleep(store.delay())
        self._raise_if_unreachable()
        store._end_expired_leases()
        if leased and not (self._is_open and store.leases.get(self._node, (None,))[0] is lease):
            raise LeaseLost("in memory", f"the lease of {self._node} is over (lease_seconds)")

    def _raise_if_unreachable(self) -> None:
        self._store.states._raise_if_broken()
        if self._node in self._store.cut:
            raise StoreFailed("in memory", f"{self._node} cannot reach it")
