"""StatefulSet: stable names and order, claims, updates, history."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONTROLLERREVISIONS, PERSISTENTVOLUMECLAIMS, PODS, STATEFULSETS
from orchestrator.controllers.workloads.statefulset import StatefulSetController
from tests.controllers.harness import ControllerHarness, bare_pod, template


def statefulset(replicas: int = 3, image: str = "web:1", **spec: Any) -> Object:
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": replicas,
            "serviceName": "web",
            "selector": {"matchLabels": {"app": "web"}},
            "template": template("web", image),
            **spec,
        },
    }


CLAIM = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}


async def list_pod_names(harness: ControllerHarness) -> list[str]:
    return sorted(pod["metadata"]["name"] for pod in await harness.objects(PODS))


async def get_pod_images(harness: ControllerHarness) -> dict[str, str]:
    return {pod["metadata"]["name"]: pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS)}


async def settle_and_make_ready(harness: ControllerHarness, rounds: int) -> None:
    for _ in range(rounds):
        await harness.settle()
        await harness.make_ready()
    await harness.settle()


async def get_set_status(harness: ControllerHarness) -> Object:
    status: Object = (await harness.client.get(STATEFULSETS, "web", "default"))["status"]
    return status


async def test_a_pod_is_created_only_when_the_one_before_is_ready() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset())
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0"]
        await harness.make_ready()
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0", "web-1"]
        await settle_and_make_ready(harness, 2)
        assert await list_pod_names(harness) == ["web-0", "web-1", "web-2"]


async def test_a_pod_has_its_stable_identity() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1, ordinals={"start": 5}))
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        labels = pod["metadata"]["labels"]
        assert pod["metadata"]["name"] == "web-5"
        assert labels["statefulset.kubernetes.io/pod-name"] == "web-5"
        assert labels["apps.kubernetes.io/pod-index"] == "5"
        assert labels["controller-revision-hash"] == (await get_set_status(harness))["updateRevision"]
        assert (pod["spec"]["hostname"], pod["spec"]["subdomain"]) == ("web-5", "web")


async def test_parallel_management_creates_all_pods_at_once() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(podManagementPolicy="Parallel"))
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0", "web-1", "web-2"]


async def test_scaling_down_deletes_one_pod_at_a_time_from_the_highest() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset())
        await settle_and_make_ready(harness, 3)
        await harness.client.patch(PODS, "web-2", "default", {"metadata": {"finalizers": ["a/b"]}})
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"replicas": 1}})
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0", "web-1", "web-2"]
        await harness.client.patch(PODS, "web-2", "default", {"metadata": {"finalizers": None}})
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0"]


async def test_an_unhealthy_pod_halts_scaling_in_both_directions() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(2))
        await settle_and_make_ready(harness, 2)
        broken = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
        await harness.client.patch(PODS, "web-0", "default", broken, subresource="status")
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"replicas": 3}})
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0", "web-1"]
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"replicas": 1}})
        await harness.settle()
        assert await list_pod_names(harness) == ["web-0", "web-1"]


async def test_a_failed_pod_is_recreated_under_its_name() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1))
        await harness.settle()
        (old,) = await harness.objects(PODS)
        await harness.client.update_status(PODS, {**old, "status": {"phase": "Failed", "reason": "Evicted"}})
        await harness.settle()
        (new,) = await harness.objects(PODS)
        assert new["metadata"]["name"] == "web-0"
        assert new["metadata"]["uid"] != old["metadata"]["uid"]


async def test_each_ordinal_has_claims_that_stay_when_the_set_shrinks() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(2, volumeClaimTemplates=[CLAIM]))
        await settle_and_make_ready(harness, 2)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"replicas": 1}})
        await harness.settle()
        claims = await harness.objects(PERSISTENTVOLUMECLAIMS)
        assert [claim["metadata"]["name"] for claim in claims] == ["data-web-0", "data-web-1"]
        (pod,) = await harness.objects(PODS)
        assert pod["spec"]["volumes"] == [{"name": "data", "persistentVolumeClaim": {"claimName": "data-web-0"}}]


async def test_with_when_scaled_delete_a_claim_is_deleted_with_its_pod() -> None:
    policy = {"whenDeleted": "Retain", "whenScaled": "Delete"}
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        spec: Object = {"volumeClaimTemplates": [CLAIM], "persistentVolumeClaimRetentionPolicy": policy}
        await harness.client.create(STATEFULSETS, statefulset(2, **spec))
        await settle_and_make_ready(harness, 2)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"replicas": 1}})
        await harness.settle()
        claims = {claim["metadata"]["name"]: claim for claim in await harness.objects(PERSISTENTVOLUMECLAIMS)}
        assert claims["data-web-1"]["metadata"]["ownerReferences"][0]["name"] == "web-1"
        assert "ownerReferences" not in claims["data-web-0"]["metadata"]


async def test_with_when_deleted_delete_claims_are_deleted_with_the_set() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        policy = {"whenDeleted": "Delete", "whenScaled": "Retain"}
        spec: Object = {"volumeClaimTemplates": [CLAIM], "persistentVolumeClaimRetentionPolicy": policy}
        await harness.client.create(STATEFULSETS, statefulset(1, **spec))
        await harness.settle()
        (claim,) = await harness.objects(PERSISTENTVOLUMECLAIMS)
        assert claim["metadata"]["ownerReferences"][0]["kind"] == "StatefulSet"


@pytest.mark.parametrize(
    ("stated", "taken"),
    [
        ({"apiVersion": "v1", "kind": "Pod", "name": "backup", "uid": "1"}, True),
        ({"apiVersion": "v1", "kind": "ConfigMap", "name": "keeper", "uid": "1", "controller": True}, False),
        ({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": "1"}, False),
    ],
    ids=["another owner", "another controller", "an earlier set"],
)
async def test_the_retention_policy_respects_other_owners_of_a_claim(stated: Object, taken: bool) -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        created = await harness.client.create(STATEFULSETS, statefulset(1, volumeClaimTemplates=[CLAIM]))
        await harness.settle()
        await harness.client.patch(
            PERSISTENTVOLUMECLAIMS, "data-web-0", "default", {"metadata": {"ownerReferences": [stated]}}
        )
        policy = {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": policy})
        await harness.settle()
        (claim,) = await harness.objects(PERSISTENTVOLUMECLAIMS)
        own_reference = {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "name": "web",
            "uid": created["metadata"]["uid"],
        }
        own_reference |= {"controller": True, "blockOwnerDeletion": True}
        assert claim["metadata"]["ownerReferences"] == ([stated, own_reference] if taken else [stated])


async def set_retention(harness: ControllerHarness, when_deleted: str) -> list[str]:
    """Change the retention policy, and return the names of the claims that then have an owner."""
    policy = {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": when_deleted}}
    await harness.client.patch(STATEFULSETS, "web", "default", {"spec": policy})
    await harness.settle()
    claims = await harness.objects(PERSISTENTVOLUMECLAIMS)
    return [claim["metadata"]["name"] for claim in claims if claim["metadata"].get("ownerReferences")]


@pytest.mark.parametrize(("policy", "owned_claims"), [("OrderedReady", 1), ("Parallel", 3)])
async def test_claims_get_an_owner_in_order_but_lose_it_at_once(policy: str, owned_claims: int) -> None:
    names = ["data-web-0", "data-web-1", "data-web-2"]
    ready, unready = ({"status": {"conditions": [{"type": "Ready", "status": value}]}} for value in ("True", "False"))
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(volumeClaimTemplates=[CLAIM], podManagementPolicy=policy))
        await settle_and_make_ready(harness, 3)
        await harness.client.patch(PODS, "web-1", "default", unready, subresource="status")
        await harness.settle()
        assert await set_retention(harness, "Delete") == names[:owned_claims]
        await harness.client.patch(PODS, "web-1", "default", ready, subresource="status")
        assert await set_retention(harness, "Delete") == names
        await harness.client.patch(PODS, "web-1", "default", unready, subresource="status")
        await harness.settle()
        assert await set_retention(harness, "Retain") == []


async def test_the_next_reconcile_restores_the_owner_of_a_changed_claim() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1, volumeClaimTemplates=[CLAIM]))
        assert await set_retention(harness, "Delete") == ["data-web-0"]
        await settle_and_make_ready(harness, 1)
        change = {"metadata": {"ownerReferences": None}}
        await harness.client.patch(PERSISTENTVOLUMECLAIMS, "data-web-0", "default", change)
        await harness.settle()
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"revisionHistoryLimit": 5}})
        assert await set_retention(harness, "Delete") == ["data-web-0"]


async def test_an_update_replaces_pods_from_the_highest_and_waits_for_each() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset())
        await settle_and_make_ready(harness, 3)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await harness.settle()
        assert await get_pod_images(harness) == {"web-0": "web:1", "web-1": "web:1", "web-2": "web:2"}
        await settle_and_make_ready(harness, 3)
        assert set((await get_pod_images(harness)).values()) == {"web:2"}
        status = await get_set_status(harness)
        assert status["currentRevision"] == status["updateRevision"]
        assert status["currentReplicas"] == status["updatedReplicas"] == 3


async def test_pods_below_the_partition_keep_their_revision_even_when_replaced() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}
        await harness.client.create(STATEFULSETS, statefulset(updateStrategy=strategy))
        await settle_and_make_ready(harness, 3)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await settle_and_make_ready(harness, 3)
        assert await get_pod_images(harness) == {"web-0": "web:1", "web-1": "web:1", "web-2": "web:2"}
        await harness.client.delete(PODS, "web-0", "default")
        await settle_and_make_ready(harness, 1)
        assert (await get_pod_images(harness))["web-0"] == "web:1"
        assert (await get_set_status(harness))["currentRevision"] != (await get_set_status(harness))["updateRevision"]


async def test_with_on_delete_an_update_waits_for_manual_deletes() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(2, updateStrategy={"type": "OnDelete"}))
        await settle_and_make_ready(harness, 2)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await settle_and_make_ready(harness, 2)
        assert set((await get_pod_images(harness)).values()) == {"web:1"}
        await harness.client.delete(PODS, "web-0", "default")
        await settle_and_make_ready(harness, 1)
        assert (await get_pod_images(harness))["web-0"] == "web:2"


async def test_a_rollback_uses_the_old_revision_with_a_new_number() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1))
        await settle_and_make_ready(harness, 1)
        first = (await get_set_status(harness))["updateRevision"]
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await settle_and_make_ready(harness, 2)
        await harness.client.patch(STATEFULSETS, "web", "default", {"spec": {"template": template("web", "web:1")}})
        await settle_and_make_ready(harness, 2)
        assert (await get_set_status(harness))["currentRevision"] == first
        revisions = {
            revision["metadata"]["name"]: revision["revision"]
            for revision in await harness.objects(CONTROLLERREVISIONS)
        }
        assert len(revisions) == 2
        assert revisions[first] == 3


async def test_the_history_is_no_longer_than_its_limit() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1, revisionHistoryLimit=1))
        await settle_and_make_ready(harness, 1)
        for number in range(2, 6):
            change = {"spec": {"template": template("web", f"web:{number}")}}
            await harness.client.patch(STATEFULSETS, "web", "default", change)
            await settle_and_make_ready(harness, 2)
        assert sorted(revision["revision"] for revision in await harness.objects(CONTROLLERREVISIONS)) == [4, 5]


async def test_the_next_pod_waits_for_min_ready_seconds() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(2, minReadySeconds=10))
        await settle_and_make_ready(harness, 1)
        assert await list_pod_names(harness) == ["web-0"]
        assert (await get_set_status(harness))["availableReplicas"] == 0
        await harness.settle(11.0)
        assert await list_pod_names(harness) == ["web-0", "web-1"]
        assert (await get_set_status(harness))["availableReplicas"] == 1


async def test_a_terminating_set_counts_a_pod_as_available_after_min_ready_seconds() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(2, minReadySeconds=10))
        await harness.client.patch(STATEFULSETS, "web", "default", {"metadata": {"finalizers": ["a/b"]}})
        await harness.settle()
        await harness.client.delete(STATEFULSETS, "web", "default")
        await settle_and_make_ready(harness, 1)
        assert (await get_set_status(harness))["availableReplicas"] == 0
        await harness.settle(11.0)
        assert (await get_set_status(harness))["availableReplicas"] == 1
        assert await list_pod_names(harness) == ["web-0"]


async def test_only_orphans_with_a_name_of_the_set_are_adopted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(PODS, bare_pod("web-0", {"app": "web"}))
        await harness.client.create(PODS, bare_pod("other", {"app": "web"}))
        await harness.client.create(STATEFULSETS, statefulset(1, updateStrategy={"type": "OnDelete"}))
        await harness.settle()
        owned = {pod["metadata"]["name"]: pod["metadata"].get("ownerReferences") for pod in await harness.objects(PODS)}
        assert owned["web-0"][0]["kind"] == "StatefulSet"
        assert owned["other"] is None


async def test_a_name_taken_by_another_revision_counts_as_a_collision() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(StatefulSetController)
        await harness.client.create(STATEFULSETS, statefulset(1))
        await harness.settle()
        (revision,) = await harness.objects(CONTROLLERREVISIONS)
        await harness.client.delete(STATEFULSETS, "web", "default")
        foreign = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "x", "uid": "x", "controller": True}]
        metadata = {"name": revision["metadata"]["name"], "ownerReferences": foreign}
        await harness.client.delete(CONTROLLERREVISIONS, metadata["name"], "default")
        other = {"metadata": metadata, "data": {"spec": {}}, "revision": 1}
        await harness.client.create(CONTROLLERREVISIONS, other, "default")
        await harness.client.create(STATEFULSETS, statefulset(1))
        await harness.settle()
        assert (await get_set_status(harness))["collisionCount"] == 1
