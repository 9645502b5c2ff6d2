"""The log in memory: the entries that are not compacted, and the saved, committed and applied indices."""

from orchestrator.store.raft.config import Membership, decode_config
from orchestrator.store.raft.entry import LogEntry, LogPosition


class RaftLog:
    """The uncompacted log entries in memory, with the saved, committed and applied indices.

    Invariant: ``base.index <= applied <= commit <= last`` and ``saved <= last``.
    """

    def __init__(self, base: LogPosition, entries: list[LogEntry], commit: int, config: Membership) -> None:
        entries = [entry for entry in entries if entry.index > base.index]
        assert not entries or entries[0].index == base.index + 1, "the entries begin right after the snapshot"
        self._base = base
        self._entries = entries
        self.saved = self.last_index
        """The last index that is on this member's disk."""
        self.commit = max(commit, base.index)
        self.applied = base.index
        assert self.commit <= self.last_index, f"committed {self.commit}, but the log ends at {self.last_index}"
        # The configurations with their log indices: the one at ``base``, then those of later entries.
        self._configs = [(base.index, config)]
        self._index_configs(entries)

    @property
    def base(self) -> LogPosition:
        """Index and term of the entry before the first one in memory."""
        return self._base

    @property
    def config(self) -> Membership:
        """The membership in effect: the latest in the log, committed or not."""
        return self._configs[-1][1]

    @property
    def config_index(self) -> int:
        return self._configs[-1][0]

    def config_at(self, index: int) -> Membership:
        """The membership in effect at ``index``, which must not be before ``base``, where the log in memory begins."""
        return next(config for config_index, config in reversed(self._configs) if config_index <= index)

    @property
    def last_index(self) -> int:
        return self._base.index + len(self._entries)

    def last_position(self) -> LogPosition:
        """Index and term of the last entry."""
        return LogPosition(self._entries[-1].index, self._entries[-1].term) if self._entries else self._base

    def term_at(self, index: int) -> int | None:
        """The term of the entry at ``index``. None if it was compacted or does not exist yet."""
        if index == self._base.index:
            return self._base.term
        if self._base.index < index <= self.last_index:
            return self._entries[index - self._base.index - 1].term
        return None

    def slice(self, start: int, end: int) -> list[LogEntry]:
        """The entries from ``start`` to ``end``, both included."""
        return self._entries[start - self._base.index - 1 : end - self._base.index]

    def append(self, entries: list[LogEntry]) -> None:
        """Appends a leader's own entries."""
        assert not entries or entries[0].index == self.last_index + 1, "a leader only appends"
        self._entries.extend(entries)

    def append_config(self, entry: LogEntry, config: Membership) -> None:
        self.append([entry])
        self._configs.append((entry.index, config))

    def merge_leader_entries(self, entries: list[LogEntry]) -> None:
        """Merges the leader's entries into a follower's log. From the first conflict on they replace its own (§5.3)."""
        for position, entry in enumerate(entries):
            local_term = self.term_at(entry.index)
            if local_term == entry.term or entry.index <= self._base.index:
                continue
            if local_term is not None:
                assert entry.index > self.commit, f"entry {entry.index} is committed and would be replaced"
                del self._entries[entry.index - self._base.index - 1 :]
                self.saved = min(self.saved, entry.index - 1)
                while self._configs[-1][0] >= entry.index:
                    self._configs.pop()
            self._entries.extend(entries[position:])
            self._index_configs(entries[position:])
            return

    def _index_configs(self, entries: list[LogEntry]) -> None:
        for entry in entries:
            config = decode_config(entry.payload)
            if config is not None and entry.index > self._base.index:
                self._configs.append((entry.index, config))

    def unsaved_entries(self) -> list[LogEntry]:
        return self.slice(self.saved + 1, self.last_index)

    def erase(self, index: int) -> LogEntry:
        """Empties an entry that is not saved, and returns it. No other member may have received it."""
        assert index > self.saved, f"entry {index} is saved"
        position = index - self._base.index - 1
        self._entries[position] = LogEntry(index, self._entries[position].term)
        return self._entries[position]

    def commit_to(self, index: int) -> None:
        if index > self.commit:
            assert index <= self.last_index, f"commit {index} is beyond the end {self.last_index}"
            self.commit = index

    def entries_to_apply(self) -> list[LogEntry]:
        """The entries that are committed and on this member's disk, but not applied yet."""
        end = self.commit if self.commit < self.saved else self.saved
        return self.slice(self.applied + 1, end) if end > self.applied else []

    def is_up_to_date(self, end: LogPosition) -> bool:
        """Whether a log that ends at ``end`` is at least as up to date as this one (§5.4.1)."""
        own_end = self.last_position()
        return (end.term, end.index) >= (own_end.term, own_end.index)

    def find_match_hint(self, index: int, term: int) -> LogPosition:
        """The last entry up to ``index`` whose term is at most ``term``. No later one can match the other log."""
        index = min(index, self.last_index)
        while index > self._base.index and (self.term_at(index) or 0) > term:
            index -= 1
        return LogPosition(index, self.term_at(index) or 0)

    def compact(self, through: int) -> None:
        """Drops applied entries up to ``through`` from memory."""
        assert through <= self.applied, f"entry {through} is not applied yet"
        if through <= self._base.index:
            return
        term = self.term_at(through)
        assert term is not None
        del self._entries[: through - self._base.index]
        self._base = LogPosition(through, term)
        while len(self._configs) > 1 and self._configs[1][0] <= through:
            del self._configs[0]

    def restore(self, position: LogPosition, config: Membership) -> None:
        """Replaces the whole log with a snapshot from the leader."""
        self._base = position
        self._entries = []
        self._configs = [(position.index, config)]
        self.saved = self.commit = self.applied = position.index
