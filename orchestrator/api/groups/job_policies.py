"""Validation of the policies of a Job: which failures count, and which successes are enough."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    OMITTED,
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    invalid,
    not_supported,
    required,
    too_many,
)
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.names import check_label_key
from orchestrator.apimachinery.quoting import quote

ACTIONS = ("Count", "FailIndex", "FailJob", "Ignore")
OPERATORS = ("In", "NotIn")
STATUSES = ("False", "True", "Unknown")
MAX_RULES = 20
MAX_CODES = 255


def format_valid_values(values: tuple[str, ...]) -> str:
    return f"valid values: [{' '.join(map(quote, values))}]"


def _validate_enum_value(value: str, supported: tuple[str, ...], path: Path) -> list[FieldError]:
    if not value:
        return [required(path, format_valid_values(supported))]
    return [] if value in supported else [not_supported(path, value, supported)]


def validate_failure_policy(spec: Object, path: Path) -> list[FieldError]:
    rules, rules_path = (spec.get("podFailurePolicy") or {}).get("rules") or [], path.child("rules")
    errors = [too_many(rules_path, len(rules), MAX_RULES)] if len(rules) > MAX_RULES else []
    pod = (spec.get("template") or {}).get("spec") or {}
    names = {container.get("name") for key in ("containers", "initContainers") for container in pod.get(key) or ()}
    for position, rule in enumerate(rules):
        errors.extend(_validate_failure_rule(spec, rule, names, rules_path.index(position)))
    return errors


def _validate_failure_rule(spec: Object, rule: Object, names: set[str | None], path: Path) -> Iterator[FieldError]:
    action, codes, conditions = rule.get("action") or "", rule.get("onExitCodes"), rule.get("onPodConditions") or []
    yield from _validate_enum_value(action, ACTIONS, path.child("action"))
    if action == "FailIndex" and spec.get("backoffLimitPerIndex") is None:
        yield invalid(path.child("action"), action, "requires the backoffLimitPerIndex to be set")
    if codes is not None:
        yield from _validate_exit_codes(codes, names, path.child("onExitCodes"))
    if len(conditions) > MAX_RULES:
        yield too_many(path.child("onPodConditions"), len(conditions), MAX_RULES)
    for position, pattern in enumerate(conditions):
        pattern_path, kind = path.child("onPodConditions").index(position), pattern.get("type") or ""
        yield from (invalid(pattern_path.child("type"), kind, text) for text in check_label_key(kind))
        yield from _validate_enum_value(pattern.get("status") or "", STATUSES, pattern_path.child("status"))
    if codes is not None and conditions:
        yield invalid(path, OMITTED, "specifying both OnExitCodes and OnPodConditions is not supported")
    if codes is None and not conditions:
        yield invalid(path, OMITTED, "specifying one of OnExitCodes and OnPodConditions is required")


def _validate_exit_codes(codes: Object, names: set[str | None], path: Path) -> Iterator[FieldError]:
    operator, container, values = codes.get("operator") or "", codes.get("containerName"), codes.get("values") or []
    yield from _validate_enum_value(operator, OPERATORS, path.child("operator"))
    if container is not None and container not in names:
        text = "must be one of the container or initContainer names in the pod template"
        yield invalid(path.child("containerName"), container, text)
    values_path = path.child("values")
    if not values:
        yield invalid(values_path, codes.get("values"), "at least one value is required")
    elif len(values) > MAX_CODES:
        yield too_many(values_path, len(values), MAX_CODES)
    for position, value, is_repeat in enumerate_repeats(values):
        if operator == "In" and value == 0:
            yield invalid(values_path.index(position), value, "must not be 0 for the In operator")
        if is_repeat:
            yield duplicate(values_path.index(position), value)
    if values != sorted(values):
        yield invalid(values_path, values, "must be ordered")


def validate_success_policy(spec: Object, path: Path) -> list[FieldError]:
    policy, completions = spec.get("successPolicy") or {}, spec.get("completions") or 0
    if spec.get("completionMode") != "Indexed":
        return [invalid(path, policy, "requires indexed completion mode")]
    rules, rules_path = policy.get("rules") or [], path.child("rules")
    errors: list[FieldError] = []
    if not rules:
        errors.append(required(rules_path, "at least one rules must be specified when the successPolicy is specified"))
    if len(rules) > MAX_RULES:
        errors.append(too_many(rules_path, len(rules), MAX_RULES))
    for position, rule in enumerate(rules):
        errors.extend(_validate_success_rule(rule, completions, rules_path.index(position)))
    return errors


def _validate_success_rule(rule: Object, completions: int, path: Path) -> Iterator[FieldError]:
    count, indexes, total = rule.get("succeededCount"), rule.get("succeededIndexes"), 0
    if count is None and indexes is None:
        yield required(path, "at least one of succeededCount or succeededIndexes must be specified")
    if indexes is not None:
        try:
            total = count_indexes(indexes, completions)
        except IndexesError as error:
            yield invalid(path.child("succeededIndexes"), indexes, f"error parsing succeededIndexes: {error}")
    if count is None:
        return
    count_path = path.child("succeededCount")
    if count < 0:
        yield invalid(count_path, count, "must be greater than or equal to 0")
    if count > completions:
        text = f"must be less than or equal to {completions} (the number of specified completions)"
        yield invalid(count_path, count, text)
    if indexes is not None and count > total:
        text = f"must be less than or equal to {total} (the number of indexes in the specified succeededIndexes field)"
        yield invalid(count_path, count, text)


class IndexesError(ValueError):
    """The text is not a list of indexes such as ``1,3-5``. The message is that of Kubernetes."""


def count_indexes(text: str, completions: int) -> int:
    """The number of indexes in a list such as ``1,3-5``. Raises ``IndexesError``."""
    total, last = 0, -1
    for interval in text.split(",") if text else ():
        ends = interval.split("-")
        if len(ends) > 2:
            reason = "violates the requirement that an index interval can have at most two parts separated by '-'"
            raise IndexesError(f"the fragment {quote(interval)} {reason}")
        numbers = [_parse_index(end, completions) for end in ends]
        for number in numbers:
            if number <= last:
                raise IndexesError(f"non-increasing order, previous: {last}, current: {number}")
            last = number
        total += numbers[-1] - numbers[0] + 1
    return total


def _parse_index(text: str, completions: int) -> int:
    if not is_decimal(text):
        raise IndexesError(f"cannot convert string to integer for index: {quote(text)}")
    if int(text) >= completions:
        raise IndexesError(f"too large index: {quote(text)}")
    return int(text)
