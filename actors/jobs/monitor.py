"""Reports the jobs of a worker process to its parent. A thread samples which actor keeps the event loop busy."""

import asyncio
import math
import os
import select
import socket
import threading
import time
from collections import Counter
from contextlib import suppress
from functools import partial
from typing import Any

import msgpack

from actors._core.abandon import ABANDONED
from actors._core.cell import Cell
from actors._core.interceptors import Handler
from actors._core.runtime import Runtime
from actors.call import read_call
from actors.errors import Refused
from actors.jobs.cleanup import JobScope, ProcessJobs
from actors.jobs.handler import JobHandler, was_waiting_for_thread
from actors.jobs.ownership import current_job, track_programs
from actors.log import warn_once
from actors.message import Progress
from actors.processes import channel
from actors.processes.placement import SPAWNER
from actors.processes.timing import NOT_ADMITTED, Admission, JobLedger
from actors.processes.worker_probe import find_task_owner
from actors.remoting.ref import MAX_WIRE_SECONDS
from actors.remoting.remoting import Remoting

SAMPLE_SECONDS = 0.05


class JobMonitor:
    """The worker's side of a ``ProcessLedger``. It does nothing until a pool places a worker in this process."""

    def __init__(self, socket_descriptor: int, marker_descriptor: int) -> None:
        self._socket = socket.socket(fileno=socket_descriptor)
        self._socket.set_inheritable(False)
        self._socket.setblocking(True)
        self._send_lock = threading.RLock()
        self.marker = channel.StepMarker(marker_descriptor)
        os.close(marker_descriptor)
        self.has_workers = False
        self.jobs = ProcessJobs()
        self.pools: dict[str, str] = {}
        self.job_limits: dict[str, int] = {}
        self._job_counts: Counter[str] = Counter()  # of the pools with a limit
        self._admission = Admission.OPEN

    def add_worker(self, cell: Cell, job_seconds: float) -> None:
        system = cell.system
        if not self.has_workers:
            self.has_workers = True
            track_programs()
            sample = partial(self._sample_forever, system, msgpack.Unpacker())
            threading.Thread(
                target=system.loops.run_blocking, args=("job timing", sample), name="time jobs", daemon=True
            ).start()
        MonitoredHandler(cell, job_seconds, self)

    def interrupt_job(self, cell: Cell) -> None:
        if (job := self.jobs.running.get(cell)) is not None:
            job.interrupt()

    async def wait_for_programs(self, path: str | None = None) -> None:
        while any(path in (None, each.job.cell.path) and not each.has_killed for each in self.jobs.cleanups.copy()):
            await asyncio.tasks.sleep(SAMPLE_SECONDS)

    def count_job(self, system: Runtime, pool: str) -> None:
        """Retire the process if the job that begins is the last one that ``pool`` allows."""
        self._job_counts[pool] += 1
        if self._job_counts[pool] >= self.job_limits[pool]:
            self.jobs.tainting_pools.add(pool)
            if self.report_admission(system) is not Admission.RETIRING:
                event = "a worker process is not replaced after jobs_per_process jobs, because it runs other actors"
                warn_once(event, pool, pool=pool, node=system.name, remedy="give the pool processes of its own")

    def report_admission(self, system: Runtime) -> Admission:
        """Decide whether the process takes new jobs, and tell the parent of a change."""
        with self._send_lock:
            pausing_pools = {cleanup.job.pool for cleanup in self.jobs.cleanups.copy() if cleanup.pauses_jobs}
            if self._serves_only_one_of(system, self.jobs.tainting_pools):
                admission = Admission.RETIRING
            else:
                admission = Admission.PAUSED if self._serves_only_one_of(system, pausing_pools) else Admission.OPEN
            if admission is not self._admission:
                self._admission = admission
                self.send(channel.ADMISSION, admission)
            return admission

    def _serves_only_one_of(self, system: Runtime, pools: set[str]) -> bool:
        """Whether all actors of the process are workers of a single one of ``pools``, or their descendants."""
        if not pools:
            return False
        owners = {self.pools.get(_find_placed_path(path)) for path in list(system.cells) if path not in ("", SPAWNER)}
        return len(owners) <= 1 and all(owners) and owners <= pools

    def send(self, *report: Any) -> None:
        with self._send_lock, suppress(OSError):  # The parent is gone.
            self._socket.sendall(msgpack.packb(report))

    def _sample_forever(self, system: Runtime, requests: msgpack.Unpacker) -> None:
        poller = select.poll()
        poller.register(self._socket, select.POLLIN)
        sampled_at = time.monotonic()
        with suppress(OSError):  # The parent is gone.
            while True:
                has_request = poller.poll(1000 * SAMPLE_SECONDS)
                paths, previous, sampled_at = self._list_busy_actors(system), sampled_at, time.monotonic()
                if paths or has_request:
                    self.send(channel.BLOCKING, paths, sampled_at - previous if paths else 0.0)
                self.report_admission(system)
                if has_request:
                    if not (data := self._socket.recv(channel.READ_BYTES)):
                        return
                    requests.feed(data)
                    for path in filter(None, requests):
                        _revoke_job(system.cells.get(path))

    def _list_busy_actors(self, system: Runtime) -> list[str]:
        """The placed actor whose code runs now, or that of a descendant, and the workers whose asks wait for it."""
        owner = find_task_owner(system, asyncio.current_task(system.loop))
        if owner is None:
            return []
        askers = {cell.path for cell in self.jobs.running.copy() if cell.asking is owner}
        return list(askers | {_find_placed_path(owner.path)})


