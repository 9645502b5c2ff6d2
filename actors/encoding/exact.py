"""Converts values to data that names their classes, and back. No serializer or validator of a model is involved.

None, booleans, numbers, strings, bytes and refs stand for themselves. Any other value is a list that begins with a tag.
Besides a few classes of the standard library, only declared and registered classes are ever instantiated.
"""

import ipaddress
import re
import sys
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Iterator
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from actors.encoding import custom_types
from actors.encoding.custom_types import Address, find_registered_base, is_pydantic_model, list_record_fields
from actors.encoding.declared import (
    DeclaredClasses,
    compute_field_signatures,
    find_renamings,
    format_class_name,
    is_empty_for_any_class,
)


class Inexact(ValueError):
    """A value has no exact form, or an exact form does not fit the classes of this process."""


class UnknownZone(msgspec.ValidationError):
    """A time has a zone that this machine lacks. The plain form is no substitute, because it has another zone."""


class Form(NamedTuple):
    """How the instances of a standard class are taken apart and put together."""

    cls: type
    split: Callable[[Any], Any]
    join: Callable[..., Any]


def _text_form(cls: type) -> Form:
    return Form(cls, lambda value: [str(value)], cls)


def _collection_form(cls: type) -> Form:
    return Form(cls, list, lambda *items: cls(items))


def _mapping_form(cls: type) -> Form:
    return Form(
        cls,
        lambda value: [part for item in value.items() for part in item],
        lambda *parts: cls(dict(zip(parts[::2], parts[1::2], strict=True))),
    )


def _split_datetime(value: datetime) -> list[Any]:
    return [datetime.combine(value, value.time()).isoformat(), value.fold, value.tzinfo]  # faster than ``replace``


def _join_datetime(text: str, fold: int, zone: tzinfo | None) -> datetime:
    naive = datetime.fromisoformat(text)
    return naive.replace(fold=fold, tzinfo=zone) if fold else datetime.combine(naive, naive.time(), zone)


_ADDRESS_CLASSES = [f"IPv{version}{kind}" for version in (4, 6) for kind in ("Address", "Network", "Interface")]
FORMS: dict[str, Form] = {
    **{cls.__name__: _collection_form(cls) for cls in (list, tuple, set, frozenset)},
    **{cls.__name__: _mapping_form(cls) for cls in (dict, OrderedDict, Counter)},
    **{
        cls.__name__: _text_form(cls) for cls in (int, complex, Decimal, Fraction, UUID, PurePosixPath, PureWindowsPath)
    },
    **{name: _text_form(getattr(ipaddress, name)) for name in _ADDRESS_CLASSES},
    "Path": _text_form(type(Path())),
    "datetime": Form(datetime, _split_datetime, _join_datetime),
    "time": Form(
        time,
        lambda value: [value.replace(tzinfo=None).isoformat(), value.fold, value.tzinfo],
        lambda text, fold, zone: time.fromisoformat(text).replace(fold=fold, tzinfo=zone),
    ),
    "date": Form(date, lambda value: [value.isoformat()], date.fromisoformat),
    "timedelta": Form(timedelta, lambda value: [value.days, value.seconds, value.microseconds], timedelta),
    "timezone": Form(timezone, lambda value: value.__getinitargs__(), timezone),
    "ZoneInfo": Form(ZoneInfo, lambda value: [value.key], ZoneInfo),
    "deque": Form(deque, lambda value: [list(value), value.maxlen], deque),
    "bytearray": Form(bytearray, lambda value: [bytes(value)], lambda data: bytearray(memoryview(data))),
    "Pattern": Form(re.Pattern, lambda value: [value.pattern, value.flags], re.compile),
}
"""By tag. Tags are stored, so they never change."""
_TAGS = {form.cls: tag for tag, form in FORMS.items()}
_SCALARS = frozenset((type(None), bool, float, str, bytes))


class ModelData(NamedTuple):
    """The exact form of a pydantic model."""

    tag: str
    name: str
    fields: dict[str, list[Any]]
    """The signature and the exact form of each field; only the signature if the plain form has the same scalar."""
    fields_set: list[str]
    extra: dict[str, Any]
    private: dict[str, Any]
    complete: bool
    """False if a part has no exact form, or a migration has edited it. Validating the plain form gives that part."""
    plain: Any
    """The plain form of an incomplete model inside another model."""


