"""A whole cluster whose wall clock jumps by years, in either direction."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from actors.clock import LoopClock
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CRONJOBS, DEPLOYMENTS, EVENTS, JOBS, NODES, PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from tests.controllers.harness import bare_pod, deployment, template

pytestmark = pytest.mark.slow
YEARS = 3 * 365 * 86400.0
CONFIG = ClusterConfig(nodes=1, runtime="simulated", behaviours=[{"image": "web:1"}])
"""The pods of Jobs run until they are stopped."""
both_directions = pytest.mark.parametrize("seconds", [YEARS, -YEARS], ids=["forward", "back"])


@asynccontextmanager
async def start_cluster(skew_seconds: float = 0.0) -> AsyncIterator[ClusterRuntime]:
    clock = SkewedClock(LoopClock())
    clock.skew_seconds = skew_seconds or 2 * YEARS  # A step back by ``YEARS`` then does not look like an unset clock.
    async with ClusterRuntime(CONFIG, clock=clock, seed=1) as cluster:
        await asyncio.sleep(2)
        yield cluster


def jump(cluster: ClusterRuntime, seconds: float) -> None:
    cluster.system.clock.skew_seconds += seconds
    cluster.system.clock_jumps.time()  # In real time, the monitor polls.


def build_job_spec(**spec: int) -> Object:
    pod_template = template("job", "web:1")
    pod_template["spec"]["restartPolicy"] = "Never"
    return {"template": pod_template, **spec}


def cronjob(schedule: str) -> Object:
    spec = {"schedule": schedule, "jobTemplate": {"spec": build_job_spec()}, "successfulJobsHistoryLimit": 9}
    return {"metadata": {"name": "cron", "namespace": "default"}, "spec": spec}


async def list_objects(cluster: ClusterRuntime, kind) -> list[Object]:
    return (await cluster.client.list(kind, "default" if kind.namespaced else None)).objects()


@both_directions
async def test_deadlines_of_jobs_and_pods_keep_their_length(seconds: float) -> None:
    async with start_cluster() as cluster:
        spec = build_job_spec(activeDeadlineSeconds=60, ttlSecondsAfterFinished=60)
        await cluster.client.create(JOBS, {"metadata": {"name": "job"}, "spec": spec}, "default")
        await cluster.client.create(PODS, bare_pod("pod", {}, activeDeadlineSeconds=60), "default")
        await asyncio.sleep(20)
        jump(cluster, seconds)
        await asyncio.sleep(30)
        assert [pod["status"]["phase"] for pod in await list_objects(cluster, PODS)] == ["Running"] * 2
        await asyncio.sleep(30)
        assert (await cluster.client.get(PODS, "pod", "default"))["status"]["reason"] == "DeadlineExceeded"
        jump(cluster, seconds)
        await asyncio.sleep(10)
        [job] = await list_objects(cluster, JOBS)
        assert job["status"]["conditions"][-1]["reason"] == "DeadlineExceeded"
        await asyncio.sleep(70)
        assert await list_objects(cluster, JOBS) == []


@both_directions
async def test_a_job_that_is_resumed_after_a_jump_gets_its_whole_deadline(seconds: float) -> None:
    async with start_cluster() as cluster:
        spec = build_job_spec(activeDeadlineSeconds=60)
        await cluster.client.create(JOBS, {"metadata": {"name": "job"}, "spec": spec}, "default")
        await asyncio.sleep(20)
        await cluster.client.patch(JOBS, "job", "default", {"spec": {"suspend": True}})
        await asyncio.sleep(5)
        jump(cluster, seconds)
        await cluster.client.patch(JOBS, "job", "default", {"spec": {"suspend": False}})
        await asyncio.sleep(50)
        assert [pod["status"]["phase"] for pod in await list_objects(cluster, PODS)] == ["Running"]
        await asyncio.sleep(50)
        [job] = await list_objects(cluster, JOBS)
        assert job["status"]["conditions"][-1]["reason"] == "DeadlineExceeded"


@both_directions
async def test_a_toleration_keeps_its_length_and_the_node_stays_ready(seconds: float) -> None:
    async with start_cluster() as cluster:
        tolerations = [{"key": "leave", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 100}]
        await cluster.client.create(PODS, bare_pod("pod", {}, tolerations=tolerations), "default")
        await asyncio.sleep(5)
        added = (await list_objects(cluster, PODS))[0]["metadata"]["creationTimestamp"]
        taints = [{"key": "leave", "effect": "NoExecute", "timeAdded": added}]
        await cluster.client.patch(NODES, "node-1", document={"spec": {"taints": taints}})
        await asyncio.sleep(10)
        jump(cluster, seconds)
        await asyncio.sleep(70)
        assert "deletionTimestamp" not in (await cluster.client.get(PODS, "pod", "default"))["metadata"]
        assert (await cluster.client.get(NODES, "node-1"))["spec"]["taints"] == taints
        await asyncio.sleep(60)
        assert await list_objects(cluster, PODS) == []


@both_directions
async def test_a_cronjob_follows_the_new_time(seconds: float) -> None:
    async with start_cluster() as cluster:
        await cluster.client.create(CRONJOBS, cronjob("*/2 * * * *"))
        await asyncio.sleep(130)
        jump(cluster, seconds)
        await asyncio.sleep(1)
        missed_jobs = 1 if seconds > 0 else 0
        assert len(await list_objects(cluster, JOBS)) == 1 + missed_jobs
        await asyncio.sleep(240)
        assert len(await list_objects(cluster, JOBS)) == 3 + missed_jobs


async def test_a_cronjob_does_not_catch_up_on_the_years_since_1970() -> None:
    unset = 100 - LoopClock().time()
    async with start_cluster(unset) as cluster:
        await cluster.client.create(CRONJOBS, cronjob("5 0 * * *"))
        await asyncio.sleep(5)
        jump(cluster, -unset)
        await asyncio.sleep(100)
        assert await list_objects(cluster, JOBS) == []
        await asyncio.sleep(220)
        assert len(await list_objects(cluster, JOBS)) == 1


async def test_pods_stay_available_and_events_are_written_after_the_clock_is_set_back() -> None:
    async with start_cluster() as cluster:
        await cluster.client.create(DEPLOYMENTS, deployment(replicas=1, minReadySeconds=5))
        await asyncio.sleep(15)
        jump(cluster, -YEARS)
        await asyncio.sleep(3800)
        assert await list_objects(cluster, EVENTS) == []
        await cluster.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 2}})
        await asyncio.sleep(15)
        assert (await cluster.client.get(DEPLOYMENTS, "web", "default"))["status"]["availableReplicas"] == 2
        assert await list_objects(cluster, EVENTS) != []
