"""Claims and volumes beyond the plain binding: reservations, default classes, mismatches and use by pods."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    EVENTS,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    VOLUMEATTRIBUTESCLASSES,
    Kind,
)
from orchestrator.controllers.volumes.binder import BindingStep, ClaimSnapshot, plan_claim
from orchestrator.controllers.volumes.protection import is_holding_claim
from orchestrator.scheduler.volumes.info import read_claim_info, read_volume_info
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane
from tests.controllers.harness import ControllerHarness, bare_pod
from tests.controllers.machines import Machine, start_provisioner
from tests.controllers.views import view
from tests.controllers.volume_builders import claim, get_claim_binding, get_volume_phase, pod_with_claim, volume

ATTRIBUTES_CLASS = {"metadata": {"name": "fast"}, "driverName": "disks.example.com", "parameters": {"iops": "9"}}
RESERVATION = {"namespace": "default", "name": "data"}


def plan_named_volume(claim_manifest: Object, volume_manifest: Object) -> BindingStep:
    return plan_claim(view(claim_manifest), ClaimSnapshot([], view(volume_manifest), None, None))


async def get_claim(harness: ControlPlaneHarness, name: str = "data") -> Object:
    return await harness.client.get(PERSISTENTVOLUMECLAIMS, name, "default")


async def test_an_installed_default_class_wins_over_the_built_in_class_of_the_same_second(cluster):
    metadata = {"name": "topolvm", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    await cluster.client.create(STORAGECLASSES, {"metadata": metadata, "provisioner": "topolvm.io"})
    standard, installed = (entry["metadata"] for entry in (await cluster.client.list(STORAGECLASSES)).objects())
    assert standard["creationTimestamp"] == installed["creationTimestamp"]
    assert (await cluster.client.create(PERSISTENTVOLUMECLAIMS, claim()))["spec"]["storageClassName"] == "topolvm"


async def test_a_claim_without_a_class_gets_a_default_class_that_comes_later() -> None:
    async with start_control_plane("volume-binder") as harness:
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim("classless", storageClassName=""))
        await harness.client.create(STORAGECLASSES, {"metadata": {"name": "nfs"}, "provisioner": "example.com/nfs"})
        await harness.settle()
        annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
        await harness.client.patch(STORAGECLASSES, "nfs", "", {"metadata": {"annotations": annotations}})
        await harness.settle()
        stored = await get_claim(harness)
        assert stored["spec"]["storageClassName"] == "nfs"
        assert stored["metadata"]["annotations"] == {
            "volume.kubernetes.io/storage-provisioner": "example.com/nfs",
            "volume.beta.kubernetes.io/storage-provisioner": "example.com/nfs",
        }
        assert (await get_claim(harness, "classless"))["spec"]["storageClassName"] == ""


@pytest.mark.parametrize(
    ("spec", "binding"),
    [
        ({"storageClassName": "other"}, ("Bound", "reserved")),
        ({"size": "5Gi", "volumeName": "reserved"}, ("Bound", "reserved")),
        ({"size": "5Gi"}, ("Pending", "")),
    ],
    ids=["another class", "named by both", "too small"],
)
async def test_a_reserved_volume_needs_no_equal_class(spec: dict[str, Any], binding: tuple[str, str]) -> None:
    async with start_control_plane("volume-binder") as harness:
        await harness.client.create(PERSISTENTVOLUMES, volume("reserved", claimRef=RESERVATION))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(**spec))
        await harness.settle()
        assert await get_claim_binding(harness) == binding


async def test_a_claim_leaves_the_volume_with_more_access_modes_to_others() -> None:
    async with start_control_plane("volume-binder") as harness:
        await harness.client.create(PERSISTENTVOLUMES, volume("shared", accessModes=["ReadWriteOnce", "ReadWriteMany"]))
        await harness.client.create(PERSISTENTVOLUMES, volume("single", "5Gi"))
        await harness.settle()
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        assert await get_claim_binding(harness) == ("Bound", "single")


async def test_a_volume_stays_reserved_by_name_when_its_claim_is_bound_elsewhere() -> None:
    async with start_control_plane("volume-binder") as harness:
        await harness.client.create(PERSISTENTVOLUMES, volume("first"))
        stored = await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="first"))
        await harness.settle()
        reference = RESERVATION | {"uid": stored["metadata"]["uid"]}
        await harness.client.create(PERSISTENTVOLUMES, volume("second", claimRef=reference))
        await harness.settle()
        assert await get_volume_phase(harness, "second") == "Available"
        assert (await harness.client.get(PERSISTENTVOLUMES, "second"))["spec"]["claimRef"] == RESERVATION


@pytest.mark.parametrize(
    ("spec", "cause"),
    [
        ({"size": "5Gi"}, "requested PV is too small"),
        ({"storageClassName": "other"}, "storageClassName does not match"),
        ({"volumeAttributesClassName": "fast"}, "volumeAttributesClassName does not match"),
        ({"volumeMode": "Block"}, "incompatible volumeMode"),
        ({"accessModes": ["ReadWriteMany"]}, "incompatible accessMode"),
    ],
)
def test_a_mismatch_names_its_cause(spec: dict[str, Any], cause: str) -> None:
    step = plan_named_volume(claim(volumeName="v", **spec), volume("v"))
    assert (step.request, step.event.message) == (None, f'Cannot bind to requested volume "v": {cause}')


def test_the_scheduler_matches_the_attributes_class_too() -> None:
    fast_claim, available = read_claim_info(claim(volumeAttributesClassName="fast")), {"status": {"phase": "Available"}}
    assert not read_volume_info(volume("v") | available).satisfies(fast_claim)
    assert read_volume_info(volume("v", volumeAttributesClassName="fast") | available).satisfies(fast_claim)


@pytest.mark.parametrize(("volume_name", "reason"), [("v", "ClaimMisbound"), ("", "ClaimLost")])
def test_a_bound_claim_without_a_volume_of_its_own_is_lost(volume_name: str, reason: str) -> None:
    bound = claim(volumeName=volume_name)
    bound["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    assert plan_named_volume(bound, volume("v", claimRef=RESERVATION | {"name": "other"})).event.reason == reason


def test_a_delayed_claim_names_its_pods_and_takes_no_free_volume_instead_of_its_reserved_one() -> None:
    delayed = view({"metadata": {"name": "late"}, "volumeBindingMode": "WaitForFirstConsumer"})
    free = volume("free", storageClassName="late") | {"status": {"phase": "Available"}}
    volumes = [view(volume("small", "1Mi", claimRef=RESERVATION)), view(free)]
    step = plan_claim(view(claim(storageClassName="late")), ClaimSnapshot(volumes, None, delayed, None, "", ["a", "b"]))
    assert step.request is None
    assert (step.event.reason, step.event.message) == ("WaitForPodScheduled", "waiting for pods a,b to be scheduled")


async def test_a_finished_pod_leaves_its_claim_unused_but_prevents_its_removal() -> None:
    async def get_unused_status() -> str:
        await harness.settle()
        (condition,) = (await get_claim(harness))["status"]["conditions"]
        assert condition["type"] == "Unused"
        return condition["status"]

    async with start_control_plane("volume-binder", "claim-protection", "serviceaccount") as harness:
        await harness.client.create(PERSISTENTVOLUMES, volume("v"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        assert await get_unused_status() == "True"
        await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
        assert await get_unused_status() == "False"
        await harness.client.patch(PODS, "user", "default", {"status": {"phase": "Succeeded"}}, subresource="status")
        assert await get_unused_status() == "True"
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert len(await harness.objects(PERSISTENTVOLUMECLAIMS)) == 1
        await harness.client.delete(PODS, "user", "default")
        await harness.settle()
        assert await harness.objects(PERSISTENTVOLUMECLAIMS) == []


@pytest.mark.parametrize(("owner", "grace", "holds"), [("p", 30, True), ("p", 0, False), ("other", 30, False)])
def test_an_ephemeral_claim_is_held_only_by_its_owner_until_that_has_stopped(
    owner: str, grace: int, holds: bool
) -> None:
    pod, ephemeral = bare_pod("p", {}, nodeName="n1", volumes=[{"name": "v", "ephemeral": {}}]), claim("p-v")
    pod["metadata"] |= {"uid": "p", "deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": grace}
    reference = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": owner, "controller": True}
    ephemeral["metadata"]["ownerReferences"] = [reference]
    assert is_holding_claim(view(pod), view(ephemeral)) is holds


@pytest.mark.parametrize(
    ("kind", "manifest", "finalizer"),
    [
        (PERSISTENTVOLUMECLAIMS, claim(), "kubernetes.io/pvc-protection"),
        (PERSISTENTVOLUMES, volume("pv"), "kubernetes.io/pv-protection"),
        (VOLUMEATTRIBUTESCLASSES, ATTRIBUTES_CLASS, "kubernetes.io/vac-protection"),
    ],
)
async def test_a_removed_protection_finalizer_is_restored(kind: Kind, manifest: Object, finalizer: str) -> None:
    async with start_control_plane("claim-protection", "volume-protection", "attributes-protection") as harness:
        metadata = (await harness.client.create(kind, manifest))["metadata"]
        identity = metadata["name"], metadata.get("namespace", "")
        await harness.client.patch(kind, *identity, {"metadata": {"finalizers": None}})
        await harness.settle()
        assert (await harness.client.get(kind, *identity))["metadata"]["finalizers"] == [finalizer]


async def test_a_claim_of_another_driver_is_told_that_its_expansion_is_external() -> None:
    async with ControllerHarness.start() as harness:
        await start_provisioner(harness, Machine("n1"))
        bound = await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="pv"))
        status = {"phase": "Bound", "capacity": {"storage": "1Mi"}}
        await harness.client.update_status(PERSISTENTVOLUMECLAIMS, {**bound, "status": status})
        await harness.settle()
        assert [event["reason"] for event in await harness.objects(EVENTS)] == ["ExternalExpanding"]
