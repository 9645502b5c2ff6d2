"""Validation rules in CEL."""

from typing import Any

import pytest

from orchestrator.api.cel.names import escape_field_name
from orchestrator.api.custom.expressions import CelValidator
from orchestrator.apimachinery.work_budget import BudgetSpent, WorkBudget


def rule_errors(rule: str, new: Any, old: Any = None, *, kind: str = "object", **rule_fields: Any) -> list[str]:
    schema = {
        "type": kind,
        **rule_fields.pop("schema", {}),
        "x-kubernetes-validations": [{"rule": rule, **rule_fields}],
    }
    root = {"type": "object", "properties": {"spec": schema}}
    before = None if old is None else {"spec": old}
    return [str(error) for error in CelValidator(root).validate({"spec": new}, before)]


NUMBERS = {"properties": {"a": {"type": "integer"}, "b": {"type": "number"}}}


def test_a_rule_that_holds_says_nothing_and_one_that_does_not_says_its_message() -> None:
    assert rule_errors("self.a > 1", {"a": 2}, schema=NUMBERS) == []
    assert rule_errors("self.a > 1", {"a": 1}, schema=NUMBERS, message="more") == ["spec: Invalid value: more"]
    assert rule_errors("self.a > 1", {"a": 1}, schema=NUMBERS) == ["spec: Invalid value: failed rule: self.a > 1"]


def test_a_message_may_be_made_by_an_expression() -> None:
    errors = rule_errors("self > 1", 1, kind="integer", messageExpression="'found ' + string(self)", message="other")
    assert errors == ["spec: Invalid value: 1: found 1"]


def test_transition_rules_run_only_where_an_old_value_exists() -> None:
    assert rule_errors("self == oldSelf", 2, kind="integer") == []
    assert rule_errors("self == oldSelf", 2, 2, kind="integer") == []
    assert rule_errors("self == oldSelf", 2, 1, kind="integer", message="fixed") == ["spec: Invalid value: 2: fixed"]


def test_a_reason_and_a_path_of_the_rules_own() -> None:
    errors = rule_errors(
        "has(self.a)", {}, schema=NUMBERS, reason="FieldValueRequired", fieldPath=".a", message="set a"
    )
    assert errors == ["spec.a: Required value: set a"]


def test_numbers_of_the_schema_are_doubles_whatever_json_says() -> None:
    assert rule_errors("self.b * 2.0 > 1.0", {"b": 1}, schema=NUMBERS) == []


SINCE = {"type": "string", "format": "date-time"}
WAIT = {"type": "string", "format": "duration"}
TIME_FIELDS: dict[str, Any] = {"properties": {"since": SINCE, "wait": WAIT, "name": {"type": "string"}}}


def test_times_and_durations_are_such_as_self() -> None:
    assert (
        rule_errors("self < timestamp('2027-01-01T00:00:00Z')", "2026-01-01T00:00:00Z", kind="string", schema=SINCE)
        == []
    )
    assert rule_errors("self < duration('2h')", "1h30m", kind="string", schema=WAIT) == []
    assert rule_errors("self < duration('2h')", "3h", kind="string", schema=WAIT) != []


@pytest.mark.parametrize(
    "rule",
    [
        "self.since < timestamp('2027-01-01T00:00:00Z') && self.wait < duration('2h')",
        "timestamp(self.since) < timestamp('2027-01-01T00:00:00Z') && duration(self.wait) < duration('2h')",
        "self.since.getFullYear() == 2026 && self.wait.getMinutes() == 90",
        "self.since + self.wait == timestamp('2026-01-01T01:30:00Z')",
        "has(self.since) && !has(self.name) && self == self // and a word about it",
        "string(self.since) == '2026-01-01T00:00:00Z'",
    ],
)
def test_times_inside_of_objects_are_times(rule: str) -> None:
    assert rule_errors(rule, {"since": "2026-01-01T00:00:00Z", "wait": "1h30m"}, schema=TIME_FIELDS) == []


def test_times_inside_of_lists_and_of_objects_in_objects_are_times() -> None:
    schema: dict[str, Any] = {
        "properties": {
            "foo-bar": {"type": "object", **TIME_FIELDS},
            "list": {"type": "array", "items": {"type": "object", **TIME_FIELDS}},
            "perhaps": {**SINCE, "nullable": True},
        }
    }
    value = {"foo-bar": {"wait": "1h"}, "list": [{"wait": "2h", "name": "a"}, {"wait": "3h"}], "perhaps": None}
    rule = "self.list.all(each, each.wait > self.foo__dash__bar.wait) && self.list[0].name == 'a'"
    assert rule_errors(f"{rule} && !has(self.perhaps)", value, schema=schema) == []
    assert rule_errors("self.list.exists(each, has(each.since))", value, schema=schema) != []


