"""NFS volumes and the node's own directories, with a mount table in a file. No program runs."""

import pytest

from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet import mountinfo
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.disks.volumes import LocalDisks
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Relabel
from orchestrator.kubelet.volumes import memory, nfs
from orchestrator.kubelet.volumes.expansion import VolumeExpander
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from tests.kubelet.volumes.harness import CLAIM
from tests.support.degradations import read_causes, run_in_actor

pytestmark = pytest.mark.real_loop
EXPORT = {"nfs": {"server": "files.test", "path": "/a"}}
INLINE = {"name": "data", **EXPORT}


class MountTable:
    """Holds one mount. The first ``refusals`` attempts to unmount fail."""

    def __init__(self, file):
        self.file, self.commands, self.refusals = file, [], 0

    async def run(self, *command, seconds=0):
        self.commands.append(" ".join(command[:-1]))
        if command[0] == "umount" and self.refusals:
            self.refusals -= 1
            return 32, "busy"
        self.file.write_text(f"2 1 0:1 / {command[-1]} rw - nfs files rw,seclabel\n" if command[0] == "mount" else "")
        return 0, ""


@pytest.fixture(autouse=True)
def table(node, tmp_path, monkeypatch):
    table = MountTable(tmp_path / "mountinfo")
    monkeypatch.setattr(mountinfo, "MOUNTINFO_PATH", table.file)
    monkeypatch.setattr(nfs, "run_program", table.run)
    node.configure(mounts=VolumeMounter(KubeletRoot(tmp_path, tmp_path / "driver"), node.sources, None))
    return table


@pytest.mark.parametrize(("volume", "options"), [(INLINE, ""), (CLAIM, "-o soft ")])
async def test_an_export_is_mounted_once_and_keeps_its_labels(node, table, tmp_path, volume, options):
    await node.claim(spec=EXPORT | {"mountOptions": ["soft"]})
    await node.prepare(volume)
    assert (path := await node.find_path("data")) == tmp_path / "kubelet/pods/u1/volumes/kubernetes.io~nfs/data"
    assert await node.volumes.choose_relabel(node.pod, volume, path) is Relabel.NONE
    await node.volumes.remove_pod_volumes("u1")
    with pytest.raises(RuntimeFailure, match="No such file"):
        await node.volumes.measure_usage(node.pod, node.spec, volume)
    assert table.commands == [f"mount -t nfs {options}files.test:/a", "umount"]


@pytest.mark.parametrize(("refusals", "stays"), [(1, False), (2, True)])
async def test_a_busy_export_is_unmounted_by_force_or_reported(node, table, refusals, stays):
    await node.prepare(INLINE)
    path, table.refusals = await node.find_path("data"), refusals
    await run_in_actor(node.system, node.volumes.release("u1"))
    assert table.commands[1:] == ["umount", "umount --force --lazy"]
    assert (path.exists(), "nfs-unmount" in read_causes(node.system)) == (stays, stays)


async def test_a_mount_that_stays_keeps_the_data_directory_from_being_deleted(table, tmp_path, monkeypatch):
    await table.run("mount", tmp_path / "nodes/data")
    attempts = ["without effect"]  # A second attempt raises.
    monkeypatch.setattr(memory.subprocess, "run", lambda *arguments, **options: attempts.pop())
    with pytest.raises(RuntimeFailure, match="nodes/data is still mounted"):
        memory.unmount_node_volumes(tmp_path)


async def test_other_volumes_need_no_mount(node, table):
    await node.prepare(volume := {"name": "tmp", "emptyDir": {}})
    assert (path := await node.find_path("tmp")).is_dir()
    assert await node.volumes.choose_relabel(node.pod, volume, path) is Relabel.PRIVATE
    assert await node.volumes.measure_usage(node.pod, node.spec, volume) is not None
    assert table.commands == []


@pytest.mark.parametrize("volume", [{"name": "data", "csi": {"driver": "d"}}, CLAIM])
async def test_a_csi_volume_names_the_missing_libraries(node, tmp_path, volume):
    await node.claim(spec={"csi": {"driver": "d", "volumeHandle": "h"}})
    with pytest.raises(RuntimeFailure, match="CSI volumes need more libraries"):
        await node.prepare(volume)
    assert await node.volumes.choose_relabel(node.pod, volume, tmp_path) is Relabel.NONE


@pytest.mark.parametrize(("path", "real"), [("driver/plugins", "kubelet/plugins"), ("", "")])
async def test_the_directories_of_drivers_are_created_for_the_first_driver(node, tmp_path, path, real):
    await node.prepare({"name": "host", "hostPath": {"path": str(tmp_path / path), "type": "Directory"}})
    assert (await node.find_path("host"), (tmp_path / "kubelet").exists()) == (tmp_path / real, bool(path))


@pytest.mark.parametrize(("source", "size"), [("local", "2Gi"), ("hostPath", "1Gi")])
async def test_the_claim_of_a_local_directory_grows_with_its_volume(node, tmp_path, source, size):
    root = KubeletRoot(tmp_path)
    disks = LocalDisks(root, VolumeExpander(node.client, node.sources, node.system.clock))
    node.configure(mounts=VolumeMounter(root, node.sources, None, disks))
    await node.claim(spec={source: {"path": str(tmp_path)}, "capacity": {"storage": "2Gi"}})
    claim = PERSISTENTVOLUMECLAIMS, "c", "default"
    status = {"capacity": {"storage": "1Gi"}, "allocatedResourceStatuses": {"storage": "NodeResizePending"}}
    await node.client.patch(*claim, document={"status": status}, subresource="status")
    await node.prepare(CLAIM)
    assert (await node.client.get(*claim))["status"]["capacity"] == {"storage": size}
