"""Decodes objects as Go does: checks them against their type, prunes unknown fields and reports errors.

`check_and_prune` first runs a compiled test, which nearly all objects pass without a change. Only the others go through
the slower `decoding.ObjectDecoder`.
"""

import re
from dataclasses import dataclass, field
from functools import partial
from operator import is_, is_not_none
from typing import Any, Final

from orchestrator.api.codec.decoding import ObjectDecoder, drops_empty, is_canonical_scalar, keeps_null
from orchestrator.api.schema import ConformanceTest, Field, Type
from orchestrator.apimachinery.encoded import Object

_class = type
_STRINGS: Final = frozenset({str})

_match_canonical_quantity = re.compile(r"0|[1-9][0-9]{0,2}(?:m|k|M|G|T|Ki|Mi|Gi|Ti)?").fullmatch
"""Quantities that are obviously in canonical form: 0 to 999 of any unit."""

_LEAP_YEAR = r"[0-9]{2}(?:0[48]|[2468][048]|[13579][26])"
_DAY = r"(?:0[1-9]|1[0-2])-(?:0[1-9]|1[0-9]|2[0-8])|(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31"
_DATE = f"(?:[0-9]{{4}}-(?:{_DAY})|{_LEAP_YEAR}-02-29)"
"""Every valid date, except February 29 of years that end in 00, which is left to the slower decoder."""
_CLOCK = r"(?:[01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]"
_match_canonical_time = re.compile(f"{_DATE}T{_CLOCK}Z").fullmatch
match_canonical_micro_time = re.compile(rf"{_DATE}T{_CLOCK}\.[0-9]{{6}}Z").fullmatch


@dataclass(slots=True)
class DecodeResult:
    """The result of a check. ``obj`` is the given object itself if nothing had to change."""

    obj: Any
    unknown: list[str] = field(default_factory=list)
    """Strict decoding errors in Kubernetes' words: ``unknown field "spec.foo"``."""
    errors: list[str] = field(default_factory=list)
    """Decoding errors in Kubernetes' words. Go reports only the first (400 BadRequest)."""
    conversion_error: str = ""
    """The first decoding error as a strategic merge patch words it; "" if the wording is the same."""


def check_and_prune(obj: Object, type: Type) -> DecodeResult:
    """Checks ``obj`` against ``type`` and prunes it. ``obj`` itself is not changed."""
    try:
        if (type.conforms or get_conformance_test(type))(obj):
            return DecodeResult(obj)
    except RecursionError:
        pass  # `ObjectDecoder` counts the depth and reports the error.
    decoder = ObjectDecoder()
    pruned = decoder.decode(obj, type)
    return DecodeResult(pruned, list(decoder.unknown), decoder.errors, decoder.conversion_error)


def get_conformance_test(type: Type) -> ConformanceTest:
    """A test whether Go would decode a value and write it back unchanged. It is compiled once for each type."""
    if type.conforms is None:
        type.conforms = _compile_test(type)
    return type.conforms


def _compile_test(type: Type) -> ConformanceTest:
    if type.kind == "object":
        return _compile_object_test(type)
    if type.kind == "list":
        return _compile_list_test(type)
    if type.kind == "map":
        return _compile_map_test(type)
    return _accept_any if type.structural else _TESTS[type.kind]


def _compile_object_test(type: Type) -> ConformanceTest:
    fields, preserve, structural = type.fields, type.preserve_unknown, type.structural
    tests: dict[str, Any] = {name: str for name, field_info in fields.items() if _is_optional_string(field_info)}

    def compile_field(key: str) -> ConformanceTest:
        field_info = fields.get(key)
        if field_info is None:
            return _accept_any if preserve else _reject_any
        test = _compile_field_test(field_info)
        if keeps_null(type, key):
            test = _allow_null(test)
        tests[key] = test
        return test

    def object_conforms(value: Any) -> bool:
        if value.__class__ is not dict:
            return structural
        for key, item in value.items():
            expected = tests.get(key)
            if expected is str:
                if item.__class__ is not str or not item:
                    return False
            elif not (expected or compile_field(key))(item):
                return False
        return True

    return object_conforms


