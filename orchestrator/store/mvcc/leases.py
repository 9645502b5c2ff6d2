"""Leases and their keys, as the log determines them. When a lease expires is up to the leader (``deadlines``)."""

import msgspec


class Lease(msgspec.Struct, array_like=True):
    lease: int
    ttl_milliseconds: int
    keys: set[str] = set()


class LeaseTable:
    def __init__(self) -> None:
        self._leases: dict[int, Lease] = {}
        self.last_generated_id = 0
        """The last lease id that the store generated. It never generates the same id twice."""

    def __contains__(self, lease: int) -> bool:
        return lease in self._leases

    def get(self, lease: int) -> Lease | None:
        return self._leases.get(lease)

    def all(self) -> list[Lease]:
        return list(self._leases.values())

    def grant(self, ttl_milliseconds: int, lease_id: int = 0) -> Lease | None:
        """Creates a lease with the id ``lease_id`` (0: a generated id). Returns None if that id is taken."""
        if lease_id in self._leases:
            return None
        while not lease_id:
            self.last_generated_id += 1
            lease_id = self.last_generated_id if self.last_generated_id not in self._leases else 0
        lease = self._leases[lease_id] = Lease(lease_id, ttl_milliseconds)
        return lease

    def restore(self, lease: int, ttl_milliseconds: int) -> None:
        self._leases[lease] = Lease(lease, ttl_milliseconds)

    def revoke(self, lease: int) -> list[str]:
        """Ends the lease and returns its keys in order."""
        ended = self._leases.pop(lease, None)
        return sorted(ended.keys) if ended is not None else []

    def move_key(self, key: str, old: int, new: int) -> None:
        """Moves ``key`` from the lease ``old`` to ``new`` (0: none)."""
        if old and old in self._leases:
            self._leases[old].keys.discard(key)
        if new in self._leases:
            self._leases[new].keys.add(key)
