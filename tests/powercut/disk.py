"""A simulated disk. After a power cut, writes that were not synced are complete, partly there (whole sectors) or
lost."""

import os
import random
from dataclasses import dataclass, field

SECTOR_BYTES = 512
"""The size that a disk writes atomically."""


class PowerCut(Exception):
    """The simulated power is off: all further writes fail."""


@dataclass
class Write:
    offset: int
    data: bytes


@dataclass
class Truncate:
    size: int


@dataclass
class DiskFile:
    """A file on the simulated disk. ``durable`` is the synced content (None: the file may not exist after a cut),
    ``pending`` the operations since the last sync, in order."""

    durable: bytes | None
    pending: list[Write | Truncate] = field(default_factory=list)


class SimulatedDisk:
    """Records the operations on each file. The real files are written too, so that reads before a cut see all
    writes."""

    def __init__(self, random: random.Random) -> None:
        self._random = random
        self._files: dict[str, DiskFile] = {}
        self._deleted_files: dict[str, DiskFile] = {}
        # ``_deleted_files``: deleted files whose deletion is not synced.
        self._operations_left = -1
        self.dead = False

    def cut_after(self, operations: int) -> None:
        """Cut the power after this number of further operations (negative: never)."""
        self._operations_left = operations

    def add_synced_file(self, path: str) -> None:
        """Take the existing file at ``path`` as completely synced."""
        with open(path, "rb") as real:
            self._files[path] = DiskFile(real.read())

    def opened(self, path: str) -> None:
        if path not in self._files:
            self._files[path] = self._deleted_files.pop(path, DiskFile(None))

    def write(self, path: str, offset: int, data: bytes) -> None:
        """Record a write. Raises ``PowerCut`` if the power fails now; the data may still reach the disk."""
        self._files[path].pending.append(Write(offset, bytes(data)))
        self._count_operation()

    def truncate(self, path: str, size: int) -> None:
        self._files[path].pending.append(Truncate(size))
        self._count_operation()

    def sync(self, path: str) -> None:
        """Make the pending operations durable. After a cut during a sync, they may be on the disk or not."""
        self._count_operation()
        file = self._files[path]
        file.durable = _apply_operations(file.durable or b"", file.pending)
        file.pending = []

    def delete(self, path: str, synced: bool) -> None:
        self._count_operation()
        file = self._files.pop(path, None)
        if file is not None and not synced:
            self._deleted_files[path] = file

    def cut(self) -> None:
        """Give the real files a random content that is possible after the cut, and switch the power on again."""
        for path, file in (*self._files.items(), *self._deleted_files.items()):
            content = self._surviving_content(file)
            if path in self._deleted_files and self._random.random() < 0.5:
                content = None
            if content is None:
                if os.path.exists(path):
                    os.unlink(path)
            else:
                with open(path, "wb") as real:
                    real.write(content)
        surviving = [path for path in (*self._files, *self._deleted_files) if os.path.exists(path)]
        self._files = {}
        for path in surviving:
            with open(path, "rb") as real:
                self._files[path] = DiskFile(real.read())
        self._deleted_files = {}
        self._operations_left = -1
        self.dead = False

    def _count_operation(self) -> None:
        if self.dead:
            raise PowerCut
        if self._operations_left == 0:
            self.dead = True
            raise PowerCut
        self._operations_left -= 1

    def _surviving_content(self, file: DiskFile) -> bytes | None:
        pending = file.pending
        outcome = self._random.choice(("none", "all", "first", "some"))
        if file.durable is None and (outcome == "none" or not pending):
            return None if self._random.random() < 0.5 else b""
        if outcome == "none":
            applied: list[Write | Truncate] = []
        elif outcome == "all":
            applied = pending
        elif outcome == "first":
            count = self._random.randint(0, len(pending))
            applied = [*pending[:count], *self._tear_writes(pending[count : count + 1])]
        else:
            applied = self._tear_writes(pending)
        return _apply_operations(file.durable or b"", applied)

    def _tear_writes(self, pending: list[Write | Truncate]) -> list[Write | Truncate]:
        """A random choice of the sectors of all writes."""
        surviving: list[Write | Truncate] = []
        for operation in pending:
            if isinstance(operation, Truncate):
                if self._random.random() < 0.5:
                    surviving.append(operation)
                continue
            position = 0
            while position < len(operation.data):
                end = min(len(operation.data), position + SECTOR_BYTES - (operation.offset + position) % SECTOR_BYTES)
                if self._random.random() < 0.5:
                    surviving.append(Write(operation.offset + position, operation.data[position:end]))
                position = end
        return surviving


def _apply_operations(content: bytes, operations: list[Write | Truncate]) -> bytes:
    if not operations:
        return content
    result = bytearray(content)
    for operation in operations:
        if isinstance(operation, Truncate):
            del result[operation.size :]
            continue
        if len(result) < operation.offset:
            result.extend(bytes(operation.offset - len(result)))
        result[operation.offset : operation.offset + len(operation.data)] = operation.data
    return bytes(result)
