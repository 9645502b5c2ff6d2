"""The file by which ``podium down --shutdown`` tells a daemon that its machine shuts down. A signal cannot say so."""

import os
from pathlib import Path

FILE_NAME = "shutdown"


def request_shutdown(data_dir: Path, pid: int) -> None:
    (data_dir / FILE_NAME).write_text(str(pid))


def withdraw_shutdown_request(data_dir: Path) -> None:
    (data_dir / FILE_NAME).unlink(missing_ok=True)


def consume_shutdown_request(data_dir: Path) -> bool:
    """Delete the shutdown file, and return whether it was meant for this process and not for an earlier daemon."""
    try:
        pid_text = (data_dir / FILE_NAME).read_text()
        (data_dir / FILE_NAME).unlink()
    except OSError:
        return False
    return pid_text == str(os.getpid())
