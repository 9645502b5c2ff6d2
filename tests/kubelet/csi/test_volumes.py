"""Volumes of a CSI driver over its real socket: registration, mounts, growth, restarts."""

import asyncio
import json
import os
import stat
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("grpclib")


from grpclib.const import Status

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import (
    CSINODES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SECRETS,
    VOLUMEATTACHMENTS,
)
from orchestrator.kubelet.csi import api_pb2 as api
from orchestrator.kubelet.csi import drivers, volumes
from orchestrator.kubelet.csi.driver import CsiDriver, GrpcSocket
from orchestrator.kubelet.csi.volume_spec import attachment_name
from orchestrator.kubelet.devices import connection
from orchestrator.kubelet.pods.pod import Pod, PodMetadata, PodSpec
from orchestrator.kubelet.runtime.errors import PodRejection, RuntimeFailure
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.csi.driver import NAME, TOPOLOGY
from tests.kubelet.csi.harness import HANDLE, NODE, start_node
from tests.kubelet.lossy_relay import start_lossy_relay
from tests.kubelet.volumes.harness import PLACEMENT
from tests.support.degradations import read_causes, run_in_actor
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop
VOLUME = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}


def pod(name: str = "p", uid: str = "u1") -> Pod:
    return Pod(
        PodMetadata(name=name, uid=uid, namespace="default"), PodSpec(containers=[], service_account_name="default")
    )


async def create_bound_claim(client: Client, size: str = "1Gi", **source: Any) -> Object:
    """A bound claim with its volume."""
    metadata = {"name": "data", "namespace": "default"}
    status = {"phase": "Bound", "capacity": {"storage": size}}
    spec = {"volumeName": "pv", "accessModes": ["ReadWriteOnce"]}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec, "status": status}
    await client.create(PERSISTENTVOLUMECLAIMS, claim)
    csi = {"driver": NAME, "volumeHandle": HANDLE, "volumeAttributes": {"tier": "gold"}, **source}
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": size}, "csi": csi, "mountOptions": ["noatime"]}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": spec}
    return await client.create(PERSISTENTVOLUMES, volume)


async def test_a_registered_driver_is_in_the_csinode_and_the_nodes_labels() -> None:
    async with start_node() as machine:
        [csi_node] = (await machine.client.list(CSINODES)).objects()
        entry = {"name": NAME, "nodeID": NODE, "topologyKeys": [TOPOLOGY], "allocatable": {"count": 10}}
        assert csi_node["spec"]["drivers"] == [entry]
        node = await machine.client.get(NODES, NODE)
        assert node["metadata"]["labels"] == {TOPOLOGY: NODE}
        assert json.loads(node["metadata"]["annotations"]["csi.volume.kubernetes.io/nodeid"]) == {NAME: NODE}


async def test_a_driver_whose_socket_is_gone_leaves_the_csinode() -> None:
    async with start_node() as machine:
        (machine.root.real / "plugins_registry/driver.sock").unlink()

        async def is_unregistered() -> bool:
            return not (await machine.client.get(CSINODES, NODE))["spec"]["drivers"]

        await wait_until(is_unregistered)
        with pytest.raises(RuntimeFailure, match="not found in the list of registered CSI drivers"):
            machine.csi.drivers.get(NAME)


async def test_a_claimed_volume_is_staged_once_and_published_for_each_pod() -> None:
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        for uid in ("u1", "u2"):
            assert await machine.mounts.prepare(pod(uid=uid), VOLUME, VolumeAccess())
        [staged] = machine.asked("NodeStageVolume")
        assert (staged.volume_id, dict(staged.volume_context)) == (HANDLE, {"tier": "gold"})
        assert list(staged.volume_capability.mount.mount_flags) == ["noatime"]
        assert [request.target_path for request in machine.asked("NodePublishVolume")] == [
            str(machine.target("u1")),
            str(machine.target("u2")),
        ]
        await machine.mounts.release("u1")
        assert machine.asked("NodeUnstageVolume") == []
        await machine.mounts.release("u2")
        assert [request.staging_target_path for request in machine.asked("NodeUnstageVolume")] == [
            staged.staging_target_path
        ]
        assert not machine.target("u1").exists()
        assert list((machine.root.real / "plugins").rglob("globalmount")) == []


