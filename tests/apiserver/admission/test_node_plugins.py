"""The plugins that read a pod's node: PodTopologyLabels and NodeDeclaredFeatureValidator."""

from contextlib import asynccontextmanager

import pytest

from orchestrator.api.features.declared import DECLARED_FEATURES, INIT_CONTAINER_RESIZE, POD_LEVEL_RESIZE
from orchestrator.client.protocol import Identity, Options, PatchType, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, pod, request

ZONE, REGION = "topology.kubernetes.io/zone", "topology.kubernetes.io/region"
with_both_stores = pytest.mark.parametrize("local", [True, False], ids=["local store", "remote store"])


@asynccontextmanager
async def start_server(local=False):
    async with ApiServerHarness.start(local=local) as api:
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        yield api


async def create_node(api, name, labels=None, features=()):
    status = {"allocatable": {"cpu": "4", "memory": "8Gi"}, "declaredFeatures": list(features)}
    response = await api.create("nodes", {"metadata": {"name": name, "labels": labels or {}}, "status": status})
    assert response.code == 201


def build_binding(name, node):
    target = {"apiVersion": "v1", "kind": "Node", "name": node}
    body = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": name}, "target": target}
    return request(Verb.CREATE, "pods", name, body=body, subresource="binding")


def read_labels(response):
    assert response.code < 300, body_of(response)
    return body_of(response)["metadata"].get("labels")


@with_both_stores
async def test_a_pod_with_a_node_name_gets_only_the_topology_labels(local):
    async with start_server(local=local) as api:
        await create_node(api, "n", {ZONE: "a", REGION: "r", "other": "x"})
        body = pod("p", nodeName="n")
        body["metadata"]["labels"] = {ZONE: "wrong", "app": "web"}
        assert read_labels(await api.create("pods", body)) == {ZONE: "a", REGION: "r", "app": "web"}
        assert read_labels(await api.create("pods", pod("lost", nodeName="missing"))) is None
        applied = pod("applied", nodeName="n") | {"apiVersion": "v1", "kind": "Pod"}
        response = await api.patch("pods", "applied", applied, PatchType.APPLY, options=Options(field_manager="test"))
        assert read_labels(response) == {ZONE: "a", REGION: "r"}
        assert read_labels(await api.patch("pods", "applied", {"metadata": {"labels": {ZONE: None}}})) == {REGION: "r"}


@with_both_stores
async def test_equal_pods_get_the_current_labels_of_their_node(local):
    async with start_server(local=local) as api:
        await create_node(api, "n")
        for _ in range(3):
            assert read_labels(await api.create("pods", pod(nodeName="n"))) is None
        await api.patch("nodes", "n", {"metadata": {"labels": {ZONE: "a"}}})
        assert read_labels(await api.create("pods", pod(nodeName="n"))) == {ZONE: "a"}


@with_both_stores
async def test_bindings_of_another_scheduler_add_the_labels_of_each_node(local):
    async with start_server(local=local) as api:
        await create_node(api, "plain")
        await create_node(api, "zoned", {ZONE: "a"})
        own_scheduler = api.as_("system:kube-scheduler")
        other_scheduler = ApiServerHarness(api.system, api.api, Identity("system:kube-scheduler", remote=True))
        bindings = [(own_scheduler, "plain")] * 3 + [(other_scheduler, "zoned")] + [(api, "plain")] * 3
        bindings += [(api, "zoned")]
        for number in range(len(bindings)):
            await api.create("pods", pod(f"p{number}"))
        for number, (scheduler, node) in enumerate(bindings):
            assert (await scheduler.ask(build_binding(f"p{number}", node))).code == 201
            labels = (await api.get("pods", f"p{number}"))["metadata"].get("labels")
            assert labels == ({ZONE: "a"} if node == "zoned" else None)


def request_cpu(amount, name=None):
    resources = {"resources": {"requests": {"cpu": amount}}}
    return resources | ({"name": name, "image": "nginx"} if name else {})


@pytest.mark.parametrize(
    ("spec", "change", "feature"),
    [
        (request_cpu("1"), request_cpu("2"), POD_LEVEL_RESIZE),
        (
            {"initContainers": [request_cpu("1", "i")]},
            {"initContainers": [request_cpu("2", "i")]},
            INIT_CONTAINER_RESIZE,
        ),
        ({"containers": [request_cpu("1", "c")]}, {"containers": [request_cpu("2", "c")]}, None),
    ],
)
async def test_a_resize_needs_the_features_of_the_node(spec, change, feature):
    async with start_server() as api:
        responses = {}
        for node, features in (("old", ()), ("new", DECLARED_FEATURES)):
            await create_node(api, node, features=features)
            await api.create("pods", pod(node, nodeName=node, **spec))
            responses[node] = await api.patch("pods", node, {"spec": change}, PatchType.STRATEGIC, subresource="resize")
        assert (responses["new"].code, responses["old"].code) == (200, 403 if feature else 200)
        if feature:
            reason = f'pod update requires features {feature} which are not available on node "old"'
            assert body_of(responses["old"])["message"] == f'pods "old" is forbidden: {reason}'
