"""Compiled expressions."""

from typing import Any, NamedTuple

from orchestrator.api.cel.calls import MAX_COST
from orchestrator.api.cel.checker import Environment, TypeChecker
from orchestrator.api.cel.code import Evaluator
from orchestrator.api.cel.compiler import Compiler
from orchestrator.api.cel.diagnostics import NO_POSITION, Diagnostic, format_diagnostics
from orchestrator.api.cel.errors import EVALUATION_ERRORS, CelError, CostExceeded, describe_evaluation_error
from orchestrator.api.cel.literals import check_constant_arguments, check_homogeneous_literal
from orchestrator.api.cel.parser import MAX_DEPTH, parse
from orchestrator.api.cel.tree import Node
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import reset_step_count
from orchestrator.apimachinery.work_budget import BudgetSpent, charge_work, get_work_budget

TOO_EXPENSIVE = "operation cancelled: actual cost limit exceeded"
COST_MICROSECONDS = 0.7
"""The estimated time for one unit of CEL cost."""
EVALUATION_MICROSECONDS = 3
CHARACTER_MICROSECONDS = 10
"""The estimated time to compile one character of an expression."""
_SCALAR = frozenset({"null", "bool", "int", "uint", "double", "string", "bytes", "timestamp", "duration", "type"})
_NON_COMPARING = frozenset(
    {"size", "_[_]", "_[?_]", "_?._", "_?_:_", "hasValue", "optional.of", "value", "@not_strictly_false"}
)
"""Functions that neither compare nor pass on the contents of a list or an object."""

_ORDERED = frozenset({"_==_", "_!=_", "_+_"})
"""Functions for which the type of a list matters, whatever its items are."""


class EvaluationResult(NamedTuple):
    """The result of an evaluation: a value, or ``error`` with the reason why there is none."""

    value: Any
    error: str
    cost: int


class Program:
    """One compiled expression."""

    def __init__(self, tree: Node, type: Type, checker: TypeChecker, variables: tuple[str, ...]) -> None:
        compiler = Compiler({name: index for index, name in enumerate(variables, 1)})
        code = compiler.compile(tree)
        self.tree = tree
        self.type = type
        self.used = frozenset(checker.used)
        """The variables that the expression names."""
        self.needed = tuple(name if name in self.used else "" for name in variables)
        """The variables whose values ``evaluate`` takes, in their order; "" in place of those that are not used."""
        self.compares = any(_compares_composites(call) for call in checker.calls)
        """Whether the expression compares whole objects or lists, or passes them on."""
        self._run: Evaluator = code.run
        self._cost = code.cost
        self._macro_slots = [None] * (compiler.length - len(variables) - 1)

    def evaluate(self, *values: Any) -> EvaluationResult:
        """Evaluates the expression. ``values`` has the values of the variables, in the order of their declaration."""
        # The compiled code stops at MAX_COST. A head start makes it stop where the budget of the event loop ends.
        budget = get_work_budget()
        head_start = 0 if budget is None else max(0, MAX_COST - int(budget.remaining / COST_MICROSECONDS))
        frame: list[Any] = [head_start + self._cost, *values, *self._macro_slots]
        reset_step_count()
        try:
            result = self._run(frame)
        except EVALUATION_ERRORS as error:
            message, result = describe_evaluation_error(error), None
        except RecursionError:
            message, result = "evaluation is nested too deeply", None
        except CostExceeded:
            if head_start:
                raise BudgetSpent from None
            return EvaluationResult(None, TOO_EXPENSIVE, max(frame[0], MAX_COST))
        else:
            message = ""
        cost = frame[0] - head_start
        charge_work(EVALUATION_MICROSECONDS + cost * COST_MICROSECONDS)
        if cost > MAX_COST:
            return EvaluationResult(None, TOO_EXPENSIVE, cost)
        return EvaluationResult(result, message, cost)


def compile_program(text: str, environment: Environment) -> Program:
    """Parses, checks and compiles an expression. Raises CelError."""
    charge_work(len(text) * CHARACTER_MICROSECONDS)
    try:
        tree = parse(text, binds=environment.allows_bind)
        checker = TypeChecker(environment)
        type = checker.check_expression(tree)
        errors = checker.errors or _collect_literal_errors(checker)
        if errors:
            raise CelError(format_diagnostics(text, errors))
        return Program(tree, type, checker, tuple(environment.variables))
    except RecursionError as error:
        raise CelError(
            format_diagnostics(text, [Diagnostic(NO_POSITION, f"expression recursion limit exceeded: {MAX_DEPTH}")])
        ) from error


def _collect_literal_errors(checker: TypeChecker) -> list[Diagnostic]:
    errors = [error for call in checker.calls for error in check_constant_arguments(call)]
    return errors + [error for literal in checker.literals for error in check_homogeneous_literal(literal)]


def _compares_composites(call: Any) -> bool:
    if call.function in _NON_COMPARING:
        return False
    arguments = [call.target, *call.arguments] if call.target else call.arguments
    if call.function in _ORDERED:
        return any(argument.type.kind not in _SCALAR for argument in arguments)
    return any(_is_composite(argument.type) for argument in arguments)


def _is_composite(type: Type) -> bool:
    if type.kind == "list":
        return type.parameters[0].kind not in _SCALAR
    return type.kind not in _SCALAR and type.name != "optional_type"
