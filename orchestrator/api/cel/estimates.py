"""Estimates what an expression costs at most, from the greatest sizes that a schema allows.

The costs are in Kubernetes' units. The estimate decides whether a rule is accepted, so it has to be the same as there.
Source: ``checker/cost.go`` in google/cel-go.
"""

from __future__ import annotations

from typing import NamedTuple

from orchestrator.api.cel.estimated_calls import Argument, call_estimate
from orchestrator.api.cel.macros import RESULT
from orchestrator.api.cel.ranges import ANY, MOST, NONE, ONE, Range, plus, times, united
from orchestrator.api.cel.schemas import Declared
from orchestrator.api.cel.tree import Call, Fold, Listing, Literal, Mapping, Name, Node, Select, Structure
from orchestrator.api.cel.types import SCALARS, unwrapped
from orchestrator.api.cel.values import size

LIST_COST, MAP_COST, OBJECT_COST = (10, 10), (30, 30), (40, 40)

Place = tuple[str, ...]
"""The path of a value: a variable's name, followed by fields, ``@items``, ``@keys`` or ``@values``."""


class Entries(NamedTuple):
    """The sizes of what a list or a map contains."""

    kind: str
    key: Range
    value: Range


class Local(NamedTuple):
    """The path and the size bounds of the value that a macro's variable holds."""

    place: Place
    size: Range | None
    entries: Entries | None = None


