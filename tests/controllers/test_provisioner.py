"""Local volumes: which machine creates, holds and removes a directory, and the volumes of earlier releases."""

import pytest

from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY, list_volume_nodes
from orchestrator.client.kinds import (
    DEPLOYMENTS,
    EVENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
)
from orchestrator.controllers.volumes.binder import VolumeBinder
from orchestrator.controllers.volumes.default_class import build_default_storage_class
from orchestrator.controllers.volumes.local_path import LOCAL_PATH_PROVISIONER
from orchestrator.controllers.volumes.provisioner import NODE_RETRY_SECONDS
from tests.controllers.harness import ControllerHarness
from tests.controllers.machines import BASE, Machine, add_nodes, start_provisioner
from tests.controllers.volume_builders import claim, get_claim_binding, pod_with_claim, volume
from tests.e2e.workloads import deployment

LEGACY_DIRECTORY = "default-data-pvc-1"


@pytest.fixture
async def harness():
    async with ControllerHarness.start() as harness:
        await harness.client.create(STORAGECLASSES, build_default_storage_class())
        await harness.start_controller(VolumeBinder)
        yield harness


async def create_claim(harness, name="data"):
    await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(name, storageClassName="standard"))
    await harness.settle()


async def delete_claim(harness):
    await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
    await harness.settle()


async def create_legacy_volume(harness, base=BASE):
    source = {"path": f"{base}/{LEGACY_DIRECTORY}", "type": "DirectoryOrCreate"}
    manifest = volume("pvc-1", hostPath=source, persistentVolumeReclaimPolicy="Delete")
    manifest["metadata"]["annotations"] = {PROVISIONED_BY: LOCAL_PROVISIONER}
    await harness.client.create(PERSISTENTVOLUMES, manifest)
    await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="pvc-1", storageClassName=""))
    await harness.settle()


async def get_holders(harness):
    await harness.settle()
    (provisioned,) = await harness.objects(PERSISTENTVOLUMES)
    return list_volume_nodes(provisioned["spec"])


async def wait_for_retry(harness):
    await harness.system.clock.sleep(NODE_RETRY_SECONDS)
    await harness.settle()


async def list_warnings(harness):
    await wait_for_retry(harness)
    return {event["message"] for event in await harness.objects(EVENTS) if event["type"] == "Warning"}


@pytest.mark.parametrize("nodes", [("n1",), ("n1", "n2", "n3")])
async def test_the_only_machine_holds_a_volume_from_its_creation_to_its_removal(harness, nodes):
    machine = Machine(*nodes)
    await start_provisioner(harness, machine)
    await create_claim(harness)
    phase, name = await get_claim_binding(harness)
    assert (phase, await get_holders(harness)) == ("Bound", list(nodes))
    provisioned = await harness.client.get(PERSISTENTVOLUMES, name)
    assert provisioned["spec"]["hostPath"] == {"path": f"{BASE}/default-data-{name}", "type": "Directory"}
    assert list(machine.directories) == [f"default-data-{name}"]
    await delete_claim(harness)
    assert (machine.directories, await harness.objects(PERSISTENTVOLUMES)) == ({}, [])


async def test_the_longest_claim_name_fits_into_a_directory_name(harness):
    machine = Machine("n1")
    await start_provisioner(harness, machine)
    await create_claim(harness, "a" * 253)
    assert [len(name) <= 254 for name in machine.directories] == [True]


async def test_among_several_machines_the_first_consumer_decides(harness):
    first, second = Machine("n1"), Machine("n2")
    await start_provisioner(harness, first, second)
    await create_claim(harness)
    assert ((await get_claim_binding(harness))[0], await get_holders(harness)) == ("Bound", [])
    await harness.client.create(PODS, pod_with_claim(nodeName="n2"))
    assert await get_holders(harness) == ["n2"]
    assert (len(first.directories), len(second.directories)) == (0, 1)
    await harness.client.delete(PODS, "user", "default", grace_seconds=0)
    await delete_claim(harness)
    assert (second.directories, await harness.objects(PERSISTENTVOLUMES)) == ({}, [])


async def test_a_replica_on_another_machine_is_deleted_when_the_volume_is_placed(harness):
    first, second = Machine("n1"), Machine("n2")
    await start_provisioner(harness, first, second)
    await create_claim(harness)
    first.error = second.error = "not yet"
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "u", "controller": True}
    for node in ("n1", "n2"):
        pod = pod_with_claim(f"on-{node}", nodeName=node)
        pod["metadata"]["ownerReferences"] = [owner]
        await harness.client.create(PODS, pod)
    await harness.settle()
    first.error = second.error = ""
    await wait_for_retry(harness)
    remaining = [pod for pod in await harness.objects(PODS) if "deletionTimestamp" not in pod["metadata"]]
    assert [pod["spec"]["nodeName"] for pod in remaining] == await get_holders(harness)


