import os
from pathlib import Path

import pytest

from orchestrator.kubelet import mountinfo
from orchestrator.kubelet.mountinfo import is_mounted, mount_points_below, read_mounts


def format_mountinfo(*points: str) -> str:
    return "".join(f"1 2 0:1 / {point} rw - tmpfs\n" for point in points)


def test_mounts_are_found_with_the_innermost_first() -> None:
    assert mount_points_below(Path("/a"), format_mountinfo("/a/b", "/a", r"/a/b/c\040d", "/ab")) == [
        "/a/b/c d",
        "/a/b",
        "/a",
    ]


@pytest.mark.parametrize(
    ("name", "written"),
    [("josé", "josé"), ("数据\u3000盘", "数据\u3000盘"), ("a\\040", r"a\134040"), (os.fsdecode(b"\xe9"),) * 2],
    ids=["accent", "wide space", "backslash", "not UTF-8"],
)
def test_any_name_of_a_directory_is_understood(name, written, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(mountinfo, "MOUNTINFO_PATH", tmp_path / "mountinfo")
    mountinfo.MOUNTINFO_PATH.write_bytes(os.fsencode(format_mountinfo("/", f"/home/{written}/volume")))
    assert mount_points_below(Path("/home", name), read_mounts()) == [f"/home/{name}/volume"]
    assert is_mounted(Path("/home", name, "volume"))


def test_a_system_without_mountinfo_has_no_mounts(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(mountinfo, "MOUNTINFO_PATH", tmp_path / "missing")
    assert mount_points_below(Path("/"), read_mounts()) == []