class ExactWriter:
    """Converts values to their exact form."""

    def __init__(self, declared: DeclaredClasses) -> None:
        self._declared = declared
        self.complete = True
        """False after a part of a model was left out."""

    def write(self, value: Any) -> Any:
        """Raises ``Inexact``."""
        cls: type = type(value)
        if cls in _SCALARS or (cls is int and -(2**63) <= value < 2**64):
            return value
        tag = _TAGS.get(cls)
        if tag is not None and not (cls is ZoneInfo and value.key is None):
            return [tag, *map(self.write, FORMS[tag].split(value))]
        if isinstance(value, Address):
            return value
        if isinstance(value, tzinfo):
            return self._write_fixed_offset(value)
        registered = find_registered_base(cls)
        if registered is not None:
            self.complete &= registered is cls
            return ["registered", format_class_name(registered), custom_types.encode_custom_value(value)]
        if is_pydantic_model(cls):
            return self.write_model(value)
        name = self._name_class(cls)
        if isinstance(value, Enum):
            return ["enum", name, self.write(value.value)]
        names = list_record_fields(cls)
        if names is None:
            return self._write_pydantic_type(name, value)
        attributes = {key: getattr(value, key) for key in names if hasattr(value, key)}
        if not isinstance(value, msgspec.Struct | tuple):
            attributes |= getattr(value, "__dict__", {})
        attributes.pop("__orig_class__", None)
        return ["record", name, compute_field_signatures(cls), {key: self.write(v) for key, v in attributes.items()}]

    def write_model(self, model: Any, plain: Any = msgspec.UNSET) -> ModelData:
        """``plain`` is the decoded plain form of a model that is not inside another model."""
        import actors.encoding.pydantic_models as models  # pydantic is optional

        cls: type = type(model)
        name, signatures = self._name_class(cls), compute_field_signatures(cls)
        values = {key: value for key, value in vars(model).items() if key in signatures}
        written, complete = [], not models.has_undeclared_attributes(model)
        for group in (values, model.__pydantic_extra__, model.__pydantic_private__):
            written.append(self._write_attributes(group) if group else {})
            if group and len(written[-1]) < len(group):
                complete = False
        self.complete &= complete
        scalars = plain if isinstance(plain, dict) else {}
        fields = {
            key: [signatures[key]] if _is_same_text(data, scalars.get(key)) else [signatures[key], data]
            for key, data in written[0].items()
        }
        own_plain = None if complete or plain is not msgspec.UNSET else custom_types.encode_custom_value(model)
        fields_set = sorted(model.model_fields_set)
        return ModelData("model", name, fields, fields_set, written[1], written[2], complete, own_plain)

    def _write_attributes(self, attributes: dict[str, Any]) -> dict[str, Any]:
        """Leaves out the attributes that have no exact form."""
        written = {}
        for name, value in attributes.items():
            try:
                written[name] = self.write(value)
            except Inexact, RecursionError:  # A private attribute may refer to the model's parent.
                continue
        return written

    def _write_fixed_offset(self, zone: tzinfo) -> Any:
        offset = zone.utcoffset(None)
        if offset is None:
            raise Inexact(f"{zone!r} is neither a ZoneInfo nor a fixed offset")
        return self.write(timezone(offset))

    def _write_pydantic_type(self, name: str, value: Any) -> list[Any]:
        if "pydantic.main" not in sys.modules:
            raise Inexact(f"{name} is not supported")
        from actors.encoding.pydantic_models import SECRET_TYPES, find_adapter  # pydantic is optional

        if isinstance(value, SECRET_TYPES):
            return ["secret", name, self.write(value.get_secret_value())]
        cls: type = type(value)
        adapter = find_adapter(cls)
        try:
            if adapter is not None:
                text = adapter.dump_json(value, round_trip=True, warnings=False)
                copy = adapter.validate_json(text)
                if type(copy) is cls and copy == value:
                    return ["json", name, text]
        except Exception as error:
            raise Inexact(f"pydantic cannot convert {name}") from error
        raise Inexact(f"{name} is not supported")

    def _name_class(self, cls: type) -> str:
        if cls not in self._declared:
            raise Inexact(f"no annotation names {cls.__qualname__}")
        return format_class_name(cls)


