"""Pods and Nodes as the CEL expressions of Stages see them. KWOK evaluates those on Go structs, not on JSON."""

from typing import Any

from orchestrator.api.cel.library.times import parse_timestamp
from orchestrator.api.cel.values import TYPES
from orchestrator.api.schema import Type

ZERO_TIME = "0001-01-01T00:00:00Z"
_TIMES = ("time", "micro_time")
_ZEROS: dict[str, Any] = {
    **dict.fromkeys(("int32", "int64", "int_or_string"), 0),
    **dict.fromkeys(_TIMES, ZERO_TIME),
    "string": "",
    "boolean": False,
    "number": 0.0,
    "quantity": "0",
    "list": [],
    "map": {},
    "object": {},
}


class TypedObject(dict[str, Any]):
    """An unset field has its zero value, although ``has`` is false for it. A time is a timestamp."""

    def __init__(self, fields: dict[str, Any], type: Type) -> None:
        super().__init__(fields)
        self._type = type

    def __getitem__(self, name: str) -> Any:
        field = self._type.fields.get(name)
        return super().__getitem__(name) if field is None else _convert_value(self.get(name), field.type)


TYPES[TypedObject] = TYPES[dict]


def _convert_value(value: Any, type: Type) -> Any:
    if value is None:
        value = _ZEROS.get(type.kind)
    if type.kind == "object":
        return TypedObject(value, type)
    if type.kind == "list" and type.items is not None:
        return [_convert_value(item, type.items) for item in value]
    return parse_timestamp(value) if type.kind in _TIMES else value