async def test_an_attached_volume_waits_for_its_attachment_and_is_in_use() -> None:
    async with start_node(attachRequired=True) as machine:
        await create_bound_claim(machine.client)
        mounting = asyncio.create_task(machine.mounts.prepare(pod(), VOLUME, VolumeAccess()))

        async def is_in_use() -> bool:
            return "volumesInUse" in (await machine.client.get(NODES, NODE)).get("status", {})

        await wait_until(is_in_use)
        assert machine.asked("NodeStageVolume") == []
        status = {"attached": True, "attachmentMetadata": {"device": "/dev/x"}}
        metadata = {"name": attachment_name(HANDLE, NAME, NODE)}
        attachment = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "VolumeAttachment",
            "metadata": metadata,
            "status": status,
        }
        await machine.client.create(VOLUMEATTACHMENTS, attachment)
        await mounting
        assert dict(machine.asked("NodePublishVolume")[0].publish_context) == {"device": "/dev/x"}
        assert (await machine.client.get(NODES, NODE))["status"]["volumesInUse"] == [
            f"kubernetes.io/csi/{NAME}^{HANDLE}"
        ]
        await machine.mounts.release("u1")

        async def is_unused() -> bool:
            return not (await machine.client.get(NODES, NODE))["status"].get("volumesInUse")

        await wait_until(is_unused)


async def test_an_ephemeral_volume_learns_of_its_pod_and_gets_the_secret() -> None:
    async with start_node(podInfoOnMount=True) as machine:
        metadata = {"name": "key", "namespace": "default"}
        await machine.client.create(
            SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"a": "Yg=="}}
        )
        source = {"driver": NAME, "readOnly": True, "nodePublishSecretRef": {"name": "key"}}
        await machine.mounts.prepare(pod(), {"name": "scratch", "csi": source}, VolumeAccess())
        [request] = machine.asked("NodePublishVolume")
        assert request.readonly
        assert dict(request.secrets) == {"a": "b"}
        assert dict(request.volume_context) == {
            "csi.storage.k8s.io/pod.name": "p",
            "csi.storage.k8s.io/pod.namespace": "default",
            "csi.storage.k8s.io/pod.uid": "u1",
            "csi.storage.k8s.io/serviceAccount.name": "default",
            "csi.storage.k8s.io/ephemeral": "true",
        }


async def test_an_ephemeral_volume_needs_a_driver_that_offers_it() -> None:
    async with start_node(volumeLifecycleModes=["Persistent"]) as machine:
        with pytest.raises(RuntimeFailure, match='volume mode "Ephemeral" not supported'):
            await machine.mounts.prepare(pod(), {"name": "scratch", "csi": {"driver": NAME}}, VolumeAccess())


@pytest.mark.parametrize(("policy", "applied"), [("File", True), ("None", False), ("ReadWriteOnceWithFSType", False)])
async def test_the_files_get_the_group_that_the_driver_allows(policy: str, applied: bool) -> None:
    async with start_node(fsGroupPolicy=policy) as machine:
        await create_bound_claim(machine.client)
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess(group=1234))
        assert (machine.target().stat().st_mode & 0o2000 != 0) is applied


async def test_a_claim_that_was_enlarged_grows_on_the_node() -> None:
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        await machine.client.patch(PERSISTENTVOLUMES, "pv", document={"spec": {"capacity": {"storage": "2Gi"}}})
        conditions = [{"type": "FileSystemResizePending", "status": "True"}]
        status = {"allocatedResourceStatuses": {"storage": "NodeResizePending"}, "conditions": conditions}
        await machine.client.patch(
            PERSISTENTVOLUMECLAIMS, "data", "default", document={"status": status}, subresource="status"
        )
        machine.sources._objects.clear()

        async def has_grown() -> bool:
            await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
            claim = await machine.client.get(PERSISTENTVOLUMECLAIMS, "data", "default")
            return bool(claim["status"]["capacity"] == {"storage": "2Gi"})

        await wait_until(has_grown)
        assert [request.capacity_range.required_bytes for request in machine.asked("NodeExpandVolume")] == [2 * 2**30]
        assert "conditions" not in (await machine.client.get(PERSISTENTVOLUMECLAIMS, "data", "default"))["status"]


