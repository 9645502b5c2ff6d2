"""The conditions in the status of a ValidatingAdmissionPolicy."""

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.encoded import Object

READY = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z", "reason": "Checked"}


def invalid_condition_fields(new: list[Object], old: list[Object]) -> list[str]:
    check = find_rules("admissionregistration.k8s.io", "ValidatingAdmissionPolicy").check_status
    return [error.field for error in check({"status": {"conditions": new}}, {"status": {"conditions": old}})]


def test_a_type_occurs_once() -> None:
    assert invalid_condition_fields([READY], []) == []
    assert invalid_condition_fields([READY, READY], [READY]) == ["status.conditions[1]"]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("type", ""),
        ("type", "a b"),
        ("status", ""),
        ("status", "Maybe"),
        ("observedGeneration", -1),
        ("lastTransitionTime", None),
        ("reason", ""),
        ("reason", "1st"),
        pytest.param("reason", "a" * 1025, id="long reason"),
        pytest.param("message", "a" * 32769, id="long message"),
    ],
)
def test_a_wrong_field_is_named(key: str, value: object) -> None:
    assert invalid_condition_fields([{**READY, key: value}], []) == [f"status.conditions[0].{key}"]


def test_wrong_conditions_that_are_stored_may_stay() -> None:
    stored = [{"type": "Old"}, {"type": "Old"}]
    assert invalid_condition_fields([*stored, READY], stored) == []
