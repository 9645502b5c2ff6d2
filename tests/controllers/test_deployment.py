"""Deployment: rollouts within their limits, history, pausing, scaling, conditions."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEPLOYMENTS, PODS, REPLICASETS
from orchestrator.controllers.workloads.deployment import DeploymentController, build_change_patch
from orchestrator.controllers.workloads.deployment_plan import ReplicaSetChange
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from tests.controllers.harness import ControllerHarness, deployment, replicaset, template

REVISION = "deployment.kubernetes.io/revision"


async def start_with_deployment(harness: ControllerHarness, obj: Object) -> None:
    await harness.start_controller(ReplicaSetController)
    await harness.start_controller(DeploymentController)
    await harness.client.create(DEPLOYMENTS, obj)
    await converge(harness)


async def converge(harness: ControllerHarness, rounds: int = 12) -> None:
    for _ in range(rounds):
        await harness.settle(0.5)
        if not await harness.make_ready():
            return


async def get_deployment(harness: ControllerHarness) -> Object:
    return await harness.client.get(DEPLOYMENTS, "web", "default")


def get_condition(obj: Object, condition_type: str) -> Object:
    return next(entry for entry in obj["status"]["conditions"] if entry["type"] == condition_type)


async def set_image(harness: ControllerHarness, image: str) -> None:
    change = {"spec": {"template": {"spec": {"containers": [{"name": "c", "image": image}]}}}}
    await harness.client.patch(DEPLOYMENTS, "web", "default", change)


async def test_a_deployment_creates_one_replicaset_and_becomes_available() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=3))
        obj = await get_deployment(harness)
        (rs,) = await harness.objects(REPLICASETS)
        assert obj["status"]["availableReplicas"] == obj["status"]["updatedReplicas"] == 3
        assert get_condition(obj, "Available")["status"] == "True"
        assert get_condition(obj, "Progressing")["reason"] == "NewReplicaSetAvailable"
        assert obj["metadata"]["annotations"][REVISION] == rs["metadata"]["annotations"][REVISION] == "1"
        assert rs["metadata"]["labels"]["pod-template-hash"] == rs["metadata"]["name"].removeprefix("web-")


async def test_a_rolling_update_stays_within_surge_and_unavailable() -> None:
    async with ControllerHarness.start() as harness:
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
        await start_with_deployment(harness, deployment(replicas=4, strategy=strategy))
        await set_image(harness, "web:2")
        for _ in range(20):
            await harness.settle(0.3)
            pods = await harness.objects(PODS)
            ready = [pod for pod in pods if pod.get("status", {}).get("conditions")]
            assert len(pods) <= 5
            assert len(ready) >= 4
            await harness.make_ready()
        images = {pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS)}
        assert images == {"web:2"}
        assert (await get_deployment(harness))["metadata"]["annotations"][REVISION] == "2"


async def test_a_stale_replicaset_status_does_not_break_max_unavailable() -> None:
    """The ReplicaSet controller does not run, so the old status still counts the pod that was scaled away."""
    async with ControllerHarness.start() as harness:

        async def report_available(name: str, count: int) -> None:
            status = dict.fromkeys(("replicas", "readyReplicas", "availableReplicas"), count)
            await harness.client.patch(REPLICASETS, name, "default", {"status": status}, subresource="status")
            await harness.settle()

        async def read_sizes() -> dict[str, int]:
            return {rs["metadata"]["name"]: rs["spec"]["replicas"] for rs in await harness.objects(REPLICASETS)}

        await harness.start_controller(DeploymentController)
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 2, "maxUnavailable": 1}}
        await harness.client.create(DEPLOYMENTS, deployment(replicas=6, strategy=strategy))
        await harness.settle()
        (old_name,) = await read_sizes()
        await report_available(old_name, 6)
        await set_image(harness, "web:2")
        await harness.settle()
        (new_name,) = (await read_sizes()).keys() - {old_name}
        assert await read_sizes() == {old_name: 5, new_name: 3}
        await report_available(new_name, 2)
        assert await read_sizes() == {old_name: 3, new_name: 5}


async def test_a_late_write_does_not_apply_to_a_newer_spec() -> None:
    """The patch requires the generation that was read; otherwise it would revert the scaling in between."""
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=4))
        cache = await harness.informers.synced(REPLICASETS)
        await harness.settle()
        earlier = cache.list()[0]
        await converge(harness)
        later = cache.list()[0]
        assert later.revision > earlier.revision
        (accepted,) = await harness.client.batch(
            [build_change_patch(ReplicaSetChange(earlier, {"a/b": "c"}, {"replicas": 3}))]
        )
        assert accepted.code == 200
        (late,) = await harness.client.batch([build_change_patch(ReplicaSetChange(later, {}, {"replicas": 4}))])
        assert late.code == 422
        (rs,) = await harness.objects(REPLICASETS)
        assert rs["spec"]["replicas"] == 3
        assert rs["metadata"]["annotations"] == {"a/b": "c"}


async def test_recreate_creates_no_new_pod_before_the_last_old_one_has_ended() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=2, strategy={"type": "Recreate"}))
        await set_image(harness, "web:2")
        for _ in range(30):
            await harness.settle(0.02)
            images = {pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS)}
            assert len(images) <= 1
        assert images == {"web:2"}


async def test_a_rollback_uses_the_old_replicaset_with_a_new_revision() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=2))
        await set_image(harness, "web:2")
        await converge(harness)
        await set_image(harness, "web:1")
        await converge(harness)
        by_revision = {rs["metadata"]["annotations"][REVISION]: rs for rs in await harness.objects(REPLICASETS)}
        assert set(by_revision) == {"2", "3"}
        assert by_revision["3"]["spec"]["template"]["spec"]["containers"][0]["image"] == "web:1"
        assert by_revision["3"]["metadata"]["annotations"]["deployment.kubernetes.io/revision-history"] == "1"
        assert by_revision["3"]["spec"]["replicas"] == 2


async def test_a_paused_deployment_scales_but_does_not_roll() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=2))
        await harness.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"paused": True}})
        await set_image(harness, "web:2")
        await harness.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 4}})
        await converge(harness)
        images = [pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS)]
        assert images == ["web:1"] * 4
        assert get_condition(await get_deployment(harness), "Progressing")["reason"] == "DeploymentPaused"
        await harness.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"paused": False}})
        await converge(harness)
        assert {pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS)} == {"web:2"}


async def test_a_rollout_without_progress_exceeds_its_deadline() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=2, progressDeadlineSeconds=30))
        await set_image(harness, "web:2")
        await harness.settle(40.0)
        assert get_condition(await get_deployment(harness), "Progressing")["reason"] == "ProgressDeadlineExceeded"


async def test_history_beyond_the_limit_is_deleted_oldest_first() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_deployment(harness, deployment(replicas=1, revisionHistoryLimit=1))
        for number in range(2, 5):
            await set_image(harness, f"web:{number}")
            await converge(harness)
        await harness.settle(2.0)
        revisions = sorted(rs["metadata"]["annotations"][REVISION] for rs in await harness.objects(REPLICASETS))
        assert revisions == ["3", "4"]


async def test_scaling_during_a_rollout_is_proportional() -> None:
    async with ControllerHarness.start() as harness:
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 3, "maxUnavailable": 2}}
        await start_with_deployment(harness, deployment(replicas=10, strategy=strategy))
        await set_image(harness, "web:broken")
        await harness.settle(1.0)
        before = sorted(rs["spec"]["replicas"] for rs in await harness.objects(REPLICASETS))
        assert before == [5, 8]
        await harness.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 15}})
        await harness.settle(0.02)
        for _ in range(5):
            await harness.settle(0.02)
        after = sorted(rs["spec"]["replicas"] for rs in await harness.objects(REPLICASETS))
        assert sum(after) == 18
        assert after == [7, 11]


async def test_a_hash_collision_is_counted_and_leads_to_another_name() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.start_controller(DeploymentController)
        paused = await harness.client.create(DEPLOYMENTS, deployment(replicas=1, paused=True))
        await harness.settle()
        from orchestrator.controllers.workloads.deployment_revisions import template_hash

        name = f"web-{template_hash(paused['spec']['template'], 0)}"
        other = {
            "apiVersion": "apps/v1",
            "kind": "ReplicaSet",
            "metadata": {"name": name, "namespace": "default"},
            "spec": {
                "replicas": 0,
                "selector": {"matchLabels": {"app": "other"}},
                "template": template("other", "other:1"),
            },
        }
        await harness.client.create(REPLICASETS, other)
        await harness.client.patch(DEPLOYMENTS, "web", "default", {"spec": {"paused": False}})
        await converge(harness)
        assert (await get_deployment(harness))["status"]["collisionCount"] == 1
        assert (await get_deployment(harness))["status"]["availableReplicas"] == 1


def test_a_long_template_has_a_hash_of_its_whole_content():
    from orchestrator.controllers.workloads.deployment_revisions import MAX_FNV_BYTES, template_hash

    def hash_text(suffix, collisions=0):
        return template_hash({"text": "a" * MAX_FNV_BYTES + suffix}, collisions)

    assert hash_text("a") == hash_text("a")
    assert len({hash_text("a"), hash_text("b"), hash_text("a", collisions=1)}) == 3
