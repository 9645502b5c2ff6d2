"""The incarnation of a cluster: the part of its life since its state last went back. Pure."""

import msgspec

from orchestrator.apimachinery.timestamps import rfc3339

RESTORE, RECOVERY, REPAIR, ROLLBACK, COPY = "restore", "recovery", "repair", "rollback", "copy"
"""The causes of a new incarnation."""


class Incarnation(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """``began`` identifies and orders incarnations. ``number`` is for people, because two restores of one archive on
    different machines count from the same number."""

    number: int = 1
    began: int = 0
    """Unix milliseconds; 0 for the first incarnation."""
    cause: str = ""
    previous: int = 0
    """``began`` of the incarnation that this one has replaced."""
    revision: int = 0
    """The revision to which the state went back."""

    def build_successor(self, cause: str, now: float) -> Incarnation:
        """The next incarnation. It is the later one even if the clock was set back."""
        began = max(round(now * 1000), self.began + 1)
        return Incarnation(number=self.number + 1, began=began, cause=cause, previous=self.began)

    def format_origin(self) -> str:
        """The event that began a later incarnation, such as "a restore at 2027-01-15T08:00:00Z"."""
        cause = self.cause if self.cause in (RESTORE, RECOVERY, REPAIR, ROLLBACK, COPY) else "reset of its state"
        return f"a {cause} at {rfc3339(self.began / 1000)}"


FIRST_INCARNATION = Incarnation()


def describe_identity(cluster_id: str, incarnation: Incarnation | None) -> dict[str, object] | None:
    """The field ``cluster`` of ``podium status -o json``; None if the cluster's ID is not known."""
    if not cluster_id or incarnation is None:
        return None
    origin = {"cause": incarnation.cause, "since": rfc3339(incarnation.began / 1000)} if incarnation.began else {}
    return {"id": cluster_id, "incarnation": incarnation.number, **origin}
