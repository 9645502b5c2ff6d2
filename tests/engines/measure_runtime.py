"""Runs containers on a runtime in the virtual machine, and prints what the kernel and the runtime report.

``python -m tests.engines.measure_runtime RUNTIME IMAGE`` prints a JSON object on its last line. The program imports
neither pytest nor the daemon, because imports are slow under emulation.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from orchestrator.kubelet.runtime.oom_log import was_oom_killed
from orchestrator.kubelet.runtime.runtime import ContainerConfig, ContainerSize, RunState, SandboxConfig
from tests.support.polling import wait_until

MIB = 2**20
POD_UID = "aaaaaaaa-0000-4000-8000-000000000001"
HOLD_MEMORY = "busybox dd if=/dev/zero bs={}M count=1 | sleep 100000"
"""dd keeps its buffer, because nothing reads the pipe."""
EXCEED_LIMIT = "busybox dd if=/dev/zero of=/dev/null bs=64M count=1"
OOM_SCRIPT = f"sleep 1; {EXCEED_LIMIT}; sleep 100000"
"""The OOM kill of a child process must end the container."""


def create_runtime(name, directory):
    if name == "docker":
        from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime

        return DockerRuntime("test/node-1", directory)
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    return CriRuntime("test/node-1", directory, Path("/run/containerd/containerd.sock"))


async def start_container(runtime, image, name, script, **limits):
    image_id = await runtime.ensure_image(image, "Never")
    config = ContainerConfig(name, 0, image, image_id, ("sh", "-c", script), **limits)
    container_id = await runtime.create_container(POD_UID, config)
    await runtime.start_container(container_id)
    return container_id


def read_limits(container_id):
    """The limits in the container's cgroup, which must be a scope of systemd."""
    (scope,) = Path("/sys/fs/cgroup/podium.slice").glob(f"*-{container_id}.scope")
    return [(scope / name).read_text().strip() for name in ("cpu.max", "memory.max", "memory.swap.max")]


async def measure_running_container(runtime, image):
    script = HOLD_MEMORY.format(20)
    container_id = await start_container(runtime, image, "holder", script, cpu_millis=500, memory_bytes=64 * MIB)
    limits = read_limits(container_id)

    async def read_full_usage():
        usages = [usage for pod in await runtime.collect_stats() for usage in pod.containers]
        return next((usage for usage in usages if usage.memory_bytes >= 20 * MIB), None)

    usage = await wait_until(read_full_usage, timeout_seconds=60, interval_seconds=1)
    await runtime.resize_container(container_id, ContainerSize(cpu_millis=700, memory_bytes=96 * MIB))
    await asyncio.to_thread(subprocess.run, ["systemctl", "daemon-reload"], check=True)
    return {
        "limits": limits,
        "memory_bytes": usage.memory_bytes,
        "cpu_nanoseconds": usage.cpu_nanoseconds,
        "resized_limits": read_limits(container_id),
    }


async def measure_oom_kill(runtime, image, script):
    container_id = await start_container(runtime, image, "greedy", script, memory_bytes=32 * MIB)

    async def read_exit():
        pod = await runtime.observe(POD_UID)
        container = next(container for container in pod.containers if container.id == container_id)
        return container.state is RunState.EXITED and [container.reason, container.exit_code]

    oom_exit = await wait_until(read_exit, timeout_seconds=60, interval_seconds=1)
    containers = (await runtime.observe(POD_UID)).containers
    logged_names = [container.name for container in containers if was_oom_killed(container.id)]
    return {"oom_exit": oom_exit, "logged_oom_kills": logged_names}


async def measure_runtime(name, image, directory):
    runtime = create_runtime(name, directory)
    await runtime.start(lambda uid: None)
    try:
        await runtime.create_sandbox(SandboxConfig(POD_UID, "default", "measured", 0))
        results = await measure_running_container(runtime, image)
        return results | await measure_oom_kill(runtime, image, OOM_SCRIPT)
    finally:
        await runtime.remove_pod(POD_UID)
        await runtime.close()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        print(json.dumps(asyncio.run(measure_runtime(sys.argv[1], sys.argv[2], Path(scratch)))))