def _is_same_text(data: Any, plain: Any) -> bool:
    return type(data) in (str, bytes) and type(plain) is type(data) and plain == data


class ExactReader:
    """Converts exact forms to values."""

    def __init__(self, declared: DeclaredClasses) -> None:
        self._declared = declared
        self._renamed: dict[str, type] = {}  # by the name that the writer used

    def is_unknown_model(self, data: Any) -> bool:
        """Whether ``data`` is a model whose class has another name here, or does not exist."""
        return isinstance(data, list) and data[:1] == ["model"] and self._declared.find(data[1]) is None

    def read_renamed(self, cls: type, data: Any, plain: Any) -> Any:
        """Read an unknown model as the class that its annotation names now. Raises ``Inexact``."""
        self._renamed[data[1]] = cls
        return self.read(data, plain)

    def read(self, data: Any, plain: Any = msgspec.UNSET) -> Any:
        """``plain`` is the decoded plain form of a value that is not inside a model. Raises ``Inexact``."""
        if not isinstance(data, list):
            return data
        try:
            tag = data[0]
            if tag in FORMS:
                return FORMS[tag].join(*[self.read(part) if type(part) is list else part for part in data[1:]])
            return self._read_model(ModelData(*data), plain) if tag == "model" else self._read_instance(*data)
        except Inexact, UnknownZone:
            raise
        except ZoneInfoNotFoundError as error:
            raise UnknownZone(f"{error.args[0]}: install the package tzdata") from error
        except Exception as error:  # The data may come from another version of a class.
            raise Inexact(f"{type(error).__name__}: {error}") from error

    def _read_instance(self, tag: str, name: str, data: Any, attributes: Any = None) -> Any:
        if tag == "registered":
            registered = {format_class_name(cls): cls for cls in custom_types.list_registered_types()}
            return custom_types.decode_custom_value(registered.get(name) or self._require_class(name), data)
        cls = self._require_class(name)
        if tag == "enum" and issubclass(cls, Enum):
            return cls(self.read(data))
        if tag == "record" and list_record_fields(cls) is not None and self._has_same_fields(cls, data, attributes):
            return _create_record(cls, {key: self.read(item) for key, item in attributes.items()})
        if tag in ("secret", "json"):
            from actors.encoding.pydantic_models import SECRET_TYPES, find_adapter  # pydantic is optional

            if tag == "secret" and issubclass(cls, SECRET_TYPES):
                return cls(self.read(data))
            if tag == "json" and (adapter := find_adapter(cls)) is not None:
                return adapter.validate_json(data)
        raise Inexact(f"{name} has changed")

    def _read_model(self, data: ModelData, plain: Any) -> Any:
        cls = self._require_class(data.name)
        if not is_pydantic_model(cls):
            raise Inexact(f"{data.name} is not a model")
        values = self._read_fields(cls, data, plain)
        private = {name: self.read(item) for name, item in data.private.items() if name in cls.__private_attributes__}
        plain = plain if data.plain is None else data.plain
        if not data.complete:
            plain = _limit_edited_fields(cls, data, plain)
        model = _create_or_validate_model(cls, data, values, set(private), plain)
        vars(model).update(values)
        if model.__pydantic_extra__ is not None:
            extra = {name: self.read(item) for name, item in data.extra.items() if name not in vars(model)}
            model.__pydantic_extra__.update(extra)
        if private:
            model.__pydantic_private__.update(private)
        known_names = {*cls.__pydantic_fields__, *(model.__pydantic_extra__ or ())}
        model.model_fields_set.difference_update(values)
        model.model_fields_set.update(known_names.intersection(data.fields_set))
        return model

    def _read_fields(self, cls: type, data: ModelData, plain: Any) -> dict[str, Any]:
        """The values of the fields that have the same type here."""
        signatures, values = compute_field_signatures(cls), {}
        for name, (signature, *exact) in data.fields.items():
            if signatures.get(name) == signature or (exact and self._has_renamed_type(cls, name, signature, exact[0])):
                try:
                    values[name] = self.read(exact[0]) if exact else plain[name]
                except Inexact:
                    continue
        return values

    def _has_same_fields(self, cls: type, written: dict[str, int], attributes: dict[str, Any]) -> bool:
        signatures = compute_field_signatures(cls)
        if signatures == written or signatures.keys() != written.keys():
            return signatures == written
        changed = [name for name in written if written[name] != signatures[name]]
        return all(self._has_renamed_type(cls, name, written[name], attributes.get(name, "")) for name in changed)

    def _has_renamed_type(self, cls: type, field: str, signature: int, exact: Any) -> bool:
        """Whether the type of a field differs from the writer's only in the names of classes."""
        if exact is None or (isinstance(exact, list) and len(exact) == 1):
            return is_empty_for_any_class(cls, field, type(None) if exact is None else FORMS[exact[0]].cls)
        old_names = [name for name in dict.fromkeys(_iter_class_names(exact)) if self._declared.find(name) is None]
        renamings = find_renamings(cls, field, signature, old_names) if old_names else None
        self._renamed |= renamings or {}
        return renamings is not None

    def _require_class(self, name: str) -> Any:
        cls = self._declared.find(name) or self._renamed.get(name)
        if cls is None:
            raise Inexact(f"the class {name} is not known here")
        return cls


