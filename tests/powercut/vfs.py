"""A virtual file system for SQLite. It uses the files of the operating system and reports every write and sync to the
``SimulatedDisk``."""

import sqlite3
from collections.abc import Iterable
from typing import Any

import apsw

from tests.powercut.disk import PowerCut, SimulatedDisk

NAME = "powercut"


class PowerCutVfs(apsw.VFS):
    """The virtual file system. There is one for the whole process; ``disk`` is the disk of the current run."""

    def __init__(self, disk: SimulatedDisk) -> None:
        self.disk = disk
        super().__init__(NAME, "unix")

    def xOpen(self, name: Any, flags: Any) -> Any:
        if name is None:  # a temporary file, which is not needed after a cut
            return apsw.VFSFile("unix", name, flags)
        return _RecordedFile(self.disk, name, flags)

    def xDelete(self, filename: str, syncdir: bool) -> None:
        _record_operation(self.disk.delete, filename, syncdir)
        super().xDelete(filename, syncdir)


class _RecordedFile(apsw.VFSFile):
    def __init__(self, disk: SimulatedDisk, name: Any, flags: Any) -> None:
        self._disk = disk
        self._path = name.filename() if isinstance(name, apsw.URIFilename) else str(name)
        super().__init__("unix", name, flags)
        disk.opened(self._path)

    def xWrite(self, data: bytes, offset: int) -> None:
        _record_operation(self._disk.write, self._path, offset, data)
        super().xWrite(data, offset)

    def xTruncate(self, newsize: int) -> None:
        _record_operation(self._disk.truncate, self._path, newsize)
        super().xTruncate(newsize)

    def xSync(self, flags: int) -> None:
        # The real file need not be synced, because the power cut is only simulated.
        _record_operation(self._disk.sync, self._path)


def _record_operation(operation: Any, *arguments: Any) -> None:
    try:
        operation(*arguments)
    except PowerCut:
        raise apsw.IOError("the power is gone") from None


class Connection:
    """The part of aiosqlite's interface that the log uses, without a thread."""

    def __init__(self, path: str) -> None:
        self._connection = apsw.Connection(path, vfs=NAME)

    async def execute_fetchall(self, sql: str, parameters: Iterable[Any] | None = None) -> Iterable[Any]:
        try:
            return self._connection.execute(sql, tuple(parameters or ())).fetchall()
        except apsw.CorruptError as error:
            raise sqlite3.DatabaseError(f"database disk image is malformed: {error}") from None
        except apsw.NotADBError as error:
            raise sqlite3.DatabaseError(f"file is not a database: {error}") from None
        except apsw.Error as error:
            raise sqlite3.OperationalError(str(error)) from None

    async def close(self) -> None:
        try:
            self._connection.close()
        except apsw.Error:
            self._connection.close(True)


async def connect(path: str) -> Connection:
    return Connection(path)
