"""Decodes an object that does not match its type: reports the errors that Go reports, and returns what Go would keep.

The result is the object that Go would write back: without nulls, empty optional values and unknown fields, with
quantities and times in canonical form. The messages are those of Kubernetes' JSON decoder (`sigs.k8s.io/json`).
"""

import binascii
import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any, Final

from orchestrator.api.schema import Field, Type
from orchestrator.apimachinery.quantity import Quantity, QuantityError, canonical_quantity
from orchestrator.apimachinery.quoting import quote

UNKNOWN_LIMIT: Final = 100
"""The maximum number of strict decoding errors, as in Kubernetes. It bounds the response to a hostile body."""

DEPTH_LIMIT: Final = 100
"""The maximum nesting depth of objects, which protects Python's stack. Only schemas can nest without limit."""

EMPTIES: Final = frozenset({"string", "boolean", "int32", "int64", "number", "bytes", "list", "map"})
"""Kinds whose empty value Go's ``omitempty`` leaves out."""

_LAYOUTS: Final = {"time": "2006-01-02T15:04:05Z07:00", "micro_time": "2006-01-02T15:04:05.000000Z07:00"}
_POD_CONDITION: Final = "io.k8s.api.core.v1.PodCondition"
_NULL_TIMES: Final = ("lastProbeTime", "lastTransitionTime")
_match_rfc3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:[.,](\d+))?(Z|[+-]\d\d:\d\d)", re.ASCII).fullmatch
_match_base64_prefix = re.compile(r"[A-Za-z0-9+/]*").match


class _Omitted:
    """Marks a value that is left out of the result."""


_OMITTED: Final = _Omitted()


def drops_empty(field: Field) -> bool:
    """Whether Go leaves out an empty value of this field when it writes the object."""
    if field.name == "policies" and field.type.go_name == "[]v2.HPAScalingPolicy":
        return False  # An absent list gets a default, but an empty list is invalid.
    return field.omit_empty and not field.pointer and field.type.kind in EMPTIES and not field.type.structural


def keeps_null(owner: Type, name: str) -> bool:
    """Whether null stays in this field: Go writes it for the unset times of a pod's conditions."""
    return owner.name == _POD_CONDITION and name in _NULL_TIMES


def is_canonical_scalar(value: Any, kind: str) -> bool:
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
            return cls is str or is_canonical_scalar(value, "int32")
        case "bytes":
            return cls is str and _is_base64(value)
        case "quantity":
            return cls is str and _try_canonical_quantity(value) == value
        case "raw" | "fields":
            return value is not None
    return True


def canonicalize_time(text: str, *, micro: bool) -> str | None:
    """The time in Kubernetes' format: RFC 3339 in UTC with seconds or microseconds. None if the text is no time."""
    match = _match_rfc3339(text)
    if match is None:
        return None
    digits = (match[2] or "")[:6].ljust(6, "0")
    zone = "+00:00" if match[3] == "Z" else match[3]
    try:
        timestamp = datetime.fromisoformat(f"{match[1]}.{digits}{zone}").astimezone(UTC)
    except ValueError, OverflowError:
        return None
    return timestamp.replace(tzinfo=None).isoformat(timespec="microseconds" if micro else "seconds") + "Z"