def _iter_class_names(exact: Any) -> Iterator[str]:
    """The models, records and enums in ``exact``, without those in their fields."""
    if isinstance(exact, list) and exact[0] in ("model", "record", "enum"):
        yield exact[1]
    elif isinstance(exact, list) and exact[0] in FORMS:
        for part in exact[1:]:
            yield from _iter_class_names(part)


def _limit_edited_fields(cls: Any, data: ModelData, plain: Any) -> Any:
    """Give the deques in the edited fields their limits. This precedes validation, which may reorder or drop items."""
    signatures = compute_field_signatures(cls)
    forms = {
        name: form[0] for name, (signature, *form) in data.fields.items() if form and signatures.get(name) == signature
    }
    return _apply_limits(forms.get("root") if cls.__pydantic_root_model__ else ["edited", forms, None], plain)


def _apply_limits(form: Any, plain: Any) -> Any:
    """``relocation`` writes these forms. A deque that has outgrown its limit keeps its items instead."""
    match form, plain:
        case ["edited", parts, _], dict():
            return {key: _apply_limits(parts.get(key), item) for key, item in plain.items()}
        case ["edited", parts, limit], list():
            items = [_apply_limits(parts.get(index), item) for index, item in enumerate(plain)]
            return items if limit is None or len(items) > limit else deque(items, limit)
    return plain


def _create_record(cls: Any, attributes: dict[str, Any]) -> Any:
    if issubclass(cls, msgspec.Struct | tuple):
        return cls(**attributes)
    record = object.__new__(cls)
    for name, value in attributes.items():
        object.__setattr__(record, name, value)
    return record


def _create_or_validate_model(cls: Any, data: ModelData, values: dict[str, Any], private: set[str], plain: Any) -> Any:
    """Validate a model if it is incomplete or its class has changed. A migrating class clears ``values``."""
    import actors.encoding.pydantic_models as models  # pydantic is optional

    fields = cls.__pydantic_fields__
    if data.complete and len(values) == len(data.fields) == len(fields):
        return models.create_model(cls, values, private)
    lacks_values = any(
        name not in values and (field.is_required() or name in data.fields or not data.complete)
        for name, field in fields.items()
    )
    migrates = data.complete and models.converts_input(cls)
    if plain is msgspec.UNSET:
        if lacks_values or migrates:
            raise Inexact(f"{data.name} has changed")
        return models.create_model(cls, values, private)
    is_map = isinstance(plain, dict) and not cls.__pydantic_root_model__
    excluded = {name: value for name, value in values.items() if fields[name].exclude}
    try:
        model = models.load_model(cls, {**excluded, **plain} if is_map else plain)
    except ValueError:
        if not lacks_values:
            return models.create_model(cls, values, private)
        if data.complete or not is_map:
            raise
        model = models.load_stored_model(cls, {**excluded, **plain}, custom_types.decode_stored_value)
    if migrates:
        values.clear()
    return model
