"""Validation of restart policies and rules of containers."""

from typing import Any

import pytest

from orchestrator.api.pod.restart_validation import validate_restart
from orchestrator.apimachinery.field import Path

CODES = {"operator": "In", "values": [42]}
RULE = {"action": "Restart", "exitCodes": CODES}


def restart_errors(**container: Any) -> list[str]:
    return [str(error) for error in validate_restart(container, Path("c"))]


def test_rules_need_a_policy() -> None:
    assert restart_errors(restartPolicy="Never", restartPolicyRules=[RULE]) == []
    [error] = restart_errors(restartPolicyRules=[RULE])
    assert "must specify restartPolicy when restart rules are used" in error


@pytest.mark.parametrize(
    "wrong",
    [
        {"restartPolicy": "Sometimes"},
        {"restartPolicy": "Never", "restartPolicyRules": [RULE] * 21},
        {"restartPolicy": "Never", "restartPolicyRules": [{"action": "Restart"}]},
        {"restartPolicy": "Never", "restartPolicyRules": [{**RULE, "action": "Stop"}]},
        {"restartPolicy": "Never", "restartPolicyRules": [{**RULE, "exitCodes": {"operator": "Is", "values": [1]}}]},
        {
            "restartPolicy": "Never",
            "restartPolicyRules": [{**RULE, "exitCodes": {**CODES, "values": [1] * 256}}],
        },
    ],
)
def test_wrong_values_are_refused(wrong: dict[str, Any]) -> None:
    assert len(restart_errors(**wrong)) == 1
