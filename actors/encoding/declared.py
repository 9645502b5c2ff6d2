"""The classes that an annotation permits. A decoder creates instances of no other classes that its data names."""

import dataclasses
import types
import zlib
from collections import abc
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime, time
from enum import Enum
from functools import cache
from itertools import islice, permutations
from typing import Annotated, Any, Literal, TypeAliasType, Union, get_args, get_origin

from actors.encoding.annotations import (
    find_class,
    list_union_members,
    read_annotations,
    read_fields,
    read_written_types,
    resolve,
)
from actors.encoding.custom_types import Address, is_pydantic_model, is_record, list_record_fields

MAX_TRIED_RENAMINGS = 720
"""Enough for any new names of the six classes of one annotation."""


class DeclaredClasses:
    """The classes in ``annotation`` and in the annotations of their fields, and the subclasses of these classes."""

    def __init__(self, annotation: Any) -> None:
        self._annotation = annotation
        self._by_name: dict[str, type] = {}
        self._undeclared: set[type] = set()
        classes = [hint for hint in iter_hints(annotation) if isinstance(hint, type)]
        self.needs_supplement = any(cls in (datetime, time) or is_pydantic_model(cls) for cls in classes)
        """Whether msgspec alone may lose a part of a value that fits the annotation."""
        self.has_abstract_sets = abc.Set in classes
        """Whether a ``frozenset`` may fit the annotation although it is decoded as a ``set``."""
        defaults = [field for cls in classes if dataclasses.is_dataclass(cls) for field in _list_defaults(cls)]
        self.has_class_defaults = bool(defaults)
        """Whether a decoded dataclass may read a default from its class."""
        self.has_omitted_defaults = not all(field.init for field in defaults) or any(map(_omits_defaults, classes))
        """Whether msgspec omits defaults even of the records that the application has created."""

    def __contains__(self, cls: type) -> bool:
        name = format_class_name(cls)
        if self._by_name.get(name) is cls:
            return True
        if cls not in self._undeclared:
            self._refresh()
            if self._by_name.get(name) is not cls:
                self._undeclared.add(cls)
        return self._by_name.get(name) is cls

    def find(self, name: str) -> type | None:
        """The class called ``name``, or else the only class that has this name in another module."""
        if name not in self._by_name:
            self._refresh()
        if name in self._by_name:
            return self._by_name[name]
        moved = [cls for cls in self._by_name.values() if cls.__qualname__ == name.partition(":")[2]]
        return moved[0] if len(moved) == 1 else None

    def _refresh(self) -> None:
        """Include the subclasses that were defined meanwhile. Of two classes with one name, the annotated one wins."""
        hints = [*iter_hints(self._annotation, with_subclasses=True), *iter_hints(self._annotation)]
        self._by_name = {format_class_name(hint): hint for hint in hints if isinstance(hint, type)}


def _list_defaults(cls: Any) -> list[dataclasses.Field[Any]]:
    return [field for field in dataclasses.fields(cls) if field.default is not dataclasses.MISSING]


def _omits_defaults(cls: type) -> bool:
    return bool(getattr(getattr(cls, "__struct_config__", None), "omit_defaults", False))


def describe_redefinition(cls: type, others: Iterable[type]) -> str:
    """Name the cause if one of ``others`` is another definition of ``cls``, as in a notebook. Otherwise empty."""
    if not any(other is not cls and format_class_name(other) == format_class_name(cls) for other in others):
        return ""
    return (
        f"; {cls.__qualname__} was defined again, for example by a notebook cell or a reload: "
        "define the classes that refer to it again too, and spawn their actors again; "
        "if the script is rerun, as by Streamlit, move the classes to an imported module"
    )


def format_class_name(cls: type) -> str:
    return f"{cls.__module__}:{cls.__qualname__}"


