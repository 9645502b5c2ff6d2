"""Shows control characters as text, so that the content of an object cannot control the user's terminal.

The CLI escapes all text that a command writes to ``sys.stdout`` and ``sys.stderr``. The commands that pass a program's
bytes through, such as ``logs``, write to the ``buffer`` of these streams.
"""

import io
import re
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, TextIO, cast

CONTROL_CHARACTERS = (*range(0x20), *range(0x7F, 0xA0))
LINE_ESCAPES = {code: f"\\u{code:04x}" for code in CONTROL_CHARACTERS} | {27: "^[", 13: "\\r", 10: "\\n", 9: "\\t"}
"""ESC and CR look as in kubectl. The others have the form of JSON, so that ``-o json`` keeps its meaning."""
TEXT_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
"""``str.translate`` takes twenty times as long as this search for a text that is not all ASCII."""
_replaced_streams: deque[TextIO] = deque(maxlen=64)
"""Keeps the streams alive. Python can crash if ``sys.stdout`` is freed while a thread prints (CPython issue 130163)."""


def escape_text(text: str) -> str:
    """Escape all control characters except line feeds and tabs."""
    return TEXT_CONTROLS.sub(lambda match: LINE_ESCAPES[ord(match[0])], text)


def escape_line(text: str) -> str:
    """Escape all control characters, for text that must stay in one line, such as the cell of a table."""
    return text if text.isprintable() else text.translate(LINE_ESCAPES)


class EscapingStream:
    """A text stream that escapes what it passes on to ``unescaped``."""

    def __init__(self, unescaped: TextIO) -> None:
        self.unescaped = unescaped

    def write(self, text: str) -> int:
        self.unescaped.write(escape_text(text))
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.unescaped.writelines(map(escape_text, lines))

    def __getattr__(self, name: str) -> Any:
        return getattr(self.unescaped, name)


def wrap_standard_streams() -> None:
    """Make standard output and standard error escape their text, unless they do so already or are closed."""
    for name in ("stdout", "stderr"):
        stream = getattr(sys, name)
        if stream is not None and not isinstance(stream, EscapingStream):
            if isinstance(stream, io.TextIOWrapper):  # Like kubectl, whatever the locale is. A path keeps its bytes.
                stream.reconfigure(
                    encoding="utf-8", errors="surrogateescape" if stream.errors == "strict" else stream.errors
                )
            setattr(sys, name, EscapingStream(stream))


def unwrap_stream(stream: TextIO) -> TextIO:
    """The stream for Podium's own terminal codes."""
    return cast("TextIO", getattr(stream, "unescaped", stream))


@contextmanager
def restore_standard_streams() -> Iterator[None]:
    """Undo ``wrap_standard_streams`` at the end of the block."""
    try:
        yield
    finally:
        _replaced_streams.extend((sys.stdout, sys.stderr))
        sys.stdout, sys.stderr = unwrap_stream(sys.stdout), unwrap_stream(sys.stderr)
