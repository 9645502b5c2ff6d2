"""Checks the safety properties of Raft (§5.2 to §5.4) for leaders, logs and applied entries."""

from orchestrator.store.mvcc.machine import ApplyResult
from orchestrator.store.raft.config import decode_config
from orchestrator.store.raft.core import Raft
from orchestrator.store.raft.entry import LogEntry
from tests.store.checks import Violation


class SafetyChecker:
    """Called for every new leader, and for every entry that a member applies."""

    def __init__(self) -> None:
        self.committed: dict[int, LogEntry] = {}
        self.first: dict[int, ApplyResult | None] = {}
        """The result of each entry at the first member that applied it."""
        self._applied_in_term: dict[int, int] = {}
        # ``_applied_in_term``: for each entry, the term in which it was first applied.
        self._last_index = 0
        self._leaders: dict[int, int] = {}

    def check_leader(self, member: int, raft: Raft) -> None:
        """Election safety, and leader completeness: a leader has all entries that were committed in earlier terms.

        A leader may be reported late, when a leader of a later term has already committed more.
        """
        known = self._leaders.setdefault(raft.term, member)
        if known != member:
            raise Violation(f"election safety: {known} and {member} lead term {raft.term}")
        log = raft.log
        _check_membership(member, raft)
        for index in range(log.base.index + 1, self._last_index + 1):
            entry = self.committed.get(index)
            if entry is not None and self._applied_in_term[index] < raft.term and log.term_at(index) != entry.term:
                raise Violation(
                    f"leader completeness: {member} leads term {raft.term} with term {log.term_at(index)} at"
                    f" {index}, term {entry.term} is committed there"
                )

    def applied(self, member: int, term: int, entry: LogEntry, result: ApplyResult | None) -> None:
        """State-machine safety: all members apply the same entry at an index, with the same result."""
        known = self.committed.get(entry.index)
        if known is None:
            self.committed[entry.index] = entry
            self.first[entry.index] = result
            self._applied_in_term[entry.index] = term
            self._last_index = max(self._last_index, entry.index)
            return
        if known.term != entry.term or known.payload != entry.payload:
            raise Violation(
                f"state-machine safety: {member} applies term {entry.term} at {entry.index}, term {known.term} was"
            )
        if result is not None and result != self.first[entry.index]:
            raise Violation(
                f"state-machine safety: {member} makes of {entry.index} {result}, another {self.first[entry.index]}"
            )


def check_log_matching(rafts: dict[int, Raft]) -> None:
    """Log matching: two logs with the same term at an index are equal up to this index."""
    numbered = sorted(rafts.items())
    for member, raft in numbered:
        _check_membership(member, raft)
    for position, (left_member, left) in enumerate(numbered):
        for right_member, right in numbered[position + 1 :]:
            low = max(left.log.base.index, right.log.base.index) + 1
            same = False
            for index in range(min(left.log.last_index, right.log.last_index), low - 1, -1):
                equal = left.log.term_at(index) == right.log.term_at(index)
                if same and not equal:
                    raise Violation(
                        f"log matching: {left_member} and {right_member} differ at {index} and agree behind it"
                    )
                same = same or equal


def _check_membership(member: int, raft: Raft) -> None:
    """The membership in effect is the last one in the log (thesis §4.1)."""
    log = raft.log
    for entry in reversed(log.slice(log.base.index + 1, log.last_index)):
        config = decode_config(entry.payload)
        if config is not None:
            if config != raft.config:
                raise Violation(f"membership: {member} goes by {raft.config}, entry {entry.index} says {config}")
            return
