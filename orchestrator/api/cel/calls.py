"""Calls of functions, whose overload is chosen by the types of the arguments: before the evaluation if they are known,
or else during it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.charges import BY_ONE, charge_of
from orchestrator.api.cel.code import Code, Run
from orchestrator.api.cel.errors import CostExceeded, EvaluationError
from orchestrator.api.cel.library.declaring import Overload
from orchestrator.api.cel.tree import Call
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import runtime_type

MAX_COST = 1_000_000
"""The maximum CEL cost of one evaluation of an expression."""

_SILENT = frozenset({"startsWith", "endsWith", "contains", "matches", "dyn"})
"""Functions whose name is left out of error messages, as the names of operators are."""


def called(node: Call, parts: list[Code], types: list[Type]) -> tuple[Run, int]:
    """Returns a function that evaluates the call, and the call's cost if that does not depend on the values."""
    runs = [each.run for each in parts]
    certain = len(node.overloads) == 1 and not any(each.kind in ("dyn", "error") for each in types)
    work = node.overloads[0].work if certain else _chosen(node.function, node.overloads)
    overload = node.overloads[0].id if len(node.overloads) == 1 else ""
    charge, cost = charge_of(node.function, overload), 1
    decisive = BY_ONE.get(overload)
    if charge is not None and decisive is not None and parts[decisive].is_constant:
        fixed = parts[decisive].value
        cost = charge([fixed, fixed], fixed)
        charge = None
    if charge is not None:

        def charged(values: list[Any]) -> Any:
            arguments: list[Any] = []
            found: Any = "?"
            try:
                arguments = [run(values) for run in runs]
                found = work(*arguments)
            finally:
                values[0] += charge(arguments, found) if arguments else 1
            if values[0] > MAX_COST:
                raise CostExceeded
            return found

        return charged, 0
    if len(runs) == 1:
        (only,) = runs
        return lambda values: work(only(values)), cost
    if len(runs) == 2:
        left, right = runs
        return lambda values: work(left(values), right(values)), cost
    return lambda values: work(*[run(values) for run in runs]), cost


def _chosen(function: str, overloads: tuple[Overload, ...]) -> Callable[..., Any]:
    """Returns a function that selects the overload by the runtime types of its arguments, and calls it."""
    known: dict[tuple[type, ...], Callable[..., Any]] = {}

    def work(*arguments: Any) -> Any:
        types = tuple(map(type, arguments))
        found = known.get(types)
        if found is None:
            kinds = [runtime_type(each) for each in arguments]
            found = next((each.work for each in overloads if _accepts(each, kinds)), None)
            if found is None:
                named = function[0].isalpha() and function not in _SILENT
                raise EvaluationError(f"no such overload: {function}" if named else "no such overload")
            known[types] = found
        return found(*arguments)

    return work


def _accepts(overload: Overload, found: list[Type]) -> bool:
    return all(
        wanted.kind in ("param", "dyn") or (wanted.kind == given.kind and wanted.name == given.name)
        for wanted, given in zip(overload.parameters, found, strict=True)
    )
