"""Regular expressions in RE2's syntax.

RE2 needs a time that is linear to the text, while a short pattern could keep Python's own engine busy for hours.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.declaring import function, method

MAX_COMPILED = 1024
_REASONS = {
    "missing )": "missing closing )",
    "missing ]": "missing closing ]",
    "no argument for repetition operator": "missing argument to repetition operator",
    "bad repetition operator": "invalid nested repetition operator",
    "invalid perl operator": "invalid or unsupported Perl syntax",
    "invalid named capture group": "invalid named capture",
    "invalid repetition size": "invalid repeat count",
}
"""Error messages of RE2, each with the message of Go's ``regexp`` package for the same error."""

_ANY_BYTE = re.compile(r"(?<!\\)(\\\\)*\\C")
"""An escape sequence that RE2 knows, but not Go."""


@lru_cache(MAX_COMPILED)
def compiled(pattern: str) -> Any:
    """Raises EvaluationError."""
    if _ANY_BYTE.search(pattern):
        raise EvaluationError("error parsing regexp: invalid escape sequence: `\\C`")
    try:
        import re2
    except ImportError:  # RE2 has no wheels for this platform
        return _python(pattern)
    options = re2.Options()
    options.log_errors = False
    try:
        return re2.compile(pattern, options=options)
    except re2.error as error:
        said = error.args[0] if error.args else ""
        text = said.decode(errors="replace") if isinstance(said, bytes) else str(said)
        reason, _, piece = text.partition(": ")
        raise EvaluationError(f"error parsing regexp: {_REASONS.get(reason, reason)}: `{piece}`") from error


@lru_cache(MAX_COMPILED)
def matcher(pattern: str) -> Callable[[str], bool]:
    """Tells whether a text has a match. Raises EvaluationError."""
    search = compiled(pattern).search
    try:
        import re2
    except ImportError:
        return lambda text: search(text) is not None
    options = re2.Options()
    options.log_errors = False
    # An ``re2.Set`` does not compute match positions, which take most of the time of ``search``.
    alone = re2.Set.SearchSet(options)
    alone.Add(pattern)
    alone.Compile()
    find = alone.Match
    return lambda text: find(text) is not None or search(text) is not None  # ``re2.Set`` can run out of memory


def _python(pattern: str) -> Any:
    try:
        return re.compile(pattern.replace(r"\z", r"\Z"))
    except re.error as error:
        raise EvaluationError(f"error parsing regexp: {error.msg}: `{pattern}`") from error


def matches(text: str, pattern: str) -> bool:
    return matcher(pattern)(text)


def find(text: str, pattern: str) -> str:
    found = compiled(pattern).search(text)
    return found[0] if found else ""


def find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    found: list[str] = []
    if limit:
        for each in compiled(pattern).finditer(text):
            found.append(each[0])
            if len(found) == limit:
                break
    return found


PATTERNS = (
    function("matches", "matches", "string string -> bool", matches),
    method("matches", "matches_string", "string string -> bool", matches),
    method("find", "string_find_string", "string string -> string", find),
    method("findAll", "string_find_all_string", "string string -> list(string)", find_all),
    method("findAll", "string_find_all_string_int", "string string int -> list(string)", find_all),
)