async def test_a_claim_stays_pending_until_its_directory_exists(harness):
    machine = Machine("n1")
    machine.error = "disk full"
    await start_provisioner(harness, machine)
    await create_claim(harness)
    assert await list_warnings(harness) == {"node n1 cannot create the volume's directory: disk full"}
    assert await harness.objects(PERSISTENTVOLUMES) == []
    machine.error = ""
    await wait_for_retry(harness)
    assert await get_holders(harness) == ["n1"]


async def test_a_directory_that_cannot_be_removed_keeps_its_volume(harness):
    machine = Machine("n1")
    await start_provisioner(harness, machine)
    await create_claim(harness)
    machine.error = "busy"
    await delete_claim(harness)
    assert await list_warnings(harness) == {"node n1 cannot remove the volume's directory: busy"}
    await harness.client.delete(NODES, "n1")
    assert "cannot remove the volume's directory: node n1 is not in the cluster" in await list_warnings(harness)
    assert [item["status"]["phase"] for item in await harness.objects(PERSISTENTVOLUMES)] == ["Released"]


@pytest.mark.parametrize(
    ("first_has_files", "second_has_files", "consumer", "expected"),
    [
        (None, True, "", ["n2"]),
        (True, False, "n2", ["n1"]),
        (True, True, "n2", ["n2"]),
        (False, False, "n2", ["n2"]),
        (None, None, "n2", ["n2"]),
        (True, True, "", []),
    ],
)
async def test_a_legacy_volume_gets_the_machine_with_its_files(
    harness, first_has_files, second_has_files, consumer, expected
):
    machines = Machine("n1"), Machine("n2")
    for machine, has_files in zip(machines, (first_has_files, second_has_files), strict=True):
        machine.directories = {} if has_files is None else {LEGACY_DIRECTORY: has_files}
    await create_legacy_volume(harness)
    if consumer:
        await harness.client.create(PODS, pod_with_claim(nodeName=consumer))
    await start_provisioner(harness, *machines)
    assert await get_holders(harness) == expected
    ambiguity = {"nodes n1 and n2 have different files for this volume; set its nodeAffinity to choose"}
    assert await list_warnings(harness) == (set() if expected else ambiguity)


async def test_a_legacy_volume_waits_for_a_machine_that_may_hold_it(harness):
    first, second = Machine("n1"), Machine("n2")
    second.directories, second.error = {LEGACY_DIRECTORY: True}, "unreachable"
    await create_legacy_volume(harness)
    await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
    await start_provisioner(harness, first, second)
    assert (await get_holders(harness), first.directories) == ([], {})
    second.error = ""
    await wait_for_retry(harness)
    assert await get_holders(harness) == ["n2"]


@pytest.mark.parametrize(("base", "phase"), [(BASE, "Running"), ("/before/the/move/claims", "Pending")])
async def test_the_lost_directory_of_a_legacy_volume_is_not_created_again(harness, base, phase):
    machine = Machine("n1")
    await create_legacy_volume(harness, base)
    pod = await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
    await harness.client.update_status(PODS, pod | {"status": {"phase": phase}})
    await start_provisioner(harness, machine)
    message = f"no node has the volume's directory; restore or create {base}/{LEGACY_DIRECTORY}"
    assert (await list_warnings(harness), machine.directories) == ({message}, {})


async def restore_unused_claim(harness, *, has_volume):
    """Start from a state that knows no directory of a claim. Returns the name that the directory would have."""
    created = await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(storageClassName="standard"))
    if has_volume:
        provisioner = await start_provisioner(harness, Machine("a"), Machine("b"))
        await harness.settle()
        await harness.system.stop_actor(provisioner)
        for name in ("a", "b"):
            await harness.client.delete(NODES, name)
    await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
    await harness.settle(60)
    return f"default-data-pvc-{created['metadata']['uid']}"


@pytest.mark.parametrize("has_volume", [True, False])
@pytest.mark.parametrize("has_files", [True, False])
async def test_after_a_restore_a_claim_waits_for_the_machine_that_may_have_its_files(harness, has_volume, has_files):
    first, second = Machine("n1"), Machine("n2")
    directory = await restore_unused_claim(harness, has_volume=has_volume)
    second.directories, second.error = {directory: True} if has_files else {}, "it is off"
    await start_provisioner(harness, first, second, started_at=harness.system.clock.time())
    assert any("node n2" in text and "may have files of this claim" in text for text in await list_warnings(harness))
    assert first.directories == {}
    second.error = ""
    await wait_for_retry(harness)
    assert (await get_holders(harness), len(first.directories)) == ((["n2"], 0) if has_files else (["n1"], 1))


