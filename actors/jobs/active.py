"""One job in the memory of a ``Jobs`` actor."""

from typing import Any

import msgspec

from actors._core import current
from actors._core.abandon import Abandonable
from actors._core.asks import OK, REFUSED
from actors._core.runtime import Runtime
from actors.call import PLAIN
from actors.codec import Codec
from actors.encoding.supplement import split_record, wrap
from actors.errors import Refused
from actors.jobs.job import JobRecord, JobStatus
from actors.message import find_type
from actors.processes.timing import JobRun
from actors.ref import Ref

CRASH = "crashed"
"""The ``Refused`` code used when all attempts of a job have failed, or when a worker's ``later`` reply has crashed."""


class ActiveJob:
    """The in-memory state of one job: its record, its worker and the asks that wait for its result."""

    __slots__ = (
        "killed_run",
        "message",
        "progress",
        "rank",
        "record",
        "reply_wait",
        "run",
        "trace",
        "waiting_asks",
        "worker",
    )

    def __init__(self, record: JobRecord, message: Any = None) -> None:
        self.record = record
        self.message = message  # None for a submitted job, whose message is decoded for each attempt
        self.trace = current.current_cause()
        self.worker: Ref[Any] | None = None
        self.reply_wait: Abandonable | None = None  # the ``async with`` block that waits for the worker's reply
        self.run: JobRun | None = None
        self.killed_run: JobRun | None = None  # the last run that was cancelled or reached its time limit
        self.progress: Any = None
        self.rank = 0  # among the jobs that have lost their worker; 0 for other jobs
        self.waiting_asks: dict[int, None] = {}
        """For each ask that waits for the result, by its correlation ID: whether the asker reads supplements."""

    def build_status(self) -> JobStatus:
        status = self.record.status(self.progress)
        if not (status.error and self.killed_run and self.killed_run.leaves_thread):
            return status
        note = "the job's thread cannot be stopped, and is still running until its function returns"
        return msgspec.structs.replace(status, error=f"{status.error}; {note}")

    def read_message(self, codec: Codec) -> Any:
        if self.message is not None:
            return self.message
        record = self.record
        message_type = find_type(record.type)
        if message_type is None:
            raise Refused(CRASH, f"the type {record.type} is not known: import its module")
        try:
            typed = codec.get_typed_codec(message_type)
            return (typed.decode_parts if record.exact else typed.decode_stored)(*split_record(record.body))
        except (msgspec.MsgspecError, TypeError) as error:
            raise Refused("undecodable", f"{record.type}: {error}") from error

    def reply_to_waiting_asks(self, system: Runtime) -> None:
        record = self.record
        asks, self.waiting_asks = self.waiting_asks, {}
        for correlation in asks:
            if record.refusal is None:
                result = wrap(record.result, record.supplement)
                body = result if self.message is not None else system.codec.encode_value(result)
                system.asks.complete(correlation, OK, body)
            else:
                body = wrap(system.codec.encode_value(record.refusal), record.supplement)
                system.asks.complete(correlation, REFUSED, body)

    def report_loss(self, system: Runtime, path: str) -> None:
        """Publish an unfinished job that is not stored as a dead letter."""
        message_type = find_type(self.record.type) if self.message is None else type(self.message)
        assert message_type is not None, "a job of an unknown type is refused"
        body = self.record.body if self.message is None else system.codec.encode(self.message)
        frame = (system.codec.encode_envelope(message_type, None), PLAIN, body)
        system.dead_letters.publish(path, frame, "stopped")
