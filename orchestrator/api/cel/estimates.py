"""Estimates what an expression costs at most, from the greatest sizes that a schema allows.

The costs are in Kubernetes' units. The estimate decides whether a rule is accepted, so it has to be the same as there.
Source: ``checker/cost.go`` in google/cel-go.
"""

from typing import NamedTuple

from orchestrator.api.cel.estimated_calls import ArgumentEstimate, estimate_call
from orchestrator.api.cel.macros import RESULT
from orchestrator.api.cel.ranges import ANY, MAX_UINT64, NONE, ONE, Range, add_ranges, multiply_ranges, unite_ranges
from orchestrator.api.cel.schemas import DeclaredType
from orchestrator.api.cel.tree import (
    Call,
    Comprehension,
    ListLiteral,
    Literal,
    MapLiteral,
    Name,
    Node,
    Select,
    StructLiteral,
)
from orchestrator.api.cel.types import SCALARS, unwrap_optional_type
from orchestrator.api.cel.values import measure_size

LIST_COST, MAP_COST, OBJECT_COST = (10, 10), (30, 30), (40, 40)

ValuePath = tuple[str, ...]
"""The path of a value: a variable's name, followed by fields, ``@items``, ``@keys`` or ``@values``."""


class EntrySizes(NamedTuple):
    """The sizes of what a list or a map contains."""

    kind: str
    key: Range
    value: Range


class LocalVariable(NamedTuple):
    """The path and the size bounds of the value that a macro's variable holds."""

    path: ValuePath
    size: Range | None
    entries: EntrySizes | None = None


