"""The file by which ``podium down --shutdown`` tells a daemon that its machine shuts down. A signal cannot say so."""

from __future__ import annotations

import os
from pathlib import Path

NAME = "shutdown"


def give(data_dir: Path, pid: int) -> None:
    (data_dir / NAME).write_text(str(pid))


def take(data_dir: Path) -> bool:
    """Delete the shutdown file, and return whether it was meant for this process and not for an earlier daemon."""
    try:
        found = (data_dir / NAME).read_text()
        (data_dir / NAME).unlink()
    except OSError:
        return False
    return found == str(os.getpid())
