from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.wait import explain_timeout, parse_goal


def deployment(status: str, observed: int = 1) -> dict[str, Any]:
    condition = {"type": "Available", "status": status, "reason": "MinimumReplicasUnavailable", "message": "not yet"}
    return {
        "metadata": {"generation": 1},
        "spec": {"replicas": 3},
        "status": {"observedGeneration": observed, "conditions": [condition]},
    }


def test_a_condition_must_have_the_wanted_status() -> None:
    met, _ = parse_goal("condition=available")
    assert met(deployment("True"))
    assert met(deployment("False")) is None
    assert parse_goal("condition=Available=False")[0](deployment("False"))


def test_a_condition_of_an_older_generation_does_not_count() -> None:
    assert parse_goal("condition=Available")[0](deployment("True", observed=0)) is None


def test_a_generation_in_text_is_ignored() -> None:
    assert parse_goal("condition=Available")[0](deployment("True", observed="0"))


def test_delete_waits_for_absence_and_create_for_existence() -> None:
    assert parse_goal("delete")[0](None)
    assert parse_goal("delete")[0]({}) is None
    assert parse_goal("create")[0]({})
    assert parse_goal("create")[0](None) is None


@pytest.mark.parametrize(
    "text", ["jsonpath={.status.phase}=Running", "jsonpath='{.status.phase}'=Running", "jsonpath=.status.phase=Running"]
)
def test_a_path_must_find_the_value(text: str) -> None:
    met, _ = parse_goal(text)
    assert met({"status": {"phase": "Running"}})
    assert met({"status": {"phase": "Pending"}}) is None


def test_a_path_alone_must_find_something() -> None:
    met, _ = parse_goal("jsonpath={.status.ip}")
    assert met({"status": {"ip": "1.2.3.4"}})
    assert met({"status": {}}) is None


def test_an_unknown_goal_is_refused() -> None:
    with pytest.raises(CommandError, match="found 'readiness'"):
        parse_goal("readiness")


def test_a_failed_wait_quotes_the_status_of_the_object() -> None:
    assert (
        explain_timeout(deployment("False"), "condition Available")
        == "Available is False (MinimumReplicasUnavailable: not yet)"
    )
    assert explain_timeout(deployment("False"), "condition Nope") == "it has no condition Nope; it has Available"
    assert explain_timeout({"metadata": {"finalizers": ["x/y"]}}, "delete") == "its finalizers are x/y"
    assert explain_timeout(None, "create") == "it does not exist"
