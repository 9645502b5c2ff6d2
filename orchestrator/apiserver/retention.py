"""Deletes old events: each event is attached to a lease of the store, which expires after the retention time.

All events written within a minute share a lease, so that many events do not need many leases.
"""

from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.storage import StoreClient
from orchestrator.store.protocol import Change

LEASE_SECONDS = 60.0
"""How long a lease accepts new events (upstream: one minute, at most 1,000 keys)."""
EVENTS = resource_prefix("", "events")


class EventLeases:
    """Attaches events to the current lease and replaces it every ``LEASE_SECONDS``."""

    def __init__(self, ttl_seconds: float) -> None:
        self._ttl = ttl_seconds
        self._lease = 0
        self._until = 0.0

    async def attach(self, storage: StoreClient, changes: list[Change], now: float) -> list[Change]:
        """The changes, with a lease on each one that writes an event."""
        events = [
            position for position, put in enumerate(changes) if put.key.startswith(EVENTS) and put.parts is not None
        ]
        if not events:
            return changes
        if now >= self._until:
            self._lease = await storage.grant_lease(self._ttl + LEASE_SECONDS)
            self._until = now + LEASE_SECONDS
        leased = list(changes)
        for position in events:
            leased[position] = _attach_lease(changes[position], self._lease)
        return leased


def _attach_lease(change: Change, lease: int) -> Change:
    return Change(change.key, change.parts, change.expect, change.fields, lease, change.cause)
