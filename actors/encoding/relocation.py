"""Keeps the exact forms of models and times when a migration moves their plain data, or edits other fields."""

import zlib
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, time
from typing import Any, NamedTuple

from actors.encoding.custom_types import find_registered_base, is_pydantic_model
from actors.encoding.declared import DeclaredClasses
from actors.encoding.exact import ExactWriter, Inexact, ModelData
from actors.encoding.form_parts import list_members
from actors.encoding.supplement import CLASS_KEY
from actors.encoding.typed import Formats, Position, TypedCodec, list_valid_corrections, loses_zone

Path = tuple[Any, ...]
"""The keys and indexes that lead to a part. Unlike a position, a path stays valid when other keys are removed."""
NO_LIMITS: list[Any] = ["edited", {}, None]
"""The form of an edited part without a bounded deque."""


class Origin(NamedTuple):
    """A part of the data before the migration."""

    path: Path
    data: Any
    exact: Any
    """None for a part that only has the same content as a model or a time."""


class Relocation:
    """The exact forms of ``sources``, which has the decoded plain form and the supplement of each value by its name.

    A part of a result gets the exact form of the same object, or else of a part with the same content.
    ``originals`` has the source of each edited dict of the result, by the ID of that dict.
    """

    def __init__(self, formats: Formats, sources: dict[str, tuple[Any, bytes]], originals: dict[int, Any]) -> None:
        self._formats = formats
        self._originals = originals
        parts = (part for source in sources.values() for part in iter_exact_parts(formats, *source, []))
        exact_forms = {id(data): (data, exact) for data, exact in parts}
        self._models = {key: exact for key, (_, exact) in exact_forms.items() if exact[0] == "model"}
        self._shapes = {_measure(data) for data, _ in exact_forms.values()}
        self._by_id: dict[int, Origin] = {}
        self._by_content: dict[bytes, dict[Path, Origin]] = {}
        for name, (tree, _) in sources.items() if exact_forms else ():
            for _, path, data in _walk(tree, (), (name,)):
                if _measure(data) in self._shapes:
                    origin = Origin(path, data, exact_forms.get(id(data), (None, None))[1])
                    self._by_id[id(data)] = self._by_content.setdefault(self._encode_content(data), {})[path] = origin

    def build_supplement(self, name: str, tree: Any, typed: TypedCodec | None) -> bytes:
        """The supplement of the new value ``tree``, which ``typed`` will decode, if that is known."""
        corrections: list[tuple[Position, int, Any]] = []
        covered = None
        for position, path, data in _walk(tree, (), (name,)):
            if covered is not None and position[: len(covered)] == covered:
                continue
            if (exact := self._find_exact_form(path, data, typed)) is not None:
                corrections.append((position, zlib.crc32(self._formats.encode(data)), exact))
                covered = position if exact[0] != "model" or ModelData(*exact).complete else None
        return self._formats.encode(corrections) if corrections else b""

    def _find_exact_form(self, path: Path, data: Any, typed: TypedCodec | None) -> Any:
        is_model = is_pydantic_model(type(data)) and find_registered_base(type(data)) is None
        if is_model or (isinstance(data, datetime | time) and loses_zone(data)):  # The migration has created it.
            with suppress(Inexact):
                return ExactWriter(DeclaredClasses(type(data))).write(data)
        origin = self._find_origin(path, data) if _measure(data) in self._shapes else None
        if origin is None or origin.exact is None:
            original = self._originals.get(id(data))
            if id(original) not in self._models:
                return None
            origin = Origin(path, original, self._keep_unedited_fields(self._models[id(original)], original, data))
        is_retagged = isinstance(data, dict) and data.get(CLASS_KEY) != origin.data.get(CLASS_KEY)
        return (
            None if is_retagged and CLASS_KEY in data and _has_other_class(data, origin.exact, typed) else origin.exact
        )

    def _keep_unedited_fields(self, exact: Any, old: Any, new: dict[Any, Any]) -> ModelData:
        """The incomplete exact form of an edited model."""
        model = ModelData(*exact)
        if model.fields.keys() == {"root"} and "root" not in old:
            old, new = {"root": old}, {"root": new}
        forms = {name: field[1] if field[1:] else old.get(name) for name, field in model.fields.items()}
        fields = {name: [model.fields[name][0], form] for name, form in self._subtract_all(forms, old, new).items()}
        extra = {name: form for name, form in self._subtract_all(model.extra, old, new).items() if not _is_edited(form)}
        fields_set = [name for name in model.fields_set if name in fields or name in extra]
        return ModelData("model", model.name, fields, fields_set, extra, {}, False, None)

    def _subtract_all(self, forms: dict[Any, Any], old: dict[Any, Any], new: dict[Any, Any]) -> dict[Any, Any]:
        parts = {key: self._subtract(forms[key], old[key], new[key]) for key in forms if key in old and key in new}
        return {key: form for key, form in parts.items() if form != NO_LIMITS}

    def _subtract(self, form: Any, old: Any, new: Any) -> Any:
        """Validation decides the value of an edited field. A model in it has its own correction."""
        return form if self._formats.encode(old) == self._formats.encode(new) else self._find_limits(form, old, new)

    def _find_limits(self, form: Any, old: Any, new: Any) -> list[Any]:
        """The limit of ``new`` if it is a deque, and those of its parts by their keys or indexes."""
        limit = None
        match form, old, new:
            case ["record", _, _, forms], dict(), dict():
                pass
            case ["dict" | "OrderedDict", *parts], dict(), dict() if len(parts) == 2 * len(old):
                forms = dict(zip(old, parts[1::2], strict=True))
            case ["list" | "tuple", *items], list(), list():
                forms = dict(enumerate(items))
            case ["deque", ["list", *items], limit], list(), list():
                forms = dict(enumerate(items))
            case ["edited", forms, limit], dict() | list(), _ if type(new) is type(old):  # by an earlier migration
                pass
            case _:
                return NO_LIMITS
        pairs = [(key, source) for key, source in self._pair_keys(old, new) if source in forms]
        limits = {key: self._find_limits(forms[source], old[source], new[key]) for key, source in pairs}
        return ["edited", {key: part for key, part in limits.items() if part != NO_LIMITS}, limit]

    def _pair_keys(self, old: Any, new: Any) -> Iterator[tuple[Any, Any]]:
        """The key or index of each collection in ``new``, and that of its source in ``old``."""
        old_items, new_items = (parts if isinstance(parts, dict) else dict(enumerate(parts)) for parts in (old, new))
        keys_by_id = {id(item): key for key, item in old_items.items()}
        for key, item in new_items.items():
            source = keys_by_id.get(id(self._originals.get(id(item), item)), key)
            if isinstance(item, dict | list) and source in old_items:
                yield key, source

    def _find_origin(self, path: Path, data: Any) -> Origin | None:
        twins = self._by_content.get(self._encode_content(data), {})
        if not (isinstance(data, dict | list | datetime) or (isinstance(data, str) and len(data) > 1)):
            return twins.get(path)  # Python shares such objects.
        if id(data) in self._by_id:
            return self._by_id[id(data)]
        if isinstance(data, str) or not twins:
            return twins.get(path)
        key = path if path in twins else next(iter(twins))
        twins[key] = twins.pop(key)  # The next copy gets the next of the equal parts.
        return twins[key]

    def _encode_content(self, data: Any) -> bytes:
        if isinstance(data, dict):
            data = {key: item for key, item in data.items() if key != CLASS_KEY}
        return self._formats.encode(data)


