"""Invalid values of rarely used fields are rejected with the messages of Kubernetes."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules

METRIC = {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Available", "averageUtilization": 5}}}
TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
VOLUME = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/x"}}
TERMS = [{"matchExpressions": [{"key": "zone", "operator": "", "values": ["a"]}]}]
QUOTA = {"scopeSelector": {"matchExpressions": [{"scopeName": "BestEffort", "operator": "NotIn", "values": ["a"]}]}}
EXTERNAL = {"type": "ExternalName", "externalName": "example.com"}


@pytest.mark.parametrize(
    ("group", "kind", "spec", "wanted"),
    [
        ("autoscaling", "HorizontalPodAutoscaler", {"maxReplicas": 3, "scaleTargetRef": TARGET, "metrics": [METRIC]},
         "spec.metrics[0].resource.target.type: Invalid value: \"Available\": "
         "must be either Utilization, Value, or AverageValue"),
        ("flowcontrol.apiserver.k8s.io", "FlowSchema",
         {"priorityLevelConfiguration": {"name": "a"}, "distinguisherMethod": {"type": "x"}},
         "spec.distinguisherMethod.type: Unsupported value: {\"type\":\"x\"}: "
         "supported values: \"ByNamespace\", \"ByUser\""),
        ("storage.k8s.io", "CSIDriver", {"nodeAllocatableUpdatePeriodSeconds": 2},
         "spec.nodeAllocatableUpdatePeriodSeconds: Invalid value: 2: must be greater than or equal to 10 seconds"),
        ("", "PersistentVolume", {**VOLUME, "nodeAffinity": {"required": {"nodeSelectorTerms": TERMS}}},
         "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].operator: Invalid value: \"\": "
         "not a valid selector operator"),
        ("", "ResourceQuota", QUOTA, "spec.scopeSelector.matchExpressions.operator: Invalid value: \"NotIn\": "
         "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, "
         "ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or "
         "ResourceQuotaScopeCrossNamespacePodAffinity"),
        ("", "Service", {**EXTERNAL, "clusterIP": "None"},
         "spec.clusterIPs: Forbidden: may not be set for ExternalName services"),
    ],
)  # fmt: skip
def test_a_mistake_is_named(group: str, kind: str, spec: dict[str, Any], wanted: str) -> None:
    rules = find_rules(group, kind)
    meta = {"name": "a", **({"namespace": "b"} if rules.namespaced else {})}
    obj = {"apiVersion": f"{group}/v2" if group == "autoscaling" else f"{group}/v1".strip("/"), "kind": kind}
    obj |= {"metadata": meta, "spec": spec}
    rules.default(obj)
    assert [str(error) for error in rules.validate(obj)] == [wanted]


@pytest.mark.parametrize(
    ("group", "kind", "status", "wanted"),
    [
        ("storagemigration.k8s.io", "StorageVersionMigration", {"resourceVersion": "x-1"},
         "status.resourceVersion: Invalid value: \"x-1\": resource version is not well formed: x-1"),
        ("", "PersistentVolumeClaim", {"allocatedResourceStatuses": {"storage": "x"}},
         "status.allocatedResourceStatuses: Unsupported value: \"storage\": supported values: "
         "\"ControllerResizeInProgress\", \"ControllerResizeInfeasible\", \"NodeResizeInProgress\", "
         "\"NodeResizeInfeasible\", \"NodeResizePending\""),
        ("", "Node", {"declaredFeatures": ["B", "A"]},
         "status.declaredFeatures[1]: Invalid value: \"A\": list must be sorted alphabetically"),
    ],
)  # fmt: skip
def test_a_mistake_in_a_status_is_named(group: str, kind: str, status: dict[str, Any], wanted: str) -> None:
    meta = {"name": "a", "resourceVersion": "1"}
    errors = find_rules(group, kind).validate_status({"metadata": meta, "status": status}, {"metadata": meta})
    assert [str(error) for error in errors] == [wanted]
