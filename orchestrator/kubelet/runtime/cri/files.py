"""The files of a pod on the node: its sandbox's configuration, logs, termination messages. Blocking."""

import hashlib
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.specification import log_name
from orchestrator.kubelet.runtime.process.shim_log import list_rotated_logs, rotate_log
from orchestrator.kubelet.settings import LogRotation

SANDBOX_FILE = "sandbox"
SOCKET_FILE = "socket"


def store_socket(root: Path, socket: Path) -> None:
    """Save the path of the runtime's socket in ``root``, so that the pods can be removed without a configuration."""
    root.mkdir(parents=True, exist_ok=True)
    (root / SOCKET_FILE).write_text(str(socket))


def store_sandbox(folder: Path, config: api.SandboxConfig) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    (folder / SANDBOX_FILE).write_bytes(config.SerializeToString())


def load_sandbox(folder: Path) -> api.SandboxConfig | None:
    try:
        stored = (folder / SANDBOX_FILE).read_bytes()
    except FileNotFoundError:
        return None
    config = api.SandboxConfig()
    config.ParseFromString(stored)
    return config


def message_file(folder: Path, name: str, attempt: int) -> Path:
    return folder / f"{name}.{attempt}.termination-log"


def store_seccomp(folder: Path, profile: str) -> str:
    """Write a seccomp profile, which the runtime reads from a file. Returns its path."""
    file = folder / f"seccomp-{hashlib.sha256(profile.encode()).hexdigest()[:12]}.json"
    file.write_text(profile)
    return str(file)


def rotate_log_if_full(log: Path, rotation: LogRotation) -> bool:
    """Rotate the log if it is too large, and return whether it was rotated. The runtime must then reopen the log."""
    try:
        if log.stat().st_size < rotation.max_bytes:
            return False
        rotate_log(str(log), rotation.max_files)
    except FileNotFoundError:
        return False
    return True


def remove_container_files(folder: Path, name: str, attempt: int) -> None:
    log = folder / log_name(name, attempt)
    for file in (log, *map(Path, list_rotated_logs(str(log))), message_file(folder, name, attempt)):
        file.unlink(missing_ok=True)
