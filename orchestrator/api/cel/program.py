"""Compiled expressions."""

from __future__ import annotations

from typing import Any, NamedTuple

from orchestrator.api.cel.calls import MAX_COST
from orchestrator.api.cel.checker import Checker, Environment
from orchestrator.api.cel.code import Run
from orchestrator.api.cel.compiler import Compiler
from orchestrator.api.cel.errors import FAILURES, CelError, CostExceeded, described
from orchestrator.api.cel.faults import NOWHERE, Fault, shown
from orchestrator.api.cel.literals import call_faults, mixture_faults
from orchestrator.api.cel.parser import MAX_DEPTH, parse
from orchestrator.api.cel.tree import Node
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import start_spending

TOO_EXPENSIVE = "operation cancelled: actual cost limit exceeded"
_SCALAR = frozenset({"null", "bool", "int", "uint", "double", "string", "bytes", "timestamp", "duration", "type"})
_INSIDE = frozenset(
    {"size", "_[_]", "_[?_]", "_?._", "_?_:_", "hasValue", "optional.of", "value", "@not_strictly_false"}
)
"""Functions that neither compare nor pass on the contents of a list or an object."""

_ORDERED = frozenset({"_==_", "_!=_", "_+_"})
"""Functions for which the type of a list matters, whatever its items are."""


class Outcome(NamedTuple):
    """The result of an evaluation: a value, or ``problem`` with the reason why there is none."""

    value: Any
    problem: str
    cost: int


class Program:
    """One compiled expression."""

    def __init__(self, tree: Node, type: Type, checker: Checker, variables: tuple[str, ...]) -> None:
        compiler = Compiler({name: place for place, name in enumerate(variables, 1)})
        code = compiler.compile(tree)
        self.tree = tree
        self.type = type
        self.used = frozenset(checker.used)
        """The variables that the expression names."""
        self.needed = tuple(name if name in self.used else "" for name in variables)
        """The variables whose values ``evaluate`` takes, in their order; "" in place of those that are not used."""
        self.compares = any(_compares(call) for call in checker.calls)
        """Whether the expression compares whole objects or lists, or passes them on."""
        self._run: Run = code.run
        self._cost = code.cost
        self._more = [None] * (compiler.length - len(variables) - 1)

    def evaluate(self, *values: Any) -> Outcome:
        """Evaluates the expression. ``values`` has the values of the variables, in the order of their declaration."""
        frame = [self._cost, *values, *self._more]
        start_spending()
        try:
            found = self._run(frame)
        except FAILURES as error:
            problem, found = described(error), None
        except RecursionError:
            problem, found = "evaluation is nested too deeply", None
        except CostExceeded:
            return Outcome(None, TOO_EXPENSIVE, max(frame[0], MAX_COST))
        else:
            problem = ""
        if frame[0] > MAX_COST:
            return Outcome(None, TOO_EXPENSIVE, frame[0])
        return Outcome(found, problem, frame[0])


def compile_program(text: str, environment: Environment) -> Program:
    """Raises CelError."""
    try:
        tree = parse(text, binds=environment.binds)
        checker = Checker(environment)
        type = checker.run(tree)
        faults = checker.faults or _literal_faults(checker)
        if faults:
            raise CelError(shown(text, faults))
        return Program(tree, type, checker, tuple(environment.variables))
    except RecursionError as error:
        raise CelError(shown(text, [Fault(NOWHERE, f"expression recursion limit exceeded: {MAX_DEPTH}")])) from error


def _literal_faults(checker: Checker) -> list[Fault]:
    faults = [fault for call in checker.calls for fault in call_faults(call)]
    return faults + [fault for literal in checker.literals for fault in mixture_faults(literal)]


def _compares(call: Any) -> bool:
    if call.function in _INSIDE:
        return False
    arguments = [call.target, *call.arguments] if call.target else call.arguments
    if call.function in _ORDERED:
        return any(each.type.kind not in _SCALAR for each in arguments)
    return any(_is_whole(each.type) for each in arguments)


def _is_whole(type: Type) -> bool:
    if type.kind == "list":
        return type.parameters[0].kind not in _SCALAR
    return type.kind not in _SCALAR and type.name != "optional_type"
