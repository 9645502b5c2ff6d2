"""Evaluates macros as loops. A loop is charged the same cost as the macro's expansion with an accumulator."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Protocol

from orchestrator.api.cel.calls import MAX_COST
from orchestrator.api.cel.code import Code, Values
from orchestrator.api.cel.errors import FAILURES, CostExceeded, EvaluationError, no_overload
from orchestrator.api.cel.library.lists import insert, unite
from orchestrator.api.cel.tree import Fold, Node
from orchestrator.api.cel.types import Type

PENDING = object()
"""The placeholder for a lazy variable that has not been evaluated yet."""


class Compiler(Protocol):
    """What macros need of ``compiler.Compiler``."""

    pending: dict[int, Code]

    def compile(self, node: Node) -> Code: ...

    def scope(self) -> dict[str, int]: ...

    def slot(self, name: str) -> int: ...

    def leave(self, scope: dict[str, int]) -> None: ...


def fold(compiler: Compiler, node: Fold) -> Code:
    if node.macro == "bind":
        return _bind(compiler, node)
    items = compiler.compile(node.range)
    scope = compiler.scope()
    first = compiler.slot(node.variable)
    second = compiler.slot(node.second) if node.second else 0
    body = [compiler.compile(each) for each in node.body]
    compiler.leave(scope)
    each = _Each(items.run, _steps(node.range.type, pair=bool(second)), first, second)
    make = {"all": _quantifier, "exists": _quantifier, "exists_one": _one}.get(node.macro, _collection)
    run, cost = make(node.macro, each, body)
    return Code(run, items.cost + cost)


class _Each:
    """Iterates over the items of a macro's list or map."""

    def __init__(self, items: Any, steps: Callable[[Any], Iterable[Any]], first: int, second: int) -> None:
        self._items = items
        self._steps = steps
        self._first = first
        self._second = second

    def __call__(self, values: Values) -> Iterable[Any]:
        """Binds the loop variables to each item, and yields the first variable's value. Raises CostExceeded."""
        first, second = self._first, self._second
        found = self._steps(self._items(values))
        if second:
            for values[first], values[second] in found:
                if values[0] > MAX_COST:
                    raise CostExceeded
                yield values[first]
        else:
            for item in found:
                if values[0] > MAX_COST:
                    raise CostExceeded
                values[first] = item
                yield item


def _steps(type: Type, *, pair: bool) -> Callable[[Any], Iterable[Any]]:
    def steps(found: Any) -> Iterable[Any]:
        if isinstance(found, dict):
            return found.items() if pair else found
        if isinstance(found, list):
            return enumerate(found) if pair else found
        raise EvaluationError(f"got '{type.name}', expected iterable type")

    return steps


def _quantifier(macro: str, each: _Each, body: list[Code]) -> tuple[Any, int]:
    """``all`` and ``exists``: like ``&&`` and ``||``, they end at the first item that decides, whatever errors the ones
    before it had."""
    ends = macro == "exists"
    condition = 3 if ends else 2
    test, cost = body[0].run, body[0].cost + condition + 1

    def run(values: Values) -> bool:
        failure: Exception | None = None
        decided = False
        for _ in each(values):
            if decided:
                values[0] += condition
                break
            values[0] += cost
            try:
                found = test(values)
            except FAILURES as error:
                failure = failure or error
                continue
            if found is ends:
                decided = True
            elif found is not (not ends):
                failure = failure or no_overload()
        if decided:
            return ends
        if failure is not None:
            raise failure
        return not ends

    return run, 1


def _one(macro: str, each: _Each, body: list[Code]) -> tuple[Any, int]:
    test, cost = body[0].run, body[0].cost

    def run(values: Values) -> bool:
        count = 0
        failure: Exception | None = None
        for _ in each(values):
            values[0] += cost
            try:
                found = test(values)
            except FAILURES as error:
                failure = failure or error
                continue
            if found is True:
                values[0] += 2
                count += 1
            elif found is not False:
                failure = failure or no_overload()
        if failure is not None:
            raise failure
        return count == 1

    return run, 2


def _collection(macro: str, each: _Each, body: list[Code]) -> tuple[Any, int]:
    """Macros that make a list or a map. An error does not end them, so that they cost the same as their definition."""
    make, cost = body[-1].run, body[-1].cost
    more = {"map": 2 if body[-1].is_constant else 12, "transformMap": 3}.get(macro, 2)
    test = body[0] if len(body) == 2 else None

    def run(values: Values) -> Any:
        made: Any = [] if macro == "map" else {}
        add = _ADD[macro]
        failure: Exception | None = None
        for key in each(values):
            try:
                if test is not None:
                    values[0] += test.cost
                    found = test.run(values)
                    if found is False:
                        continue
                    if found is not True:
                        raise no_overload()
                values[0] += cost + more
                add(made, key, make(values))
            except FAILURES as error:
                failure = failure or error
        if failure is not None:
            raise failure
        return made

    return run, 1


_ADD: dict[str, Callable[[Any, Any, Any], None]] = {
    "map": lambda made, key, value: made.append(value),
    "transformMap": insert,
    "transformMapEntry": lambda made, key, value: unite(made, value),
}


def _bind(compiler: Compiler, node: Fold) -> Code:
    """Compiles ``cel.bind``. The bound expression is evaluated at its first use."""
    start = compiler.compile(node.start)
    scope = compiler.scope()
    place = compiler.slot(node.accumulator)
    compiler.pending[place] = start
    result = compiler.compile(node.result)
    compiler.leave(scope)

    def run(values: Values) -> Any:
        values[place] = PENDING
        return result.run(values)

    return Code(run, result.cost)