class Estimator:
    """Estimates the cost of one checked expression. ``declared`` is the type of ``self`` and of ``oldSelf``."""

    def __init__(self, declared: Declared) -> None:
        self._declared = declared
        self._costs: dict[int, Range] = {}
        self._places: dict[int, Place] = {}
        self._sizes: dict[int, Range] = {}
        self._entries: dict[int, Entries] = {}
        self._locals: dict[str, list[Local]] = {}

    def cost(self, node: Node) -> Range:
        found = self._costs.get(id(node))
        if found is None:
            found = self._costs[id(node)] = self._cost(node)
        return found

    def _cost(self, node: Node) -> Range:
        match node:
            case Literal():
                return NONE
            case Name():
                return self._name(node, node.name)
            case Select():
                return self._select(node)
            case Call():
                return self._call(node)
            case Listing():
                return self._listing(node)
            case Mapping():
                return self._mapping(node)
            case Structure():
                return plus(OBJECT_COST, *(self.cost(each.value) for each in node.fields))
            case Fold():
                return self._bind(node) if node.macro == "bind" else self._fold(node)

    def _name(self, node: Node, name: str) -> Range:
        found = self._local(name)
        self._places[id(node)] = found.place if found else (name,)
        return ONE

    def _select(self, node: Select) -> Range:
        if node.variable:
            return self._name(node, node.variable)
        cost = self.cost(node.operand)
        if node.tests:
            return cost
        self._places[id(node)] = (*self._place(node.operand), node.field)
        return plus(cost, ONE) if node.operand.type.kind in ("map", "object", "param") else cost

    def _call(self, node: Call) -> Range:
        if node.function == "dyn":
            cost = self.cost(node.arguments[0])
            self._copy(node, node.arguments[0])
            return plus(cost, ONE)
        costs = [self.cost(each) for each in node.arguments]
        if node.function in ("_&&_", "_||_"):
            return costs[0][0], plus(*costs)[1]
        arguments = [self._argument(each) for each in node.arguments]
        total = NONE
        target = None
        if node.target is not None:
            total = self.cost(node.target)
            target = self._argument(node.target)
        found: Range = (MOST, 0)
        result: Range | None = None
        for id_ in [each.id for each in node.overloads] or ["select_optional_field"]:
            if id_ == "conditional":
                made: Range | None = united(self._size_or_any(node.arguments[1]), self._size_or_any(node.arguments[2]))
                self._unite_entries(node, node.arguments[1], node.arguments[2])
                cost = plus(costs[0], united(costs[1], costs[2]))
            else:
                cost, made = call_estimate(node.function, id_, target, arguments)
                cost = plus(cost, *costs)
            if id_ in ("add_string", "add_bytes", "add_list"):
                self._unite_entries(node, node.arguments[0], node.arguments[1])
            found = united(found, cost)
            if made is not None:
                result = made if result is None else united(result, made)
            result = self._indexed(node, id_, result)
        if result is not None:
            self._sizes[id(node)] = result
        return plus(total, found)

    def _indexed(self, node: Call, overload: str, result: Range | None) -> Range | None:
        """The size of the call's result. For indexing a list or a map, this is the size of the items, if known."""
        if overload in ("index_list", "index_map"):
            entries = self._entries_of(node.arguments[0])
            result = entries.value if entries else None
            below = "@items" if overload == "index_list" else "@values"
            self._places[id(node)] = (*self._place(node.arguments[0]), below)
        return self._size(node) if result is None else result

    def _unite_entries(self, node: Node, one: Node, other: Node) -> None:
        left, right = self._entries_of(one), self._entries_of(other)
        if left and right:
            self._entries[id(node)] = Entries(left.kind, united(left.key, right.key), united(left.value, right.value))

    def _listing(self, node: Listing) -> Range:
        total, item = NONE, (MOST if node.items else 0, 0)
        for each in node.items:
            total = plus(total, self.cost(each))
            item = united(item, self._size_or_any(each))
        self._entries[id(node)] = Entries("list", ONE, item)
        return plus(total, LIST_COST)

    def _mapping(self, node: Mapping) -> Range:
        total, start = NONE, MOST if node.entries else 0
        key: Range = (start, 0)
        value: Range = (start, 0)
        for each in node.entries:
            total = plus(total, self.cost(each.key), self.cost(each.value))
            key = united(key, self._size_or_any(each.key))
            value = united(value, self._size_or_any(each.value))
        self._entries[id(node)] = Entries("map", key, value)
        return plus(total, MAP_COST)

    def _fold(self, node: Fold) -> Range:
        total = plus(self.cost(node.range), self.cost(node.start))
        start = Local(self._place(node.start), self._size(node.start), self._entries_of(node.start))
        self._push(node.accumulator, start)
        for name, local in self._variables(node).items():
            self._push(name, local)
        each = plus(self.cost(node.step), self.cost(node.condition))
        for name in self._variables(node):
            self._locals[name].pop()
        total = plus(total, self.cost(node.result))
        self._locals[node.accumulator].pop()
        count = self._size_or_any(node.range)
        if isinstance(node.start, Literal):
            self._sizes[id(node)] = ONE
        else:
            self._sizes[id(node)] = count
            entries = self._entries_of(node.step)
            if entries:
                self._entries[id(node)] = entries
        return plus(total, times(count, each))

    def _variables(self, node: Fold) -> dict[str, Local]:
        """The path and size bounds of each loop variable of a macro, by the variable's name."""
        entries, place = self._entries_of(node.range), self._place(node.range)
        is_list = (entries.kind if entries else node.range.type.kind) == "list"
        key = Local((*place, "@indices" if is_list else "@keys"), entries.key if entries else None)
        value = Local((*place, "@items" if is_list else "@values"), entries.value if entries else None)
        if node.second:
            return {node.variable: key, node.second: value}
        return {node.variable: value if is_list else key}

    def _bind(self, node: Fold) -> Range:
        total = plus(self.cost(node.range), self.cost(node.start))
        start = Local(self._place(node.start), self._size(node.start), self._entries_of(node.start))
        self._push(node.accumulator, start)
        total = plus(total, self.cost(node.result))
        self._copy(node, node.result)
        self._locals[node.accumulator].pop()
        return total

    def _push(self, name: str, local: Local) -> None:
        self._locals.setdefault(name, []).append(local)

    def _local(self, name: str) -> Local | None:
        found = self._locals.get(name)
        return found[-1] if found else None

    def _place(self, node: Node) -> Place:
        found = self._local(node.name) if isinstance(node, Name) else None
        return found.place if found else self._places.get(id(node), ())

    def _copy(self, node: Node, source: Node) -> None:
        found, entries = self._size(source), self._entries_of(source)
        if found is not None:
            self._sizes[id(node)] = found
        if entries is not None:
            self._entries[id(node)] = entries

    def _entries_of(self, node: Node) -> Entries | None:
        found = self._entries.get(id(node))
        if found is None and isinstance(node, Name):
            local = self._local(node.name)
            return local.entries if local else None
        return found

    def _size_or_any(self, node: Node) -> Range:
        return self._size(node) or ANY

    def _size(self, node: Node) -> Range | None:
        found = self._sizes.get(id(node))
        if found is not None:
            return found
        if isinstance(node, Literal):
            return size(node.value), size(node.value)
        if isinstance(node, Listing):
            return len(node.items), len(node.items)
        if isinstance(node, Mapping):
            return len(node.entries), len(node.entries)
        declared = self._declared.at(self._place(node))
        if declared is not None:
            self._sizes[id(node)] = 0, declared.most
            return 0, declared.most
        if unwrapped(node.type).kind in SCALARS:
            return ONE
        local = self._local(node.name) if isinstance(node, Name) else None
        return local.size if local else None

    def _argument(self, node: Node) -> Argument:
        item = node.type.parameters[0] if node.type.parameters else None
        item_size = None
        if item is not None:
            place = self._place(node)
            declared = self._declared.at((*place, "@items")) if place and place[0] != RESULT else None
            item_size = (0, declared.most) if declared else ANY
        value = node.value if isinstance(node, Literal) else None
        return Argument(self._size_or_any(node), node.type, item, item_size, value)
