"""Field paths and validation errors, with the texts of Kubernetes' ``field`` package."""

import json
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Any

import msgspec

from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.work_budget import charge_work

CACHED_INDEXES = 16
"""The paths of list indexes below this number are cached, so that repeated validation allocates no objects."""
MAX_PATH_CHARACTERS = 1024
"""Longer paths are cut off. Otherwise the path of each value below a long key would repeat the key."""
MAX_VALUE_CHARACTERS = 16 * 1024
"""The most characters of an invalid value that an error shows."""
ITEM_MICROSECONDS = 30
"""The estimated time to validate an item of a list and to report its errors."""


class Path:
    """The path of a field: ``spec.containers[0].env[HOME]``. Immutable."""

    __slots__ = ("_children", "_text")

    def __init__(self, *names: str) -> None:
        self._text = ".".join(names)[:MAX_PATH_CHARACTERS]
        self._children: dict[str | int, Path] = {}

    def child(self, name: str, *more: str) -> Path:
        """The path of a field that the schema defines. It is cached, so use ``custom_child`` for users' names."""
        cached = self._children.get(name) if not more else None
        if cached is not None:
            return cached
        child_path = Path(self._text, name, *more) if self._text else Path(name, *more)
        if not more:
            self._children[name] = child_path
        return child_path

    def custom_child(self, name: str) -> Path:
        """The path of a field that the schema of a custom resource defines."""
        return Path(self._text, name) if self._text else Path(name)

    def index(self, position: int) -> Path:
        cached = self._children.get(position)
        if cached is not None:
            return cached
        child_path = Path(f"{self._text}[{position}]")
        if position < CACHED_INDEXES:
            self._children[position] = child_path
        else:
            charge_work(ITEM_MICROSECONDS)
        return child_path

    def key(self, key: str) -> Path:
        return Path(f"{self._text}[{key}]")

    def __str__(self) -> str:
        return self._text

    def __repr__(self) -> str:
        return f"Path({str(self)!r})"


class ErrorType(StrEnum):
    """The ``reason`` of a cause in a ``Status``."""

    NOT_FOUND = "FieldValueNotFound"
    REQUIRED = "FieldValueRequired"
    DUPLICATE = "FieldValueDuplicate"
    INVALID = "FieldValueInvalid"
    NOT_SUPPORTED = "FieldValueNotSupported"
    FORBIDDEN = "FieldValueForbidden"
    TOO_LONG = "FieldValueTooLong"
    TOO_MANY = "FieldValueTooMany"
    TOO_FEW = "FieldValueTooFew"
    TOO_SHORT = "FieldValueTooShort"
    TYPE_INVALID = "FieldValueTypeInvalid"
    INTERNAL = "InternalError"


_ERROR_TYPE_TEXTS = {
    ErrorType.NOT_FOUND: "Not found",
    ErrorType.REQUIRED: "Required value",
    ErrorType.DUPLICATE: "Duplicate value",
    ErrorType.INVALID: "Invalid value",
    ErrorType.NOT_SUPPORTED: "Unsupported value",
    ErrorType.FORBIDDEN: "Forbidden",
    ErrorType.TOO_LONG: "Too long",
    ErrorType.TOO_MANY: "Too many",
    ErrorType.TOO_FEW: "Too few",
    ErrorType.TOO_SHORT: "Too short",
    ErrorType.TYPE_INVALID: "Invalid value",
    ErrorType.INTERNAL: "Internal error",
}
_WITHOUT_VALUE = frozenset(
    (ErrorType.REQUIRED, ErrorType.FORBIDDEN, ErrorType.TOO_LONG, ErrorType.TOO_SHORT, ErrorType.INTERNAL)
)


OMITTED = object()
"""Marks a field error whose message does not show the field's value."""


