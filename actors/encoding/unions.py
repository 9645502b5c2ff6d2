"""Types that msgspec refuses: unions of several models, dataclasses or ``TypedDict`` classes, and recursive aliases.

A model or record in such a union is written with the name of its class under ``CLASS_KEY``, which a reader of a single
class ignores. For decoding, msgspec gets the annotation with a *stand-in* class for each such type, and for each record
that contains one. msgspec passes the data at a stand-in to a hook, which converts that data.
"""

import dataclasses
from collections.abc import Callable, Mapping
from functools import partial
from typing import Annotated, Any, NotRequired, TypeAliasType, TypedDict, Union, get_args, get_origin

import msgspec

from actors.encoding.annotations import find_class, list_union_members, read_annotations, strip_metadata
from actors.encoding.custom_types import (
    SCALAR_TYPES,
    NamedModel,
    find_registered_base,
    is_pydantic_model,
    is_record,
    list_record_fields,
)
from actors.encoding.declared import (
    format_class_name,
    is_typed_dict,
    is_union_member,
    needs_stand_ins,
    read_field_types,
)
from actors.encoding.supplement import CLASS_KEY, UNSET_KEY

Hook = Callable[[Any, Any], Any]
"""A ``dec_hook`` of msgspec."""


class StandIn(type):
    """A class that stands for an annotation. msgspec checks the result of a hook, which may have any class."""

    convert: Callable[[Any, Hook], Any]

    def __instancecheck__(cls, instance: object) -> bool:
        return True


class UnionCodec:
    """Converts the values of an annotation that contains such types. Raises ``TypeError`` for an unsupported type."""

    def __init__(self, annotation: Any) -> None:
        self._stand_ins: list[tuple[Any, StandIn]] = []  # by annotation, which need not be hashable
        self._records: set[type] = set()  # the classes that contain a union
        self._names: dict[type, str] = {}  # of the members
        self._annotation = self._rewrite_annotation(annotation)
        short_names = [cls.__name__ for cls in self._names]
        self._names |= {cls: format_class_name(cls) for cls in self._names if short_names.count(cls.__name__) > 1}

    # Encoding

    def add_class_names(self, value: Any) -> Any:
        """A value that msgspec encodes as it would encode ``value``, but with the names of the members' classes."""
        cls = type(value)
        if cls in SCALAR_TYPES or not self._names:
            return value
        if isinstance(value, dict):
            return {key: self.add_class_names(item) for key, item in value.items()}
        if isinstance(value, list | tuple | set | frozenset):
            return [self.add_class_names(item) for item in value]
        name = next((self._names[base] for base in cls.__mro__ if base in self._names), None)
        if is_pydantic_model(cls):
            return value if name is None else NamedModel(name, value)
        if name is None and self._records.isdisjoint(cls.__mro__):
            return value
        data = self.add_class_names(_split_record(value))
        return data if name is None else {CLASS_KEY: name, **data}

    # Decoding

    def convert(self, data: Any, hook: Hook) -> Any:
        """Convert untyped ``data`` to the annotation. Raises ``msgspec.ValidationError``."""
        return _convert_data(self._annotation, data, hook)

    def _rewrite_annotation(self, hint: Any, *, is_rewritten: bool = False) -> Any:
        rewritten = hint if is_rewritten else self._insert_stand_ins(hint)
        msgspec.msgpack.Decoder(rewritten)  # Raises ``TypeError`` now, not at the first value.
        return rewritten

    def _insert_stand_ins(self, hint: Any) -> Any:
        if not needs_stand_ins(hint):
            return hint
        origin, arguments = get_origin(hint), get_args(hint)
        if origin is Annotated:
            return Annotated[(self._insert_stand_ins(arguments[0]), *arguments[1:])]
        if origin is Union:  # Also ``Record | str``, because msgspec allows no stand-in beside another type.
            return self._create_stand_in(hint, self._build_union_converter)
        if isinstance(hint, TypeAliasType):
            return self._create_stand_in(hint, self._build_alias_converter)
        cls = origin or hint
        if is_typed_dict(cls):
            return self._create_stand_in(hint, self._build_dict_converter)
        if isinstance(cls, type) and is_record(cls):
            return self._create_stand_in(hint, self._build_record_converter)
        rewritten = tuple(map(self._insert_stand_ins, arguments))
        return origin[rewritten if len(rewritten) > 1 else rewritten[0]]

    def _create_stand_in(self, hint: Any, build_converter: Callable[[Any], Callable[[Any, Hook], Any]]) -> StandIn:
        for known, stand_in in self._stand_ins:
            if known == hint:
                return stand_in
        stand_in = StandIn("StandIn", (), {})
        self._stand_ins.append((hint, stand_in))  # The annotation may refer to itself.
        stand_in.convert = build_converter(hint)
        return stand_in

    def _build_alias_converter(self, alias: Any) -> Callable[[Any, Hook], Any]:
        return partial(_convert_data, self._rewrite_annotation(alias.__value__))

    def _build_union_converter(self, union: Any) -> Callable[[Any, Hook], Any]:
        members = list_union_members(union)
        named = [strip_metadata(member) for member in members if is_union_member(member)]
        self._names |= {cls: cls.__name__ for cls in map(find_class, named)}
        dicts = [member for member in members if is_typed_dict(find_class(member))]
        rest = [member for member in members if not is_union_member(member) and member not in dicts]
        others = list(map(self._rewrite_annotation, rest))
        if len(plain := [other for other in others if not isinstance(other, StandIn)]) > 1:
            joined = self._rewrite_annotation(Union[tuple(plain)], is_rewritten=True)  # noqa: UP007
            others = [joined, *(other for other in others if isinstance(other, StandIn))]
        classes = [(find_class(member), self._rewrite_annotation(member)) for member in named]
        keys = [(read_field_types(strip_metadata(member)).keys(), self._rewrite_annotation(member)) for member in dicts]
        return partial(_convert_union, classes, keys, others)

    def _build_dict_converter(self, hint: Any) -> Callable[[Any, Hook], Any]:
        cls = find_class(hint)
        written = read_annotations(cls)  # ``__optional_keys__`` lacks the keys whose annotations are strings.
        optional = {*cls.__optional_keys__, *(name for name in written if "NotRequired[" in str(written[name]))}
        types = {name: self._rewrite_annotation(field) for name, field in read_field_types(hint).items()}
        define: Any = TypedDict
        fields = {name: NotRequired[field] if name in optional else field for name, field in types.items()}
        return partial(_convert_data, define(cls.__name__, fields))

    def _build_record_converter(self, hint: Any) -> Callable[[Any, Hook], Any]:
        cls = find_class(hint)
        self._records.add(cls)
        types = read_field_types(hint)
        fields = [(name, self._rewrite_annotation(field), msgspec.UNSET) for name, field in types.items()]
        options: dict[str, Any] = {"array_like": issubclass(cls, tuple)}
        if issubclass(cls, msgspec.Struct):
            names = ("array_like", "tag", "tag_field", "forbid_unknown_fields")
            options = {name: getattr(cls.__struct_config__, name) for name in names}
            options["rename"] = dict(zip(cls.__struct_fields__, cls.__struct_encode_fields__, strict=True))
        return partial(_convert_record, cls, msgspec.defstruct(cls.__name__, fields, **options))


