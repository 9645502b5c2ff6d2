"""Behaviour of the workload controllers that the scenarios of ``tests/differential`` do not reach."""

from types import SimpleNamespace

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.selectors import Selector
from orchestrator.client.kinds import JOBS, PODS
from orchestrator.client.requests import create
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.slow_start import create_pods
from orchestrator.controllers.jobs.accounting import tally_ended_pods
from orchestrator.controllers.jobs.backoff import JobBackoff, update_backoff
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import TRACKING_FINALIZER, read_job_info
from orchestrator.controllers.jobs.schedule import parse_schedule
from orchestrator.controllers.workloads.victims import VictimQueue, sort_by_progress
from tests.controllers.manifests import LABELS, build_job, build_object, build_pod, build_workload
from tests.controllers.views import view


async def list_events(cluster: Cluster, reason: str) -> list:
    await cluster.advance(seconds=1)
    return [event for event in await cluster.list("events") if event["reason"] == reason]


def build_restarted_pod(name: str, restart_policy: str | None, restarts: int):
    pod = build_pod(name, initContainers=[{"name": "init", "restartPolicy": restart_policy}])
    pod["metadata"]["ownerReferences"] = [{"uid": "owner", "controller": True}]
    return view({**pod, "status": {"initContainerStatuses": [{"name": "init", "restartCount": restarts}]}})


def test_restarts_of_sidecars_rank_victims_but_those_of_init_containers_do_not() -> None:
    pods = [build_restarted_pod("a", None, 9), build_restarted_pod("b", "Always", 1)]
    assert VictimQueue("owner", Selector(), False).load(pods, 0.0).choose_pods(1)[0].name == "b"
    assert sort_by_progress(pods)[0].name == "b"


@pytest.mark.parametrize(("allowed", "sent"), [(0, 8), (20, 72), (100, 100)])
async def test_no_batch_of_pods_follows_a_refusal(cluster: Cluster, allowed: int, sent: int) -> None:
    await cluster.apply(build_object("v1", "ResourceQuota", hard={"pods": str(allowed)}))
    await cluster.advance(seconds=1)
    controller = SimpleNamespace(write=lambda _key, _kind, requests: cluster.client.batch(requests))
    creates = [create(PODS, build_pod(f"web-{number}"), "default") for number in range(100)]
    assert len(await create_pods(controller, "default/web", creates)) == sent


async def test_the_start_time_of_a_running_job_is_immutable(cluster: Cluster) -> None:
    await cluster.apply(build_job())
    await cluster.wait("job/web", lambda job: "startTime" in job["status"])
    change = {"status": {"startTime": "2025-01-01T00:00:00Z"}}
    with pytest.raises(StatusError, match="immutable for unsuspended job"):
        await cluster.client.patch(JOBS, "web", "default", change, subresource="status")


def tally_pods(job, pods):
    members = JobMembers(Selector(), indexed=False, only_failed=False, restarts_in_place=False).load(pods, 0.0)
    return tally_ended_pods(job, read_job_info(job), members)


def test_an_ignored_failure_lengthens_the_backoff_once_while_its_finalizer_remains() -> None:
    rule = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}
    job = view(build_job(podFailurePolicy={"rules": [rule]}))
    status = {"phase": "Failed", "conditions": rule["onPodConditions"]}
    backoff, counts = JobBackoff(), []
    for names in ("a", "a", "ab", "b", ""):
        metadata = [{"name": name, "uid": name, "finalizers": [TRACKING_FINALIZER]} for name in names]
        pods = [view({**build_pod(), "metadata": entry, "status": status}) for entry in metadata]
        backoff = update_backoff(backoff, tally_pods(job, pods), 0.0)
        counts.append(backoff.count)
    assert counts == [1, 1, 2, 2, 2]


@pytest.mark.parametrize(("has_job_failed", "failed_indexes"), [("True", set()), ("False", {0})])
def test_a_deleted_pod_fails_its_index_unless_the_job_has_failed(has_job_failed: str, failed_indexes: set) -> None:
    manifest = build_job(completionMode="Indexed", completions=1, backoffLimitPerIndex=0)
    job = view({**manifest, "status": {"conditions": [{"type": "FailureTarget", "status": has_job_failed}]}})
    pod = build_pod()
    pod["metadata"] |= {
        "annotations": {"batch.kubernetes.io/job-completion-index": "0"},
        "finalizers": [TRACKING_FINALIZER],
        "deletionTimestamp": "2026-01-01T00:00:00Z",
    }
    tally = tally_pods(job, [view(pod)])
    assert (tally.failed, set(tally.failed_indexes)) == (1, failed_indexes)


