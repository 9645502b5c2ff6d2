"""The *unlisted* values of pydantic models: the excluded fields and private attributes, which only a supplement has.

A migration gets them as entries of the plain form, because a model that it edits no longer matches its supplement.
"""

from contextlib import suppress
from typing import Any

from actors.encoding.custom_types import decode_stored_value, is_pydantic_model
from actors.encoding.exact import Inexact, ModelData
from actors.encoding.exact_reader import ExactReader
from actors.encoding.form_parts import convert_to_plain
from actors.encoding.records import pair_records
from actors.encoding.relocation import iter_exact_parts
from actors.encoding.supplement import CLASS_KEY, UNSET_KEY, split_any, wrap
from actors.encoding.typed import Formats, TypedCodec, update_checksums


class UnlistedValues:
    """Moves the unlisted values of one state into its plain form, and back."""

    def __init__(self, formats: Formats) -> None:
        self._formats = formats
        self._private_forms: dict[tuple[str, bytes], Any] = {}  # by the name and the encoded plain data

    def reveal(self, body: bytes) -> bytes:
        """Append the unlisted values to the plain form of each model in ``body``."""
        plain, supplement = split_any(body)
        if not supplement:
            return body
        tree, corrections = self._formats.decode_untyped(plain), list[Any]()
        for data, exact in iter_exact_parts(self._formats, tree, supplement, corrections):
            if exact[0] == "model" and isinstance(data, dict):
                self._reveal_model(data, ModelData(*exact))
        plain = self._formats.encode(tree)
        return wrap(plain, update_checksums(self._formats, plain, self._formats.encode(corrections)))

    def _reveal_model(self, data: dict[str, Any], model: ModelData) -> None:
        names = {*model.fields, *model.extra, *model.private, CLASS_KEY, UNSET_KEY}
        if not data.keys() <= names or (model.fields.keys() == {"root"} and "root" not in data):
            return  # The model has a format of its own.
        for name, (_, *form) in model.fields.items():
            if name not in data and form:
                data[name] = convert_to_plain(form[0])
        for name, form in model.private.items():
            self._private_forms[name, self._formats.encode(data.setdefault(name, convert_to_plain(form)))] = form

    def absorb(self, typed: TypedCodec, value: Any, plain: bytes) -> bytes:
        """Set the private attributes in ``value`` from its ``plain`` form. Returns that without the unlisted values."""
        tree = self._formats.decode_untyped(plain)
        for _, model, data in list(pair_records(value, tree, "", has_every_model=True)):
            if is_pydantic_model(cls := type(model)):
                for name in cls.__private_attributes__.keys() & data.keys():
                    setattr(model, name, self._load_private(typed, cls, name, data[name]))
                excluded = (name for name, field in cls.__pydantic_fields__.items() if field.exclude)
                for name in (*excluded, *cls.__private_attributes__, *cls.__pydantic_computed_fields__):
                    data.pop(name, None)
                    (model.__pydantic_extra__ or {}).pop(name, None)
        return self._formats.encode(tree)

    def _load_private(self, typed: TypedCodec, cls: Any, name: str, data: Any) -> Any:
        from actors.encoding.pydantic_models import load_private_attribute  # pydantic is optional

        with suppress(KeyError, Inexact):
            return ExactReader(typed.declared).read(self._private_forms[name, self._formats.encode(data)])
        return load_private_attribute(cls, name, data, decode_stored_value)
