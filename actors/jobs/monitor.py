"""Reports the jobs of a worker process to its parent. A thread samples which actor keeps the event loop busy."""

from __future__ import annotations

import asyncio
import inspect
import os
import select
import socket
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Any

import msgpack

from actors._core.abandon import ABANDONED
from actors._core.cell import Cell
from actors.errors import Refused
from actors.jobs import channel
from actors.jobs.handler import JobHandler, walk_interrupted_frames, was_waiting_for_thread
from actors.jobs.programs import JobPrograms, shield_program_start
from actors.message import Progress
from actors.remoting.worker_probe import find_task_owner, track_task_owners
from actors.system import System

SAMPLE_SECONDS = 0.05

_programs: ContextVar[JobPrograms | None] = ContextVar("the programs of the current job", default=None)


class JobMonitor:
    """The worker's side of a ``ProcessLedger``. It does nothing until a pool places a worker in this process."""

    def __init__(self, socket_descriptor: int, marker_descriptor: int) -> None:
        self._socket = socket.socket(fileno=socket_descriptor)
        self._socket.set_inheritable(False)
        self._socket.setblocking(True)
        self._send_lock = threading.Lock()
        self.marker = channel.StepMarker(marker_descriptor)
        os.close(marker_descriptor)
        self.has_workers = False
        self.running: set[Cell] = set()

    def add_worker(self, system: System, cell: Cell, job_seconds: float) -> None:
        if not self.has_workers:
            self.has_workers = True
            track_task_owners(system.loop)
            sys.addaudithook(_record_program)
            for method in ("subprocess_exec", "subprocess_shell"):
                setattr(system.loop, method, partial(_start_program, getattr(system.loop, method)))
            threading.Thread(target=self._sample_forever, args=(system,), name="time jobs", daemon=True).start()
        MonitoredHandler(cell, job_seconds, self, system)

    def send(self, *report: Any) -> None:
        with self._send_lock, suppress(OSError):  # The parent is gone.
            self._socket.sendall(msgpack.packb(report))

    def _sample_forever(self, system: System) -> None:
        requests, poller = msgpack.Unpacker(), select.poll()
        poller.register(self._socket, select.POLLIN)
        sampled_at = time.monotonic()
        with suppress(OSError):  # The parent is gone.
            while True:
                has_request = poller.poll(1000 * SAMPLE_SECONDS)
                paths, previous, sampled_at = self._list_busy_actors(system), sampled_at, time.monotonic()
                if paths or has_request:
                    self.send(channel.BLOCKING, paths, sampled_at - previous if paths else 0.0)
                if has_request:
                    if not (data := self._socket.recv(channel.READ_BYTES)):
                        return
                    requests.feed(data)
                    for path in filter(None, requests):
                        _revoke_job(system.cells.get(path))

    def _list_busy_actors(self, system: System) -> list[str]:
        """The placed actor whose code runs now, or that of a descendant, and the workers whose asks wait for it."""
        owner = find_task_owner(system, asyncio.current_task(system.loop))
        if owner is None:
            return []
        askers = {cell.path for cell in self.running.copy() if cell.asking is owner}
        return list(askers | {"/".join(owner.path.split("/")[:2])})


class MonitoredHandler(JobHandler):
    """The handler of a pool's worker in a worker process."""

    def __init__(self, cell: Cell, job_seconds: float, monitor: JobMonitor, system: System) -> None:
        super().__init__(cell, job_seconds)
        self._monitor = monitor
        self._parent = system.remoting.gateway
        self._programs = JobPrograms()
        self.is_revoked = False

    def begin_job(self) -> None:
        if self.is_revoked:
            raise Refused(ABANDONED, "the job was ended before it began")
        self._programs = JobPrograms()
        _programs.set(self._programs)
        self._monitor.running.add(self.cell)
        self._monitor.send(channel.BEGIN, self.cell.path)

    def begin_step(self) -> None:
        if self._parent is not None:  # The results of other jobs must not wait for this step.
            self._parent.connection.flush_writes()
        self._monitor.marker.write(self.cell.path)

    def end_step(self) -> None:
        self._monitor.marker.write("")

    def end_job(self, interruption: BaseException | None) -> None:
        if interruption is not None or self.is_revoked:
            for frame in walk_interrupted_frames(interruption, depth=8):  # uvloop raises no audit event.
                if isinstance(awaited := frame.f_locals.get("self"), asyncio.subprocess.Process):
                    self._programs.add(awaited)
            self._programs.kill()
        self._programs.clear()
        self._monitor.running.discard(self.cell)
        self._monitor.send(channel.END, self.cell.path, was_waiting_for_thread(interruption))

    def send_progress(self, value: Any) -> bool:
        path = self.cell.path
        self._monitor.send(channel.PROGRESS, path, self.cell.system.codec.encode(Progress(path, value)))
        return True


def _revoke_job(cell: Any) -> None:
    with suppress(AttributeError):  # The worker has ended.
        cell.actor.context._job_handler.is_revoked = True


async def _start_program(method: Callable[..., Awaitable[Any]], /, *args: Any, **options: Any) -> Any:
    start = method(*args, **options)
    return await (start if _programs.get() is None else shield_program_start(start))


def _record_program(event: str, _: tuple[Any, ...]) -> None:
    """An audit hook. The event does not include the ``Popen`` object, but is raised by a method of that object."""
    if event == "subprocess.Popen" and (programs := _programs.get()) is not None:
        frame = inspect.currentframe()
        if frame is not None and frame.f_back is not None and (program := frame.f_back.f_locals.get("self")):
            programs.add(program)
