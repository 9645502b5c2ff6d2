"""Starts a cluster of either system with one node. Both get the same containerd, CNI configuration and images."""

import asyncio
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.api.servers import ApiServerUnderLoad
from bench.kubernetes.systems import run_control_plane, run_podium, wait_for_nodes
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CriClient
from orchestrator.kubelet.runtime.cri.containerd import ensure_sandbox_image, read_sandbox_image
from tests.e2e.containerd import run_containerd

NODE_ADDRESS = "198.51.100.2"
KUBELET_SYSCTL_FOLDERS = {
    "vm": ("overcommit_memory", "panic_on_oom"),
    "kernel": ("panic", "panic_on_oops"),
    "kernel/keys": ("root_maxkeys", "root_maxbytes"),
}
"""The kubelet writes these settings of the kernel, which no namespace isolates."""
BRIDGE = {"type": "bridge", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}


def prepare_namespaces(folder: Path) -> None:
    """Give new network and mount namespaces an address, and private copies of what a kubelet changes."""
    commands: list[list[str | Path]] = [["mount", "--make-rshared", "/"]]
    commands += [["mount", "-t", "tmpfs", "tmpfs", path] for path in ("/run", "/var/log", "/var/lib")]
    for parent, names in KUBELET_SYSCTL_FOLDERS.items():
        for name in names:
            setting = Path("/proc/sys", parent, name)
            (folder / name).write_text(setting.read_text())
            commands.append(["mount", "--bind", folder / name, setting])
    for command in commands:
        subprocess.run(command, check=True)
    links = f"link set lo up\nlink add node up type bridge\naddress add {NODE_ADDRESS}/24 dev node\n"
    subprocess.run(["ip", "-batch", "-"], input=f"{links}route add default dev node\n", text=True, check=True)


@contextmanager
def run_cluster(folder: Path, programs: dict[str, str] | None) -> Iterator[ApiServerUnderLoad]:
    """Run Kubernetes if its ``programs`` are given, and otherwise Podium."""
    (folder / "containerd").mkdir()
    with run_containerd(folder / "containerd") as socket:
        network = {"cniVersion": "0.4.0", "name": "bench", "plugins": [BRIDGE]}
        (socket.parent / "cni/bench.conflist").write_text(json.dumps(network))
        asyncio.run(_import_sandbox_image(socket))
        endpoint = os.environ["CONTAINER_RUNTIME_ENDPOINT"] = f"unix://{socket}"
        if programs is None:
            cluster = run_podium(folder, runtime="cri", nodes=1)
        else:
            cluster = run_control_plane(folder, programs, {"kubelet": _build_kubelet_arguments(folder, endpoint)})
        with cluster as server:
            wait_for_nodes(server, 1, folder)
            yield server


async def _import_sandbox_image(socket: Path) -> None:
    client = CriClient(socket)
    status = await client.call("Status", api.StatusRequest(verbose=True), api.Status, reason="Benchmark")
    if image := read_sandbox_image(status.info):
        await ensure_sandbox_image(client, image)
    client.close()


def _build_kubelet_arguments(folder: Path, endpoint: str) -> list[str]:
    configuration = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": endpoint,
        "enableServer": False,
        # The kubelet must start on any machine, and leave that machine's control groups alone.
        **dict.fromkeys(("failSwapOn", "failCgroupV1", "cgroupsPerQOS"), False),
        "enforceNodeAllocatable": [],
        "oomScoreAdj": int(Path("/proc/self/oom_score_adj").read_text()),
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "100Mi"},
    }
    path = folder / "kubelet.json"
    path.write_text(json.dumps(configuration))
    return [
        f"--config={path}",
        f"--root-dir={folder / 'kubelet'}",
        "--hostname-override=node-1",
        f"--node-ip={NODE_ADDRESS}",
    ]
