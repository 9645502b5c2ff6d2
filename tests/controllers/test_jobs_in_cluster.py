"""Jobs and CronJobs, together with the API server's validation and with kubelets."""

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.api.groups.batch import find_schedule_error
from orchestrator.client.kinds import JOBS
from tests.controllers.manifests import (
    build_container,
    build_job,
    build_pod,
)


async def run_until_stopped(stage) -> int:
    await stage.stopping.wait()
    return 143


async def change_job(cluster: Cluster, **spec: object) -> None:
    await cluster.client.patch(JOBS, "web", "default", {"spec": spec})
    await cluster.advance(seconds=5)


async def test_a_suspended_job_can_be_moved_and_gets_a_new_deadline(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(play=run_until_stopped), image="app:*"))
    await cluster.apply(build_job(activeDeadlineSeconds=60))
    await cluster.advance(seconds=5)
    await change_job(cluster, suspend=True)
    await cluster.advance(minutes=2)
    assert "startTime" not in (await cluster.get("job/web")).status
    await change_job(cluster, template={"spec": {"nodeSelector": {"kubernetes.io/os": "linux"}}})
    await change_job(cluster, suspend=False)
    status = (await cluster.get("job/web")).status
    assert (status.get("active"), status.get("failed")) == (1, None)
    await cluster.wait("job/web", "Failed", timeout=70)


def finish_first_pod(cluster: Cluster) -> None:
    """Let the container that starts first succeed, and all later ones run until they are stopped."""
    started = []

    async def play(stage):
        started.append(stage)
        return 0 if len(started) == 1 else await run_until_stopped(stage)

    cluster.behave(Rule(Behaviour(play=play), image="app:*"))


async def test_pods_that_a_success_policy_ends_do_not_count_as_failed(cluster: Cluster) -> None:
    finish_first_pod(cluster)
    policy = {"rules": [{"succeededCount": 1}]}
    await cluster.apply(build_job(completionMode="Indexed", completions=3, parallelism=3, successPolicy=policy))
    assert "failed" not in (await cluster.wait("job/web", "Complete")).status


async def test_a_scaled_down_job_forgets_the_indexes_that_are_out_of_range(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(play=run_until_stopped), image="app:*"))
    await cluster.apply(build_job(completionMode="Indexed", completions=3, parallelism=3))
    await cluster.advance(seconds=5)
    status = {"completedIndexes": "2", "succeeded": 1}
    await cluster.client.patch(JOBS, "web", "default", {"status": status}, subresource="status")
    await change_job(cluster, completions=1, parallelism=1)
    status = (await cluster.get("job/web")).status
    assert (status.get("active"), status.get("completedIndexes")) == (1, None)


async def test_ignored_failures_are_retried_with_back_off(cluster: Cluster) -> None:
    started = []

    async def play(stage):
        started.append(stage)
        await stage.sleep(1)
        return 42

    cluster.behave(Rule(Behaviour(play=play), image="app:*"))
    rule = {"action": "Ignore", "onExitCodes": {"operator": "In", "values": [42]}}
    await cluster.apply(build_job(podFailurePolicy={"rules": [rule]}))
    await cluster.advance(seconds=25)
    assert len(started) == 2


async def test_a_pod_that_loses_its_job_loses_the_finalizer(cluster: Cluster) -> None:
    await cluster.apply(build_pod() | {"metadata": {"name": "web", "finalizers": ["batch.kubernetes.io/job-tracking"]}})
    await cluster.wait("pod/web", lambda pod: "finalizers" not in pod.metadata)


async def test_the_pod_of_a_job_with_a_long_name_keeps_its_index_in_its_name(cluster: Cluster) -> None:
    await cluster.apply(build_job("j" * 60, completionMode="Indexed", completions=1))
    await cluster.advance(seconds=1)
    (pod,) = await cluster.list("pods")
    assert pod.metadata.generateName == "j" * 55 + "-0-"


@pytest.mark.parametrize(("schedule", "message"), [("0 3 * * 7", "above maximum"), ("@every day", "invalid duration")])
def test_a_schedule_that_kubernetes_refuses_is_invalid(schedule: str, message: str) -> None:
    assert message in find_schedule_error(schedule)


async def test_the_crashed_sidecar_of_a_finished_pod_is_terminated(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(run_seconds=3), image="proxy:*"), Rule(Behaviour(run_seconds=20), image="app:*"))
    sidecar = build_container("proxy", "proxy:1") | {"restartPolicy": "Always"}
    await cluster.apply(build_pod(restartPolicy="Never", initContainers=[sidecar]))
    pod = await cluster.wait("pod/web", "phase=Succeeded")
    assert "terminated" in pod.status.initContainerStatuses[0].state
