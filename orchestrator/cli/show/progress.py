"""A spinner on the terminal for operations longer than a second."""

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from orchestrator.terminal.escaping import escape_line, unwrap_stream, wrap_standard_streams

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
                self._spinner.update(text=_build_plain_text(text))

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
            self._spinner = Spinner("dots", _build_plain_text(self._text))
            # Rich prints redirected output above the spinner; output to a pipe must not be redirected.
            self._live = Live(
                self._spinner,
                console=Console(file=unwrap_stream(sys.stderr)),
                transient=True,
                refresh_per_second=REFRESHES_PER_SECOND,
                redirect_stdout=sys.stdout.isatty(),
                redirect_stderr=True,
            )
            self._live.start()
            wrap_standard_streams()  # Rich has replaced the streams with its own, and puts the old ones back later.


def _build_plain_text(text: str) -> Any:
    from rich.text import Text

    return Text(escape_line(text))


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
