"""Converts pydantic models to plain data and back, for messages and for stored state.

Models are dumped in pydantic's Python mode, because its JSON mode masks secrets and rejects arbitrary bytes.
"""

from __future__ import annotations

from pathlib import PurePath
from typing import Any

from pydantic import BaseModel, RootModel, TypeAdapter

UNSET_KEY = "//unset"
"""The key under which an encoded model lists the fields that are not in its ``model_fields_set``."""

_any_adapter: TypeAdapter[Any] = TypeAdapter(Any)


def dump_model(model: BaseModel, registered_types: tuple[type, ...]) -> Any:
    """Convert ``model`` to data that msgspec can encode. Values of ``registered_types`` are left to their encoders."""
    data = _convert_values(model.model_dump(by_alias=False, round_trip=True, warnings=False), registered_types)
    unset_names = sorted(type(model).model_fields.keys() - model.model_fields_set)
    if unset_names and isinstance(data, dict) and not isinstance(model, RootModel):
        data[UNSET_KEY] = unset_names
    return data


def load_model(cls: type[BaseModel], data: Any) -> BaseModel:
    """Validate the result of ``dump_model``. Raises pydantic's ``ValidationError``, which is a ``ValueError``."""
    unset_names = data.pop(UNSET_KEY, ()) if isinstance(data, dict) else ()
    model = cls.model_validate(data, strict=False, by_alias=False, by_name=True)
    model.model_fields_set.difference_update(unset_names)
    return model


def _convert_values(value: Any, registered_types: tuple[type, ...]) -> Any:
    """Replace the values that only pydantic can serialize, such as URLs, paths and secrets."""
    if value is None or isinstance(value, (str, int, float, bytes, *registered_types)):
        return value
    if isinstance(value, dict):
        return {
            key if isinstance(key, tuple) else _convert_values(key, registered_types): _convert_values(
                item, registered_types
            )
            for key, item in value.items()
        }
    if isinstance(value, list | tuple | set | frozenset):
        return [_convert_values(item, registered_types) for item in value]
    if isinstance(value, PurePath):
        return str(value)
    if hasattr(value, "get_secret_value"):
        return _convert_values(value.get_secret_value(), registered_types)
    try:
        return _any_adapter.dump_python(value, mode="json")
    except ValueError:  # The codec encodes a ``Ref``, and reports any other type.
        return value
