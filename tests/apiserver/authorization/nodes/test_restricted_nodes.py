"""What a kubelet that connects over HTTPS may read and write."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from orchestrator.client.protocol import Options, PatchType, Verb
from tests.apiserver.authorization.callers import as_kubelet
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, request, start_api_server

MIRROR = "kubernetes.io/config.mirror"


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    """Two nodes. The pod ``web`` on ``n1`` needs the Secret ``used``, the ConfigMap ``used`` and the claim ``disk``."""
    async with start_api_server() as api:
        for name in ("n1", "n2"):
            assert (await api.create("nodes", {"metadata": {"name": name}})).code == 201
        for name in ("used", "other", "stored"):
            await api.create("secrets", {"metadata": {"name": name}})
            await api.create("configmaps", config_map(name))
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        await api.create("persistentvolumeclaims", {"metadata": {"name": "disk"}, "spec": claim})
        volume = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1Gi"},
            "claimRef": {"namespace": "default", "name": "disk"},
            "csi": {
                "driver": "d.example.com",
                "volumeHandle": "v",
                "nodeStageSecretRef": {"namespace": "default", "name": "stored"},
            },
        }
        assert (await api.create("persistentvolumes", {"metadata": {"name": "pv"}, "spec": volume})).code == 201
        assert (await api.create("pods", pod("web", nodeName="n1", **spec_with_references()))).code == 201
        assert (await api.create("pods", pod("idle", nodeName="n2"))).code == 201
        yield api


def spec_with_references() -> dict[str, Any]:
    container = {"name": "c", "image": "nginx", "envFrom": [{"configMapRef": {"name": "used"}}]}
    return {
        "containers": [container],
        "volumes": [
            {"name": "s", "secret": {"secretName": "used"}},
            {"name": "d", "persistentVolumeClaim": {"claimName": "disk"}},
        ],
    }


@pytest.mark.parametrize(
    ("resource", "name", "code"),
    [
        ("secrets", "used", 200),
        ("secrets", "stored", 200),
        ("secrets", "other", 403),
        ("configmaps", "used", 200),
        ("configmaps", "other", 403),
        ("persistentvolumeclaims", "disk", 200),
        ("persistentvolumes", "pv", 200),
        ("serviceaccounts", "default", 200),
        ("nodes", "n1", 200),
        ("nodes", "n2", 403),
        ("pods", "web", 200),
        ("pods", "idle", 403),
    ],
)
async def test_a_node_reads_only_what_its_pods_need(api: ApiServerHarness, resource: str, name: str, code: int) -> None:
    response = await as_kubelet(api, "n1").ask(request(Verb.GET, resource, name))
    assert response.code == code, body_of(response)


async def test_a_node_needs_a_role_to_get_the_namespaces_of_its_pods(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    responses = [await node.ask(request(Verb.GET, "namespaces", name)) for name in ("default", "kube-system")]
    assert [response.code for response in responses] == [403, 403]


async def test_a_refusal_says_why(api: ApiServerHarness) -> None:
    refused = await as_kubelet(api, "n1").get("secrets", "other")
    assert refused["message"] == (
        'secrets "other" is forbidden: User "system:node:n1" cannot get resource "secrets" in API group "" '
        "in the namespace \"default\": no relationship found between node 'n1' and this object"
    )


async def test_what_a_pod_needs_is_lost_with_the_pod(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    assert (await node.get("secrets", "used"))["kind"] == "Secret"
    await api.delete("pods", "web", grace_period_seconds=0)
    assert (await node.ask(request(Verb.GET, "secrets", "used"))).code == 403


async def test_what_a_new_pod_needs_is_readable_at_once(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    assert (await node.ask(request(Verb.GET, "secrets", "other"))).code == 403
    volumes = [{"name": "s", "secret": {"secretName": "other"}}]
    await api.create("pods", pod("late", nodeName="n1", volumes=volumes))
    assert (await node.ask(request(Verb.GET, "secrets", "other"))).code == 200


async def test_lists_need_a_selector(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    assert (await node.list("pods", field_selector="spec.nodeName=n1")).code == 200
    assert (await node.list("pods", field_selector="spec.nodeName=n2")).code == 403
    assert (await node.list("pods")).code == 403
    assert (await node.list("secrets", field_selector="metadata.name=used")).code == 200
    assert (await node.list("secrets", field_selector="metadata.name=other")).code == 403
    assert (await node.list("secrets")).code == 403
    assert (await node.list("services")).code == 200


@pytest.mark.parametrize(
    ("labels", "code"),
    [
        ({"team": "a"}, 200),
        ({"node.kubernetes.io/disk": "ssd"}, 200),
        ({"topology.kubernetes.io/zone": "z"}, 200),
        ({"node-role.kubernetes.io/control-plane": ""}, 403),
        ({"node-restriction.kubernetes.io/secure": "yes"}, 403),
        ({"example.k8s.io/x": "yes"}, 403),
    ],
)
async def test_a_node_sets_few_labels_of_kubernetes(api: ApiServerHarness, labels: dict[str, str], code: int) -> None:
    response = await as_kubelet(api, "n1").patch("nodes", "n1", {"metadata": {"labels": labels}})
    assert response.code == code, body_of(response)


async def test_a_node_cannot_draw_the_routes_of_a_member_to_itself(api: ApiServerHarness) -> None:
    change = {"metadata": {"annotations": {"podium.dev/machine-address": "10.0.0.9"}}}
    response = await as_kubelet(api, "n1").patch("nodes", "n1", change)
    assert "is not allowed to modify podium.dev/machine-address" in body_of(response)["message"]


async def test_a_node_changes_neither_its_taints_nor_another_node(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    taints = {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}
    assert "is not allowed to modify taints" in body_of(await node.patch("nodes", "n1", taints))["message"]
    other = body_of(await node.patch("nodes", "n2", {"metadata": {"labels": {"a": "b"}}}))
    assert other["message"] == 'nodes "n2" is forbidden: node "n1" is not allowed to modify node "n2"'


async def test_a_node_writes_the_status_of_its_own_pods_only(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    running = {"status": {"phase": "Running"}}
    strategic = PatchType.STRATEGIC
    assert (await node.patch("pods", "web", running, strategic, subresource="status")).code == 200
    assert (await node.patch("pods", "idle", running, strategic, subresource="status")).code == 403
    labels = {"metadata": {"labels": {"a": "b"}}}
    assert (await node.patch("pods", "web", labels, subresource="status")).code == 403
    assert (await node.delete("pods", "idle")).code == 403
    assert (await node.patch("pods", "web", labels)).code == 403
    assert (await node.delete("pods", "web", grace_period_seconds=0)).code == 200


async def test_a_node_evicts_its_own_pods_only(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    for name, code in (("idle", 403), ("web", 201)):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        assert (await node.ask(request(Verb.CREATE, "pods", name, body=eviction, subresource="eviction"))).code == code


async def test_a_node_writes_its_own_lease_only(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    for name, namespace, code in (
        ("n1", "kube-node-lease", 201),
        ("n2", "kube-node-lease", 403),
        ("n1", "default", 403),
    ):
        lease = {"metadata": {"name": name}, "spec": {}}
        assert (await node.create("leases", lease, namespace=namespace)).code == code


async def test_a_node_creates_mirror_pods_that_need_nothing(api: ApiServerHarness) -> None:
    node = as_kubelet(api, "n1")
    uid = (await api.get("nodes", "n1"))["metadata"]["uid"]
    owner = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": uid, "controller": True}

    async def check_create(message: str, *, owners: list[Any] | None = None, **spec: Any) -> None:
        mirror_pod = pod("static", **{"nodeName": "n1", **spec})
        mirror_pod["metadata"] |= {
            "annotations": {MIRROR: "x"},
            "ownerReferences": [owner] if owners is None else owners,
        }
        response = await node.create("pods", mirror_pod)
        assert message in body_of(response).get("message", "created"), body_of(response)

    await check_create("with spec.nodeName set to itself", nodeName="n2")
    await check_create("with an owner reference set to itself", owners=[])
    await check_create("UID mismatch", owners=[owner | {"uid": "0"}])
    await check_create("a mirror pod may not reference secrets", volumes=[{"name": "s", "secret": {"secretName": "a"}}])
    token = {"serviceAccountToken": {"path": "token"}}
    projected = [{"name": "s", "projected": {"sources": [token]}}]
    await check_create("a mirror pod may not use ServiceAccountToken volume projections", volumes=projected)
    await check_create(
        "can not create pods that reference configmaps", volumes=[{"name": "s", "configMap": {"name": "a"}}]
    )
    await check_create("created")
    assert "only create mirror pods" in body_of(await node.create("pods", pod("own", nodeName="n1")))["message"]


async def test_podiums_own_nodes_are_trusted(api: ApiServerHarness) -> None:
    node = api.as_("system:node:n1", "system:nodes")
    assert (await node.ask(request(Verb.GET, "secrets", "other"))).code == 200
    assert (await node.list("pods")).code == 200


async def test_a_review_says_what_a_node_may(api: ApiServerHarness) -> None:
    for name, allowed in (("used", True), ("other", False)):
        attributes = {"namespace": "default", "verb": "get", "resource": "secrets", "name": name}
        spec = {"user": "system:node:n1", "groups": ["system:nodes"], "resourceAttributes": attributes}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
        review_request = request(Verb.CREATE, "subjectaccessreviews", body=review, namespace="")
        response = await api.ask(review_request)
        assert body_of(response)["status"]["allowed"] is allowed


async def test_a_role_for_one_name_permits_to_watch_that_name(api: ApiServerHarness) -> None:
    rule = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"], "resourceNames": ["used"]}
    await api.create("roles", {"metadata": {"name": "one"}, "rules": [rule]})
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "one"}
    subjects = [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "jane"}]
    await api.create("rolebindings", {"metadata": {"name": "one"}, "roleRef": reference, "subjects": subjects})
    jane = api.as_("jane")
    options = Options(field_selector="metadata.name=used")
    assert (await jane.ask(request(Verb.LIST, "secrets", options=options))).code == 200
    assert (await jane.list("secrets")).code == 403
