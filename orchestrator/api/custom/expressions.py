"""Validation rules in CEL (``x-kubernetes-validations``), compiled at their first use. Pure.

A rule sees ``self`` and, on updates, ``oldSelf``. A rule with ``oldSelf`` is skipped for new values, unless it sets
``optionalOldSelf``. An update is not refused because of unchanged values, even if rules were added since.

Source: ``apiextensions-apiserver/pkg/apiserver/schema/cel/validation.go`` in kubernetes/kubernetes.
"""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import OMITTED, ErrorType, FieldError, Path, invalid
from orchestrator.apimachinery.quoting import quote

if TYPE_CHECKING:
    from orchestrator.api.custom.rules import CelRule, RuleTree

MAX_ERRORS = 1000
"""The maximum number of errors that are reported for one object."""
BUDGET = 10_000_000
"""The total CEL cost that all validation rules may have for one object."""
MAX_MESSAGE_BYTES = 5 * 1024
_REASONS = {
    "FieldValueForbidden": ErrorType.FORBIDDEN,
    "FieldValueRequired": ErrorType.REQUIRED,
    "FieldValueDuplicate": ErrorType.DUPLICATE,
}
_ALWAYS_NEW = ("apiVersion", "kind")
"""Errors of these top-level fields are never ignored as unchanged: conversion sets them in the old object too."""
_EXCEEDED = "validation failed due to running out of cost budget, no further validation rules will be run"


class CelValidator:
    """All rules of a schema. They are compiled when an object first needs them."""

    def __init__(self, schema: Object) -> None:
        self._schema = schema
        self._has_rules = has_rules(schema)
        self._rules: RuleTree | None = None
        self._root = Path()

    def validate(self, new: Any, old: Any) -> list[FieldError]:
        """The rules that ``new`` violates. ``old`` is None for a new object."""
        if not self._has_rules:
            return []
        if self._rules is None:
            from orchestrator.api.custom.rules import RuleTree

            self._rules = RuleTree(self._schema, self._schema, root=True)
        return _ValidationRun(self._rules, new, old).collect_errors(self._root)


def validate_default_by_rules(schema: Object, path: Path) -> list[FieldError]:
    """The rules that the default of a schema violates, as an unchanged value or as a new value."""
    from orchestrator.api.custom.rules import RuleTree

    rules = RuleTree(schema, schema, root=bool(schema.get("x-kubernetes-embedded-resource")))
    default = schema["default"]
    return _ValidationRun(rules, default, None).collect_errors(path) or _ValidationRun(
        rules, default, default
    ).collect_errors(path)


class _OutOfBudget(Exception):
    """The cost budget is exhausted, so no further rules are evaluated."""


