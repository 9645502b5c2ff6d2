"""Relates exact forms to plain data. No class of the application is needed."""

from collections.abc import Iterator
from typing import Any

import msgspec

from actors.encoding.exact import FORMS, ModelData
from actors.encoding.records import WHOLE


def list_members(form: Any, plain: Any) -> list[tuple[Any, Any, Any]]:
    """The key in ``plain``, the exact form and the plain form of each member that has both forms."""
    forms: dict[Any, Any] = {}
    match form, plain:
        case ["model", _, {"root": [_, root]}, *_], _ if is_root_model(form, plain):
            return [(WHOLE, root, plain)]
        case ["model", _, fields, *_], dict():
            forms = {name: field[1] for name, field in fields.items() if name in plain and field[1:]}
        case ["record", _, _, attributes], dict():
            forms = {name: item for name, item in attributes.items() if name in plain}
        case ((["list" | "tuple", *items] | ["deque", ["list", *items], _]), list()) if len(items) == len(plain):
            forms = dict(enumerate(items))
        case ["dict" | "OrderedDict", *parts], dict() if len(parts) == 2 * len(plain):
            forms = dict(zip(plain, parts[1::2], strict=True))
    return [(key, member, plain[key]) for key, member in forms.items()]


def is_model(form: Any) -> bool:
    return isinstance(form, list) and form[0] == "model"


def is_root_model(form: Any, plain: Any) -> bool:
    return ModelData(*form).fields.keys() == {"root"} and not (isinstance(plain, dict) and "root" in plain)


def iter_members(form: Any) -> Iterator[Any]:
    """The forms of the fields or items of ``form``, without private attributes."""
    match form:
        case ["model", _, fields, *_]:
            yield from (field[1] for field in fields.values() if field[1:])
        case ["record", _, _, attributes]:
            yield from attributes.values()
        case [tag, *parts] if tag in FORMS:
            yield from parts


def iter_field_names(form: Any) -> Iterator[str]:
    """The names of the fields of all models and records in ``form``."""
    members: dict[Any, Any] = {}
    match form:
        case ["model", *_]:
            model = ModelData(*form)
            members = {name: field[-1] for name, field in model.fields.items()} | model.private
        case ["record", _, _, attributes]:
            members = attributes
        case [tag, *parts] if tag in FORMS:
            yield from (name for part in parts for name in iter_field_names(part))
    for name, member in members.items():
        yield name
        yield from iter_field_names(member)


def convert_to_plain(form: Any) -> Any:
    """The plain data of an exact form, with the unlisted values of its models."""
    match form:
        case ["model", *_]:
            model = ModelData(*form)
            parts = {name: field[1] for name, field in model.fields.items()}
            if parts.keys() == {"root"}:
                return convert_to_plain(parts["root"])
            parts |= model.extra | model.private
            return {name: convert_to_plain(part) for name, part in parts.items()}
        case ["record", _, _, attributes]:
            return {name: convert_to_plain(part) for name, part in attributes.items()}
        case ["list" | "tuple" | "set" | "frozenset", *items]:
            return list(map(convert_to_plain, items))
        case ["dict" | "OrderedDict" | "Counter", *parts]:
            keys = (tuple(key) if isinstance(key, list) else key for key in map(convert_to_plain, parts[::2]))
            return dict(zip(keys, map(convert_to_plain, parts[1::2]), strict=True))
        case ["deque", part, _] | ["enum" | "secret", _, part] | ["Pattern", part, _]:
            return convert_to_plain(part)
        case ["json", _, text]:
            return msgspec.json.decode(text)
        case ["registered", _, data] | ["bytearray", data]:
            return data
        case ["int", text]:
            return text
        case [*_]:
            return msgspec.to_builtins(_join_standard_value(form), enc_hook=str)
    return form


def _join_standard_value(form: Any) -> Any:
    return FORMS[form[0]].join(*map(_join_standard_value, form[1:])) if isinstance(form, list) else form
