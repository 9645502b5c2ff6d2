"""Keeps a failure within the object that caused it, so that a component goes on with all other objects.

A component creates an ``ObjectBoundary`` in its actor's ``start``, and handles each object inside it::

    self._boundary = ObjectBoundary(self.context, recorder, "the proxy", lambda key: ref.tell_nowait(Enqueue([key])))

    with self._boundary.guard(key, build_involved_object(SERVICES, service)):
        self._ports[key] = build_service_ports(service, await read_zones())

A failure suspends the object: the object gets a Warning Event, ``podium status`` names it, and the boundary asks for
retries with back-off. The block must assign its results last, so that a suspended object keeps what it had. The
suspension ends when the block succeeds, when the component forgets the object, or with the actor's instance.

A hot path uses ``try``, calls ``report_exception`` from ``except Exception``, and calls ``report_success`` only if
``suspended`` is not empty.
"""

import asyncio
import traceback
from collections.abc import Callable, Container
from dataclasses import dataclass, field
from pathlib import PurePath
from types import TracebackType

from actors import ActorError, Context
from actors.delays import iterate_delays
from actors.errors import Unpackable
from actors.log import Log
from orchestrator.client.errors import TransportError
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.health import BackgroundWork, format_cause

REASON = "ProcessingSuspended"
"""The reason of the Event of a suspended object."""
RESUMED_REASON = "ProcessingResumed"
SUSPENDED_PREFIX, RESUMED_PREFIX = "Work on this object is suspended in ", "Work on this object has resumed in "
"""The component's name follows in the message of the Event. ``podium why`` pairs the two Events by that name."""
CAUSE_SEPARATOR = " and will be retried: "
EXCEPTION_LOG_EVENT = "an exception suspended the work on an object"
FIRST_RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 300.0
"""The delay between retries doubles up to this limit. Each failed retry renews the Event, which lasts an hour."""
OBJECT_PROCESSING = BackgroundWork(
    "suspended-objects",
    "the work on an object is suspended",
    "correct or delete the object; `podium logs --daemon` has the details",
    min_failures=1,
    min_seconds=0.0,
)

exception_listeners: list[Callable[[str, Exception], object]] = []
"""Called with the subject and the exception, for each exception that a boundary of this process contains."""

log = Log(name="orchestrator")


@dataclass(slots=True)
class Suspension:
    about: InvolvedObject
    subject: str
    """What ``podium status`` calls the object."""
    causes: dict[str, str] = field(default_factory=dict)
    """The last cause of each step that fails."""
    is_event_due: bool = True
    retries: asyncio.Task[None] | None = None


