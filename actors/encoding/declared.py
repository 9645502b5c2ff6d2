"""The classes that an annotation permits. A decoder creates instances of no other classes that its data names."""

import dataclasses
import types
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache
from itertools import islice, permutations
from typing import Annotated, Any, Literal, Union, get_args, get_origin, is_typeddict
from uuid import UUID

from actors.encoding.annotations import read_type_hints
from actors.encoding.custom_types import SCALAR_TYPES, Address, is_pydantic_model, is_record

UNION_TYPES = (Union, types.UnionType)
_CLOSED_TYPES = SCALAR_TYPES | {date, timedelta, Decimal, UUID}
MAX_TRIED_RENAMINGS = 720
"""Enough for any new names of the six classes of one annotation."""


class DeclaredClasses:
    """The classes in ``annotation`` and in the annotations of their fields, and the subclasses of these classes."""

    def __init__(self, annotation: Any) -> None:
        self._annotation = annotation
        self._by_name: dict[str, type] = {}
        self._undeclared: set[type] = set()
        hints = list(iter_hints(annotation))
        classes = [hint for hint in hints if isinstance(hint, type)]
        self.has_class_union = any(is_class_union(hint) for hint in hints if not isinstance(hint, type))
        """Whether ``unions`` may be needed."""
        self.needs_supplement = any(cls in (datetime, time) or is_pydantic_model(cls) for cls in classes)
        """Whether msgspec alone may lose a part of a value that fits the annotation."""
        self.has_open_type = not _is_closed(annotation, set())
        """Whether a value may have a part of any type, as under ``Any`` or in a bare ``list``."""
        is_message = type(annotation).__name__ == "MessageMeta"  # A message is decoded as its own class.
        field_types = [hint for cls in classes for hint in _list_member_types(cls)]
        self.has_subclassed_record = _omits_subclass(field_types if is_message else [annotation, *field_types])
        """Whether a value may have an instance of a subclass where the annotation has only its base class."""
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


def _omits_subclass(annotations: list[Any]) -> bool:
    """Whether one of ``annotations`` names a record outside a union that has all the record's subclasses."""
    pending, visited = list(annotations), set[int]()
    for hint in pending:
        if id(hint) in visited:
            continue
        visited.add(id(hint))
        members = list_union_members(hint)
        classes = {cls for member in members if isinstance(cls := get_origin(member) or member, type)}
        if not all(classes.issuperset(iter_subclasses(cls)) for cls in classes if is_record(cls)):
            return True
        pending += [inner for member in members for inner in _list_inner_hints(member)]
    return False