def iter_exact_parts(formats: Formats, tree: Any, supplement: bytes, valid: list[Any]) -> Iterator[tuple[Any, Any]]:
    """The data and exact form of each valid correction, and of the models and times inside. Fills ``valid``."""
    for entry, data in list_valid_corrections(formats, tree, supplement):
        valid.append(entry)
        yield data, entry[2]
        yield from _iter_nested_parts(data, entry[2])


def _is_edited(form: Any) -> bool:
    return isinstance(form, list) and form[0] == "edited"


def _has_other_class(data: dict[str, Any], exact: Any, typed: TypedCodec | None) -> bool:
    """Whether a migration has turned a model into another member of its union, while its own class still exists."""
    name = ModelData(*exact).name
    if name.endswith((f":{data[CLASS_KEY]}", f".{data[CLASS_KEY]}")):
        return False
    return typed is None or typed.declared.find(name) is not None


def _iter_nested_parts(data: Any, exact: Any) -> Iterator[tuple[Any, Any]]:
    for _, item, part in list_members(exact, data):
        match item, part:
            case (["model", *_], dict()) | (["datetime" | "time", _, _, ["ZoneInfo", _]], str()) if part is not data:
                yield part, item
        yield from _iter_nested_parts(part, item)


def _measure(data: Any) -> tuple[type, int]:
    """A cheap summary that equal parts share."""
    if isinstance(data, dict):
        return dict, len(data) - (CLASS_KEY in data)
    return type(data), len(data) if isinstance(data, list | str) else 0


def _walk(node: Any, position: Position, path: Path) -> Iterator[tuple[Position, Path, Any]]:
    """All parts, each before its own parts."""
    yield position, path, node
    if isinstance(node, dict):
        for index, (key, item) in enumerate(node.items()):
            if not isinstance(key, tuple):
                yield (*position, 2 * index), (*path, key, None), key
            yield from _walk(item, (*position, 2 * index + 1), (*path, key))
    elif isinstance(node, list | tuple):
        for index, item in enumerate(node):
            yield from _walk(item, (*position, index), (*path, index))
