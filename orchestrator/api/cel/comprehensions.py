"""Evaluates macros as loops. A loop is charged the same cost as the macro's expansion with an accumulator."""

from collections.abc import Callable, Iterable
from typing import Any, Protocol

from orchestrator.api.cel.calls import MAX_COST
from orchestrator.api.cel.code import CompiledNode, EvaluationFrame
from orchestrator.api.cel.errors import EVALUATION_ERRORS, CostExceeded, EvaluationError, build_no_overload_error
from orchestrator.api.cel.library.lists import insert_map_entries, insert_map_entry
from orchestrator.api.cel.tree import Comprehension, Node
from orchestrator.api.cel.types import Type

PENDING = object()
"""The placeholder for a lazy variable that has not been evaluated yet."""


class NodeCompiler(Protocol):
    """What macros need of ``compiler.Compiler``."""

    pending: dict[int, CompiledNode]

    def compile(self, node: Node) -> CompiledNode: ...

    def save_scope(self) -> dict[str, int]: ...

    def allocate_slot(self, name: str) -> int: ...

    def restore_scope(self, scope: dict[str, int]) -> None: ...


def compile_comprehension(compiler: NodeCompiler, node: Comprehension) -> CompiledNode:
    if node.macro == "bind":
        return _compile_bind(compiler, node)
    items = compiler.compile(node.range)
    scope = compiler.save_scope()
    first = compiler.allocate_slot(node.variable)
    second = compiler.allocate_slot(node.second_variable) if node.second_variable else 0
    body = [compiler.compile(expression) for expression in node.body]
    compiler.restore_scope(scope)
    loop = _Loop(items.run, _make_iterator_factory(node.range.type, pair=bool(second)), first, second)
    compile_macro = {"all": _compile_quantifier, "exists": _compile_quantifier, "exists_one": _compile_exists_one}.get(
        node.macro, _compile_transform
    )
    run, cost = compile_macro(node.macro, loop, body)
    return CompiledNode(run, items.cost + cost)


class _Loop:
    """Iterates over the items of a macro's list or map."""

    def __init__(self, items: Any, steps: Callable[[Any], Iterable[Any]], first: int, second: int) -> None:
        self._items = items
        self._steps = steps
        self._first = first
        self._second = second

    def __call__(self, values: EvaluationFrame) -> Iterable[Any]:
        """Binds the loop variables to each item, and yields the first variable's value. Raises CostExceeded."""
        first, second = self._first, self._second
        items = self._steps(self._items(values))
        if second:
            for values[first], values[second] in items:
                if values[0] > MAX_COST:
                    raise CostExceeded
                yield values[first]
        else:
            for item in items:
                if values[0] > MAX_COST:
                    raise CostExceeded
                values[first] = item
                yield item


def _make_iterator_factory(type: Type, *, pair: bool) -> Callable[[Any], Iterable[Any]]:
    def iterate(container: Any) -> Iterable[Any]:
        if isinstance(container, dict):
            return container.items() if pair else container
        if isinstance(container, list):
            return enumerate(container) if pair else container
        raise EvaluationError(f"got '{type.name}', expected iterable type")

    return iterate


def _compile_quantifier(macro: str, loop: _Loop, body: list[CompiledNode]) -> tuple[Any, int]:
    """Compiles ``all`` or ``exists``. Like ``&&`` and ``||``, these macros end at the first item that decides, whatever
    errors the earlier items had."""
    deciding_value = macro == "exists"
    condition = 3 if deciding_value else 2
    test, cost = body[0].run, body[0].cost + condition + 1

    def run(values: EvaluationFrame) -> bool:
        failure: Exception | None = None
        decided = False
        for _ in loop(values):
            if decided:
                values[0] += condition
                break
            values[0] += cost
            try:
                result = test(values)
            except EVALUATION_ERRORS as error:
                failure = failure or error
                continue
            if result is deciding_value:
                decided = True
            elif result is not (not deciding_value):
                failure = failure or build_no_overload_error()
        if decided:
            return deciding_value
        if failure is not None:
            raise failure
        return not deciding_value

    return run, 1


def _compile_exists_one(macro: str, loop: _Loop, body: list[CompiledNode]) -> tuple[Any, int]:
    test, cost = body[0].run, body[0].cost

    def run(values: EvaluationFrame) -> bool:
        count = 0
        failure: Exception | None = None
        for _ in loop(values):
            values[0] += cost
            try:
                result = test(values)
            except EVALUATION_ERRORS as error:
                failure = failure or error
                continue
            if result is True:
                values[0] += 2
                count += 1
            elif result is not False:
                failure = failure or build_no_overload_error()
        if failure is not None:
            raise failure
        return count == 1

    return run, 2


def _compile_transform(macro: str, loop: _Loop, body: list[CompiledNode]) -> tuple[Any, int]:
    """Macros that make a list or a map. An error does not end them, so that they cost the same as their definition."""
    transform, cost = body[-1].run, body[-1].cost
    extra_cost = {"map": 2 if body[-1].is_constant else 12, "transformMap": 3}.get(macro, 2)
    test = body[0] if len(body) == 2 else None

    def run(values: EvaluationFrame) -> Any:
        collection: Any = [] if macro == "map" else {}
        add = _ADD[macro]
        failure: Exception | None = None
        for key in loop(values):
            try:
                if test is not None:
                    values[0] += test.cost
                    passed = test.run(values)
                    if passed is False:
                        continue
                    if passed is not True:
                        raise build_no_overload_error()
                values[0] += cost + extra_cost
                add(collection, key, transform(values))
            except EVALUATION_ERRORS as error:
                failure = failure or error
        if failure is not None:
            raise failure
        return collection

    return run, 1


_ADD: dict[str, Callable[[Any, Any, Any], None]] = {
    "map": lambda collection, key, value: collection.append(value),
    "transformMap": insert_map_entry,
    "transformMapEntry": lambda collection, key, value: insert_map_entries(collection, value),
}


def _compile_bind(compiler: NodeCompiler, node: Comprehension) -> CompiledNode:
    """Compiles ``cel.bind``. The bound expression is evaluated at its first use."""
    start = compiler.compile(node.start)
    scope = compiler.save_scope()
    index = compiler.allocate_slot(node.accumulator)
    compiler.pending[index] = start
    result = compiler.compile(node.result)
    compiler.restore_scope(scope)

    def run(values: EvaluationFrame) -> Any:
        values[index] = PENDING
        return result.run(values)

    return CompiledNode(run, result.cost)
