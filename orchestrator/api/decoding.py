"""Decodes an object that does not match its type: reports the errors that Go reports, and returns what Go would keep.

The result is the object that Go would write back: without nulls, empty optional values and unknown fields, with
quantities and times in canonical form. The messages are those of Kubernetes' JSON decoder (`sigs.k8s.io/json`).
"""

from __future__ import annotations

import binascii
import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any, Final

from orchestrator.api.schema import Field, Type
from orchestrator.apimachinery.quantity import Quantity, QuantityError, canonical
from orchestrator.apimachinery.quoting import quote

UNKNOWN_LIMIT: Final = 100
"""The maximum number of strict decoding errors, as in Kubernetes, so that a hostile body cannot cause a huge answer."""

DEPTH_LIMIT: Final = 100
"""The maximum nesting depth of objects. Only schemas can nest without limit, and Python's stack cannot hold every
depth."""

EMPTIES: Final = frozenset({"string", "boolean", "int32", "int64", "number", "bytes", "list", "map"})
"""Kinds whose empty value Go's ``omitempty`` leaves out."""

_LAYOUTS: Final = {"time": "2006-01-02T15:04:05Z07:00", "micro_time": "2006-01-02T15:04:05.000000Z07:00"}
_POD_CONDITION: Final = "io.k8s.api.core.v1.PodCondition"
_NULL_TIMES: Final = ("lastProbeTime", "lastTransitionTime")
_any_time = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:[.,](\d+))?(Z|[+-]\d\d:\d\d)", re.ASCII).fullmatch
_base64 = re.compile(r"[A-Za-z0-9+/]*").match


class _Gone:
    """Marks a value that is left out of the result."""


_GONE: Final = _Gone()


def drops_empty(field: Field) -> bool:
    """Whether Go leaves out an empty value of this field when it writes the object."""
    return field.omit_empty and not field.pointer and field.type.kind in EMPTIES and not field.type.structural


def keeps_null(owner: Type, name: str) -> bool:
    """Whether null stays in this field: Go writes it for the unset times of a pod's conditions."""
    return owner.name == _POD_CONDITION and name in _NULL_TIMES


def scalar_fits(value: Any, kind: str) -> bool:
    """Whether Go accepts the value and writes it back unchanged."""
    cls = value.__class__
    match kind:
        case "string":
            return cls is str
        case "boolean":
            return cls is bool
        case "int32":
            return cls is int and -0x8000_0000 <= value <= 0x7FFF_FFFF
        case "int64":
            return cls is int and -0x8000_0000_0000_0000 <= value <= 0x7FFF_FFFF_FFFF_FFFF
        case "number":
            return cls is int or cls is float
        case "int_or_string":
            return cls is str or scalar_fits(value, "int32")
        case "bytes":
            return cls is str and _is_base64(value)
        case "quantity":
            return cls is str and _quantity_or_none(value) == value
        case "raw" | "fields":
            return value is not None
    return True


def canonical_time(text: str, *, micro: bool) -> str | None:
    """The time in Kubernetes' format: RFC 3339 in UTC with seconds or microseconds. None if the text is no time."""
    match = _any_time(text)
    if match is None:
        return None
    digits = (match[2] or "")[:6].ljust(6, "0")
    zone = "+00:00" if match[3] == "Z" else match[3]
    try:
        moment = datetime.fromisoformat(f"{match[1]}.{digits}{zone}").astimezone(UTC)
    except (ValueError, OverflowError):
        return None
    return moment.replace(tzinfo=None).isoformat(timespec="microseconds" if micro else "seconds") + "Z"


