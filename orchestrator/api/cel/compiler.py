"""Compiles a checked expression to Python functions, which also count the cost of its evaluation.

All functions get one list: the cost so far, the variables, and the variables of macros. What is certain to be evaluated
is charged at once, by the part that decides whether to evaluate it. The costs are Kubernetes'.

Source: ``interpreter/runtimecost.go`` in google/cel-go.
"""

from typing import Any

from orchestrator.api.cel.calls import MAX_COST, compile_call
from orchestrator.api.cel.code import CompiledNode, EvaluationFrame, Evaluator, compile_constant
from orchestrator.api.cel.comprehensions import PENDING, compile_comprehension
from orchestrator.api.cel.errors import (
    EVALUATION_ERRORS,
    CelError,
    CostExceeded,
    EvaluationError,
    build_no_overload_error,
)
from orchestrator.api.cel.library.conversions import CONVERTING
from orchestrator.api.cel.library.patterns import compile_regex
from orchestrator.api.cel.names import unescape_field_name
from orchestrator.api.cel.runtime_costs import compute_comparison_cost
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
from orchestrator.api.cel.types import TYPE_NAMES, VARIABLES, Type, is_optional
from orchestrator.api.cel.values import NOTHING, Optional, are_equal, contains, runtime_type

_PLAIN = frozenset({"int", "uint", "double", "timestamp", "duration", "type"})
"""Types for which Python's comparison gives the same result as CEL's. Comparing them costs 1."""


