"""Compile errors of an expression with their positions, formatted as by Kubernetes."""

from typing import NamedTuple

MAX_REPORTED = 100
NO_POSITION = -1
"""The position of errors that concern the whole expression."""


class Diagnostic(NamedTuple):
    at: int
    message: str


def format_diagnostics(text: str, diagnostics: list[Diagnostic]) -> str:
    """Formats each error with its line of the expression, and a caret below its position."""
    lines = [
        _format_diagnostic(text, diagnostic)
        for diagnostic in sorted(diagnostics, key=lambda diagnostic: diagnostic.at)[:MAX_REPORTED]
    ]
    if len(diagnostics) > MAX_REPORTED:
        lines.append(f"{len(diagnostics) - MAX_REPORTED} more errors were truncated")
    return "\n".join(lines)


def _format_diagnostic(text: str, diagnostic: Diagnostic) -> str:
    if diagnostic.at == NO_POSITION:
        return f"ERROR: <input>:-1:0: {diagnostic.message}"
    if not text:
        return f"ERROR: <input>:1:0: {diagnostic.message}"
    before = text[: diagnostic.at]
    start = before.rfind("\n") + 1
    line = text[start:].partition("\n")[0].replace("\t", " ")
    column = diagnostic.at - start
    padding = "".join("．" if ord(character) > 127 else "." for character in line[:column])
    caret = "＾" if line[column : column + 1] > "\x7f" else "^"
    location = f"{before.count(chr(10)) + 1}:{column + 1}"
    return f"ERROR: <input>:{location}: {diagnostic.message}\n | {line}\n | {padding}{caret}"
