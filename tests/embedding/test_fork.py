"""``cluster.fork()``: a copy on which things can be tried."""

import inspect
from dataclasses import replace

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.errors import StatusError
from tests.diagnostics import further
from tests.diagnostics.parts import join_manifests, object_
from tests.diagnostics.situations import job, pod, workload
from tests.embedding.arguments import ARGUMENTS

pytestmark = pytest.mark.slow
WEB = workload(more="replicas: 3")


async def get_pod_nodes(cluster: Cluster) -> dict[str, str]:
    return {pod.metadata.name: pod.spec.nodeName for pod in await cluster.list("pods")}


async def test_a_copy_has_each_pod_on_its_node_and_loses_one_alone(cluster: Cluster) -> None:
    await cluster.apply(WEB)
    await cluster.wait("deployment/web", "Available")
    before = await get_pod_nodes(cluster)
    async with cluster.fork() as copy:
        assert (await get_pod_nodes(copy), copy.skipped) == (before, [])
        assert await copy.changes() == []
        await copy.faults.power_off("node-1")
        (line,) = await copy.changes()
        assert line.startswith("deployment default/web: 3 ready; left node-1 (1); now on node-")
        assert 300 < copy.age() < 400
    assert await get_pod_nodes(cluster) == before


async def test_a_copy_is_of_an_earlier_revision_and_its_containers_behave_the_same(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(pull_error="manifest unknown"), image="gone:*"))
    await cluster.apply(WEB)
    revision = (await cluster.wait("deployment/web", "Available")).metadata.resourceVersion
    await cluster.delete("deployment/web")
    async with cluster.fork(at=revision) as copy:
        await copy.apply(workload(more="replicas: 3", image="gone:1"))
        await copy.settle()
        assert "older pods still serve" in await copy.why("deployment/web")
    with pytest.raises(StatusError, match=r"Too large resource version: 1000000000, current: [1-9]"):
        async with cluster.fork(at=10**9):
            pass


async def test_pods_of_a_killed_node_do_not_count_as_ready(cluster: Cluster) -> None:
    await cluster.apply(WEB)
    await cluster.wait("deployment/web", "Available")
    async with cluster.fork() as copy:
        await copy.faults.kill("node-1")
        (line,) = await copy.changes()
    assert line.startswith("deployment default/web: 3 ready; left node-1 (1)")
    assert line.endswith("1 replaced")


async def test_pods_that_take_time_to_become_ready_are_no_change(cluster: Cluster) -> None:
    scratch = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
    await cluster.apply(
        pod("own", spec=f"volumes: [{{name: v, ephemeral: {{volumeClaimTemplate: {{spec: {scratch}}}}}}}]")
    )
    probe = "readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 90}"
    await cluster.apply(workload("DaemonSet", container=probe))
    await cluster.advance(minutes=3)
    async with cluster.fork() as copy:
        assert {name: workload_pods.total for name, workload_pods in copy.before.items()} == {
            "daemonset default/web": 3,
            "pod default/own": 1,
        }
        await copy.advance(minutes=3)
        assert await copy.changes() == []


TEMPLATE = "spec: {spec: {devices: {requests: [{name: one, exactly: {deviceClassName: gpu}}]}}}"
EXTENDED = "resources: {limits: {deviceclass.resource.kubernetes.io/gpu: 1}}"


@pytest.mark.parametrize(
    "holder",
    [
        pod("holder", spec=further.FROM_TEMPLATE),
        join_manifests(further.device_claim(), pod("holder", spec=further.USES_DEVICE)),
        pod("holder", container=EXTENDED),
        workload(template=further.FROM_TEMPLATE),
    ],
    ids=["template", "claim", "extended", "deployment"],
)
async def test_a_device_stays_with_its_pod(cluster: Cluster, holder: str) -> None:
    template = object_("ResourceClaimTemplate", "gpu", TEMPLATE, further.DRA)
    await cluster.apply(join_manifests(further.GPUS, further.ONE_GPU, template, holder))
    await cluster.advance(seconds=10)
    (first,) = await get_pod_nodes(cluster)
    await cluster.apply(job().replace("restartPolicy", f"{further.FROM_TEMPLATE}, restartPolicy"))
    await cluster.apply(pod("a-rival", spec=further.FROM_TEMPLATE))
    await cluster.advance(seconds=10)
    async with cluster.fork() as copy:
        await copy.advance(seconds=30)
        assert copy.skipped == []
        assert [item.metadata.name for item in await copy.list("pods") if item.spec.get("nodeName")] == [first]
        await copy.delete("pod", first)
        await copy.advance(seconds=60)
        placed = [item.metadata.name for item in await copy.list("pods") if item.spec.get("nodeName")]
        assert placed
        assert first not in placed


def test_code_without_an_event_loop_forks_too() -> None:
    with Cluster.start(nodes=2, clock="virtual") as cluster:
        cluster.apply(WEB)
        cluster.wait("deployment/web", "Available")
        with cluster.fork() as copy:
            assert copy.skipped == []
            copy.apply(workload(more="replicas: 4"))
            assert copy.changes()[0].startswith("deployment default/web: 4 ready, 3 before")
        assert len(cluster.list("pods")) == 3


async def test_a_rollout_in_progress_is_copied_or_reported() -> None:
    async with Cluster(nodes=2, clock="virtual") as cluster:
        for container in ("env: []", "envFrom: [{secretRef: {name: missing}}]"):
            await cluster.apply(workload(container=container))
            await cluster.apply(workload("DaemonSet", container=container).replace("web", "agent"))
            await cluster.advance(seconds=10)
        async with cluster.fork() as copy:
            assert [skipped.what for skipped in copy.skipped] == ["the rollout of daemonset default/agent"]
            assert len(await copy.list("pods", app="web")) == len(await cluster.list("pods", app="web")) > 1
            assert len({item.metadata.labels["pod-template-hash"] for item in await copy.list("pods", app="web")}) == 2


NOT_INHERITED = {
    *("runtime", "images", "data_dir", "history", "seat"),  # A fork is simulated, in memory and alone.
    *("clock", "begin", "seed", "serve", "tap"),  # It has its own time, port and actors.
    *("nodes", "system_pods", "behaviours"),  # It copies the present nodes, pods and rules.
}


@pytest.mark.real_loop
async def test_a_fork_inherits_each_argument_that_is_not_excluded(tmp_path) -> None:
    inherited = inspect.signature(Cluster).parameters.keys() - NOT_INHERITED
    options = {name: value for name, value in ARGUMENTS if name in inherited}
    async with Cluster(data_dir=tmp_path, history=True, system_pods=True, **options) as cluster:
        assert cluster._list_fork_options().keys() == inherited, "inherit a new argument, or add it to NOT_INHERITED"
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")
        async with cluster.fork() as first, first.fork() as copy:
            assert copy.config == replace(cluster.config, nodes=0, data_dir=None, history=None)
            assert await copy.changes() == []
            assert len(await copy.list("pods", namespace=None)) == len(await cluster.list("pods", namespace=None))
            await copy.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "extra"}})
            assert (await copy.wait("node/extra")).status.capacity == (await cluster.get("node/node-1")).status.capacity
        assert await cluster.find("node/extra") is None
