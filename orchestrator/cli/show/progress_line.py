"""The progress of a benchmark or a simulation, which a log shows as well."""

import shutil
import sys
import time

from orchestrator.terminal.escaping import escape_line, unwrap_stream

LOG_SECONDS = 5.0
"""The interval between two lines of progress in a log."""


class ProgressLine:
    """Shows progress on standard error: one changing line on a terminal, and a line every few seconds elsewhere."""

    def __init__(self, *, quiet_seconds: float = 0.0) -> None:
        """A log gets no line during the first ``quiet_seconds``."""
        self._log_at = time.monotonic() + quiet_seconds

    def show(self, text: str) -> None:
        if sys.stderr.isatty():
            line = escape_line(text)[: shutil.get_terminal_size().columns - 1]
            print(f"\r\x1b[K{line}", end="", file=unwrap_stream(sys.stderr), flush=True)
        elif text and time.monotonic() >= self._log_at:
            self._log_at = time.monotonic() + LOG_SECONDS
            print(text, file=sys.stderr, flush=True)