class Compiler:
    """Compiles one expression. ``slots`` maps each variable's name to its index in the ``EvaluationFrame`` list."""

    def __init__(self, slots: dict[str, int]) -> None:
        self._slots = dict(slots)
        self._codes: dict[int, CompiledNode] = {}
        self.pending: dict[int, CompiledNode] = {}
        """The expressions of variables that are evaluated at their first use, by the variable's index."""
        self.length = len(slots) + 1
        """The length of the ``EvaluationFrame`` list: one entry for each variable, and one for the cost."""

    def compile(self, node: Node) -> CompiledNode:
        code = self._codes.get(id(node))
        if code is None:
            code = self._codes[id(node)] = self._compile_uncached(node)
        return code

    def _compile_uncached(self, node: Node) -> CompiledNode:
        match node:
            case Literal():
                return compile_constant(node.value)
            case Name():
                return self._compile_name(node.name.lstrip("."))
            case Select():
                return self._compile_select(node)
            case Call():
                return self._compile_call(node)
            case ListLiteral():
                return self._compile_list_literal(node)
            case MapLiteral():
                return self._compile_map_literal(node)
            case StructLiteral():
                return self._compile_struct_literal(node)
            case Comprehension():
                return compile_comprehension(self, node)

    def allocate_slot(self, name: str) -> int:
        """Allocates an index in the ``EvaluationFrame`` list for a macro's variable."""
        self._slots[name] = index = self.length
        self.length += 1
        return index

    def save_scope(self) -> dict[str, int]:
        return dict(self._slots)

    def restore_scope(self, scope: dict[str, int]) -> None:
        self._slots = scope

    def _compile_name(self, name: str) -> CompiledNode:
        if name not in self._slots:
            return compile_constant(TYPE_NAMES[name].parameters[0])
        index = self._slots[name]
        if index in self.pending:
            return CompiledNode(_compile_lazy_variable(index, self.pending[index]), 1, 1, is_path=True)
        return CompiledNode(lambda values: values[index], 1, 1, is_path=True)

    def _compile_select(self, node: Select) -> CompiledNode:
        if node.variable:
            return self._compile_name(node.variable)
        operand = self.compile(node.operand)
        cost = operand.cost if operand.is_path else operand.cost + 1
        root = operand.root if operand.is_path else 1
        kind, run = node.operand.type, operand.run
        if node.is_presence_test:
            return CompiledNode(_compile_presence_test(run, node.field, kind), cost, is_path=True)
        if is_optional(kind):
            return CompiledNode(_compile_optional_index(run, lambda values: node.field), cost + 1, root, is_path=True)
        return CompiledNode(_compile_field_access(run, node.field, kind), cost + 1, root, is_path=True)

    def _compile_call(self, node: Call) -> CompiledNode:
        if (compile_operator := _OPERATOR_COMPILERS.get(node.function)) is not None:
            return compile_operator(self, node)
        parts = [self.compile(operand) for operand in ([node.target] if node.target else []) + node.arguments]
        types = [operand.type for operand in ([node.target] if node.target else []) + node.arguments]
        if node.function in ("find", "findAll") and parts[1].is_constant:
            _validate_constant_regex(parts[1].value)
        run, cost = compile_call(node, parts, types)
        code = CompiledNode(run, cost + sum(part.cost for part in parts))
        if node.function in CONVERTING and parts[0].is_constant:
            try:
                return compile_constant(code.value)
            except EVALUATION_ERRORS as error:
                raise CelError(f"program instantiation failed: {error}") from error
        return code

    def _compile_and(self, node: Call) -> CompiledNode:
        return self._compile_logical_operator(node, deciding_value=False)

    def _compile_or(self, node: Call) -> CompiledNode:
        return self._compile_logical_operator(node, deciding_value=True)

    def _compile_logical_operator(self, node: Call, *, deciding_value: bool) -> CompiledNode:
        """Compiles ``&&``, which ends at the first term that is false, or ``||``, which ends at the first that is true,
        whatever errors the earlier terms had."""
        parts = [self.compile(argument) for argument in node.arguments]
        terms = [(parts[0].run, 0), *((part.run, part.cost) for part in parts[1:])]

        def run(values: EvaluationFrame) -> Any:
            failure: Exception | None = None
            for term, cost in terms:
                values[0] += cost
                try:
                    result = term(values)
                except EVALUATION_ERRORS as error:
                    failure = failure or error
                    continue
                if result is deciding_value:
                    return deciding_value
                if result is not True and result is not False:
                    failure = failure or build_no_overload_error()
            if failure is not None:
                raise failure
            return not deciding_value

        return CompiledNode(run, parts[0].cost)

    def _compile_conditional(self, node: Call) -> CompiledNode:
        condition, then_code, else_code = (self.compile(argument) for argument in node.arguments)
        decide, first, second = condition.run, then_code.run, else_code.run
        first_cost, second_cost = then_code.cost - then_code.root, else_code.cost - else_code.root

        def run(values: EvaluationFrame) -> Any:
            result = decide(values)
            if values[0] > MAX_COST:
                raise CostExceeded  # needs a limit check here: nested ``optMap`` calls double the cost at each level
            if result is True:
                values[0] += first_cost
                return first(values)
            if result is False:
                values[0] += second_cost
                return second(values)
            raise build_no_overload_error()

        return CompiledNode(run, condition.cost, is_path=True)

    def _compile_equality_call(self, node: Call) -> CompiledNode:
        left, right = (self.compile(argument) for argument in node.arguments)
        types = [argument.type for argument in node.arguments]
        run, cost = _compile_equality(left.run, right.run, types)
        if node.function == "_!=_":
            same = run
            return CompiledNode(lambda values: not same(values), left.cost + right.cost + cost)
        return CompiledNode(run, left.cost + right.cost + cost)

    def _compile_in(self, node: Call) -> CompiledNode:
        item, container = (self.compile(element) for element in node.arguments)
        run_item, run_container, cost = item.run, container.run, item.cost + container.cost
        overload = node.overloads[0].id if len(node.overloads) == 1 else ""
        if overload == "in_list" and container.is_constant:
            items = container.value
            strings = frozenset(items) if all(isinstance(element, str) for element in items) else None
            if strings is not None and node.arguments[0].type.kind == "string":
                return (
                    CompiledNode(lambda values: run_item(values) in strings, cost)
                    if strings
                    else compile_constant(False)
                )
            if all(isinstance(element, (str, int, float)) for element in items):
                return CompiledNode(lambda values: contains(items, run_item(values)), cost)

        def run(values: EvaluationFrame) -> bool:
            value, collection = run_item(values), run_container(values)
            if isinstance(collection, dict):
                return _has_key(collection, value)
            if not isinstance(collection, list):
                raise build_no_overload_error()
            if overload:
                values[0] += len(collection)
            return contains(collection, value)

        return CompiledNode(run, cost if overload == "in_list" else cost + 1)

    def _compile_index(self, node: Call) -> CompiledNode:
        operand, index = (self.compile(argument) for argument in node.arguments)
        cost = operand.cost + index.cost - index.root + (1 if operand.is_path else 2)
        root = operand.root if operand.is_path else 1
        run_container, run_index, kind = operand.run, index.run, node.arguments[0].type
        if node.function == "_[?_]" or is_optional(kind):
            return CompiledNode(_compile_optional_index(run_container, run_index), cost, root, is_path=True)
        if kind.kind != "list" or node.arguments[1].type.kind != "int":
            return CompiledNode(
                lambda values: _get_item(run_container(values), run_index(values)), cost, root, is_path=True
            )

        def run(values: EvaluationFrame) -> Any:
            items, position = run_container(values), run_index(values)
            if 0 <= position < len(items):
                return items[position]
            raise EvaluationError(f"index out of bounds: {position}")

        return CompiledNode(run, cost, root, is_path=True)

    def _compile_optional_field(self, node: Call) -> CompiledNode:
        operand, field = self.compile(node.arguments[0]), node.arguments[1]
        assert isinstance(field, Literal)
        name = unescape_field_name(field.value) if node.arguments[0].type.kind == "object" else field.value
        cost = operand.cost + (1 if operand.is_path else 2)
        run = _compile_optional_index(operand.run, lambda values: name)
        return CompiledNode(run, cost, operand.root if operand.is_path else 1, is_path=True)

    def _compile_optional_or(self, node: Call) -> CompiledNode:
        assert node.target is not None
        first, second = self.compile(node.target), self.compile(node.arguments[0])
        run_first, run_second, cost = first.run, second.run, second.cost
        unwraps = node.function == "orValue"

        def run(values: EvaluationFrame) -> Any:
            result = run_first(values)
            if not isinstance(result, Optional):
                raise build_no_overload_error()
            if result is NOTHING:
                values[0] += cost
                return run_second(values)
            return result.value if unwraps else result

        return CompiledNode(run, first.cost)

    def _compile_list_literal(self, node: ListLiteral) -> CompiledNode:
        parts = [self.compile(element) for element in node.items]
        runs = [element.run for element in parts]
        cost = sum(element.cost for element in parts) + 10
        if node.optional:
            optional = [index in node.optional for index in range(len(runs))]
            return CompiledNode(lambda values: _build_list_with_optionals(values, runs, optional), cost)
        if all(element.is_constant for element in parts):
            return compile_constant([element.value for element in parts])
        return CompiledNode(lambda values: [run(values) for run in runs], cost)

    def _compile_map_literal(self, node: MapLiteral) -> CompiledNode:
        parts = [(self.compile(entry.key), self.compile(entry.value), entry.optional) for entry in node.entries]
        cost = sum(key.cost + value.cost for key, value, _ in parts) + 30
        entries = [(key.run, value.run, optional) for key, value, optional in parts]
        code = CompiledNode(lambda values: _build_map(values, entries), cost)
        fixed = all(key.is_constant and value.is_constant and not optional for key, value, optional in parts)
        return compile_constant(code.value) if fixed else code

    def _compile_struct_literal(self, node: StructLiteral) -> CompiledNode:
        if mismatch := _find_type_name_mismatch(node):
            return CompiledNode(lambda values: _raise_type_mismatch(mismatch), 0)
        parts = [(field.name, self.compile(field.value), field.optional) for field in node.fields]
        entries = [(compile_constant(name).run, value.run, optional) for name, value, optional in parts]
        return CompiledNode(lambda values: _build_map(values, entries), sum(value.cost for _, value, _ in parts) + 40)


