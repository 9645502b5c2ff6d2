"""The size limits of ``emptyDir`` volumes."""

import os
from pathlib import Path
from typing import Any

from orchestrator.kubelet.eviction.disk_limits import check_storage_limits
from orchestrator.kubelet.volumes.limits import check_size_limits, measure_disk_usage
from tests.kubelet.pod_builders import container, observed, pod, running

SPEC = {
    "volumes": [
        {"name": "any", "emptyDir": {}},
        {"name": "config", "configMap": {"name": "c"}},
        {"name": "cache", "emptyDir": {"sizeLimit": "16Ki"}},
    ]
}


def test_a_volume_above_its_limit_is_named(tmp_path: Path) -> None:
    for name in ("any", "cache"):
        (tmp_path / name / "below").mkdir(parents=True)
    (tmp_path / "any" / "large").write_bytes(os.urandom(64 * 1024))
    (tmp_path / "cache" / "small").write_bytes(os.urandom(8 * 1024))
    assert check_size_limits(SPEC, tmp_path) == ""
    (tmp_path / "cache" / "below" / "more").write_bytes(os.urandom(12 * 1024))
    assert check_size_limits(SPEC, tmp_path) == 'Usage of EmptyDir volume "cache" exceeds the limit "16Ki". '


def test_a_file_with_two_names_counts_once(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(os.urandom(8 * 1024))
    os.link(tmp_path / "a", tmp_path / "b")
    os.symlink("/dev/zero", tmp_path / "c")
    assert measure_disk_usage(tmp_path) < 16 * 1024


class FakeDiskRuntime:
    """A runtime with containers that have written 2 MiB each."""

    async def disk_bytes(self, container_id: str) -> int:
        return 2 * 1024**2


async def test_a_container_above_its_limit_of_ephemeral_storage_is_named() -> None:
    def limited_container(name: str, amount: str) -> dict[str, Any]:
        return container(name, resources={"limits": {"ephemeral-storage": amount}})

    desired_pod = pod(container("free"), limited_container("wide", "2Mi"), limited_container("narrow", "1Mi"))
    observed_pod = observed(running("free"), running("wide"), running("narrow"))
    expected = 'Container narrow exceeded its local ephemeral storage limit "1Mi". '
    assert await check_storage_limits(desired_pod, observed_pod, FakeDiskRuntime(), None) == expected
    assert await check_storage_limits(desired_pod, observed(), FakeDiskRuntime(), None) == ""
    assert await check_storage_limits(desired_pod, observed_pod, object(), None) == ""


def test_a_size_limit_of_zero_is_no_limit(tmp_path):
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache/file").write_bytes(os.urandom(8 * 1024))
    assert check_size_limits({"volumes": [{"name": "cache", "emptyDir": {"sizeLimit": "0"}}]}, tmp_path) == ""