async def test_a_volume_of_a_pod_that_was_deleted_without_a_kubelet_is_unmounted() -> None:
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        spec = {"nodeName": NODE, "containers": []}
        manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "namespace": "default"}, "spec": spec}
        live_uid = (await machine.client.create(PODS, manifest))["metadata"]["uid"]
        for uid in ("u1", live_uid):
            await machine.mounts.prepare(pod(uid=uid), VOLUME, VolumeAccess())
        await machine.csi.close()
        machine.kubelet()
        await machine.csi.open()

        async def is_unmounted() -> bool:
            return not machine.target("u1").exists()

        await wait_until(is_unmounted)
        assert machine.target(live_uid).exists()


async def test_a_failing_unmount_is_repeated_until_the_driver_answers() -> None:
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        machine.driver.failing.add("NodeUnpublishVolume")
        ending = asyncio.create_task(machine.mounts.release("u1"))

        async def is_releasing() -> bool:
            return bool(machine.csi._releases)

        await wait_until(is_releasing)
        with pytest.raises(RuntimeFailure, match="still being unmounted"):
            await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        machine.driver.failing.clear()
        await ending
        assert not machine.target().exists()


@pytest.mark.parametrize(("period", "expected_count"), [(None, 3), (10, 10)])
async def test_the_volume_limit_is_refreshed_if_the_driver_has_an_update_period(period, expected_count) -> None:
    async with start_node(nodeAllocatableUpdatePeriodSeconds=period) as machine:
        [entry] = (await machine.client.get(CSINODES, NODE))["spec"]["drivers"]
        outdated = entry | {"allocatable": {"count": 3}}
        await machine.client.patch(CSINODES, NODE, document={"spec": {"drivers": [outdated]}})
        await machine.csi.drivers.refresh_volume_limits(machine.clock.monotonic() + 61)
        [refreshed] = (await machine.client.get(CSINODES, NODE))["spec"]["drivers"]
        assert refreshed == entry | {"allocatable": {"count": expected_count}}


async def test_a_socket_that_disappears_during_a_scan_does_not_end_the_scan(monkeypatch) -> None:
    async with start_node() as machine:
        leaving, read_status = machine.root.real / "plugins_registry/leaving.sock", Path.stat

        def read_status_and_remove(path, **options):
            status = read_status(path, **options)
            if path == leaving:
                leaving.unlink()
            return status

        monkeypatch.setattr(Path, "stat", read_status_and_remove)
        os.mknod(leaving, stat.S_IFSOCK | 0o600)
        (leaving.parent / "gone.sock").symlink_to("missing")
        await machine.csi.drivers.scan()
        assert not leaving.exists()
        assert machine.csi.drivers.get(NAME).name == NAME


async def test_an_unmount_that_keeps_failing_is_reported_until_it_succeeds(monkeypatch) -> None:
    monkeypatch.setattr(volumes, "UNMOUNTING", replace(volumes.UNMOUNTING, min_seconds=0))
    monkeypatch.setattr(volumes, "RELEASE_TIMEOUT_SECONDS", 0)
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        machine.driver.failing.add("NodeUnpublishVolume")
        await run_in_actor(machine.system, machine.mounts.release("u1"))
        assert "NodeUnpublishVolume fails" in (await wait_until(lambda: read_causes(machine.system)))["csi-unmount"]
        machine.driver.failing.clear()
        await wait_until(lambda: not read_causes(machine.system))


async def test_a_driver_that_cannot_register_is_reported_until_it_registers(monkeypatch) -> None:
    monkeypatch.setattr(drivers, "REGISTRATION", replace(drivers.REGISTRATION, min_seconds=0))
    monkeypatch.setattr(drivers, "SCAN_SECONDS", 0.01)
    async with start_node() as machine:
        await machine.csi.close()
        machine.driver.failing.add("NodeGetInfo")
        await run_in_actor(machine.system, machine.csi.open())
        assert "NodeGetInfo fails" in (await wait_until(lambda: read_causes(machine.system)))["csi-registration"]
        machine.driver.failing.clear()
        await wait_until(lambda: not read_causes(machine.system))


