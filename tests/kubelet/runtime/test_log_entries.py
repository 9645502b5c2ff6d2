"""Logs as the Docker engine sends them."""

import pytest

from orchestrator.kubelet.runtime.docker.logs.entries import (
    ENTRY_BYTES,
    MAX_TEXT_BYTES,
    REPLACEMENT,
    LineJoiner,
    LogEntry,
    LogEntryParser,
    count_tail_entries,
    format_cri_lines,
)
from tests.kubelet.runtime.builders import frame

TIME = b"2026-01-02T03:04:05.000000006Z"


@pytest.mark.parametrize("size", [1, 7, 10_000])
def test_frames_are_entries_however_they_arrive(size: int) -> None:
    data = frame(TIME + b" one\n") + frame(TIME + b" two\n", 2)
    entries = LogEntryParser(tty=False, timestamps=True)
    parsed = [entry for offset in range(0, len(data), size) for entry in entries.feed(data[offset : offset + size])]
    assert parsed == [LogEntry(1, TIME, b"one\n"), LogEntry(2, TIME, b"two\n")]


@pytest.mark.parametrize("size", [1, 1000, 100_000])
def test_the_output_of_a_terminal_is_split_where_the_engine_split_it(size: int) -> None:
    part, rest = b"x" * ENTRY_BYTES, b"y z\r\n"
    data = b"".join(TIME + b" " + text for text in (part, rest, b"$ "))
    entries = LogEntryParser(tty=True, timestamps=True)
    parsed = [entry for offset in range(0, len(data), size) for entry in entries.feed(data[offset : offset + size])]
    assert [*parsed, *entries.flush()] == [LogEntry(1, TIME, text) for text in (part, rest, b"$ ")]


def test_a_line_of_several_entries_has_one_timestamp() -> None:
    lines = LineJoiner()
    entries = (
        LogEntry(1, TIME, b"a"),
        LogEntry(2, TIME, b"err\n"),
        LogEntry(1, TIME, b"b\n"),
        LogEntry(1, TIME, b"c\n"),
    )
    formatted = [lines.format_entry(entry) for entry in entries]
    assert formatted == [TIME + b" a", TIME + b" err\n", b"b\n", TIME + b" c\n"]


def test_the_entries_of_the_last_lines_are_counted() -> None:
    entries = [LogEntry(1, b"", text) for text in (b"a\n", b"b", b"b\n", b"c\n")]
    assert [count_tail_entries(entries, lines) for lines in (1, 2, 3, 4)] == [1, 3, 5, 5]


def test_an_entry_of_a_terminal_may_grow_by_replacement_characters():
    part = b"x" * (ENTRY_BYTES - 1) + REPLACEMENT
    entries = LogEntryParser(tty=True, timestamps=True)
    assert entries.feed((TIME + b" " + part) * 2) == [LogEntry(1, TIME, part)]
    assert entries.flush_full_entry() == [LogEntry(1, TIME, part)]


def test_a_line_that_the_engine_has_joined_is_copied_in_parts():
    part = b"x" * MAX_TEXT_BYTES
    lines = format_cri_lines(LogEntry(1, TIME, part + b"y\n"))
    assert lines == [TIME + b" stdout P " + part + b"\n", TIME + b" stdout F y\n"]