def _is_closed(hint: Any, visited: set[type]) -> bool:
    """Whether each part of a value of ``hint`` has a declared type. False where that is not obvious."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is not None:
        members = arguments[:1] if origin is Annotated else () if origin is Literal else arguments
        return bool(arguments) and all(member is ... or _is_closed(member, visited) for member in members)
    if not isinstance(hint, type):
        return False
    if hint in _CLOSED_TYPES or hint in visited or issubclass(hint, Enum):
        return True
    visited.add(hint)
    return is_record(hint) and all(_is_closed(member, visited) for member in _list_member_types(hint))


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
    return {name: zlib.crc32(_describe_type(hint).encode()) for name, hint in _read_field_types(cls).items()}


def find_renamings(cls: type, field: str, signature: int, old_names: Collection[str]) -> dict[str, type] | None:
    """The classes that have replaced those with ``old_names``, if only that has changed the signature of a field."""
    annotation = _read_field_types(cls).get(field)
    short_names = [name.rpartition(":")[2].rpartition(".")[2] for name in old_names]
    matches = [
        dict(zip(old_names, classes, strict=True))
        for classes in islice(permutations(_list_named_classes(annotation), len(old_names)), MAX_TRIED_RENAMINGS)
        if zlib.crc32(_describe_type(annotation, dict(zip(classes, short_names, strict=True))).encode()) == signature
    ]
    return matches[0] if len(matches) == 1 else None


def is_empty_for_any_class(cls: type, field: str, empty: type) -> bool:
    """Whether a field names a class, and permits None or an ``empty`` collection, whatever that class is called."""
    annotation = _read_field_types(cls).get(field)
    members = [get_origin(member) or member for member in list_union_members(annotation)]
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
    return "|".join(sorted(parts)) if origin in UNION_TYPES else f"{_describe_type(origin)}[{','.join(parts)}]"


def list_union_members(hint: Any) -> list[Any]:
    """The members of a union, including those of the aliases and unions in it."""
    origin = get_origin(hint)
    if origin in UNION_TYPES:
        return [member for argument in get_args(hint) for member in list_union_members(argument)]
    if origin is Annotated:
        members = list_union_members(get_args(hint)[0])
        return members if len(members) > 1 or is_union_member(members[0]) else [hint]
    return list_union_members(hint.__value__) if origin is None and hasattr(hint, "__value__") else [hint]


def is_union_member(hint: Any) -> bool:
    """Whether ``hint`` is a model, or a record that is written as a map, which has room for the name of its class."""
    cls = get_origin(hint) or hint
    if not isinstance(cls, type) or issubclass(cls, tuple):
        return False
    is_array = getattr(getattr(cls, "__struct_config__", None), "array_like", False)
    return is_pydantic_model(cls) or (is_record(cls) and not is_array)


def is_class_union(hint: Any) -> bool:
    """Whether ``hint`` is a union that msgspec refuses because it could not tell the classes of the members apart."""
    if get_origin(hint) not in UNION_TYPES:
        return False
    members = [get_origin(member) or member for member in list_union_members(hint) if member is not type(None)]
    if len(members) < 2 or Any in members or not any(map(is_union_member, members)):
        return False
    maps = [cls for cls in members if is_union_member(cls) or cls in (dict, Mapping) or is_typeddict(cls)]
    are_tagged = all(getattr(getattr(cls, "__struct_config__", None), "tag", None) is not None for cls in maps)
    return any(map(is_pydantic_model, members)) or (len(maps) > 1 and not are_tagged)


def iter_hints(annotation: Any, *, with_subclasses: bool = False, with_model_fields: bool = True) -> Iterator[Any]:
    """The classes and unions in ``annotation``, and in the annotations of the fields of these classes."""
    pending, visited = [annotation], {}
    for hint in pending:
        if id(hint) in visited:
            continue
        visited[id(hint)] = hint
        origin = get_origin(hint)
        if origin in UNION_TYPES:
            yield hint
        elif origin not in (None, Annotated, Literal):
            pending.append(origin)
        elif origin is None and isinstance(hint, type):
            yield hint
            if with_model_fields or not is_pydantic_model(hint):
                pending += _list_member_types(hint)
            if with_subclasses and hint.__module__ not in ("builtins", "typing", "abc", "collections.abc"):
                pending += type.__subclasses__(hint)
        pending += _list_inner_hints(hint)


def _list_inner_hints(hint: Any) -> Iterable[Any]:
    """The types of the items of ``hint``, or those for which it stands."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Annotated:
        return arguments[:1]
    if origin is Literal:
        return map(type, arguments)
    if origin is not None or isinstance(hint, type):
        return arguments if _holds_arguments(origin) else ()
    names = ("__bound__", "__supertype__", "__value__")  # of a type variable, a ``NewType`` and a type alias
    return [*(getattr(hint, name, None) for name in names), *getattr(hint, "__constraints__", ())]


def _holds_arguments(origin: Any) -> bool:
    """Whether the values of a generic type contain values of its arguments. A ``Ref`` contains no messages."""
    return not (isinstance(origin, type) and issubclass(origin, Address | type))


def _list_member_types(cls: type) -> list[Any]:
    hints = list(_read_field_types(cls).values())
    if is_pydantic_model(cls):
        model: Any = cls
        generic = model.__pydantic_generic_metadata__
        hints += [generic["origin"], *generic["args"]]
        if model.__private_attributes__ or model.model_config.get("extra") == "allow":
            names = (*model.__private_attributes__, "__pydantic_extra__")
            hints += [hint for name, hint in read_type_hints(cls).items() if name in names]
    elif issubclass(cls, BaseException):
        hints += [hint for base in cls.__mro__ for hint in read_type_hints(vars(base).get("__init__")).values()]
    return hints


def _read_field_types(cls: type) -> dict[str, Any]:
    if is_pydantic_model(cls):
        return {name: field.annotation for name, field in cls.model_fields.items()}  # type: ignore[attr-defined]
    if dataclasses.is_dataclass(cls):
        hints = read_type_hints(cls)
        return {field.name: hints.get(field.name, field.type) for field in dataclasses.fields(cls)}
    return read_type_hints(cls) if is_record(cls) or issubclass(cls, dict | BaseException) else {}
