"""Prints results and messages. Stored text cannot control the terminal, or pass for another line."""

import json
import math
import re
import signal
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import msgspec

PROGRESS_SECONDS = 2.0
MAX_NAMED = 10
_UNUSUAL = re.compile(r"[^\n -~]+")


def escape(text: str) -> str:
    """Write each character that is not printable as JSON does."""
    if text.isprintable():
        return text
    return "".join(character if character.isprintable() else _escape_character(character) for character in text)


def _escape_character(character: str) -> str:
    return "\\u007f" if character == "\x7f" else json.dumps(character)[1:-1]


def print_line(text: str) -> None:
    sys.stdout.buffer.write(f"{escape(text)}\n".encode())


def print_json(value: Any, *, indent: bool = False) -> None:
    data = msgspec.json.encode(value)
    if indent:
        data = msgspec.json.format(data)
    if not data.isascii() or b"\x7f" in data:
        data = _UNUSUAL.sub(lambda match: escape(match[0]), data.decode()).encode()
    sys.stdout.buffer.write(data + b"\n")


def report(text: str) -> None:
    print(escape(text), file=sys.stderr, flush=True)


def count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def join_some(items: Sequence[str]) -> str:
    rest = f" and {len(items) - MAX_NAMED} more" if len(items) > MAX_NAMED else ""
    return ", ".join(items[:MAX_NAMED]) + rest


@contextmanager
def allow_interruption() -> Iterator[None]:
    """Let Ctrl-C end a blocking read. The handler of ``asyncio.run`` takes effect only at the next ``await``."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)


class Progress:
    """Reports the first step of a long task, and then one every few seconds."""

    def __init__(self) -> None:
        self._reported_at = -math.inf

    def update(self, text: str) -> None:
        if time.monotonic() >= self._reported_at + PROGRESS_SECONDS:
            self._reported_at = time.monotonic()
            report(text)
