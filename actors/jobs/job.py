"""Jobs as their users see them: submitted to a ``Jobs`` actor, then observed, awaited and cancelled by their ID."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from typing import TYPE_CHECKING, Any, cast

import msgspec

from actors.encoding.custom_types import Exact
from actors.encoding.report import Report
from actors.encoding.supplement import split_record, unwrap
from actors.errors import AskTimeout, Refused
from actors.message import Ask, AskOf, find_type, type_name
from actors.supervision import Backoff

if TYPE_CHECKING:
    from actors.ref import Ref


RESULT_SECONDS = 60.0
"""Default timeout for the result of a job."""


class JobRules(msgspec.Struct, frozen=True):
    """How a ``Jobs`` actor treats its jobs."""

    attempts: int = 5
    """A job whose worker crashes, or takes longer than ``job_seconds``, gets at most this many attempts."""
    backoff: Backoff = Backoff(1.0, 300.0)
    """The delay before each further attempt."""
    per_second: float | None = None
    """At most this many jobs begin in a second, evenly distributed."""
    keep_seconds: float = 3600.0
    """A submitted job and its result are deleted this many seconds after the job has ended."""
    capacity: int = 100_000
    """Beyond this many jobs, new ones are refused ("full"). Finished jobs count too, except stored failures."""
    keep_failed_seconds: float = 30 * 86_400.0
    """A stored job that has failed stays this long, or for ``keep_seconds`` if that is longer."""
    failed_capacity: int = 100_000
    """Beyond this many stored failures, the oldest is deleted with a warning."""

    def __post_init__(self) -> None:
        if min(self.attempts, self.capacity, self.failed_capacity) < 1 or (
            self.per_second is not None and self.per_second <= 0
        ):
            raise ValueError(f"expected positive limits, found {self}")


class JobState(Enum):
    """The stage that a job has reached."""

    WAITING = "waiting"
    """The job waits for a free worker, for its start time, or for the next attempt."""
    RUNNING = "running"
    DONE = "done"
    FAILED = "failed"
    """The job's worker refused the job, or crashed in the last attempt."""
    CANCELLED = "cancelled"

    @property
    def ended(self) -> bool:
        """Whether the state is final: done, failed or cancelled."""
        return self in (JobState.DONE, JobState.FAILED, JobState.CANCELLED)


class JobStatus(Report, frozen=True):
    """The current status of a job."""

    state: JobState
    attempts: int
    """The number of attempts that have begun."""
    progress: Exact = None
    """What the worker last passed to ``context.progress`` in this attempt."""
    error: str = ""
    """Why the last attempt failed, and whether that attempt has left a thread running."""


class JobRecord(msgspec.Struct):
    """One job, as it is stored. Fields may be added, with defaults."""

    id: str
    number: int
    """A sequence number: jobs are numbered in the order of submission."""
    type: str
    body: bytes
    priority: int = 0
    state: JobState = JobState.WAITING
    attempts: int = 0
    due: float = 0.0
    """Unix time before which no attempt begins."""
    ended: float = 0.0
    """Unix time."""
    result: bytes = b""
    refusal: tuple[str, str, Any] | None = None
    """Code, message and detail of the error of the last attempt."""
    supplement: bytes = b""
    """The supplement of the result, or of the refusal."""
    exact: bool = False
    """False if an earlier release stored the job, so that the models in ``body`` have no supplement."""

    def status(self, progress: Any) -> JobStatus:
        """The ``JobStatus`` that users see for this record."""
        error = "" if self.refusal is None else str(Refused(*self.refusal))
        return JobStatus(self.state, self.attempts, progress, error)


class Submit(Ask[None], wire_name="actors.job.Submit"):
    """To a ``Jobs`` actor: store this job, unless a job with this ID exists. Created by ``submit``."""

    id: str
    type: str
    body: bytes
    priority: int
    delay_seconds: float


class Result(Ask[bytes], wire_name="actors.job.Result"):
    """To a ``Jobs`` actor: reply with the encoded result of a job as soon as there is one."""

    id: str
    with_supplement: bool = False
    """Always true. The last release wraps the result only if it gets this field."""


class Inspect(Ask[JobStatus], wire_name="actors.job.Inspect"):
    """To a ``Jobs`` actor: the status of a job."""

    id: str


class Cancel(Ask[bool], wire_name="actors.job.Cancel"):
    """To a ``Jobs`` actor: cancel a job."""

    id: str