class CostEstimator:
    """Estimates the cost of one checked expression. ``declared`` is the type of ``self`` and of ``oldSelf``."""

    def __init__(self, declared: DeclaredType) -> None:
        self._declared = declared
        self._costs: dict[int, Range] = {}
        self._paths: dict[int, ValuePath] = {}
        self._sizes: dict[int, Range] = {}
        self._entries: dict[int, EntrySizes] = {}
        self._locals: dict[str, list[LocalVariable]] = {}

    def estimate(self, node: Node) -> Range:
        cached = self._costs.get(id(node))
        if cached is None:
            cached = self._costs[id(node)] = self._estimate_uncached(node)
        return cached

    def _estimate_uncached(self, node: Node) -> Range:
        match node:
            case Literal():
                return NONE
            case Name():
                return self._estimate_name(node, node.name)
            case Select():
                return self._estimate_select(node)
            case Call():
                return self._estimate_call(node)
            case ListLiteral():
                return self._estimate_list_literal(node)
            case MapLiteral():
                return self._estimate_map_literal(node)
            case StructLiteral():
                return add_ranges(OBJECT_COST, *(self.estimate(field.value) for field in node.fields))
            case Comprehension():
                return self._estimate_bind(node) if node.macro == "bind" else self._estimate_comprehension(node)

    def _estimate_name(self, node: Node, name: str) -> Range:
        local = self._find_local(name)
        self._paths[id(node)] = local.path if local else (name,)
        return ONE

    def _estimate_select(self, node: Select) -> Range:
        if node.variable:
            return self._estimate_name(node, node.variable)
        cost = self.estimate(node.operand)
        if node.is_presence_test:
            return cost
        self._paths[id(node)] = (*self._find_value_path(node.operand), node.field)
        return add_ranges(cost, ONE) if node.operand.type.kind in ("map", "object", "param") else cost

    def _estimate_call(self, node: Call) -> Range:
        if node.function == "dyn":
            cost = self.estimate(node.arguments[0])
            self._copy_sizes(node, node.arguments[0])
            return add_ranges(cost, ONE)
        costs = [self.estimate(argument) for argument in node.arguments]
        if node.function in ("_&&_", "_||_"):
            return costs[0][0], add_ranges(*costs)[1]
        arguments = [self._describe_argument(argument) for argument in node.arguments]
        total = NONE
        target = None
        if node.target is not None:
            total = self.estimate(node.target)
            target = self._describe_argument(node.target)
        call_cost: Range = (MAX_UINT64, 0)
        result: Range | None = None
        for overload_id in [overload.id for overload in node.overloads] or ["select_optional_field"]:
            if overload_id == "conditional":
                result_size: Range | None = unite_ranges(
                    self._find_size_or_unbounded(node.arguments[1]), self._find_size_or_unbounded(node.arguments[2])
                )
                self._merge_entry_sizes(node, node.arguments[1], node.arguments[2])
                cost = add_ranges(costs[0], unite_ranges(costs[1], costs[2]))
            else:
                cost, result_size = estimate_call(node.function, overload_id, target, arguments)
                cost = add_ranges(cost, *costs)
            if overload_id in ("add_string", "add_bytes", "add_list"):
                self._merge_entry_sizes(node, node.arguments[0], node.arguments[1])
            call_cost = unite_ranges(call_cost, cost)
            if result_size is not None:
                result = result_size if result is None else unite_ranges(result, result_size)
            result = self._find_result_size(node, overload_id, result)
        if result is not None:
            self._sizes[id(node)] = result
        return add_ranges(total, call_cost)

    def _find_result_size(self, node: Call, overload: str, result: Range | None) -> Range | None:
        """The size of the call's result. For indexing a list or a map, this is the size of the items, if known."""
        if overload in ("index_list", "index_map"):
            entries = self._find_entry_sizes(node.arguments[0])
            result = entries.value if entries else None
            segment = "@items" if overload == "index_list" else "@values"
            self._paths[id(node)] = (*self._find_value_path(node.arguments[0]), segment)
        return self._find_size(node) if result is None else result

    def _merge_entry_sizes(self, node: Node, first: Node, second: Node) -> None:
        left, right = self._find_entry_sizes(first), self._find_entry_sizes(second)
        if left and right:
            self._entries[id(node)] = EntrySizes(
                left.kind, unite_ranges(left.key, right.key), unite_ranges(left.value, right.value)
            )

    def _estimate_list_literal(self, node: ListLiteral) -> Range:
        total, item = NONE, (MAX_UINT64 if node.items else 0, 0)
        for element in node.items:
            total = add_ranges(total, self.estimate(element))
            item = unite_ranges(item, self._find_size_or_unbounded(element))
        self._entries[id(node)] = EntrySizes("list", ONE, item)
        return add_ranges(total, LIST_COST)

    def _estimate_map_literal(self, node: MapLiteral) -> Range:
        total, start = NONE, MAX_UINT64 if node.entries else 0
        key: Range = (start, 0)
        value: Range = (start, 0)
        for entry in node.entries:
            total = add_ranges(total, self.estimate(entry.key), self.estimate(entry.value))
            key = unite_ranges(key, self._find_size_or_unbounded(entry.key))
            value = unite_ranges(value, self._find_size_or_unbounded(entry.value))
        self._entries[id(node)] = EntrySizes("map", key, value)
        return add_ranges(total, MAP_COST)

    def _estimate_comprehension(self, node: Comprehension) -> Range:
        total = add_ranges(self.estimate(node.range), self.estimate(node.start))
        start = LocalVariable(
            self._find_value_path(node.start), self._find_size(node.start), self._find_entry_sizes(node.start)
        )
        self._push_local(node.accumulator, start)
        for name, local in self._describe_loop_variables(node).items():
            self._push_local(name, local)
        iteration_cost = add_ranges(self.estimate(node.step), self.estimate(node.condition))
        for name in self._describe_loop_variables(node):
            self._locals[name].pop()
        total = add_ranges(total, self.estimate(node.result))
        self._locals[node.accumulator].pop()
        count = self._find_size_or_unbounded(node.range)
        if isinstance(node.start, Literal):
            self._sizes[id(node)] = ONE
        else:
            self._sizes[id(node)] = count
            entries = self._find_entry_sizes(node.step)
            if entries:
                self._entries[id(node)] = entries
        return add_ranges(total, multiply_ranges(count, iteration_cost))

    def _describe_loop_variables(self, node: Comprehension) -> dict[str, LocalVariable]:
        """The path and size bounds of each loop variable of a macro, by the variable's name."""
        entries, path = self._find_entry_sizes(node.range), self._find_value_path(node.range)
        is_list = (entries.kind if entries else node.range.type.kind) == "list"
        key = LocalVariable((*path, "@indices" if is_list else "@keys"), entries.key if entries else None)
        value = LocalVariable((*path, "@items" if is_list else "@values"), entries.value if entries else None)
        if node.second_variable:
            return {node.variable: key, node.second_variable: value}
        return {node.variable: value if is_list else key}

    def _estimate_bind(self, node: Comprehension) -> Range:
        total = add_ranges(self.estimate(node.range), self.estimate(node.start))
        start = LocalVariable(
            self._find_value_path(node.start), self._find_size(node.start), self._find_entry_sizes(node.start)
        )
        self._push_local(node.accumulator, start)
        total = add_ranges(total, self.estimate(node.result))
        self._copy_sizes(node, node.result)
        self._locals[node.accumulator].pop()
        return total

    def _push_local(self, name: str, local: LocalVariable) -> None:
        self._locals.setdefault(name, []).append(local)

    def _find_local(self, name: str) -> LocalVariable | None:
        stack = self._locals.get(name)
        return stack[-1] if stack else None

    def _find_value_path(self, node: Node) -> ValuePath:
        local = self._find_local(node.name) if isinstance(node, Name) else None
        return local.path if local else self._paths.get(id(node), ())

    def _copy_sizes(self, node: Node, source: Node) -> None:
        source_size, entries = self._find_size(source), self._find_entry_sizes(source)
        if source_size is not None:
            self._sizes[id(node)] = source_size
        if entries is not None:
            self._entries[id(node)] = entries

    def _find_entry_sizes(self, node: Node) -> EntrySizes | None:
        entries = self._entries.get(id(node))
        if entries is None and isinstance(node, Name):
            local = self._find_local(node.name)
            return local.entries if local else None
        return entries

    def _find_size_or_unbounded(self, node: Node) -> Range:
        return self._find_size(node) or ANY

    def _find_size(self, node: Node) -> Range | None:
        cached = self._sizes.get(id(node))
        if cached is not None:
            return cached
        if isinstance(node, Literal):
            return measure_size(node.value), measure_size(node.value)
        if isinstance(node, ListLiteral):
            return len(node.items), len(node.items)
        if isinstance(node, MapLiteral):
            return len(node.entries), len(node.entries)
        declared = self._declared.find_at_path(self._find_value_path(node))
        if declared is not None:
            self._sizes[id(node)] = 0, declared.max_length
            return 0, declared.max_length
        if unwrap_optional_type(node.type).kind in SCALARS:
            return ONE
        local = self._find_local(node.name) if isinstance(node, Name) else None
        return local.size if local else None

    def _describe_argument(self, node: Node) -> ArgumentEstimate:
        item = node.type.parameters[0] if node.type.parameters else None
        item_size = None
        if item is not None:
            path = self._find_value_path(node)
            declared = self._declared.find_at_path((*path, "@items")) if path and path[0] != RESULT else None
            item_size = (0, declared.max_length) if declared else ANY
        value = node.value if isinstance(node, Literal) else None
        return ArgumentEstimate(self._find_size_or_unbounded(node), node.type, item, item_size, value)
