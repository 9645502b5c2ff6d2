"""Converts pydantic models to plain data and back, for messages and for stored state.

The *plain* form is the model's output format, which every release reads and validates. Models are dumped in pydantic's
Python mode, because its JSON mode masks secrets and rejects arbitrary bytes. ``exact`` adds the values themselves.
"""

import inspect
from collections import deque
from collections.abc import Callable, Iterable
from copy import copy
from datetime import date, datetime
from functools import cache, cached_property, reduce
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from operator import or_
from pathlib import PurePath
from types import UnionType
from typing import Any, TypeAliasType, Union, get_args, get_origin

import msgspec
from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    FutureDate,
    FutureDatetime,
    PlainValidator,
    PydanticUserError,
    RootModel,
    Secret,
    SecretBytes,
    SecretStr,
    TypeAdapter,
    ValidationError,
    WrapValidator,
)

from actors.encoding.annotations import read_fields
from actors.encoding.supplement import CLASS_KEY, UNSET_KEY

VALIDATOR_ERRORS = ("value_error", "assertion_error", "datetime_future", "date_future")
"""The kinds of pydantic's errors that the passing of time can cause."""
INPUT_VALIDATORS = (BeforeValidator, PlainValidator, WrapValidator)
SECRET_TYPES = (Secret, SecretStr, SecretBytes)

_SCALARS = frozenset((type(None), bool, int, float, str, bytes))
_TEXT_TYPES = (PurePath, IPv4Address, IPv4Network, IPv6Address, IPv6Network)
"""pydantic 2.11 serializes IP addresses only where an annotation names their type."""
_any_adapter: TypeAdapter[Any] = TypeAdapter(Any)


def dump_model(model: BaseModel, registered_types: tuple[type, ...]) -> Any:
    """Convert ``model`` to data that msgspec can encode. Values of ``registered_types`` are left to their encoders."""
    data = _convert_values(model.model_dump(by_alias=False, round_trip=True, warnings=False), registered_types)
    unset_names = sorted(type(model).__pydantic_fields__.keys() - model.model_fields_set)
    if unset_names and isinstance(data, dict) and not isinstance(model, RootModel):
        data[UNSET_KEY] = unset_names
    return data


def load_model(cls: type[BaseModel], data: Any) -> BaseModel:
    """Validate the result of ``dump_model``. Raises pydantic's ``ValidationError``, which is a ``ValueError``."""
    if isinstance(data, BaseModel):  # A supplement has restored the model.
        return _parametrize_model(data, cls)
    unset_names = ()
    if isinstance(data, dict):
        unset_names = data.pop(UNSET_KEY, ())
        if CLASS_KEY in data and not cls.__pydantic_root_model__:
            data = {name: item for name, item in data.items() if name != CLASS_KEY}
        if cls.model_config.get("extra") == "forbid":  # The result of a migration can have these names.
            ignored = {*cls.__private_attributes__, *cls.__pydantic_computed_fields__}
            data = {name: item for name, item in data.items() if name not in ignored}
    model = cls.model_validate(data, strict=False, by_alias=False, by_name=True)
    model.model_fields_set.difference_update(unset_names)
    return model


def load_stored_model(cls: type[BaseModel], data: Any, decode_custom: Callable[[Any, Any], Any]) -> BaseModel:
    """Like ``load_model``, but if only validators object, convert each field by its type alone."""
    try:
        return load_model(cls, copy(data))
    except ValidationError as error:
        decorators = cls.__pydantic_decorators__
        has_output_format = decorators.field_serializers or decorators.model_serializers
        if has_output_format or any(item["type"] not in VALIDATOR_ERRORS for item in error.errors()):
            raise
    data = {"root": data} if cls.__pydantic_root_model__ else dict(data)
    unset_names, fields = data.pop(UNSET_KEY, ()), cls.__pydantic_fields__
    values = {name: load_field(fields[name].annotation, data[name], decode_custom) for name in fields if name in data}
    model = create_model(cls, values, set())
    if model.__pydantic_extra__ is not None:
        model.__pydantic_extra__.update({name: item for name, item in data.items() if name not in fields})
    model.model_fields_set.update({*values, *(model.__pydantic_extra__ or ())}.difference(unset_names))
    return model


def load_private_attribute(cls: type[BaseModel], name: str, data: Any, decode_custom: Callable[[Any, Any], Any]) -> Any:
    """Convert ``data`` to the annotated type of a private attribute. Raises ``msgspec.ValidationError``."""
    field = read_fields(cls).get(name)
    return load_field(Any if field is None else field.hint, data, decode_custom)


def load_field(annotation: Any, data: Any, decode_custom: Callable[[Any, Any], Any]) -> Any:
    """Convert ``data`` by the type of a field alone. Raises ``msgspec.ValidationError``."""
    annotation = _remove_time_limits(annotation)
    try:
        return TypeAdapter(annotation).validate_python(data, strict=False, by_alias=False, by_name=True)
    except ValidationError, PydanticUserError:  # A validator of a nested type objects.
        return msgspec.convert(data, annotation, dec_hook=decode_custom)


