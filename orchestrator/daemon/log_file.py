"""The file ``daemon.log`` and its rotation. A daemon and its worker processes append to the same file."""

import os
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

from orchestrator.private_files import open_private_file

LOG_FILES = ("daemon.log", "daemon.log.1", "daemon.log.2")
"""The current file and the rotated files, from the newest to the oldest."""
MAX_FILE_BYTES = 10 << 20
"""The size at which the current file is rotated."""


class DaemonLogFile:
    """Appends to the log in ``data_dir``.

    Those of the descriptors ``streams`` that were redirected to the log, such as standard error, follow each rotation.
    """

    def __init__(self, data_dir: Path, streams: Sequence[int] = (), max_bytes: int = MAX_FILE_BYTES) -> None:
        self._paths = [data_dir / name for name in LOG_FILES]
        self._max_bytes = max_bytes
        self.redirected_streams = [stream for stream in streams if is_open_at(stream, self._paths[0])]

    def append(self, data: bytes) -> None:
        """Append ``data``, after a rotation if the file is too large. Raises ``OSError``."""
        descriptor = self._open_current_file()
        try:
            if os.fstat(descriptor).st_size >= self._max_bytes:
                self._rotate_files(descriptor)
                rotated_descriptor, descriptor = descriptor, self._open_current_file()
                os.close(rotated_descriptor)
            for stream in self.redirected_streams:
                os.dup2(descriptor, stream)
            write_all(descriptor, data)
        finally:
            os.close(descriptor)

    def _open_current_file(self) -> int:
        return open_private_file(self._paths[0], os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    def _rotate_files(self, descriptor: int) -> None:
        import fcntl

        fcntl.flock(descriptor, fcntl.LOCK_EX)
        try:
            if is_open_at(descriptor, self._paths[0]):  # Otherwise another process has just rotated the files.
                for older, newer in pairwise(reversed(self._paths)):
                    if newer.exists():
                        newer.replace(older)
        finally:
            fcntl.flock(descriptor, fcntl.LOCK_UN)


def is_open_at(descriptor: int, path: Path) -> bool:
    """Whether ``descriptor`` refers to the file that is at ``path`` now."""
    try:
        return os.path.samestat(os.fstat(descriptor), path.stat())
    except OSError:
        return False


def write_all(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]
