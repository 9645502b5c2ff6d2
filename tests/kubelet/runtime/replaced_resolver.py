"""Prints a pod's resolv.conf after the machine has replaced its own. Run it in new mount and network namespaces."""

import asyncio
import subprocess
import sys
from pathlib import Path

from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.isolation.kernel_support import detect_kernel_support
from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from tests.kubelet.runtime_conformance import UID, RuntimeKit, run_container


def overlay_etc(folder: Path, *, is_link: bool) -> Path:
    """Give this mount namespace an /etc of its own. Returns the file that a resolver daemon would replace."""
    for name in ("upper", "work"):
        (folder / name).mkdir()
    options = f"lowerdir=/etc,upperdir={folder}/upper,workdir={folder}/work"
    subprocess.run(["mount", "-t", "overlay", "-o", options, "etc", "/etc"], check=True)
    resolv_conf = Path("/etc/resolv.conf")
    file = folder / "stub-resolv.conf" if is_link else resolv_conf
    resolv_conf.unlink(missing_ok=True)
    file.write_text("nameserver 192.0.2.1\n")
    if is_link:
        resolv_conf.symlink_to(file)
    return file


async def print_resolver(folder: Path, file: Path) -> None:
    network = BridgeNetwork(str(folder))
    await network.prepare()
    runtime = ProcessRuntime(folder / "pods", ImagePrograms(), network, IsolationPolicy(detect_kernel_support()))
    try:
        await runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0, dns_servers=("192.0.2.10",)))
        container_id = await run_container(RuntimeKit(runtime, "podium/sh", shell=True), "sleep", "600")
        replacement = file.with_name("replacement")
        replacement.write_text("nameserver 192.0.2.2\n")
        replacement.rename(file)
        print((await runtime.exec(container_id, ["cat", "/etc/resolv.conf"], 30)).output.decode(), end="")
    finally:
        await runtime.remove_pod(UID)
        await network.release(keep=False)


if __name__ == "__main__":
    scratch = Path(sys.argv[1])
    asyncio.run(print_resolver(scratch, overlay_etc(scratch, is_link=sys.argv[2] == "True")))
