"""The base class of the library's statuses and statistics, which web frameworks can return as they are."""

import dataclasses
from collections.abc import Iterator
from functools import cache
from typing import Any, get_origin

import msgspec

from actors.encoding.custom_types import Address


class Report(msgspec.Struct, frozen=True):
    """A record that ``dict``, pydantic and FastAPI can convert. A ref becomes its address."""

    def __iter__(self) -> Iterator[tuple[str, Any]]:
        for name in self.__struct_fields__:
            value = getattr(self, name)
            yield name, value.address.decode() if isinstance(value, Address) else value

    @classmethod
    def __get_pydantic_core_schema__(cls, source: Any, handler: Any) -> Any:
        from pydantic_core import core_schema  # pydantic is optional

        twin = _build_dataclass(cls)
        schema = handler.generate_schema(twin)

        def validate(value: Any, validate_twin: Any) -> Any:
            return value if isinstance(value, cls) else cls(**vars(validate_twin(value)))

        def convert_to_twin(value: Any) -> Any:
            return twin(**dict(value))

        serializer = core_schema.plain_serializer_function_ser_schema(convert_to_twin, return_schema=schema)
        return core_schema.no_info_wrap_validator_function(validate, schema, serialization=serializer)


@cache
def _build_dataclass(cls: type[Report]) -> Any:
    """A dataclass with the name and the fields of ``cls``, from which pydantic derives the schema."""
    fields: list[Any] = []
    for field in msgspec.structs.fields(cls):
        origin = get_origin(field.type) or field.type
        annotation = str if isinstance(origin, type) and issubclass(origin, Address) else field.type
        fields.append((field.name, annotation) if field.required else (field.name, annotation, field.default))
    return dataclasses.make_dataclass(cls.__name__, fields, namespace={"__doc__": cls.__doc__})
