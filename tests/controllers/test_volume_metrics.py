"""The binder times the work of provisioners."""

from orchestrator.api.volumes import PROVISIONED_BY
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, STORAGECLASSES
from orchestrator.controllers.volumes.binder import VolumeBinder
from tests.controllers.harness import ControllerHarness
from tests.controllers.volume_builders import claim, read_samples

DRIVER = "disks.example.com"


async def test_the_provisioning_and_the_deletion_of_a_volume_are_timed():
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(STORAGECLASSES, {"metadata": {"name": "disks"}, "provisioner": DRIVER})
        created = await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(storageClassName="disks"))
        await harness.settle(30.5)
        spec = {
            "accessModes": created["spec"]["accessModes"],
            "capacity": created["spec"]["resources"]["requests"],
            "claimRef": {key: created["metadata"][key] for key in ("name", "namespace", "uid")},
            "csi": {"driver": DRIVER, "volumeHandle": "disk"},
            "persistentVolumeReclaimPolicy": "Delete",
            "storageClassName": "disks",
        }
        metadata = {"name": "pv", "annotations": {PROVISIONED_BY: DRIVER}}
        await harness.client.create(PERSISTENTVOLUMES, {"metadata": metadata, "spec": spec})
        await harness.settle(100)
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle(10.5)
        await harness.client.delete(PERSISTENTVOLUMES, "pv")
        await harness.settle()
        durations = read_samples(harness, "volume_operation_total_seconds")
        assert durations == {(DRIVER, "provision"): (1, 30), (DRIVER, "delete"): (1, 10)}
