"""The data directory of a cluster, and the record that a running daemon keeps in it."""

from __future__ import annotations

import json
import os
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from orchestrator.daemon.progress import format_duration


def default_data_dir() -> Path:
    """The default data directory: ``$PODIUM_DATA_DIR`` or ``~/.podium``."""
    return Path(os.environ.get("PODIUM_DATA_DIR") or Path.home() / ".podium")


STOPPING = "stopping"
"""The first value of ``DaemonRecord.stopping``, written when the daemon begins to stop."""


@dataclass(frozen=True, slots=True)
class DaemonRecord:
    """The content of ``daemon.json``, written when the API answers.

    ``start_ticks`` distinguishes the daemon from a later process with the same pid.
    """

    pid: int
    start_ticks: int
    url: str
    nodes: int
    runtime: str
    runtime_note: str
    version: str
    startup_seconds: float
    stopping: str = ""
    """The progress of stopping; empty until the daemon begins to stop."""
    pods_ended: bool = False
    """Whether the daemon is stopping and has finished stopping its pods."""
    settings: dict[str, Any] = field(default_factory=dict)
    """The daemon's configuration as a JSON document; empty for a joined node."""

    def is_alive(self) -> bool:
        return process_start_ticks(self.pid) == self.start_ticks

    def startup_message(self, seconds: float) -> str:
        """The message that is shown to the user when the daemon has started."""
        nodes = f"{self.nodes} node" + ("s" if self.nodes != 1 else "")
        note = f" ({self.runtime_note})" if self.runtime_note else ""
        headline = f"Podium {self.version} is up in {format_duration(seconds)}"
        return f"{headline} · {self.url} · {nodes} · {self.runtime} runtime{note}"


def record_path(data_dir: Path) -> Path:
    return data_dir / "daemon.json"


def write_record(data_dir: Path, record: DaemonRecord) -> None:
    path = record_path(data_dir)
    temp_path = path.with_suffix(".tmp")
    temp_path.write_text(json.dumps(asdict(record)))
    temp_path.replace(path)


def read_record(data_dir: Path) -> DaemonRecord | None:
    """The record of the daemon that runs in ``data_dir``; None if there is none, or only the record of a dead one."""
    try:
        record = DaemonRecord(**json.loads(record_path(data_dir).read_text()))
    except (OSError, ValueError, TypeError):
        return None
    return record if record.is_alive() else None


def process_start_ticks(pid: int) -> int | None:
    """The start time of a process in clock ticks since boot (field 22 of /proc/PID/stat); None if it has ended."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return None
    fields = stat[stat.rindex(b")") + 2 :].split()
    return None if fields[0] == b"Z" else int(fields[19])
