"""Functions for strings."""

import string

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.formatting import format_string, quote_string
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.values import count_string_steps

_LOWER = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)
_UPPER = str.maketrans(string.ascii_lowercase, string.ascii_uppercase)
_SPACE = "\t\n\v\f\r \x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
"""What Unicode calls white space; ``str.strip`` also removes some control characters."""


def _build_out_of_range_error(index: int) -> EvaluationError:
    return EvaluationError(f"index out of range: {index}")


def _char_at(text: str, index: int) -> str:
    if not 0 <= index <= len(text):
        raise _build_out_of_range_error(index)
    return text[index : index + 1]


def _index_of(text: str, part: str, start: int = 0) -> int:
    if start < 0:
        raise _build_out_of_range_error(start)
    return text.find(part, start) if part else min(start, len(text))


def _last_index_of(text: str, part: str, end: int | None = None) -> int:
    if end is None:
        return text.rfind(part)
    if end < 0:
        raise _build_out_of_range_error(end)
    if not part:
        return min(end, len(text))
    return -1 if end >= len(text) else text.rfind(part, 0, end + len(part))


def _join_strings(items: list[str], separator: str = "") -> str:
    count_string_steps(sum(map(len, items)) + len(separator) * len(items))
    return separator.join(items)


def _replace_substring(text: str, old: str, new: str, count: int = -1) -> str:
    if len(new) > len(old):
        occurrences = text.count(old)
        count_string_steps(len(text) + (occurrences if count < 0 else min(occurrences, count)) * (len(new) - len(old)))
    return text.replace(old, new, max(count, -1))


def _split_string(text: str, separator: str, count: int = -1) -> list[str]:
    if not count:
        return []
    if separator:
        return text.split(separator, count - 1 if count > 0 else -1)
    return list(text) if count < 0 or count >= len(text) else [*text[: count - 1], text[count - 1 :]]


def _slice_string(text: str, start: int, end: int | None = None) -> str:
    if end is None:
        end = len(text)
    elif start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    for index in (start, end):
        if not 0 <= index <= len(text):
            raise _build_out_of_range_error(index)
    return text[start:end]


STRINGS = (
    declare_method("contains", "contains_string", "string string -> bool", str.__contains__),
    declare_method("startsWith", "starts_with_string", "string string -> bool", str.startswith),
    declare_method("endsWith", "ends_with_string", "string string -> bool", str.endswith),
    declare_method("charAt", "string_char_at_int", "string int -> string", _char_at),
    declare_method("indexOf", "string_index_of_string", "string string -> int", _index_of),
    declare_method("indexOf", "string_index_of_string_int", "string string int -> int", _index_of),
    declare_method("lastIndexOf", "string_last_index_of_string", "string string -> int", _last_index_of),
    declare_method("lastIndexOf", "string_last_index_of_string_int", "string string int -> int", _last_index_of),
    declare_method("lowerAscii", "string_lower_ascii", "string -> string", lambda text: text.translate(_LOWER)),
    declare_method("upperAscii", "string_upper_ascii", "string -> string", lambda text: text.translate(_UPPER)),
    declare_method("trim", "string_trim", "string -> string", lambda text: text.strip(_SPACE)),
    declare_method("replace", "string_replace_string_string", "string string string -> string", _replace_substring),
    declare_method(
        "replace", "string_replace_string_string_int", "string string string int -> string", _replace_substring
    ),
    declare_method("split", "string_split_string", "string string -> list(string)", _split_string),
    declare_method("split", "string_split_string_int", "string string int -> list(string)", _split_string),
    declare_method("substring", "string_substring_int", "string int -> string", _slice_string),
    declare_method("substring", "string_substring_int_int", "string int int -> string", _slice_string),
    declare_method("join", "list_join", "list(string) -> string", _join_strings),
    declare_method("join", "list_join_string", "list(string) string -> string", _join_strings),
    declare_method("format", "string_format", "string list(dyn) -> string", format_string),
    declare_function("strings.quote", "strings_quote", "string -> string", quote_string),
)
