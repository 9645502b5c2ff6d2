"""Finds the types of all parts of an expression, and which functions it calls.

Source: ``checker/checker.go`` in google/cel-go.
"""

from collections.abc import Mapping as Map
from collections.abc import Sequence

import msgspec

from orchestrator.api.cel.diagnostics import Diagnostic
from orchestrator.api.cel.library import FUNCTIONS
from orchestrator.api.cel.library.overloads import Overload
from orchestrator.api.cel.names import RESERVED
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
    format_dotted_name,
)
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
    optional_of,
    unwrap_optional_type,
)
from orchestrator.api.cel.unification import Bindings, pick_most_general, substitute_parameters, unify_all, unify_types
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
    allows_patches: bool = False
    """Whether ``Object{...}`` and ``JSONPatch{...}`` are known."""
    allows_bind: bool = False
    """Whether ``cel.bind`` is known."""


class TypeChecker:
    """Checks one expression."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._scopes: list[dict[str, Type]] = []
        self._bindings = Bindings()
        self._parameter_count = 0
        self._nodes: dict[int, Node] = {}
        """The nodes whose types are known, by ``id``. An expanded macro can contain the same node several times."""
        self._format_depth = 0
        self.errors: list[Diagnostic] = []
        self.literals: list[ListLiteral | MapLiteral] = []
        """The lists and maps whose items must have the same type."""
        self.calls: list[Call] = []
        self.used: set[str] = set()
        """The variables that the expression names."""

    def check_expression(self, node: Node) -> Type:
        """Returns the type of the expression, and sets ``type`` on each of its nodes."""
        self._check_node(node)
        for checked in self._nodes.values():
            if checked.type.kind == "param" or checked.type.parameters:
                checked.type = substitute_parameters(self._bindings, checked.type, final=True)
        return node.type

    def _report_error(self, at: int, message: str) -> Type:
        self.errors.append(Diagnostic(at, message))
        return ERROR

    def _check_node(self, node: Node) -> Type:
        if id(node) in self._nodes:
            return node.type
        match node:
            case Literal():
                node.type = runtime_type(node.value)
                return node.type
            case Name():
                node_type = self._look_up_name(node.name)
                if node_type is None:
                    node_type = self._report_error(node.at, f"undeclared reference to '{node.name}' (in container '')")
            case Select():
                node_type = self._check_select(node)
            case Call():
                node_type = self._check_call(node)
            case ListLiteral():
                node_type = self._check_list_literal(node)
            case MapLiteral():
                node_type = self._check_map_literal(node)
            case StructLiteral():
                node_type = self._check_struct_literal(node)
            case Comprehension():
                node_type = self._check_comprehension(node)
        node.type = node_type
        self._nodes[id(node)] = node
        return node_type

    def _look_up_name(self, name: str) -> Type | None:
        if not name.startswith("."):
            for scope in reversed(self._scopes):
                if name in scope:
                    return scope[name]
        return self._look_up_global(name.lstrip("."))

    def _look_up_global(self, name: str) -> Type | None:
        variable_type = self._environment.variables.get(name)
        if variable_type is not None:
            self.used.add(name)
            return variable_type
        return TYPE_NAMES.get(name)

    def _check_select(self, node: Select) -> Type:
        name = "" if node.is_presence_test else format_dotted_name(node).lstrip(".")
        if name and not any(name.partition(".")[0] in scope for scope in self._scopes):
            selected_type = self._look_up_global(name)
            if selected_type is not None:
                node.variable = name
                return selected_type
        selected_type = self._check_field_access(node, node.operand, node.field)
        return BOOL if node.is_presence_test else selected_type

    def _check_field_access(self, node: Node, operand: Node, field: str, *, optional_access: bool = False) -> Type:
        operand_type = substitute_parameters(self._bindings, self._check_node(operand))
        target, field_type = unwrap_optional_type(operand_type), DYN
        if target.kind == "map":
            field_type = target.parameters[1]
        elif target.kind == "object":
            fields = self._environment.objects.get(target.name, {})
            if target.name.partition(".")[0] in ("Object", "JSONPatch") and self._environment.allows_patches:
                fields = PATCH_FIELDS if target.name == "JSONPatch" else {field: DYN}
            declared_type = fields.get(field) or (fields.get(f"__{field}__") if field in RESERVED else None)
            field_type = declared_type or self._report_error(node.at, f"undefined field '{field}'")
        elif target.kind == "param":
            unify_types(self._bindings, DYN, target)
        elif target.kind not in ("dyn", "error"):
            self._report_error(node.at, f"type '{target}' does not support field selection")
        return optional_of(field_type) if optional_access or is_optional(operand_type) else field_type

    def _check_call(self, node: Call) -> Type:
        if node.function == "_?._":
            field = node.arguments[1]
            assert isinstance(field, Literal)
            return self._check_field_access(node, node.arguments[0], field.value, optional_access=True)
        exempt = node.function == "format" and node.target is not None
        self._format_depth += exempt
        types = [self._check_node(argument) for argument in node.arguments]
        result_type = self._resolve_function(node, types)
        self._format_depth -= exempt
        self.calls.append(node)
        return result_type

    def _resolve_function(self, node: Call, types: list[Type]) -> Type:
        if node.target is not None:
            prefix = format_dotted_name(node.target).lstrip(".")
            functions = self._find_overloads(f"{prefix}.{node.function}") if prefix else None
            if functions:  # ``sets.contains`` is a function; ``sets`` is not a variable
                node.function, node.target = f"{prefix}.{node.function}", None
                return self._resolve_overloads(node, functions, types)
            types = [self._check_node(node.target), *types]
        if node.function in _LOGIC:
            return self._check_logical_operator(node, types)
        overloads = self._find_overloads(node.function)
        if overloads is None:
            return self._report_error(node.at, f"undeclared reference to '{node.function}' (in container '')")
        return self._resolve_overloads(node, overloads, types)

    def _find_overloads(self, name: str) -> tuple[Overload, ...] | None:
        return FUNCTIONS.get(name) or self._environment.functions.get(name)

    def _check_logical_operator(self, node: Call, types: list[Type]) -> Type:
        has_error = False
        for argument, type in zip(node.arguments, types, strict=True):
            if type is not BOOL and not unify_types(self._bindings, type, BOOL):
                self._report_error(argument.at, f"expected type 'bool' but found '{type}'")
                has_error = True
        return ERROR if has_error else BOOL

    def _resolve_overloads(self, node: Call, functions: tuple[Overload, ...], types: list[Type]) -> Type:
        """The type of the result. It is ``dyn`` if several overloads fit and give different types."""
        if node.function in _EQUALITY and types[0] is types[1] and types[0].kind in SCALARS:
            node.overloads = functions
            return BOOL
        member = node.target is not None
        argument_types = tuple(types)
        fitting: list[Overload] = []
        result: Type | None = None
        for overload in functions:
            if overload.member != member or len(overload.parameters) != len(types):
                continue
            parameters, declared_result = overload.parameters, overload.result
            if overload.generic:
                names: dict[str, Type] = {}
                parameters = tuple(self._instantiate_type(parameter, names) for parameter in parameters)
                declared_result = self._instantiate_type(declared_result, names)
            if (overload.generic or parameters != argument_types) and not self._try_unify(argument_types, parameters):
                continue
            fitting.append(overload)
            result_type = substitute_parameters(self._bindings, declared_result)
            result = result_type if result is None or result == result_type else DYN
        node.overloads = tuple(fitting)
        if result is None:
            return self._report_no_overload(node, types, member)
        return result

    def _try_unify(self, types: Sequence[Type], other_types: Sequence[Type]) -> bool:
        mark = self._bindings.checkpoint()
        if unify_all(self._bindings, types, other_types):
            return True
        self._bindings.undo(mark)
        return False

    def _report_no_overload(self, node: Call, types: Sequence[Type], member: bool) -> Type:
        type_names = [str(substitute_parameters(self._bindings, argument_type, final=True)) for argument_type in types]
        signature = f"{type_names[0]}.({', '.join(type_names[1:])})" if member else f"({', '.join(type_names)})"
        return self._report_error(node.at, f"found no matching overload for '{node.function}' applied to '{signature}'")

    def _instantiate_type(self, type: Type, names: dict[str, Type]) -> Type:
        """A copy of the type with fresh type parameters, so that each call binds its own."""
        if type.kind == "param":
            if type.name not in names:
                names[type.name] = self._create_type_parameter()
            return names[type.name]
        if not type.parameters:
            return type
        return Type(
            type.kind, type.name, tuple(self._instantiate_type(parameter, names) for parameter in type.parameters)
        )

    def _create_type_parameter(self) -> Type:
        self._parameter_count += 1
        return Type("param", f"_var{self._parameter_count - 1}")

    def _join_item_types(self, earlier_type: Type | None, next_type: Type) -> Type:
        """The common item type of a list or map, from the type of the earlier items and that of the next item."""
        if earlier_type is None:
            return next_type
        if earlier_type is next_type or self._try_unify((earlier_type,), (next_type,)):
            return pick_most_general(earlier_type, next_type)
        return DYN

    def _unwrap_optional_item(self, node: Node, item_type: Type) -> Type:
        """The type inside an optional item (``?x``) of a literal. Reports an error if the item is not an optional."""
        if not is_optional(item_type) and item_type.kind not in ("dyn", "error"):
            self._report_error(node.at, f"expected type '{optional_of(item_type)}' but found '{item_type}'")
        return unwrap_optional_type(item_type)

    def _check_list_literal(self, node: ListLiteral) -> Type:
        item: Type | None = None
        for index, element in enumerate(node.items):
            element_type = self._check_node(element)
            item = self._join_item_types(
                item, self._unwrap_optional_item(element, element_type) if index in node.optional else element_type
            )
        if len(node.items) > 1 and not self._format_depth:
            self.literals.append(node)
        return list_of(item or self._create_type_parameter())

    def _check_map_literal(self, node: MapLiteral) -> Type:
        key: Type | None = None
        value: Type | None = None
        for entry in node.entries:
            key = self._join_item_types(key, self._check_node(entry.key))
            value_type = self._check_node(entry.value)
            value = self._join_item_types(
                value, self._unwrap_optional_item(entry.value, value_type) if entry.optional else value_type
            )
        if len(node.entries) > 1 and not self._format_depth:
            self.literals.append(node)
        return map_of(key or self._create_type_parameter(), value or self._create_type_parameter())

    def _check_struct_literal(self, node: StructLiteral) -> Type:
        patch = node.name == "JSONPatch"
        is_declared = self._environment.allows_patches and (patch or node.name.partition(".")[0] == "Object")
        if not is_declared:
            return self._report_error(node.at, f"undeclared reference to '{node.name}' (in container '')")
        for field in node.fields:
            value_type = self._check_node(field.value)
            if field.optional:
                value_type = self._unwrap_optional_item(field.value, value_type)
            expected = PATCH_FIELDS.get(field.name) if patch else DYN
            if expected is None:
                self._report_error(field.at, f"undefined field '{field.name}'")
            elif not unify_types(self._bindings, expected, value_type):
                message = f"expected type of field '{field.name}' is '{expected}' but provided type is '{value_type}'"
                self._report_error(field.at, message)
        return object_type(node.name)

    def _check_comprehension(self, node: Comprehension) -> Type:
        items = substitute_parameters(self._bindings, self._check_node(node.range))
        result = self._check_node(node.start)
        key: Type = DYN
        value: Type = DYN
        if items.kind == "list":
            key, value = INT, items.parameters[0]
            if not node.second_variable:
                key = value
        elif items.kind == "map":
            key, value = items.parameters
        elif items.kind in ("dyn", "error", "param"):
            unify_types(self._bindings, DYN, items)
        else:
            message = "cannot be range of a comprehension (must be list, map, or dynamic)"
            key = value = self._report_error(node.range.at, f"expression of type '{items}' {message}")
        self._scopes.append({node.accumulator: result})
        self._scopes.append({node.variable: key, **({node.second_variable: value} if node.second_variable else {})})
        self._expect_type(node.condition, BOOL)
        self._expect_type(node.step, result)
        self._scopes.pop()
        result_type = substitute_parameters(self._bindings, self._check_node(node.result))
        self._scopes.pop()
        return result_type

    def _expect_type(self, node: Node, expected: Type) -> None:
        actual = self._check_node(node)
        if not self._try_unify((expected,), (actual,)):
            self._report_error(node.at, f"expected type '{expected}' but found '{actual}'")
