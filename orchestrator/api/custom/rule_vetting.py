"""Validates the rules in a schema: they have to compile, and may not cost too much for the largest valid object. Pure.

Source: ``apiextensions-apiserver/pkg/apis/apiextensions/validation`` in kubernetes/kubernetes.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.estimates import Estimator
from orchestrator.api.cel.program import Program
from orchestrator.api.cel.ranges import MOST
from orchestrator.api.cel.schemas import MAX_REQUEST_BYTES
from orchestrator.api.cel.types import BOOL, STRING
from orchestrator.api.custom.rule_fields import ADVICE, RULES
from orchestrator.api.custom.rule_paths import normalized
from orchestrator.api.custom.rules import Rule, Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required

MAX_COST = 10_000_000
"""The maximum estimated cost of a rule, in Kubernetes' units."""
MAX_TOTAL = 100_000_000
"""The maximum estimated cost of all rules of one version."""
REASONS = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")


class _Context(NamedTuple):
    """The constraints that the enclosing lists and maps put on a nested schema."""

    most: int | None = 1
    """How many values of the schema an object can have at most; None if nothing limits them."""
    uncorrelated: Path | None = None
    """The path of an enclosing list or map whose items cannot be matched to old items, which rules out ``oldSelf``."""


def rule_errors(schema: Object, path: Path) -> list[FieldError]:
    """The errors in all rules of a version."""
    vetting = _Vetting()
    vetting.visit(schema, path, _Context(), root=True)
    return [*vetting.malformed, *vetting.errors, *vetting.total_errors(path)]


