"""Keeps the logs of a node's containers in its ``/var/log``, as long as one of its pods mounts that directory."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path, PurePath
from typing import Protocol, runtime_checkable

from actors import Clock
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.logs.copying import fetch_missing_lines
from orchestrator.kubelet.logs.directory import CONTAINERS, LogDirectory, format_link_path, format_pod_path
from orchestrator.kubelet.logs.host_paths import MACHINE_LOGS, record_legacy_names
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer, RuntimePod
from orchestrator.kubelet.settings import DEFAULT_LOG_ROTATION, LogRotation

POLL_SECONDS = 1.0
KEEP_SECONDS = 90.0
"""How long the log of a removed container stays. Some collectors look for new files only once a minute."""
READER_MARK = ".reads-logs"
"""A file in the directory of each pod that mounts the logs. No volume can have this name."""
PUBLICATION = BackgroundWork(
    "node-logs",
    "the logs in a node's /var/log are not updated",
    "check the container engine and the disk of the data directory",
    expiry_seconds=60,
)
LOST_LINES = BackgroundWork(
    "node-log-gaps",
    "a log in a node's /var/log lacks lines",
    "raise containerLogMaxSize or containerLogMaxFiles, or let the container log less",
    min_failures=1,
    min_seconds=0,
    expiry_seconds=600,
)


class PodSource(Protocol):
    before_removal: Callable[[str], Awaitable[None]] | None
    """Called with the UID of a pod before its logs are removed."""

    async def pods(self) -> list[RuntimePod]: ...

    async def observe(self, uid: str) -> RuntimePod | None: ...


@runtime_checkable
class LogFileRuntime(PodSource, Protocol):
    """A runtime that writes logs in the CRI format, to files in the node's directory."""

    def locate_log(self, container: RuntimeContainer) -> Path: ...


@runtime_checkable
class LogStreamRuntime(PodSource, Protocol):
    """A runtime whose logs must be copied."""

    async def fetch_log_lines(self, container_id: str, count: int | None) -> list[bytes]:
        """The last ``count`` lines of a log in the CRI format, or all of them. Raises ``RuntimeFailure``."""


class LogPublisher:
    """Links or copies the logs of ``runtime`` into ``root``. ``pod_root`` has the directories of the pods."""

    def __init__(
        self,
        runtime: LogFileRuntime | LogStreamRuntime,
        root: Path,
        pod_root: Path,
        clock: Clock,
        rotation: LogRotation = DEFAULT_LOG_ROTATION,
    ) -> None:
        self.root = root
        self.directory = LogDirectory(root, rotation)
        self._runtime = runtime
        self._pod_root = pod_root
        self._clock = clock
        self._tasks = BackgroundTasks()
        self._lock = asyncio.Lock()
        self._is_wanted = asyncio.Event()
        """Set while a pod mounts the directory, and until the logs are removed after the last such pod."""
        self._complete: set[PurePath] = set()
        """The links of the containers that have ended, and whose logs are published to their end."""
        self._unused_since: dict[PurePath, float] = {}
        runtime.before_removal = self._publish_last_lines

    async def open(self) -> None:
        if await asyncio.to_thread(self.root.exists):
            with _report_outcome(""):
                await asyncio.to_thread(record_legacy_names, self.root)
        if await asyncio.to_thread(lambda: self._has_readers() or self.directory.list_entries()):
            self._is_wanted.set()
        self._tasks.start(self._publish_forever(), "node logs")

    async def close(self) -> None:
        await self._tasks.close()

    async def add_reader(self, pod: Pod) -> None:
        """Prepare the directory for a pod that mounts it. May be called again. Raises ``OSError``."""
        if await asyncio.to_thread(self._mark_reader, pod):
            self._is_wanted.set()
            with _report_outcome(""):
                await self._publish_pods()

    def _mark_reader(self, pod: Pod) -> bool:
        """Returns whether the reader is new."""
        record_legacy_names(self.root)
        for folder in (CONTAINERS, format_pod_path(pod.metadata.namespace, pod.metadata.name, pod.uid)):
            self.directory.create_folder(folder)
        mark = self._pod_root / pod.uid / READER_MARK
        is_new = not mark.exists()
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch()
        return is_new

    def _has_readers(self) -> bool:
        """In a node of kind, the machine's own directory is a link to the node's, so any program may be a reader."""
        is_linked = os.path.realpath(MACHINE_LOGS / CONTAINERS) == str(self.root / CONTAINERS)
        return is_linked or any(self._pod_root.glob(f"*/{READER_MARK}"))

    async def _publish_forever(self) -> None:
        while await self._is_wanted.wait():
            with _report_outcome(""):
                has_readers = await asyncio.to_thread(self._has_readers)
                await self._remove_unused(await self._publish_pods() if has_readers else set())
                if not has_readers and not self._unused_since and not self._has_readers():  # One may just have come.
                    self._is_wanted.clear()
            await self._clock.sleep(POLL_SECONDS)

    async def _publish_pods(self) -> set[PurePath]:
        """Returns the entries of the directory that are in use."""
        return {entry for pod in await self._runtime.pods() for entry in await self._publish_pod(pod)}

    async def _publish_last_lines(self, pod_uid: str) -> None:
        if self._is_wanted.is_set() and (pod := await self._runtime.observe(pod_uid)) is not None:
            await self._publish_pod(pod)

    async def _publish_pod(self, pod: RuntimePod) -> list[PurePath]:
        entries = [folder := format_pod_path(pod.namespace, pod.name, pod.uid)]
        for container in (container for container in pod.containers if container.state is not RunState.CREATED):
            log = folder / container.name / f"{container.attempt}.log"
            link = format_link_path(pod.namespace, pod.name, container)
            entries += (log, link)
            async with self._lock:
                if link not in self._complete:
                    with _report_outcome(str(log)):
                        await self._publish_log(container, log)
                        await asyncio.to_thread(self.directory.create_link, link, log)
                        if container.state is RunState.EXITED:
                            self._complete.add(link)
        return entries

    async def _publish_log(self, container: RuntimeContainer, log: PurePath) -> None:
        if isinstance(self._runtime, LogFileRuntime):
            if await asyncio.to_thread(self.directory.link_log, log, self._runtime.locate_log(container)):
                LOST_LINES.report_failure("their file was rotated away before it was linked", subject=str(log))
            return
        copied = await asyncio.to_thread(self.directory.read_last_lines, log)
        fetch_tail = partial(self._runtime.fetch_log_lines, container.id)
        missing = await fetch_missing_lines(fetch_tail, copied, has_ended=container.state is RunState.EXITED)
        if missing.has_gap:
            LOST_LINES.report_failure("the engine deleted them before they were copied", subject=str(log))
        await asyncio.to_thread(self.directory.append_lines, log, missing.lines)

    async def _remove_unused(self, used: set[PurePath]) -> None:
        now, entries = self._clock.monotonic(), await asyncio.to_thread(self.directory.list_entries)
        self._unused_since = {entry: self._unused_since.get(entry, now) for entry in entries if entry not in used}
        self._complete &= used
        for entry in [entry for entry, since in self._unused_since.items() if now - since >= KEEP_SECONDS]:
            await asyncio.to_thread(self.directory.remove_entry, entry)


@contextmanager
def _report_outcome(subject: str) -> Iterator[None]:
    """Report a failure instead of raising it, because the next round tries again."""
    try:
        yield
    except (RuntimeFailure, OSError) as failure:
        PUBLICATION.report_failure(failure, subject=subject)
    else:
        PUBLICATION.report_success(subject=subject)
