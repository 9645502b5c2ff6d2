"""Validation rules in CEL (``x-kubernetes-validations``), compiled at their first use. Pure.

A rule sees ``self`` and, on updates, ``oldSelf``. A rule with ``oldSelf`` is skipped for new values, unless it sets
``optionalOldSelf``. An update is not refused because of unchanged values, even if rules were added since.

Source: ``apiextensions-apiserver/pkg/apiserver/schema/cel/validation.go`` in kubernetes/kubernetes.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import OMITTED, ErrorType, FieldError, Path, invalid
from orchestrator.apimachinery.quoting import quote

if TYPE_CHECKING:
    from orchestrator.api.custom.rules import Rule, Rules

MAX_FAULTS = 1000
"""The maximum number of errors that are reported for one object."""
BUDGET = 10_000_000
"""The total CEL cost that all validation rules may have for one object."""
SLICE = 50_000
"""The CEL cost that one slice of ``Slices`` may spend (a few milliseconds) before other requests are served."""
MAX_MESSAGE_BYTES = 5 * 1024
_REASONS = {
    "FieldValueForbidden": ErrorType.FORBIDDEN,
    "FieldValueRequired": ErrorType.REQUIRED,
    "FieldValueDuplicate": ErrorType.DUPLICATE,
}
_ALWAYS_NEW = ("apiVersion", "kind")
"""Errors of these top-level fields are never ignored as unchanged: conversion sets them in the old object too."""
_EXCEEDED = "validation failed due to running out of cost budget, no further validation rules will be run"


class Expressions:
    """All rules of a schema. They are compiled when an object first needs them."""

    def __init__(self, schema: Object) -> None:
        self._schema = schema
        self._any = has_rules(schema)
        self._rules: Rules | None = None

    def faults(self, new: Any, old: Any) -> list[FieldError]:
        """The rules that ``new`` violates. ``old`` is None for a new object."""
        if not self._any:
            return []
        if self._rules is None:
            from orchestrator.api.custom.rules import Rules

            self._rules = Rules(self._schema, self._schema, root=True)
        slices = _slices.get()
        run = _Run(self._rules, new, old) if slices is None else slices.run_of(self._rules, new, old)
        return run.faults()


class Unfinished(Exception):
    """Raised when the rules of an object cost more than one ``SLICE``."""


class Slices:
    """A context in which the rules of one object are evaluated piece by piece.

    Validation raises ``Unfinished`` when a slice is over. The caller then exhausts ``rest`` and validates again in the
    same context, which returns the result immediately.
    """

    def __init__(self) -> None:
        self._run: _Run | None = None

    def __enter__(self) -> None:
        self._token = _slices.set(self)

    def __exit__(self, *_: object) -> None:
        _slices.reset(self._token)

    def run_of(self, rules: Rules, new: Any, old: Any) -> _Run:
        if self._run is None:
            self._run = _Run(rules, new, old, SLICE)
        return self._run

    def rest(self) -> Iterator[None]:
        """Evaluate the remaining slices, and yield between them."""
        assert self._run is not None
        while True:
            try:
                self._run.faults()
                return
            except Unfinished:
                yield


_slices: ContextVar[Slices | None] = ContextVar("slices", default=None)


class _OutOfBudget(Exception):
    """The cost budget is exhausted, so no further rules are evaluated."""


class _Run:
    """The validation of one object. ``slice`` is the CEL cost that it may spend before ``faults`` raises
    ``Unfinished``."""

    def __init__(self, rules: Rules, new: Any, old: Any, slice: int = BUDGET) -> None:
        self._start = rules, new, old
        self._slice = slice
        self._pause = 0
        self._done = 0
        """How many rules have been evaluated."""
        self._at = 0
        self._ended = False
        self._left = BUDGET
        self._found: list[FieldError] = []
        self._compared: dict[tuple[int, int], bool] = {}
        """Cached results of equality comparisons, keyed by the ``id`` of both values."""

    def faults(self) -> list[FieldError]:
        """Evaluates the rules and returns their errors.

        A call after ``Unfinished`` skips the rules already evaluated.
        """
        rules, new, old = self._start
        self._at, self._pause = 0, self._left - self._slice
        try:
            if not self._ended:
                self._walk(rules, new, old, Path(), (new, old))
        except _OutOfBudget:
            pass
        self._ended = True
        return self._found[:MAX_FAULTS]

    def _walk(self, rules: Rules, new: Any, old: Any, path: Path, same: tuple[Any, Any]) -> None:
        """Evaluates the rules of ``new`` and of its nested values.

        ``same`` holds the new and the old form of the innermost value that exists in both objects and that is, or
        encloses, ``new``. If the two forms are equal, errors are ignored.
        """
        if new is None or len(self._found) >= MAX_FAULTS:
            return
        if rules.rules:
            self._ask(rules, new, old, path, same)
        for each in rules.all_of:
            self._walk(each, new, old, path, same)
        if isinstance(new, dict):
            for name, below, place in _fields(rules, new, path):
                before = old.get(name) if isinstance(old, dict) else None
                around = same if before is None else (new[name], before)
                if name in _ALWAYS_NEW and new is same[0] and rules.root:
                    around = (None, None)
                self._walk(below, new[name], before, place, around)
        elif isinstance(new, list) and rules.items is not None:
            known = _by_keys(old, rules.schema)
            for position, item in enumerate(new):
                before = known.get(_keys(item, rules.schema["x-kubernetes-list-map-keys"])) if known else None
                around = same if before is None else (item, before)
                self._walk(rules.items, item, before, path.index(position), around)

    def _ask(self, rules: Rules, new: Any, old: Any, path: Path, same: tuple[Any, Any]) -> None:
        for rule in rules.rules:
            self._at += 1
            if self._at <= self._done:
                continue
            if self._left < self._pause:
                raise Unfinished
            self._done = self._at
            if self._left <= 0:
                self._stop(path, rules, _EXCEEDED)
            if rule.error:
                self._fail(path, rules, f"rule compile error: {rule.error}")
            elif not (rule.compares and old is None and not rule.optional):
                self._evaluate(rule, rules, new, old, path, same)

    def _evaluate(self, rule: Rule, rules: Rules, new: Any, old: Any, path: Path, same: tuple[Any, Any]) -> None:
        value, problem, cost = rule.evaluate(new, old)
        self._spend(cost, path, rules)
        if problem:
            self._report(problem, rule, rules, path)
        elif value is not True:
            place = path.child(rule.path) if rule.path else path
            detail = self._message(rule, rules, new, old, place)
            if rule.compares or not self._unchanged(same):
                shown = OMITTED if isinstance(new, (dict, list)) else new
                reason = _REASONS.get(rule.given.get("reason") or "", ErrorType.INVALID)
                self._found.append(
                    FieldError(reason, str(place), shown, "" if reason is ErrorType.DUPLICATE else detail)
                )

    def _unchanged(self, values: tuple[Any, Any]) -> bool:
        new, old = values
        if old is None:
            return False
        pair = (id(new), id(old))
        if pair not in self._compared:
            self._compared[pair] = new == old
        return self._compared[pair]

    def _report(self, problem: str, rule: Rule, rules: Rules, path: Path) -> None:
        if problem.startswith("no such overload"):
            why = "call arguments did not match a supported operator, function or macro signature for rule"
            self._fail(path, rules, f"'{problem}': {why}: {rule.text}")
        elif problem.startswith("operation cancelled"):
            why = "no further validation rules will be run due to call cost exceeds limit for rule"
            self._stop(path, rules, f"'{problem}': {why}: {rule.text}")
        else:
            self._fail(path, rules, f"{problem} evaluating rule: {rule.text}")

    def _message(self, rule: Rule, rules: Rules, new: Any, old: Any, path: Path) -> str:
        if rule.given.get("messageExpression"):
            value, problem, cost = rule.message(new, old)
            if problem.startswith("operation cancelled"):
                why = "no further validation rules will be run due to call cost exceeds limit for messageExpression"
                self._stop(path, rules, f"{why}: {quote(rule.given['messageExpression'])}")
            self._spend(cost, path, rules, "messageExpression evaluation failed due to")
            said = value.strip() if isinstance(value, str) else ""
            if said and "\n" not in said and len(said.encode()) <= MAX_MESSAGE_BYTES:
                return str(said)
        return (rule.given.get("message") or "").strip() or f"failed rule: {rule.text}"

    def _spend(self, cost: int, path: Path, rules: Rules, what: str = "validation failed due to") -> None:
        if cost > self._left:
            self._stop(path, rules, _EXCEEDED.replace("validation failed due to", what, 1))
        self._left -= cost

    def _fail(self, path: Path, rules: Rules, detail: str) -> None:
        self._found.append(invalid(path, rules.schema.get("type") or "", detail))

    def _stop(self, path: Path, rules: Rules, detail: str) -> None:
        self._fail(path, rules, detail)
        raise _OutOfBudget


def _fields(rules: Rules, value: Object, path: Path) -> Iterator[tuple[str, Rules, Path]]:
    """The fields of an object that have rules, or that contain some."""
    for name, below in rules.properties.items():
        if name in value:
            yield name, below, path.child(name)
    if rules.rest is not None:
        for name in value:
            yield name, rules.rest, path.key(name)


def _by_keys(old: Any, schema: Object) -> dict[Any, Any]:
    """The old elements of a list of type ``map`` by their keys. Elements of other lists have no identity."""
    keys = schema.get("x-kubernetes-list-map-keys")
    if schema.get("x-kubernetes-list-type") != "map" or not keys or not isinstance(old, list):
        return {}
    return {_keys(each, keys): each for each in reversed(old)}


def _keys(item: Any, keys: list[str]) -> tuple[str, ...] | None:
    return tuple(repr(item.get(key)) for key in keys) if isinstance(item, dict) else None
