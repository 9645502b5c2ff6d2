"""Keeps a machine on the runtime that has its containers, and waits for an engine that starts later than the daemon."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, CRI_DIRECTORY
from orchestrator.kubelet.runtime.cri.address import find_socket
from orchestrator.kubelet.runtime.docker.address import find_address

RUNTIME_FILE = "runtime"
NODE_DIRECTORIES = {"docker": CONTAINERS_DIRECTORY, "cri": CRI_DIRECTORY, "process": "pods"}
"""The directory that each runtime creates for a node. It identifies the runtime of a release that recorded none."""
ENGINE_NAMES = {"docker": "Docker", "cri": "containerd or CRI-O"}
FOREGROUND_WAIT_SECONDS = 300.0
DETACHED_WAIT_SECONDS = 40.0
"""Less than the time for which ``podium up --detach`` waits for the daemon."""
POLL_SECONDS = 0.5


def read_last_runtime(data_dir: Path) -> str:
    """The runtime on which the containers of this machine last ran; "" if none has run."""
    with suppress(OSError, ValueError):
        if (runtime := (data_dir / RUNTIME_FILE).read_text().strip()) in NODE_DIRECTORIES:
            return runtime
    return next((runtime for runtime, name in NODE_DIRECTORIES.items() if any(data_dir.glob(f"nodes/*/{name}"))), "")


def save_runtime(data_dir: Path, runtime: str) -> None:
    """Record the runtime for the next start. If the file is lost, the directories of the nodes take its place."""
    path = data_dir / RUNTIME_FILE
    with suppress(OSError):
        if runtime in NODE_DIRECTORIES and not (path.exists() and path.read_bytes() == f"{runtime}\n".encode()):
            path.write_text(f"{runtime}\n")


async def resume_runtime(config: ClusterConfig, wait_seconds: float, report: Callable[[str], None]) -> ClusterConfig:
    """Return ``config`` with the last runtime in place of ``auto``, once the engine of that runtime listens.

    ``report`` is told when the wait begins. Raises ``StartError`` after ``wait_seconds``.
    """
    assert config.data_dir is not None
    runtime = read_last_runtime(config.data_dir)
    if not runtime or config.runtime not in ("auto", runtime):
        return config
    config = replace(config, runtime=runtime)
    for attempt in range(round(wait_seconds / POLL_SECONDS)):
        if not (problem := _probe_engine(config)):
            return config
        if not attempt:
            report(f"waiting for {ENGINE_NAMES[runtime]}: {problem}")
        await asyncio.sleep(POLL_SECONDS)
    raise StartError(
        f"the containers of this cluster run on {ENGINE_NAMES[runtime]}, which has not answered "
        f"for {wait_seconds:.0f} s ({problem}); start it, or choose another --runtime"
    )


def _probe_engine(config: ClusterConfig) -> str:
    """Why the socket of the engine accepts no connection; "" if it does, or if the runtime has no socket here."""
    try:
        if config.runtime == "cri":
            path = find_socket(config.container_runtime_endpoint)
            return _probe_socket(path) if path else "it has no socket"
        path = find_address().socket if config.runtime == "docker" else None
    except ValueError as error:
        raise StartError(str(error)) from error
    return _probe_socket(path) if path else ""


def _probe_socket(path: Path) -> str:
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        try:
            probe.connect(str(path))
        except OSError as error:
            return f"{path}: {error.strerror or error}"
    return ""