def _find_type_name_mismatch(node: StructLiteral) -> str:
    """Describe a literal in a field of ``node`` whose type name is not the path of that field; "" if there is none."""
    for field in node.fields if node.name != "JSONPatch" else ():
        expected = f"{node.name}.{field.name}"
        for item in field.value.items if isinstance(field.value, ListLiteral) else (field.value,):
            if isinstance(item, StructLiteral) and item.name != expected:
                return f'unexpected type name "{item.name}", expected "{expected}"'
    return ""


def _raise_type_mismatch(mismatch: str) -> None:
    raise EvaluationError(f"type mismatch: {mismatch}, which matches field name path from root Object type")


_OPERATOR_COMPILERS = {
    "_&&_": Compiler._compile_and,
    "_||_": Compiler._compile_or,
    "_?_:_": Compiler._compile_conditional,
    "_==_": Compiler._compile_equality_call,
    "_!=_": Compiler._compile_equality_call,
    "@in": Compiler._compile_in,
    "_[_]": Compiler._compile_index,
    "_[?_]": Compiler._compile_index,
    "_?._": Compiler._compile_optional_field,
    "or": Compiler._compile_optional_or,
    "orValue": Compiler._compile_optional_or,
}
"""The compile method of each operator that short-circuits or that accepts all types."""