class Walk:
    """Decodes one object, and keeps track of the path for error messages."""

    def __init__(self) -> None:
        self.unknown: dict[str, None] = {}
        self.errors: list[str] = []
        self.misfit = ""
        """The first error as Kubernetes' converter words it, which a strategic merge patch goes through."""
        self._silent = False
        """Whether the current value has a custom decoder in Go, which drops unknown fields without an error."""
        self._depth = 0
        self._path = ""
        """The path with indexes and map keys, for strict errors: ``spec.containers[0].foo``."""
        self._fields: list[str] = []
        """The path of fields only, for type errors: ``spec.containers.foo``."""
        self._struct = ""

    def value(self, value: Any, type: Type) -> Any:
        """The decoded value. If that is impossible, an error is recorded and the value is empty or left out."""
        left = self._value(value, type)
        return _zero(type) if left is _GONE else left

    def _value(self, value: Any, type: Type) -> Any:
        if type.structural and value.__class__ is not _CLASSES.get(type.kind):
            return value
        match type.kind:
            case "object":
                return self._object(value, type)
            case "list":
                return self._list(value, type)
            case "map":
                return self._map(value, type)
        return self._scalar(value, type)

    def _object(self, value: Any, type: Type) -> Any:
        if value.__class__ is not dict:
            return self._mismatch(value, type)
        if self._depth >= DEPTH_LIMIT:
            self.errors.append(f"exceeded max depth of {DEPTH_LIMIT} objects")
            return _GONE
        path, struct = self._path, self._struct
        self._depth += 1
        kept = {}
        for key, item in value.items():
            known = type.fields.get(key)
            self._path = f"{path}.{key}" if path else key
            self._struct = type.short_name
            if known is not None:
                if (left := self._field(item, known, type)) is not _GONE:
                    kept[key] = left
            elif type.preserve_unknown:
                kept[key] = item
            else:
                self._note_unknown()
        self._depth -= 1
        self._path, self._struct = path, struct
        return kept

    def _field(self, item: Any, known: Field, owner: Type) -> Any:
        if item is None and not known.type.structural:
            return None if keeps_null(owner, known.name) else _GONE
        above, embedded = self._fields, tuple(_embedding(owner, known.name)) if owner.inlined else ()
        alone = owner.structural and not known.type.structural  # metadata is decoded on its own
        self._fields = [] if alone else [*above, *embedded, known.name]
        left = self._value(item, known.type)
        self._fields = above
        return left if left or not drops_empty(known) else _GONE

    def _list(self, value: Any, type: Type) -> Any:
        assert type.items is not None
        if value.__class__ is not list:
            return self._mismatch(value, type)
        path = self._path
        kept = []
        for index, item in enumerate(value):
            self._path = f"{path}[{index}]"
            kept.append(self._element(item, type.items))
        self._path = path
        return kept

    def _map(self, value: Any, type: Type) -> Any:
        assert type.items is not None
        if value.__class__ is not dict:
            return self._mismatch(value, type)
        path = self._path
        kept = {}
        for key, item in value.items():
            self._path = f"{path}.{key}" if path else key
            kept[key] = self._element(item, type.items)
        self._path = path
        return kept

    def _element(self, item: Any, type: Type) -> Any:
        """Elements of lists and maps are never left out: null and invalid ones become zero values."""
        if item is None and not type.structural:
            return _zero(type)
        return self.value(item, type)

    def _scalar(self, value: Any, type: Type) -> Any:
        kind = type.kind
        if type.structural or (scalar_fits(value, kind) and kind not in _SELF_DECODING):
            return value
        match kind:
            case "quantity":
                return self._quantity(value)
            case "time" | "micro_time":
                return self._time(value, kind)
            case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
                return self._choice(value, type)
            case "bytes" if value.__class__ is str:
                return self._bytes(value)
            case "int_or_string":
                return self._fail(f"json: cannot unmarshal {_describe(value, 'int32')} into Go value of type int32")
        return self._mismatch(value, type)

    def _quantity(self, value: Any) -> Any:
        """Decodes a quantity. Its errors name no field, because Go's custom decoders do not know their field."""
        try:
            if value.__class__ in (int, float):
                return str(Quantity.parse(value))
            return canonical(value.strip() if value.__class__ is str else "?")
        except QuantityError as error:
            return self._fail(str(error))

    def _time(self, value: Any, kind: str) -> Any:
        if value.__class__ is not str:
            return self._fail(f"json: cannot unmarshal {_describe(value, 'string')} into Go value of type string")
        text = canonical_time(value, micro=kind == "micro_time")
        if text is None:
            found = quote(value)
            return self._fail(f'parsing time {found} as "{_LAYOUTS[kind]}": cannot parse {found} as "2006"')
        return text

    def _bytes(self, value: str) -> Any:
        joined = value.replace("\n", "").replace("\r", "")
        if _is_base64(joined):
            return joined
        good = _base64(joined)
        end = good.end() if good else 0
        return self._fail(f"illegal base64 data at input byte {end - end % 4 if end == len(joined) else end}")

    def _choice(self, value: Any, type: Type) -> Any:
        """Decodes a JSON schema or one of its short forms: a boolean, a list of schemas or a list of strings."""
        if type.kind == "schema_or_bool":
            if value.__class__ is bool:
                return value
            if value.__class__ is not dict:
                return self._fail("boolean or JSON schema expected")
        choices = {each.type.kind: each.type for each in type.fields.values()}
        choice = next((choices[kind] for kind in ("object", "list") if value.__class__ is _CLASSES[kind]), None)
        if choice is None:
            return _GONE
        silent, self._silent = self._silent, True
        left = self._value(value, choice)
        self._silent = silent
        return left

    def _mismatch(self, value: Any, type: Type) -> Any:
        """Reports a value of the wrong type and leaves it out. Decoding continues."""
        if not self.errors:
            self.misfit = _unconvertible(value, type)
        where = f"Go struct field {self._struct}.{'.'.join(self._fields)}" if self._fields else "Go value"
        return self._fail(f"json: cannot unmarshal {_describe(value, type.kind)} into {where} of type {type.go}")

    def _fail(self, error: str) -> _Gone:
        self.errors.append(error)
        return _GONE

    def _note_unknown(self) -> None:
        if not self._silent and len(self.unknown) < UNKNOWN_LIMIT:
            self.unknown[f"unknown field {quote(self._path)}"] = None


