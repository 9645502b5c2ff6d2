"""Local volumes on a loop device of the test's own."""

import os
import shutil
import subprocess

import pytest

from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.disks.volumes import LocalDisks
from orchestrator.kubelet.mountinfo import mount_points_below, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.expansion import VolumeExpander
from orchestrator.kubelet.volumes.memory import unmount_all_below
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.harness import CLAIM, GROUP, PLACEMENT

pytestmark = [
    pytest.mark.slow,
    pytest.mark.real_loop,
    pytest.mark.skipif(
        not os.access("/dev/loop-control", os.W_OK) or not shutil.which("mkfs.ext4"),
        reason="needs root, loop devices and e2fsprogs",
    ),
]
SIZE = 16 * 2**20
READ_ONLY_CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "c", "readOnly": True}}
PARTITION_TABLE = bytes(446) + bytes.fromhex("00000000 83000000 00080000 00100000") + bytes(48) + b"\x55\xaa"


def start_kubelet(node):
    root = KubeletRoot(node.folder / "node")
    disks = LocalDisks(root, VolumeExpander(node.client, node.sources, node.system.clock))
    node.configure(mounts=VolumeMounter(root, node.sources, None, disks))


@pytest.fixture
def device(tmp_path):
    (tmp_path / "disk").write_bytes(bytes(SIZE))
    path = subprocess.check_output(["losetup", "--find", "--show", tmp_path / "disk"], text=True).strip()
    (tmp_path / "device").symlink_to(path)
    yield tmp_path / "device"
    unmount_all_below(tmp_path)
    subprocess.run(["losetup", "--detach", path], check=True)


@pytest.fixture(autouse=True)
async def volume(node, device):
    start_kubelet(node)
    await node.claim(spec={"local": {"path": str(device)}, "capacity": {"storage": "16Mi"}})


@pytest.fixture
def replace_program(tmp_path, monkeypatch):
    def replace(name, script):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    return replace


async def test_a_blank_disk_is_formatted_once_and_unmounted_after_its_last_pod(node):
    await node.prepare(CLAIM, fsGroup=GROUP)
    assert await node.mode("data") == ("0o2775", GROUP)
    (await node.find_path("data") / "file").write_text("kept")
    await node.prepare(READ_ONLY_CLAIM, uid="u2")
    start_kubelet(node)
    await node.volumes.remove_pod_volumes("u1")
    with pytest.raises(OSError, match="Read-only"):
        (await node.find_path("data") / "file").unlink()
    await node.volumes.remove_pod_volumes("u2")
    assert mount_points_below(node.folder / "node/kubelet", read_mounts()) == []
    await node.prepare(CLAIM, uid="u3")
    assert (await node.find_path("data") / "file").read_text() == "kept"


async def test_a_file_system_with_uncorrected_errors_is_not_mounted(node, replace_program):
    await node.prepare(CLAIM)
    await node.volumes.remove_pod_volumes("u1")
    replace_program("fsck", "echo bad inode; exit 4")
    with pytest.raises(RuntimeFailure, match="could not correct them: bad inode"):
        await node.prepare(CLAIM, uid="u2")
    assert mount_points_below(node.folder / "node/kubelet", read_mounts()) == []


async def test_a_new_file_system_gets_its_group_with_the_policy_on_root_mismatch(node):
    await node.prepare(CLAIM, fsGroup=GROUP, fsGroupChangePolicy="OnRootMismatch")
    assert await node.mode("data") == ("0o2775", GROUP)


async def test_a_disk_with_a_partition_table_is_not_formatted(node, device):
    device.write_bytes(PARTITION_TABLE)
    with pytest.raises(RuntimeFailure, match="mount -t ext4"):
        await node.prepare(CLAIM)
    assert device.read_bytes().rstrip(b"\0") == PARTITION_TABLE


@pytest.mark.parametrize("script", ["exit 4", "exit 8", "echo blkid: error >&2; exit 2", "kill -9 $$"])
async def test_nothing_is_formatted_if_the_check_fails(node, device, replace_program, script):
    replace_program("blkid", script)
    with pytest.raises(RuntimeFailure, match="failed to get disk format"):
        await node.prepare(CLAIM)
    assert not device.read_bytes().strip(b"\0")


async def test_nothing_is_formatted_for_a_reader_or_for_a_pod_that_had_the_device_file(node, device):
    with pytest.raises(RuntimeFailure, match="read-only mode"):
        await node.prepare(READ_ONLY_CLAIM)
    status = {"containerStatuses": [{"name": container()["name"], "containerID": "docker://1"}]}
    with pytest.raises(RuntimeFailure, match="as a raw device"):
        await node.volumes.prepare(
            view(manifest(container()) | {"status": status}), node.spec | {"volumes": [CLAIM]}, PLACEMENT
        )
    assert not device.read_bytes().strip(b"\0")


@pytest.mark.parametrize(("exit_status", "size"), [(0, "16Mi"), (1, "8Mi")])
async def test_the_claim_grows_only_with_its_file_system(node, device, replace_program, exit_status, size):
    """The real resize2fs needs CAP_SYS_RESOURCE, which the root of a container lacks."""
    replace_program("resize2fs", f'test "$1" = {device.resolve()} && exit {exit_status}')
    claim = PERSISTENTVOLUMECLAIMS, "c", "default"
    await node.client.patch(*claim, document={"spec": {"resources": {"requests": {"storage": "16Mi"}}}})
    await node.client.patch(*claim, document={"status": {"capacity": {"storage": "8Mi"}}}, subresource="status")
    await node.prepare(CLAIM)
    status = (await node.client.get(*claim))["status"]
    assert (status["capacity"]["storage"], len(status.get("conditions", ()))) == (size, exit_status)
