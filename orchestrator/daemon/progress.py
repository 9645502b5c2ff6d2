"""Progress lines and durations, as the daemon and the commands print them."""

import time

LINE_SECONDS = 2.0
"""The least time between two lines on the progress of a command."""


class ProgressPrinter:
    """Prints the progress of a slow command: a line every ``LINE_SECONDS`` if it has changed, none for a fast one."""

    def __init__(self, hint: str) -> None:
        """Create a printer. ``hint`` tells the user how to speed up the command, and is added to the first progress
        line."""
        self._hint = hint and f" · {hint}"
        self._text = ""
        self._next_line_at = time.monotonic() + LINE_SECONDS

    def report(self, text: str) -> None:
        now = time.monotonic()
        if text not in ("", self._text) and now >= self._next_line_at:
            print(f"{text}{self._hint}", flush=True)
            self._text, self._hint, self._next_line_at = text, "", now + LINE_SECONDS


def format_duration(seconds: float) -> str:
    """Format a duration: ``0.4 s``, ``52 s``, ``4 min 8 s``, ``3 h 12 min``, ``41 d``."""
    if seconds < 10:
        return f"{seconds:.1f} s"
    whole = int(seconds)
    if whole < 60:
        return f"{whole} s"
    if whole < 3600:
        return f"{whole // 60} min {whole % 60} s"
    if whole < 48 * 3600:
        return f"{whole // 3600} h {whole % 3600 // 60} min"
    return f"{whole // 86400} d"
