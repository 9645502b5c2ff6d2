"""A hash of what the types of the mappings require of their stored entries.

Each save stores it. A start that finds the hash of its own class knows that all entries fit that class and have all
of its fields, and need not decode them.
"""

import hashlib
from enum import Enum
from functools import lru_cache
from typing import Annotated, Any, Literal, get_args, get_origin

from actors.encoding.annotations import read_fields
from actors.encoding.custom_types import is_pydantic_model, is_record
from actors.encoding.declared import is_typed_dict, iter_hints

SIGNATURE_BYTES = 8
_STRUCT_OPTIONS = ("array_like", "forbid_unknown_fields", "tag", "tag_field")
_LIMITS = ("gt", "ge", "lt", "le", "multiple_of", "pattern", "min_length", "max_length", "tz")


def compute_signature(types: dict[str, Any]) -> bytes:
    """The result for equal types is the same in each process."""
    items = tuple(sorted(types.items()))
    try:
        return _hash_types(items)
    except TypeError:  # An annotation has metadata that is not hashable.
        return _hash_types.__wrapped__(items)


@lru_cache(maxsize=256)
def _hash_types(items: tuple[tuple[str, Any], ...]) -> bytes:
    parts = [(name, _describe_hint(hint), [*map(_describe_contents, iter_hints(hint))]) for name, hint in items]
    return hashlib.blake2b(repr(parts).encode(), digest_size=SIGNATURE_BYTES).digest()


def _describe_hint(hint: Any) -> Any:
    """Without the module of a class, which depends on how the program was started."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Literal:
        return arguments
    if origin is Annotated:
        return _describe_hint(arguments[0]), [*map(_describe_limits, arguments[1:])]
    name = getattr(origin or hint, "__name__", type(hint).__name__)
    return name, [*map(_describe_hint, arguments)]


def _describe_limits(metadata: Any) -> list[tuple[str, Any]]:
    return [(name, limit) for name in _LIMITS if (limit := getattr(metadata, name, None)) is not None]


def _describe_contents(hint: Any) -> Any:
    if not isinstance(hint, type):
        return _describe_hint(getattr(hint, "__value__", hint))  # a recursive alias or a union
    if issubclass(hint, Enum):
        return [member.value for member in hint]
    if not (is_pydantic_model(hint) or is_record(hint) or is_typed_dict(hint)):
        return hint.__name__
    config = getattr(hint, "__struct_config__", None)
    model_fields = getattr(hint, "model_fields", {}).values() if is_pydantic_model(hint) else ()
    return (
        [(name, _describe_hint(field.hint)) for name, field in read_fields(hint).items()],
        [getattr(config, option, None) for option in _STRUCT_OPTIONS],
        [(field.validation_alias, [*map(_describe_limits, field.metadata)]) for field in model_fields],
        getattr(hint, "__struct_encode_fields__", None),
        sorted(getattr(hint, "__required_keys__", ())),
        sorted(getattr(hint, "__private_attributes__", ())),
    )
