"""The compiled CEL rules of a schema, as a tree that mirrors the schema. Pure.

They are apart from ``expressions``, because this module imports the whole language.
"""

from functools import cached_property
from typing import Any

from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.program import EvaluationResult, Program, compile_program
from orchestrator.api.cel.schemas import DeclaredType, ValueConverter, declare_schema_type, make_value_converter
from orchestrator.api.cel.types import BOOL, STRING, Type, optional_of
from orchestrator.api.cel.values import NOTHING, Optional
from orchestrator.api.custom.rule_fields import RULES, has_rules
from orchestrator.api.custom.rule_paths import normalize_field_path
from orchestrator.apimachinery.encoded import Object

_EMBEDDED = "x-kubernetes-embedded-resource"


class RuleTree:
    """The validation rules of one schema node and of its descendants.

    ``rule_schema`` has the rules and ``schema`` has the types, because a schema in ``allOf`` has no types of its own.
    """

    def __init__(self, rule_schema: Object, schema: Object, *, root: bool = False) -> None:
        self.schema = schema
        self.root = root
        self.properties = {
            name: RuleTree(
                child_schema, schema["properties"][name], root=bool(schema["properties"][name].get(_EMBEDDED))
            )
            for name, child_schema in (rule_schema.get("properties") or {}).items()
            if name in (schema.get("properties") or {}) and has_rules(child_schema)
        }
        self.additional_properties = self._build_subtree(rule_schema, "additionalProperties")
        self.items = self._build_subtree(rule_schema, "items")
        self.all_of = [
            RuleTree(branch, schema, root=root) for branch in rule_schema.get("allOf") or () if has_rules(branch)
        ]
        self.rules = [
            CelRule(rule_spec, self)
            for rule_spec in rule_schema.get(RULES) or ()
            if (rule_spec.get("rule") or "").strip()
        ]

    def _build_subtree(self, rule_schema: Object, name: str) -> RuleTree | None:
        inner, schema = rule_schema.get(name), self.schema.get(name)
        if not isinstance(inner, dict) or not isinstance(schema, dict) or not has_rules(inner):
            return None
        return RuleTree(inner, schema, root=bool(schema.get(_EMBEDDED)))

    @cached_property
    def self_type(self) -> DeclaredType | None:
        """The type of ``self``."""
        return declare_schema_type(self.schema, root=self.root)

    @cached_property
    def readers(self) -> tuple[ValueConverter | None, ValueConverter | None]:
        """Two functions that convert JSON to ``self``: one for most rules, one for rules that compare whole objects."""
        return make_value_converter(self.schema, exact=False), make_value_converter(self.schema, exact=True)


class CelRule:
    """One rule at one place in a schema."""

    def __init__(self, spec: Object, node: RuleTree) -> None:
        self.spec = spec
        self._node = node
        self.optional = bool(spec.get("optionalOldSelf"))
        self.text = ((spec.get("message") or "").strip()) or spec["rule"].strip()
        """The name of the rule in error messages."""
        self.path = _resolve_field_path(spec.get("fieldPath") or "", node.schema)

    @cached_property
    def _compile_result(self) -> tuple[Program | None, str]:
        try:
            return self.compile(self.spec["rule"], BOOL, "cel expression must evaluate to a bool"), ""
        except CelError as error:
            return None, str(error)

    @cached_property
    def _message_program(self) -> Program | None:
        try:
            return self.compile(self.spec["messageExpression"], STRING, "messageExpression must evaluate to a string")
        except CelError:
            return None

    def compile(self, text: str, expected_type: Type, type_error: str) -> Program:
        """Compiles an expression of this rule. Raises CelError with ``type_error`` if its type is not
        ``expected_type``."""
        self_type = self._node.self_type
        if self_type is None:
            raise CelError("failed to convert to declType for CEL validation rules")
        old = optional_of(self_type.type) if self.optional else self_type.type
        try:
            program = compile_program(
                text, Environment({"self": self_type.type, "oldSelf": old}, self_type.collect_object_types())
            )
        except CelError as error:
            raise CelError(format_compile_error(error)) from error
        if program.type != expected_type:
            raise CelError(type_error)
        return program

    @property
    def error(self) -> str:
        """Why the rule does not compile."""
        return self._compile_result[1]

    @property
    def uses_old_self(self) -> bool:
        """Whether the rule uses ``oldSelf``."""
        program = self._compile_result[0]
        return program is not None and "oldSelf" in program.used

    def evaluate(self, new: Any, old: Any) -> EvaluationResult:
        program = self._compile_result[0]
        assert program is not None
        return self._run_program(program, new, old)

    def evaluate_message(self, new: Any, old: Any) -> EvaluationResult:
        """The result of ``messageExpression``."""
        program = self._message_program
        return EvaluationResult(None, "", 0) if program is None else self._run_program(program, new, old)

    def _run_program(self, program: Program, new: Any, old: Any) -> EvaluationResult:
        read = self._node.readers[program.compares]
        if read is not None:
            new = read(new)
            old = read(old) if "oldSelf" in program.used else None
        if self.optional:
            old = NOTHING if old is None else Optional(old)
        return program.evaluate(new, old)


def _resolve_field_path(text: str, schema: Object) -> str:
    try:
        return normalize_field_path(text, schema)
    except ValueError:
        return ""


def format_compile_error(error: CelError) -> str:
    """The error as validation shows it."""
    text = str(error)
    return f"compilation failed: {text}" if text.startswith("ERROR: ") else text
