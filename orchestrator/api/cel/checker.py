"""Finds the types of all parts of an expression, and which functions it calls.

Source: ``checker/checker.go`` in google/cel-go.
"""

from __future__ import annotations

from collections.abc import Mapping as Map
from collections.abc import Sequence

import msgspec

from orchestrator.api.cel.faults import Fault
from orchestrator.api.cel.library import FUNCTIONS
from orchestrator.api.cel.library.declaring import Overload
from orchestrator.api.cel.names import RESERVED
from orchestrator.api.cel.tree import Call, Fold, Listing, Literal, Mapping, Name, Node, Select, Structure
from orchestrator.api.cel.types import (
    BOOL,
    DYN,
    ERROR,
    INT,
    SCALARS,
    STRING,
    TYPE_NAMES,
    Type,
    is_optional,
    list_of,
    map_of,
    object_type,
    optional,
    unwrapped,
)
from orchestrator.api.cel.typing import Bindings, all_fit, fits, most_general, substituted
from orchestrator.api.cel.values import runtime_type

PATCH_FIELDS = {"op": STRING, "path": STRING, "from": STRING, "value": DYN}
_LOGIC = ("_&&_", "_||_")
_EQUALITY = ("_==_", "_!=_")


class Environment(msgspec.Struct, frozen=True, eq=False):
    """The variables, types and functions that expressions may use."""

    variables: Map[str, Type]
    objects: Map[str, Map[str, Type]] = {}
    """The fields of each object type, by the type's name."""
    functions: Map[str, tuple[Overload, ...]] = {}
    """Functions besides those of the libraries."""
    patches: bool = False
    """Whether ``Object{...}`` and ``JSONPatch{...}`` are known."""
    binds: bool = False
    """Whether ``cel.bind`` is known."""


