"""Keeps on the node's disk which containers of a pod have run and how they ended, and their logs after a stop.

The runtime forgets containers when the cluster stops, and the pod's status may be older than they are: the API server
was unreachable, or the state has gone back. The files are in the pod's directory, so they are deleted with its volumes.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from actors.log import Log
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import LogOptions, RunState, Runtime, RuntimeContainer, RuntimePod
from orchestrator.kubelet.state_file import load_state, save_state
from orchestrator.private_files import create_private_directory, open_private_file

ARCHIVE_DIRECTORY = ".containers"
"""The subdirectory of a pod's directory. No volume can have this name."""
RECORD_FILE = "containers.json"
MAX_LOG_LINES, MAX_LOG_BYTES = 100_000, 10 * 1024 * 1024
"""How much of the end of a container's log is kept."""
LOG_SECONDS = 10.0
"""How long the runtime may take to send a log, so that a stop does not hang."""
ARCHIVE_READING = BackgroundWork(
    "container-archive",
    "the record of a pod's containers is unreadable, so a container may have run again",
    "check the pod and the disk of the data directory",
    min_failures=1,
    min_seconds=0,
    expiry_seconds=3600,
)

log = Log(name="orchestrator.kubelet")


class ContainerRecord(msgspec.Struct, frozen=True):
    """The contents of ``RECORD_FILE``."""

    containers: tuple[RuntimeContainer, ...] = ()


def select_latest_attempts(containers: Sequence[RuntimeContainer]) -> tuple[RuntimeContainer, ...]:
    """The last two started attempts of each container, oldest first.

    Of two reports of one attempt the later report counts, unless only the earlier report has the exit.
    """
    attempts: dict[str, dict[int, RuntimeContainer]] = {}
    for container in containers:
        if container.state is not RunState.CREATED:
            known = attempts.setdefault(container.name, {})
            if container.state is RunState.EXITED or container.attempt not in known:
                known[container.attempt] = container
    return tuple(known[attempt] for known in attempts.values() for attempt in sorted(known)[-2:])


class ContainerArchive:
    """The archive of one node, whose pods have their directories in ``root``."""

    def __init__(self, root: Path) -> None:
        self._root = root

    async def load_containers(self, pod_uid: str) -> tuple[RuntimeContainer, ...]:
        """The recorded containers of a pod. An unreadable record counts as empty, which leaves the pod's status."""
        file = self._get_folder(pod_uid) / RECORD_FILE
        try:
            return (await asyncio.to_thread(load_state, ContainerRecord, file)).containers
        except (OSError, msgspec.DecodeError) as failure:
            ARCHIVE_READING.report_failure(failure, subject=str(file))
            return ()

    async def save_containers(self, pod_uid: str, containers: tuple[RuntimeContainer, ...]) -> None:
        """Replace the record of a pod, and delete the logs of all other containers. Raises ``OSError``."""
        await asyncio.to_thread(self._write_record, pod_uid, containers)

    def _write_record(self, pod_uid: str, containers: tuple[RuntimeContainer, ...]) -> None:
        folder = self._get_folder(pod_uid)
        folder.parent.mkdir(parents=True, exist_ok=True)
        create_private_directory(folder)
        save_state(ContainerRecord(containers), folder / RECORD_FILE)
        for file in set(folder.glob("*.log")).difference(map(self._get_log_file, containers)):
            file.unlink()

    async def save_pod(self, runtime: Runtime, pod: RuntimePod) -> None:
        """Add the containers of a pod that is about to be removed from ``runtime``, with their logs.

        Raises ``OSError`` if the record cannot be written. A log that cannot be saved is only reported.
        """
        containers = select_latest_attempts((*await self.load_containers(pod.uid), *pod.containers))
        if not containers:
            return
        await self.save_containers(pod.uid, containers)
        for container in (container for container in pod.containers if container in containers):
            try:
                async with asyncio.timeout(LOG_SECONDS):
                    lines = await _fetch_log(runtime, container.id, "All")
                    error_lines = await _fetch_log(runtime, container.id, "Stderr") if lines else b""
                await asyncio.to_thread(_write_log, self._get_log_file(container), lines, error_lines)
            except (RuntimeFailure, OSError) as failure:
                reason = str(failure) or f"no answer in {LOG_SECONDS:g} s"
                log.warning("a log was not saved", pod=f"{pod.namespace}/{pod.name}", reason=reason)

    def open_log(self, container: RuntimeContainer, options: LogOptions) -> AsyncIterator[bytes] | None:
        """The saved log of a container; None if there is none."""
        from orchestrator.kubelet.runtime.process.logs import read_log

        file = self._get_log_file(container)
        return read_log(file, options, lambda: False) if file.exists() else None

    def _get_folder(self, pod_uid: str) -> Path:
        return self._root / pod_uid / ARCHIVE_DIRECTORY

    def _get_log_file(self, container: RuntimeContainer) -> Path:
        return self._get_folder(container.pod_uid) / f"{container.name}.{container.attempt}.log"


async def _fetch_log(runtime: Runtime, container_id: str, stream: str) -> bytes:
    """The last lines of a log, each with its timestamp."""
    text = bytearray()
    async for chunk in runtime.logs(container_id, LogOptions(timestamps=True, tail_lines=MAX_LOG_LINES, stream=stream)):
        text += chunk
        if len(text) > MAX_LOG_BYTES:
            with suppress(ValueError):  # The last line alone may be too long.
                del text[: text.index(b"\n", len(text) - MAX_LOG_BYTES, -1) + 1]
    return bytes(text)


def _write_log(file: Path, text: bytes, error_text: bytes) -> None:
    """Write lines with timestamps in the CRI format. ``error_text`` has those of the lines that went to stderr."""
    error_lines = set(error_text.split(b"\n"))
    lines = text.split(b"\n")
    with open(file, "wb", opener=open_private_file) as output:
        for number, line in enumerate(lines, 1):
            timestamp, separator, content = line.partition(b" ")
            if separator:
                stream, tag = b"stderr" if line in error_lines else b"stdout", b"P" if number == len(lines) else b"F"
                output.write(b" ".join((timestamp, stream, tag, content)) + b"\n")