def _unconvertible(value: Any, type: Type) -> str:
    found = _GO_KINDS.get(value.__class__, "map")
    if type.kind in _RESTORED:
        return _RESTORED[type.kind] + found
    if (found, type.kind) in _CONVERTIBLE:
        return f"cannot convert {found} to {type.go}"
    return f"unrecognized type: {_GO_SCALARS.get(type.kind, type.kind)}"


def _embedding(owner: Type, name: str) -> Iterator[str]:
    """The embedded structs through which Go reaches a field, which are in the path of its errors."""
    for each in owner.inlined:
        if name in each.type.fields:
            yield each.type.short_name
            yield from _embedding(each.type, name)
            return


def _is_base64(text: str) -> bool:
    try:
        binascii.a2b_base64(text, strict_mode=True)
    except ValueError:
        return False
    return True


def _quantity_or_none(text: str) -> str | None:
    try:
        return canonical(text)
    except QuantityError:
        return None


def _describe(value: Any, kind: str) -> str:
    """Go's word for the JSON value. For a number that does not fit an integer field it includes the number."""
    if value.__class__ is bool:
        return "bool"
    if value.__class__ in (int, float):
        return f"number {value}" if kind in ("int32", "int64") else "number"
    return _WORDS.get(value.__class__, "null")


def _zero(type: Type) -> Any:
    return _ZEROS[type.kind]() if type.kind in _ZEROS else None


_SELF_DECODING: Final = {"quantity", "time", "micro_time", "schema_or_array", "schema_or_bool", "schema_or_strings"}
_CLASSES: Final[dict[str, type]] = {"object": dict, "map": dict, "list": list}
_WORDS: Final[dict[type, str]] = {str: "string", list: "array", dict: "object"}
_GO_KINDS: Final = {str: "string", bool: "bool", int: "int64", float: "float64", list: "slice"}
_GO_SCALARS: Final = {"boolean": "bool", "number": "float64"}
_RESTORED: Final = {
    "object": "cannot restore struct from: ",
    "map": "cannot restore map from ",
    "list": "cannot restore slice from ",
    "bytes": "cannot restore slice from ",
}
_CONVERTIBLE: Final = frozenset((("int64", "string"), ("float64", "int32"), ("float64", "int64")))
"""Pairs of found and expected type that the Go language can convert, but that Kubernetes' converter refuses."""
_ZEROS: Final[dict[str, Callable[[], Any]]] = {
    "object": dict,
    "map": dict,
    "list": list,
    "string": str,
    "bytes": str,
    "boolean": bool,
    "int32": int,
    "int64": int,
    "number": int,
    "int_or_string": int,
    "quantity": lambda: "0",
}
