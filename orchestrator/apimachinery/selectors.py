"""Label selectors: parses them from text and from ``metav1.LabelSelector``, and matches labels."""

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import NoReturn

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    aggregate_errors,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.names import check_label_key, check_label_value
from orchestrator.apimachinery.quoting import quote

CACHE_SIZE = 1024
"""The maximum number of parsed selectors that are cached by their text."""
MAX_CACHED_CHARACTERS = 1024
"""Longer selectors are not cached."""
MAX_TERMS = 5000
"""The most comma-separated parts, which are terms and the values of sets, in the text of a label or field selector."""
MAX_CHARACTERS = 256 * 1024
"""The maximum length of the text of a label or field selector."""
FEW_TERMS = 8
"""Up to this many terms or values are searched one by one. More are indexed."""

_INT64 = 2**63
_OPERATORS = ("in", "notin", "=", "==", "!=", "gt", "lt", "exists", "!")
_FROM_OBJECT = {"In": "in", "NotIn": "notin", "Exists": "exists", "DoesNotExist": "!"}


class SelectorError(ValueError):
    """The selector is invalid; the message is Kubernetes'."""


class Requirement:
    """A condition on one label: ``key operator values``."""

    __slots__ = ("_members", "key", "operator", "values")

    def __init__(self, key: str, operator: str, values: Sequence[str] = ()) -> None:
        """Creates a validated requirement. Raises ``SelectorError`` for an invalid key, operator or value, or a wrong
        number of values."""
        self.key = key
        self.operator = operator
        self.values = tuple(values)
        self._members = self.values if len(self.values) <= FEW_TERMS else frozenset(self.values)
        errors = self._collect_errors()
        if errors:
            raise SelectorError(aggregate_errors(errors))

    def _collect_errors(self) -> list[FieldError]:
        errors: list[FieldError] = []
        if texts := check_label_key(self.key):
            errors.append(invalid("key", self.key, "; ".join(texts)))
        if self.operator != "=" or len(self.values) != 1:
            errors += self._validate_value_count()
        for position, value in enumerate(self.values):
            if texts := check_label_value(value):
                path = Path("values").index(position).key(self.key)
                errors.append(invalid(path, value, "; ".join(texts)))
        return errors

    def _validate_value_count(self) -> list[FieldError]:
        count, reported_values = len(self.values), list(self.values) or None
        match self.operator:
            case "in" | "notin":
                text = "for 'in', 'notin' operators, values set can't be empty"
                return [] if count else [invalid("values", reported_values, text)]
            case "=" | "==" | "!=":
                text = "exact-match compatibility requires one single value"
                return [] if count == 1 else [invalid("values", reported_values, text)]
            case "exists" | "!":
                text = "values set must be empty for exists and does not exist"
                return [invalid("values", reported_values, text)] if count else []
            case "gt" | "lt":
                return self._validate_integer_values()
        return [not_supported("operator", self.operator, _OPERATORS)]

    def _validate_integer_values(self) -> list[FieldError]:
        errors: list[FieldError] = []
        if len(self.values) != 1:
            text = "for 'Gt', 'Lt' operators, exactly one value is required"
            errors.append(invalid("values", list(self.values), text))
        text = "for 'Gt', 'Lt' operators, the value must be an integer"
        errors.extend(
            invalid(Path("values").index(position), value, text)
            for position, value in enumerate(self.values)
            if _parse_int64(value) is None
        )
        return errors

    def matches(self, labels: Mapping[str, str]) -> bool:
        value = labels.get(self.key)
        match self.operator:
            case "in" | "=" | "==":
                return value in self._members
            case "notin" | "!=":
                return value not in self._members
            case "exists":
                return value is not None
            case "!":
                return value is None
        number, limit = _parse_int64(value or ""), _parse_int64(self.values[0])
        if number is None or limit is None:
            return False
        return number > limit if self.operator == "gt" else number < limit

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Requirement) and str(self) == str(other)

    def __hash__(self) -> int:
        return hash(str(self))

    def __repr__(self) -> str:
        return f"Requirement({str(self)!r})"

    def __str__(self) -> str:
        values = ",".join(sorted(self.values))
        match self.operator:
            case "in" | "notin":
                return f"{self.key} {self.operator} ({values})"
            case "exists":
                return self.key
            case "!":
                return f"!{self.key}"
            case "gt":
                return f"{self.key}>{values}"
            case "lt":
                return f"{self.key}<{values}"
        return f"{self.key}{self.operator}{values}"


def _parse_int64(text: str) -> int | None:
    digits = text[1:] if text[:1] in ("-", "+") else text
    if not is_decimal(digits):
        return None
    number = int(text)
    return number if -_INT64 <= number < _INT64 else None