class MonitoredHandler(JobHandler):
    """The handler of a pool's worker in a worker process."""

    def __init__(self, cell: Cell, job_seconds: float, monitor: JobMonitor) -> None:
        super().__init__(cell, job_seconds, JobLedger(cell.system.clock))
        self._monitor = monitor
        self._system = cell.system
        remoting = cell.system.find_extension(Remoting)
        self._parent = None if remoting is None else remoting.gateway
        self.is_revoked = False

    async def receive(self, inner: Handler, message: Any) -> Any:
        if self.cell in self._monitor.jobs.running:  # A pool asks only idle workers, so this message is not a job.
            return await inner(message)
        return await super().receive(inner, message)

    def begin_job(self) -> None:
        if self.is_revoked:
            raise Refused(ABANDONED, "the job was ended before it began")
        if self._monitor.report_admission(self._system) is not Admission.OPEN and not self._has_timeout():
            raise Refused(NOT_ADMITTED, "the process takes no new jobs")
        self._job = JobScope(self._monitor.jobs, self.cell, self._monitor.pools[self.cell.path])
        current_job.set(self._job)
        if self._job.pool in self._monitor.job_limits:
            self._monitor.count_job(self._system, self._job.pool)
        self._monitor.send(channel.BEGIN, self.cell.path)

    def _has_timeout(self) -> bool:
        """Only the pool can repeat a job that is not admitted, and its asks have no timeout."""
        assert self.cell.frame is not None, "an ask is being handled"
        return read_call(self.cell.frame[1])[1] < self._system.clock.monotonic() + MAX_WIRE_SECONDS / 2

    def begin_step(self) -> None:
        if self._parent is not None:  # The results of other jobs must not wait for this step.
            self._parent.connection.flush_writes()
        self._monitor.marker.write(self.cell.path)
        self._job.step_began = time.monotonic()

    def end_step(self) -> None:
        self._monitor.marker.write("")
        self._job.step_began = math.inf

    def end_job(self, interruption: BaseException | None) -> None:
        if interruption is not None or self.is_revoked:
            self._job.interrupt()
        self._job.end()
        try:  # The worker's ``stop`` and its other handlers are not part of the job.
            self.cell.variables.run(current_job.set, None)
        except RuntimeError:  # These variables are the current ones.
            current_job.set(None)
        leaves_thread = interruption is not None and bool(self._job.calling_threads)
        self._monitor.send(channel.END, self.cell.path, leaves_thread or was_waiting_for_thread(interruption))

    def send_progress(self, value: Any) -> bool:
        path = self.cell.path
        self._monitor.send(channel.PROGRESS, path, self.cell.system.codec.encode(Progress(path, value)))
        return True


def _revoke_job(cell: Cell | None) -> None:
    if (
        cell is not None
        and cell.actor is not None
        and (handler := cell.context._find_interceptor(MonitoredHandler)) is not None
    ):
        handler.is_revoked = True


def _find_placed_path(path: str) -> str:
    """The path of the placed actor that is at ``path`` or above it."""
    return "/".join(path.split("/")[:2])
