"""Static pods and their mirror pods, with the real API server and simulated containers."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.client.kinds import EVENTS, NAMESPACES, NODES, PODS, Kind
from orchestrator.client.nodes.usage import PodStats
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding.diagnosis import find_reason
from orchestrator.kubelet.runtime.runtime import RunState
from tests.kubelet.static.manifests import WEB

pytestmark = pytest.mark.slow
NAME = "web-node-1"
MIRROR = "kubernetes.io/config.mirror"


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[ClusterRuntime]:
    (tmp_path / "web.yaml").write_text(WEB)
    behaviours = [{"image": "web:*", "stopSeconds": 10}, {"image": "once", "runSeconds": 5}]
    config = ClusterConfig(runtime="simulated", behaviours=behaviours, kubelet={"staticPodPath": str(tmp_path)})
    async with ClusterRuntime(config, seed=1) as cluster:
        await asyncio.sleep(3)
        yield cluster
    cluster.node_factory.simulation.world.close()


async def get_mirror_pod(cluster: ClusterRuntime, after: float = 0.0) -> dict[str, Any]:
    await asyncio.sleep(after)
    return await cluster.client.get(PODS, NAME, "default")


def running_containers(cluster: ClusterRuntime) -> list[tuple[str, str]]:
    """The id and the image of each container that runs."""
    pods = cluster.node_factory.simulation.runtimes["node-1"].pods_nowait()
    return [
        (container.id, container.image)
        for pod in pods
        for container in pod.containers
        if container.state is RunState.RUNNING
    ]


async def test_a_static_pod_has_a_mirror_that_its_node_owns(cluster: ClusterRuntime) -> None:
    pod, node = await get_mirror_pod(cluster), await cluster.client.get(NODES, "node-1")
    annotations, [owner] = pod["metadata"]["annotations"], pod["metadata"]["ownerReferences"]
    assert {name.rpartition(".")[2] for name in annotations} == {"hash", "mirror", "seen", "source"}
    assert annotations[MIRROR] == annotations["kubernetes.io/config.hash"]
    assert (owner["kind"], owner["uid"], owner["controller"]) == ("Node", node["metadata"]["uid"], True)
    assert {"type": "Ready", "status": "True"}.items() <= pod["status"]["conditions"][2].items()
    assert running_containers(cluster) == [(f"{annotations[MIRROR]}.app.0", "web:1")]
    assert await get_mirror_pod(cluster, after=60) == pod, "nothing is written at rest"


async def test_clients_find_it_by_the_uid_of_its_mirror(cluster: ClusterRuntime) -> None:
    uid = (await get_mirror_pod(cluster))["metadata"]["uid"]
    assert [pod.uid for pod in await cluster.system.ref("nodes/node-1").ask(PodStats(uid=uid))] == [uid]


@pytest.mark.parametrize("grace", [None, 0])
async def test_a_deleted_mirror_comes_back_and_the_pod_goes_on(cluster: ClusterRuntime, grace: int | None) -> None:
    before, containers = await get_mirror_pod(cluster), running_containers(cluster)
    await cluster.client.delete(PODS, NAME, "default", grace_seconds=grace)
    after = await get_mirror_pod(cluster, after=1)
    assert after["metadata"]["uid"] != before["metadata"]["uid"]
    assert after["status"]["phase"] == "Running"
    await asyncio.sleep(40)
    assert running_containers(cluster) == containers


async def test_a_changed_manifest_starts_once_the_old_pod_has_ended(cluster: ClusterRuntime, tmp_path: Path) -> None:
    before = running_containers(cluster)
    (tmp_path / "web.yaml").write_text(WEB.replace("web:1", "web:2"))
    await asyncio.sleep(9)
    assert running_containers(cluster) == before
    assert (await get_mirror_pod(cluster, after=4))["status"]["containerStatuses"][0]["image"] == "web:2"
    assert [image for _, image in running_containers(cluster)] == ["web:2"]


async def test_a_renamed_pod_waits_for_its_host_port(cluster: ClusterRuntime, tmp_path: Path) -> None:
    text = WEB.replace("name: app", "name: app, ports: [{containerPort: 80, hostPort: 80}]")
    for name in ("first", "second"):
        (tmp_path / "web.yaml").write_text(text.replace("name: web", f"name: {name}"))
        await asyncio.sleep(15)
    [pod] = (await cluster.client.list(PODS)).objects()
    assert (pod["metadata"]["name"], pod["status"]["phase"]) == ("second-node-1", "Running")


async def test_pod_and_mirror_go_with_the_file(cluster: ClusterRuntime, tmp_path: Path) -> None:
    (tmp_path / "web.yaml").unlink()
    await asyncio.sleep(14)
    assert cluster.node_factory.simulation.runtimes["node-1"].pods_nowait() == []
    assert (await cluster.client.list(PODS)).items == []


async def test_a_restarted_kubelet_keeps_pod_and_mirror(cluster: ClusterRuntime) -> None:
    before, containers = await get_mirror_pod(cluster), running_containers(cluster)
    assert cluster.system.kill("nodes/node-1")
    assert await get_mirror_pod(cluster, after=20) == before
    assert running_containers(cluster) == containers


async def test_a_probed_pod_stays_ready_when_its_kubelet_restarts(cluster: ClusterRuntime, tmp_path: Path) -> None:
    probe = "readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 20, successThreshold: 3}"
    (tmp_path / "web.yaml").write_text(WEB.replace("name: app,", f"name: app, {probe},"))
    before = await get_mirror_pod(cluster, after=90)
    assert before["status"]["containerStatuses"][0]["ready"]
    assert cluster.system.kill("nodes/node-1")
    assert await get_mirror_pod(cluster, after=90) == before


async def test_a_manifest_that_changed_while_no_kubelet_ran_replaces_its_pod(
    cluster: ClusterRuntime, tmp_path: Path
) -> None:
    (tmp_path / "web.yaml").write_text(WEB.replace("web:1", "web:2"))
    assert cluster.system.kill("nodes/node-1")
    assert (await get_mirror_pod(cluster, after=5))["spec"]["containers"][0]["image"] == "web:2"
    assert [image for _, image in running_containers(cluster)] == ["web:2"]


async def test_a_pod_that_has_ended_runs_again_only_after_a_reboot(cluster: ClusterRuntime, tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text(f"{WEB.replace('web:1', 'once')}  restartPolicy: Never")
    ended = await get_mirror_pod(cluster, after=20)
    assert ended["status"]["phase"] == "Succeeded"
    assert cluster.system.kill("nodes/node-1")
    assert await get_mirror_pod(cluster, after=3) == ended
    await cluster.node_factory.simulation.runtimes["node-1"].remove_pod(ended["metadata"]["annotations"][MIRROR])
    assert cluster.system.kill("nodes/node-1")
    assert (await get_mirror_pod(cluster, after=4))["status"]["phase"] == "Running"


async def test_a_pod_runs_while_its_mirror_is_refused(cluster: ClusterRuntime, tmp_path: Path) -> None:
    (tmp_path / "late.yaml").write_text(WEB.replace("name: web", "name: web\n  namespace: late"))
    (tmp_path / "broken.yaml").write_text("kind: Pod")
    await asyncio.sleep(5)
    assert len(running_containers(cluster)) == 2
    warnings = [event for event in (await cluster.client.list(EVENTS)).objects() if event["type"] == "Warning"]
    assert sorted(event["reason"] for event in warnings) == ["FailedMirrorPod", "InvalidStaticPod"]
    await cluster.client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "late"}})
    await asyncio.sleep(5)
    assert (await cluster.client.get(PODS, NAME, "late"))["status"]["phase"] == "Running"


async def test_why_names_the_manifests(cluster: ClusterRuntime, tmp_path: Path) -> None:
    async def explain(kind: Kind, name: str, namespace: str = "") -> str:
        reason = await find_reason(cluster.client, cluster.api, ADMIN_IDENTITY, kind, name, namespace)
        return "" if reason is None else reason.line

    assert await explain(NODES, "node-1") == ""
    (tmp_path / "web.yaml").unlink()
    (tmp_path / "broken.yaml").write_text("kind: Pod")
    await asyncio.sleep(30)
    assert "It was a static pod, and its node has no valid manifest" in await explain(PODS, NAME, "default")
    assert "broken.yaml: expected an object with apiVersion v1" in await explain(NODES, "node-1")
    (tmp_path / "broken.yaml").unlink()
    await asyncio.sleep(3)
    assert await explain(NODES, "node-1") == ""


async def test_a_node_without_manifests_deletes_a_mirror_and_does_not_run_it() -> None:
    async with ClusterRuntime(ClusterConfig(runtime="simulated"), seed=1) as cluster:
        spec = {"nodeName": "node-1", "containers": [{"name": "app", "image": "web:1"}]}
        metadata = {"name": NAME, "namespace": "default", "annotations": {MIRROR: "abc"}}
        await cluster.client.create(PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        await asyncio.sleep(3)
        assert (running_containers(cluster), (await cluster.client.list(PODS)).items) == ([], [])