class _RequirementIndex:
    """Matches labels against many requirements, in a time that depends on the labels and not on the requirements."""

    def __init__(self, requirements: Sequence[Requirement]) -> None:
        self._required_keys = {requirement.key for requirement in requirements if not requirement.matches({})}
        self._by_key: dict[str, list[Requirement]] = {}
        self._excluded: set[tuple[str, str]] = set()
        for requirement in requirements:
            if requirement.operator in ("!=", "notin"):
                self._excluded.update((requirement.key, value) for value in requirement.values)
            else:
                self._by_key.setdefault(requirement.key, []).append(requirement)

    def matches(self, labels: Mapping[str, str]) -> bool:
        return (
            self._required_keys <= labels.keys()
            and self._excluded.isdisjoint(labels.items())
            and all(requirement.matches(labels) for key in labels for requirement in self._by_key.get(key, ()))
        )


class Selector:
    """Matches if all requirements hold; without any, matches everything. ``NOTHING`` matches nothing."""

    __slots__ = ("_by_key", "_exact", "nothing", "requirements")

    def __init__(self, requirements: Iterable[Requirement] = (), *, nothing: bool = False) -> None:
        self.requirements = tuple(sorted(requirements, key=attrgetter("key")))
        self.nothing = nothing
        wanted = {term.key: term.values[0] for term in self.requirements if term.operator in ("=", "==")}
        # The fast path compares dicts. It cannot express two different values for one key, which match nothing.
        self._exact = wanted.items() if len(wanted) == len(self.requirements) else None
        self._by_key = _RequirementIndex(self.requirements) if len(self.requirements) > FEW_TERMS else None

    def matches(self, labels: Mapping[str, str] | None) -> bool:
        if self.nothing:
            return False
        present_labels = labels or {}
        if self._exact is not None:
            return self._exact <= present_labels.items()
        if self._by_key is not None:
            return self._by_key.matches(present_labels)
        return all(requirement.matches(present_labels) for requirement in self.requirements)

    @property
    def empty(self) -> bool:
        """Whether the selector matches everything."""
        return not self.nothing and not self.requirements

    def exact_matches(self) -> dict[str, str]:
        """The labels that must equal a single value; an index can look them up."""
        return {
            requirement.key: requirement.values[0]
            for requirement in self.requirements
            if len(requirement.values) == 1 and requirement.operator in ("=", "==", "in")
        }

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Selector) and (self.nothing, str(self)) == (other.nothing, str(other))

    def __hash__(self) -> int:
        return hash((self.nothing, str(self)))

    def __repr__(self) -> str:
        return f"Selector({str(self)!r})"

    def __str__(self) -> str:
        return ",".join(map(str, self.requirements))


EVERYTHING = Selector()
NOTHING = Selector(nothing=True)


def from_label_selector(selector: Object | None) -> Selector:
    """Convert a ``metav1.LabelSelector``; None selects nothing, an empty one everything. Raises ``SelectorError``."""
    if selector is None:
        return NOTHING
    requirements = [Requirement(key, "=", (value,)) for key, value in (selector.get("matchLabels") or {}).items()]
    for expression in selector.get("matchExpressions") or ():
        operator = expression.get("operator", "")
        if operator not in _FROM_OBJECT:
            raise SelectorError(f"{quote(operator)} is not a valid label selector operator")
        requirements.append(
            Requirement(expression.get("key", ""), _FROM_OBJECT[operator], expression.get("values") or ())
        )
    return Selector(requirements)


def validate_label_selector(selector: Object | None, path: Path) -> list[FieldError]:
    """The errors in a ``metav1.LabelSelector`` at ``path``."""
    errors: list[FieldError] = []
    if not selector:
        return errors
    labels = path.child("matchLabels")
    for key, value in (selector.get("matchLabels") or {}).items():
        errors.extend(invalid(labels, key, text) for text in check_label_key(key))
        errors.extend(invalid(labels, value, text) for text in check_label_value(value))
    for position, expression in enumerate(selector.get("matchExpressions") or ()):
        validate_selector_expression(expression, path.child("matchExpressions").index(position), errors)
    return errors


def validate_selector_expression(expression: Object, path: Path, errors: list[FieldError]) -> None:
    operator, values = expression.get("operator"), expression.get("values") or []
    if operator in ("In", "NotIn"):
        if not values:
            text = "must be specified when `operator` is 'In' or 'NotIn'"
            errors.append(required(path.child("values"), text))
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            text = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'"
            errors.append(forbidden(path.child("values"), text))
    else:
        errors.append(invalid(path.child("operator"), operator or "", "not a valid selector operator"))
    key = expression.get("key", "")
    errors.extend(invalid(path.child("key"), key, text) for text in check_label_key(key))
    for position, value in enumerate(values):
        place = path.child("values").index(position)
        errors.extend(invalid(place, value, text) for text in check_label_value(value))


