"""On simulated nodes, a ReadWriteOnce volume stays on the node of its first pod."""

import pytest

from orchestrator import Cluster


def build_claim(mode):
    spec = {"accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}


def build_pod(name):
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "100m"}}}
    spec = {"containers": [container], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.parametrize(("mode", "node_count"), [("ReadWriteOnce", 1), ("ReadWriteMany", 3)])
async def test_pods_that_start_together_share_a_node_only_for_a_single_node_claim(mode, node_count):
    async with Cluster(nodes=3, cpu="1") as cluster:
        await cluster.apply([*map(build_pod, "abc"), build_claim(mode)])
        pods = [await cluster.wait(f"pod/{name}") for name in "abc"]
        assert len({pod.spec.nodeName for pod in pods}) == node_count


async def test_the_claim_is_bound_without_a_pod_and_later_pods_wait_for_the_first_node():
    async with Cluster(nodes=3, cpu="1") as cluster:
        await cluster.apply(build_claim("ReadWriteOnce"))
        await cluster.wait("pvc/data", "phase=Bound")
        await cluster.apply(build_pod("first"))
        node = (await cluster.wait("pod/first")).spec.nodeName
        await cluster.delete("pod/first")
        await cluster.wait("pod/first", "deleted")
        await cluster.patch(f"node/{node}", {"spec": {"unschedulable": True}})
        await cluster.apply(build_pod("second"))
        await cluster.wait("pod/second", "PodScheduled=False")
        await cluster.patch(f"node/{node}", {"spec": {"unschedulable": False}})
        assert (await cluster.wait("pod/second")).spec.nodeName == node


async def test_a_volume_from_before_the_rule_stays_usable_on_all_nodes():
    async with Cluster(nodes=3, cpu="1") as cluster:
        await cluster.apply(build_claim("ReadWriteOnce"))
        volume = (await cluster.wait("pvc/data", "phase=Bound")).spec.volumeName
        await cluster.patch(f"pv/{volume}", {"metadata": {"annotations": {"podium.io/follows-first-pod": None}}})
        await cluster.apply([*map(build_pod, "abc")])
        assert len({(await cluster.wait(f"pod/{name}")).spec.nodeName for name in "abc"}) == 3
