"""Writes lines to an audit log."""

from pathlib import Path

from orchestrator.apiserver.audit.log import AuditLog
from orchestrator.apiserver.audit.settings import LogSettings


class TickingClock:
    def __init__(self) -> None:
        self.now = 1_800_000_000.0

    def __call__(self) -> float:
        self.now += 1.0
        return self.now


def write_lines(folder: Path, *lines: bytes, clock: TickingClock | None = None, **settings: int) -> list[str]:
    """Write ``lines`` to an audit log, and return the names of the files in ``folder``."""
    log = AuditLog(LogSettings(str(folder / "audit.log"), 1, **settings), clock or TickingClock())
    for line in lines:
        log.put(lambda line=line: line)  # type: ignore[misc]
    log.close()
    return sorted(path.name for path in folder.iterdir())
