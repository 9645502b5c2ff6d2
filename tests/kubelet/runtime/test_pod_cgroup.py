"""The control group of a pod, in directories like those of the kernel."""

from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.pod_cgroup import (
    cgroup_path,
    contains_container,
    create_cgroup,
    is_available,
    remove_cgroup,
    resize_cgroup,
)
from orchestrator.kubelet.runtime.runtime import ContainerSize

SIZE = ContainerSize(1500, 500, 64 * 1024**2)


def read_cgroup_files(folder: Path) -> dict[str, str]:
    return {file.name: file.read_text() for file in folder.iterdir() if file.is_file()}


def test_a_group_of_version_1_has_its_limits_in_two_hierarchies(tmp_path: Path) -> None:
    for name in ("cpu", "memory", "pids"):
        (tmp_path / name).mkdir()
    assert is_available(tmp_path)
    create_cgroup("u", SIZE, tmp_path)
    name = cgroup_path("u").lstrip("/")
    cpu = {"cpu.shares": "512", "cpu.cfs_period_us": "100000", "cpu.cfs_quota_us": "150000"}
    assert read_cgroup_files(tmp_path / "cpu" / name) == cpu
    assert read_cgroup_files(tmp_path / "memory" / name) == {"memory.limit_in_bytes": "67108864"}


def test_a_group_of_version_2_has_its_limits_in_one_directory(tmp_path: Path) -> None:
    (tmp_path / "cgroup.controllers").write_text("cpu memory")
    create_cgroup("u", SIZE, tmp_path)
    folder = tmp_path / cgroup_path("u").lstrip("/")
    assert read_cgroup_files(folder) == {"cpu.weight": "20", "cpu.max": "150000 100000", "memory.max": "67108864"}
    assert (folder.parent / "cgroup.subtree_control").read_text() == "+cpu +memory"


def test_only_a_group_that_exists_is_resized(tmp_path: Path) -> None:
    for name in ("cpu", "memory"):
        (tmp_path / name).mkdir()
    with pytest.raises(RuntimeFailure, match="began without limits"):
        resize_cgroup("u", SIZE, tmp_path)
    create_cgroup("u", SIZE, tmp_path)
    resize_cgroup("u", ContainerSize(2000, 500, 128 * 1024**2), tmp_path)
    name = cgroup_path("u").lstrip("/")
    assert read_cgroup_files(tmp_path / "cpu" / name)["cpu.cfs_quota_us"] == "200000"
    assert read_cgroup_files(tmp_path / "memory" / name) == {"memory.limit_in_bytes": str(128 * 1024**2)}


@pytest.mark.parametrize("hierarchy", ["", "memory"])
def test_an_empty_group_is_removed_with_the_groups_that_were_in_it(tmp_path: Path, hierarchy: str) -> None:
    folder = tmp_path / hierarchy / cgroup_path("u").lstrip("/")
    (folder / "abc" / "nested").mkdir(parents=True)
    assert contains_container("u", "abc", tmp_path)
    assert not contains_container("u", "other", tmp_path)
    remove_cgroup("u", tmp_path)
    assert not folder.exists()
    remove_cgroup("u", tmp_path)