class Retry(Ask[bool], wire_name="actors.job.Retry"):
    """To a ``Jobs`` actor: run a failed or cancelled job again."""

    id: str


class Discard(Ask[bool], wire_name="actors.job.Discard"):
    """To a ``Jobs`` actor: delete a job that has ended."""

    id: str


class ListJobs(Ask[list[tuple[str, str]]], wire_name="actors.job.ListJobs"):
    """To a ``Jobs`` actor: reply with the IDs and message types of submitted jobs. Created by ``list_jobs``."""

    state: JobState | None
    after: str | None
    limit: int


class Job[R]:
    """A job of the ``Jobs`` actor ``ref``. ``kind`` is the job's message type, which determines the result type.

    ``submit`` returns this handle. A later run of the program can refer to the same job with ``Job(ref, id, kind)``.
    """

    __slots__ = ("id", "kind", "ref")

    def __init__(self, ref: Ref[Any], id: str, kind: type[Ask[R]]) -> None:
        self.ref = ref
        self.id = id
        self.kind = kind

    async def result(self, timeout: float | None = RESULT_SECONDS) -> R:
        """Wait for the end of the job and return its result. A ``timeout`` of None waits without a limit.

        Raises the worker's ``Refused``, or ``Refused`` with the code "crashed", "cancelled" or "unknown job". Raises
        ``AskTimeout`` if it has not ended in time, and ``Down``; neither affects the job.
        """
        try:
            body = await self.ref.ask(Result(self.id, with_supplement=True), timeout)
        except AskTimeout as error:
            error._setting = "the timeout of Job.result; the job continues"
            raise
        result: R = self.ref._system.codec.get_reply_codec(self.kind).decode_stored(*unwrap(body))
        return result

    async def status(self) -> JobStatus:
        """Return the job's current status. Raises ``Refused("unknown job")``."""
        return await self.ref.ask(Inspect(self.id))

    async def cancel(self) -> bool:
        """End the job, also if a worker has begun it. Returns False if it had ended before."""
        return await self.ref.ask(Cancel(self.id))

    async def retry(self) -> bool:
        """Run a failed or cancelled job again, with all its attempts. Returns False for a job in any other state."""
        return await self.ref.ask(Retry(self.id))

    async def discard(self) -> bool:
        """Delete the job and its result now. Returns False if the job has not ended."""
        return await self.ref.ask(Discard(self.id))

    def __iter__(self) -> Iterator[tuple[str, str]]:
        """The fields as text, so that ``dict`` and FastAPI can convert the handle."""
        return iter({"id": self.id, "kind": type_name(self.kind), "ref": self.ref.address.decode()}.items())

    def __repr__(self) -> str:
        return f"Job({self.ref!r}, {self.id!r}, {self.kind.__qualname__})"


async def list_jobs(
    ref: Ref[Any], state: JobState | None = None, *, after: str | None = None, limit: int = 1000
) -> list[Job[Any]]:
    """Return up to ``limit`` submitted jobs of the ``Jobs`` actor ``ref`` in ``state``, ordered by their IDs.

    To get the next page, pass the ID of the last job as ``after``.
    """
    jobs = []
    for id, name in await ref.ask(ListJobs(state, after, limit)):
        kind: Any = find_type(name) or Ask
        jobs.append(Job(ref, id, kind))
    return jobs


async def submit[P, R](
    ref: Ref[P], message: AskOf[P, R], *, id: str | None = None, priority: int = 0, delay_seconds: float = 0.0
) -> Job[R]:
    """Give ``message`` as a job to the ``Jobs`` actor ``ref``. Returns when the job is stored, without waiting for it.

    Jobs of a higher ``priority`` begin first. If there is a job with this ``id`` already, that one is returned, so that
    a submission whose reply was lost can be repeated. Raises ``Refused("full")``.
    """
    system, jobs = ref._system, cast("Ref[Any]", ref)
    kind = cast("type[Ask[R]]", type(message))
    system.codec.encode_envelope(kind, None)  # Raises ``Unpackable`` if workers could not decode the message.
    if id is None:
        id = f"{system.random.getrandbits(64):016x}{int(system.clock.time() * 1e6):x}"
    body = system.codec.encode(message)
    system.codec.get_typed_codec(kind).check(message, *split_record(body))
    await jobs.ask(Submit(id, type_name(kind), body, priority, delay_seconds))
    return Job(jobs, id, kind)