class ObjectDecoder:
    """Decodes one object, and keeps track of the path for error messages."""

    def __init__(self) -> None:
        self.unknown: dict[str, None] = {}
        self.errors: list[str] = []
        self.conversion_error = ""
        """The first error as Kubernetes' converter words it, which a strategic merge patch goes through."""
        self._silent = False
        """Whether the current value has a custom decoder in Go, which drops unknown fields without an error."""
        self._depth = 0
        self._path = ""
        """The path with indexes and map keys, for strict errors: ``spec.containers[0].foo``."""
        self._fields: list[str] = []
        """The path of fields only, for type errors: ``spec.containers.foo``."""
        self._struct = ""

    def decode(self, value: Any, type: Type) -> Any:
        """The decoded value. If that is impossible, an error is recorded and the value is empty or left out."""
        decoded = self._decode_value(value, type)
        return _build_zero_value(type) if decoded is _OMITTED else decoded

    def _decode_value(self, value: Any, type: Type) -> Any:
        if type.structural and value.__class__ is not _CLASSES.get(type.kind):
            return value
        match type.kind:
            case "object":
                return self._decode_object(value, type)
            case "list":
                return self._decode_list(value, type)
            case "map":
                return self._decode_map(value, type)
        return self._decode_scalar(value, type)

    def _decode_object(self, value: Any, type: Type) -> Any:
        if value.__class__ is not dict:
            return self._report_type_mismatch(value, type)
        if self._depth >= DEPTH_LIMIT:
            self.errors.append(f"exceeded max depth of {DEPTH_LIMIT} objects")
            return _OMITTED
        path, struct = self._path, self._struct
        self._depth += 1
        result = {}
        for key, item in value.items():
            field = type.fields.get(key)
            self._path = f"{path}.{key}" if path else key
            self._struct = type.short_name
            if field is not None:
                if (decoded := self._decode_field(item, field, type)) is not _OMITTED:
                    result[key] = decoded
            elif type.preserve_unknown:
                result[key] = item
            else:
                self._record_unknown_field()
        self._depth -= 1
        self._path, self._struct = path, struct
        return result

    def _decode_field(self, item: Any, field: Field, owner: Type) -> Any:
        if item is None and not field.type.structural:
            return None if keeps_null(owner, field.name) else _OMITTED
        parent_fields, embedded = (
            self._fields,
            tuple(_find_embedded_structs(owner, field.name)) if owner.inlined else (),
        )
        standalone = owner.structural and not field.type.structural  # metadata is decoded on its own
        self._fields = [] if standalone else [*parent_fields, *embedded, field.name]
        decoded = self._decode_value(item, field.type)
        self._fields = parent_fields
        return decoded if decoded or not drops_empty(field) else _OMITTED

    def _decode_list(self, value: Any, type: Type) -> Any:
        assert type.items is not None
        if value.__class__ is not list:
            return self._report_type_mismatch(value, type)
        path = self._path
        result = []
        for index, item in enumerate(value):
            self._path = f"{path}[{index}]"
            result.append(self._decode_element(item, type.items))
        self._path = path
        return result

    def _decode_map(self, value: Any, type: Type) -> Any:
        assert type.items is not None
        if value.__class__ is not dict:
            return self._report_type_mismatch(value, type)
        path = self._path
        result = {}
        for key, item in value.items():
            self._path = f"{path}.{key}" if path else key
            result[key] = self._decode_element(item, type.items)
        self._path = path
        return result

    def _decode_element(self, item: Any, type: Type) -> Any:
        """Decode an element of a list or map. Elements are never left out: null and invalid ones become zero values."""
        if item is None and not type.structural:
            return _build_zero_value(type)
        return self.decode(item, type)

    def _decode_scalar(self, value: Any, type: Type) -> Any:
        kind = type.kind
        if type.structural or (is_canonical_scalar(value, kind) and kind not in _SELF_DECODING):
            return value
        match kind:
            case "quantity":
                return self._decode_quantity(value)
            case "time" | "micro_time":
                return self._decode_time(value, kind)
            case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
                return self._decode_schema_union(value, type)
            case "bytes" if value.__class__ is str:
                return self._decode_bytes(value)
            case "int_or_string":
                return self._record_error(
                    f"json: cannot unmarshal {_describe_json_value(value, 'int32')} into Go value of type int32"
                )
        return self._report_type_mismatch(value, type)

    def _decode_quantity(self, value: Any) -> Any:
        """Decodes a quantity. Its errors name no field, because Go's custom decoders do not know their field."""
        try:
            if value.__class__ in (int, float):
                return str(Quantity.parse(value))
            return canonical_quantity(value.strip() if value.__class__ is str else "?")
        except QuantityError as error:
            return self._record_error(str(error))

    def _decode_time(self, value: Any, kind: str) -> Any:
        if value.__class__ is not str:
            return self._record_error(
                f"json: cannot unmarshal {_describe_json_value(value, 'string')} into Go value of type string"
            )
        text = canonicalize_time(value, micro=kind == "micro_time")
        if text is None:
            quoted = quote(value)
            return self._record_error(f'parsing time {quoted} as "{_LAYOUTS[kind]}": cannot parse {quoted} as "2006"')
        return text

    def _decode_bytes(self, value: str) -> Any:
        joined = value.replace("\n", "").replace("\r", "")
        if _is_base64(joined):
            return joined
        valid_prefix = _match_base64_prefix(joined)
        end = valid_prefix.end() if valid_prefix else 0
        return self._record_error(f"illegal base64 data at input byte {end - end % 4 if end == len(joined) else end}")

    def _decode_schema_union(self, value: Any, type: Type) -> Any:
        """Decodes a JSON schema or one of its short forms: a boolean, a list of schemas or a list of strings."""
        if type.kind == "schema_or_bool":
            if value.__class__ is bool:
                return value
            if value.__class__ is not dict:
                return self._record_error("boolean or JSON schema expected")
        choices = {field.type.kind: field.type for field in type.fields.values()}
        choice = next((choices[kind] for kind in ("object", "list") if value.__class__ is _CLASSES[kind]), None)
        if choice is None:
            return _OMITTED
        silent, self._silent = self._silent, True
        decoded = self._decode_value(value, choice)
        self._silent = silent
        return decoded

    def _report_type_mismatch(self, value: Any, type: Type) -> Any:
        """Reports a value of the wrong type and leaves it out. Decoding continues."""
        if not self.errors:
            self.conversion_error = _format_conversion_error(value, type)
        target = f"Go struct field {self._struct}.{'.'.join(self._fields)}" if self._fields else "Go value"
        return self._record_error(
            f"json: cannot unmarshal {_describe_json_value(value, type.kind)} into {target} of type {type.go_name}"
        )

    def _record_error(self, error: str) -> _Omitted:
        self.errors.append(error)
        return _OMITTED

    def _record_unknown_field(self) -> None:
        if not self._silent and len(self.unknown) < UNKNOWN_LIMIT:
            self.unknown[f"unknown field {quote(self._path)}"] = None


