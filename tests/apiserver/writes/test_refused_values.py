"""Values that kube-apiserver 1.37 refuses, with the causes that it names."""

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.client.protocol import PatchType
from tests.apiserver.harness import body_of, pod, start_api_server
from tests.apiserver.writes.objects import create

DEVICE = {"name": "a", "devicePath": "/dev/a"}
TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}
METRIC = {"describedObject": TARGET, "metric": {"name": "m"}, "target": {"type": "Value"}}


def priority_level(response, **fields):
    return {"spec": {"type": "Limited", "limited": {"limitResponse": response, **fields}}}


def pod_with_devices(*devices):
    container = {"name": "c", "image": "i", "volumeDevices": list(devices)}
    return {"spec": {"containers": [container], "volumes": [{"name": "a", "emptyDir": {}}]}}


def list_errors(api_version, kind, fields, old_fields=None):
    rules = find_rules(api_version.rpartition("/")[0], kind)
    metadata = {"name": "a", "resourceVersion": "1", **({"namespace": "default"} if rules.namespaced else {})}
    new, old = (
        {"apiVersion": api_version, "kind": kind, "metadata": metadata, **part} for part in (fields, old_fields or {})
    )
    rules.default(new)
    return "\n".join(map(str, rules.validate(new) if old_fields is None else rules.validate_update(new, old)))


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        (priority_level({"type": "Queue"}), "limitResponse.queuing: Required value"),
        (priority_level({"type": "Reject", "queuing": {}}), "limitResponse.queuing: Forbidden"),
        (priority_level({"type": "Queue", "queuing": {"queues": 4}}), "should not be greater than queues (4)"),
        (priority_level({"type": "Queue", "queuing": {"handSize": 11}}), "required entropy bits"),
        (priority_level({"type": "Reject"}, lendablePercent=101), "must be between 0 and 100"),
        ({"spec": {"type": "Exempt"}}, "if and only if `name` is 'exempt'"),
    ],
)
def test_a_priority_level_needs_usable_limits(fields, error):
    assert error in list_errors("flowcontrol.apiserver.k8s.io/v1", "PriorityLevelConfiguration", fields)


@pytest.mark.parametrize(
    ("api_version", "kind", "fields", "error"),
    [
        ("v1", "Pod", pod_with_devices(DEVICE), "PersistentVolumeClaim or Ephemeral for block mode"),
        ("v1", "Pod", pod_with_devices(DEVICE, DEVICE), 'devicePath: Invalid value: "/dev/a": must be unique'),
        ("v1", "Pod", pod_with_devices(DEVICE | {"devicePath": "/dev/../a"}), "can not contain backsteps"),
        (
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            {"spec": {"scaleTargetRef": TARGET, "maxReplicas": 2, "metrics": [{"type": "Object", "object": METRIC}]}},
            "must set either a target value or averageValue",
        ),
        (
            "rbac.authorization.k8s.io/v1",
            "ClusterRole",
            {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"a b": "c"}}]}},
            "invalid label selector.",
        ),
        ("networking.k8s.io/v1", "Ingress", {"spec": {"ingressClassName": ""}}, 'ingressClassName: Invalid value: ""'),
        (
            "v1",
            "PodTemplate",
            {"template": {"spec": {"containers": [], "resources": {"claims": [{"name": "a"}]}}}},
            "template.spec.resources.claims: Forbidden",
        ),
        (
            "certificates.k8s.io/v1",
            "PodCertificateRequest",
            {"spec": {"unverifiedUserAnnotations": {"a": "b"}}},
            "must be a domain-prefixed key",
        ),
    ],
)
def test_a_new_object_is_refused(api_version, kind, fields, error):
    assert error in list_errors(api_version, kind, fields)


def test_an_emptied_immutable_text_is_shown_as_empty():
    errors = list_errors("resource.k8s.io/v1", "ResourceSlice", {"spec": {}}, {"spec": {"driver": "a"}})
    assert 'spec.driver: Invalid value: "": field is immutable' in errors


def test_a_taint_rule_has_each_condition_once():
    new = {"metadata": {"name": "a", "resourceVersion": "1"}, "status": {"conditions": [{"type": "A"}] * 2}}
    errors = find_rules("resource.k8s.io", "DeviceTaintRule").validate_status(new, new | {"status": {}})
    assert 'status.conditions[1]: Duplicate value: "A"' in map(str, errors)


