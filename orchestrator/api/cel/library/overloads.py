"""Overloads: how the libraries declare their functions."""

from collections.abc import Callable
from typing import Any

import msgspec

from orchestrator.api.cel.types import Type, parse_type


class Overload(msgspec.Struct, frozen=True, eq=False):
    """A function for parameters of certain types. ``id`` is Kubernetes' name for it, under which its cost is looked up.

    The first parameter of a ``member`` is the value before the dot.
    """

    function: str
    id: str
    member: bool
    parameters: tuple[Type, ...]
    result: Type
    implementation: Callable[..., Any]
    generic: bool
    """Whether the overload's signature has type parameters."""


def declare_function(
    name: str, id: str, signature: str, implementation: Callable[..., Any], *, member: bool = False
) -> Overload:
    """Declares an overload. ``signature`` lists the parameter types, an arrow, and the result type."""
    parameter_text, _, result = signature.rpartition("->")
    parameters = tuple(map(parse_type, parameter_text.split()))
    result_type = parse_type(result.strip())
    generic = any(map(_is_generic, (*parameters, result_type)))
    return Overload(name, id, member, parameters, result_type, implementation, generic)


def declare_method(name: str, id: str, signature: str, implementation: Callable[..., Any]) -> Overload:
    return declare_function(name, id, signature, implementation, member=True)


def _is_generic(type: Type) -> bool:
    return type.kind == "param" or any(map(_is_generic, type.parameters))
