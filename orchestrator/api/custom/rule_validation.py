"""Validates the rules in a schema: they have to compile, and may not cost too much for the largest valid object. Pure.

Source: ``apiextensions-apiserver/pkg/apis/apiextensions/validation`` in kubernetes/kubernetes.
"""

from typing import Any, NamedTuple

from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.estimates import CostEstimator
from orchestrator.api.cel.program import Program
from orchestrator.api.cel.ranges import MAX_UINT64
from orchestrator.api.cel.schemas import MAX_REQUEST_BYTES
from orchestrator.api.cel.types import BOOL, STRING
from orchestrator.api.custom.rule_fields import COST_ADVICE, RULES
from orchestrator.api.custom.rule_paths import normalize_field_path
from orchestrator.api.custom.rules import CelRule, RuleTree
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required

MAX_COST = 10_000_000
"""The maximum estimated cost of a rule, in Kubernetes' units."""
MAX_TOTAL = 100_000_000
"""The maximum estimated cost of all rules of one version."""
REASONS = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")


class _SchemaContext(NamedTuple):
    """The constraints that the enclosing lists and maps put on a nested schema."""

    max_cardinality: int | None = 1
    """How many values of the schema an object can have at most; None if nothing limits them."""
    uncorrelated: Path | None = None
    """The path of an enclosing list or map whose items cannot be matched to old items, which rules out ``oldSelf``."""


def validate_schema_rules(schema: Object, path: Path) -> list[FieldError]:
    """The errors in all rules of a version."""
    validator = _RuleValidator()
    validator.visit_schema(schema, path, _SchemaContext(), root=True)
    return [*validator.malformed, *validator.errors, *validator.validate_total_cost(path)]


