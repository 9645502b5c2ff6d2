"""Warnings, dropped fields and rarely broken rules of pods and workloads, with the values of Kubernetes 1.37."""

from typing import Any

import pytest

from orchestrator.api.pod.defaults import default_pull_policy
from orchestrator.api.pod.validation import validate_changed_pod
from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.copying import deep_copy
from tests.api.create_steps import simulate_create

PODS = find_rules("", "Pod")
PLAIN = {"name": "c", "image": "busybox"}
COST = "controller.kubernetes.io/pod-deletion-cost"


def create_pod(container: Any = None, meta: Any = None, **spec: Any) -> Any:
    body = {"metadata": {"name": "a", **(meta or {})}, "spec": {"containers": [PLAIN | (container or {})], **spec}}
    return simulate_create(body, "v1", "Pod")


def update_errors(new: Any, old: Any) -> list[str]:
    PODS.prepare_update(new, old)
    return [error.field for error in PODS.validate_update(new, old)]


@pytest.mark.parametrize(
    ("given", "warning"),
    [
        (
            {"container": {"ports": [{"containerPort": 80, "hostIP": "127.0.0.1"}]}},
            "hostIP set without hostPort: {Name: HostPort:0 ContainerPort:80 Protocol:TCP HostIP:127.0.0.1}",
        ),
        ({"nodeSelector": {"beta.kubernetes.io/os": "linux"}}, 'since v1.14; use "kubernetes.io/os" instead'),
        ({"meta": {"name": "a.b"}}, "a DNS label is recommended: [must not contain dots]"),
        ({"overhead": {"memory": "0.5"}}, 'fractional byte value "500m" is invalid, must be an integer'),
        ({"hostAliases": [{"ip": "2001:DB8::1"}]}, 'canonical format ("2001:db8::1")'),
        (
            {"volumes": [{"name": "v", "secret": {"secretName": "s", "items": [{"key": "k", "path": "b"}] * 2}}]},
            'volume "v" (Secret "s"): overlapping paths: "b" with "b"',
        ),
    ],
)
def test_a_new_pod_gets_a_warning(given: Any, warning: str) -> None:
    obj, errors = create_pod(**given)
    [actual] = PODS.warnings(obj, None)
    assert actual.endswith(warning)
    assert not errors


@pytest.mark.parametrize("image", ["a..b", "a/", "-a", "a" * 64, "a:latest@sha256:1", "z" * 248])
def test_an_invalid_image_has_no_implied_tag(image: str) -> None:
    assert default_pull_policy(image) == "IfNotPresent"


def test_a_disabled_field_is_dropped_unless_the_stored_pod_has_it() -> None:
    old, _ = create_pod({"lifecycle": {"stopSignal": "SIGINT"}}, volumes=[{"name": "v", "emptyDir": {"mode": 1}}])
    assert "lifecycle" not in old["spec"]["containers"][0]
    assert old["spec"]["volumes"][0]["emptyDir"] == {}
    old["spec"]["volumes"][0]["emptyDir"] = {"mode": 1}
    new = deep_copy(old)
    new["spec"]["containers"][0]["image"] = "other"
    assert update_errors(new, old) == []


def test_the_resources_of_a_pod_are_completed_from_its_containers_and_must_suffice() -> None:
    container = {"resources": {"limits": {"cpu": "2"}}}
    obj, errors = create_pod(container, resources={"limits": {"memory": "1Gi"}})
    both = {"cpu": "2", "memory": "1Gi"}
    assert (obj["spec"]["resources"], errors) == ({"limits": both, "requests": both}, [])
    assert obj["status"]["qosClass"] == "Guaranteed"
    _, errors = create_pod(container, resources={"requests": {"cpu": "1"}})
    assert [error.field for error in errors] == ["spec.resources.requests[cpu]"]


def test_a_gated_pod_may_only_narrow_its_node_selector() -> None:
    old, _ = create_pod(schedulingGates=[{"name": "g"}], nodeSelector={"a": "1"})
    assert old["status"]["conditions"][0]["lastTransitionTime"] == old["metadata"]["creationTimestamp"]
    for selector, fields in (({"a": "1", "b": "2"}, []), ({"a": "2"}, ["spec.nodeSelector"])):
        assert update_errors(deep_copy(old) | {"spec": old["spec"] | {"nodeSelector": selector}}, old) == fields


def test_an_invalid_annotation_is_refused_unless_it_is_stored() -> None:
    old, errors = create_pod(meta={"annotations": {COST: "+1"}})
    assert [error.field for error in errors] == [f"metadata.annotations[{COST}]"]
    new = deep_copy(old)
    new["metadata"]["annotations"]["other"] = "x"
    assert update_errors(new, old) == []


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"managedBy": "me"}, "spec.managedBy"),
        ({"completionMode": "Indexed", "completions": 100_001, "backoffLimitPerIndex": 1}, "spec.maxFailedIndexes"),
    ],
)
def test_a_new_job_is_refused(spec: Any, field: str) -> None:
    template = {"spec": {"restartPolicy": "Never", "containers": [PLAIN]}}
    _, errors = simulate_create({"metadata": {"name": "a"}, "spec": {"template": template, **spec}}, "batch/v1", "Job")
    assert [error.field for error in errors] == [field]


