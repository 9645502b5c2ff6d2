"""Compiles a checked expression to Python functions, which also count the cost of its evaluation.

All functions get one list: the cost so far, the variables, and the variables of macros. What is certain to be evaluated
is charged at once, by the part that decides whether to evaluate it. The costs are Kubernetes'.

Source: ``interpreter/runtimecost.go`` in google/cel-go.
"""

from __future__ import annotations

from typing import Any

from orchestrator.api.cel.calls import MAX_COST, called
from orchestrator.api.cel.charges import compared
from orchestrator.api.cel.code import Code, Run, Values, constant
from orchestrator.api.cel.errors import FAILURES, CelError, CostExceeded, EvaluationError, no_overload
from orchestrator.api.cel.folds import PENDING, fold
from orchestrator.api.cel.library.conversions import CONVERTING
from orchestrator.api.cel.library.patterns import compiled
from orchestrator.api.cel.names import unescaped
from orchestrator.api.cel.tree import Call, Fold, Listing, Literal, Mapping, Name, Node, Select, Structure
from orchestrator.api.cel.types import TYPE_NAMES, VARIABLES, Type, is_optional
from orchestrator.api.cel.values import NOTHING, Optional, contains, equal, runtime_type

_PLAIN = frozenset({"int", "uint", "double", "timestamp", "duration", "type"})
"""Types for which Python's comparison gives the same result as CEL's. Comparing them costs 1."""


