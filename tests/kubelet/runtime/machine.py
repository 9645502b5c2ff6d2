"""A process runtime on the real kernel, with a chosen means of confinement."""

import os
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from orchestrator.kubelet.runtime.process.images import ImagePrograms, Program
from orchestrator.kubelet.runtime.process.isolation.kernel_support import KernelSupport, detect_kernel_support
from orchestrator.kubelet.runtime.process.isolation.landlock import RESOLVE_UNIX_ABI
from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.runtime import (
    SandboxConfig,
)
from tests.kubelet.runtime_conformance import (
    UID,
    RuntimeKit,
    run_container,
)

FOREVER = ("sh", "-c", "exec sleep 600")
NAMESPACES, LANDLOCK, OLDER_LANDLOCK, NOTHING = "namespaces", "landlock", "older landlock", "nothing"
ROOT_LANDLOCK, UNMAPPED = "landlock as root", "namespaces without ID mapping"
BY_DEFAULT = {"strict": True, "trusted": True}
"""The fields of a daemon's pod, unless its namespace enforces Pod Security."""
with_namespaces = pytest.mark.parametrize("means", [NAMESPACES])
with_any_means = pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK])
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can run containers as other users")
detect_once = cache(detect_kernel_support)


def select_means(means: str) -> KernelSupport:
    """What the kernel offers, reduced to one means of confinement."""
    kernel = detect_once()
    if means == NOTHING:
        return KernelSupport()
    if not (kernel.namespaces if means in (NAMESPACES, UNMAPPED) else kernel.landlock_abi):
        pytest.skip(f"this machine offers no {means}")
    if means == UNMAPPED:
        return KernelSupport(namespaces=True, root=True)
    abi = min(kernel.landlock_abi, RESOLVE_UNIX_ABI - 1) if means == OLDER_LANDLOCK else kernel.landlock_abi
    return kernel if means == NAMESPACES else KernelSupport(landlock_abi=abi, root=means == ROOT_LANDLOCK)


class Machine:
    """A home directory with a data directory in it, and a runtime. File modes alone protect nothing here."""

    def __init__(self, home: Path, kernel: KernelSupport) -> None:
        self.home, self.data_dir, self.kernel = home, home / "data", kernel
        self.data_dir.mkdir()
        (self.data_dir / "ca.key").write_text("private key")
        (home / "diary").write_text("dear diary")
        self.network = LoopbackNetwork(os.getpid())
        self.kit = self.create_kit()

    def create_kit(self, script: Program | None = None) -> RuntimeKit:
        script = script or Program(("/usr/bin/python3", str(self.home / "project/scripts/run.py")))
        images = ImagePrograms({"app": Program((str(self.home / "venv/bin/app"),)), "script": script})
        isolation = IsolationPolicy(self.kernel, (self.data_dir,))
        runtime = ProcessRuntime(self.data_dir / "pods", images, self.network, isolation)
        return RuntimeKit(runtime, "podium/sh", shell=True, run_forever=FOREVER)

    async def start_pod(self, uid: str = UID, *, pod: dict[str, Any] | None = None, **container: Any) -> str:
        """The scripts of the tests use relative paths, which lead to ``$PODIUM_ROOT``."""
        container = {"uses_podium_root": True, **container}
        await self.kit.runtime.create_sandbox(SandboxConfig(uid, "default", "pod", 0, **(pod or {})))
        return await run_container(self.kit, uid=uid, **container)

    async def run_script(self, container_id: str, script: str) -> str:
        """The standard output of an exec."""
        result = await self.kit.runtime.exec(container_id, ["sh", "-c", f"exec 2>/dev/null; {script}"], 30)
        return result.output.decode()

    def create_volume(self, name: str) -> Path:
        (self.data_dir / name).mkdir()
        (self.data_dir / name).chmod(0o777)
        return self.data_dir / name
