"""Objects that the rules now refuse or complete, and that an earlier version stored: they stay updatable."""

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError
from tests.api.create_steps import simulate_create

TERM = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["north", "far north"]}]}
VALUE = "nodeSelectorTerms[0].matchExpressions[0].values[1]"
STORAGE = {"accessModes": ["ReadWriteOnce"]}
VOLUME = {**STORAGE, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}}
CLAIM = {**STORAGE, "resources": {"requests": {"storage": "1Gi"}}}
POD = {"containers": [{"name": "c", "image": "db"}]}


def create_object(api_version: str, kind: str, spec: Object, name: str = "a") -> tuple[Object, list[str]]:
    obj, errors = simulate_create({"metadata": {"name": name}, "spec": spec}, api_version, kind)
    return obj, error_fields(errors)


def update_object(old: Object, **changes: object) -> tuple[Object, list[str]]:
    rules, new = find_rules(old["apiVersion"].rpartition("/")[0], old["kind"]), deep_copy(old)
    new["spec"].update(changes)
    rules.default(new)
    rules.prepare_update(new, old)
    return new, error_fields(rules.validate_update(new, old))


def error_fields(errors: list[FieldError]) -> list[str]:
    return [error.field for error in errors]


def test_the_node_affinity_of_a_volume_needs_label_values_when_it_is_set() -> None:
    affinity = {"required": {"nodeSelectorTerms": [TERM]}}
    stored, wrong = create_object("v1", "PersistentVolume", {**VOLUME, "nodeAffinity": affinity})
    assert wrong == [f"spec.nodeAffinity.required.{VALUE}"]
    assert update_object(create_object("v1", "PersistentVolume", VOLUME)[0], nodeAffinity=affinity)[1] == wrong
    assert update_object(stored, claimRef={"namespace": "default", "name": "data"})[1] == []


def test_only_the_required_node_affinity_of_a_pod_needs_label_values() -> None:
    required, preferred = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("required", "preferred"))
    affinity = {required: {"nodeSelectorTerms": [TERM]}, preferred: [{"weight": 1, "preference": TERM}]}
    stored, wrong = create_object("v1", "Pod", {**POD, "affinity": {"nodeAffinity": affinity}})
    assert wrong == [f"spec.affinity.nodeAffinity.{required}.{VALUE}"]
    stored["spec"]["serviceAccount"] = "default"
    assert update_object(stored, activeDeadlineSeconds=5)[1] == []


def test_a_pod_with_an_environment_file_and_without_optional_can_be_updated():
    stored, _ = create_object("v1", "Pod", deep_copy(POD) | {"volumes": [{"name": "v", "emptyDir": {}}]})
    source = {"fileKeyRef": {"volumeName": "v", "path": "env", "key": "A"}}
    stored["spec"]["containers"][0]["env"] = [{"name": "A", "valueFrom": source}]
    stored["spec"]["serviceAccount"] = "default"
    assert update_object(stored, activeDeadlineSeconds=5)[1] == []


@pytest.mark.parametrize(("kind", "spec"), [("PersistentVolume", VOLUME), ("PersistentVolumeClaim", CLAIM)])
def test_an_empty_volume_mode_is_refused_and_not_defaulted(kind: str, spec: Object) -> None:
    assert create_object("v1", kind, {**spec, "volumeMode": ""})[1] == ["spec.volumeMode"]
    assert create_object("v1", kind, {**spec, "volumeMode": None})[0]["spec"]["volumeMode"] == "Filesystem"


def test_a_stateful_set_gains_an_empty_service_name_without_a_new_generation() -> None:
    labels = {"app": "db"}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": POD}}
    stored, _ = create_object("apps/v1", "StatefulSet", spec)
    assert stored["spec"].pop("serviceName") == ""
    new, wrong = update_object(stored)
    assert (wrong, new["metadata"]["generation"]) == ([], 1)
    assert update_object(stored, serviceName="db")[1] == ["spec.serviceName"]


def test_the_conversion_of_a_definition_needs_a_strategy() -> None:
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    kind = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
    stored, wrong = create_object(*kind, {**spec, "conversion": {}}, "widgets.example.com")
    assert wrong == ["spec.conversion.strategy"]
    assert update_object(create_object(*kind, spec, "widgets.example.com")[0], conversion={})[1] == wrong
    assert update_object(stored, versions=[{**version, "deprecated": True}])[1] == []


def test_an_unbound_claim_cannot_gain_an_empty_attributes_class_and_may_keep_one() -> None:
    assert update_object(create_object("v1", "PersistentVolumeClaim", CLAIM)[0], volumeAttributesClassName="")[1] == [
        "spec"
    ]
    stored = create_object("v1", "PersistentVolumeClaim", {**CLAIM, "volumeAttributesClassName": ""})[0]
    assert update_object(stored, volumeName="data")[1] == []


def test_a_failure_policy_without_rules_gets_null_which_is_no_change() -> None:
    template = {"spec": {**POD, "restartPolicy": "Never"}}
    stored, wrong = create_object("batch/v1", "Job", {"template": template, "podFailurePolicy": {}})
    assert (stored["spec"]["podFailurePolicy"], wrong) == ({"rules": None}, [])
    stored["spec"]["podFailurePolicy"] = {}
    assert update_object(stored, parallelism=2)[1] == []
    assert update_object(stored, podFailurePolicy=None)[1] == ["spec.podFailurePolicy"]


def test_the_failure_policy_of_a_cron_job_gets_the_defaults_of_a_job() -> None:
    rule = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}
    job = {"template": {"spec": {**POD, "restartPolicy": "Never"}}, "podFailurePolicy": {"rules": [rule]}}
    stored, wrong = create_object("batch/v1", "CronJob", {"schedule": "@daily", "jobTemplate": {"spec": job}})
    [defaulted] = stored["spec"]["jobTemplate"]["spec"]["podFailurePolicy"]["rules"]
    assert (defaulted["onPodConditions"], wrong) == ([{"type": "DisruptionTarget", "status": "True"}], [])


def test_an_empty_requirement_in_the_selector_of_a_metric_gets_its_zero_values() -> None:
    metric = {"name": "queue", "selector": {"matchExpressions": [None]}}
    source = {"type": "External", "external": {"metric": metric, "target": {"type": "Value", "value": "3"}}}
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"maxReplicas": 2, "scaleTargetRef": target, "metrics": [source]}
    stored, wrong = create_object("autoscaling/v2", "HorizontalPodAutoscaler", spec)
    selector = stored["spec"]["metrics"][0]["external"]["metric"]["selector"]
    assert (selector, wrong) == ({"matchExpressions": [{"key": "", "operator": ""}]}, [])
    selector["matchExpressions"] = [{}]
    assert update_object(stored, maxReplicas=3)[1] == []