def _split_record(record: Any) -> Any:
    """The data that msgspec would write for ``record``, with the values of the fields as they are."""
    names = list_record_fields(type(record)) or ()
    keys = getattr(record, "__struct_encode_fields__", names)
    values = {key: getattr(record, name, msgspec.UNSET) for key, name in zip(keys, names, strict=True)}
    data = {key: value for key, value in values.items() if value is not msgspec.UNSET}
    config = getattr(record, "__struct_config__", None)
    if config is not None and config.tag is not None:
        data = {config.tag_field: config.tag, **data}
    return list(data.values()) if config is not None and config.array_like else data


def _convert_data(annotation: Any, data: Any, hook: Hook) -> Any:
    def convert_custom(cls: Any, part: Any) -> Any:
        return cls.convert(part, hook) if isinstance(cls, StandIn) else hook(cls, part)

    return msgspec.convert(data, annotation, dec_hook=convert_custom)


def _convert_record(cls: Any, struct: type[msgspec.Struct], data: Any, hook: Hook) -> Any:
    fields = msgspec.structs.asdict(_convert_data(struct, data, hook))
    values = {name: value for name, value in fields.items() if value is not msgspec.UNSET}
    declared = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else getattr(cls, "__attrs_attrs__", ())
    later = {field.name: values.pop(field.name) for field in declared if not field.init and field.name in values}
    aliases = {field.name: getattr(field, "alias", field.name) for field in declared}
    record = cls(**{aliases.get(name, name): value for name, value in values.items()})
    for name, value in later.items():
        object.__setattr__(record, name, value)
    return record


def _convert_union(
    classes: list[tuple[Any, Any]], dicts: list[tuple[Any, Any]], others: list[Any], data: Any, hook: Hook
) -> Any:
    """``classes`` has the members that are written with names, by class; ``dicts`` each ``TypedDict``, by keys."""
    if is_pydantic_model(type(data)) and any(isinstance(data, cls) for cls, _ in classes):
        return data  # A supplement has restored the model.
    if isinstance(data, dict) and CLASS_KEY in data:
        data = dict(data)
        name = data.pop(CLASS_KEY)
        candidates = [member for cls, member in classes if name in (cls.__name__, format_class_name(cls))]
        if not candidates:
            expected = " or ".join(cls.__name__ for cls, _ in classes)
            raise ValueError(f"expected a value of the class {expected}, found one of {name}")
    else:  # A record without its name was written for another annotation, or by a migration.
        keys = data.keys() if isinstance(data, dict) else set[Any]()
        ranked = sorted(dicts, key=lambda entry: len(keys - entry[0]))
        candidates = [
            *(member for known, member in ranked if keys <= known),
            *others,
            *(member for known, member in ranked if not keys <= known),
            *(member for cls, member in sorted(classes, key=lambda entry: _rank_fit(entry[0], data))),
        ]
    errors = []
    for candidate in candidates:
        try:
            return _convert_data(candidate, dict(data) if type(data) is dict else data, hook)
        except msgspec.ValidationError as error:
            errors.append(str(error))
    raise ValueError("; ".join(dict.fromkeys(errors)))


def _rank_fit(cls: Any, data: Any) -> tuple[int, int]:
    """How many keys of ``data`` the class lacks, and how many of its fields the data lacks."""
    if not isinstance(data, Mapping) or find_registered_base(cls) is not None:
        return 0, 0
    fields = cls.model_fields if is_pydantic_model(cls) else list_record_fields(cls) or ()
    names, keys = set(getattr(cls, "__struct_encode_fields__", fields)), data.keys() - {UNSET_KEY}
    return len(keys - names), len(names - keys)
