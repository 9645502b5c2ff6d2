"""Replaces the directories of volumes, so that after any interruption each has all its old or all its new files.

The new directory first waits beside the volume, which may be on another disk. One system call then exchanges the two.
What an interrupted restore has left there may be the old files, so the next restore moves it aside too.
"""

import ctypes
import errno
import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

from orchestrator.cli.backup.engine import VolumeEngine
from orchestrator.cli.backup.owners import Owner, give_to_owner
from orchestrator.cli.backup.volumes import move_directories, remove_extracted_files
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import create_private_directory, sync_directory

AT_FDCWD, RENAME_EXCHANGE = -100, 2
SPARE_PREFIX, OLD_PREFIX = ".restore.", ".replace."


class VolumeReplacement:
    """The methods raise ``BackupError`` and ``OSError``."""

    def __init__(self, data_dir: Path, engine: VolumeEngine, owner: Owner | None) -> None:
        self._data_dir, self._root = data_dir, data_dir / CLAIMS_DIRECTORY
        self._engine = engine
        self._owner = owner
        self._waiting: list[str] = []
        """The volumes whose spare directory is certain to have the new files."""
        self.notes: list[str] = []
        """Tells the user where the replaced files are."""

    @contextmanager
    def prepare(self, sources: Mapping[str, Path]) -> Iterator[None]:
        """Move the new directory for each name beside its volume. At the end, move the replaced files aside."""
        create_private_directory(self._root)
        give_to_owner([self._root], self._owner)
        self._move_spares_aside(".interrupted")
        try:
            for name, source in sources.items():
                self._waiting.append(name)
                spare = source.rename(source.with_name(SPARE_PREFIX + name))
                move_directories([spare], self._root, self._data_dir, self._engine)
            yield
        finally:
            for name in self._waiting:
                remove_extracted_files(self._root / (SPARE_PREFIX + name), self._engine)
            self._move_spares_aside()

    def exchange(self) -> None:
        while self._waiting:
            name = self._waiting.pop()
            target, spare = self._root / name, self._root / (SPARE_PREFIX + name)
            if not os.path.lexists(target):
                spare.rename(target)
            elif not _try_exchange(spare, target):  # The volume is missing for a moment, so no pod gets a mixture.
                target.rename(self._root / (OLD_PREFIX + name))
                spare.rename(target)
        sync_directory(self._root)

    def _move_spares_aside(self, suffix: str = "") -> None:
        for prefix in (OLD_PREFIX, SPARE_PREFIX):
            for path in sorted(self._root.glob(f"{prefix}*")):
                move_directories([path], self._aside, self._data_dir, self._engine)
                place = self._aside / (path.name.removeprefix(prefix) + suffix)
                (self._aside / path.name).rename(f"{place}~" if os.path.lexists(place) else place)

    @cached_property
    def _aside(self) -> Path:
        folder = Path(tempfile.mkdtemp(prefix=f"replaced-{datetime.now(UTC):%Y%m%dT%H%M%SZ}-", dir=self._data_dir))
        create_private_directory(folder / CLAIMS_DIRECTORY)
        give_to_owner([folder, folder / CLAIMS_DIRECTORY], self._owner)
        self.notes.append(f"the files that were there before are in {folder}; delete them when you no longer need them")
        return folder / CLAIMS_DIRECTORY


def _try_exchange(first: Path, second: Path) -> bool:
    """False if the file system cannot exchange two names, as NFS cannot."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(AT_FDCWD, bytes(first), AT_FDCWD, bytes(second), RENAME_EXCHANGE) == 0:
        return True
    if (number := ctypes.get_errno()) != errno.EINVAL:
        raise OSError(number, os.strerror(number), str(second))
    return False
