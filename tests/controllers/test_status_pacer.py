"""Status updates that only report progress are merged while the API server is busy, and no other update waits."""

import asyncio

import pytest

from orchestrator.client.client import Client
from orchestrator.controllers.framework.status_pacer import (
    BURST,
    BUSY_WRITE_SECONDS,
    LOADED_DELAY_SECONDS,
    MAX_DELAY_SECONDS,
    StatusPacer,
)
from orchestrator.controllers.workloads.deployment_revisions import REVISION
from orchestrator.embedding import Cluster
from orchestrator.embedding.verbs import QUIET_SECONDS
from tests.cluster.objects import deployment, is_rolled_out
from tests.cluster.witness import read_change_records
from tests.controllers.views import view


class ManualClock:
    now = 100.0

    def monotonic(self):
        return self.now


def build_workload(name="a", uid="1", status=None):
    return view({"metadata": {"name": name, "uid": uid}, "status": status or {}})


def compute_delay(pacer, name="a", *, is_urgent=False):
    return pacer.compute_delay(build_workload(name), {"replicas": 1}, is_urgent=is_urgent)


def test_a_status_waits_while_writes_are_slow():
    pacer = StatusPacer(ManualClock(), [].append)
    pacer.record_write_duration(BUSY_WRITE_SECONDS / 2)
    assert compute_delay(pacer) == 0
    pacer.record_write_duration(10.0)
    assert compute_delay(pacer) == pytest.approx(MAX_DELAY_SECONDS)
    assert compute_delay(pacer, "b", is_urgent=True) == 0


def test_further_changes_do_not_prolong_the_delay():
    clock = ManualClock()
    pacer = StatusPacer(clock, [].append)
    pacer.record_write_duration(10.0)
    delays = []
    for _ in range(3):
        delays.append(compute_delay(pacer))
        clock.now += 0.5
    assert delays == pytest.approx([0.9, 0.4, 0.0])


def test_a_status_waits_after_a_burst_of_writes():
    clock = ManualClock()
    pacer = StatusPacer(clock, [].append)
    assert [compute_delay(pacer) for _ in range(BURST)] == [0] * BURST
    assert [compute_delay(pacer) for _ in range(3)][-1] == pytest.approx(LOADED_DELAY_SECONDS)
    clock.now += 1
    assert compute_delay(pacer, "b") == 0


def test_an_urgent_status_cancels_the_delay_of_the_waiting_status():
    cancelled = []
    pacer = StatusPacer(ManualClock(), cancelled.append)
    pacer.record_write_duration(10.0)
    compute_delay(pacer, "a")
    assert [compute_delay(pacer, name, is_urgent=True) for name in "ab"] == [0, 0]
    assert cancelled == ["a"]
    assert pacer.find_waiting_status(build_workload()) is None


def test_a_waiting_status_belongs_to_one_object_and_its_stored_status():
    pacer = StatusPacer(ManualClock(), [].append)
    pacer.record_write_duration(10.0)
    compute_delay(pacer)
    assert pacer.find_waiting_status(build_workload()) == {"replicas": 1}
    assert pacer.find_waiting_status(build_workload(uid="2")) is None
    assert pacer.find_waiting_status(build_workload(status={"replicas": 7})) is None
    pacer.forget("a")
    assert pacer.find_waiting_status(build_workload()) is None


def test_a_settled_cluster_has_no_delayed_status():
    assert MAX_DELAY_SECONDS < QUIET_SECONDS


def build_statefulset():
    spec = deployment()["spec"]
    spec = {"replicas": 3, "serviceName": "web", "selector": spec["selector"], "template": spec["template"]}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "web"}, "spec": spec}


def build_job(**spec):
    template = deployment()["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "web"},
        "spec": {"template": template, **spec},
    }


@pytest.fixture
def slow_writes(monkeypatch):
    send_batch = Client.batch

    async def send_batch_slowly(client, *args, **options):
        await asyncio.sleep(2 * BUSY_WRITE_SECONDS)
        return await send_batch(client, *args, **options)

    monkeypatch.setattr(Client, "batch", send_batch_slowly)


