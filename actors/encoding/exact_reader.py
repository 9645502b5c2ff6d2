"""Converts exact forms to values. A model is validated only if its form is incomplete, or its class has changed.

Besides a few classes of the standard library, only declared and registered classes are ever instantiated.
"""

from collections import deque
from collections.abc import Iterator
from enum import Enum
from typing import Any
from zoneinfo import ZoneInfoNotFoundError

import msgspec

from actors.encoding import custom_types
from actors.encoding.custom_types import is_pydantic_model, list_record_fields
from actors.encoding.declared import (
    DeclaredClasses,
    compute_field_signatures,
    find_renamings,
    format_class_name,
    is_empty_for_any_class,
)
from actors.encoding.exact import FORMS, Inexact, ModelData, UnknownZone


class ExactReader:
    """Converts exact forms to values."""

    def __init__(self, declared: DeclaredClasses) -> None:
        self._declared = declared
        self._renamed: dict[str, type] = {}  # by the name that the writer used
        self.is_exact = True
        """False after a field was left to validation, although it has an exact form."""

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
        if len(values) < len(data.fields) and (data.fields.keys() - values.keys()) & cls.__pydantic_fields__.keys():
            self.is_exact = False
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
