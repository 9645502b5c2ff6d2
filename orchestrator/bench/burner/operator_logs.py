"""Reads the end of an operator's log, and keeps the log beyond the run."""

import os
import shutil
import tempfile
from pathlib import Path

from orchestrator.bench.burner.results import OperatorLog

TAIL_LINES = 30
TAIL_BYTES = 16 * 1024


def read_last_lines(log: Path) -> list[str]:
    with log.open("rb") as file:
        file.seek(max(file.seek(0, os.SEEK_END) - TAIL_BYTES, 0))
        lines = file.read(TAIL_BYTES).rstrip().splitlines()
    return [line.decode(errors="replace") for line in lines[-TAIL_LINES:]]


def keep_log(operator: str, log: Path, last_lines: list[str]) -> OperatorLog:
    """Move a log to a temporary file that only its owner can read."""
    descriptor, path = tempfile.mkstemp(prefix="podium-operator-", suffix=".log")
    os.close(descriptor)
    log.chmod(0o600)
    shutil.move(log, path)
    return OperatorLog(operator, path, last_lines)