class FieldError(msgspec.Struct, frozen=True):
    """A validation error. ``str()`` gives the field's path and the message, ``body()`` only the message."""

    type: ErrorType
    field: str
    bad_value: Any = ""
    detail: str = ""

    def body(self) -> str:
        text = _ERROR_TYPE_TEXTS[self.type]
        if self.type not in _WITHOUT_VALUE and self.bad_value is not OMITTED:
            text = f"{text}: {_format_value(self.bad_value)[:MAX_VALUE_CHARACTERS]}"
        return f"{text}: {self.detail}" if self.detail else text

    def __str__(self) -> str:
        return f"{self.field}: {self.body()}"


_MARKUP = {ord(mark): f"\\u{ord(mark):04x}" for mark in "<>&"}
"""The HTML characters that Go's JSON encoder escapes, with their escapes."""


def _format_value(value: Any) -> str:
    if isinstance(value, str):
        return quote(value[:MAX_VALUE_CHARACTERS])
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False, default=str)
    return text.translate(_MARKUP) if isinstance(value, (dict, list)) else text


def invalid(path: Path | str, value: Any, detail: str) -> FieldError:
    return FieldError(ErrorType.INVALID, str(path), value, detail)


def required(path: Path | str, detail: str = "") -> FieldError:
    return FieldError(ErrorType.REQUIRED, str(path), "", detail)


def duplicate(path: Path | str, value: Any) -> FieldError:
    return FieldError(ErrorType.DUPLICATE, str(path), value)


def enumerate_repeats(items: Iterable[Any]) -> Iterator[tuple[int, Any, bool]]:
    """Yield the position of each JSON value, the value, and whether an earlier value is equal."""
    seen: set[Any] = set()
    for position, item in enumerate(items):
        key = to_comparable(item)
        yield position, item, key in seen
        seen.add(key)


def to_comparable(value: Any) -> Any:
    """A hashable form of a JSON value, for sets that replace the search of a list."""
    return msgspec.json.encode(value, order="sorted") if isinstance(value, (dict, list)) else value


def not_supported(path: Path | str, value: Any, supported: Iterable[str] = ()) -> FieldError:
    """An error for a value outside an enumeration. The message lists the supported values in the given order."""
    names = ", ".join(quote(name) for name in supported)
    return FieldError(ErrorType.NOT_SUPPORTED, str(path), value, f"supported values: {names}" if names else "")


def forbidden(path: Path | str, detail: str) -> FieldError:
    return FieldError(ErrorType.FORBIDDEN, str(path), "", detail)


def too_long(path: Path | str, limit: int) -> FieldError:
    """An error for a value of more than ``limit`` bytes. The message omits the value."""
    unit = "byte" if limit == 1 else "bytes"
    return FieldError(ErrorType.TOO_LONG, str(path), "<value omitted>", f"may not be more than {limit} {unit}")


def too_many(path: Path | str, actual: int, limit: int) -> FieldError:
    unit = "item" if limit == 1 else "items"
    return FieldError(ErrorType.TOO_MANY, str(path), actual, f"must have at most {limit} {unit}")


def not_found(path: Path | str, value: Any) -> FieldError:
    return FieldError(ErrorType.NOT_FOUND, str(path), value)


def internal(path: Path | str, detail: str) -> FieldError:
    return FieldError(ErrorType.INTERNAL, str(path), "", detail)


IMMUTABLE = "field is immutable"


def validate_immutable(path: Path | str, new: Any, old: Any) -> list[FieldError]:
    """An ``invalid`` error if the value changed. As in Kubernetes, an absent value equals an empty one."""
    if new == old or (not new and not old and not isinstance(new, bool) and not isinstance(old, bool)):
        return []
    return [invalid(path, new, IMMUTABLE)]


def validate_immutable_without_value(path: Path | str, new: Any, old: Any) -> list[FieldError]:
    """Like ``validate_immutable``, for the fields whose change Kubernetes reports without their value."""
    return [invalid(path, None, IMMUTABLE)] if validate_immutable(path, new, old) else []


def aggregate_errors(errors: Sequence[FieldError]) -> str:
    """Join the messages as Kubernetes does: without duplicates, and in brackets if there are several."""
    texts = list(dict.fromkeys(str(error) for error in errors))
    return texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