class ObjectBoundary:
    """The suspended objects of one instance of an actor, by a key that the actor chooses.

    ``component`` is the actor's name in sentences, such as "the proxy". ``retry`` must not wait or raise: it asks the
    actor to handle the object with that key again. If an actor handles an object in several independent steps, it names
    the ``step``, and the object stays suspended until every failed step has succeeded.
    """

    __slots__ = ("_component", "_context", "_recorder", "_retry", "suspended")

    def __init__(
        self, context: Context, recorder: EventRecorder, component: str, retry: Callable[[str], object]
    ) -> None:
        self._context = context
        self._recorder = recorder
        self._component = component
        self._retry = retry
        self.suspended: dict[str, Suspension] = {}

    def guard(self, key: str, about: InvolvedObject, step: str = "") -> Guard:
        """A context manager that reports the exception or the success of its block. The block may await."""
        return Guard(self, key, about, step)

    def report_exception(self, key: str, about: InvolvedObject, error: Exception, step: str = "") -> None:
        """Suspend the object because of a defect in Podium. Raises ``error`` again if it belongs to no object.

        The Event, the status and the log have the exception's type and origin but not its text, which might quote a
        Secret.
        """
        if isinstance(error, TransportError | ActorError) and not isinstance(error, Unpackable):
            raise error
        subject = self._format_subject(about)
        for listener in exception_listeners:
            listener(subject, error)
        if self._suspend(key, about, step, _describe_cause(error)):
            log.error(EXCEPTION_LOG_EVENT, object=subject, exception=_format_traceback(error))

    def report_failure(self, key: str, about: InvolvedObject, cause: str, step: str = "") -> None:
        """Suspend the object for a cause that is no defect, such as a rule that the kernel has refused.

        ``cause`` goes into the Event, so it must not quote a Secret.
        """
        self._suspend(key, about, step, cause)

    def report_success(self, key: str, step: str = "") -> None:
        suspension = self.suspended.get(key)
        if suspension is not None and suspension.causes.pop(step, None) is not None and not suspension.causes:
            self._recorder.event(suspension.about, NORMAL, RESUMED_REASON, RESUMED_PREFIX + self._component)
            self.forget(key)

    def has_failed(self, key: str, step: str = "") -> bool:
        """Whether the last attempt at this step has failed."""
        return key in self.suspended and step in self.suspended[key].causes

    def forget(self, key: str) -> None:
        """End the suspension, if any, of an object that was deleted or needs no more work."""
        if (suspension := self.suspended.pop(key, None)) is not None:
            if suspension.retries is not None:
                suspension.retries.cancel()
            OBJECT_PROCESSING.report_success(subject=suspension.subject, system=self._context.system)

    def retain(self, keys: Container[str]) -> None:
        """Forget all objects except those with these keys."""
        for key in [key for key in self.suspended if key not in keys]:
            self.forget(key)

    def _suspend(self, key: str, about: InvolvedObject, step: str, cause: str) -> bool:
        """Returns whether the cause is new."""
        suspension = self.suspended.get(key)
        if suspension is None:
            suspension = self.suspended[key] = Suspension(about, self._format_subject(about))
            suspension.retries = self._context.task(self._request_retries(key, suspension), "retries of an object")
            suspension.retries.add_done_callback(lambda _: self._forget_if_current(key, suspension))
        suspension.about = about  # An object may have been replaced by another with the same key.
        is_new = suspension.causes.get(step) != cause
        suspension.causes[step] = cause
        if is_new or suspension.is_event_due:
            suspension.is_event_due = False
            message = SUSPENDED_PREFIX + self._component + CAUSE_SEPARATOR + format_cause(cause)
            self._recorder.event(about, WARNING, REASON, message)
            OBJECT_PROCESSING.report_failure(cause, subject=suspension.subject, system=self._context.system)
        return is_new

    async def _request_retries(self, key: str, suspension: Suspension) -> None:
        for seconds in iterate_delays(FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS):
            await self._context.clock.sleep(seconds)
            suspension.is_event_due = True
            self._retry(key)

    def _forget_if_current(self, key: str, suspension: Suspension) -> None:
        """The task of the retries ends with the actor's instance. The next instance finds the failure for itself."""
        if self.suspended.get(key) is suspension:
            self.forget(key)

    def _format_subject(self, about: InvolvedObject) -> str:
        name = f"{about.namespace}/{about.name}" if about.namespace else about.name
        return f"{about.kind} {name} in {self._component}"


@dataclass(slots=True)
class Guard:
    """The context manager of ``ObjectBoundary.guard``. Afterwards, ``failed`` says whether the block has raised."""

    boundary: ObjectBoundary
    key: str
    about: InvolvedObject
    step: str
    failed: bool = False

    def __enter__(self) -> Guard:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        if error is None:
            self.boundary.report_success(self.key, self.step)
        elif isinstance(error, Exception):
            self.boundary.report_exception(self.key, self.about, error, self.step)
            self.failed = True
        return self.failed


def log_contained_exception(subject: str, error: Exception) -> str:
    """Log an exception that the caller contains, retries and reports by its own means, because there is no object to
    suspend. Returns a cause that quotes no Secret."""
    for listener in exception_listeners:
        listener(subject, error)
    log.error(EXCEPTION_LOG_EVENT, object=subject, exception=_format_traceback(error))
    return _describe_cause(error)


def _format_traceback(error: Exception) -> str:
    """The frames and the type of an exception, without its text."""
    frames = "".join(traceback.format_tb(error.__traceback__))
    return f"Traceback (most recent call last):\n{frames}{type(error).__name__}"


def _describe_cause(error: Exception) -> str:
    """The exception's type and origin, as in "internal error: KeyError in resolve_value (environment.py:57)"."""
    cause = f"internal error: {type(error).__name__}"
    if frames := list(traceback.walk_tb(error.__traceback__)):
        frame, line = frames[-1]
        cause += f" in {frame.f_code.co_name} ({PurePath(frame.f_code.co_filename).name}:{line})"
    return cause