def _compile_lazy_variable(index: int, start: CompiledNode) -> Evaluator:
    def run(values: EvaluationFrame) -> Any:
        if values[index] is PENDING:
            values[0] += start.cost
            values[index] = start.run(values)
        return values[index]

    return run


def _validate_constant_regex(pattern: str) -> None:
    try:
        compile_regex(pattern)
    except EvaluationError as error:
        raise CelError(f"program instantiation failed: {error}") from error


def _compile_field_access(run: Evaluator, field: str, type: Type) -> Evaluator:
    """Compiles a field selection. An object's field whose value is null counts as missing."""
    if type == VARIABLES:
        return lambda values: run(values)[field]
    if type.kind == "object":
        name = unescape_field_name(field)

        def select_object_field(values: EvaluationFrame) -> Any:
            container = run(values)
            try:
                field_value = container[name]
            except KeyError:
                field_value = None
            if field_value is None:
                raise EvaluationError(f"no such key: {field}")
            return field_value

        return select_object_field

    def select_map_key(values: EvaluationFrame) -> Any:
        container = run(values)
        try:
            return container[field]
        except KeyError, TypeError, IndexError:
            return _look_up_unescaped_key(container, field)

    return select_map_key


def _look_up_unescaped_key(container: Any, field: Any) -> Any:
    """Looks up a field by its unescaped JSON name: an expression has to write ``x-y`` as ``x__dash__y``."""
    if isinstance(container, Optional):
        return _get_optional_item(container, field)
    if isinstance(container, dict) and isinstance(field, str) and unescape_field_name(field) in container:
        return container[unescape_field_name(field)]
    raise EvaluationError(f"no such key: {field}")


def _compile_presence_test(run: Evaluator, field: str, type: Type) -> Evaluator:
    name = unescape_field_name(field)
    if type == VARIABLES:
        return lambda values: True
    if type.kind == "object":
        return lambda values: run(values).get(name) is not None

    def has_field(values: EvaluationFrame) -> bool:
        container = run(values)
        if isinstance(container, dict):
            return field in container or name in container
        return _get_optional_item(container, field) is not NOTHING

    return has_field


