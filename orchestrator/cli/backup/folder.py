"""The interface of a place that keeps archives."""

from contextlib import AbstractContextManager
from pathlib import Path
from typing import IO, NamedTuple, Protocol


class StoredArchive(NamedTuple):
    modified: float
    name: str
    size: int


class Folder(Protocol):
    """A directory or a prefix in a bucket. Methods raise ``BackupError`` or ``OSError``."""

    def format_location(self, name: str) -> str: ...

    def list_files(self) -> list[StoredArchive]: ...

    def open_reader(self, name: str, scratch: Path) -> AbstractContextManager[IO[bytes]]:
        """Open a seekable file with the archive. A temporary copy, if one is needed, is in ``scratch``."""

    def open_writer(self, name: str, data_dir: Path) -> AbstractContextManager[IO[bytes]]:
        """Open a file for a backup of ``data_dir``. The archive appears only when the block ends without an error."""

    def delete_file(self, name: str) -> None: ...