class Compiler:
    """Compiles one expression. ``slots`` maps each variable's name to its index in the ``Values`` list."""

    def __init__(self, slots: dict[str, int]) -> None:
        self._slots = dict(slots)
        self._codes: dict[int, Code] = {}
        self.pending: dict[int, Code] = {}
        """The expressions of variables that are evaluated at their first use, by the variable's index."""
        self.length = len(slots) + 1
        """The length of the ``Values`` list: one entry for each variable, and one for the cost."""

    def compile(self, node: Node) -> Code:
        found = self._codes.get(id(node))
        if found is None:
            found = self._codes[id(node)] = self._compile(node)
        return found

    def _compile(self, node: Node) -> Code:
        match node:
            case Literal():
                return constant(node.value)
            case Name():
                return self._name(node.name.lstrip("."))
            case Select():
                return self._select(node)
            case Call():
                return self._call(node)
            case Listing():
                return self._listing(node)
            case Mapping():
                return self._mapping(node)
            case Structure():
                return self._structure(node)
            case Fold():
                return fold(self, node)

    def slot(self, name: str) -> int:
        """Allocates an index in the ``Values`` list for a macro's variable."""
        self._slots[name] = place = self.length
        self.length += 1
        return place

    def scope(self) -> dict[str, int]:
        return dict(self._slots)

    def leave(self, scope: dict[str, int]) -> None:
        self._slots = scope

    def _name(self, name: str) -> Code:
        if name not in self._slots:
            return constant(TYPE_NAMES[name].parameters[0])
        place = self._slots[name]
        if place in self.pending:
            return Code(_needed(place, self.pending[place]), 1, 1, is_path=True)
        return Code(lambda values: values[place], 1, 1, is_path=True)

    def _select(self, node: Select) -> Code:
        if node.variable:
            return self._name(node.variable)
        operand = self.compile(node.operand)
        cost = operand.cost if operand.is_path else operand.cost + 1
        root = operand.root if operand.is_path else 1
        kind, run = node.operand.type, operand.run
        if node.tests:
            return Code(_tested(run, node.field, kind), cost, is_path=True)
        if is_optional(kind):
            return Code(_maybe(run, lambda values: node.field), cost + 1, root, is_path=True)
        return Code(_selected(run, node.field, kind), cost + 1, root, is_path=True)

    def _call(self, node: Call) -> Code:
        special = getattr(self, _SPECIAL.get(node.function, ""), None)
        if special is not None:
            found: Code = special(node)
            return found
        parts = [self.compile(each) for each in ([node.target] if node.target else []) + node.arguments]
        types = [each.type for each in ([node.target] if node.target else []) + node.arguments]
        if node.function in ("find", "findAll") and parts[1].is_constant:
            _checked_pattern(parts[1].value)
        run, cost = called(node, parts, types)
        code = Code(run, cost + sum(each.cost for each in parts))
        if node.function in CONVERTING and parts[0].is_constant:
            try:
                return constant(code.value)
            except FAILURES as error:
                raise CelError(f"program instantiation failed: {error}") from error
        return code

    def _all(self, node: Call) -> Code:
        return self._logic(node, ends=False)

    def _any(self, node: Call) -> Code:
        return self._logic(node, ends=True)

    def _logic(self, node: Call, *, ends: bool) -> Code:
        """``&&`` ends at the first term that is false, ``||`` at the first that is true, whatever errors the ones
        before it had."""
        parts = [self.compile(each) for each in node.arguments]
        terms = [(parts[0].run, 0), *((each.run, each.cost) for each in parts[1:])]

        def run(values: Values) -> Any:
            failure: Exception | None = None
            for term, cost in terms:
                values[0] += cost
                try:
                    found = term(values)
                except FAILURES as error:
                    failure = failure or error
                    continue
                if found is ends:
                    return ends
                if found is not True and found is not False:
                    failure = failure or no_overload()
            if failure is not None:
                raise failure
            return not ends

        return Code(run, parts[0].cost)

    def _conditional(self, node: Call) -> Code:
        condition, yes, no = (self.compile(each) for each in node.arguments)
        decide, first, second = condition.run, yes.run, no.run
        first_cost, second_cost = yes.cost - yes.root, no.cost - no.root

        def run(values: Values) -> Any:
            found = decide(values)
            if values[0] > MAX_COST:
                raise CostExceeded  # needs a limit check here: nested ``optMap`` calls double the cost at each level
            if found is True:
                values[0] += first_cost
                return first(values)
            if found is False:
                values[0] += second_cost
                return second(values)
            raise no_overload()

        return Code(run, condition.cost, is_path=True)

    def _equal(self, node: Call) -> Code:
        left, right = (self.compile(each) for each in node.arguments)
        types = [each.type for each in node.arguments]
        run, cost = _equality(left.run, right.run, types)
        if node.function == "_!=_":
            same = run
            return Code(lambda values: not same(values), left.cost + right.cost + cost)
        return Code(run, left.cost + right.cost + cost)

    def _in(self, node: Call) -> Code:
        item, within = (self.compile(each) for each in node.arguments)
        one, others, cost = item.run, within.run, item.cost + within.cost
        overload = node.overloads[0].id if len(node.overloads) == 1 else ""
        if overload == "in_list" and within.is_constant:
            items = within.value
            texts = frozenset(items) if all(isinstance(each, str) for each in items) else None
            if texts is not None and node.arguments[0].type.kind == "string":
                return Code(lambda values: one(values) in texts, cost) if texts else constant(False)
            if all(isinstance(each, (str, int, float)) for each in items):
                return Code(lambda values: contains(items, one(values)), cost)

        def run(values: Values) -> bool:
            value, found = one(values), others(values)
            if isinstance(found, dict):
                return _has_key(found, value)
            if not isinstance(found, list):
                raise no_overload()
            if overload:
                values[0] += len(found)
            return contains(found, value)

        return Code(run, cost if overload == "in_list" else cost + 1)

    def _index(self, node: Call) -> Code:
        operand, index = (self.compile(each) for each in node.arguments)
        cost = operand.cost + index.cost - index.root + (1 if operand.is_path else 2)
        root = operand.root if operand.is_path else 1
        whole, place, kind = operand.run, index.run, node.arguments[0].type
        if node.function == "_[?_]" or is_optional(kind):
            return Code(_maybe(whole, place), cost, root, is_path=True)
        if kind.kind != "list" or node.arguments[1].type.kind != "int":
            return Code(lambda values: _item(whole(values), place(values)), cost, root, is_path=True)

        def run(values: Values) -> Any:
            items, at = whole(values), place(values)
            if 0 <= at < len(items):
                return items[at]
            raise EvaluationError(f"index out of bounds: {at}")

        return Code(run, cost, root, is_path=True)

    def _optional_field(self, node: Call) -> Code:
        operand, field = self.compile(node.arguments[0]), node.arguments[1]
        assert isinstance(field, Literal)
        name = unescaped(field.value) if node.arguments[0].type.kind == "object" else field.value
        cost = operand.cost + (1 if operand.is_path else 2)
        run = _maybe(operand.run, lambda values: name)
        return Code(run, cost, operand.root if operand.is_path else 1, is_path=True)

    def _or(self, node: Call) -> Code:
        assert node.target is not None
        first, second = self.compile(node.target), self.compile(node.arguments[0])
        one, other, cost = first.run, second.run, second.cost
        unwraps = node.function == "orValue"

        def run(values: Values) -> Any:
            found = one(values)
            if not isinstance(found, Optional):
                raise no_overload()
            if found is NOTHING:
                values[0] += cost
                return other(values)
            return found.value if unwraps else found

        return Code(run, first.cost)

    def _listing(self, node: Listing) -> Code:
        parts = [self.compile(each) for each in node.items]
        runs = [each.run for each in parts]
        cost = sum(each.cost for each in parts) + 10
        if node.optional:
            optional = [place in node.optional for place in range(len(runs))]
            return Code(lambda values: _with_optional(values, runs, optional), cost)
        if all(each.is_constant for each in parts):
            return constant([each.value for each in parts])
        return Code(lambda values: [run(values) for run in runs], cost)

    def _mapping(self, node: Mapping) -> Code:
        parts = [(self.compile(each.key), self.compile(each.value), each.optional) for each in node.entries]
        cost = sum(key.cost + value.cost for key, value, _ in parts) + 30
        entries = [(key.run, value.run, optional) for key, value, optional in parts]
        code = Code(lambda values: _map(values, entries), cost)
        fixed = all(key.is_constant and value.is_constant and not optional for key, value, optional in parts)
        return constant(code.value) if fixed else code

    def _structure(self, node: Structure) -> Code:
        parts = [(each.name, self.compile(each.value), each.optional) for each in node.fields]
        entries = [(constant(name).run, value.run, optional) for name, value, optional in parts]
        return Code(lambda values: _map(values, entries), sum(value.cost for _, value, _ in parts) + 40)


