from pathlib import Path

import pytest

from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.mountinfo import has_writable_labels, is_shared

PRIVATE = "28 1 254:0 / / rw,relatime - ext4 /dev/vda rw\n"
SHARED = "29 28 254:0 /data /data\\040dir rw,relatime shared:43 - ext4 /dev/vda rw\n"


@pytest.mark.parametrize(
    ("path", "real"),
    [
        ("/var/lib/kubelet", ""),
        ("/var/lib/kubelet/pods/", "pods"),
        ("/var/lib/kubelet/plugins/a/csi.sock", "plugins/a/csi.sock"),
        ("/var/lib/kubelet/seccomp", None),
        ("/var/lib/kubelet/pods/../../..", None),
        ("/var/lib/kubelet-other/pods", None),
        ("/", None),
    ],
)
def test_drivers_see_the_directories_of_their_node(tmp_path: Path, path: str, real: str | None) -> None:
    assert KubeletRoot(tmp_path).real_path(path) == (None if real is None else tmp_path / "kubelet" / real)


@pytest.mark.parametrize(("path", "shared"), [("/data dir/nodes", True), ("/data", False), ("/", False)])
def test_the_innermost_mount_decides_whether_a_path_is_shared(path: str, shared: bool) -> None:
    assert is_shared(Path(path), PRIVATE + SHARED) is shared


@pytest.mark.parametrize(("path", "expected"), [("/disk/sub", True), ("/disk/fuse", False), ("/read-only", False)])
def test_only_writable_mounts_with_seclabel_can_be_relabelled(path: str, expected: bool) -> None:
    mounts = (
        "2 1 8:1 / /disk rw,relatime - ext4 /dev/sda rw,seclabel\n"
        "3 2 0:9 / /disk/fuse rw - fuse fuse rw\n"
        "4 1 8:1 / /read-only ro - ext4 /dev/sda rw,seclabel\n"
    )
    assert has_writable_labels(Path(path), mounts) is expected
