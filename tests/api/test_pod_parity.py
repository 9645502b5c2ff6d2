"""Warnings, dropped fields and rarely broken rules of pods and workloads, with the values of Kubernetes 1.37."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.api.core.pod_defaults import pull_policy
from orchestrator.api.rules import rules
from orchestrator.apimachinery.copying import deep
from tests.api.making import make

PODS = rules("", "Pod")
PLAIN = {"name": "c", "image": "busybox"}
COST = "controller.kubernetes.io/pod-deletion-cost"


def pod(container: Any = None, meta: Any = None, **spec: Any) -> Any:
    body = {"metadata": {"name": "a", **(meta or {})}, "spec": {"containers": [PLAIN | (container or {})], **spec}}
    return make(body, "v1", "Pod")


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
    obj, errors = pod(**given)
    [found] = PODS.warnings(obj, None)
    assert found.endswith(warning)
    assert not errors


@pytest.mark.parametrize("image", ["a..b", "a/", "-a", "a" * 64, "a:latest@sha256:1", "z" * 248])
def test_an_invalid_image_has_no_implied_tag(image: str) -> None:
    assert pull_policy(image) == "IfNotPresent"


def test_a_disabled_field_is_dropped_unless_the_stored_pod_has_it() -> None:
    old, _ = pod({"lifecycle": {"stopSignal": "SIGINT"}}, volumes=[{"name": "v", "emptyDir": {"mode": 1}}])
    assert old["spec"]["containers"][0]["lifecycle"] == {"stopSignal": "SIGINT"}
    assert old["spec"]["volumes"][0]["emptyDir"] == {}
    old["spec"]["volumes"][0]["emptyDir"] = {"mode": 1}
    new = deep(old)
    new["spec"]["containers"][0]["image"] = "other"
    assert update_errors(new, old) == []


def test_the_resources_of_a_pod_are_completed_from_its_containers_and_must_suffice() -> None:
    container = {"resources": {"limits": {"cpu": "2"}}}
    obj, errors = pod(container, resources={"limits": {"memory": "1Gi"}})
    both = {"cpu": "2", "memory": "1Gi"}
    assert (obj["spec"]["resources"], errors) == ({"limits": both, "requests": both}, [])
    assert obj["status"]["qosClass"] == "Guaranteed"
    _, errors = pod(container, resources={"requests": {"cpu": "1"}})
    assert [error.field for error in errors] == ["spec.resources.requests[cpu]"]


def test_a_gated_pod_may_only_narrow_its_node_selector() -> None:
    old, _ = pod(schedulingGates=[{"name": "g"}], nodeSelector={"a": "1"})
    assert old["status"]["conditions"][0]["lastTransitionTime"] == old["metadata"]["creationTimestamp"]
    for selector, fields in (({"a": "1", "b": "2"}, []), ({"a": "2"}, ["spec.nodeSelector"])):
        assert update_errors(deep(old) | {"spec": old["spec"] | {"nodeSelector": selector}}, old) == fields


def test_an_invalid_annotation_is_refused_unless_it_is_stored() -> None:
    old, errors = pod(meta={"annotations": {COST: "+1"}})
    assert [error.field for error in errors] == [f"metadata.annotations[{COST}]"]
    new = deep(old)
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
    _, errors = make({"metadata": {"name": "a"}, "spec": {"template": template, **spec}}, "batch/v1", "Job")
    assert [error.field for error in errors] == [field]


def test_null_volume_sources_are_ignored() -> None:
    projected = {"sources": [{"podCertificate": None, "configMap": {"name": "a"}}]}
    obj, errors = pod(volumes=[{"name": "v", "secret": None, "projected": projected}])
    assert (errors, PODS.warnings(obj, None)) == ([], [])
