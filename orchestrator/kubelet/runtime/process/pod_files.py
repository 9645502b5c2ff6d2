"""Reads and writes the files of a pod, and starts and ends its shim. Blocking: call it in a thread."""

import fcntl
import marshal
import os
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.container_files import TEMPORARY_ALIAS
from orchestrator.kubelet.runtime.process.isolation.kernel_support import KernelSupport
from orchestrator.kubelet.runtime.process.memory_cgroup import MemoryCgroup
from orchestrator.kubelet.runtime.process.proc_stats import start_ticks
from orchestrator.kubelet.runtime.process.shim_client import ShimContainerState, is_shim_listening, pack_frame
from orchestrator.kubelet.runtime.process.shim_tree import kill_tree
from orchestrator.kubelet.runtime.runtime import RuntimeContainer, Sandbox, SandboxConfig
from orchestrator.private_files import create_private_directory, replace_file

SHIM_START_SECONDS = 10.0
LOST_EXIT_CODE = 137
START_ONLY_KEYS = ("argv", "hidden_program", "env", "namespaces", "landlock", "warnings")
"""The parts of a process specification that only the shim keeps, in memory, once the container has started."""


class StoredContainer(msgspec.Struct, frozen=True):
    """The contents of ``container.json``: the container and the specification of its process."""

    container: RuntimeContainer
    spec: dict[str, Any]


class StoredPod(msgspec.Struct, frozen=True):
    """The contents of ``pod.json``."""

    config: SandboxConfig
    sandbox: Sandbox
    kernel: KernelSupport = KernelSupport()
    """The means of confinement with which the shim was started."""


def store_pod(folder: Path, stored: StoredPod) -> None:
    with replace_file(folder / "pod.json", sync=False) as file:
        file.write(msgspec.json.encode(stored))


def create_pod_folder(folder: Path, stored: StoredPod) -> None:
    create_private_directory(folder)
    store_pod(folder, stored)


def remove_folder(folder: Path) -> None:
    """Delete the directory of a pod or container, the links to it, and the control groups of a killed shim."""
    with suppress(OSError):
        for record in (*folder.glob(TEMPORARY_ALIAS), *folder.glob(f"*/{TEMPORARY_ALIAS}")):
            record.readlink().unlink(missing_ok=True)
    with suppress(OSError):
        for file in (*folder.glob("container.json"), *folder.glob("*/container.json")):
            MemoryCgroup(str(file.parent)).remove()
    shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def _lock_folder(folder: Path) -> Iterator[int]:
    """Yield a descriptor of a pod's directory. The thread of a cancelled start goes on, so an end must wait for it."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        with suppress(OSError):  # A network file system may have no locks for directories.
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield descriptor
    finally:
        with suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_UN)  # A forked child may have a copy of the descriptor.
        os.close(descriptor)


def start_shim(folder: Path, command: list[str]) -> int:
    """Start a shim, which is not a child of the daemon and survives it. Returns its pid. Raises ``RuntimeFailure``."""
    try:
        with _lock_folder(folder):
            result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=SHIM_START_SECONDS)
    except subprocess.TimeoutExpired:
        raise RuntimeFailure("ShimFailed", f"the shim did not start within {SHIM_START_SECONDS:g} s") from None
    if result.returncode != 0:
        raise RuntimeFailure("ShimFailed", result.stderr.decode(errors="replace").strip()[-512:])
    try:
        return shim_pid(folder)
    except (OSError, ValueError) as failure:
        raise RuntimeFailure("ShimFailed", f"the shim has not recorded its pid: {failure}") from failure


def shim_pid(folder: Path) -> int:
    return int((folder / "shim.pid").read_text())


def store_container(folder: Path, stored: StoredContainer) -> None:
    """Write ``container.json``. The environment and the arguments may hold values of Secrets."""
    spec = {key: value for key, value in stored.spec.items() if key not in START_ONLY_KEYS}
    with replace_file(folder / "container.json", sync=False) as file:
        file.write(msgspec.json.encode(StoredContainer(stored.container, spec)))


def read_stored_containers(folder: Path) -> list[StoredContainer]:
    containers = [
        msgspec.json.decode(path.read_bytes(), type=StoredContainer) for path in folder.glob("*/container.json")
    ]
    return sorted(containers, key=lambda stored: stored.container.created_at)


def read_states(folder: Path, containers: dict[str, StoredContainer]) -> dict[str, ShimContainerState]:
    states = {}
    for key, stored in containers.items():
        try:
            states[key] = marshal.loads(
                (folder / f"{stored.container.name}.{stored.container.attempt}" / "state").read_bytes()
            )
        except FileNotFoundError, EOFError, ValueError:
            continue
    return states


def kill_orphaned_containers(states: dict[str, ShimContainerState]) -> dict[str, ShimContainerState]:
    """Kill containers that outlived their shim, because nothing records their logs and exit any more."""
    ended = {}
    for key, state in states.items():
        if not state["finished"]:
            if state["pid"] and start_ticks(state["pid"]) == state["ticks"]:
                kill_tree(state["pid"])
                try:
                    os.killpg(state["pid"], signal.SIGKILL)
                except ProcessLookupError:
                    pass
            state = {
                **state,
                "finished": time.time_ns(),
                "code": LOST_EXIT_CODE,
                "signal": int(signal.SIGKILL),
                "reason": "Error",
            }
        ended[key] = state
    return ended


def end_shim(folder: Path) -> None:
    """End the shim of a previous daemon, if it runs, and its processes."""
    try:
        with _lock_folder(folder) as descriptor, socket.socket(socket.AF_UNIX) as shim:
            shim.connect(f"/proc/self/fd/{descriptor}/shim.sock")
            shim.sendall(pack_frame("end"))
    except OSError:
        return
    wait_for_shim_exit(folder)


def wait_for_shim_exit(folder: Path) -> None:
    for _ in range(200):
        if not is_shim_listening(folder):
            return
        time.sleep(0.005)
