"""The SQLite file of a log: application id, format, tables, and the settings that make writes durable."""

import sqlite3

from orchestrator.store.errors import ForeignLog, LogCorrupt, LogFailed, LogFull, UnknownFormat
from orchestrator.store.log.batch import BatchDamaged
from orchestrator.store.log.upgrade import Query, upgrade_format

APPLICATION_ID = 0x506F6469
"""``Podi``: SQLite stores this number in the file to identify the application."""
FORMAT = 3
"""The current format. ``upgrade_format`` describes the older ones. 0: a new file."""

TABLES = (
    "CREATE TABLE IF NOT EXISTS batches (id INTEGER PRIMARY KEY, last INTEGER NOT NULL, data BLOB NOT NULL)",
    "CREATE TABLE IF NOT EXISTS chunks (id INTEGER PRIMARY KEY, snapshot INTEGER NOT NULL, number INTEGER NOT NULL,"
    " seal INTEGER NOT NULL, data BLOB NOT NULL)",
    "CREATE INDEX IF NOT EXISTS chunks_by_snapshot ON chunks (snapshot, number)",
    "CREATE TABLE IF NOT EXISTS snapshots (id INTEGER PRIMARY KEY, at INTEGER NOT NULL, term INTEGER NOT NULL,"
    " chunks INTEGER NOT NULL, seal INTEGER NOT NULL DEFAULT 0)",
)


async def prepare_database(path: str, query: Query, *, read_only: bool) -> int:
    """Checks that the file is a log or new, makes writes durable, and upgrades the file to the current format.

    Returns the format that it had. With ``read_only`` the file stays unchanged: the upgrade is not committed, and is
    rolled back when the connection closes.
    """
    application = int((await query("PRAGMA application_id"))[0][0])
    tables = int((await query("SELECT count(*) FROM sqlite_master"))[0][0])
    if application != APPLICATION_ID and (application or tables):
        raise ForeignLog(path, f"an SQLite file of another application, {application:#x}, {tables} tables")
    file_format = int((await query("PRAGMA user_version"))[0][0])
    if file_format > FORMAT:
        raise UnknownFormat(path, file_format, FORMAT)
    # In WAL mode EXTRA is the same as FULL. But the file is created with a rollback journal, whose removal only EXTRA
    # syncs: a power cut could bring that journal back, and SQLite would roll the file back to nothing.
    await _set_pragma(path, query, "synchronous", "EXTRA", "3")
    await _set_pragma(path, query, "journal_mode", "WAL", "wal")
    await query("PRAGMA wal_autocheckpoint = 0")
    # Otherwise each removed row is overwritten with zeros (Debian's default).
    await query("PRAGMA secure_delete = FAST")
    if application != APPLICATION_ID or file_format != FORMAT:
        await _upgrade_schema(path, query, file_format)
        if not read_only:
            await query("COMMIT")
    return file_format


async def _upgrade_schema(path: str, query: Query, file_format: int) -> None:
    """Upgrades in one transaction: after a power cut the file has either the old format or the new one."""
    await query("BEGIN IMMEDIATE")
    await query(f"PRAGMA application_id = {APPLICATION_ID}")
    for table in TABLES:
        await query(table)
    try:
        await upgrade_format(file_format, query)
    except BatchDamaged as error:
        raise LogCorrupt(path, error.where, error.expected, error.actual) from error
    await query(f"PRAGMA user_version = {FORMAT}")


async def _set_pragma(path: str, query: Query, name: str, value: str, expected: str) -> None:
    await query(f"PRAGMA {name} = {value}")
    actual = str((await query(f"PRAGMA {name}"))[0][0])
    if actual != expected:
        raise LogFailed(path, f"PRAGMA {name} = {value}", f"it reads back as {actual}")


DRIVER_ERRORS = (sqlite3.Error, UnicodeDecodeError)
"""The driver's exceptions. SQLite quotes content of a damaged file, which the driver fails to decode as UTF-8."""


def to_log_error(path: str, operation: str, error: Exception) -> ForeignLog | LogCorrupt | LogFailed:
    """Converts an exception of the driver to a ``LogError``."""
    text = error.object.decode(errors="replace") if isinstance(error, UnicodeDecodeError) else str(error)
    if "not a database" in text:
        return ForeignLog(path, "not an SQLite file")
    if "malformed" in text or "corrupt" in text:
        return LogCorrupt(path, operation, "a sound SQLite file", text)
    # The index of the WAL is a mapped file, whose growth fails with an error of its own.
    if getattr(error, "sqlite_errorcode", 0) in (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_SHMSIZE):
        return LogFull(path, operation, "the disk is full")
    return LogFailed(path, operation, text)
