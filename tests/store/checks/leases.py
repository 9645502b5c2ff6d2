"""Checks that no lease is renewed after it has expired, and that none expires too early."""

from tests.store.checks import Violation
from tests.store.simulation.clients import Renewal
from tests.store.simulation.node import MAX_SKEW


class RenewalChecker:
    """The grants and renewals of one leader, in seconds on its own clock. They are cleared when a new term begins."""

    def __init__(self) -> None:
        self._term = 0
        self._renewed_at: dict[int, float] = {}

    def granted(self, term: int, lease: int, now: float) -> None:
        self._enter_term(term)
        self._renewed_at[lease] = now

    def extended(self, term: int, lease: int, ttl: float, now: float) -> None:
        self._enter_term(term)
        last = self._renewed_at.get(lease)
        if last is not None and now > last + ttl:
            raise Violation(
                f"the leader of term {term} kept lease {lease} of {ttl} s alive {now - last:.3f} s after it last had"
            )
        self._renewed_at[lease] = now

    def _enter_term(self, term: int) -> None:
        if term != self._term:
            self._term = term
            self._renewed_at.clear()


def check(renewals: list[Renewal], ended: dict[int, float]) -> None:
    """No lease expires within its time to live after a renewal. ``ended``: when each lease expired."""
    for renewal in renewals:
        end = ended.get(renewal.lease)
        if renewal.ended is None or end is None:
            continue
        if renewal.ended < end < renewal.began + renewal.ttl / MAX_SKEW:
            raise Violation(
                f"lease {renewal.lease} of {renewal.ttl:.0f} ms, kept alive at {renewal.began:.0f} ms, ended at"
                f" {end:.0f} ms"
            )
