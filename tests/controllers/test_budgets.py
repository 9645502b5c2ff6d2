"""Disruption budgets, resource quotas, and the TTL of finished Jobs."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import JOBS, PODDISRUPTIONBUDGETS, PODS, REPLICASETS, RESOURCEQUOTAS
from orchestrator.controllers.accounts.resource_quota import ResourceQuotaController
from orchestrator.controllers.jobs.ttl_after_finished import TtlAfterFinishedController
from orchestrator.controllers.workloads.disruption import DisruptionController
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from tests.controllers.harness import ControllerHarness, bare_pod, finished_job_status, replicaset, template


def budget(**spec: object) -> Object:
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, **spec},
    }


async def create_ready_replicas(harness: ControllerHarness, count: int) -> None:
    await harness.start_controller(ReplicaSetController)
    await harness.client.create(REPLICASETS, replicaset(replicas=count))
    await harness.settle()
    await harness.make_ready()
    await harness.settle()


async def get_budget_status(harness: ControllerHarness) -> Object:
    status: Object = (await harness.client.get(PODDISRUPTIONBUDGETS, "web", "default"))["status"]
    return status


async def test_a_budget_allows_evictions_down_to_min_available() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(DisruptionController)
        await create_ready_replicas(harness, 3)
        await harness.client.create(PODDISRUPTIONBUDGETS, budget(minAvailable=2))
        await harness.settle()
        status = await get_budget_status(harness)
        assert (status["disruptionsAllowed"], status["currentHealthy"], status["desiredHealthy"]) == (1, 3, 2)
        assert status["conditions"][0]["reason"] == "SufficientPods"


async def test_a_percentage_refers_to_the_size_of_the_workloads() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(DisruptionController)
        await create_ready_replicas(harness, 4)
        await harness.client.create(PODDISRUPTIONBUDGETS, budget(maxUnavailable="50%"))
        await harness.settle()
        status = await get_budget_status(harness)
        assert (status["expectedPods"], status["desiredHealthy"], status["disruptionsAllowed"]) == (4, 2, 2)


async def test_pods_without_a_workload_are_not_among_the_expected_pods() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(DisruptionController)
        await harness.client.create(PODS, bare_pod("alone", {"app": "web"}))
        await harness.client.create(PODDISRUPTIONBUDGETS, budget(maxUnavailable=1))
        await harness.settle()
        status = await get_budget_status(harness)
        assert status["disruptionsAllowed"] == 0
        assert status["conditions"][0]["reason"] == "InsufficientPods"
        await create_ready_replicas(harness, 3)
        status = await get_budget_status(harness)
        assert (status["expectedPods"], status["desiredHealthy"]) == (3, 2)
        assert status["disruptionsAllowed"] > 0


async def test_an_evicted_pod_counts_as_unhealthy_for_two_minutes() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(DisruptionController)
        await create_ready_replicas(harness, 3)
        await harness.client.create(PODDISRUPTIONBUDGETS, budget(minAvailable=2))
        await harness.settle()
        name = (await harness.objects(PODS))[0]["metadata"]["name"]
        obj = await harness.client.get(PODDISRUPTIONBUDGETS, "web", "default")
        obj["status"]["disruptedPods"] = {name: rfc3339(harness.system.clock.time())}
        await harness.client.update_status(PODDISRUPTIONBUDGETS, obj)
        await harness.settle()
        assert (await get_budget_status(harness))["disruptionsAllowed"] == 0
        await harness.settle(125.0)
        assert (await get_budget_status(harness))["disruptionsAllowed"] == 1


async def test_a_quota_counts_created_and_deleted_objects() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ResourceQuotaController)
        limits = {"resources": {"requests": {"cpu": "500m", "memory": "64Mi"}}}
        for name in ("one", "two"):
            await harness.client.create(
                PODS, bare_pod(name, {}, containers=[{"name": "c", "image": "web:1", **limits}])
            )
        hard = {"pods": "5", "requests.cpu": "2", "memory": "1Gi", "count/replicasets.apps": "3"}
        quota = {
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": {"name": "q", "namespace": "default"},
            "spec": {"hard": hard},
        }
        await harness.client.create(REPLICASETS, replicaset(replicas=0))
        await harness.client.create(RESOURCEQUOTAS, quota)
        await harness.settle()
        used = (await harness.client.get(RESOURCEQUOTAS, "q", "default"))["status"]["used"]
        assert used == {"pods": "2", "requests.cpu": "1", "memory": "128Mi", "count/replicasets.apps": "1"}
        await harness.client.delete(PODS, "one", "default")
        await harness.settle(12.0)
        used = (await harness.client.get(RESOURCEQUOTAS, "q", "default"))["status"]["used"]
        assert (used["pods"], used["requests.cpu"]) == ("1", "500m")


async def test_a_finished_job_is_deleted_after_its_ttl() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(TtlAfterFinishedController)
        job = {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": "j", "namespace": "default"},
            "spec": {"ttlSecondsAfterFinished": 30, "template": template("j", "web:1", restartPolicy="Never")},
        }
        created = await harness.client.create(JOBS, job)
        await harness.client.update_status(
            JOBS, {**created, "status": finished_job_status(harness.system.clock.time())}
        )
        await harness.settle(20.0)
        assert not (await harness.client.get(JOBS, "j", "default"))["metadata"].get("deletionTimestamp")
        await harness.settle(20.0)
        assert (await harness.client.get(JOBS, "j", "default"))["metadata"]["finalizers"] == ["foregroundDeletion"]


async def test_a_budget_follows_the_scale_of_a_workload_whose_pods_do_not_change() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(DisruptionController)
        owner = await harness.client.create(REPLICASETS, replicaset(replicas=1))
        pod = bare_pod("web-1", {"app": "web"})
        reference = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "controller": True}
        pod["metadata"]["ownerReferences"] = [reference | {key: owner["metadata"][key] for key in ("name", "uid")}]
        await harness.client.create(PODS, pod)
        await harness.client.create(PODDISRUPTIONBUDGETS, budget(maxUnavailable=1))
        await harness.make_ready()
        for replicas, allowed in (1, 1), (3, 0):
            await harness.client.patch(
                REPLICASETS, owner["metadata"]["name"], "default", {"spec": {"replicas": replicas}}
            )
            await harness.settle()
            status = await get_budget_status(harness)
            assert (status["expectedPods"], status["disruptionsAllowed"]) == (replicas, allowed)
