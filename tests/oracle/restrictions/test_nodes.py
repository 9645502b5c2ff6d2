"""NodeRestriction and the node authorizer."""

import pytest

from tests.apiserver.authorization.rules import rule
from tests.oracle.cases import JSON, MERGE, NAMESPACE
from tests.oracle.restrictions.caller import (
    CORE,
    SIGNING_REQUESTS,
    build_object,
    build_pod,
    build_signing_request,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

SLICES = "/apis/resource.k8s.io/v1/resourceslices"


@pytest.fixture
def node(admin):
    return admin.create("/api/v1/nodes", build_object()).rpartition("/")[2]


@pytest.fixture
def kubelet(admin, node):
    return admin.impersonate(f"system:node:{node}", "system:nodes")


def build_slice(node):
    spec = {"driver": "example.com", "nodeName": node, "pool": {"name": node, "resourceSliceCount": 1}}
    return build_object(apiVersion="resource.k8s.io/v1", kind="ResourceSlice", spec=spec)


@pytest.mark.parametrize(
    "path",
    [
        "/api/v1/nodes",
        "/apis/storage.k8s.io/v1/csinodes",
        "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
    ],
)
def test_a_node_cannot_generate_further_names(kubelet, node, path):
    assert kubelet.post(path, {"metadata": {"generateName": node}}).code == 403


@pytest.mark.parametrize("method", ["PUT", "PATCH"])
def test_a_node_cannot_change_its_spec_through_its_status(kubelet, node, method):
    path, content_type = f"/api/v1/nodes/{node}", JSON if method == "PUT" else MERGE
    before = kubelet.get(path).body
    for change, code in ({"taints": [{"key": "a", "effect": "NoSchedule"}]}, 403), ({"unschedulable": True}, 200):
        body = {**before, "spec": before["spec"] | change, "status": {"capacity": {"cpu": "3"}}}
        assert kubelet.send(method, f"{path}/status", body, content_type).code == code
    after = kubelet.get(path).body
    assert (after["spec"], after["status"]["capacity"]) == (before["spec"], {"cpu": "3"})


def test_a_node_requests_a_certificate_only_for_itself(kubelet, node):
    own = f"CN=system:node:{node}"
    for names, code in (own, 201), ("CN=system:node:other", 403), (f"CN=system:kube-controller-manager,{own}", 403):
        request = build_signing_request(f"{names},O=system:nodes", "kubernetes.io/kube-apiserver-client-kubelet")
        assert kubelet.post(SIGNING_REQUESTS, request).code == code


def test_a_role_does_not_let_a_node_apply_the_slice_of_another_node(admin, kubelet, node):
    admin.grant(rule("*", "resource.k8s.io", "resourceslices"), user=f"system:node:{node}")
    assert [kubelet.apply(SLICES, build_slice(name)).code for name in (node, "other")] == [201, 403]


def test_a_role_does_not_let_a_node_delete_the_slices_of_another_node(admin, kubelet, node):
    admin.grant(rule("*", "resource.k8s.io", "resourceslices"), user=f"system:node:{node}")
    for name, codes in (node, [200, 404]), ("other", [403, 200]):
        path = admin.create(SLICES, build_slice(name))
        assert [
            kubelet.send("DELETE", f"{SLICES}?fieldSelector=spec.nodeName={name}").code,
            admin.get(path).code,
        ] == codes


def test_a_pod_status_gives_no_access_to_further_claims(admin, kubelet, node):
    claims = [{"name": "a", "resourceClaimName": "named"}, {"name": "b", "resourceClaimTemplateName": "template"}]
    path = admin.create(f"{CORE}/pods", build_pod(nodeName=node, resourceClaims=claims))
    statuses = [{"name": "a", "resourceClaimName": "other"}, {"name": "b", "resourceClaimName": "generated"}]
    for caller, code in (kubelet, 403), (admin, 200):
        assert caller.patch(f"{path}/status", {"status": {"resourceClaimStatuses": statuses}}).code == code
    admin.settle()
    for name, code in ("named", 404), ("generated", 404), ("other", 403):
        assert kubelet.get(f"/apis/resource.k8s.io/v1/namespaces/{NAMESPACE}/resourceclaims/{name}").code == code


def test_a_node_gets_tokens_only_for_its_pods_and_their_audiences(admin, kubelet, node):
    def bind_to_new_pod(node_name):
        metadata = admin.get(admin.create(f"{CORE}/pods", build_pod(nodeName=node_name))).body["metadata"]
        return {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]}}

    own = bind_to_new_pod(node)
    for spec, code in (own, 201), (own | {"audiences": ["vault"]}, 403), (bind_to_new_pod("other"), 403), ({}, 403):
        assert kubelet.post(f"{CORE}/serviceaccounts/default/token", {"spec": spec}).code == code


def test_a_selector_with_two_nodes_lists_no_pod_of_another_node(admin, kubelet, node):
    admin.create(f"{CORE}/pods", build_pod(nodeName="other"))
    for first, second in (node, "other"), ("other", node):
        assert not kubelet.get(f"{CORE}/pods?fieldSelector=spec.nodeName={first},spec.nodeName={second}").body.get(
            "items"
        )