def _is_optional_string(field_info: Field) -> bool:
    """Whether the field is an optional string, as most are. The test of the object checks such fields inline."""
    return field_info.type.kind == "string" and drops_empty(field_info)


def _compile_field_test(field_info: Field) -> ConformanceTest:
    """Compiles the test of a field. This happens at the field's first value, because types can be recursive."""
    if field_info.type.kind == "json" and not field_info.type.structural:
        return is_not_none
    if not drops_empty(field_info):
        return get_conformance_test(field_info.type)
    match field_info.type.kind:
        case "list":
            return _compile_list_test(field_info.type, may_be_empty=False)
        case "map":
            return _compile_map_test(field_info.type, may_be_empty=False)
        case "boolean":
            return partial(is_, True)
    test = get_conformance_test(field_info.type)
    return lambda value: bool(value) and test(value)


def _allow_null(test: ConformanceTest) -> ConformanceTest:
    return lambda value: value is None or test(value)


def _compile_list_test(type: Type, *, may_be_empty: bool = True) -> ConformanceTest:
    items, structural = type.items, type.structural
    assert items is not None
    if items.kind == "string" and not structural:
        min_length = 0 if may_be_empty else 1
        return lambda value: (
            value.__class__ is list and min_length <= len(value) and _STRINGS.issuperset(map(_class, value))
        )

    def list_conforms(value: Any) -> bool:
        if value.__class__ is not list:
            return structural
        item_test = items.conforms or get_conformance_test(items)
        for item in value:
            if not item_test(item):
                return False
        return may_be_empty or bool(value)

    return list_conforms


def _compile_map_test(type: Type, *, may_be_empty: bool = True) -> ConformanceTest:
    items, structural = type.items, type.structural
    assert items is not None
    is_text = items.kind == "string" and not structural

    def map_conforms(value: Any) -> bool:
        if value.__class__ is not dict:
            return structural
        if is_text:
            return (may_be_empty or bool(value)) and _STRINGS.issuperset(map(_class, value.values()))
        item_test = items.conforms or get_conformance_test(items)
        for item in value.values():
            if not item_test(item):
                return False
        return may_be_empty or bool(value)

    return map_conforms


def _accept_any(_value: Any) -> bool:
    return True


def _reject_any(_value: Any) -> bool:
    return False


def _make_scalar_test(kind: str) -> ConformanceTest:
    return lambda value: is_canonical_scalar(value, kind)


_TESTS: Final[dict[str, ConformanceTest]] = {
    "string": lambda value: value.__class__ is str,
    "boolean": lambda value: value.__class__ is bool,
    "int32": lambda value: value.__class__ is int and -0x8000_0000 <= value <= 0x7FFF_FFFF,
    "int64": lambda value: value.__class__ is int and -(1 << 63) <= value < 1 << 63,
    "number": _make_scalar_test("number"),
    "bytes": _make_scalar_test("bytes"),
    "int_or_string": lambda value: value.__class__ is str or is_canonical_scalar(value, "int32"),
    "quantity": lambda value: (
        value.__class__ is str
        and (_match_canonical_quantity(value) is not None or is_canonical_scalar(value, "quantity"))
    ),
    "time": lambda value: value.__class__ is str and _match_canonical_time(value) is not None,
    "micro_time": lambda value: value.__class__ is str and match_canonical_micro_time(value) is not None,
    "raw": is_not_none,
    "fields": is_not_none,
    "json": _accept_any,
    "any": _accept_any,
    "schema_or_bool": lambda value: value.__class__ is bool,
    # Left to `ObjectDecoder`, which drops unknown fields of these kinds without an error.
    "schema_or_array": _reject_any,
    "schema_or_strings": _reject_any,
}
