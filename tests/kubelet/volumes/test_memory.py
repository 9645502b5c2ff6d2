"""Volumes in memory."""

import os
from pathlib import Path

import pytest

from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes import memory
from orchestrator.kubelet.volumes.memory import create_memory_volume, memory_volume_size, release_memory_volumes

PLACEMENT = PodPlacement("node-1", "127.0.0.1", "", 1000, 1024**3)


@pytest.mark.parametrize(("limit", "size"), [(None, 1024**3), ("10Mi", 10 * 1024**2), ("5Gi", 1024**3)])
def test_the_size_is_limited_by_volume_and_node(limit: str | None, size: int) -> None:
    assert memory_volume_size({"medium": "Memory", "sizeLimit": limit}, PLACEMENT) == size


def test_huge_pages_are_refused() -> None:
    with pytest.raises(RuntimeFailure, match="medium HugePages-2Mi are not supported"):
        memory_volume_size({"medium": "HugePages-2Mi"}, PLACEMENT)


def test_without_the_permission_to_mount_the_volume_is_in_shared_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(memory.os, "geteuid", lambda: 1000)
    shared = tmp_path / "shm"
    shared.mkdir()
    folder = tmp_path / "uid" / "volumes" / "cache"
    create_memory_volume(folder, 1024, None, shared)
    (folder / "file").write_text("kept")
    create_memory_volume(folder, 1024, None, shared)
    memory.resize_memory_volume(folder, 1)  # A link has no size of its own.
    [backing_directory] = shared.iterdir()
    assert (backing_directory / "file").read_text() == "kept"
    assert backing_directory.stat().st_mode & 0o7777 == 0o1777
    assert release_memory_volumes(tmp_path / "uid", shared) == [backing_directory]
    assert not folder.is_symlink()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may mount")
def test_as_root_the_kernel_limits_the_size(tmp_path: Path) -> None:
    folder = tmp_path / "uid" / "volumes" / "cache"
    create_memory_volume(folder, 64 * 1024, 3000)
    if not folder.is_mount():
        pytest.skip("this machine does not let root mount")
    try:
        assert folder.stat().st_gid == 3000
        with pytest.raises(OSError, match="No space left"):
            (folder / "large").write_bytes(bytes(128 * 1024))
        memory.resize_memory_volume(folder, 256 * 1024)
        (folder / "large").write_bytes(bytes(128 * 1024))
        create_memory_volume(folder, 64 * 1024, 3000)  # A refresh keeps the files.
        with pytest.raises(RuntimeFailure, match='cannot shrink the volume "cache" to 65536 bytes'):
            memory.resize_memory_volume(folder, 64 * 1024)
    finally:
        release_memory_volumes(tmp_path / "uid")
    assert not folder.is_mount()


@pytest.mark.parametrize(("user", "folder"), [(0, "shm/podium-0"), (1000, "1000/podium"), (1001, "shm/podium-1001")])
def test_a_regular_user_prefers_the_runtime_directory(tmp_path, monkeypatch, user, folder):
    for name in ("0", "1000"):
        (tmp_path / name).mkdir()
    monkeypatch.setattr(memory, "RUNTIME_FOLDERS", tmp_path)
    monkeypatch.setattr(memory, "SHARED_MEMORY", tmp_path / "shm")
    monkeypatch.setattr(os, "geteuid", lambda: user)
    assert memory.find_memory_folder() == tmp_path / folder


def test_a_directory_in_memory_that_another_user_owns_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "getuid", lambda: tmp_path.stat().st_uid + 1)
    with pytest.raises(PermissionError, match="belongs to another user"):
        memory.link_memory_volume(tmp_path / "uid/volumes/cache", 0o755, tmp_path)
