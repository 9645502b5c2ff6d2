"""Keeps members of different incarnations from connecting, by the protocol names that TLS negotiates (ALPN).

Each member offers its names in the same order, so the first name that both members have is selected:

| name | offered by | if it is selected |
|---|---|---|
| ``incarnation-N`` | the members of N | they connect |
| ``rollback-N`` | the members of N that were rolled back, and the incarnation that these begin | they connect |
| ``superseded-N`` | the members of N and of its successors | the member of N stops for good |
| ``other`` | all members | they do not connect |

A member without a record of its incarnation, such as one of ``podium store serve``, offers no name. It is accepted only
in the first incarnation, and never by a member that was rolled back.
"""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from orchestrator.client.nodes.incarnation import ROLLBACK, Incarnation
from orchestrator.cluster.incarnation.record import is_rolled_back, read_incarnation_record, update_incarnation_record

REJOIN_HINT = (
    "`podium token create --control-plane` at another member prints the command that joins again and keeps the volumes"
)


@dataclass(frozen=True, slots=True)
class IncarnationFence:
    """The fence of the member in ``data_dir``, as of its start."""

    data_dir: Path
    member: int
    incarnation: Incarnation
    was_rolled_back: bool
    is_pending: bool = False
    """Whether the incarnation begins with this start. The log has removed all other members then."""

    def list_protocols(self) -> list[str]:
        began, previous = self.incarnation.began, self.incarnation.previous
        if self.was_rolled_back:
            return [f"rollback-{began}", "other"]
        late_members = [f"rollback-{previous}"] if self.incarnation.cause == ROLLBACK else []
        predecessor = [f"superseded-{previous}"] if began else []
        return [f"incarnation-{began}", *late_members, f"superseded-{began}", *predecessor, "other"]

    def admit_peer(self, protocol: str | None) -> bool:
        """Whether to keep the connection to an authenticated member. Records it if that member is of a successor."""
        if protocol is None:
            return not self.was_rolled_back and (self.is_pending or not self.incarnation.began)
        if protocol == f"superseded-{self.incarnation.began}":
            self._record_succession()
        return protocol.startswith(("incarnation-", "rollback-"))

    def _record_succession(self) -> None:
        record = read_incarnation_record(self.data_dir)
        if record is not None and not record.is_superseded:
            reason = f"member {self.member} was removed from its control plane, which has a new incarnation"
            with suppress(OSError):  # The next connection tries again.
                update_incarnation_record(self.data_dir, refusal=f"{reason}; {REJOIN_HINT}", is_superseded=True)


def list_succession_protocols(predecessor: Incarnation) -> list[str]:
    """The names with which a connection makes a member of ``predecessor`` stop for good."""
    return [f"superseded-{predecessor.began}"]


def load_fence(data_dir: Path, member: int) -> IncarnationFence | None:
    """None if the member has no record of its incarnation."""
    record = read_incarnation_record(data_dir)
    if record is None:
        return None
    return IncarnationFence(data_dir, member, record.incarnation, is_rolled_back(data_dir, record), record.is_pending)
