"""Pauses and resumes the containers of a pod, without a runtime or a daemon. Blocking.

Docker's containers are paused by the engine, because its users may not signal them. All others get ``SIGSTOP``: CRI
cannot pause, and neither can rootless Podman without a delegated control group.
"""

import asyncio
import os
import signal
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from orchestrator.kubelet.runtime.process.shim_tree import children_of, start_ticks

STOP_SECONDS = 2.0
"""How long to wait for a process that is in a system call. One that waits for its stopped child never stops."""
POLL_SECONDS = 0.005
STOPPED_STATES = (b"T", b"t", b"Z", b"X")

Process = tuple[int, int]
"""A pid with the result of ``start_ticks``."""


class PodContainers(msgspec.Struct):
    """The running containers of a pod."""

    shims: list[Process] = []
    """The parents of process containers. They are not paused themselves."""
    programs: list[Process] = []
    """The first processes of containers that have mount namespaces of their own."""
    docker_ids: list[str] = []


def pause_containers(containers: PodContainers) -> None:
    """Raises ``OSError`` and ``RuntimeFailure``."""
    if containers.docker_ids:
        asyncio.run(_call_docker(containers.docker_ids, "pause"))
    stopped: set[int] = set()
    deadline = time.monotonic() + STOP_SECONDS
    while True:
        has_settled = all(map(_is_stopped, stopped)) or time.monotonic() > deadline
        if new := [pid for pid in _list_processes(containers) if pid not in stopped]:
            _send_signal(new, signal.SIGSTOP)
            stopped.update(new)
        elif has_settled:
            return
        else:
            time.sleep(POLL_SECONDS)


def resume_containers(containers: PodContainers) -> None:
    """May be repeated. Raises ``OSError`` and ``RuntimeFailure``."""
    # Children first, so that no shell finds its job stopped.
    _send_signal(reversed(_list_processes(containers)), signal.SIGCONT)
    if containers.docker_ids:
        asyncio.run(_call_docker(containers.docker_ids, "unpause"))


def _list_processes(containers: PodContainers) -> list[int]:
    """Parents come before their children."""
    roots = [child for pid in _select_living(containers.shims) for child in children_of(pid)]
    if programs := _select_living(containers.programs):
        # The commands that run in a container are not descendants of its first process.
        namespaces = set(map(_read_mount_namespace, programs)) - {"", _read_mount_namespace(os.getpid())}
        pids = map(int, filter(str.isdecimal, os.listdir("/proc")))
        roots += [*programs, *(pid for pid in pids if _read_mount_namespace(pid) in namespaces)]
    last_first = reversed(list(_walk_trees(roots)))  # A child can also be a root, and counts at its last place.
    return list(dict.fromkeys(last_first))[::-1]


def _select_living(processes: Iterable[Process]) -> list[int]:
    return [pid for pid, ticks in processes if ticks and start_ticks(pid) == ticks]


def _walk_trees(roots: Iterable[int]) -> Iterator[int]:
    for pid in roots:
        yield pid
        yield from _walk_trees(children_of(pid))


def _read_mount_namespace(pid: int) -> str:
    try:
        return os.readlink(f"/proc/{pid}/ns/mnt")
    except OSError:
        return ""


def _is_stopped(pid: int) -> bool:
    """Whether all threads have left their system calls."""
    try:
        files = Path(f"/proc/{pid}/task").glob("*/stat")
        return all(file.read_bytes().rpartition(b")")[2].split()[0] in STOPPED_STATES for file in files)
    except OSError, IndexError:
        return False


def _send_signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with suppress(ProcessLookupError, PermissionError):  # The backup notices if such a process writes.
            os.kill(pid, number)


async def _call_docker(container_ids: Iterable[str], action: str) -> None:
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors

    docker = DockerEngine().connect()
    try:
        for container_id in container_ids:
            with translate_engine_errors("EngineFailed", ignore_missing=True):
                container = await docker.containers.get(container_id)
                if container["State"]["Paused"] != (action == "pause"):
                    await (container.pause() if action == "pause" else container.unpause())
    finally:
        await disconnect(docker)
