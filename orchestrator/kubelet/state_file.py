"""Keeps a small record of a node in a file, across restarts of the daemon. Blocking."""

from pathlib import Path

import msgspec

from orchestrator.health import BackgroundWork
from orchestrator.private_files import write_private_file

STATE_WRITING = BackgroundWork(
    "node-records",
    "a node cannot save a record that it needs after a restart",
    "check the space and the permissions of the data directory",
    min_failures=1,
    min_seconds=0,
    expiry_seconds=3600,
)


def save_state(record: msgspec.Struct, file: Path) -> None:
    """Replace the file as a whole, so that a crash or a power cut leaves the old or the new record."""
    write_private_file(file, msgspec.json.encode(record))


def load_state[T: msgspec.Struct](kind: type[T], file: Path) -> T:
    """The record in a file; one without entries if there is none."""
    return msgspec.json.decode(file.read_bytes(), type=kind) if file.exists() else kind()