def iter_subclasses(cls: type) -> Iterator[type]:
    """All classes that derive from ``cls``, the older of two siblings first."""
    subclasses: list[type] = type.__subclasses__(cls)
    for subclass in subclasses:
        yield subclass
        yield from iter_subclasses(subclass)


@cache
def compute_field_signatures(cls: type) -> dict[str, int]:
    """A checksum of the type of each field, which shows whether a writer and a reader agree on the type."""
    return {name: zlib.crc32(_describe_type(hint).encode()) for name, hint in _read_written_fields(cls).items()}


def find_renamings(cls: type, field: str, signature: int, old_names: Collection[str]) -> dict[str, type] | None:
    """The classes that have replaced those with ``old_names``, if only that has changed the signature of a field."""
    annotation = _read_written_fields(cls).get(field)
    short_names = [name.rpartition(":")[2].rpartition(".")[2] for name in old_names]
    matches = [
        dict(zip(old_names, classes, strict=True))
        for classes in islice(permutations(_list_named_classes(annotation), len(old_names)), MAX_TRIED_RENAMINGS)
        if zlib.crc32(_describe_type(annotation, dict(zip(classes, short_names, strict=True))).encode()) == signature
    ]
    return matches[0] if len(matches) == 1 else None


def is_empty_for_any_class(cls: type, field: str, empty: type) -> bool:
    """Whether a field names a class, and permits None or an ``empty`` collection, whatever that class is called."""
    annotation = _read_written_fields(cls).get(field)
    members = map(find_class, list_union_members(resolve(annotation, cls).hint))
    return empty in members and bool(_list_named_classes(annotation))


def _list_named_classes(annotation: Any) -> list[type]:
    """The models, records and enums that ``annotation`` itself names."""
    if get_origin(annotation) is not None:
        return list(dict.fromkeys(cls for argument in get_args(annotation) for cls in _list_named_classes(argument)))
    is_class = isinstance(annotation, type)
    is_named = is_class and (is_pydantic_model(annotation) or is_record(annotation) or issubclass(annotation, Enum))
    return [annotation] if is_named else []


def _describe_type(annotation: Any, names: Mapping[type, str] = types.MappingProxyType({})) -> str:
    """A description that depends neither on modules nor on the way in which a union is written."""
    origin, arguments = get_origin(annotation), get_args(annotation)
    if isinstance(annotation, type) and annotation in names:
        return names[annotation]
    if origin is None:
        return getattr(annotation, "__name__", None) or repr(annotation)
    if origin is Annotated:
        return _describe_type(arguments[0], names)
    parts = [_describe_type(argument, names) for argument in arguments]
    return "|".join(sorted(parts)) if origin is Union else f"{_describe_type(origin)}[{','.join(parts)}]"


def is_typed_dict(cls: Any) -> bool:
    """``typing.is_typeddict`` does not know the classes of ``typing_extensions``."""
    return isinstance(cls, type) and issubclass(cls, dict) and hasattr(cls, "__required_keys__")


def is_union_member(hint: Any) -> bool:
    """Whether ``hint`` is a model, or a record that is written as a map, which has room for the name of its class."""
    cls = find_class(hint)
    if not isinstance(cls, type) or issubclass(cls, tuple):
        return False
    is_array = getattr(getattr(cls, "__struct_config__", None), "array_like", False)
    return is_pydantic_model(cls) or (is_record(cls) and not is_array)


def is_dict_union(hint: Any) -> bool:
    """Whether ``hint`` is a union of several kinds of dicts, such as ``TypedDict`` classes."""
    return sum(map(_is_dict, map(find_class, list_union_members(hint)))) > 1


def _is_dict(cls: Any) -> bool:
    return cls in (dict, Mapping) or is_typed_dict(cls)


def _is_class_union(hint: Any) -> bool:
    """Whether ``hint`` is a union that msgspec refuses because it could not tell the classes of the members apart."""
    members = [find_class(member) for member in list_union_members(hint) if member is not type(None)]
    if len(members) < 2 or Any in members:
        return False
    maps = [cls for cls in members if is_union_member(cls) or _is_dict(cls)]
    are_tagged = all(getattr(getattr(cls, "__struct_config__", None), "tag", None) is not None for cls in maps)
    return any(map(is_pydantic_model, members)) or (len(maps) > 1 and not are_tagged)


