"""Cases that the manifests of other projects and generated requests found, with the answers of kube-apiserver 1.37."""

import pytest

from orchestrator.api.pod.status_validation import validate_pod_status
from orchestrator.apimachinery.encoded import Object
from tests.api.create_steps import simulate_create

DEFINITION = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
CONTAINER = {"name": "c", "image": "db"}
DISK = {"targetPortal": "disk:3260", "iqn": "iqn.2026-01.com.example:a"}
MAPPING = {"containerName": "c", "resourceName": "example.com/gpu", "requestName": "first"}


def create_object(api_version: str, kind: str, spec: Object, name: str = "a") -> tuple[Object, list[str]]:
    obj, errors = simulate_create({"metadata": {"name": name}, "spec": spec}, api_version, kind)
    return obj, [error.field for error in errors]


def test_the_copy_of_a_data_source_has_no_manager() -> None:
    source = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "monday"}
    claim, _ = create_object("v1", "PersistentVolumeClaim", {**CLAIM, "dataSource": source})
    managed = claim["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"]
    assert claim["spec"]["dataSourceRef"] == source
    assert managed.keys() & {"f:dataSource", "f:dataSourceRef"} == {"f:dataSource"}


def test_a_definition_without_scope_and_versions_gets_an_error_for_each_missing_field() -> None:
    spec = {"group": "example.com", "names": {"plural": "widgets", "kind": "Widget"}}
    _, errors = simulate_create({"metadata": {"name": "widgets.example.com"}, "spec": spec}, *DEFINITION)
    assert [str(error) for error in errors] == [
        "spec.scope: Required value",
        "spec.versions: Invalid value: null: must have exactly one version marked as storage version",
        "status.storedVersions: Invalid value: null: must have at least one stored version",
    ]


def test_a_schema_drops_an_example_or_default_of_null_but_keeps_null_in_an_enum() -> None:
    expected = {"type": "string", "nullable": True, "enum": ["red", None]}
    schema = {"type": "object", "properties": {"color": {**expected, "example": None, "default": None}}}
    obj, _ = create_object(*DEFINITION, {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": schema}}]})
    assert obj["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["color"] == expected


@pytest.mark.parametrize(
    ("group", "version", "wrong"),
    [("example.com", "v1", []), ("", "v1", []), ("", "v2", ["spec.group"]), ("example.com", "1", ["spec.version"])],
)
def test_an_api_service_needs_a_valid_group_and_version(group: str, version: str, wrong: list[str]) -> None:
    spec = {"group": group, "version": version, "groupPriorityMinimum": 1, "versionPriority": 1}
    assert create_object("apiregistration.k8s.io/v1", "APIService", spec, f"{version}.{group}")[1] == wrong


def test_a_policy_may_repeat_the_name_of_a_variable() -> None:
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
    spec = {
        "matchConstraints": {"resourceRules": [rule]},
        "variables": [{"name": "n", "expression": "1"}] * 2,
        "validations": [{"expression": "variables.n > 0"}],
    }
    assert create_object("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", spec)[1] == []


@pytest.mark.parametrize(
    ("source", "wrong"),
    [
        ({"scaleIO": {"gateway": "g", "system": "s", "secretRef": {}}}, ["scaleIO.volumeName"]),
        ({"flocker": {"datasetName": "a", "datasetUUID": "b"}}, ["flocker"]),
        ({"cinder": {"volumeID": "a", "secretRef": {"name": "key"}}}, []),
        ({"cinder": {"volumeID": "a", "secretRef": {}}}, ["cinder.secretRef.name"]),
        ({"storageos": {"volumeName": "a", "secretRef": {"name": "key"}}}, []),
        ({"iscsi": {**DISK, "secretRef": {}}}, []),
        ({"iscsi": {**DISK, "chapAuthSession": True}}, ["iscsi.secretRef"]),
    ],
)
def test_the_disk_of_a_pod_is_validated_like_that_of_a_volume(source: Object, wrong: list[str]) -> None:
    _, error_fields = create_object("v1", "Pod", {"containers": [CONTAINER], "volumes": [{"name": "data", **source}]})
    assert error_fields == [f"spec.volumes[0].{field}" for field in wrong]


def test_the_owners_of_a_claim_template_get_zero_values() -> None:
    template = {"metadata": {"name": "data", "ownerReferences": [{"name": "b"}]}, "spec": CLAIM}
    obj, _ = create_object("apps/v1", "StatefulSet", {"volumeClaimTemplates": [template]})
    owners = obj["spec"]["volumeClaimTemplates"][0]["metadata"]["ownerReferences"]
    assert owners == [{"apiVersion": "", "kind": "", "name": "b", "uid": ""}]


@pytest.mark.parametrize(
    ("mappings", "wrong"),
    [
        ([MAPPING], []),
        ([], [""]),
        ([{**MAPPING, "containerName": "d"}], ["[0].containerName"]),
        ([{**MAPPING, "resourceName": "example.com/nic"}], ["[0].resourceName"]),
        ([MAPPING, MAPPING], [f"[1].{key}" for key in MAPPING]),
    ],
)
def test_the_claim_for_extended_resources_maps_requests_of_the_pod(mappings: list[Object], wrong: list[str]) -> None:
    old = {"metadata": {}, "spec": {"containers": [{**CONTAINER, "resources": {"requests": {"example.com/gpu": "1"}}}]}}
    new = {**old, "status": {"extendedResourceClaimStatus": {"resourceClaimName": "a", "requestMappings": mappings}}}
    error_fields = [error.field for error in validate_pod_status(new, old)]
    assert error_fields == [f"status.extendedResourceClaimStatus.requestMappings{field}" for field in wrong]
    assert validate_pod_status(new, new) == []
