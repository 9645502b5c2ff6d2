"""Calls of functions.

The overload is chosen by the types of the arguments: before the evaluation if they are known, or else during it.
"""

from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.code import CompiledNode, Evaluator
from orchestrator.api.cel.errors import CostExceeded, EvaluationError
from orchestrator.api.cel.library.overloads import Overload
from orchestrator.api.cel.runtime_costs import COST_ARGUMENT_INDEX, find_cost_function
from orchestrator.api.cel.tree import Call
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import runtime_type

MAX_COST = 1_000_000
"""The maximum CEL cost of one evaluation of an expression."""

_SILENT = frozenset({"startsWith", "endsWith", "contains", "matches", "dyn"})
"""Functions whose name is left out of error messages, as the names of operators are."""


def compile_call(node: Call, parts: list[CompiledNode], types: list[Type]) -> tuple[Evaluator, int]:
    """Returns a function that evaluates the call, and the call's cost if that does not depend on the values."""
    runs = [part.run for part in parts]
    certain = len(node.overloads) == 1 and not any(argument_type.kind in ("dyn", "error") for argument_type in types)
    work = node.overloads[0].implementation if certain else _make_overload_dispatcher(node.function, node.overloads)
    overload = node.overloads[0].id if len(node.overloads) == 1 else ""
    charge, cost = find_cost_function(node.function, overload), 1
    decisive = COST_ARGUMENT_INDEX.get(overload)
    if charge is not None and decisive is not None and parts[decisive].is_constant:
        fixed_value = parts[decisive].value
        cost = charge([fixed_value, fixed_value], fixed_value)
        charge = None
    if charge is not None:

        def run_and_charge(values: list[Any]) -> Any:
            arguments: list[Any] = []
            result: Any = "?"
            try:
                arguments = [run(values) for run in runs]
                result = work(*arguments)
            finally:
                values[0] += charge(arguments, result) if arguments else 1
            if values[0] > MAX_COST:
                raise CostExceeded
            return result

        return run_and_charge, 0
    if len(runs) == 1:
        (only,) = runs
        return lambda values: work(only(values)), cost
    if len(runs) == 2:
        left, right = runs
        return lambda values: work(left(values), right(values)), cost
    return lambda values: work(*[run(values) for run in runs]), cost


def _make_overload_dispatcher(function: str, overloads: tuple[Overload, ...]) -> Callable[..., Any]:
    """Returns a function that selects the overload by the runtime types of its arguments, and calls it."""
    cache: dict[tuple[type, ...], Callable[..., Any]] = {}

    def dispatch(*arguments: Any) -> Any:
        types = tuple(map(type, arguments))
        implementation = cache.get(types)
        if implementation is None:
            kinds = [runtime_type(argument) for argument in arguments]
            implementation = next(
                (overload.implementation for overload in overloads if _accepts_types(overload, kinds)), None
            )
            if implementation is None:
                named = function[0].isalpha() and function not in _SILENT
                raise EvaluationError(f"no such overload: {function}" if named else "no such overload")
            cache[types] = implementation
        return implementation(*arguments)

    return dispatch


def _accepts_types(overload: Overload, argument_types: list[Type]) -> bool:
    return all(
        expected.kind in ("param", "dyn") or (expected.kind == actual.kind and expected.name == actual.name)
        for expected, actual in zip(overload.parameters, argument_types, strict=True)
    )
