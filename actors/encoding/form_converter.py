"""Converts exact forms to classes that have changed, where no plain form exists."""

import inspect
from collections import deque
from contextlib import suppress
from typing import Any

import msgspec

from actors.encoding.annotations import read_fields
from actors.encoding.custom_types import decode_stored_value, is_pydantic_model, list_record_fields
from actors.encoding.declared import DeclaredClasses, compute_field_signatures
from actors.encoding.exact import FORMS, Inexact, ModelData, UnlistedMismatch, Unreadable
from actors.encoding.exact_reader import ExactReader
from actors.encoding.form_parts import convert_to_plain


class _Fields(dict[str, Any]):
    """Stands for a model or record whose class does not exist here, until an annotation converts it."""


class FormConverter:
    def __init__(self, declared: DeclaredClasses) -> None:
        self._declared = declared
        self._reader = ExactReader(declared)

    def convert(self, cls: type, name: str, signature: int | None, form: Any) -> Any:
        """The value for a field or private attribute of ``cls``. Raises ``UnlistedMismatch``.

        ``signature`` is that of the field in the writer's class. A private attribute has none.
        """
        try:
            value = self.build(form)
            if signature not in (None, compute_field_signatures(cls).get(name)) or _has_stand_ins(value):
                value = self._fit(read_fields(cls).get(name), value, form)
            if _has_stand_ins(value):
                raise TypeError("the annotation names no class")
        except Unreadable:
            raise
        except Exception as error:  # Its text may quote the value, which may be a secret.
            cause = type(error).__name__
            raise UnlistedMismatch(f"the value of {cls.__qualname__}.{name} does not fit its type ({cause})") from None
        return value

    def _fit(self, field: Any, value: Any, form: Any) -> Any:
        from actors.encoding.pydantic_models import load_field  # pydantic is optional

        annotation = Any if field is None else field.hint
        try:
            return load_field(annotation, value, decode_stored_value)
        except ValueError, TypeError:  # For example, an enum has become a string, or a record a dict.
            return load_field(annotation, convert_to_plain(form), decode_stored_value)

    def build(self, form: Any) -> Any:
        """Like ``ExactReader.read``, but records and models may have gained, lost and changed fields."""
        match form:
            case ["model", *_]:
                reader = ExactReader(self._declared)
                with suppress(Inexact):
                    model = reader.read(form)
                    if reader.is_exact:
                        return model
                return self._build_model(ModelData(*form))
            case ["record", name, signatures, attributes]:
                try:
                    return self._reader.read(form)
                except Inexact:
                    return self._build_record(self._declared.find(name), signatures, attributes)
            case [tag, *parts] if tag in FORMS and tag != "ZoneInfo":
                return FORMS[tag].join(*map(self.build, parts))
        try:
            return self._reader.read(form)
        except Inexact:
            return convert_to_plain(form)

    def _build_record(self, cls: Any, signatures: dict[str, int], forms: dict[str, Any]) -> Any:
        if cls is None or (names := list_record_fields(cls)) is None:
            return _Fields({name: self.build(form) for name, form in forms.items()})
        values = {name: self.convert(cls, name, signatures.get(name), forms[name]) for name in names if name in forms}
        if issubclass(cls, msgspec.Struct | tuple):
            return cls(**values)
        parameters = inspect.signature(cls).parameters  # attrs removes the leading underscores.
        arguments = {name if name in parameters else name.lstrip("_"): value for name, value in values.items()}
        record = cls(**{name: value for name, value in arguments.items() if name in parameters})
        for name, value in values.items():  # ``__post_init__`` may have converted them again.
            object.__setattr__(record, name, value)
        return record

    def _build_model(self, data: ModelData) -> Any:
        from actors.encoding.pydantic_models import create_model  # pydantic is optional

        cls: Any = self._declared.find(data.name)
        if not is_pydantic_model(cls):
            fields = _Fields({name: self.build(field[1]) for name, field in data.fields.items()})
            return fields["root"] if fields.keys() == {"root"} else fields
        declared = cls.__pydantic_fields__
        values = {name: self.convert(cls, name, *field) for name, field in data.fields.items() if name in declared}
        if any(field.is_required() and name not in values for name, field in declared.items()):
            raise TypeError("a required field is missing")
        private = data.private.keys() & cls.__private_attributes__.keys()
        model = create_model(cls, values, private)
        for name in private:
            model.__pydantic_private__[name] = self.convert(cls, name, None, data.private[name])  # type: ignore[index]
        if model.__pydantic_extra__ is not None:
            model.__pydantic_extra__.update({name: self.build(form) for name, form in data.extra.items()})
        model.model_fields_set.update({*values, *(model.__pydantic_extra__ or ())}.intersection(data.fields_set))
        return model


def _has_stand_ins(value: Any) -> bool:
    if isinstance(value, dict):
        return type(value) is _Fields or any(map(_has_stand_ins, value.values()))
    return isinstance(value, list | tuple | deque) and any(map(_has_stand_ins, value))