async def count_revisions(cluster, prefix):
    return sum(record.value.key.startswith(prefix) for record in await read_change_records(cluster))


@pytest.mark.usefixtures("slow_writes")
async def test_a_busy_cluster_writes_only_the_final_status_of_a_fast_rollout():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.apply(deployment())
        await cluster.apply(build_statefulset())
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.settle()
        assert (await cluster.get("statefulset/web"))["status"]["availableReplicas"] == 3
        assert await count_revisions(cluster, "apps/replicasets/") == 2
        assert await count_revisions(cluster, "apps/deployments/") == 2
        assert await count_revisions(cluster, "apps/statefulsets/") == 2
        assert (await cluster.get("deployment/web")).metadata.annotations[REVISION] == "1"


@pytest.mark.usefixtures("slow_writes")
async def test_a_busy_cluster_reports_a_workload_that_makes_no_progress():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.faults.fail_pull("*")
        await cluster.apply(deployment())
        await cluster.advance(seconds=3)
        status = (await cluster.get("deployment/web"))["status"]
        assert status["updatedReplicas"] == status["unavailableReplicas"] == deployment()["spec"]["replicas"]


@pytest.mark.usefixtures("slow_writes")
async def test_a_delayed_status_has_the_times_of_the_statuses_that_it_replaces():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.faults.fail_pull("*")
        await cluster.advance(1.5 - cluster.system.clock.time() % 1)
        await cluster.apply([build_job(), deployment()])
        await cluster.advance(0.3)
        assert not (await cluster.get("job/web")).get("status")
        await cluster.advance(3)
        job, web = await cluster.get("job/web"), await cluster.get("deployment/web")
        assert (job.status.active, job.status.startTime) == (1, job.metadata.creationTimestamp)
        assert {condition.lastTransitionTime for condition in web.status.conditions} == {web.metadata.creationTimestamp}


@pytest.mark.usefixtures("slow_writes")
async def test_the_start_of_a_job_with_a_deadline_does_not_wait():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.faults.fail_pull("*")
        await cluster.apply(build_job(activeDeadlineSeconds=5))
        await cluster.advance(0.3)
        assert (await cluster.get("job/web")).status.active == 1


@pytest.mark.usefixtures("slow_writes")
async def test_a_statefulset_that_changes_before_its_first_status_keeps_its_first_revision():
    async with Cluster(nodes=2, seed=1) as cluster:
        statefulset = build_statefulset()
        statefulset["spec"]["updateStrategy"] = {"rollingUpdate": {"partition": 3}}
        await cluster.apply(statefulset)
        await cluster.advance(0.1)
        assert "currentRevision" not in (await cluster.get("statefulset/web")).status
        statefulset["spec"]["template"]["spec"]["containers"][0]["image"] = "nginx:2"
        await cluster.apply(statefulset)
        await cluster.advance(5)
        assert [pod.spec.containers[0].image for pod in await cluster.list("pods")] == ["nginx:1"] * 3


async def test_a_statefulset_keeps_its_first_revision_if_its_first_status_meets_a_conflict():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.faults.refuse(409, verb="update", path="statefulsets/status")
        statefulset = build_statefulset()
        statefulset["spec"]["updateStrategy"] = {"rollingUpdate": {"partition": 2}}
        await cluster.apply(statefulset)
        await cluster.wait("pod/web-2", "Ready")
        first = (await cluster.get("pod/web-0")).metadata.labels["controller-revision-hash"]
        statefulset["spec"]["template"]["spec"]["containers"][0]["image"] = "nginx:2"
        await cluster.apply(statefulset)
        await cluster.faults.heal()
        await cluster.delete("pod/web-0")
        await cluster.advance(30)
        assert (await cluster.get("statefulset/web")).status.currentRevision == first
        assert [pod.spec.containers[0].image for pod in await cluster.list("pods")] == ["nginx:1", "nginx:1", "nginx:2"]
