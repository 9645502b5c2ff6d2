"""Helpers for tests with real processes."""

import signal
from contextlib import suppress
from pathlib import Path

from tests.support.polling import block_until


def block_until_deleted(path):
    path.touch()
    block_until(lambda: not path.exists(), timeout_seconds=600.0)


def is_running(pid):
    """False as soon as the process is killed, although a busy machine may take some time to remove it."""
    with suppress(FileNotFoundError, ProcessLookupError):
        status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
        return status["State"].split()[0] != "Z" and not int(status["ShdPnd"], 16) & 1 << (signal.SIGKILL - 1)
    return False
