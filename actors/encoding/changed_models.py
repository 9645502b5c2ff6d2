"""Keeps the private attributes and excluded fields of a model whose class has changed, or that of one of its parts.

Such a model is validated from its plain form, which lacks these values.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from actors.encoding.custom_types import decode_stored_value
from actors.encoding.exact import Inexact, ModelData, UnlistedMisfit
from actors.encoding.form_parts import convert_to_plain, has_unlisted_values, is_model, list_members, select_excluded
from actors.encoding.records import WHOLE

Read = Callable[[Any, Any], Any]
"""Converts an exact form, with its plain form, to a value."""


def complete_input(read: Read, cls: Any, data: ModelData, values: dict[str, Any], plain: Any) -> Any:
    """The input of the validation of ``cls``; ``plain`` itself if it lacks nothing. ``values`` have been read."""
    form, wanted, parts = list(data), cls.__pydantic_fields__.keys() - values.keys(), {}
    for key, member, part in list_members(form, plain):
        if key is WHOLE:
            return _restore_models(read, member, part) if wanted else plain
        if key in wanted and has_unlisted_values(member, part):
            parts[key] = _restore_models(read, member, part)
    for name, member in select_excluded(form, plain).items():
        if name in wanted and (
            cls.__pydantic_fields__[name].exclude or not cls.__pydantic_decorators__.model_serializers
        ):
            parts[name] = _convert(read, member)
    return plain | parts if parts else plain


def convert_private(read: Read, cls: Any, name: str, form: Any) -> Any:
    """The value of a private attribute that has a class which has changed. Raises ``UnlistedMisfit``."""
    from actors.encoding.pydantic_models import load_private_attribute  # pydantic is optional

    try:
        return load_private_attribute(cls, name, _convert(read, form), decode_stored_value)
    except (ValueError, TypeError) as error:
        raise UnlistedMisfit(f"{cls.__qualname__}.{name} does not fit its annotation") from error


def may_be_renamed(cls: Any, form: Any, plain: Any) -> bool:
    """Whether to read the form of a model with an unknown class as ``cls``, rather than only its plain form."""
    written, fields = ModelData(*form), cls.__pydantic_fields__.keys()
    if written.fields.keys() <= fields or not written.private.keys().isdisjoint(cls.__private_attributes__):
        return True
    excluded = select_excluded(form, plain)
    nested = (key for key, member, part in list_members(form, plain) if has_unlisted_values(member, part))
    return not fields.isdisjoint((*excluded, *nested))


def describe_misfit(cls: type, error: Exception) -> str:
    """The text of a pydantic error would quote the values, which may be secrets."""
    details = error.errors() if hasattr(error, "errors") else []
    causes = (f"{'.'.join(map(str, detail['loc']))}: {detail['msg']}" for detail in details)
    return f"{cls.__qualname__} does not fit its class: {next(causes, type(error).__name__)}"


def _convert(read: Read, form: Any) -> Any:
    return _restore_models(read, form, convert_to_plain(form, with_private=False))


def _restore_models(read: Read, form: Any, plain: Any) -> Any:
    """``plain`` with instances in place of the models that have unlisted values."""
    if not has_unlisted_values(form, plain):
        return plain
    parts = {}
    if is_model(form):
        with suppress(Inexact):
            return read(form, plain)
        parts = {name: _convert(read, member) for name, member in select_excluded(form, plain).items()}
    parts |= {key: _restore_models(read, member, part) for key, member, part in list_members(form, plain)}
    if WHOLE in parts:
        return parts[WHOLE]
    return plain | parts if isinstance(plain, dict) else list(parts.values()) if parts else plain
