"""The messages of failed waits."""

import re

import pytest

from orchestrator import Cluster, Unmet
from orchestrator.apimachinery.encoded import Object
from tests.embedding.manifests import WEB, define_kind_with_object


async def get_wait_failure(cluster: Cluster, reference: str = "deployment/web", goal: str = "Available") -> str:
    with pytest.raises(Unmet) as unmet:
        await cluster.wait(reference, goal, timeout=10.0)
    return re.sub(r"-[a-z0-9]{8,10}\b|-[a-z0-9]{5}\b", "-#", re.sub(r"revision \d+", "revision N", str(unmet.value)))


async def test_a_pod_that_fits_on_no_node_is_explained_with_amounts_and_causes() -> None:
    async with Cluster(nodes=3, cpu="600m", seed=1) as cluster:
        cluster.replay = "pytest test_web.py::test_it --seed 7"
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")
        await cluster.kill("node-1")
        await cluster.advance(minutes=6)
        text = await get_wait_failure(cluster)
    assert re.sub("(of node/node-1\\)).*", r"\1", text) == (
        "waited for deployment/web Available: 2 of 3 pods ready\n"
        "  pod/web-#-#  Pending  fits no node: on node-2, node-3, it asks for 500m cpu (resources.requests), and the "
        "node with the most room, node-2, has 100m left beside pod/web-#-#; on node-1, it does not tolerate the taints "
        "of the nodes: node.kubernetes.io/out-of-service=nodeshutdown:NoExecute (spec.taints of node/node-1)\n"
        "  because: deployment/web (you, revision N) -> replicaset/web-# (revision N) -> pod/web-#-# (revision N)\n"
        "  after: node/node-1 (you, revision N) -> pod/web-#-# (revision N)\n"
        "replay: pytest test_web.py::test_it --seed 7"
    )


async def test_an_image_that_cannot_be_pulled_is_named() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.fail_pull("nginx:*", "manifest unknown")
        await cluster.apply(WEB.replace("replicas: 3", "replicas: 1"))
        text = await get_wait_failure(cluster)
    assert "0 of 1 pods ready" in text
    assert "of container main cannot be pulled" in text
    assert 'failed to pull image "nginx:1": manifest unknown' in text


async def test_a_quota_that_forbids_the_pods_is_reported() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        quota = {
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": {"name": "none"},
            "spec": {"hard": {"pods": "0"}},
        }
        await cluster.apply(quota)
        await cluster.wait("resourcequota/none", lambda stored: "hard" in stored.get("status", {}))
        await cluster.apply(WEB)
        text = await get_wait_failure(cluster)
    assert text.startswith("waited for deployment/web Available: 0 of 3 pods ready; ")
    assert "exceeded quota: none" in text


async def test_other_kinds_are_explained_by_their_condition() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.power_off("node-1")
        await cluster.advance(minutes=2)
        text = await get_wait_failure(cluster, "node/node-1", "Ready")
    assert text.splitlines()[0] == (
        "waited for node/node-1 Ready: Ready is Unknown (NodeStatusUnknown: Kubelet stopped posting node status.)"
    )


@pytest.mark.parametrize(
    ("spec", "cause"),
    [
        ({"schedulingGates": [{"name": "example.com/queue"}]}, "example.com/queue"),
        ({"schedulerName": "volcano"}, "volcano"),
        ({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}, "data"),
        ({"nodeSelector": {"disk": "ssd"}}, "disk=ssd"),
        ({}, "cpu"),
    ],
)
async def test_a_failed_wait_gives_the_reason_of_why(spec: Object, cause: str) -> None:
    container = {"name": "main", "image": "app", "resources": {"requests": {"cpu": "1000"}}}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {"containers": [container], **spec}}
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(pod)
        with pytest.raises(Unmet) as failure:
            await cluster.wait("pod/p", "Ready", timeout=10)
        reason = str(failure.value).splitlines()[1].removeprefix("  pod/p  Pending  ")
        assert cause in reason
        assert reason in await cluster.why("pod/p")


async def test_a_failed_wait_explains_an_object_without_pods() -> None:
    spec = {"storageClassName": "fast", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "c"}, "spec": spec}
        )
        assert re.search("why: .*fast", await get_wait_failure(cluster, "pvc/c", "phase=Bound"))


@pytest.mark.parametrize("selector", ["{name: a b}", "{count: 3}", "{namespaces: [a]}", "{pods: {a: [b]}}"])
async def test_a_failed_wait_explains_a_custom_object_whose_selector_has_no_labels(selector: str) -> None:
    manifest = define_kind_with_object("Trial", "trials")
    manifest = manifest.replace("{type: object}", "{type: object, x-kubernetes-preserve-unknown-fields: true}")
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(f"{manifest}spec: {{selector: {selector}}}\n")
        assert (await get_wait_failure(cluster, "trial/first")).startswith("waited for trial/first Available")
