"""Parses and matches field selectors such as ``status.phase!=Failed``."""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from orchestrator.apimachinery.selectors import MAX_CACHED_CHARACTERS, SelectorError, check_selector_size

CACHE_SIZE = 256
"""The maximum number of cached selectors. Few are enough: each kubelet uses its own node's selector only once."""


class FieldTerm:
    """One term of a field selector: ``field = value`` or ``field != value``."""

    __slots__ = ("equal", "field", "value")

    def __init__(self, field: str, value: str, equal: bool) -> None:
        self.field = field
        self.value = value
        self.equal = equal

    def __str__(self) -> str:
        return f"{self.field}{'=' if self.equal else '!='}{escape_field_value(self.value)}"


class FieldSelector:
    """Matches if all terms hold; without terms, matches everything."""

    __slots__ = ("_excluded", "_required", "terms")

    def __init__(self, terms: Sequence[FieldTerm] = ()) -> None:
        self.terms = tuple(terms)
        self._required = {(term.field, term.value) for term in terms if term.equal}
        self._excluded: dict[str, set[str]] = {}
        for term in terms:
            if not term.equal:
                self._excluded.setdefault(term.field, set()).add(term.value)

    @property
    def empty(self) -> bool:
        return not self.terms

    def matches(self, fields: Mapping[str, Any]) -> bool:
        """Whether the fields match. A missing field counts as an empty string."""
        return all(fields.get(name, "") == value for name, value in self._required) and not any(
            fields.get(name, "") in values for name, values in self._excluded.items()
        )

    def exact_matches(self) -> dict[str, str]:
        """The fields that must equal a value, with these values."""
        return {term.field: term.value for term in self.terms if term.equal}

    def fields(self) -> list[str]:
        return [term.field for term in self.terms]

    def __repr__(self) -> str:
        return f"FieldSelector({str(self)!r})"

    def __str__(self) -> str:
        return ",".join(map(str, self.terms))


_split_terms = re.compile(r"(?:[^\\,]|\\.|\\$)+", re.DOTALL).findall
_match_term = re.compile(r"(.*?)(!=|==|=)(.*)", re.DOTALL).fullmatch


def parse_field_selector(text: str) -> FieldSelector:
    """Parse a field selector such as ``status.phase!=Failed,spec.nodeName=n1``. Raises ``SelectorError``."""
    return _parse_cached(text) if len(text) <= MAX_CACHED_CHARACTERS else _parse_text(text)


def _parse_text(text: str) -> FieldSelector:
    check_selector_size(text)
    terms: list[FieldTerm] = []
    for part in sorted(_split_terms(text)):
        match = _match_term(part)
        if match is None:
            raise SelectorError(f"invalid selector: '{text}'; can't understand '{part}'")
        terms.append(FieldTerm(match[1], _unescape_value(match[3]), match[2] != "!="))
    return FieldSelector(terms)


_parse_cached = lru_cache(CACHE_SIZE)(_parse_text)


def escape_field_value(value: str) -> str:
    """Escape a value for a selector. The name of a role, for example, may contain a comma."""
    return value.replace("\\", "\\\\").replace(",", "\\,").replace("=", "\\=")


def _unescape_value(value: str) -> str:
    if "\\" not in value and "=" not in value:
        return value
    result: list[str] = []
    chars = iter(value)
    for char in chars:
        if char in ",=":
            raise SelectorError(f"invalid field selector: unescaped character in value: {char}")
        if char == "\\":
            escaped = next(chars, "")
            if not escaped or escaped not in "\\,=":
                raise SelectorError(f"invalid field selector: invalid escape sequence: \\{escaped}")
            char = escaped
        result.append(char)
    return "".join(result)
