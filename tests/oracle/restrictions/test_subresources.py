"""A subresource changes only its own part of the object that the path names."""

import pytest

from orchestrator.apimachinery.meta import MIRROR
from tests.oracle.cases import collection, manifests, resource_of
from tests.oracle.restrictions.caller import (
    CORE,
    build_object,
    build_pod,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

MANIFESTS = {manifest["kind"]: manifest for manifest in manifests()}
MANIFESTS["PriorityLevelConfiguration"]["spec"] = {"type": "Limited", "limited": {"limitResponse": {"type": "Reject"}}}
OWNER = {"apiVersion": "v1", "kind": "Node", "name": "gone", "uid": "1"}
METADATA = {
    "labels": {"changed": "yes"},
    "annotations": {"changed": "yes"},
    "finalizers": ["example.com/changed"],
    "ownerReferences": [OWNER],
}


def create_example(admin, kind):
    manifest = build_pod() if kind == "Pod" else MANIFESTS[kind] | ({} if kind == "APIService" else build_object())
    return admin.create(collection(resource_of(MANIFESTS[kind])), manifest)


@pytest.mark.parametrize(
    ("kind", "subresource"),
    [
        ("Pod", "resize"),
        ("Pod", "ephemeralcontainers"),
        *(
            (kind, "status")
            for kind in ("APIService", "FlowSchema", "PriorityLevelConfiguration", "ResourceClaim", "VolumeAttachment")
        ),
    ],
)
def test_a_subresource_does_not_change_metadata(admin, kind, subresource):
    path = create_example(admin, kind)
    before = admin.get(path).body["metadata"]
    after = admin.patch(f"{path}/{subresource}", {"metadata": METADATA}).body["metadata"]
    assert after["uid"] == before["uid"]
    assert [after.get(key) for key in METADATA] == [before.get(key) for key in METADATA]
    admin.send("DELETE", path)


def test_the_status_of_a_custom_object_does_not_change_metadata(admin):
    names = {"plural": "gauges", "singular": "gauge", "kind": "Gauge", "listKind": "GaugeList"}
    version = {
        "name": "v1",
        "served": True,
        "storage": True,
        "subresources": {"status": {}},
        "schema": {"openAPIV3Schema": {"type": "object"}},
    }
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    definition = admin.create(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        {"metadata": {"name": "gauges.example.com"}, "spec": spec},
    )
    conditions = [{"type": kind, "status": "True"} for kind in ("NamesAccepted", "Established")]
    admin.patch(f"{definition}/status", {"status": {"acceptedNames": names, "conditions": conditions}})
    path = admin.create("/apis/example.com/v1/gauges", build_object(apiVersion="example.com/v1", kind="Gauge"))
    reply = admin.patch(f"{path}/status", {"metadata": METADATA})
    assert reply.code == 200
    assert not METADATA.keys() & reply.body["metadata"].keys()


def test_a_resize_does_not_change_containers(admin):
    path = create_example(admin, "Pod")
    for names in ["c"], ["d"], ["c", "d"]:
        admin.patch(f"{path}/resize", {"spec": {"containers": [{"name": name, "image": "other"} for name in names]}})
        assert [container["image"] for container in admin.get(path).body["spec"]["containers"]] == ["nginx"]


@pytest.mark.parametrize("key", [MIRROR, "container.apparmor.security.beta.kubernetes.io/c"])
def test_a_pod_status_does_not_change_protected_annotations(admin, key):
    path = admin.create(f"{CORE}/pods", build_pod(nodeName="elsewhere"))
    assert admin.patch(f"{path}/status", {"metadata": {"annotations": {key: "unconfined"}}}).code == 422


@pytest.mark.parametrize(
    ("kind", "method", "subresource", "body", "codes"),
    [
        ("Pod", "POST", "binding", {"target": {"name": "elsewhere"}}, [400, 400, 400, 201]),
        ("Pod", "POST", "eviction", {"apiVersion": "policy/v1", "kind": "Eviction"}, [400, 400, 400, 201]),
        ("Pod", "PUT", "status", {}, [400, 400, 400, 200]),
        ("Deployment", "PUT", "scale", {"spec": {"replicas": 2}}, [400, 400, 400, 200]),
        ("ServiceAccount", "POST", "token", {}, [422, 201, 400, 201]),
        ("Namespace", "PUT", "finalize", {}, [400, 400, 200, 200]),
    ],
)
def test_a_body_names_the_object_of_the_path(admin, kind, method, subresource, body, codes):
    path = create_example(admin, kind)
    name = path.rpartition("/")[2]
    variants = {"name": "other"}, {}, {"name": name, "namespace": "other"}, {"name": name}
    assert [
        admin.send(method, f"{path}/{subresource}", body | {"metadata": metadata}).code for metadata in variants
    ] == codes


def test_a_token_is_bound_only_to_a_kind_of_the_core_group(admin):
    name = create_example(admin, "Pod").rpartition("/")[2]
    for version, code in ("v1", 201), ("example.com/v1", 400):
        spec = {"boundObjectRef": {"apiVersion": version, "kind": "Pod", "name": name}}
        assert admin.post(f"{CORE}/serviceaccounts/default/token", {"spec": spec}).code == code