class _ValidationRun:
    """The validation of one object."""

    def __init__(self, rules: RuleTree, new: Any, old: Any) -> None:
        self._inputs = rules, new, old
        self._remaining_budget = BUDGET
        self._errors: list[FieldError] = []
        self._compared: dict[tuple[int, int], bool] = {}
        """Cached results of equality comparisons, keyed by the ``id`` of both values."""

    def collect_errors(self, path: Path) -> list[FieldError]:
        """Evaluates the rules and returns their errors."""
        rules, new, old = self._inputs
        try:
            self._validate_value(rules, new, old, path, (new, old))
        except _OutOfBudget:
            pass
        return self._errors[:MAX_ERRORS]

    def _validate_value(self, rules: RuleTree, new: Any, old: Any, path: Path, enclosing: tuple[Any, Any]) -> None:
        """Evaluates the rules of ``new`` and of its nested values.

        ``enclosing`` holds the new and the old form of the innermost value that exists in both objects and that is, or
        encloses, ``new``. If the two forms are equal, errors are ignored.
        """
        if new is None or len(self._errors) >= MAX_ERRORS:
            return
        if rules.rules:
            self._run_rules(rules, new, old, path, enclosing)
        for branch in rules.all_of:
            self._validate_value(branch, new, old, path, enclosing)
        if isinstance(new, dict):
            for name, child_rules, place in _iter_fields_with_rules(rules, new, path):
                before = old.get(name) if isinstance(old, dict) else None
                child_enclosing = enclosing if before is None else (new[name], before)
                if name in _ALWAYS_NEW and new is enclosing[0] and rules.root:
                    child_enclosing = (None, None)
                self._validate_value(child_rules, new[name], before, place, child_enclosing)
        elif isinstance(new, list) and rules.items is not None:
            old_items = _index_by_map_keys(old, rules.schema)
            for position, item in enumerate(new):
                before = (
                    old_items.get(_get_map_key(item, rules.schema["x-kubernetes-list-map-keys"])) if old_items else None
                )
                child_enclosing = enclosing if before is None else (item, before)
                self._validate_value(rules.items, item, before, path.index(position), child_enclosing)

    def _run_rules(self, rules: RuleTree, new: Any, old: Any, path: Path, enclosing: tuple[Any, Any]) -> None:
        for rule in rules.rules:
            if self._remaining_budget <= 0:
                self._abort_with_error(path, rules, _EXCEEDED)
            if rule.error:
                self._add_error(path, rules, f"rule compile error: {rule.error}")
            elif not (rule.uses_old_self and old is None and not rule.optional):
                self._evaluate_rule(rule, rules, new, old, path, enclosing)

    def _evaluate_rule(
        self, rule: CelRule, rules: RuleTree, new: Any, old: Any, path: Path, enclosing: tuple[Any, Any]
    ) -> None:
        value, error, cost = rule.evaluate(new, old)
        self._spend_budget(cost, path, rules)
        if error:
            self._report_evaluation_error(error, rule, rules, path)
        elif value is not True:
            place = path.child(rule.path) if rule.path else path
            detail = self._build_failure_message(rule, rules, new, old, place)
            if rule.uses_old_self or not self._is_unchanged(enclosing):
                reported_value = OMITTED if isinstance(new, (dict, list)) else new
                reason = _REASONS.get(rule.spec.get("reason") or "", ErrorType.INVALID)
                self._errors.append(
                    FieldError(reason, str(place), reported_value, "" if reason is ErrorType.DUPLICATE else detail)
                )

    def _is_unchanged(self, values: tuple[Any, Any]) -> bool:
        new, old = values
        if old is None:
            return False
        pair = (id(new), id(old))
        if pair not in self._compared:
            self._compared[pair] = new == old
        return self._compared[pair]

    def _report_evaluation_error(self, error: str, rule: CelRule, rules: RuleTree, path: Path) -> None:
        if error.startswith("no such overload"):
            reason = "call arguments did not match a supported operator, function or macro signature for rule"
            self._add_error(path, rules, f"'{error}': {reason}: {rule.text}")
        elif error.startswith("operation cancelled"):
            reason = "no further validation rules will be run due to call cost exceeds limit for rule"
            self._abort_with_error(path, rules, f"'{error}': {reason}: {rule.text}")
        else:
            self._add_error(path, rules, f"{error} evaluating rule: {rule.text}")

    def _build_failure_message(self, rule: CelRule, rules: RuleTree, new: Any, old: Any, path: Path) -> str:
        if rule.spec.get("messageExpression"):
            value, error, cost = rule.evaluate_message(new, old)
            if error.startswith("operation cancelled"):
                reason = "no further validation rules will be run due to call cost exceeds limit for messageExpression"
                self._abort_with_error(path, rules, f"{reason}: {quote(rule.spec['messageExpression'])}")
            self._spend_budget(cost, path, rules, "messageExpression evaluation failed due to")
            message = value.strip() if isinstance(value, str) else ""
            if message and "\n" not in message and len(message.encode()) <= MAX_MESSAGE_BYTES:
                return str(message)
        return (rule.spec.get("message") or "").strip() or f"failed rule: {rule.text}"

    def _spend_budget(self, cost: int, path: Path, rules: RuleTree, prefix: str = "validation failed due to") -> None:
        if cost > self._remaining_budget:
            self._abort_with_error(path, rules, _EXCEEDED.replace("validation failed due to", prefix, 1))
        self._remaining_budget -= cost

    def _add_error(self, path: Path, rules: RuleTree, detail: str) -> None:
        self._errors.append(invalid(path, rules.schema.get("type") or "", detail))

    def _abort_with_error(self, path: Path, rules: RuleTree, detail: str) -> None:
        self._add_error(path, rules, detail)
        raise _OutOfBudget


def _iter_fields_with_rules(rules: RuleTree, value: Object, path: Path) -> Iterator[tuple[str, RuleTree, Path]]:
    """The fields of an object that have rules, or that contain some."""
    for name, child_rules in rules.properties.items():
        if name in value:
            yield name, child_rules, path.child(name)
    if rules.additional_properties is not None:
        for name in value:
            yield name, rules.additional_properties, path.key(name)


def _index_by_map_keys(old: Any, schema: Object) -> dict[Any, Any]:
    """The old elements of a list of type ``map`` by their keys. Elements of other lists have no identity."""
    keys = schema.get("x-kubernetes-list-map-keys")
    if schema.get("x-kubernetes-list-type") != "map" or not keys or not isinstance(old, list):
        return {}
    return {_get_map_key(item, keys): item for item in reversed(old)}


def _get_map_key(item: Any, keys: list[str]) -> tuple[str, ...] | None:
    return tuple(repr(item.get(key)) for key in keys) if isinstance(item, dict) else None
