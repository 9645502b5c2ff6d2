"""Transcript tests: text files of commands (``> ...``), each followed by its expected output."""

import sys
from collections.abc import Callable, Iterable
from pathlib import Path

Run = Callable[[str], Iterable[str]]
"""Runs one command and returns the lines of its output. It keeps the state between commands."""


def rerun_transcript(text: str, run: Run) -> str:
    """Run all commands, and return the transcript with the new outputs. Comments (``#``) and blank lines stay."""
    lines: list[str] = []
    for line in text.splitlines():
        if line.startswith("> "):
            lines.append(line)
            lines += [f"  {output}" for output in run(line[2:])]
        elif line.startswith("#") or not line.strip():
            lines.append(line)
    return "\n".join(lines) + "\n"


def review_transcripts(folder: Path, rerun: Callable[[str], str]) -> None:
    """Compare each transcript with the result of ``rerun``. Print the files that differ, or update them with
    ``--write``."""
    for path in sorted(folder.glob("*.txt")):
        new_text = rerun(path.read_text())
        if "--write" in sys.argv:
            path.write_text(new_text)
        elif new_text != path.read_text():
            print(f"{path} differs: run with --write and review")
