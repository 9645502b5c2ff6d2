"""The decisions of Kubernetes' node authorizer. None allows a request, and a text is the reason for a refusal."""

import pytest

from orchestrator.apiserver.authorization.nodes.relations import OF_NODES, PODS, NodeRelations
from orchestrator.apiserver.authorization.nodes.rules import authorize_node_request
from tests.apiserver.authorization.nodes.stored import put_object
from tests.apiserver.authorization.rules import parse_request

UNRELATED = "no relationship found between node 'n1' and this object"
ATTACHMENTS, CSI_NODES = "volumeattachments.storage.k8s.io", "csinodes.storage.k8s.io"
LEASES, SLICES = "leases.coordination.k8s.io", "resourceslices.resource.k8s.io"
CERTIFICATES = "podcertificaterequests.certificates.k8s.io"
SLICE_SELECTOR = "can only list/watch/deletecollection resourceslices with nodeName field selector"
DECISIONS = {
    "get services a/any": None,
    "delete services a/any": "",
    "get /metrics": "",
    "watch secrets a/n1": None,
    "update secrets a/n1": "can only read resources of this type",
    "get secrets/status a/n1": "cannot read subresource",
    "list secrets n1": "can only read namespaced object of this type",
    "list secrets a/": "No Object name found",
    "get secrets b/n1": UNRELATED,
    "get persistentvolumeclaims a/n1": None,
    "update persistentvolumeclaims a/n1": "can only get individual resources of this type",
    "get persistentvolumeclaims/other a/n1": "cannot get subresource",
    "patch persistentvolumeclaims/status a/n1": None,
    "patch persistentvolumeclaims/status a/n2": UNRELATED,
    "delete persistentvolumeclaims/status a/n1": "can only get/update/patch this type",
    "create serviceaccounts/token a/n1": None,
    "create serviceaccounts/token a/n2": UNRELATED,
    "get serviceaccounts/token a/n1": "can only create tokens for individual service accounts",
    "create serviceaccounts a/n1": "can only create token subresource of serviceaccount",
    f"get {ATTACHMENTS} n1": None,
    f"get {ATTACHMENTS} n2": UNRELATED,
    f"get {ATTACHMENTS}": "No Object name found",
    f"get {ATTACHMENTS}/status n1": "cannot get subresource",
    f"delete {ATTACHMENTS} n1": "can only get individual resources of this type",
    f"create {LEASES} kube-node-lease/": None,
    f"update {LEASES} kube-node-lease/n1": None,
    f"get {LEASES} kube-node-lease/n2": "can only access node lease with the same name as the requesting node",
    f"get {LEASES} a/n1": 'can only access leases in the "kube-node-lease" system namespace',
    f"watch {LEASES} kube-node-lease/n1": "can only get, create, update, patch, or delete a node lease",
    f"create {CSI_NODES}": None,
    f"delete {CSI_NODES} n1": None,
    f"get {CSI_NODES} n2": "can only access CSINode with the same name as the requesting node",
    f"get {CSI_NODES}/other n1": "cannot authorize CSINode subresources",
    f"watch {CSI_NODES} n1": "can only get, create, update, patch, or delete a CSINode",
    f"create {SLICES}": None,
    f"update {SLICES} n1": None,
    f"update {SLICES} n2": UNRELATED,
    f"update {SLICES}/status n1": "cannot authorize ResourceSlice subresources",
    f"deletecollection {SLICES}?spec.nodeName=n1": None,
    f"deletecollection {SLICES}?spec.driver=n1": SLICE_SELECTOR,
    f"approve {SLICES}?spec.nodeName=n1": SLICE_SELECTOR,
    f"create {CERTIFICATES} a/": None,
    f"get {CERTIFICATES} a/n1": None,
    f"get {CERTIFICATES} a/n2": UNRELATED,
    f"get {CERTIFICATES}/status a/n1": "nodes may not access the status subresource of PodCertificateRequests",
    f"delete {CERTIFICATES} a/n1": "nodes may not delete podcertificaterequests",
    f"list {CERTIFICATES}?spec.nodeName=n1": None,
    f"list {CERTIFICATES}?spec.nodeName=n2": "can only list/watch podcertificaterequests with nodeName field selector",
    "patch nodes/status n1": None,
    "get nodes/status n1": "",
    "get nodes/proxy n1": "",
    "delete nodes n1": "",
    "list nodes": "node 'n1' cannot read all nodes, only its own Node object",
    "get nodes n2": "node 'n1' cannot read 'n2', only its own Node object",
    "watch pods a/n1": None,
    "list pods a/": "can only list/watch pods with spec.nodeName field selector",
    "create pods/exec a/n1": "",
}


@pytest.mark.parametrize("text", DECISIONS)
def test_a_node_may_use_only_its_own_objects(text):
    relations = NodeRelations()
    for node in ("n1", "n2"):  # Each object has the name of its node.
        volumes = [{"secret": {"secretName": node}}, {"persistentVolumeClaim": {"claimName": node}}]
        spec = {"nodeName": node, "serviceAccountName": node, "volumes": volumes}
        for prefix in (PODS, *OF_NODES):
            put_object(relations, f"{prefix}a/{node}" if "/pod" in prefix else prefix + node, spec=spec)
    assert authorize_node_request(relations, "n1", parse_request(text)) == DECISIONS[text]
