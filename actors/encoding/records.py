"""Compares the records in a value with their plain data: finds the fields that only one of the two has."""

import dataclasses
from collections import deque
from collections.abc import Iterator
from datetime import datetime, time
from typing import Any

import msgspec

from actors.encoding.custom_types import SCALAR_TYPES, find_registered_base, is_pydantic_model, list_record_fields

WHOLE: Any = object()
"""The key of a member that has the whole data of its value, as the root of a ``RootModel`` does."""


def store_class_defaults(value: Any) -> None:
    """Give each dataclass in ``value`` the defaults that it reads from its class, because msgspec omits those."""
    if isinstance(value, dict):
        members = [*value, *value.values()]
    elif isinstance(value, list | tuple | set | frozenset):
        members = list(value)
    else:
        names = [name for name in _list_fields(type(value)) or () if hasattr(value, name)]
        members = [getattr(value, name) for name in names]
        if dataclasses.is_dataclass(value) and hasattr(value, "__dict__"):
            for name, member in zip(names, members, strict=True):
                if getattr(type(value), name, msgspec.UNSET) is member:
                    vars(value).setdefault(name, member)
    for member in members:
        if type(member) not in SCALAR_TYPES:
            store_class_defaults(member)


def add_omitted_defaults(value: Any, data: Any) -> None:
    """Append the fields that msgspec has left out of ``data``, the plain form of ``value``."""
    for _, record, part in pair_records(value, data, ""):
        if isinstance(record, msgspec.Struct) or dataclasses.is_dataclass(record):
            is_array, has_tag = isinstance(part, list), _has_tag(record)
            fields = [(key, getattr(record, name, msgspec.UNSET)) for key, name in _map_keys_to_names(record).items()]
            for key, item in fields[len(part) - has_tag :] if is_array else fields:
                if item is msgspec.UNSET or isinstance(item, datetime | time) or is_pydantic_model(type(item)):
                    if is_array:  # These values have no plain form, or would need a supplement.
                        break
                elif is_array:
                    part.append(item)
                else:
                    part.setdefault(key, item)


def iter_undeclared_keys(value: Any, data: Any, path: str) -> Iterator[tuple[str, Any]]:
    """The path and the key of each entry of ``data`` that was ignored when ``data`` was decoded to ``value``."""
    for record_path, record, part in pair_records(value, data, path):
        if isinstance(part, dict):
            tag_field = getattr(getattr(record, "__struct_config__", None), "tag_field", None)
            known = {tag_field, *(record if isinstance(record, dict) else _map_keys_to_names(record))}
            if is_pydantic_model(type(record)):
                known.update(record.__private_attributes__, record.__pydantic_computed_fields__)
            yield from ((f"{record_path}.{key}", key) for key in part if key not in known)


def pair_records(value: Any, data: Any, path: str, *, has_every_model: bool = False) -> Iterator[tuple[str, Any, Any]]:
    """Each record, model and ``TypedDict`` with its path and its data, unless the application converts that data.

    With ``has_every_model``, the conversions of models do not matter.
    """
    has_fields, members = split_value(value, data, has_every_model=has_every_model)
    if has_fields:
        yield path, value, data
    for member, key, step in members:
        part = data if key is WHOLE else data[key]
        yield from pair_records(member, part, path + step, has_every_model=has_every_model)


def split_value(value: Any, data: Any, *, has_every_model: bool = False) -> tuple[bool, list[tuple[Any, Any, str]]]:
    """Whether ``pair_records`` yields ``value``, and each member with its key in ``data`` and its path."""
    if not isinstance(data, dict | list) or find_registered_base(type(value)) is not None:
        return False, []
    if is_pydantic_model(type(value)):
        from actors.encoding.pydantic_models import list_unconverted_fields  # pydantic is optional

        names = list(type(value).model_fields) if has_every_model else list_unconverted_fields(type(value))
        if names is not None and value.__pydantic_root_model__:
            return False, [(getattr(value, name), WHOLE, "") for name in names]
        if names is not None and isinstance(data, dict):
            return True, [(getattr(value, name, None), name, f".{name}") for name in names if name in data]
    elif _list_fields(type(value)) is not None:
        keys = _map_keys_to_names(value)
        if isinstance(data, dict):
            return True, [(getattr(value, name, None), key, f".{key}") for key, name in keys.items() if key in data]
        positions = zip(range(_has_tag(value), len(data)), keys.items(), strict=False)
        return True, [(getattr(value, name, None), position, f".{key}") for position, (key, name) in positions]
    elif isinstance(value, dict) and isinstance(data, dict):
        if value.keys() <= data.keys():
            return True, [(item, key, f".{key}") for key, item in value.items()]
        if len(value) == len(data):  # The keys were converted, for example to UUIDs.
            return False, [(item, key, f".{key}") for key, item in zip(data, value.values(), strict=True)]
    elif isinstance(data, list) and _has_comparable_items(value):
        return False, [(item, position, "[]") for position, item in zip(range(len(data)), value, strict=False)]
    return False, []


def _has_comparable_items(value: Any) -> bool:
    """A set has another order than its data, which does not matter if all items have one class."""
    if isinstance(value, set | frozenset):
        return len(set(map(type, value))) == 1
    return isinstance(value, list | tuple | deque)


def _has_tag(record: Any) -> bool:
    return getattr(getattr(record, "__struct_config__", None), "tag", None) is not None


def _list_fields(cls: type) -> Any:
    return None if is_pydantic_model(cls) else list_record_fields(cls)


def _map_keys_to_names(record: Any) -> dict[str, str]:
    names = _list_fields(type(record))
    if names is None:
        names = [*type(record).model_fields, *(record.model_extra or ())]
    return dict(zip(getattr(record, "__struct_encode_fields__", names), names, strict=True))