class Checker:
    """Checks one expression."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._scopes: list[dict[str, Type]] = []
        self._bindings = Bindings()
        self._fresh = 0
        self._nodes: dict[int, Node] = {}
        """The nodes whose types are known, by ``id``. An expanded macro can contain the same node several times."""
        self._formats = 0
        self.faults: list[Fault] = []
        self.literals: list[Listing | Mapping] = []
        """The lists and maps whose items must have the same type."""
        self.calls: list[Call] = []
        self.used: set[str] = set()
        """The variables that the expression names."""

    def run(self, node: Node) -> Type:
        """Returns the type of the expression, and sets ``type`` on each of its nodes."""
        self._check(node)
        for each in self._nodes.values():
            if each.type.kind == "param" or each.type.parameters:
                each.type = substituted(self._bindings, each.type, final=True)
        return node.type

    def _fault(self, at: int, message: str) -> Type:
        self.faults.append(Fault(at, message))
        return ERROR

    def _check(self, node: Node) -> Type:
        if id(node) in self._nodes:
            return node.type
        match node:
            case Literal():
                node.type = runtime_type(node.value)
                return node.type
            case Name():
                found = self._named(node.name)
                if found is None:
                    found = self._fault(node.at, f"undeclared reference to '{node.name}' (in container '')")
            case Select():
                found = self._selected(node)
            case Call():
                found = self._called(node)
            case Listing():
                found = self._listed(node)
            case Mapping():
                found = self._mapped(node)
            case Structure():
                found = self._structured(node)
            case Fold():
                found = self._folded(node)
        node.type = found
        self._nodes[id(node)] = node
        return found

    def _named(self, name: str) -> Type | None:
        if not name.startswith("."):
            for scope in reversed(self._scopes):
                if name in scope:
                    return scope[name]
        return self._global(name.lstrip("."))

    def _global(self, name: str) -> Type | None:
        found = self._environment.variables.get(name)
        if found is not None:
            self.used.add(name)
            return found
        return TYPE_NAMES.get(name)

    def _selected(self, node: Select) -> Type:
        name = "" if node.tests else dotted(node)
        if name and not any(name.partition(".")[0] in scope for scope in self._scopes):
            found = self._global(name)
            if found is not None:
                node.variable = name
                return found
        found = self._field(node, node.operand, node.field)
        return BOOL if node.tests else found

    def _field(self, node: Node, operand: Node, field: str, *, maybe: bool = False) -> Type:
        whole = substituted(self._bindings, self._check(operand))
        target, found = unwrapped(whole), DYN
        if target.kind == "map":
            found = target.parameters[1]
        elif target.kind == "object":
            fields = self._environment.objects.get(target.name, {})
            known = fields.get(field) or (fields.get(f"__{field}__") if field in RESERVED else None)
            found = known or self._fault(node.at, f"undefined field '{field}'")
        elif target.kind == "param":
            fits(self._bindings, DYN, target)
        elif target.kind not in ("dyn", "error"):
            self._fault(node.at, f"type '{target}' does not support field selection")
        return optional(found) if maybe or is_optional(whole) else found

    def _called(self, node: Call) -> Type:
        if node.function == "_?._":
            field = node.arguments[1]
            assert isinstance(field, Literal)
            return self._field(node, node.arguments[0], field.value, maybe=True)
        exempt = node.function == "format" and node.target is not None
        self._formats += exempt
        types = [self._check(each) for each in node.arguments]
        found = self._overloads(node, types)
        self._formats -= exempt
        self.calls.append(node)
        return found

    def _overloads(self, node: Call, types: list[Type]) -> Type:
        if node.target is not None:
            prefix = dotted(node.target)
            functions = self._function(f"{prefix}.{node.function}") if prefix else None
            if functions:  # ``sets.contains`` is a function; ``sets`` is not a variable
                node.function, node.target = f"{prefix}.{node.function}", None
                return self._resolved(node, functions, types)
            types = [self._check(node.target), *types]
        if node.function in _LOGIC:
            return self._logic(node, types)
        found = self._function(node.function)
        if found is None:
            return self._fault(node.at, f"undeclared reference to '{node.function}' (in container '')")
        return self._resolved(node, found, types)

    def _function(self, name: str) -> tuple[Overload, ...] | None:
        return FUNCTIONS.get(name) or self._environment.functions.get(name)

    def _logic(self, node: Call, types: list[Type]) -> Type:
        wrong = False
        for argument, type in zip(node.arguments, types, strict=True):
            if type is not BOOL and not fits(self._bindings, type, BOOL):
                self._fault(argument.at, f"expected type 'bool' but found '{type}'")
                wrong = True
        return ERROR if wrong else BOOL

    def _resolved(self, node: Call, functions: tuple[Overload, ...], types: list[Type]) -> Type:
        """The type of the result. It is ``dyn`` if several overloads fit and give different types."""
        if node.function in _EQUALITY and types[0] is types[1] and types[0].kind in SCALARS:
            node.overloads = functions
            return BOOL
        member = node.target is not None
        given = tuple(types)
        fitting: list[Overload] = []
        result: Type | None = None
        for each in functions:
            if each.member != member or len(each.parameters) != len(types):
                continue
            parameters, made = each.parameters, each.result
            if each.generic:
                names: dict[str, Type] = {}
                parameters = tuple(self._renamed(each, names) for each in parameters)
                made = self._renamed(made, names)
            if (each.generic or parameters != given) and not self._fit(given, parameters):
                continue
            fitting.append(each)
            found = substituted(self._bindings, made)
            result = found if result is None or result == found else DYN
        node.overloads = tuple(fitting)
        if result is None:
            return self._no_overload(node, types, member)
        return result

    def _fit(self, some: Sequence[Type], others: Sequence[Type]) -> bool:
        mark = self._bindings.mark()
        if all_fit(self._bindings, some, others):
            return True
        self._bindings.undo(mark)
        return False

    def _no_overload(self, node: Call, types: Sequence[Type], member: bool) -> Type:
        shown = [str(substituted(self._bindings, each, final=True)) for each in types]
        given = f"{shown[0]}.({', '.join(shown[1:])})" if member else f"({', '.join(shown)})"
        return self._fault(node.at, f"found no matching overload for '{node.function}' applied to '{given}'")

    def _renamed(self, type: Type, names: dict[str, Type]) -> Type:
        """A copy of the type with fresh type parameters, so that each call binds its own."""
        if type.kind == "param":
            if type.name not in names:
                names[type.name] = self._parameter()
            return names[type.name]
        if not type.parameters:
            return type
        return Type(type.kind, type.name, tuple(self._renamed(each, names) for each in type.parameters))

    def _parameter(self) -> Type:
        self._fresh += 1
        return Type("param", f"_var{self._fresh - 1}")

    def _joined(self, before: Type | None, found: Type) -> Type:
        """The common item type of a list or map, given ``before`` for the earlier items and ``found`` for the next."""
        if before is None:
            return found
        if before is found or self._fit((before,), (found,)):
            return most_general(before, found)
        return DYN

    def _optional(self, node: Node, found: Type) -> Type:
        """The type inside an optional item (``?x``) of a literal. Reports an error if the item is not an optional."""
        if not is_optional(found) and found.kind not in ("dyn", "error"):
            self._fault(node.at, f"expected type '{optional(found)}' but found '{found}'")
        return unwrapped(found)

    def _listed(self, node: Listing) -> Type:
        item: Type | None = None
        for place, each in enumerate(node.items):
            found = self._check(each)
            item = self._joined(item, self._optional(each, found) if place in node.optional else found)
        if len(node.items) > 1 and not self._formats:
            self.literals.append(node)
        return list_of(item or self._parameter())

    def _mapped(self, node: Mapping) -> Type:
        key: Type | None = None
        value: Type | None = None
        for each in node.entries:
            key = self._joined(key, self._check(each.key))
            found = self._check(each.value)
            value = self._joined(value, self._optional(each.value, found) if each.optional else found)
        if len(node.entries) > 1 and not self._formats:
            self.literals.append(node)
        return map_of(key or self._parameter(), value or self._parameter())

    def _structured(self, node: Structure) -> Type:
        patch = node.name == "JSONPatch"
        known = self._environment.patches and (patch or node.name.partition(".")[0] == "Object")
        if not known:
            return self._fault(node.at, f"undeclared reference to '{node.name}' (in container '')")
        for each in node.fields:
            found = self._check(each.value)
            if each.optional:
                found = self._optional(each.value, found)
            wanted = PATCH_FIELDS.get(each.name) if patch else DYN
            if wanted is None:
                self._fault(each.at, f"undefined field '{each.name}'")
            elif not fits(self._bindings, wanted, found):
                message = f"expected type of field '{each.name}' is '{wanted}' but provided type is '{found}'"
                self._fault(each.at, message)
        return object_type(node.name)

    def _folded(self, node: Fold) -> Type:
        items = substituted(self._bindings, self._check(node.range))
        result = self._check(node.start)
        key: Type = DYN
        value: Type = DYN
        if items.kind == "list":
            key, value = INT, items.parameters[0]
            if not node.second:
                key = value
        elif items.kind == "map":
            key, value = items.parameters
        elif items.kind in ("dyn", "error", "param"):
            fits(self._bindings, DYN, items)
        else:
            what = "cannot be range of a comprehension (must be list, map, or dynamic)"
            key = value = self._fault(node.range.at, f"expression of type '{items}' {what}")
        self._scopes.append({node.accumulator: result})
        self._scopes.append({node.variable: key, **({node.second: value} if node.second else {})})
        self._expect(node.condition, BOOL)
        self._expect(node.step, result)
        self._scopes.pop()
        found = substituted(self._bindings, self._check(node.result))
        self._scopes.pop()
        return found

    def _expect(self, node: Node, wanted: Type) -> None:
        found = self._check(node)
        if not self._fit((wanted,), (found,)):
            self._fault(node.at, f"expected type '{wanted}' but found '{found}'")


def dotted(node: Node) -> str:
    """``a.b.c`` if the node is such a name; "" for every other node."""
    parts: list[str] = []
    while isinstance(node, Select) and not node.tests:
        parts.append(node.field)
        node = node.operand
    return ".".join([node.name, *reversed(parts)]).lstrip(".") if isinstance(node, Name) else ""
