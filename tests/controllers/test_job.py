"""Job: completions, indexes, back-off, policies, and counting of ended pods."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import JOBS, PODS
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.job import JobController
from orchestrator.controllers.jobs.pod import TRACKING_FINALIZER
from tests.controllers.harness import ControllerHarness, bare_pod, finished_job_status, template

HOLD_FINALIZER = "example.com/hold"
INDEX = "batch.kubernetes.io/job-completion-index"


def job(**spec: Any) -> Object:
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "manualSelector": True,
            "selector": {"matchLabels": {"app": "web"}},
            "template": template("web", "web:1", restartPolicy="Never"),
            **spec,
        },
    }


async def list_active_pods(harness: ControllerHarness) -> list[Object]:
    pods = await harness.objects(PODS)
    return [pod for pod in pods if pod.get("status", {}).get("phase") not in ("Succeeded", "Failed")]


async def finish_pods(harness: ControllerHarness, phase: str, pods: list[Object], code: int = 1, **status: Any) -> None:
    timestamp = rfc3339(harness.system.clock.time())
    exit_code = 0 if phase == "Succeeded" else code
    terminated = {"exitCode": exit_code, "finishedAt": timestamp}
    containers = [{"name": "c", "state": {"terminated": terminated}}]
    for pod in pods:
        pod_status = {"phase": phase, "containerStatuses": containers, **status}
        await harness.client.update_status(PODS, {**pod, "status": pod_status})


async def bind_pod(harness: ControllerHarness, pod: Object) -> None:
    name = pod["metadata"]["name"]
    binding = {"metadata": {"name": name}, "target": {"name": "n0"}}
    await harness.client.create_sub(PODS, name, "default", "binding", binding)


async def hold_pod(harness: ControllerHarness, pod: Object) -> None:
    """Keep the pod after its grace period."""
    change = {"metadata": {"finalizers": [*pod["metadata"]["finalizers"], HOLD_FINALIZER]}}
    await harness.client.patch(PODS, pod["metadata"]["name"], "default", change)


async def get_job_status(harness: ControllerHarness) -> Object:
    status: Object = (await harness.client.get(JOBS, "web", "default"))["status"]
    return status


async def get_true_conditions(harness: ControllerHarness) -> dict[str, str]:
    conditions = (await get_job_status(harness)).get("conditions") or []
    return {condition["type"]: condition["reason"] for condition in conditions if condition["status"] == "True"}


def get_completion_indexes(pods: list[Object]) -> list[int]:
    return sorted(int(pod["metadata"]["annotations"][INDEX]) for pod in pods)


@pytest.mark.parametrize("text", ["", "0", "0,1", "1,3-5,7", "0-99"])
def test_indexes_are_formatted_and_parsed(text: str) -> None:
    assert job_indexes.format_indexes(job_indexes.parse_indexes(text)) == text


async def test_a_job_runs_as_many_pods_as_its_parallelism_until_all_succeeded() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=5, parallelism=2))
        for expected in (2, 2, 1):
            await harness.settle()
            pods = await list_active_pods(harness)
            assert len(pods) == expected
            await finish_pods(harness, "Succeeded", pods)
        await harness.settle()
        status = await get_job_status(harness)
        assert (status["succeeded"], status.get("active", 0), status["uncountedTerminatedPods"]) == (5, 0, {})
        assert await get_true_conditions(harness) == {
            "SuccessCriteriaMet": "CompletionsReached",
            "Complete": "CompletionsReached",
        }
        assert status["startTime"] <= status["completionTime"]
        assert not any(pod["metadata"].get("finalizers") for pod in await harness.objects(PODS))


async def test_without_completions_no_pod_starts_after_the_first_success() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(parallelism=3))
        await harness.settle()
        pods = await list_active_pods(harness)
        await finish_pods(harness, "Succeeded", pods[:1])
        await harness.settle()
        assert len(await list_active_pods(harness)) == 2
        await finish_pods(harness, "Succeeded", pods[1:])
        await harness.settle()
        assert "Complete" in await get_true_conditions(harness)


async def test_failures_are_retried_with_doubled_delay_until_the_limit() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=1, parallelism=1, backoffLimit=2))
        for delay in (10.0, 20.0):
            await harness.settle()
            await finish_pods(harness, "Failed", await list_active_pods(harness))
            await harness.settle(delay - 2.0)
            assert await list_active_pods(harness) == []
            await harness.settle(3.0)
            assert len(await list_active_pods(harness)) == 1
        await finish_pods(harness, "Failed", await list_active_pods(harness))
        await harness.settle()
        assert (await get_true_conditions(harness))["Failed"] == "BackoffLimitExceeded"
        assert (await get_job_status(harness))["failed"] == 3


async def test_a_job_past_its_deadline_fails_and_its_pods_are_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=1, parallelism=1, activeDeadlineSeconds=30))
        await harness.settle(29.0)
        assert await get_true_conditions(harness) == {}
        await harness.settle(3.0)
        assert await list_active_pods(harness) == []
        assert (await get_true_conditions(harness))["Failed"] == "DeadlineExceeded"


async def test_a_suspended_job_has_no_pods_until_it_is_resumed() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=1, parallelism=1, suspend=True))
        await harness.settle()
        assert await list_active_pods(harness) == []
        assert (await get_true_conditions(harness))["Suspended"] == "JobSuspended"
        assert "startTime" not in await get_job_status(harness)
        await harness.client.patch(JOBS, "web", "default", {"spec": {"suspend": False}})
        await harness.settle()
        assert len(await list_active_pods(harness)) == 1
        assert "Suspended" not in await get_true_conditions(harness)
        await harness.client.patch(JOBS, "web", "default", {"spec": {"suspend": True}})
        await harness.settle()
        assert await list_active_pods(harness) == []
        assert (await get_job_status(harness)).get("failed", 0) == 0


async def test_an_indexed_job_creates_one_pod_per_index() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=3, parallelism=3, completionMode="Indexed"))
        await harness.settle()
        pods = await list_active_pods(harness)
        assert get_completion_indexes(pods) == [0, 1, 2]
        first = next(pod for pod in pods if pod["metadata"]["labels"][INDEX] == "0")
        assert first["spec"]["hostname"] == "web-0"
        assert first["metadata"]["name"].startswith("web-0-")
        assert first["spec"]["containers"][0]["env"][0]["name"] == "JOB_COMPLETION_INDEX"
        await finish_pods(harness, "Succeeded", pods)
        await harness.settle()
        assert (await get_job_status(harness))["completedIndexes"] == "0-2"
        assert "Complete" in await get_true_conditions(harness)


async def test_with_a_limit_per_index_other_indexes_complete() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        spec = {"completions": 2, "parallelism": 2, "completionMode": "Indexed", "backoffLimitPerIndex": 1}
        await harness.client.create(JOBS, job(**spec))
        await harness.settle()
        pods = await list_active_pods(harness)
        await finish_pods(harness, "Failed", [pod for pod in pods if get_completion_indexes([pod]) == [0]])
        await harness.settle(15.0)
        replacements = [pod for pod in await list_active_pods(harness) if get_completion_indexes([pod]) == [0]]
        assert replacements[0]["metadata"]["annotations"]["batch.kubernetes.io/job-index-failure-count"] == "1"
        await finish_pods(harness, "Failed", replacements)
        await harness.settle()
        assert get_completion_indexes(await list_active_pods(harness)) == [1]
        await finish_pods(harness, "Succeeded", await list_active_pods(harness))
        await harness.settle()
        status = await get_job_status(harness)
        assert (status["failedIndexes"], status["completedIndexes"]) == ("0", "1")
        assert (await get_true_conditions(harness))["Failed"] == "FailedIndexes"


async def test_too_many_failed_indexes_fail_the_job() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        spec = {"completions": 4, "parallelism": 4, "completionMode": "Indexed"}
        await harness.client.create(JOBS, job(**spec, backoffLimitPerIndex=0, maxFailedIndexes=1))
        await harness.settle()
        await finish_pods(harness, "Failed", (await list_active_pods(harness))[:2])
        await harness.settle()
        assert await list_active_pods(harness) == []
        assert (await get_true_conditions(harness))["Failed"] == "MaxFailedIndexesExceeded"


def exit_code_rule(action: str) -> Object:
    return {"action": action, "onExitCodes": {"operator": "In", "values": [42]}}


async def test_a_failure_policy_fails_the_job_on_an_exit_code() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(
            JOBS, job(completions=2, parallelism=2, podFailurePolicy={"rules": [exit_code_rule("FailJob")]})
        )
        await harness.settle()
        first, second = await list_active_pods(harness)
        await bind_pod(harness, second)
        await finish_pods(harness, "Failed", [first], 42)
        await harness.settle()
        assert await get_true_conditions(harness) == {"FailureTarget": "PodFailurePolicy"}
        await finish_pods(harness, "Failed", await list_active_pods(harness), 0)
        await harness.settle()
        conditions = {condition["type"]: condition for condition in (await get_job_status(harness))["conditions"]}
        assert conditions["Failed"]["reason"] == "PodFailurePolicy"
        assert "failed with exit code 42 matching FailJob rule at index 0" in conditions["Failed"]["message"]


async def test_an_ignored_failure_is_replaced_and_not_counted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        rules = [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
        spec = {"completions": 1, "parallelism": 1, "backoffLimit": 0, "podFailurePolicy": {"rules": rules}}
        await harness.client.create(JOBS, job(**spec))
        await harness.settle()
        await finish_pods(
            harness,
            "Failed",
            await list_active_pods(harness),
            conditions=[{"type": "DisruptionTarget", "status": "True"}],
        )
        await harness.settle(11.0)
        assert len(await list_active_pods(harness)) == 1
        assert (await get_job_status(harness)).get("failed", 0) == 0


async def test_fail_index_fails_one_index_at_once() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        spec = {"completions": 2, "parallelism": 2, "completionMode": "Indexed", "backoffLimitPerIndex": 5}
        await harness.client.create(JOBS, job(**spec, podFailurePolicy={"rules": [exit_code_rule("FailIndex")]}))
        await harness.settle()
        await finish_pods(
            harness,
            "Failed",
            [pod for pod in await list_active_pods(harness) if get_completion_indexes([pod]) == [1]],
            42,
        )
        await harness.settle(30.0)
        assert (await get_job_status(harness))["failedIndexes"] == "1"
        assert get_completion_indexes(await list_active_pods(harness)) == [0]


@pytest.mark.parametrize("stated", [{"succeededIndexes": "1"}, {"succeededCount": 1}])
async def test_a_success_policy_completes_the_job_early(stated: Object) -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        spec = {"completions": 3, "parallelism": 3, "completionMode": "Indexed", "successPolicy": {"rules": [stated]}}
        await harness.client.create(JOBS, job(**spec))
        await harness.settle()
        await finish_pods(
            harness,
            "Succeeded",
            [pod for pod in await list_active_pods(harness) if get_completion_indexes([pod]) == [1]],
        )
        await harness.settle()
        assert await list_active_pods(harness) == []
        assert (await get_true_conditions(harness))["Complete"] == "SuccessPolicy"


async def test_with_replacement_policy_failed_a_pod_is_replaced_after_its_end() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=1, parallelism=1, podReplacementPolicy="Failed"))
        await harness.settle()
        (pod,) = await list_active_pods(harness)
        await bind_pod(harness, pod)
        await harness.client.delete(PODS, pod["metadata"]["name"], "default")
        await harness.settle(15.0)
        assert len(await harness.objects(PODS)) == 1
        assert (await get_job_status(harness))["terminating"] == 1


async def test_a_pod_deleted_by_its_kubelet_without_a_final_phase_counts_as_ended() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        spec = {"completions": 1, "parallelism": 1, "podReplacementPolicy": "Failed", "activeDeadlineSeconds": 5}
        await harness.client.create(JOBS, job(**spec))
        await harness.settle()
        (pod,) = await list_active_pods(harness)
        name = pod["metadata"]["name"]
        await bind_pod(harness, pod)
        await hold_pod(harness, pod)
        await harness.settle(10.0)
        assert await get_true_conditions(harness) == {"FailureTarget": "DeadlineExceeded"}
        await harness.client.delete(PODS, name, "default", grace_seconds=0)
        await harness.settle()
        assert (await get_true_conditions(harness))["Failed"] == "DeadlineExceeded"
        assert [pod["metadata"]["finalizers"] for pod in await harness.objects(PODS)] == [[HOLD_FINALIZER]]


async def test_pods_deleted_by_lower_parallelism_are_not_counted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=5, parallelism=4))
        await harness.settle()
        await harness.client.patch(JOBS, "web", "default", {"spec": {"parallelism": 1}})
        await harness.settle()
        assert len(await list_active_pods(harness)) == 1
        assert (await get_job_status(harness)).get("failed", 0) == 0


async def test_adopted_pods_get_the_finalizer_and_released_ones_lose_it() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(PODS, bare_pod("alone", {"app": "web"}))
        await harness.settle()
        await harness.client.create(JOBS, job(completions=1, parallelism=1))
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        assert pod["metadata"]["ownerReferences"][0]["kind"] == "Job"
        assert pod["metadata"]["finalizers"] == ["batch.kubernetes.io/job-tracking"]
        await harness.client.patch(PODS, "alone", "default", {"metadata": {"labels": {"app": "other"}}})
        await harness.settle()
        pod = await harness.client.get(PODS, "alone", "default")
        assert not pod["metadata"].get("ownerReferences")
        assert not pod["metadata"].get("finalizers")


async def test_pods_of_a_deleted_job_lose_their_finalizer() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=2, parallelism=2))
        await harness.settle()
        await harness.client.delete(JOBS, "web", "default")
        await harness.settle()
        assert not any(pod["metadata"].get("finalizers") for pod in await harness.objects(PODS))


async def test_each_ended_pod_is_counted_once_although_the_controller_is_killed() -> None:
    async with ControllerHarness.start() as harness:
        ref = await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=40, parallelism=10))
        for number in range(60):
            await harness.settle(3.0)
            await finish_pods(harness, "Succeeded", (await list_active_pods(harness))[:3])
            await harness.settle(0.001 * number)
            harness.system.kill(ref.path)
            if "Complete" in await get_true_conditions(harness):
                break
        await harness.settle(60.0)
        await finish_pods(harness, "Succeeded", await list_active_pods(harness))
        await harness.settle(60.0)
        ended = [pod for pod in await harness.objects(PODS) if pod["status"]["phase"] == "Succeeded"]
        assert (await get_job_status(harness))["succeeded"] == len(ended) >= 40
        assert "Complete" in await get_true_conditions(harness)


async def test_an_index_is_retried_after_a_pod_that_failed_without_any_timestamp() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        await harness.client.create(JOBS, job(completions=1, completionMode="Indexed", backoffLimitPerIndex=1))
        await harness.settle()
        await finish_pods(harness, "Failed", await list_active_pods(harness), containerStatuses=[])
        await harness.settle(60.0)
        assert get_completion_indexes(await list_active_pods(harness)) == [0]


async def test_the_backoff_begins_when_the_last_sidecar_has_ended() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(JobController)
        manifest = job()
        manifest["spec"]["template"]["spec"]["initContainers"] = [
            {"name": "proxy", "image": "proxy:1", "restartPolicy": "Always"}
        ]
        await harness.client.create(JOBS, manifest)
        await harness.settle(60.0)
        main, sidecar = (
            [{"name": name, "state": {"terminated": {"finishedAt": rfc3339(harness.system.clock.time() - age)}}}]
            for name, age in (("c", 30), ("proxy", 0))
        )
        pods = await list_active_pods(harness)
        await finish_pods(harness, "Failed", pods, containerStatuses=main, initContainerStatuses=sidecar)
        await harness.settle(5.0)
        assert await list_active_pods(harness) == []
        await harness.settle(10.0)
        assert len(await list_active_pods(harness)) == 1


async def test_the_pods_of_a_finished_job_of_another_controller_keep_their_finalizer() -> None:
    async with ControllerHarness.start() as harness:
        owner = await harness.client.create(JOBS, job(managedBy="example.com/queue"))
        await harness.client.update_status(JOBS, {**owner, "status": finished_job_status(harness.system.clock.time())})
        reference = {"apiVersion": "batch/v1", "kind": "Job", "name": "web", "uid": owner["metadata"]["uid"]}
        pod = bare_pod("web-1", {"app": "web"})
        pod["metadata"] |= {"ownerReferences": [reference | {"controller": True}], "finalizers": [TRACKING_FINALIZER]}
        await harness.client.create(PODS, pod)
        await harness.start_controller(JobController)
        await harness.settle()
        assert (await harness.client.get(PODS, "web-1", "default"))["metadata"]["finalizers"] == [TRACKING_FINALIZER]