class _RuleValidator:
    def __init__(self) -> None:
        self.malformed: list[FieldError] = []
        self.errors: list[FieldError] = []
        self._costs: list[tuple[int, Path]] = []

    def visit_schema(self, schema: Object, path: Path, context: _SchemaContext, *, root: bool = False) -> None:
        before = len(self.malformed)
        count = _multiply_cardinality(context.max_cardinality, _get_max_items(schema))
        child_context = _SchemaContext(count, context.uncorrelated)
        root = root or bool(schema.get("x-kubernetes-embedded-resource"))
        if isinstance(schema.get("additionalProperties"), dict):
            self.visit_schema(schema["additionalProperties"], path.child("additionalProperties"), child_context)
        for name, child in (schema.get("properties") or {}).items():
            self.visit_schema(child, path.child("properties").key(name), child_context)
        if isinstance(schema.get("items"), dict):
            uncorrelated = context.uncorrelated if schema.get("x-kubernetes-list-type") == "map" else path
            self.visit_schema(schema["items"], path.child("items"), _SchemaContext(count, uncorrelated))
        rule_specs = schema.get(RULES) or []
        for position, child in enumerate(rule_specs):
            self._validate_rule_fields(child, schema, path.child(RULES).index(position))
        if rule_specs and len(self.malformed) == before:
            node = RuleTree({}, schema, root=root)
            for position, child in enumerate(rule_specs):
                self._validate_rule_expression(CelRule(child, node), node, path.child(RULES).index(position), context)

    def _validate_rule_fields(self, rule_spec: Object, schema: Object, path: Path) -> None:
        """Records the errors in a rule that can be found without compiling its CEL expression."""
        rule, message = (rule_spec.get("rule") or "").strip(), rule_spec.get("message") or ""
        errors = self.malformed
        if not rule:
            errors.append(required(path.child("rule"), "rule is not specified"))
        elif message and not message.strip():
            errors.append(invalid(path.child("message"), message, "must be non-empty if specified"))
        elif _has_line_breaks(message.strip()):
            errors.append(invalid(path.child("message"), message, "must not contain line breaks"))
        elif _has_line_breaks(rule) and not message:
            text = "message must be specified if rule contains line breaks"
            errors.append(required(path.child("message"), text))
        if rule_spec.get("messageExpression") and not rule_spec["messageExpression"].strip():
            text = "messageExpression must be non-empty if specified"
            errors.append(required(path.child("messageExpression"), text))
        if rule_spec.get("reason") is not None and rule_spec["reason"] not in REASONS:
            errors.append(not_supported(path.child("reason"), rule_spec["reason"], REASONS))
        self._validate_field_path(rule_spec.get("fieldPath") or "", schema, path.child("fieldPath"))

    def _validate_field_path(self, text: str, schema: Object, path: Path) -> None:
        if text and not text.strip():
            self.malformed.append(invalid(path, text, "must be non-empty if specified"))
        if _has_line_breaks(text):
            self.malformed.append(invalid(path, text, "must not contain line breaks"))
        try:
            normalize_field_path(text, schema)
        except ValueError:
            self.malformed.append(invalid(path, text, "must be a valid path"))

    def _validate_rule_expression(self, rule: CelRule, node: RuleTree, path: Path, context: _SchemaContext) -> None:
        rule_spec = rule.spec
        try:
            program = rule.compile(rule_spec["rule"], BOOL, "cel expression must evaluate to a bool")
        except CelError as error:
            self.errors.append(invalid(path.child("rule"), _format_rule(rule_spec), str(error)))
            return
        declared = node.self_type
        assert declared is not None
        count = context.max_cardinality
        if count is None:
            count = MAX_REQUEST_BYTES // (declared.min_json_bytes + 1)
        self._validate_cost(program, node, path.child("rule"), count, "estimated rule cost")
        if rule_spec.get("messageExpression"):
            self._validate_message_expression(rule, node, path.child("messageExpression"))
        if "oldSelf" not in program.used:
            if rule_spec.get("optionalOldSelf") is not None:
                text = "may not be set if oldSelf is not used in rule"
                self.errors.append(invalid(path.child("optionalOldSelf"), rule_spec["optionalOldSelf"], text))
        elif context.uncorrelated is not None:
            text = f"oldSelf cannot be used on the uncorrelatable portion of the schema within {context.uncorrelated}"
            self.errors.append(invalid(path.child("rule"), rule_spec["rule"], text))

    def _validate_message_expression(self, rule: CelRule, node: RuleTree, path: Path) -> None:
        text = rule.spec["messageExpression"]
        try:
            program = rule.compile(text, STRING, "messageExpression must evaluate to a string")
        except CelError as error:
            detail = str(error)
            detail = f"messageExpression {detail}" if detail.startswith("compilation") else detail
            self.errors.append(invalid(path, _format_rule(rule.spec), detail))
            return
        self._validate_cost(program, node, path, 1, "estimated messageExpression cost")

    def _validate_cost(self, program: Program, node: RuleTree, path: Path, count: int, description: str) -> None:
        assert node.self_type is not None
        cost = min(CostEstimator(node.self_type).estimate(program.tree)[1] * count, MAX_UINT64)
        self._costs.append((cost, path))
        if cost > MAX_COST:
            self.errors.append(forbidden(path, _format_budget_excess(description, cost, MAX_COST)))

    def validate_total_cost(self, path: Path) -> list[FieldError]:
        total = min(sum(cost for cost, _ in self._costs), MAX_UINT64)
        if total <= MAX_TOTAL:
            return []
        costs = sorted((entry for entry in self._costs if entry[0] >= MAX_TOTAL // 100), key=lambda entry: -entry[0])
        text = "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema"
        description = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema"
        return [
            *(forbidden(place, text) for _, place in costs[:4]),
            forbidden(path, _format_budget_excess(description, total, MAX_TOTAL)),
        ]


def _format_budget_excess(description: str, cost: int, limit: int) -> str:
    factor = cost / limit
    factor_text = "more than 100x" if factor > 100 else f"{factor:f}x" if factor < 1.5 else f"{factor:.1f}x"
    return f"{description} exceeds budget by factor of {factor_text} ({COST_ADVICE})"


def _multiply_cardinality(count: int | None, factor: int | None) -> int | None:
    return None if count is None or factor is None else min(count * factor, MAX_UINT64)


def _get_max_items(schema: Object) -> int | None:
    """The maximum number of items of an array or a map (None: no limit); 1 for other types."""
    if schema.get("type") == "array":
        limit = schema.get("maxItems")
    elif schema.get("type") == "object" and schema.get("additionalProperties"):
        limit = schema.get("maxProperties")
    else:
        return 1
    return None if limit is None else max(limit, 0)


def _has_line_breaks(text: str) -> bool:
    return "\n" in text or "\r" in text


def _format_rule(rule_spec: Object) -> dict[str, Any]:
    """The rule as errors show it."""
    texts = {name: rule_spec.get(name[0].lower() + name[1:]) or "" for name in ("Rule", "Message", "MessageExpression")}
    path = {"FieldPath": rule_spec.get("fieldPath") or "", "OptionalOldSelf": rule_spec.get("optionalOldSelf")}
    return {**texts, "Reason": rule_spec.get("reason"), **path}