def test_the_old_object_has_its_times_too() -> None:
    rule = "self.since >= oldSelf.since"
    new, old = {"since": "2026-01-01T00:00:00Z"}, {"since": "2025-12-31T23:00:00-02:00"}
    assert rule_errors(rule, new, old, schema=TIME_FIELDS, message="back") == ["spec: Invalid value: back"]
    assert rule_errors(rule, old, new, schema=TIME_FIELDS) == []


@pytest.mark.parametrize(
    "old", [{"b": "x"}, {"b": 10**400}, {"since": "x"}, {"since": 1}, {"list": 1}, {"map": [1]}, 1]
)
def test_an_old_object_that_the_schema_no_longer_allows_may_be_mended(old: Any) -> None:
    below = {"b": {"type": "number"}, "since": SINCE}
    lists = {"list": {"type": "array", "items": SINCE}, "map": {"type": "object", "additionalProperties": SINCE}}
    assert rule_errors("oldSelf != self && self.b > 1.0", {"b": 2}, old, schema={"properties": below | lists}) == []


def test_a_message_sees_times_as_the_rule_does() -> None:
    errors = rule_errors("false", {"wait": "90s"}, schema=TIME_FIELDS, messageExpression="'waits ' + string(self.wait)")
    assert errors == ["spec: Invalid value: waits 90s"]


def test_elements_of_a_map_are_compared_by_their_keys() -> None:
    rule = {"rule": "self.v >= oldSelf.v", "message": "grows"}
    item = {
        "type": "object",
        "properties": {"name": {"type": "string"}, "v": {"type": "integer"}},
        "x-kubernetes-validations": [rule],
    }
    keyed = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]}
    root = {"type": "object", "properties": {"list": {"type": "array", "items": item, **keyed}}}
    old = {"list": [{"name": "a", "v": 1}, {"name": "b", "v": 5}]}
    new = {"list": [{"name": "b", "v": 4}, {"name": "a", "v": 2}]}
    assert [str(error) for error in CelValidator(root).validate(new, old)] == ["list[0]: Invalid value: grows"]


@pytest.mark.parametrize(
    ("rule", "value"),
    [
        ("self.find('[0-9]+') == '42'", "a42b"),
        ("self.findAll('[0-9]').size() == 2", "a4b2"),
        ("isURL(self)", "https://example.com/x"),
        ("isQuantity(self)", "100Mi"),
        ("self.split(',').isSorted()", "a,b,c"),
        ("self.lowerAscii() == 'abc'", "ABC"),
    ],
)
def test_kubernetes_functions_for_strings(rule: str, value: str) -> None:
    assert rule_errors(rule, value, kind="string") == []


def test_functions_for_lists() -> None:
    assert (
        rule_errors(
            "self.sum() == 6 && self.min() == 1 && self.max() == 3",
            [1, 2, 3],
            kind="array",
            schema={"items": {"type": "integer"}},
        )
        == []
    )


def test_a_missing_field_is_a_validation_error_and_not_a_crash() -> None:
    [error] = rule_errors("self.a > 1", {}, schema=NUMBERS, message="m")
    assert error == 'spec: Invalid value: "object": no such key: a evaluating rule: m'


@pytest.mark.parametrize(
    ("name", "spelled"),
    [
        ("plain", "plain"),
        ("foo-bar", "foo__dash__bar"),
        ("a.b", "a__dot__b"),
        ("a/b", "a__slash__b"),
        ("a__b", "a__underscores__b"),
        ("namespace", "__namespace__"),
    ],
)
def test_names_that_are_none_in_cel_are_escaped(name: str, spelled: str) -> None:
    assert escape_field_name(name) == spelled
    assert rule_errors(f"self.{spelled} == 1", {name: 1}, schema={"properties": {name: {"type": "integer"}}}) == []


def test_rules_below_maps_and_in_all_of() -> None:
    rule = {"x-kubernetes-validations": [{"rule": "self > 1", "message": "more"}]}
    schema: dict[str, Any] = {
        "type": "object",
        "properties": {
            "map": {"type": "object", "additionalProperties": {"type": "integer", **rule}},
            "list": {"type": "array", "items": {"type": "integer"}, "allOf": [{"items": rule}]},
        },
    }
    errors = CelValidator(schema).validate({"map": {"a": 1, "b": 2}, "list": [2, 1]}, None)
    assert [str(error) for error in errors] == ["map[a]: Invalid value: 1: more", "list[1]: Invalid value: 1: more"]


