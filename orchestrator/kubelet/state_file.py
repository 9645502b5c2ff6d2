"""Keeps a small record of a node in a file, across restarts of the daemon. Blocking."""

from __future__ import annotations

from pathlib import Path
from typing import TypeVar

import msgspec

from orchestrator.private_files import write_private_file

T = TypeVar("T", bound=msgspec.Struct)


def save_state(record: msgspec.Struct, file: Path) -> None:
    """Replace the file as a whole, so that a crash or a power cut leaves the old or the new record."""
    write_private_file(file, msgspec.json.encode(record))


def load_state(kind: type[T], file: Path) -> T:
    """The record in a file; one without entries if there is none."""
    return msgspec.json.decode(file.read_bytes(), type=kind) if file.exists() else kind()
