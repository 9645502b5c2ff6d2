"""Which Stage an object passes next, and when."""

from collections import Counter
from random import Random
from typing import Any

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.lifecycle import StageLifecycle, list_stage_expressions
from orchestrator.controllers.stages.queries import validate_expression
from orchestrator.controllers.stages.stage import parse_stage

NOW = 1_800_000_000.0
POD = {
    "metadata": {
        "name": "web",
        "labels": {"app": "web"},
        "annotations": {"delay": "1m30s", "weight": "0x10", "until": rfc3339(NOW + 7)},
        "ownerReferences": [{"kind": "ReplicaSet"}, {"kind": "Job"}],
    },
    "spec": {"priority": 5},
    "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "empty": None},
}


def stage(name: str = "one", **spec: Any) -> Any:
    spec = {"resourceRef": {"kind": "Pod"}, "selector": {}, **spec}
    return parse_stage({"metadata": {"name": name}, "spec": spec}, {})


def selector_matches_pod(**selector: Any) -> bool:
    return StageLifecycle([stage(selector=selector)], "Pod").has_matching_stage(POD)


@pytest.mark.parametrize(
    ("key", "operator", "values", "expected"),
    [
        (".status.phase", "In", ["Running", "Pending"], True),
        (".status.phase", "NotIn", ["Running"], False),
        (".status.reason", "NotIn", ["Running"], True),
        (".status.reason", "In", ["Running"], False),
        (".metadata.deletionTimestamp", "DoesNotExist", [], True),
        (".metadata.name", "Exists", [], True),
        (".status.empty", "Exists", [], False),
        (".metadata.ownerReferences.[].kind", "In", ["Job"], True),
        ('.status.conditions.[] | select( .type == "Ready" ) | .status', "In", ["True"], True),
        ('.metadata.labels["app"] # the name', "In", ["web"], True),
        (".spec.priority", "In", ["5"], True),
        (".spec.priority.more", "In", ["5"], False),
        (".spec.priority.more", "DoesNotExist", [], True),
    ],
)
def test_expressions_select_objects(key: str, operator: str, values: list[str], expected: bool) -> None:
    requirement = {"key": key, "operator": operator, "values": values}
    assert selector_matches_pod(matchExpressions=[requirement]) is expected
    assert selector_matches_pod(matchExpressions=[{"jq": requirement}]) is expected


def test_labels_annotations_and_cel_select_objects() -> None:
    assert selector_matches_pod(matchLabels={"app": "web"}, matchAnnotations={"delay": "1m30s"})
    assert not selector_matches_pod(matchLabels={"app": "other"})
    assert selector_matches_pod(matchExpressions=[{"cel": {"expression": "self.status.phase == 'Running'"}}])
    assert not selector_matches_pod(matchExpressions=[{"cel": {"expression": "self.status.missing == 'Running'"}}])
    assert stage(selector=None) is None


def chosen_delay(**delay: Any) -> float:
    choice = StageLifecycle([stage(delay=delay)], "Pod").choose_next_stage(POD, Random(1), NOW)
    assert choice is not None
    return choice.delay_seconds


def test_a_delay_is_fixed_random_or_given_by_the_object() -> None:
    annotation = {"expressionFrom": '.metadata.annotations["delay"]'}
    missing = {"jq": {"expression": ".metadata.annotations.none"}}
    assert chosen_delay(durationMilliseconds=1500) == 1.5
    assert chosen_delay(durationMilliseconds=1500, durationFrom=annotation) == 90
    assert chosen_delay(durationMilliseconds=1500, durationFrom=missing) == 1.5
    assert 1 < chosen_delay(durationMilliseconds=1000, jitterDurationMilliseconds=5000) < 5
    assert chosen_delay(durationMilliseconds=5000, jitterDurationMilliseconds=1000) == 1
    assert chosen_delay(durationFrom={"expressionFrom": ".metadata.annotations.until"}) == 7
    assert chosen_delay(durationFrom={"cel": {"expression": "self.metadata.annotations.delay"}}) == 90