async def test_a_registered_driver_that_does_not_answer_is_reported_until_it_answers(monkeypatch) -> None:
    monkeypatch.setattr(drivers, "DRIVER_CALLS", replace(drivers.DRIVER_CALLS, min_seconds=0))
    monkeypatch.setattr(drivers, "CHECK_SECONDS", 0.01)
    async with start_node() as machine:
        await machine.csi.close()
        await run_in_actor(machine.system, machine.csi.open())
        await wait_until(lambda: len(machine.asked("NotifyRegistrationStatus")) == 2)
        with monkeypatch.context() as patch:
            patch.setattr(connection, "CHECK_TIMEOUT_SECONDS", 0)
            causes = await wait_until(lambda: read_causes(machine.system))
        assert causes == {"csi-driver": f"{NAME}: no answer within 0 s"}
        await wait_until(lambda: not read_causes(machine.system))


async def test_a_dead_connection_to_a_driver_is_replaced(monkeypatch) -> None:
    async with start_node() as machine:
        path = machine.folder / "relay.sock"
        async with start_lossy_relay(path, machine.root.real / "plugins_registry/driver.sock") as relay:
            driver = CsiDriver(NAME, GrpcSocket(path))
            assert await driver.check_connection() == ""
            relay.drop_connections()
            monkeypatch.setattr(connection, "CHECK_TIMEOUT_SECONDS", 1)
            assert await driver.check_connection() == ""
            assert (await driver.call_node_service("NodeGetInfo", api.Empty(), api.NodeInfo, 10)).node_id == NODE
            driver.close()


async def test_a_failed_unstage_is_followed_by_a_stage(monkeypatch):
    monkeypatch.setattr(volumes, "RELEASE_TIMEOUT_SECONDS", 0)
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        machine.driver.failing.add("NodeUnstageVolume")
        await machine.mounts.release("u1")
        await wait_until(lambda: machine.asked("NodeUnpublishVolume"))
        await machine.mounts.prepare(pod(uid="u2"), VOLUME, VolumeAccess())
        assert len(machine.asked("NodeStageVolume")) == 2


@pytest.mark.parametrize(("status", "count"), [(Status.INVALID_ARGUMENT, 0), (Status.DEADLINE_EXCEEDED, 1)])
async def test_only_a_stage_that_may_have_taken_effect_is_undone(status, count):
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        machine.driver.failing, machine.driver.failure_status = {"NodeStageVolume"}, status
        with pytest.raises(RuntimeFailure):
            await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        await machine.mounts.release("u1")
        assert (len(machine.asked("NodeUnstageVolume")), machine.asked("NodeUnpublishVolume")) == (count, [])


async def test_a_pod_repeats_the_uncertain_publication_of_a_volume_for_one_pod():
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.client.patch(PERSISTENTVOLUMES, "pv", document={"spec": {"accessModes": ["ReadWriteOncePod"]}})
        machine.driver.failing, machine.driver.failure_status = {"NodePublishVolume"}, Status.DEADLINE_EXCEEDED
        with pytest.raises(RuntimeFailure, match="NodePublishVolume"):
            await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        machine.driver.failing.clear()
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        assert machine.target().exists()


async def test_a_volume_for_one_pod_is_published_again_only_after_it_was_unpublished():
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.client.patch(PERSISTENTVOLUMES, "pv", document={"spec": {"accessModes": ["ReadWriteOncePod"]}})
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        with pytest.raises(RuntimeFailure, match="already in use by another pod"):
            await machine.mounts.prepare(pod(uid="u2"), VOLUME, VolumeAccess())
        await machine.mounts.release("u1")
        await machine.mounts.prepare(pod(uid="u2"), VOLUME, VolumeAccess())


@pytest.mark.parametrize(("period", "code", "is_rejected"), [(10, 8, True), (None, 8, False), (10, 13, False)])
async def test_a_pod_beyond_a_changing_attach_limit_is_rejected(monkeypatch, period, code, is_rejected):
    monkeypatch.setattr(volumes, "ATTACH_SECONDS", 0)
    async with start_node(attachRequired=True, nodeAllocatableUpdatePeriodSeconds=period) as machine:
        await create_bound_claim(machine.client)
        metadata, error = {"name": attachment_name(HANDLE, NAME, NODE)}, {"errorCode": code, "message": "full"}
        await machine.client.create(VOLUMEATTACHMENTS, {"metadata": metadata, "status": {"attachError": error}})
        with pytest.raises(RuntimeFailure, match="full") as failure:
            await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        assert isinstance(failure.value, PodRejection) is is_rejected