def _compile_optional_index(run: Evaluator, index: Evaluator) -> Evaluator:
    """Optional indexing (``[?]``, ``.?``). The lookup costs nothing if the item does not exist."""

    def run_optional_index(values: EvaluationFrame) -> Optional:
        item = _get_optional_item(run(values), index(values))
        if item is NOTHING:
            values[0] -= 1
        return item

    return run_optional_index


def _get_optional_item(container: Any, index: Any) -> Optional:
    if isinstance(container, Optional):
        if container is NOTHING:
            return NOTHING
        container = container.value
    if isinstance(container, dict):
        if not _has_key(container, index):
            index = unescape_field_name(index) if isinstance(index, str) else index
        return Optional(container[index]) if _has_key(container, index) else NOTHING
    if isinstance(container, list):
        if not isinstance(index, int):
            raise EvaluationError(f"unsupported index type '{runtime_type(index).name}' in list")
        return Optional(container[index]) if 0 <= index < len(container) else NOTHING
    return NOTHING


def _has_key(mapping: dict[Any, Any], key: Any) -> bool:
    if key not in mapping:
        return False
    if type(key) is str or key not in (0, 1):
        return True
    return any(candidate == key and isinstance(candidate, bool) == isinstance(key, bool) for candidate in mapping)


def _get_item(container: Any, index: Any) -> Any:
    if isinstance(container, dict):
        if _has_key(container, index):
            return container[index]
        return _look_up_unescaped_key(container, index)
    if isinstance(container, Optional):
        return _get_optional_item(container, index)
    if not isinstance(container, list):
        raise EvaluationError(f"no such key: {index}")
    if isinstance(index, float) and index.is_integer():
        index = int(index)
    if not isinstance(index, int) or isinstance(index, bool):
        raise EvaluationError(f"unsupported index type '{runtime_type(index).name}' in list")
    if not 0 <= index < len(container):
        raise EvaluationError(f"index out of bounds: {index}")
    return container[index]


def _compile_equality(left: Evaluator, right: Evaluator, types: list[Type]) -> tuple[Evaluator, int]:
    kinds = {operand_type.kind for operand_type in types}
    if kinds <= _PLAIN:
        return lambda values: left(values) == right(values), 1

    if kinds == {"string"}:

        def compare_strings(values: EvaluationFrame) -> bool:
            try:
                left_value, right_value = left(values), right(values)
            except EVALUATION_ERRORS:
                values[0] += 1
                raise
            if left_value and right_value:
                values[0] += (min(len(left_value), len(right_value)) + 9) // 10
            return bool(left_value == right_value)

        return compare_strings, 0

    def compare_values(values: EvaluationFrame) -> bool:
        try:
            left_value, right_value = left(values), right(values)
        except EVALUATION_ERRORS:
            values[0] += 1
            raise
        values[0] += compute_comparison_cost(left_value, right_value)
        return are_equal(left_value, right_value)

    return compare_values, 0


def _build_list_with_optionals(values: EvaluationFrame, runs: list[Evaluator], optional: list[bool]) -> list[Any]:
    items = []
    for run, is_optional_item in zip(runs, optional, strict=True):
        value = run(values)
        if not is_optional_item:
            items.append(value)
        elif not isinstance(value, Optional):
            raise EvaluationError(f"cannot initialize optional list element from non-optional value {value}")
        elif value is not NOTHING:
            items.append(value.value)
    return items


def _build_map(values: EvaluationFrame, entries: list[tuple[Evaluator, Evaluator, bool]]) -> dict[Any, Any]:
    result: dict[Any, Any] = {}
    for key, value, is_optional_entry in entries:
        name, entry_value = key(values), value(values)
        if is_optional_entry:
            if not isinstance(entry_value, Optional):
                raise EvaluationError(
                    f"cannot initialize optional entry '{name}' from non-optional value {entry_value}"
                )
            if entry_value is NOTHING:
                continue
            entry_value = entry_value.value
        result[name] = entry_value
    return result