def format_selector(selector: Object | None) -> str:
    """Format a label selector like the wide columns of ``kubectl get``."""
    if selector is None:
        return "<none>"
    try:
        text = str(from_label_selector(selector))
    except SelectorError as error:
        return f"error:{error}"
    return text or "<none>"


_find_tokens = re.compile(r"[=!]=|[=!(),<>]|[^=!(),<> \t\r\n]+").findall
_SYMBOL_OPERATORS = {"=": "=", "==": "==", "!=": "!=", ">": "gt", "<": "lt"}
_BINARY_TEXT = "in, notin, =, ==, !=, gt, lt"


class _SelectorParser:
    def __init__(self, text: str) -> None:
        self.tokens: list[str] = [*_find_tokens(text), ""]
        self.position = 0

    def peek(self) -> str:
        return self.tokens[self.position]

    def take(self) -> str:
        token = self.tokens[self.position]
        self.position = min(self.position + 1, len(self.tokens) - 1)
        return token

    def parse(self) -> list[Requirement]:
        requirements: list[Requirement] = []
        while (token := self.peek()) != "":
            if not _is_word(token) and token != "!":
                _raise_unexpected_token(token, ", expected: !, identifier, or 'end of string'")
            try:
                requirements.append(self.parse_requirement())
            except SelectorError as error:
                raise SelectorError(f"unable to parse requirement: {error}") from None
            token = self.take()
            if token == "":
                break
            if token != ",":
                _raise_unexpected_token(token, ", expected: ',' or 'end of string'")
            if not _is_word(self.peek()) and self.peek() != "!":
                _raise_unexpected_token(self.peek(), ", expected: identifier after ','")
        return requirements

    def parse_requirement(self) -> Requirement:
        token = self.take()
        absent = token == "!"
        key = self.take() if absent else token
        if not _is_word(key):
            _raise_unexpected_token(key, ", expected: identifier")
        if texts := check_label_key(key):
            raise SelectorError(str(invalid("<nil>", key, "; ".join(texts))))
        if absent or self.peek() in ("", ","):
            return Requirement(key, "!" if absent else "exists")
        operator = self.take()
        if operator in ("in", "notin"):
            return Requirement(key, operator, sorted(self.parse_value_set()))
        if operator not in _SYMBOL_OPERATORS:
            _raise_unexpected_token(operator, f", expected: {_BINARY_TEXT}")
        return Requirement(key, _SYMBOL_OPERATORS[operator], (self.parse_exact_value(),))

    def parse_exact_value(self) -> str:
        if self.peek() in ("", ","):
            return ""
        token = self.take()
        if not _is_word(token):
            _raise_unexpected_token(token, ", expected: identifier")
        return token

    def parse_value_set(self) -> set[str]:
        token = self.take()
        if token != "(":
            _raise_unexpected_token(token, " expected: '('")
        values: set[str] = set()
        wants_word = True
        while (token := self.take()) != ")":
            if token == ",":
                if wants_word:
                    values.add("")
                wants_word = True
            elif not wants_word:
                _raise_unexpected_token(token, ", expected: ',' or ')'")
            elif not _is_word(token):
                _raise_unexpected_token(
                    token, ", expected: ',', or identifier" if values else ", expected: ',', ')' or identifier"
                )
            else:
                values.add(token)
                wants_word = False
        if wants_word:
            values.add("")
        return values


def _is_word(token: str) -> bool:
    return token != "" and token[0] not in "=!(),<>"


def _raise_unexpected_token(token: str, expectation: str) -> NoReturn:
    raise SelectorError(f"found '{token}'{expectation}")


def check_selector_size(text: str) -> None:
    """Raise ``SelectorError`` if the text of a label or field selector is beyond the limits."""
    if len(text) > MAX_CHARACTERS or text.count(",") >= MAX_TERMS:
        raise SelectorError(f"a selector may have at most {MAX_TERMS} terms and values and {MAX_CHARACTERS} characters")


def parse_label_selector(text: str) -> Selector:
    """Parse a selector such as ``app=web,tier in (a,b),!old``. Raises ``SelectorError``."""
    return _parse_cached(text) if len(text) <= MAX_CACHED_CHARACTERS else _parse_text(text)


def _parse_text(text: str) -> Selector:
    check_selector_size(text)
    return Selector(_SelectorParser(text).parse()) if text else EVERYTHING


_parse_cached = lru_cache(CACHE_SIZE)(_parse_text)