def _format_conversion_error(value: Any, type: Type) -> str:
    go_kind = _GO_KINDS.get(value.__class__, "map")
    if type.kind in _RESTORED:
        return _RESTORED[type.kind] + go_kind
    if (go_kind, type.kind) in _CONVERTIBLE:
        return f"cannot convert {go_kind} to {type.go_name}"
    return f"unrecognized type: {_GO_SCALARS.get(type.kind, type.kind)}"


def _find_embedded_structs(owner: Type, name: str) -> Iterator[str]:
    """The embedded structs through which Go reaches a field, which are in the path of its errors."""
    for inlined in owner.inlined:
        if name in inlined.type.fields:
            yield inlined.type.short_name
            yield from _find_embedded_structs(inlined.type, name)
            return


def _is_base64(text: str) -> bool:
    try:
        binascii.a2b_base64(text, strict_mode=True)
    except ValueError:
        return False
    return True


def _try_canonical_quantity(text: str) -> str | None:
    try:
        return canonical_quantity(text)
    except QuantityError:
        return None


def _describe_json_value(value: Any, kind: str) -> str:
    """Go's word for the JSON value. For a number that does not fit an integer field it includes the number."""
    if value.__class__ is bool:
        return "bool"
    if value.__class__ in (int, float):
        return f"number {value}" if kind in ("int32", "int64") else "number"
    return _JSON_TYPE_NAMES.get(value.__class__, "null")


def _build_zero_value(type: Type) -> Any:
    return _ZEROS[type.kind]() if type.kind in _ZEROS else None


_SELF_DECODING: Final = {"quantity", "time", "micro_time", "schema_or_array", "schema_or_bool", "schema_or_strings"}
_CLASSES: Final[dict[str, type]] = {"object": dict, "map": dict, "list": list}
_JSON_TYPE_NAMES: Final[dict[type, str]] = {str: "string", list: "array", dict: "object"}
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