def test_weights_decide_among_several_stages() -> None:
    source = {"expressionFrom": ".metadata.annotations.weight"}
    stages = [stage("a", weight=1, weightFrom=source), stage("b", weight=4), stage("c")]
    lifecycle, random = StageLifecycle(stages, "Pod"), Random(1)
    counts = Counter(choice.stage.name for _ in range(500) if (choice := lifecycle.choose_next_stage(POD, random, NOW)))
    assert counts.keys() == {"a", "b"}
    assert 3 < counts["a"] / counts["b"] < 5


def validate_stage_expressions(spec: dict[str, Any]) -> None:
    for expression in list_stage_expressions(stage(**spec)):
        validate_expression(expression)


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"selector": {"matchExpressions": [{"key": ".a", "operator": "Is"}]}}, "expected one of In, NotIn"),
        ({"selector": {"matchExpressions": [{"key": ".a", "operator": "In"}]}}, "In and NotIn need some"),
        ({"selector": {"matchExpressions": [{"key": ".a |", "operator": "Exists"}]}}, "syntax error"),
        ({"selector": {"matchExpressions": [{"cel": {"expression": "self +"}}]}}, "Syntax error"),
        ({"next": {"statusTemplate": "{{ if }}"}}, "template: "),
        ({"steps": [{"patch": {"template": "a", "type": "other"}}]}, "expected one of json, merge, strategic"),
        ({"steps": "all"}, "steps: expected a list of objects"),
    ],
)
def test_a_wrong_stage_is_refused(spec: dict[str, Any], message: str) -> None:
    with pytest.raises(StageError, match=message):
        validate_stage_expressions(spec)


def test_annotations_and_booleans_are_compared_as_text() -> None:
    assert not selector_matches_pod(matchAnnotations={"delay": "90s"})
    assert selector_matches_pod(matchExpressions=[{"key": ".spec.priority > 1", "operator": "In", "values": ["true"]}])


@pytest.mark.parametrize(("others", "chosen"), [([], "invalid"), (["valid"], "valid")])
def test_a_stage_with_an_invalid_weight_is_the_last_choice(others, chosen) -> None:
    stages = [stage("invalid", weightFrom={"expressionFrom": ".metadata.name"}), *map(stage, others)]
    assert StageLifecycle(stages, "Pod").choose_next_stage(POD, Random(0), NOW).stage.name == chosen


@pytest.mark.parametrize(
    "expression",
    [
        "!self.spec.hostNetwork && !has(self.spec.hostNetwork) && has(self.spec.priority)",
        "self.status.reason == '' && size(self.spec.tolerations) == 0 && !('a' in self.spec.nodeSelector)",
        "self.spec.securityContext.runAsUser == 0 && type(self.spec) == map",
        "self.status.conditions.all(condition, condition.reason == '')",
        "self.metadata.creationTimestamp < timestamp('2000-01-01T00:00:00Z')",
    ],
)
def test_cel_reads_an_unset_field_as_its_zero_value(expression):
    assert selector_matches_pod(matchExpressions=[{"cel": {"expression": expression}}])


def test_a_selector_that_fails_is_remembered_with_its_error():
    lifecycle = StageLifecycle(
        [stage(selector={"matchExpressions": [{"cel": {"expression": "self.spec.typo"}}]})], "Pod"
    )
    assert not lifecycle.has_matching_stage(POD)
    assert lifecycle.failures == {"one": "self.spec.typo: no such key: typo"}


@pytest.mark.parametrize("field", ["metadata.deletionTimestamp", "status.reason"])
def test_a_delay_from_an_unset_field_has_its_default(field):
    delay = {"durationMilliseconds": 600_000, "durationFrom": {"cel": {"expression": f"self.{field}"}}}
    assert 600 in StageLifecycle([stage(delay=delay)], "Pod").choose_next_stage(POD, Random(0), NOW)