def needs_stand_ins(annotation: Any) -> bool:
    """Whether msgspec would meet a type that only ``unions`` can decode. pydantic handles those inside its models."""
    for hint in iter_hints(annotation, with_model_fields=False):
        if not isinstance(hint, type):
            if isinstance(hint, TypeAliasType) or _is_class_union(hint):
                return True
        elif _has_fields(hint) and not all(field.is_native for field in read_fields(hint).values()):
            return True
    return False


def iter_hints(annotation: Any, *, with_subclasses: bool = False, with_model_fields: bool = True) -> Iterator[Any]:
    """The classes, unions and recursive aliases in a resolved annotation, and in the fields of these classes."""
    pending, visited, generics = [annotation], {}, list[Any]()
    for hint in pending:
        if id(hint) in visited:
            continue
        visited[id(hint)] = hint
        origin = get_origin(hint)
        if origin is Union or isinstance(hint, TypeAliasType):
            yield hint
        elif origin not in (None, Annotated, Literal):
            pending.append(origin)
            if _has_fields(origin) and hint not in generics:
                generics.append(hint)
                pending += read_field_types(hint).values()
        elif origin is None and isinstance(hint, type):
            yield hint
            if with_model_fields or not is_pydantic_model(hint):
                pending += _list_member_types(hint)
            if with_subclasses and hint.__module__ not in ("builtins", "typing", "abc", "collections.abc"):
                pending += type.__subclasses__(hint)
        pending += _list_inner_hints(hint)


def _list_inner_hints(hint: Any) -> Iterable[Any]:
    """The types of the items of ``hint``, or the one for which it stands. A ``Ref`` contains no messages."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Annotated:
        return arguments[:1]
    if origin is Literal:
        return map(type, arguments)
    if isinstance(hint, TypeAliasType):
        return [hint.__value__]
    return () if isinstance(origin, type) and issubclass(origin, Address | type) else arguments


def _list_member_types(cls: Any) -> list[Any]:
    if is_pydantic_model(cls):
        generic = cls.__pydantic_generic_metadata__
        written = [*_read_written_fields(cls).values(), generic["origin"], *generic["args"]]
        hints = [resolve(hint, cls).hint for hint in written]
        if cls.__private_attributes__ or cls.model_config.get("extra") == "allow":
            names = (*cls.__private_attributes__, "__pydantic_extra__")
            hints += [field.hint for name, field in read_fields(cls).items() if name in names]
        return hints
    if issubclass(cls, BaseException):
        methods = [method for base in cls.__mro__ if (method := vars(base).get("__init__"))]
        hints = [resolve(hint, method).hint for method in methods for hint in read_annotations(method).values()]
        return [*(field.hint for field in read_fields(cls).values()), *hints]
    return list(read_field_types(cls).values()) if _has_fields(cls) else []


def _has_fields(cls: Any) -> bool:
    return isinstance(cls, type) and (is_record(cls) or is_typed_dict(cls))


def read_field_types(hint: Any) -> dict[str, Any]:
    """The resolved types of the fields of a record or ``TypedDict``, which may have type arguments."""
    fields, names = read_fields(hint), list_record_fields(find_class(hint))
    return {name: fields[name].hint if name in fields else Any for name in (fields if names is None else names)}


def _read_written_fields(cls: type) -> dict[str, Any]:
    if is_pydantic_model(cls):
        return {name: field.annotation for name, field in cls.model_fields.items()}  # type: ignore[attr-defined]
    hints = read_written_types(cls)
    if dataclasses.is_dataclass(cls):
        return {field.name: hints.get(field.name, field.type) for field in dataclasses.fields(cls)}
    return hints
