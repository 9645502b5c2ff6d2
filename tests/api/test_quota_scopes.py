from __future__ import annotations

from typing import Any

import pytest

from orchestrator.api.quota_scopes import is_in_quota_scope

Object = dict[str, Any]
CPU = {"containers": [{"resources": {"requests": {"cpu": "1"}}}]}
ACROSS = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"namespaceSelector": {}}]}}
SILVER = {"volumeAttributesClassName": "silver"}


def term(scope: str, operator: str = "Exists", *values: str) -> Object:
    return {"scopeSelector": {"matchExpressions": [{"scopeName": scope, "operator": operator, "values": values}]}}


@pytest.mark.parametrize(
    ("quota", "spec", "included"),
    [
        ({}, {}, True),
        ({"scopes": ["Terminating", "BestEffort"]}, {"activeDeadlineSeconds": 0}, True),
        ({"scopes": ["Terminating", "BestEffort"]}, {"activeDeadlineSeconds": 0, **CPU}, False),
        (term("NotTerminating"), {"activeDeadlineSeconds": 0}, False),
        (term("NotBestEffort"), CPU, True),
        (term("PriorityClass", "NotIn", "high"), {}, True),
        (term("PriorityClass", "In", "high"), {"priorityClassName": "high"}, True),
        (term("PriorityClass", "DoesNotExist"), {"priorityClassName": "high"}, False),
        (term("CrossNamespacePodAffinity"), {"affinity": ACROSS}, True),
        (term("CrossNamespacePodAffinity"), {"affinity": {"podAffinity": {}}}, False),
        (term("VolumeAttributesClass"), {}, False),
    ],
)
def test_scopes_of_pods(quota: Object, spec: Object, included: bool) -> None:
    assert is_in_quota_scope(quota, "Pod", spec, {}) is included


@pytest.mark.parametrize(
    ("quota", "spec", "status", "included"),
    [
        (term("VolumeAttributesClass", "In", "silver"), SILVER, {}, True),
        (term("VolumeAttributesClass", "In", "gold"), SILVER, {"currentVolumeAttributesClassName": "gold"}, True),
        (term("VolumeAttributesClass", "In", "gold"), SILVER, {}, False),
        (term("VolumeAttributesClass"), {}, {}, False),
        ({"scopes": ["Terminating"]}, {}, {}, False),
    ],
)
def test_scopes_of_claims(quota: Object, spec: Object, status: Object, included: bool) -> None:
    assert is_in_quota_scope(quota, "PersistentVolumeClaim", spec, status) is included


def test_other_kinds_have_no_scopes() -> None:
    assert is_in_quota_scope({}, "Secret", {}, {})
    assert not is_in_quota_scope({"scopes": ["Terminating"]}, "Secret", {}, {})
