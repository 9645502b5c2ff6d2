"""Status updates that only report progress are merged while the API server is busy, and no other update waits."""

import asyncio

import pytest

from orchestrator.client.client import Client
from orchestrator.controllers.framework.status_pacer import BURST, BUSY_WRITE_SECONDS, MAX_DELAY_SECONDS, StatusPacer
from orchestrator.embedding import Cluster
from orchestrator.embedding.verbs import QUIET_SECONDS
from tests.cluster.objects import deployment, is_rolled_out
from tests.cluster.witness import read_change_records


class ManualClock:
    now = 100.0

    def monotonic(self):
        return self.now


def test_a_status_waits_only_while_writes_are_slow():
    clock = ManualClock()
    pacer = StatusPacer(clock, 0.0)
    pacer.record_write_duration(BUSY_WRITE_SECONDS / 2)
    assert pacer.compute_delay("a", is_urgent=False) == 0
    pacer.record_write_duration(10.0)
    assert pacer.compute_delay("a", is_urgent=False) == pytest.approx(MAX_DELAY_SECONDS)
    assert pacer.compute_delay("b", is_urgent=True) == 0


def test_further_changes_do_not_prolong_the_delay():
    clock = ManualClock()
    pacer = StatusPacer(clock, 0.0)
    pacer.record_write_duration(10.0)
    delays = []
    for _ in range(3):
        delays.append(pacer.compute_delay("a", is_urgent=False))
        clock.now += 0.5
    assert delays == pytest.approx([0.9, 0.4, 0.0])


def test_two_updates_keep_their_interval_only_under_load():
    pacer = StatusPacer(ManualClock(), 0.05)
    assert [pacer.compute_delay("a", is_urgent=False) for _ in range(BURST)] == [0] * BURST
    assert [pacer.compute_delay(key, is_urgent=False) for key in "bca"] == pytest.approx([0, 0, 0.05])
    pacer.forget("a")
    assert pacer.compute_delay("a", is_urgent=False) == 0


def test_a_settled_cluster_has_no_delayed_status():
    assert MAX_DELAY_SECONDS < QUIET_SECONDS


def build_statefulset():
    spec = deployment()["spec"]
    spec = {"replicas": 3, "serviceName": "web", "selector": spec["selector"], "template": spec["template"]}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "web"}, "spec": spec}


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
        assert await count_revisions(cluster, "apps/deployments/") == 3
        assert await count_revisions(cluster, "apps/statefulsets/") == 3


@pytest.mark.usefixtures("slow_writes")
async def test_a_busy_cluster_reports_a_workload_that_makes_no_progress():
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.faults.fail_pull("*")
        await cluster.apply(deployment())
        await cluster.advance(seconds=3)
        status = (await cluster.get("deployment/web"))["status"]
        assert status["updatedReplicas"] == status["unavailableReplicas"] == deployment()["spec"]["replicas"]
