"""What a parent knows about the jobs in one of its worker processes."""

import asyncio
import math
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgpack

from actors._core.runtime import Runtime
from actors.encoding.supplement import split_record
from actors.message import Progress
from actors.processes import channel
from actors.processes.timing import Admission, JobLedger, JobRun
from actors.ref import Ref

SILENCE_SECONDS = 2.0
"""How long an overdue job is spared while its process does not report, and no other job is known to be the cause."""
MAX_READS = 16
"""These reads empty a full socket, but a job that reports without a pause cannot occupy the parent."""


class ProcessLedger(JobLedger):
    """Reads the reports of a ``JobMonitor``."""

    end_if_blocked: Callable[[Ref[Any], Ref[Any], float], asyncio.Task[None]]
    """That method of the ``NodeProcess``."""

    def __init__(self, system: Runtime, parent_socket: socket.socket, marker: channel.StepMarker) -> None:
        super().__init__(system.clock)
        self._system = system
        self._socket = parent_socket
        self._reports = msgpack.Unpacker()
        self._reported_at = -math.inf
        self.marker = marker
        self.has_workers = False
        self.stand_ins: set[str] = set()
        """The paths of this system's actors that run in the process, or are starting or stopping there."""
        self.retiring = asyncio.Event()
        self.is_connected: Callable[[], bool] = lambda: True
        self.killed_for: str | None = None
        """The worker because of whose job the process was killed."""
        parent_socket.setblocking(False)
        system.loop.add_reader(parent_socket.fileno(), self.read_reports)

    def close(self) -> None:
        if self._socket.fileno() >= 0:
            self._system.loop.remove_reader(self._socket.fileno())
            self._socket.close()

    def read_reports(self) -> None:
        with suppress(OSError):  # Nothing more has arrived, or the process has ended.
            for _ in range(MAX_READS):
                if not (data := self._socket.recv(channel.READ_BYTES)):
                    self.close()
                self._reports.feed(data)
        for report in self._reports:
            match report:
                case [channel.BEGIN, path]:
                    self.record_begin(path)
                case [channel.END, path, leaves_thread]:
                    self.record_end(path, leaves_thread)
                case [channel.BLOCKING, paths, seconds]:
                    self._reported_at = self.clock.monotonic()
                    self.record_blocking(paths, seconds)
                case [channel.ADMISSION, value]:
                    self._set_admission(Admission(value))
                case [channel.PROGRESS, path, body] if (run := self.runs.get(path)) and run.on_progress:
                    typed = self._system.codec.get_typed_codec(Progress)
                    run.on_progress(typed.decode_parts(*split_record(body)).value)

    def _set_admission(self, admission: Admission) -> None:
        self.admission = admission
        if admission is Admission.RETIRING:
            self.retiring.set()
        else:
            self.retiring.clear()
        if admission is not Admission.OPEN:
            for hold_worker in self.on_closed:
                hold_worker()

    def confirm_overdue(self, run: JobRun) -> bool:
        if self._reported_at >= run.deadline:
            return True
        now = self.clock.monotonic()
        if self.marker.names_other_than(run.path):
            run.excused_at = now
        else:
            self._send("")
        return now > max(run.deadline, run.excused_at) + SILENCE_SECONDS

    def was_ended_by_neighbour(self, path: str) -> bool:
        if self.killed_for is not None:
            return self.killed_for != path
        return not self.is_connected() and self.marker.names_other_than(path)

    def revoke_job(self, path: str) -> None:
        """Keep the job of a killed worker from beginning, although the process may be too busy to read messages."""
        self._send(path)

    def _send(self, request: str) -> None:
        with suppress(OSError):  # The process has ended, or does not read.
            self._socket.send(msgpack.packb(request))
