"""Which files of an image with several platforms a node unpacks."""

from typing import Any

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure

pytest.importorskip("google.protobuf")

from orchestrator.kubelet.runtime.cri.unpacking import choose_platform_manifest


def manifest(digest: str, architecture: str, system: str = "linux") -> dict[str, Any]:
    return {"digest": digest, "platform": {"architecture": architecture, "os": system}}


def test_the_manifest_for_the_machine_is_chosen() -> None:
    manifests = [
        {"digest": "attestation"},
        manifest("w", "amd64", "windows"),
        manifest("a", "amd64"),
        manifest("b", "arm64"),
    ]
    assert (choose_platform_manifest(manifests, "x86_64"), choose_platform_manifest(manifests, "aarch64")) == ("a", "b")
    with pytest.raises(RuntimeFailure, match="no files for linux/riscv64"):
        choose_platform_manifest(manifests, "riscv64")