def test_null_volume_sources_are_ignored() -> None:
    projected = {"sources": [{"podCertificate": None, "configMap": {"name": "a"}}]}
    obj, errors = create_pod(volumes=[{"name": "v", "secret": None, "projected": projected}])
    assert (errors, PODS.warnings(obj, None)) == ([], [])


SPREAD = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
TEMPLATE: Any = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [PLAIN]}}


def rejected_fields(api_version: str, kind: str, **body: Any) -> list[str]:
    _, errors = simulate_create({"metadata": {"name": "a"}, **body}, api_version, kind)
    return [error.field for error in errors]


def ephemeral_volume_spec(**template: Any) -> Any:
    return {"volumes": [{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM, **template}}}]}


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"runtimeClassName": ""}, "runtimeClassName"),
        ({"volumes": [{"name": "v", "fc": {}}]}, "fc.targetWWNs"),
        ({"volumes": [{"name": "v", "storageos": {}}]}, "storageos.volumeName"),
        ({"topologySpreadConstraints": [SPREAD | {"nodeTaintsPolicy": "abc"}]}, "nodeTaintsPolicy"),
        ({"topologySpreadConstraints": [SPREAD | {"matchLabelKeys": ["a"]}]}, "matchLabelKeys"),
        (ephemeral_volume_spec(metadata={"namespace": "a"}), "metadata.namespace"),
        (ephemeral_volume_spec(spec=CLAIM | {"dataSource": {"kind": "User", "name": "a"}}), "spec.dataSource"),
    ],
)
def test_a_mistake_refuses_a_new_pod_but_not_the_update_of_a_stored_one(spec: Any, field: str) -> None:
    old, errors = create_pod(**spec)
    assert [error.field.endswith(field) for error in errors] == [True]
    assert validate_changed_pod(old, old) == []
    new = deep_copy(old)
    new["spec"]["containers"][0]["image"] = "nginx"
    assert update_errors(new, old) == []


def test_the_status_of_a_claim_needs_the_claim_in_the_spec() -> None:
    old, _ = create_pod(resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "t"}])
    new = old | {"status": old["status"] | {"resourceClaimStatuses": [{"name": "gpu"}, {"name": "other"}]}}
    assert [error.field for error in PODS.check_status(new, old)] == ["status.resourceClaimStatuses[1].name"]


def test_a_stateful_set_validates_its_claim_templates_and_not_what_its_controller_replaces() -> None:
    claims = [{"metadata": {"name": "data"}, "spec": spec} for spec in (CLAIM, CLAIM | {"accessModes": ["X"]})]
    template = TEMPLATE | {"spec": TEMPLATE["spec"] | {"hostname": "Not Valid"}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template, "volumeClaimTemplates": claims}
    assert rejected_fields("apps/v1", "StatefulSet", spec=spec) == ["spec.volumeClaimTemplates[1].spec.accessModes"]


def test_a_controller_revision_holds_an_object_and_starts_at_zero() -> None:
    assert rejected_fields("apps/v1", "ControllerRevision", data="x") == ["data"]
    assert simulate_create({"metadata": {"name": "a"}, "data": {}}, "apps/v1", "ControllerRevision")[0]["revision"] == 0


def test_a_replication_controller_has_the_limits_of_a_replica_set() -> None:
    spec = {"template": TEMPLATE, "minReadySeconds": -1}
    assert rejected_fields("v1", "ReplicationController", spec=spec) == ["spec.minReadySeconds"]
    errors = find_rules("", "ReplicationController").check_status({"status": {"replicas": 1, "readyReplicas": 2}}, {})
    assert [error.field for error in errors] == ["status.readyReplicas"]


METRIC_SOURCE: Any = {"metric": {"name": "m"}, "target": {"type": "AverageValue", "averageValue": "1"}}


@pytest.mark.parametrize(
    ("metric", "field"),
    [
        ({"type": "Pods", "pods": {"target": METRIC_SOURCE["target"]}}, "pods.metric.name"),
        (
            {"type": "Object", "object": METRIC_SOURCE | {"describedObject": {"name": "a"}}},
            "object.describedObject.kind",
        ),
        ({"type": "External", "external": METRIC_SOURCE, "pods": METRIC_SOURCE}, "pods"),
        (
            {"type": "External", "external": METRIC_SOURCE | {"target": METRIC_SOURCE["target"] | {"value": "1"}}},
            "external.target.value",
        ),
    ],
)
def test_a_metric_of_an_autoscaler_has_one_complete_source(metric: Any, field: str) -> None:
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}
    spec = {"maxReplicas": 2, "scaleTargetRef": target, "metrics": [metric]}
    assert rejected_fields("autoscaling/v2", "HorizontalPodAutoscaler", spec=spec) == [f"spec.metrics[0].{field}"]
