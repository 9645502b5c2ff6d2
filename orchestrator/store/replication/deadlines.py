"""The times at which leases expire, on the leader's clock."""

from heapq import heappop, heappush


class LeaseDeadlines:
    """A heap of deadlines. A renewed lease keeps its old entry until that is due, and is then inserted again."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int]] = []
        self._expiry_by_lease: dict[int, float] = {}

    def __contains__(self, lease: int) -> bool:
        return lease in self._expiry_by_lease

    def set(self, lease: int, expiry: float) -> None:
        previous = self._expiry_by_lease.get(lease)
        self._expiry_by_lease[lease] = expiry
        if previous is None:
            heappush(self._heap, (expiry, lease))

    def extend(self, lease: int, now: float, seconds: float) -> bool:
        """Renews a lease until ``seconds`` from now. Returns False if it has expired, even if unnoticed so far."""
        end = self._expiry_by_lease.get(lease)
        if end is None or end <= now:
            return False
        self._expiry_by_lease[lease] = now + seconds
        return True

    def get_expiry(self, lease: int) -> float:
        """When the lease expires; 0 if it has no deadline here."""
        return self._expiry_by_lease.get(lease, 0.0)

    def next_expiry(self) -> float | None:
        """A lower bound for the next expiry of a lease; None if there is no deadline."""
        return self._heap[0][0] if self._heap else None

    def drop(self, lease: int) -> None:
        self._expiry_by_lease.pop(lease, None)

    def pop_expired(self, now: float) -> list[int]:
        """Removes and returns the leases that have expired."""
        expired = []
        while self._heap and self._heap[0][0] <= now:
            _, lease = heappop(self._heap)
            end = self._expiry_by_lease.get(lease)
            if end is None:
                continue
            if end > now:
                heappush(self._heap, (end, lease))
            else:
                del self._expiry_by_lease[lease]
                expired.append(lease)
        return expired