@pytest.mark.parametrize(
    ("error", "requested", "attempts", "state", "conditions"),
    [
        (Status.UNAVAILABLE, "3Gi", 2, "NodeResizeInProgress", []),
        (Status.PERMISSION_DENIED, "3Gi", 2, "NodeResizeInProgress", ["NodeResizeError"]),
        (Status.PERMISSION_DENIED, "2Gi", 2, "NodeResizeInfeasible", ["NodeResizeError"]),
        (Status.OUT_OF_RANGE, "3Gi", 1, "NodeResizeInfeasible", ["NodeResizeError"]),
    ],
)
async def test_a_failed_expansion_is_reported_in_the_claim(error, requested, attempts, state, conditions):
    async with start_node() as machine:
        await create_bound_claim(machine.client, "3Gi")
        claim = PERSISTENTVOLUMECLAIMS, "data", "default"
        await machine.client.patch(*claim, document={"spec": {"resources": {"requests": {"storage": requested}}}})
        status = {"capacity": {"storage": "1Gi"}, "allocatedResourceStatuses": {"storage": "NodeResizePending"}}
        await machine.client.patch(*claim, document={"status": status}, subresource="status")
        machine.driver.failing, machine.driver.failure_status = {"NodeExpandVolume"}, error
        for _ in range(attempts):
            with pytest.raises(RuntimeFailure, match="NodeExpandVolume fails"):
                await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        status = (await machine.client.get(*claim))["status"]
        assert status["allocatedResourceStatuses"] == {"storage": state}
        assert [condition["type"] for condition in status.get("conditions", ())] == conditions


async def test_a_new_claim_of_an_enlarged_volume_grows_without_a_resizer():
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        await machine.client.patch(PERSISTENTVOLUMES, "pv", document={"spec": {"capacity": {"storage": "2Gi"}}})
        await machine.mounts.prepare(pod(), VOLUME, VolumeAccess())
        assert [request.capacity_range.required_bytes for request in machine.asked("NodeExpandVolume")] == [2 * 2**30]


async def test_any_pod_starts_the_search_for_drivers_that_run_outside_pods(tmp_path):
    async with start_node() as machine:
        await machine.csi.close()
        await machine.client.delete(CSINODES, NODE)
        sources, local = VolumeSources(machine.client, machine.system.clock), LocalVolumeDirectories(tmp_path, [NODE])
        await PodVolumes(tmp_path, sources, mounts=machine.mounts, local=local).prepare(pod(), {}, PLACEMENT)

        async def is_registered():
            return (await machine.client.list(CSINODES)).objects()

        await wait_until(is_registered)


async def test_a_volume_counts_as_mounted_until_its_driver_has_released_it_or_has_left_no_mount(monkeypatch):
    monkeypatch.setattr(volumes, "RELEASE_TIMEOUT_SECONDS", 0)
    async with start_node() as machine:
        await create_bound_claim(machine.client)
        for uid in "u1", "u2":
            await machine.mounts.prepare(pod(uid=uid), VOLUME, VolumeAccess())
        await machine.mounts.release("u2")
        await wait_until(lambda: not machine.target("u2").exists())
        machine.driver.failing.add("NodeUnpublishVolume")
        await machine.mounts.release("u1")
        await wait_until(lambda: machine.csi._unmount_errors)
        await machine.csi.check_unmounted("u2")
        with pytest.raises(RuntimeFailure, match=f"{NAME} has not unmounted .*NodeUnpublishVolume fails"):
            await machine.csi.check_unmounted("u1")
        (machine.root.real / "plugins_registry/driver.sock").unlink()
        await wait_until(lambda: not machine.csi.drivers.is_registered(NAME))
        await machine.csi.check_unmounted("u1")
        monkeypatch.setattr(volumes, "is_mounted", lambda path: path == machine.target("u1"))
        with pytest.raises(RuntimeFailure, match="has not unmounted"):
            await machine.csi.check_unmounted("u1")
