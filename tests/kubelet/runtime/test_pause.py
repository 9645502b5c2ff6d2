"""The hand-assembled executable that keeps a sandbox alive."""

import io
import tarfile

import pytest

from orchestrator.kubelet.runtime.docker.pause import build_pause_archive, build_pause_executable


@pytest.mark.parametrize(("architecture", "machine", "size"), [("amd64", 62, 152), ("arm64", 183, 188)])
def test_it_is_a_small_static_executable(architecture: str, machine: int, size: int) -> None:
    executable = build_pause_executable(architecture)
    assert executable[:6] == b"\x7fELF\x02\x01"
    assert (int.from_bytes(executable[18:20], "little"), len(executable)) == (machine, size)


def test_an_unknown_architecture_is_an_error() -> None:
    with pytest.raises(ValueError, match="expected one of amd64, arm64, found s390x"):
        build_pause_executable("s390x")


def test_the_archive_contains_only_the_program() -> None:
    with tarfile.open(fileobj=io.BytesIO(build_pause_archive("amd64"))) as tar:
        assert [(member.name, member.mode) for member in tar.getmembers()] == [("pause", 0o755)]