_SPECIAL = {
    "_&&_": "_all",
    "_||_": "_any",
    "_?_:_": "_conditional",
    "_==_": "_equal",
    "_!=_": "_equal",
    "@in": "_in",
    "_[_]": "_index",
    "_[?_]": "_index",
    "_?._": "_optional_field",
    "or": "_or",
    "orValue": "_or",
}
"""The compile method of each operator that short-circuits or that accepts all types."""


def _needed(place: int, start: Code) -> Run:
    def run(values: Values) -> Any:
        if values[place] is PENDING:
            values[0] += start.cost
            values[place] = start.run(values)
        return values[place]

    return run


def _checked_pattern(pattern: str) -> None:
    try:
        compiled(pattern)
    except EvaluationError as error:
        raise CelError(f"program instantiation failed: {error}") from error


def _selected(run: Run, field: str, type: Type) -> Run:
    """Compiles a field selection. An object's field whose value is null counts as missing."""
    if type == VARIABLES:
        return lambda values: run(values)[field]
    if type.kind == "object":
        name = unescaped(field)

        def of_object(values: Values) -> Any:
            whole = run(values)
            try:
                found = whole[name]
            except KeyError:
                found = None
            if found is None:
                raise EvaluationError(f"no such key: {field}")
            return found

        return of_object

    def of_map(values: Values) -> Any:
        whole = run(values)
        try:
            return whole[field]
        except (KeyError, TypeError, IndexError):
            return _spelled(whole, field)

    return of_map


def _spelled(whole: Any, field: Any) -> Any:
    """Looks up a field by its unescaped JSON name: an expression has to write ``x-y`` as ``x__dash__y``."""
    if isinstance(whole, Optional):
        return _maybe_item(whole, field)
    if isinstance(whole, dict) and isinstance(field, str) and unescaped(field) in whole:
        return whole[unescaped(field)]
    raise EvaluationError(f"no such key: {field}")