async def test_a_claim_from_after_the_start_waits_for_no_other_machine(harness):
    first, second = Machine("n1"), Machine("n2")
    second.error = "it is off"
    await start_provisioner(harness, first, second, started_at=harness.system.clock.time())
    await create_claim(harness)
    await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
    assert await get_holders(harness) == ["n1"]


@pytest.mark.parametrize("has_volume", [True, False])
async def test_after_a_restore_a_claim_waits_for_a_machine_that_joined_after_the_backup(harness, has_volume):
    first, late = Machine("n1"), Machine("late")
    late.directories = {await restore_unused_claim(harness, has_volume=has_volume): True}
    options = {"started_at": harness.system.clock.time(), "list_missing_nodes": lambda created: ["late"]}
    await start_provisioner(harness, first, late, unregistered=[late], **options)
    assert any("node late was in the cluster before" in text for text in await list_warnings(harness))
    await add_nodes(harness, late)
    await wait_for_retry(harness)
    assert (await get_holders(harness), first.directories) == (["late"], {})


async def create_local_path_claim(harness, **fields):
    storage_class = {"metadata": {"name": "fast"}, "provisioner": LOCAL_PATH_PROVISIONER, **fields}
    await harness.client.create(STORAGECLASSES, storage_class)
    await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(storageClassName="fast"))
    await harness.settle()


async def install_real_provisioner(harness, *args):
    container = {"name": "main", "image": "rancher/local-path-provisioner:v0.0.32", "args": list(args)}
    await harness.client.create(DEPLOYMENTS, deployment("real", container, 1), "default")


async def test_a_local_path_class_can_ask_for_volumes_of_the_type_local(harness):
    await start_provisioner(harness, machine := Machine("n1"), serves_local_path=True)
    await create_local_path_claim(harness, metadata={"name": "fast", "annotations": {"defaultVolumeType": "local"}})
    [volume] = await harness.objects(PERSISTENTVOLUMES)
    assert [f"/data/claims/{name}" for name in machine.directories] == [volume["spec"]["local"]["path"]]
    await delete_claim(harness)
    assert (await harness.objects(PERSISTENTVOLUMES), machine.directories) == ([], {})


async def test_a_class_that_names_the_place_of_its_data_gets_no_volume_in_the_data_directory(harness):
    await start_provisioner(harness, machine := Machine("n1"), serves_local_path=True)
    await create_local_path_claim(harness, parameters={"nodePath": "/mnt/large-disk"})
    [warning] = await list_warnings(harness)
    assert "install local-path-provisioner" in warning
    assert (await harness.objects(PERSISTENTVOLUMES), machine.directories) == ([], {})


async def test_a_local_path_volume_grows_and_is_removed_even_after_the_real_provisioner_came(harness):
    machine = Machine("n1")
    await start_provisioner(harness, machine, serves_local_path=True)
    await create_local_path_claim(harness, allowVolumeExpansion=True, parameters={"pathPattern": "a"})
    assert await list_warnings(harness) == {"the built-in provisioner ignores the parameters pathPattern of the class"}
    await install_real_provisioner(harness)
    change = {"spec": {"resources": {"requests": {"storage": "9Gi"}}}}
    await harness.client.patch(PERSISTENTVOLUMECLAIMS, "data", "default", change)
    assert await get_holders(harness) == ["n1"]
    assert (await harness.objects(PERSISTENTVOLUMES))[0]["spec"]["capacity"] == {"storage": "9Gi"}
    await delete_claim(harness)
    assert (await harness.objects(PERSISTENTVOLUMES), machine.directories) == ([], {})


@pytest.mark.parametrize(
    ("args", "volumes"),
    [((), 0), ((f"--provisioner-name={LOCAL_PATH_PROVISIONER}",), 0), (("--provisioner-name", "a.test/b"), 1)],
)
async def test_local_path_claims_are_left_to_the_real_provisioner_while_it_is_installed(harness, args, volumes):
    await start_provisioner(harness, Machine("n1"), serves_local_path=True)
    await install_real_provisioner(harness, *args)
    await create_local_path_claim(harness)
    assert len(await harness.objects(PERSISTENTVOLUMES)) == volumes
    await harness.client.delete(DEPLOYMENTS, "real", "default")
    await wait_for_retry(harness)
    assert await get_holders(harness) == ["n1"]


async def test_only_a_daemon_provisions_local_path_claims(harness):
    await start_provisioner(harness, Machine("n1"))
    await create_local_path_claim(harness)
    assert await harness.objects(PERSISTENTVOLUMES) == []
