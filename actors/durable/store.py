"""What a database must do to keep the state of actors."""

import sys
from collections.abc import Sequence
from typing import Protocol

import msgspec

from actors.log import log

RATE_PREFIX = "//rate/"
"""Precedes the key under which a ``Jobs`` actor with a rate limit stores when its last job began."""
NODE_PREFIX = "//nodes/"
"""Precedes the name of a system in the claim with which that system announces its address."""


class Change(msgspec.Struct):
    """The change of one actor's stored state."""

    key: str
    state: bytes | None = None
    """Replaces the stored state and deletes its events; an empty one deletes everything. None leaves both."""
    events: list[bytes] = []
    """Follow the stored events."""
    first: int = 0
    """How many events are stored before these. A repeated change thus has no further effect."""

    def add(self, later: Change) -> None:
        """Extend this change by a later one of the same key."""
        if later.state is None and self.events:
            self.events += later.events
        else:
            self.events, self.first = later.events, later.first
            self.state = self.state if later.state is None else later.state


class Stored(msgspec.Struct, frozen=True):
    """The stored state of one actor."""

    state: bytes | None = None
    events: list[bytes] = []


class Store(Protocol):
    """Keeps states by key. Its methods raise ``StoreFailed``. The system makes one call of ``commit`` at a time."""

    async def open(self) -> None:
        """Called before any other method."""

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it, in order; empty where nothing is stored."""
        ...

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        ...

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes`` or none. When it returns, they outlast a power cut.

        When it raises, they may be stored or not, and may come again.
        """

    async def close(self) -> None:
        """Called after all other methods."""


def compute_prefix_end(prefix: str) -> str:
    """The first string after all keys that begin with ``prefix``."""
    return prefix[:-1] + chr(ord(prefix[-1]) + 1) if prefix else chr(sys.maxunicode)


class Holder(msgspec.Struct, frozen=True):
    """The system that holds a key."""

    node: str
    address: str = ""
    """Where it accepts connections of other nodes; empty if it does not."""


class Session(Store, Protocol):
    """The store of one of several systems that share a database.

    It has a lease, which begins with ``open`` and lasts ``lease_seconds`` after the begin of the last successful
    ``renew``. When it is over, the claims of the system are free, and every method raises ``StoreFailed`` until
    ``open`` is called again. Nothing that the system sent to the database under an earlier lease has an effect then.
    The lease is also over if the database has lost a write that it had confirmed.
    """

    lease_seconds: float

    async def renew(self) -> None:
        """Extend the lease. Raises ``LeaseLost`` if it is over."""

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""
        ...

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims."""


def report_lost_writes(store: str, node: str) -> None:
    log.error(
        "the database has lost confirmed writes, so the actors start again from what is stored",
        store=store,
        node=node,
        cause="a restored backup, or a failover to a standby that was behind",
    )


class SharedStore(Protocol):
    """A database that several systems use at the same time."""

    def session(self, node: str) -> Session:
        """The store for the system called ``node``."""
        ...