def _tested(run: Run, field: str, type: Type) -> Run:
    name = unescaped(field)
    if type == VARIABLES:
        return lambda values: True
    if type.kind == "object":
        return lambda values: run(values).get(name) is not None

    def tested(values: Values) -> bool:
        whole = run(values)
        if isinstance(whole, dict):
            return field in whole or name in whole
        return _maybe_item(whole, field) is not NOTHING

    return tested


def _maybe(run: Run, index: Run) -> Run:
    """Optional indexing (``[?]``, ``.?``). The lookup costs nothing if the item does not exist."""

    def maybe(values: Values) -> Optional:
        found = _maybe_item(run(values), index(values))
        if found is NOTHING:
            values[0] -= 1
        return found

    return maybe


def _maybe_item(whole: Any, index: Any) -> Optional:
    if isinstance(whole, Optional):
        if whole is NOTHING:
            return NOTHING
        whole = whole.value
    if isinstance(whole, dict):
        if not _has_key(whole, index):
            index = unescaped(index) if isinstance(index, str) else index
        return Optional(whole[index]) if _has_key(whole, index) else NOTHING
    if isinstance(whole, list):
        if not isinstance(index, int):
            raise EvaluationError(f"unsupported index type '{runtime_type(index).name}' in list")
        return Optional(whole[index]) if 0 <= index < len(whole) else NOTHING
    return NOTHING


def _has_key(whole: dict[Any, Any], key: Any) -> bool:
    if key not in whole:
        return False
    if type(key) is str or key not in (0, 1):
        return True
    return any(each == key and isinstance(each, bool) == isinstance(key, bool) for each in whole)


def _item(whole: Any, index: Any) -> Any:
    if isinstance(whole, dict):
        if _has_key(whole, index):
            return whole[index]
        return _spelled(whole, index)
    if isinstance(whole, Optional):
        return _maybe_item(whole, index)
    if not isinstance(whole, list):
        raise EvaluationError(f"no such key: {index}")
    if isinstance(index, float) and index.is_integer():
        index = int(index)
    if not isinstance(index, int) or isinstance(index, bool):
        raise EvaluationError(f"unsupported index type '{runtime_type(index).name}' in list")
    if not 0 <= index < len(whole):
        raise EvaluationError(f"index out of bounds: {index}")
    return whole[index]


def _equality(left: Run, right: Run, types: list[Type]) -> tuple[Run, int]:
    kinds = {each.kind for each in types}
    if kinds <= _PLAIN:
        return lambda values: left(values) == right(values), 1

    if kinds == {"string"}:

        def same(values: Values) -> bool:
            try:
                one, other = left(values), right(values)
            except FAILURES:
                values[0] += 1
                raise
            if one and other:
                values[0] += (min(len(one), len(other)) + 9) // 10
            return bool(one == other)

        return same, 0

    def run(values: Values) -> bool:
        try:
            one, other = left(values), right(values)
        except FAILURES:
            values[0] += 1
            raise
        values[0] += compared(one, other)
        return equal(one, other)

    return run, 0


def _with_optional(values: Values, runs: list[Run], optional: list[bool]) -> list[Any]:
    found = []
    for run, maybe in zip(runs, optional, strict=True):
        value = run(values)
        if not maybe:
            found.append(value)
        elif not isinstance(value, Optional):
            raise EvaluationError(f"cannot initialize optional list element from non-optional value {value}")
        elif value is not NOTHING:
            found.append(value.value)
    return found


def _map(values: Values, entries: list[tuple[Run, Run, bool]]) -> dict[Any, Any]:
    made: dict[Any, Any] = {}
    for key, value, maybe in entries:
        name, found = key(values), value(values)
        if maybe:
            if not isinstance(found, Optional):
                raise EvaluationError(f"cannot initialize optional entry '{name}' from non-optional value {found}")
            if found is NOTHING:
                continue
            found = found.value
        made[name] = found
    return made
