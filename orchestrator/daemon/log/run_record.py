"""Logs each start and stop of a daemon, and remembers for the next start how the daemon has ended."""

import json
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from orchestrator.daemon import datadir
from orchestrator.daemon.log.setup import append_log_line, write_pending_summaries
from orchestrator.daemon.restarts import RunControl
from orchestrator.daemon.runtime_choice import RUNTIME_FILE
from orchestrator.private_files import open_private_file
from orchestrator.version import __version__

CLEAN, CRASH, FAILURE = "clean", "crash", "failure"
"""How a daemon has ended: on request; without any notice, as after SIGKILL or a power cut; or with an error."""
UNKNOWN = "unknown"
RECORD_BYTES = 128
"""The record has a fixed size and is overwritten in place, which also works on a full disk."""


class LastRun(NamedTuple):
    version: str
    end: str


@contextmanager
def record_run(data_dir: Path, control: RunControl) -> Iterator[None]:
    """Log the start now and the stop at the end of the block, unless another daemon already uses the directory."""
    if datadir.read_process_id(data_dir) not in (None, os.getpid()):
        yield
        return
    previous, started_at, end = read_last_run(data_dir), time.monotonic(), FAILURE
    fields = {"previous_version": previous.version, "previous_end": previous.end} if previous else {}
    is_unclean = previous is not None and previous.end != CLEAN
    append_log_line(data_dir, "daemon started", warning=is_unclean, version=__version__, pid=os.getpid(), **fields)
    _save_end(data_dir, CRASH)
    try:
        yield
        end = CLEAN
    finally:
        write_pending_summaries()
        fields = {"end": end, "uptime_seconds": f"{time.monotonic() - started_at:.0f}"}
        if control.stop_signal:
            fields["signal"] = signal.Signals(control.stop_signal).name
        append_log_line(data_dir, "daemon stopped", warning=end != CLEAN, **fields)
        _save_end(data_dir, end)


def read_last_run(data_dir: Path) -> LastRun | None:
    """None if no daemon has run in ``data_dir``. Call it before this daemon writes its records."""
    with suppress(OSError, ValueError, TypeError, KeyError):  # Only a crash of any release leaves this file behind.
        return LastRun(json.loads(datadir.record_path(data_dir).read_bytes())["version"], CRASH)
    try:
        return LastRun(*json.loads((data_dir / datadir.LAST_RUN_FILE).read_bytes()))
    except FileNotFoundError:  # Earlier releases do not write the file.
        return LastRun(UNKNOWN, CLEAN) if os.path.exists(data_dir / RUNTIME_FILE) else None
    except OSError, ValueError, TypeError:
        return LastRun(UNKNOWN, UNKNOWN)


def _save_end(data_dir: Path, end: str) -> None:
    path = data_dir / datadir.LAST_RUN_FILE
    with suppress(OSError), open(open_private_file(path, os.O_WRONLY | os.O_CREAT), "wb") as file:
        file.write(json.dumps(LastRun(__version__, end)).encode().ljust(RECORD_BYTES))