async def test_a_statefulset_releases_a_pod_with_a_foreign_name(cluster: Cluster) -> None:
    await cluster.apply(build_workload("StatefulSet"))
    reference = build_controller_reference(view(dict(await cluster.get("statefulset/web"))))
    metadata = {"name": "other", "labels": LABELS, "ownerReferences": [reference]}
    await cluster.client.create(PODS, {**build_pod(), "metadata": metadata}, "default")
    await cluster.wait("pod/other", lambda pod: "ownerReferences" not in pod["metadata"])


async def test_a_statefulset_reports_a_claim_with_another_controller(cluster: Cluster) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    await cluster.apply(build_job("other", suspend=True))
    claim = build_object("v1", "PersistentVolumeClaim", "data-web-0", **spec)
    claim["metadata"]["ownerReferences"] = [build_controller_reference(view(dict(await cluster.get("job/other"))))]
    await cluster.apply(claim)
    templates, policy = [{"metadata": {"name": "data"}, "spec": spec}], {"whenDeleted": "Delete"}
    await cluster.apply(
        build_workload("StatefulSet", volumeClaimTemplates=templates, persistentVolumeClaimRetentionPolicy=policy)
    )
    assert await list_events(cluster, "ConflictingController")


@pytest.mark.parametrize(("is_name_taken", "owners"), [(False, ["web"]), (True, [])])
async def test_a_statefulset_owns_the_claim_of_a_refused_pod(cluster: Cluster, is_name_taken: bool, owners) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    await cluster.apply(build_pod("web-0" if is_name_taken else "other"))
    await cluster.apply(build_object("v1", "PersistentVolumeClaim", "data-web-0", **spec))
    await cluster.apply(build_object("v1", "ResourceQuota", hard={"pods": "1"}))
    await cluster.advance(seconds=1)
    templates, policy = [{"metadata": {"name": "data"}, "spec": spec}], {"whenDeleted": "Delete"}
    await cluster.apply(
        build_workload("StatefulSet", volumeClaimTemplates=templates, persistentVolumeClaimRetentionPolicy=policy)
    )
    assert await list_events(cluster, "FailedCreate")
    claim = await cluster.get("persistentvolumeclaim/data-web-0")
    assert [reference["name"] for reference in claim["metadata"].get("ownerReferences", [])] == owners


async def test_a_pod_of_two_budgets_gets_a_warning(cluster: Cluster) -> None:
    for name in ("first", "second"):
        await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", name, selector={}, minAvailable=1))
    await cluster.apply(build_pod())
    events = await list_events(cluster, "MultiplePodDisruptionBudgets")
    assert [event["involvedObject"]["name"] for event in events] == ["web"]


async def test_any_change_of_a_pod_refreshes_the_workload_size_in_a_budget(cluster: Cluster) -> None:
    await cluster.apply(build_object("v1", "ResourceQuota", hard={"pods": "1"}))
    await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", selector={}, maxUnavailable=1))
    await cluster.apply(build_workload("StatefulSet", replicas=1))
    await cluster.wait("poddisruptionbudget/web", lambda budget: budget["status"].get("disruptionsAllowed") == 1)
    await cluster.apply(build_workload("StatefulSet", replicas=2))
    await cluster.advance(seconds=1)
    await cluster.client.patch(PODS, "web-0", "default", {"metadata": {"annotations": {"note": "changed"}}})
    await cluster.advance(seconds=1)
    status = (await cluster.get("poddisruptionbudget/web"))["status"]
    assert (status["expectedPods"], status["disruptionsAllowed"]) == (2, 0)


async def test_a_schedule_without_any_date_is_invalid(cluster: Cluster) -> None:
    template = {"spec": build_job()["spec"]}
    await cluster.apply(build_object("batch/v1", "CronJob", schedule="0 0 30 2 *", jobTemplate=template))
    assert await list_events(cluster, "InvalidSchedule")


def test_weekdays_still_match_beside_an_impossible_day_of_the_month() -> None:
    assert parse_schedule("0 0 30 2 mon").find_next_time(0.0) == parse_schedule("0 0 * 2 mon").find_next_time(0.0)
