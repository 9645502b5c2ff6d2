"""Which types fit each other, with parameters that stand for any type.

Source: ``checker/types.go`` in google/cel-go.
"""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.api.cel.types import DYN, Type

_NULLABLE = frozenset({"opaque", "object", "timestamp", "duration"})
_PARAMETRIC = frozenset({"opaque", "list", "map"})


class Bindings(dict[str, Type]):
    """The type that each type parameter is bound to, by name. The bindings of a failed match can be undone."""

    def __init__(self) -> None:
        super().__init__()
        self._before: list[tuple[str, Type | None]] = []

    def bind(self, name: str, type: Type) -> None:
        self._before.append((name, self.get(name)))
        self[name] = type

    def mark(self) -> int:
        return len(self._before)

    def undo(self, mark: int) -> None:
        """Remove the bindings that were made after the checkpoint ``mark``."""
        while len(self._before) > mark:
            name, before = self._before.pop()
            if before is None:
                del self[name]
            else:
                self[name] = before


def fits(bindings: Bindings, one: Type, other: Type) -> bool:
    """Whether the two types are compatible. Binds type parameters in ``bindings`` as far as this determines them."""
    if one is other and not one.parameters:
        return True
    if other.kind == "param":
        valid, bound = _substitutes(bindings, one, other)
        if valid or bound:
            return valid
    if one.kind == "param":
        return _substitutes(bindings, other, one)[0]
    if one.kind in ("dyn", "error") or other.kind in ("dyn", "error"):
        return True
    if one.kind == "null" or other.kind == "null":
        return one.kind == other.kind or (other if one.kind == "null" else one).kind in _NULLABLE
    if one.kind == "type" or one.kind != other.kind or one.name != other.name:
        return one.kind == other.kind == "type"
    return one.kind not in _PARAMETRIC or all_fit(bindings, one.parameters, other.parameters)


def all_fit(bindings: Bindings, some: Sequence[Type], others: Sequence[Type]) -> bool:
    return len(some) == len(others) and all(fits(bindings, one, other) for one, other in zip(some, others, strict=True))


def _substitutes(bindings: Bindings, type: Type, parameter: Type) -> tuple[bool, bool]:
    """Returns whether the type parameter can be bound to ``type``, and whether it was already bound."""
    if type == parameter:
        return True, True
    known = bindings.get(parameter.name)
    if known is None:
        if _occurs(bindings, parameter, type):
            return False, False
        bindings.bind(parameter.name, type)
        return True, False
    if type == known:
        return True, True
    if not fits(bindings, type, known):
        return False, True
    general = most_general(type, known)
    if not _occurs(bindings, parameter, general):
        bindings.bind(parameter.name, general)
    return True, True


def _occurs(bindings: Bindings, parameter: Type, within: Type) -> bool:
    if within == parameter:
        return True
    if within.kind == "param":
        known = bindings.get(within.name)
        return known is not None and _occurs(bindings, parameter, known)
    return any(_occurs(bindings, parameter, each) for each in within.parameters)


def most_general(one: Type, other: Type) -> Type:
    return one if _is_as_general(one, other) else other


def _is_as_general(one: Type, other: Type) -> bool:
    if one.kind in ("dyn", "param"):
        return True
    if other.kind in ("dyn", "param") or one.kind != other.kind or one.name != other.name:
        return False
    if one.kind == "type":
        return True
    return len(one.parameters) == len(other.parameters) and all(map(_is_as_general, one.parameters, other.parameters))


def substituted(bindings: Bindings, type: Type, *, final: bool = False) -> Type:
    """Replaces the type's parameters by their bindings. With ``final``, unbound parameters become ``dyn``."""
    if type.kind == "param":
        known = bindings.get(type.name)
        if known is not None:
            return substituted(bindings, known, final=final)
        return DYN if final else type
    if not type.parameters:
        return type
    return Type(type.kind, type.name, tuple(substituted(bindings, each, final=final) for each in type.parameters))
