"""Converts values to data that names their classes, for ``exact_reader``. No serializer of a model is involved.

None, booleans, numbers, strings, bytes and refs stand for themselves. Any other value is a list that begins with a tag.
"""

import ipaddress
import re
import sys
from collections import Counter, OrderedDict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec

from actors.encoding import custom_types
from actors.encoding.custom_types import Address, find_registered_base, is_pydantic_model, list_record_fields
from actors.encoding.declared import (
    DeclaredClasses,
    compute_field_signatures,
    format_class_name,
)


class Inexact(ValueError):
    """A value has no exact form, or an exact form does not fit the classes of this process."""


class Unreadable(msgspec.ValidationError):
    """An exact form cannot be read, and the plain form is no substitute."""


class UnknownZone(Unreadable):
    """A time has a zone that this machine lacks."""


class UnlistedMismatch(Unreadable):
    """A private attribute or an excluded field does not fit the classes of this process."""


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
