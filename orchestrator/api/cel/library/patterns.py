"""Regular expressions in RE2's syntax.

RE2 needs a time that is linear to the text, while a short pattern could keep Python's own engine busy for hours.
"""

import re
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.apimachinery.bounded_cache import bounded_cache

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


@bounded_cache(MAX_COMPILED)
def compile_regex(pattern: str) -> Any:
    """Compiles a regular expression, with a cache. Raises EvaluationError."""
    if _ANY_BYTE.search(pattern):
        raise EvaluationError("error parsing regexp: invalid escape sequence: `\\C`")
    import re2  # Most commands and clusters need no pattern.

    options = re2.Options()
    options.log_errors = False
    try:
        return re2.compile(pattern, options=options)
    except re2.error as error:
        detail = error.args[0] if error.args else ""
        text = detail.decode(errors="replace") if isinstance(detail, bytes) else str(detail)
        reason, _, fragment = text.partition(": ")
        raise EvaluationError(f"error parsing regexp: {_REASONS.get(reason, reason)}: `{fragment}`") from error


@bounded_cache(MAX_COMPILED)
def make_regex_matcher(pattern: str) -> Callable[[str], bool]:
    """Returns a function that tells whether a text has a match. Raises EvaluationError."""
    import re2

    search = compile_regex(pattern).search
    options = re2.Options()
    options.log_errors = False
    # An ``re2.Set`` does not compute match positions, which take most of the time of ``search``.
    pattern_set = re2.Set.SearchSet(options)
    pattern_set.Add(pattern)
    pattern_set.Compile()
    find = pattern_set.Match
    return lambda text: find(text) is not None or search(text) is not None  # ``re2.Set`` can run out of memory


def matches_regex(text: str, pattern: str) -> bool:
    return make_regex_matcher(pattern)(text)


def find_first_match(text: str, pattern: str) -> str:
    match = compile_regex(pattern).search(text)
    return match[0] if match else ""


def find_all_matches(text: str, pattern: str, limit: int = -1) -> list[str]:
    results: list[str] = []
    if limit:
        for match in compile_regex(pattern).finditer(text):
            results.append(match[0])
            if len(results) == limit:
                break
    return results


PATTERNS = (
    declare_function("matches", "matches", "string string -> bool", matches_regex),
    declare_method("matches", "matches_string", "string string -> bool", matches_regex),
    declare_method("find", "string_find_string", "string string -> string", find_first_match),
    declare_method("findAll", "string_find_all_string", "string string -> list(string)", find_all_matches),
    declare_method("findAll", "string_find_all_string_int", "string string int -> list(string)", find_all_matches),
)