def test_the_row_of_a_pod_certificate_request_shows_its_owners_and_state():
    spec = {"podName": "p", "serviceAccountName": "s", "nodeName": "n", "signerName": "example.com/a"}
    obj = {"metadata": {"name": "a"}, "spec": spec, "status": {"conditions": [{"type": "Denied"}]}}
    row = find_rules("certificates.k8s.io", "PodCertificateRequest").row(obj, 0)
    assert row == ["a", "p", "s", "n", "example.com/a", "Denied", "<none>"]


async def test_a_resize_cannot_change_the_resize_policy():
    container = {"name": "c", "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]}
    async with start_api_server() as api:
        await create(api, "pods", {"containers": [pod()["spec"]["containers"][0] | {"name": "c"}]})
        patch = {"spec": {"containers": [container]}}
        response = await api.patch("pods", "a", patch, PatchType.STRATEGIC, subresource="resize")
    assert body_of(response)["message"].endswith("only cpu and memory resources are mutable")


async def test_a_changed_cluster_ip_is_refused_as_such():
    async with start_api_server() as api:
        await create(api, "services", {"ports": [{"port": 80}]})
        response = await api.patch("services", "a", {"spec": {"clusterIP": "None"}})
    assert body_of(response)["message"].endswith("may not change once set")


def test_the_certificate_of_a_signing_request_is_in_pem_format():
    new = {"metadata": {"name": "a", "resourceVersion": "1"}, "status": {"certificate": "YQ=="}}
    [error] = find_rules("certificates.k8s.io", "CertificateSigningRequest").validate_status(new, new | {"status": {}})
    assert error.detail == "must contain at least one CERTIFICATE PEM block"


@pytest.mark.parametrize(
    ("conditions", "error"),
    [
        ([{"type": "A"}], "status.conditions[0].status: Required value"),
        ([{"type": "Approved", "status": "False"}], 'Unsupported value: "False": supported values: "True"'),
        ([{"type": "A", "status": "True"}] * 2, 'status.conditions[1].type: Duplicate value: "A"'),
    ],
)
def test_the_conditions_of_a_signing_request_are_validated_unless_they_are_stored(conditions, error):
    rules = find_rules("certificates.k8s.io", "CertificateSigningRequest")
    new = {"metadata": {"name": "a", "resourceVersion": "1"}, "status": {"conditions": conditions}}
    assert error in str(*rules.validate_status(new, new | {"status": {}}))
    assert rules.validate_status(new, new) == []


async def test_a_resize_cannot_add_huge_pages_to_the_pod():
    patch = {"spec": {"resources": {"limits": {"hugepages-2Mi": "2Mi"}}}}
    async with start_api_server() as api:
        await create(api, "pods", pod()["spec"])
        response = await api.patch("pods", "a", patch, PatchType.STRATEGIC, subresource="resize")
    assert "only cpu and memory resources are mutable at pod-level" in body_of(response)["message"]


async def test_the_health_check_port_of_a_service_cannot_change():
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": [{"port": 80, "nodePort": 31000}]}
    async with start_api_server() as api:
        await create(api, "services", spec | {"healthCheckNodePort": 31001})
        response = await api.patch("services", "a", {"spec": {"healthCheckNodePort": 31002}})
    assert body_of(response)["message"].endswith("spec.healthCheckNodePort: Forbidden: field is immutable")


async def test_a_refused_create_says_that_the_existing_object_is_being_deleted():
    obj = {"metadata": {"name": "a", "finalizers": ["example.com/hold"]}}
    async with start_api_server() as api:
        await api.create("configmaps", obj)
        await api.delete("configmaps", "a")
        response = await api.create("configmaps", obj)
    assert body_of(response)["message"] == 'object is being deleted: configmaps "a" already exists'


@pytest.mark.parametrize(("stored_class", "is_refused"), [("", False), ("nginx", True)])
def test_only_an_ingress_that_was_stored_with_an_empty_class_name_can_keep_it(stored_class, is_refused):
    old = {"spec": {"ingressClassName": stored_class, "rules": [{"host": "a.example.com"}]}}
    new = {"spec": {"ingressClassName": "", "rules": [{"host": "b.example.com"}]}}
    assert bool(list_errors("networking.k8s.io/v1", "Ingress", new, old)) == is_refused
