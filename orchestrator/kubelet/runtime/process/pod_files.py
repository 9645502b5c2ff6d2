"""Reads and writes the files of a pod, and starts and ends its shim. Blocking: call it in a thread."""

from __future__ import annotations

import marshal
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import start_ticks
from orchestrator.kubelet.runtime.process.shim_client import ShimContainerState, is_shim_listening, pack_frame
from orchestrator.kubelet.runtime.runtime import ContainerConfig, RuntimeContainer, Sandbox, SandboxConfig

PACKAGE_ROOT = Path(__file__).parents[4]
SHIM_BOOTSTRAP = (
    f"import sys; sys.path.insert(0, {str(PACKAGE_ROOT)!r}); "
    "from orchestrator.kubelet.runtime.process.shim import main; main()"
)
"""The shim is imported and not run as a file, so that Python caches its bytecode."""
SHIM_START_SECONDS = 10.0
LOST_EXIT_CODE = 137


class StoredContainer(msgspec.Struct, frozen=True):
    """The contents of ``container.json``: all that is needed to start the container or to run an exec in it."""

    container: RuntimeContainer
    spec: dict[str, Any]


class StoredPod(msgspec.Struct, frozen=True):
    """The contents of ``pod.json``."""

    config: SandboxConfig
    sandbox: Sandbox


def resolve_inside(root: Path, path: str) -> Path:
    """Resolve ``path`` as if ``root`` were the root directory. The result is never outside of it."""
    return root / os.path.normpath("/" + path).lstrip("/")


def store_pod(folder: Path, stored: StoredPod) -> None:
    new = folder / "pod.json.new"
    new.write_bytes(msgspec.json.encode(stored))
    new.rename(folder / "pod.json")


def create_pod_folder(folder: Path, stored: StoredPod) -> None:
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    store_pod(folder, stored)


def shim_command(folder: Path) -> list[str]:
    return [sys.executable, "-I", "-S", "-c", SHIM_BOOTSTRAP, str(folder)]


def start_shim(folder: Path, command: list[str]) -> int:
    """Start a shim, which is not a child of the daemon and survives it. Returns its pid. Raises ``RuntimeFailure``."""
    try:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=SHIM_START_SECONDS)
    except subprocess.TimeoutExpired:
        raise RuntimeFailure("ShimFailed", f"the shim did not start within {SHIM_START_SECONDS:g} s") from None
    if result.returncode != 0:
        raise RuntimeFailure("ShimFailed", result.stderr.decode(errors="replace").strip()[-512:])
    return shim_pid(folder)


def shim_pid(folder: Path) -> int:
    return int((folder / "shim.pid").read_text())


def create_container_folder(folder: Path, stored: StoredContainer, config: ContainerConfig, working_dir: str) -> None:
    """Create a container's directory and ``container.json``.

    Volumes become symbolic links unless the shim mounts them.
    """
    root = folder / "root"
    folder.mkdir(exist_ok=True, mode=0o755)
    root.mkdir(exist_ok=True)
    for mount in () if stored.spec["mounts"] else config.mounts:
        target = resolve_inside(root, mount.target)
        target.parent.mkdir(parents=True, exist_ok=True)
        if not target.is_symlink() and not target.exists():
            target.symlink_to(mount.source)
    message = resolve_inside(root, config.termination_message_path)
    message.parent.mkdir(parents=True, exist_ok=True)
    if stored.spec["mounts"]:
        message.touch()
        message.chmod(0o666)
    resolve_inside(root, working_dir).mkdir(parents=True, exist_ok=True)
    new = folder / "container.json.new"
    new.touch(mode=0o600)
    new.write_bytes(msgspec.json.encode(stored))
    new.rename(folder / "container.json")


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
        except (FileNotFoundError, EOFError, ValueError):
            continue
    return states


def kill_orphaned_containers(states: dict[str, ShimContainerState]) -> dict[str, ShimContainerState]:
    """Kill containers that outlived their shim, because nothing records their logs and exit any more."""
    ended = {}
    for key, state in states.items():
        if not state["finished"]:
            if state["pid"] and start_ticks(state["pid"]) == state["ticks"]:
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
        descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    except FileNotFoundError:
        return
    try:
        with socket.socket(socket.AF_UNIX) as shim:
            shim.connect(f"/proc/self/fd/{descriptor}/shim.sock")
            shim.sendall(pack_frame("end"))
    except OSError:
        return
    finally:
        os.close(descriptor)
    wait_for_shim_exit(folder)


def wait_for_shim_exit(folder: Path) -> None:
    for _ in range(200):
        if not is_shim_listening(folder):
            return
        time.sleep(0.005)
