"""What backup programs find in /var/lib/kubelet/pods."""

import pytest

from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from tests.kubelet.volumes.harness import CLAIM

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize(("volume", "name"), [({"name": "data", "emptyDir": {}}, "data"), (CLAIM, "v")])
async def test_the_files_of_a_volume_are_below_the_pods_uid_until_the_pod_is_removed(node, tmp_path, volume, name):
    node.configure(mounts=VolumeMounter(KubeletRoot(tmp_path), node.sources, None))
    await node.provision()
    await node.prepare(volume)
    (file := await node.find_path("data") / "file").write_text("kept")
    await node.prepare({"name": "pods", "hostPath": {"path": "/var/lib/kubelet/pods"}}, uid="agent")
    [link] = tmp_path.glob(f"kubelet/pods/u1/volumes/*/{name}")
    assert (link / "file").read_text() == "kept"
    await node.volumes.remove_pod_volumes("u1")
    assert [folder.name for folder in tmp_path.glob("kubelet/pods/*")] == ["agent"]
    assert file.exists() == (volume is CLAIM)
