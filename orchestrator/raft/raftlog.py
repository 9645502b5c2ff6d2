"""The log in memory: the entries that are not compacted, and the saved, committed and applied indices."""

from __future__ import annotations

from orchestrator.raft.config import Config, decode_config
from orchestrator.raft.entry import Entry, Mark


class RaftLog:
    """Invariant: ``mark.index <= applied <= commit <= last`` and ``saved <= last``."""

    def __init__(self, mark: Mark, entries: list[Entry], commit: int, config: Config) -> None:
        entries = [entry for entry in entries if entry.index > mark.index]
        assert not entries or entries[0].index == mark.index + 1, "the entries begin right after the snapshot"
        self._mark = mark
        self._entries = entries
        self.saved = self.last
        """The last index that is on this member's disk."""
        self.commit = max(commit, mark.index)
        self.applied = mark.index
        assert self.commit <= self.last, f"committed {self.commit}, but the log ends at {self.last}"
        # The configurations with their log indices: the one at ``mark``, then those of later entries.
        self._configs = [(mark.index, config)]
        self._find_configs(entries)

    @property
    def mark(self) -> Mark:
        """Index and term of the entry before the first one in memory."""
        return self._mark

    @property
    def config(self) -> Config:
        """The membership in effect: the latest in the log, committed or not."""
        return self._configs[-1][1]

    @property
    def config_index(self) -> int:
        return self._configs[-1][0]

    def config_at(self, index: int) -> Config:
        """The membership in effect at ``index``, which must not be before ``mark``, where the log in memory begins."""
        return next(config for found, config in reversed(self._configs) if found <= index)

    @property
    def last(self) -> int:
        return self._mark.index + len(self._entries)

    def end(self) -> Mark:
        """Index and term of the last entry."""
        return Mark(self._entries[-1].index, self._entries[-1].term) if self._entries else self._mark

    def term(self, index: int) -> int | None:
        """The term of the entry at ``index``. None if it was compacted or does not exist yet."""
        if index == self._mark.index:
            return self._mark.term
        if self._mark.index < index <= self.last:
            return self._entries[index - self._mark.index - 1].term
        return None

    def slice(self, start: int, end: int) -> list[Entry]:
        """The entries from ``start`` to ``end``, both included."""
        return self._entries[start - self._mark.index - 1 : end - self._mark.index]

    def add(self, entries: list[Entry]) -> None:
        """Appends a leader's own entries."""
        assert not entries or entries[0].index == self.last + 1, "a leader only appends"
        self._entries.extend(entries)

    def add_config(self, entry: Entry, config: Config) -> None:
        self.add([entry])
        self._configs.append((entry.index, config))

    def agree(self, entries: list[Entry]) -> None:
        """Merges the leader's entries into a follower's log. From the first conflict on they replace its own (§5.3)."""
        for position, entry in enumerate(entries):
            found = self.term(entry.index)
            if found == entry.term or entry.index <= self._mark.index:
                continue
            if found is not None:
                assert entry.index > self.commit, f"entry {entry.index} is committed and would be replaced"
                del self._entries[entry.index - self._mark.index - 1 :]
                self.saved = min(self.saved, entry.index - 1)
                while self._configs[-1][0] >= entry.index:
                    self._configs.pop()
            self._entries.extend(entries[position:])
            self._find_configs(entries[position:])
            return

    def _find_configs(self, entries: list[Entry]) -> None:
        for entry in entries:
            config = decode_config(entry.payload)
            if config is not None and entry.index > self._mark.index:
                self._configs.append((entry.index, config))

    def unsaved(self) -> list[Entry]:
        return self.slice(self.saved + 1, self.last)

    def commit_to(self, index: int) -> None:
        if index > self.commit:
            assert index <= self.last, f"commit {index} is beyond the end {self.last}"
            self.commit = index

    def applicable(self) -> list[Entry]:
        """The entries that are committed and on this member's disk, but not applied yet."""
        end = self.commit if self.commit < self.saved else self.saved
        return self.slice(self.applied + 1, end) if end > self.applied else []

    def newer(self, end: Mark) -> bool:
        """Whether a log that ends at ``end`` is at least as up to date as this one (§5.4.1)."""
        mine = self.end()
        return (end.term, end.index) >= (mine.term, mine.index)

    def probable(self, index: int, term: int) -> Mark:
        """The last entry up to ``index`` whose term is at most ``term``. No later one can match the other log."""
        index = min(index, self.last)
        while index > self._mark.index and (self.term(index) or 0) > term:
            index -= 1
        return Mark(index, self.term(index) or 0)

    def forget(self, through: int) -> None:
        """Drops applied entries up to ``through`` from memory."""
        assert through <= self.applied, f"entry {through} is not applied yet"
        if through <= self._mark.index:
            return
        term = self.term(through)
        assert term is not None
        del self._entries[: through - self._mark.index]
        self._mark = Mark(through, term)
        while len(self._configs) > 1 and self._configs[1][0] <= through:
            del self._configs[0]

    def restore(self, mark: Mark, config: Config) -> None:
        """Replaces the whole log with a snapshot from the leader."""
        self._mark = mark
        self._entries = []
        self._configs = [(mark.index, config)]
        self.saved = self.commit = self.applied = mark.index