def _remove_time_limits(annotation: Any) -> Any:
    if get_origin(annotation) in (Union, UnionType):
        return reduce(or_, map(_remove_time_limits, get_args(annotation)))
    return datetime if annotation is FutureDatetime else date if annotation is FutureDate else annotation


def _parametrize_model(model: BaseModel, cls: type[BaseModel]) -> BaseModel:
    """Make ``Page(...)`` fit the annotation ``Page[int]``. pydantic considers the two classes equal."""
    if type(model) is cls.__pydantic_generic_metadata__["origin"]:
        object.__setattr__(model, "__class__", cls)
    return model


def create_model(cls: type[BaseModel], values: dict[str, Any], private_names: set[str]) -> BaseModel:
    """Create a model without validation. ``values`` has the required fields; the caller sets ``private_names``."""
    model = cls.__new__(cls)
    fields: dict[str, Any] = {}
    for name, field in cls.__pydantic_fields__.items():
        fields[name] = (
            values[name] if name in values else field.get_default(call_default_factory=True, validated_data=fields)
        )
    object.__setattr__(model, "__dict__", fields)
    object.__setattr__(model, "__pydantic_fields_set__", set())
    if not cls.__pydantic_root_model__:
        object.__setattr__(model, "__pydantic_extra__", {} if cls.model_config.get("extra") == "allow" else None)
        object.__setattr__(model, "__pydantic_private__", None)
    if not private_names.issuperset(cls.__private_attributes__):
        model.model_post_init(None)  # sets the defaults of private attributes
    elif cls.__private_attributes__:
        object.__setattr__(model, "__pydantic_private__", {})
    return model


def has_undeclared_attributes(model: BaseModel) -> bool:
    """Whether a validator or hook has added attributes to ``model``, which only validation would add again."""
    cls = type(model)
    if vars(model).keys() == cls.__pydantic_fields__.keys():
        return False
    names = vars(model).keys() - cls.__pydantic_fields__.keys() - {"__pydantic_private__"}
    return any(not isinstance(getattr(cls, name, None), cached_property) for name in names)


def converts_input(cls: type[BaseModel]) -> bool:
    """Whether ``cls`` has a validator that can convert the data of another version of the class."""
    return any(validator.info.mode != "after" for validator in cls.__pydantic_decorators__.model_validators.values())


def list_unconverted_fields(cls: type[BaseModel]) -> list[str] | None:
    """The fields whose data reaches pydantic as it is. None if the application converts the data of the whole model."""
    decorators = cls.__pydantic_decorators__
    if converts_input(cls) or cls.__pydantic_custom_init__ or decorators.root_validators:
        return None
    validators: list[Any] = [*decorators.field_validators.values(), *decorators.validators.values()]
    converted = {name for validator in validators if validator.info.mode != "after" for name in validator.info.fields}
    return [
        name
        for name, field in cls.__pydantic_fields__.items()
        if converted.isdisjoint((name, "*"))
        and not _has_annotation(INPUT_VALIDATORS, [field.annotation, *field.metadata])
    ]


@cache
def has_validator(cls: type[BaseModel], name: str) -> bool:
    """Whether the application's code sees the field ``name`` during a validation or a dump."""
    decorators, field = cls.__pydantic_decorators__, cls.__pydantic_fields__[name]
    if decorators.model_validators or decorators.root_validators or decorators.model_serializers:
        return True
    if cls.__pydantic_custom_init__ or inspect.unwrap(cls.model_post_init).__module__.partition(".")[0] != "pydantic":
        return True
    methods: list[Any] = [*decorators.field_validators.values(), *decorators.validators.values()]
    if any({name, "*"}.intersection(each.info.fields) for each in (*methods, *decorators.field_serializers.values())):
        return True
    return _has_annotation((*INPUT_VALIDATORS, AfterValidator, TypeAliasType), [field.annotation, *field.metadata])


def _has_annotation(kinds: tuple[type, ...], hints: Iterable[Any]) -> bool:
    return any(isinstance(hint, kinds) or _has_annotation(kinds, get_args(hint)) for hint in hints)


@cache
def find_adapter(cls: type) -> TypeAdapter[Any] | None:
    """The adapter of a class that pydantic can convert, such as a URL."""
    try:
        return TypeAdapter(cls)
    except Exception:  # The class decides what its schema raises.
        return None


def _convert_values(value: Any, registered_types: tuple[type, ...]) -> Any:
    """Replace the values that only pydantic can serialize, such as URLs, paths and secrets."""
    if type(value) in _SCALARS:
        return value
    if isinstance(value, (str, int, float, bytes, *registered_types)):
        return value
    if isinstance(value, dict):
        return {
            key if type(key) is str or isinstance(key, tuple) else _convert_values(key, registered_types): (
                item if type(item) in _SCALARS else _convert_values(item, registered_types)
            )
            for key, item in value.items()
        }
    if isinstance(value, (list, tuple, set, frozenset, deque)):
        return [item if type(item) in _SCALARS else _convert_values(item, registered_types) for item in value]
    if isinstance(value, _TEXT_TYPES):
        return str(value)
    if hasattr(value, "get_secret_value"):
        return _convert_values(value.get_secret_value(), registered_types)
    try:
        return _any_adapter.dump_python(value, mode="json")
    except ValueError:  # The codec encodes a ``Ref``, and reports any other type.
        return value
