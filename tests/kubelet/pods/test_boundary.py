"""An exception for one pod suspends only that pod, which keeps its containers and can still be deleted."""

import asyncio

import pytest

from orchestrator import Cluster
from orchestrator.api import ratcheting
from orchestrator.client.kinds import PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.runtimes.simulated import SimulatedNodeFactory
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet import kubelet, node_fit, pod_intake
from orchestrator.kubelet.eviction.evictor import Evictor
from orchestrator.kubelet.pods import boundary, state, worker
from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.probes.manager import ProbeManager
from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.static import manifests
from orchestrator.kubelet.static.mirrors import MirrorPodManager
from orchestrator.kubelet.status import writer
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.eviction.harness import MIB, node  # noqa: F401 - a fixture
from tests.kubelet.static.manifests import WEB
from tests.support.degradations import read_causes
from tests.support.planting import Plant, read_suspended

KUBELET = "nodes/node-1"


def is_bad(*arguments):
    """Whether an argument is the pod "bad", or its encoded spec, its spec or its container."""
    for argument in arguments:
        containers = getattr(argument, "containers", None)
        name = getattr(containers[0] if isinstance(containers, list) and containers else argument, "name", "")
        title = argument.title if isinstance(getattr(argument, "title", None), str) else ""
        if name == "bad" or title == "default/bad" or (isinstance(argument, bytes) and b"bad:" in argument):
            return True
    return False


STEPS = {
    "reading": (state, "decode_pod"),
    "admission": (pod_intake, "check_admission"),
    "fit check": (node_fit, "check_fit"),
    "plan": (worker, "plan_pod"),
    "volumes": (MinimalVolumeManager, "build_sandbox_config"),
    "start": (SimulatedRuntime, "create_container"),
    "hook": (HookRunner, "run"),
    "probe": (ProbeManager, "_run_probe"),
    "status": (writer, "build_pod_status"),
}