def test_what_an_update_leaves_as_it_was_is_not_refused() -> None:
    assert rule_errors("self.a > 1", {"a": 1}, {"a": 1}, schema=NUMBERS) == []
    assert rule_errors("self.a > 1", {"a": 1, "b": 1}, {"a": 1}, schema=NUMBERS) != []
    assert rule_errors("self.a == oldSelf.a + 1", {"a": 1}, {"a": 1}, schema=NUMBERS) != []
    items = {"type": "array", "items": {"type": "integer", "x-kubernetes-validations": [{"rule": "self > 1"}]}}
    root = {"type": "object", "properties": {"list": items, "other": {"type": "integer"}}}
    assert CelValidator(root).validate({"list": [1], "other": 2}, {"list": [1], "other": 1}) == []
    assert len(CelValidator(root).validate({"list": [1, 2]}, {"list": [1]})) == 1


def test_a_rule_with_an_optional_old_value_runs_for_new_values_too() -> None:
    rule = "!oldSelf.hasValue() || self > oldSelf.value()"
    for new, old, holds in ((1, None, True), (2, 1, True), (1, 2, False)):
        assert (rule_errors(rule, new, old, kind="integer", optionalOldSelf=True) == []) is holds


def test_a_duplicate_has_no_message() -> None:
    errors = rule_errors("false", 1, kind="integer", reason="FieldValueDuplicate", message="twice")
    assert errors == ["spec: Duplicate value: 1"]


def test_the_path_of_a_rule_may_name_a_key() -> None:
    schema = {"properties": {"x.y": {"type": "object", "additionalProperties": {"type": "string"}}}}
    errors = rule_errors(
        "false", {"x.y": {}}, schema=schema, fieldPath=".['x.y']['k']"[1:], reason="FieldValueForbidden"
    )
    assert errors == ["spec.x.y[k]: Forbidden: failed rule: false"]


INTEGER_LIST = {"properties": {"n": {"type": "array", "items": {"type": "integer"}}}}


def test_one_rule_may_not_cost_too_much() -> None:
    value = {"n": list(range(700))}
    [error] = rule_errors("self.n.all(a, self.n.all(b, a < b + 1000))", value, schema=INTEGER_LIST, message="m")
    reason = "no further validation rules will be run due to call cost exceeds limit for rule: m"
    assert error == f"spec: Invalid value: \"object\": 'operation cancelled: actual cost limit exceeded': {reason}"


def test_all_rules_together_may_not_cost_too_much() -> None:
    rule = {"rule": "self.n.all(a, self.n.all(b, a < b + 1000))"}
    schema = {"type": "object", **INTEGER_LIST, "x-kubernetes-validations": [rule] * 20}
    [error] = CelValidator(schema).validate({"n": list(range(350))}, None)
    assert str(error).endswith(
        "validation failed due to running out of cost budget, no further validation rules will be run"
    )


@pytest.mark.parametrize("count", [3, 20])
def test_rules_that_spend_the_budget_of_the_loop_are_interrupted_and_can_run_again(count: int) -> None:
    """With three rules the budget is enough."""
    rules = [{"rule": f"self.n.all(a, self.n.all(b, a < b + 1000 + {index}))"} for index in range(count)]
    schema = {"type": "object", **INTEGER_LIST, "x-kubernetes-validations": [*rules, {"rule": "self.n.size() == 7"}]}
    expressions, value = CelValidator(schema), {"n": list(range(350))}
    with pytest.raises(BudgetSpent), WorkBudget():
        expressions.validate(value, None)
    errors = expressions.validate(value, None)
    assert list(map(str, errors)) == list(map(str, CelValidator(schema).validate(value, None)))


class AccessCountingDict(dict[str, Any]):
    """An object that counts how often it is read or compared."""

    asked = 0

    def get(self, name: str, default: Any = None) -> Any:
        AccessCountingDict.asked += 1
        return super().get(name, default)

    def __eq__(self, other: object) -> bool:
        AccessCountingDict.asked += 1
        return super().__eq__(other)

    __hash__ = None  # type: ignore[assignment]


@pytest.mark.parametrize(
    "kind", [{}, {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["n"]}], ids=["list", "map"]
)
def test_the_work_for_an_update_grows_with_the_length_of_lists_and_not_with_its_square(kind: dict[str, Any]) -> None:
    item = {"type": "object", "properties": {"n": {"type": "integer"}}, "x-kubernetes-validations": [{"rule": "false"}]}
    new, old = ([AccessCountingDict(n=number) for number in range(300)] for _ in range(2))
    AccessCountingDict.asked = 0
    rules = CelValidator({"type": "object", "properties": {"list": {"type": "array", "items": item, **kind}}})
    assert rules.validate({"list": new}, {"list": old}) == []
    assert AccessCountingDict.asked < 2000
