"""The strategy Recreate of StatefulSets."""

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import PODS, STATEFULSETS
from tests.controllers.manifests import build_container, build_workload

GATE_ON = "StatefulSetRecreateStrategy=true"
RECREATE = {"type": "Recreate"}
GATED = [{"name": "example.com/hold"}]


async def list_images(cluster):
    await cluster.advance(seconds=40)
    return {pod.metadata.name: pod.spec.containers[0].image for pod in await cluster.list("pods")}


async def read_progress(cluster):
    conditions = (await cluster.client.get(STATEFULSETS, "web", "default"))["status"].get("conditions", ())
    return [(condition["type"], condition["status"], condition["message"]) for condition in conditions]


async def update_template(cluster, image, gates=None):
    spec = {"containers": [build_container(image=image)], "schedulingGates": gates}
    await cluster.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": {"spec": spec}}})


@pytest.mark.parametrize(("policy", "first_pods"), [("OrderedReady", 1), ("Parallel", 3)])
async def test_no_new_pod_is_created_until_all_old_pods_are_gone(policy, first_pods):
    async with Cluster(clock="virtual", feature_gates=GATE_ON) as cluster:
        await cluster.apply(
            build_workload("StatefulSet", replicas=3, updateStrategy=RECREATE, podManagementPolicy=policy)
        )
        old_images = await list_images(cluster)
        assert (len(old_images), await read_progress(cluster)) == (3, [])

        await cluster.client.patch(PODS, "web-2", "default", {"metadata": {"finalizers": ["example.com/hold"]}})
        await update_template(cluster, "app:2", GATED)
        assert await list_images(cluster) == {"web-2": old_images["web-2"]}
        assert await read_progress(cluster) == [("Progressing", "True", "Deleting old revision pods")]

        await cluster.client.patch(PODS, "web-2", "default", {"metadata": {"finalizers": None}})
        assert list((await list_images(cluster)).values()) == ["app:2"] * first_pods
        assert await read_progress(cluster) == [("Progressing", "True", "Waiting for new-revision pods to be created")]

        await update_template(cluster, "app:3")  # Pods that never became ready do not hold up the next update.
        assert list((await list_images(cluster)).values()) == ["app:3"] * 3
        assert await read_progress(cluster) == [("Progressing", "False", "All pods recreated successfully")]


async def test_the_strategy_is_refused_without_its_gate():
    async with Cluster(clock="virtual", feature_gates="StatefulSetRecreateStrategy=false") as cluster:
        with pytest.raises(StatusError, match="must be 'RollingUpdate' or 'OnDelete'"):
            await cluster.apply(build_workload("StatefulSet", updateStrategy=RECREATE))