def build_pod(name, **container):
    action = {"exec": {"command": ["true"]}}
    container = {
        "name": name,
        "image": f"{name}:1",
        "readinessProbe": action,
        "lifecycle": {"postStart": action},
        **container,
    }
    spec = {"containers": [container], "nodeName": "node-1"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.fixture(params=[0.0, 0.01], ids=["inline", "tasks"])
async def cluster(request, monkeypatch):
    create_runtime = SimulatedNodeFactory._create_runtime

    def create_with_latency(self, clock):
        self.latency_seconds = request.param
        return create_runtime(self, clock)

    monkeypatch.setattr(SimulatedNodeFactory, "_create_runtime", create_with_latency)
    async with Cluster(nodes=1, clock="virtual") as cluster:
        yield cluster


def list_running(cluster, name):
    pods = get_runtime(cluster).node_factory.simulation.runtimes["node-1"].pods_nowait()
    containers = (container for pod in pods if pod.name == name for container in pod.containers)
    return [container.id for container in containers if container.state is RunState.RUNNING]


async def assert_only_bad_is_suspended(cluster, crashes=0):
    await cluster.apply(build_pod("good"))
    await cluster.advance(seconds=40)
    assert await cluster.why("pod/good") == ""
    assert read_suspended(cluster.system).startswith(
        "Pod default/bad in the kubelet of node-1: internal error: PlantedError"
    )
    assert "more" not in read_suspended(cluster.system)
    assert "the kubelet of node-1 has suspended its work on pod/bad: internal error: PlantedError" in await cluster.why(
        "pod/bad"
    )
    assert cluster.system.crashes == crashes


@pytest.mark.parametrize("step", STEPS)
async def test_a_new_pod_is_retried_with_back_off_until_it_runs(cluster, monkeypatch, contained_exceptions, step):
    plant = Plant(monkeypatch, *STEPS[step], is_bad)
    await cluster.apply(build_pod("bad"))
    await assert_only_bad_is_suspended(cluster)
    assert 6 <= plant.count <= 25
    plant.is_active = False
    await cluster.advance(seconds=40)
    assert (await cluster.why("pod/bad"), read_suspended(cluster.system)) == ("", "")
    assert len(list_running(cluster, "bad")) == 1


@pytest.mark.parametrize("step", STEPS)
async def test_a_suspended_new_pod_can_be_deleted(cluster, monkeypatch, contained_exceptions, step):
    Plant(monkeypatch, *STEPS[step], is_bad)
    await cluster.apply(build_pod("bad"))
    await cluster.advance(seconds=200)
    await cluster.delete("pod/bad")
    await cluster.advance(seconds=5)
    assert (await cluster.find("pod/bad"), list_running(cluster, "bad"), read_suspended(cluster.system)) == (
        None,
        [],
        "",
    )


@pytest.mark.parametrize("step", ["reading", "admission", "plan", "probe", "status"])
@pytest.mark.parametrize("outcome", ["repaired", "deleted"])
async def test_a_running_pod_keeps_its_container_across_a_restart(
    cluster, monkeypatch, contained_exceptions, step, outcome
):
    await cluster.apply(build_pod("bad"))
    await cluster.advance(seconds=20)
    [container] = list_running(cluster, "bad")
    plant = Plant(monkeypatch, *STEPS[step], is_bad)
    await cluster.faults.kill(KUBELET)
    await assert_only_bad_is_suspended(cluster, crashes=1)
    assert list_running(cluster, "bad") == [container]
    if outcome == "deleted":
        await cluster.delete("pod/bad")
    else:
        plant.is_active = False
    await cluster.advance(seconds=40)
    assert list_running(cluster, "bad") == ([] if outcome == "deleted" else [container])
    assert (await cluster.find("pod/bad") is None, read_suspended(cluster.system)) == (outcome == "deleted", "")


async def test_an_update_that_cannot_be_read_is_applied_by_a_retry(cluster, monkeypatch, contained_exceptions):
    await cluster.apply(build_pod("bad"))
    await cluster.advance(seconds=20)
    [container] = list_running(cluster, "bad")
    plant = Plant(monkeypatch, state, "decode_pod", lambda metadata, status, rest: b"bad:2" in rest)
    await cluster.apply(build_pod("bad", image="bad:2"))
    await assert_only_bad_is_suspended(cluster)
    assert list_running(cluster, "bad") == [container]
    plant.is_active = False
    await cluster.advance(seconds=60)
    assert "bad:2" in (await cluster.get("pod/bad")).status.containerStatuses[0].image
    assert read_suspended(cluster.system) == ""


async def test_a_deleted_pod_of_a_job_gets_a_final_phase(cluster, monkeypatch, contained_exceptions):
    Plant(monkeypatch, *STEPS["plan"], is_bad)
    pod = build_pod("bad")
    pod["metadata"]["finalizers"] = ["example.com/count"]
    await cluster.apply(pod)
    await cluster.advance(seconds=5)
    await cluster.client.delete(PODS, "bad", "default")
    await cluster.advance(seconds=5)
    assert (await cluster.get("pod/bad")).status.phase == "Failed"


async def test_a_pod_whose_requests_raise_does_not_hold_up_its_new_neighbor(cluster, monkeypatch, contained_exceptions):
    resources = {"requests": {"cpu": "100m"}}
    await cluster.apply(build_pod("bad", resources=resources))
    await cluster.advance(seconds=5)
    for module in (node_fit, boundary):
        Plant(monkeypatch, module, "pod_requests", is_bad)
    await cluster.apply(build_pod("other", resources=resources))
    await assert_only_bad_is_suspended(cluster)
    assert list_running(cluster, "other")


@pytest.mark.parametrize(
    ("owner", "function", "signal", "evicted"),
    [
        (boundary, "pod_requests", "memory", "good"),
        (Evictor, "_measure_disk_usage", "disk", "good"),
        (Evictor, "_clean_up_pod", "disk", "bad"),
        (MinimalVolumeManager, "check_volume_limits", "memory", "bad"),
    ],
)
async def test_eviction_goes_on(node, monkeypatch, contained_exceptions, owner, function, signal, evicted):  # noqa: F811
    await node.run(bad=(900, {"containers": [{"name": "bad", "image": "bad:1"}]}), good=(10, {}))
    Plant(monkeypatch, owner, function, is_bad)
    await asyncio.sleep(kubelet.REFRESH_SECONDS)
    setattr(node.runtime, signal, MIB)
    await asyncio.sleep(kubelet.REFRESH_SECONDS)
    assert ([*await node.evicted()], node.system.crashes) == ([evicted], 0)
    assert contained_exceptions[0].startswith("Pod default/bad")


async def test_an_orphan_that_cannot_be_removed_does_not_keep_the_others(cluster, monkeypatch, contained_exceptions):
    [bad], _ = await cluster.apply(build_pod("bad")), await cluster.apply(build_pod("good"))
    await cluster.advance(seconds=5)
    plant = Plant(monkeypatch, SimulatedRuntime, "remove_pod", lambda runtime, uid: uid == bad.metadata.uid)
    await cluster.faults.partition("node-1")
    for name in ("bad", "good"):
        await cluster.client.delete(PODS, name, "default", grace_seconds=0)
    await cluster.faults.kill(KUBELET)
    await cluster.faults.heal()
    await cluster.advance(seconds=60)
    assert "PlantedError" in read_causes(cluster.system)["container-removal"]
    assert list_running(cluster, "good") == []
    plant.is_active = False
    await cluster.advance(seconds=20)
    assert list_running(cluster, "bad") == []


@pytest.mark.parametrize(
    ("owner", "function", "work"),
    [
        (manifests, "_bind_to_node", "static-pods"),
        (pod_intake, "check_admission", "suspended-objects"),
        (MirrorPodManager, "_create_mirror", "suspended-objects"),
    ],
)
async def test_a_static_pod_fails_alone(tmp_path, monkeypatch, contained_exceptions, owner, function, work):
    def is_bad_manifest(*arguments):
        return any(
            "bad" in str(getattr(argument, "name", argument))
            for argument in arguments[:2]
            if not isinstance(argument, dict) or "kind" in argument
        )

    Plant(monkeypatch, owner, function, is_bad_manifest)
    for name in ("bad", "good"):
        (tmp_path / f"{name}.yaml").write_text(WEB.replace("name: web", f"name: {name}"))
    async with ClusterRuntime(ClusterConfig(runtime="simulated", kubelet={"staticPodPath": str(tmp_path)})) as cluster:
        await asyncio.sleep(10)
        [pod] = (await cluster.client.list(PODS, "default")).objects()
        assert (pod["metadata"]["name"], pod["status"]["phase"]) == ("good-node-1", "Running")
        assert "PlantedError" in read_causes(cluster.system)[work]
        (tmp_path / "bad.yaml").unlink()
        await asyncio.sleep(30)
        assert (read_causes(cluster.system), cluster.system.crashes) == ({}, 0)
    cluster.node_factory.simulation.world.close()


@pytest.mark.parametrize("optional", [False, True])
@pytest.mark.parametrize("source", ["secretKeyRef", "configMapKeyRef"])
async def test_a_reference_without_a_name_fails_as_in_kubernetes(cluster, monkeypatch, source, optional):
    monkeypatch.setattr(ratcheting, "_IS_ENFORCED", ratcheting.ContextVar("as in an earlier release", default=False))
    await cluster.apply(
        build_pod("bad", env=[{"name": "A", "valueFrom": {source: {"key": "a", "optional": optional}}}])
    )
    await cluster.advance(seconds=5)
    waiting = (await cluster.get("pod/bad")).status.containerStatuses[0].state.waiting
    assert (waiting.reason, waiting.message) == ("CreateContainerConfigError", 'object "default"/"" not registered')
    assert ("not registered" if optional else "has no name") in await cluster.why("pod/bad")
