from typing import Any

import pytest

from orchestrator.api.quota_scopes import is_in_quota_scope

Object = dict[str, Any]
CPU = {"containers": [{"resources": {"requests": {"cpu": "1"}}}]}
CROSS_NAMESPACE_AFFINITY = {
    "podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"namespaceSelector": {}}]}
}
SILVER = {"volumeAttributesClassName": "silver"}


def scope_selector(scope: str, operator: str = "Exists", *values: str) -> Object:
    return {"scopeSelector": {"matchExpressions": [{"scopeName": scope, "operator": operator, "values": values}]}}


@pytest.mark.parametrize(
    ("quota", "spec", "included"),
    [
        ({}, {}, True),
        ({"scopes": ["Terminating", "BestEffort"]}, {"activeDeadlineSeconds": 0}, True),
        ({"scopes": ["Terminating", "BestEffort"]}, {"activeDeadlineSeconds": 0, **CPU}, False),
        (scope_selector("NotTerminating"), {"activeDeadlineSeconds": 0}, False),
        (scope_selector("NotBestEffort"), CPU, True),
        (scope_selector("PriorityClass", "NotIn", "high"), {}, True),
        (scope_selector("PriorityClass", "In", "high"), {"priorityClassName": "high"}, True),
        (scope_selector("PriorityClass", "DoesNotExist"), {"priorityClassName": "high"}, False),
        (scope_selector("CrossNamespacePodAffinity"), {"affinity": CROSS_NAMESPACE_AFFINITY}, True),
        (scope_selector("CrossNamespacePodAffinity"), {"affinity": {"podAffinity": {}}}, False),
        (scope_selector("VolumeAttributesClass"), {}, False),
    ],
)
def test_scopes_of_pods(quota: Object, spec: Object, included: bool) -> None:
    assert is_in_quota_scope(quota, "Pod", spec, {}) is included


@pytest.mark.parametrize(
    ("quota", "spec", "status", "included"),
    [
        (scope_selector("VolumeAttributesClass", "In", "silver"), SILVER, {}, True),
        (
            scope_selector("VolumeAttributesClass", "In", "gold"),
            SILVER,
            {"currentVolumeAttributesClassName": "gold"},
            True,
        ),
        (scope_selector("VolumeAttributesClass", "In", "gold"), SILVER, {}, False),
        (scope_selector("VolumeAttributesClass"), {}, {}, False),
        ({"scopes": ["Terminating"]}, {}, {}, False),
    ],
)
def test_scopes_of_claims(quota: Object, spec: Object, status: Object, included: bool) -> None:
    assert is_in_quota_scope(quota, "PersistentVolumeClaim", spec, status) is included


def test_other_kinds_have_no_scopes() -> None:
    assert is_in_quota_scope({}, "Secret", {}, {})
    assert not is_in_quota_scope({"scopes": ["Terminating"]}, "Secret", {}, {})
