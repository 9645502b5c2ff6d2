"""A spinner on the terminal for operations longer than a second."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

QUIET_SECONDS = 1.0
"""The delay before the spinner appears."""
REFRESHES_PER_SECOND = 10


class ProgressSpinner:
    """A spinner with one line of text on standard error; ``set_text`` replaces the text."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._spinner: Any = None
        self._live: Any = None
        self._ended = False
        self._lock = threading.Lock()
        self._timer = threading.Timer(QUIET_SECONDS, self._start_spinner)
        self._timer.daemon = True

    def set_text(self, text: str) -> None:
        with self._lock:
            self._text = text
            if self._spinner is not None:
                self._spinner.update(text=text)

    def begin(self) -> None:
        if sys.stderr.isatty():
            self._timer.start()

    def end(self) -> None:
        self._timer.cancel()
        with self._lock:
            self._ended = True
            if self._live is not None:
                self._live.stop()

    def _start_spinner(self) -> None:
        from rich.console import Console
        from rich.live import Live
        from rich.spinner import Spinner

        with self._lock:
            if self._ended:
                return
            self._spinner = Spinner("dots", self._text)
            # Rich prints redirected output above the spinner; output to a pipe must not be redirected.
            self._live = Live(
                self._spinner,
                console=Console(stderr=True),
                transient=True,
                refresh_per_second=REFRESHES_PER_SECOND,
                redirect_stdout=sys.stdout.isatty(),
                redirect_stderr=True,
            )
            self._live.start()


@contextmanager
def show_progress(text: str) -> Iterator[ProgressSpinner]:
    """Show a spinner while the block runs: ``with show_progress("waiting for deployment/web") as spinner: ...
    spinner.set_text("2 of 3 ready")``."""
    spinner = ProgressSpinner(text)
    spinner.begin()
    try:
        yield spinner
    finally:
        spinner.end()
