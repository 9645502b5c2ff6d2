"""Unification of types: which types fit each other, with parameters that stand for any type.

Source: ``checker/types.go`` in google/cel-go.
"""

from collections.abc import Sequence

from orchestrator.api.cel.types import DYN, Type

_NULLABLE = frozenset({"opaque", "object", "timestamp", "duration"})
_PARAMETRIC = frozenset({"opaque", "list", "map"})


class Bindings(dict[str, Type]):
    """The type that each type parameter is bound to, by name. The bindings of a failed match can be undone."""

    def __init__(self) -> None:
        super().__init__()
        self._undo_log: list[tuple[str, Type | None]] = []

    def bind(self, name: str, type: Type) -> None:
        self._undo_log.append((name, self.get(name)))
        self[name] = type

    def checkpoint(self) -> int:
        return len(self._undo_log)

    def undo(self, mark: int) -> None:
        """Remove the bindings that were made after the checkpoint ``mark``."""
        while len(self._undo_log) > mark:
            name, before = self._undo_log.pop()
            if before is None:
                del self[name]
            else:
                self[name] = before


def unify_types(bindings: Bindings, first: Type, second: Type) -> bool:
    """Whether the two types are compatible. Binds type parameters in ``bindings`` as far as this determines them."""
    if first is second and not first.parameters:
        return True
    if second.kind == "param":
        valid, bound = _try_bind_parameter(bindings, first, second)
        if valid or bound:
            return valid
    if first.kind == "param":
        return _try_bind_parameter(bindings, second, first)[0]
    if first.kind in ("dyn", "error") or second.kind in ("dyn", "error"):
        return True
    if first.kind == "null" or second.kind == "null":
        return first.kind == second.kind or (second if first.kind == "null" else first).kind in _NULLABLE
    if first.kind == "type" or first.kind != second.kind or first.name != second.name:
        return first.kind == second.kind == "type"
    return first.kind not in _PARAMETRIC or unify_all(bindings, first.parameters, second.parameters)


def unify_all(bindings: Bindings, types: Sequence[Type], other_types: Sequence[Type]) -> bool:
    return len(types) == len(other_types) and all(
        unify_types(bindings, first, second) for first, second in zip(types, other_types, strict=True)
    )


def _try_bind_parameter(bindings: Bindings, type: Type, parameter: Type) -> tuple[bool, bool]:
    """Returns whether the type parameter can be bound to ``type``, and whether it was already bound."""
    if type == parameter:
        return True, True
    bound_type = bindings.get(parameter.name)
    if bound_type is None:
        if _occurs_in(bindings, parameter, type):
            return False, False
        bindings.bind(parameter.name, type)
        return True, False
    if type == bound_type:
        return True, True
    if not unify_types(bindings, type, bound_type):
        return False, True
    general = pick_most_general(type, bound_type)
    if not _occurs_in(bindings, parameter, general):
        bindings.bind(parameter.name, general)
    return True, True


def _occurs_in(bindings: Bindings, parameter: Type, within: Type) -> bool:
    if within == parameter:
        return True
    if within.kind == "param":
        bound_type = bindings.get(within.name)
        return bound_type is not None and _occurs_in(bindings, parameter, bound_type)
    return any(_occurs_in(bindings, parameter, child) for child in within.parameters)


def pick_most_general(first: Type, second: Type) -> Type:
    return first if _is_as_general(first, second) else second


def _is_as_general(first: Type, second: Type) -> bool:
    if first.kind in ("dyn", "param"):
        return True
    if second.kind in ("dyn", "param") or first.kind != second.kind or first.name != second.name:
        return False
    if first.kind == "type":
        return True
    return len(first.parameters) == len(second.parameters) and all(
        map(_is_as_general, first.parameters, second.parameters, strict=True)
    )


def substitute_parameters(bindings: Bindings, type: Type, *, final: bool = False) -> Type:
    """Replaces the type's parameters by their bindings. With ``final``, unbound parameters become ``dyn``."""
    if type.kind == "param":
        bound_type = bindings.get(type.name)
        if bound_type is not None:
            return substitute_parameters(bindings, bound_type, final=final)
        return DYN if final else type
    if not type.parameters:
        return type
    return Type(
        type.kind,
        type.name,
        tuple(substitute_parameters(bindings, parameter, final=final) for parameter in type.parameters),
    )