class _Vetting:
    def __init__(self) -> None:
        self.malformed: list[FieldError] = []
        self.errors: list[FieldError] = []
        self._costs: list[tuple[int, Path]] = []

    def visit(self, schema: Object, path: Path, context: _Context, *, root: bool = False) -> None:
        before = len(self.malformed)
        count = _times(context.most, _most_items(schema))
        below = _Context(count, context.uncorrelated)
        root = root or bool(schema.get("x-kubernetes-embedded-resource"))
        if isinstance(schema.get("additionalProperties"), dict):
            self.visit(schema["additionalProperties"], path.child("additionalProperties"), below)
        for name, each in (schema.get("properties") or {}).items():
            self.visit(each, path.child("properties").key(name), below)
        if isinstance(schema.get("items"), dict):
            around = context.uncorrelated if schema.get("x-kubernetes-list-type") == "map" else path
            self.visit(schema["items"], path.child("items"), _Context(count, around))
        given = schema.get(RULES) or []
        for position, each in enumerate(given):
            self._form(each, schema, path.child(RULES).index(position))
        if given and len(self.malformed) == before:
            place = Rules({}, schema, root=root)
            for position, each in enumerate(given):
                self._rule(Rule(each, place), place, path.child(RULES).index(position), context)

    def _form(self, given: Object, schema: Object, path: Path) -> None:
        """Records the errors in a rule that can be found without compiling its CEL expression."""
        rule, message = (given.get("rule") or "").strip(), given.get("message") or ""
        found = self.malformed
        if not rule:
            found.append(required(path.child("rule"), "rule is not specified"))
        elif message and not message.strip():
            found.append(invalid(path.child("message"), message, "must be non-empty if specified"))
        elif _has_lines(message.strip()):
            found.append(invalid(path.child("message"), message, "must not contain line breaks"))
        elif _has_lines(rule) and not message:
            text = "message must be specified if rule contains line breaks"
            found.append(required(path.child("message"), text))
        if given.get("messageExpression") and not given["messageExpression"].strip():
            text = "messageExpression must be non-empty if specified"
            found.append(required(path.child("messageExpression"), text))
        if given.get("reason") is not None and given["reason"] not in REASONS:
            found.append(not_supported(path.child("reason"), given["reason"], REASONS))
        self._path(given.get("fieldPath") or "", schema, path.child("fieldPath"))

    def _path(self, text: str, schema: Object, path: Path) -> None:
        if text and not text.strip():
            self.malformed.append(invalid(path, text, "must be non-empty if specified"))
        if _has_lines(text):
            self.malformed.append(invalid(path, text, "must not contain line breaks"))
        try:
            normalized(text, schema)
        except ValueError:
            self.malformed.append(invalid(path, text, "must be a valid path"))

    def _rule(self, rule: Rule, place: Rules, path: Path, context: _Context) -> None:
        given = rule.given
        try:
            program = rule.compile(given["rule"], BOOL, "cel expression must evaluate to a bool")
        except CelError as error:
            self.errors.append(invalid(path.child("rule"), _shown(given), str(error)))
            return
        declared = place.declared
        assert declared is not None
        count = context.most
        if count is None:
            count = MAX_REQUEST_BYTES // (declared.least + 1)
        self._cost(program, place, path.child("rule"), count, "estimated rule cost")
        if given.get("messageExpression"):
            self._message(rule, place, path.child("messageExpression"))
        if "oldSelf" not in program.used:
            if given.get("optionalOldSelf") is not None:
                text = "may not be set if oldSelf is not used in rule"
                self.errors.append(invalid(path.child("optionalOldSelf"), given["optionalOldSelf"], text))
        elif context.uncorrelated is not None:
            text = f"oldSelf cannot be used on the uncorrelatable portion of the schema within {context.uncorrelated}"
            self.errors.append(invalid(path.child("rule"), given["rule"], text))

    def _message(self, rule: Rule, place: Rules, path: Path) -> None:
        text = rule.given["messageExpression"]
        try:
            program = rule.compile(text, STRING, "messageExpression must evaluate to a string")
        except CelError as error:
            said = str(error)
            said = f"messageExpression {said}" if said.startswith("compilation") else said
            self.errors.append(invalid(path, _shown(rule.given), said))
            return
        self._cost(program, place, path, 1, "estimated messageExpression cost")

    def _cost(self, program: Program, place: Rules, path: Path, count: int, what: str) -> None:
        assert place.declared is not None
        cost = min(Estimator(place.declared).cost(program.tree)[1] * count, MOST)
        self._costs.append((cost, path))
        if cost > MAX_COST:
            self.errors.append(forbidden(path, _exceeds(what, cost, MAX_COST)))

    def total_errors(self, path: Path) -> list[FieldError]:
        total = min(sum(cost for cost, _ in self._costs), MOST)
        if total <= MAX_TOTAL:
            return []
        costs = sorted((each for each in self._costs if each[0] >= MAX_TOTAL // 100), key=lambda each: -each[0])
        text = "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema"
        what = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema"
        return [*(forbidden(place, text) for _, place in costs[:4]), forbidden(path, _exceeds(what, total, MAX_TOTAL))]


def _exceeds(what: str, cost: int, limit: int) -> str:
    factor = cost / limit
    shown = "more than 100x" if factor > 100 else f"{factor:f}x" if factor < 1.5 else f"{factor:.1f}x"
    return f"{what} exceeds budget by factor of {shown} ({ADVICE})"


def _times(count: int | None, more: int | None) -> int | None:
    return None if count is None or more is None else min(count * more, MOST)


def _most_items(schema: Object) -> int | None:
    """The maximum number of items of an array or a map (None: no limit); 1 for other types."""
    if schema.get("type") == "array":
        most = schema.get("maxItems")
    elif schema.get("type") == "object" and schema.get("additionalProperties"):
        most = schema.get("maxProperties")
    else:
        return 1
    return None if most is None else max(most, 0)


def _has_lines(text: str) -> bool:
    return "\n" in text or "\r" in text


def _shown(given: Object) -> dict[str, Any]:
    """The rule as errors show it."""
    texts = {name: given.get(name[0].lower() + name[1:]) or "" for name in ("Rule", "Message", "MessageExpression")}
    path = {"FieldPath": given.get("fieldPath") or "", "OptionalOldSelf": given.get("optionalOldSelf")}
    return {**texts, "Reason": given.get("reason"), **path}
