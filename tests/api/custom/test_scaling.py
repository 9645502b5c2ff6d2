from typing import Any

import pytest

from orchestrator.api.custom.scaling import validate_scale_fields

SCALE = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        ("x", ".spec.replicas accessor error: x is of the type string, expected map[string]interface{}"),
        ({"replicas": True}, ".spec.replicas accessor error: true is of the type bool, expected int64"),
        ({"replicas": -1}, "should be a non-negative integer"),
    ],
)
def test_replicas_that_no_scale_can_hold_are_refused_unless_they_are_stored(spec: Any, text: str) -> None:
    (error,) = validate_scale_fields(SCALE, {"spec": spec}, None)
    assert str(error).endswith(text)
    assert not list(validate_scale_fields(SCALE, {"spec": spec}, {"spec": spec}))
