"""The actor under every controller: a queue of keys, and workers that reconcile one key each.

It is level-triggered: informers report which keys changed, not what happened. No two workers reconcile the same key, a
failed key is retried with back-off, and ``freshness`` holds a key back until the caches contain its own writes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import TYPE_CHECKING, Any, ClassVar

import msgspec

from actors import Actor, System
from actors.trace import Trace
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.errors import StatusError
from orchestrator.callbacks import describe_value, list_results
from orchestrator.client.cache import EVERYTHING, Cache, Index
from orchestrator.client.client import Client, decode_response
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.metrics.components import (
    Sample,
    Workload,
    list_components,
    register_component,
    unregister_component,
)
from orchestrator.client.metrics.queues import collect_queue_samples
from orchestrator.client.protocol import Request, Response
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, build_involved_object
from orchestrator.client.subscription import no_keys
from orchestrator.client.view import View
from orchestrator.client.workqueue import BACKOFF_MAX_SECONDS, QueueStatistics, WorkItem, WorkQueue
from orchestrator.controllers.framework.final_statuses import FinalStatuses
from orchestrator.controllers.framework.freshness import STALE_SECONDS, FreshnessTracker
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pace import Pace
from orchestrator.controllers.framework.status_pacer import StatusPacer
from orchestrator.controllers.framework.time_slice import TimeSlice
from orchestrator.health import BackgroundWork

if TYPE_CHECKING:
    from orchestrator.controllers.framework.scopes import Scopes

BUSY_BACKLOG = 16
"""A controller for which this many keys wait is under load."""
SHORT_DELAY_SECONDS = 1.0
"""A requeue with a shorter delay counts as the same work, postponed, so its trace keeps the original causes."""
REFUSED_WRITE_SECONDS = 1.0
"""The first delay after a failed write that the reconcile has tolerated. After a conflict, an event comes sooner."""
MAX_QUIET_FAILURES = 3
"""A key's failures are logged once it has failed more than this many times in a row."""

_is_synced = attrgetter("synced")
RECONCILE = BackgroundWork(
    "reconcile",
    "a controller keeps crashing on an object",
    "correct or delete the object, and report the traceback in `podium logs --daemon` to the controller's author",
    min_failures=3,
    expiry_seconds=3600,
)
"""Requests that the API server refuses are not reported, because they show on the object or in its Events."""


class ControllerStatistics(msgspec.Struct, frozen=True):
    reconciled: int
    failed: int
    crashed: int
    last_error: str
    queue: QueueStatistics


class Reconciler(Actor):
    """Subclasses define ``watches`` and ``reconcile``."""

    kind: ClassVar[Kind]
    workers: ClassVar[int] = 8
    """Maximum number of keys that are reconciled concurrently."""
    pace_seconds: ClassVar[float] = 0.0
    """Minimum time between two reconciles of one key: changes in between are handled by the later one together."""
    _burst: ClassVar[int] = 0
    """How often in a row a key is exempt from ``pace_seconds``, unless the controller is under load."""
    _cache_scopes: ClassVar[Scopes | None] = None

    def __init__(self, client: Client, informers: Informers, recorder: EventRecorder | None = None) -> None:
        self.client = client
        self.informers = informers
        self.recorder = recorder or EventRecorder(None)
        self.caches: dict[str, Cache] = {}
        """The caches by the label of their kind."""
        self._freshness = FreshnessTracker(informers, self.kind, self.caches)
        self._final_statuses = FinalStatuses()
        self._pace = Pace(self.pace_seconds, self._burst)
        self._reported_generations: dict[str, tuple[str, int]] = {}
        """By key: the uid and the generation that the status from this controller's ``plan`` describes."""
        self._refused_since: dict[str, float] = {}
        """The keys whose latest reconcile had a failed write, each with the time at which such failures began."""
        self._handled_relists: dict[str, float] = {}
        """By the label of a kind: the latest ``relisted_at`` of its cache after which keys were requeued."""
        self._running_workers = 0
        self._required_caches: tuple[Cache, ...] = ()
        """The caches from before the first reconcile. Workers run only while all of them are complete."""
        self._synced = False
        self._catching_up = False
        """True after a restart, while the caches may still lack writes of the previous instance."""
        self._reconciled = 0
        self._failed = 0
        self._crashed = 0
        self._last_error = ""
        self._retry_reasons: dict[str, str] = {}
        """By key: why its latest reconcile has failed."""
        self._observe_reconcile: Callable[[str, Exception | None], None] | None = None
        """Is called after each reconcile with its key and its exception. A cluster in a test sets it."""

    # -- for subclasses to define ---------------------------------------------------------------------------------

    def watches(self) -> Sequence[WatchedKind]:
        """The kinds whose changes trigger reconciles."""
        raise NotImplementedError

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        """Kinds that are read from caches without triggering reconciles, with the indexes they need."""
        return {}

    async def reconcile(self, key: str) -> Outcome:
        """Compare the object of ``key`` with what exists, and write what is missing."""
        raise NotImplementedError

    # -- for subclasses to call -----------------------------------------------------------------------------------

    @property
    def _field_manager(self) -> str:
        """The manager under which this controller applies objects; "" if it cannot apply any."""
        return ""

    def cache(self, kind: Kind) -> Cache:
        return self.caches[kind.label]

    def now(self) -> float:
        """Unix seconds of the cluster's clock."""
        return self.context.clock.time()

    def correct_timestamp(self, timestamp: float) -> float:
        """Correct an object's timestamp for later jumps of the clock, so that a duration can count from it."""
        return self.context.system.clock_jumps.correct_timestamp(timestamp)

    async def write(self, key: str, kind: Kind, writes: list[Request]) -> list[Response]:
        """Send writes of one kind as one batch; the next reconcile of ``key`` waits until the cache contains them.

        After a failed write, ``key`` is reconciled again whatever the outcome of this reconcile. ``NotFound`` and
        ``AlreadyExists`` do not count as failures.
        """
        started_at = self.context.clock.monotonic()
        try:
            responses = await self.client.batch(writes)
        except TransportError:
            self._freshness.record_lost_response(key)
            raise
        self.status_pacer.record_write_duration(self.context.clock.monotonic() - started_at)
        visible = (response for response in responses if self._will_be_cached(kind, response.object))
        self.expect(key, kind, max(map(get_committed_revision, visible), default=0))
        if refusals := [response for response in responses if response.code >= 400]:
            self._record_refusals(key, refusals)
        return responses

    def _will_be_cached(self, kind: Kind, written: EncodedObject | None) -> bool:
        """False for a write outside the scope of the cache, which gets no event for it."""
        cache = self.caches.get(kind.label)
        if cache is None or written is None or cache.scope == EVERYTHING:
            return True
        return cache.follows(decode_response(Response(200, object=written))["metadata"])

    def _record_refusals(self, key: str, refusals: list[Response]) -> None:
        if any(response.code >= 500 for response in refusals):  # The server may have failed after the commit.
            self._freshness.record_lost_response(key)
        if any(reason not in ("NotFound", "AlreadyExists") for _, reason, _ in list_failed_writes(refusals)):
            self._refused_since.setdefault(key, self.context.clock.monotonic())

    def expect(self, key: str, kind: Kind, revision: int) -> None:
        """Delay the next reconcile of ``key`` until the cache of ``kind`` has reached ``revision``.

        Call this method after each write that is not made with ``write``. It ignores a kind that has no cache here.
        """
        self._freshness.expect(key, kind, revision)

    def event(self, kind: Kind, view: View, reason: str, message: str, *, warning: bool = False) -> None:
        """Record a Kubernetes Event about ``view``."""
        self.recorder.event(build_involved_object(kind, view), WARNING if warning else NORMAL, reason, message)

    def statistics(self) -> ControllerStatistics:
        error = next((cache.refusal for cache in self.caches.values() if cache.refusal), self._last_error)
        return ControllerStatistics(self._reconciled, self._failed, self._crashed, error, self.queue.statistics())

    def measure_workload(self) -> Workload:
        """The backlog and the CPU time of this controller, as ``podium status`` shows them."""
        queue = self.queue.statistics()
        return Workload(queue.waiting, queue.oldest_seconds, self._time_slice.cpu_seconds)

    def collect_samples(self) -> Iterable[Sample]:
        """The samples of this controller for ``/metrics``."""
        return collect_queue_samples(self.queue, self.context.path.rpartition("/")[2])

    # -- the actor ------------------------------------------------------------------------------------------------

    async def start(self) -> None:
        self.queue = WorkQueue(self.context.clock, self._start_worker)
        self._time_slice = TimeSlice(self.context.clock)
        self.status_pacer = StatusPacer(self.context.clock, self.queue.cancel_delay)
        register_component(self)
        self.context.system.clock_jumps.add_listener(self._handle_clock_jump)
        self._catching_up = self.informers.is_subscribed(self.context.ref)
        reads, self_ref = self.reads(), self.context.ref
        watches = list_results(self.watches(), WatchedKind, f"{type(self).__name__}.watches", "a WatchedKind")
        needed = [*reads.items(), *((watched.kind, watched.indexes) for watched in watches)]
        if self._cache_scopes is not None and (scopes := self._cache_scopes.resolve(type(self).__name__, dict(needed))):
            self.informers = self.informers.limit(scopes)
            self._freshness = FreshnessTracker(self.informers, self.kind, self.caches)
        for kind, indexes in needed:
            cache = self.caches[kind.label] = await self.informers.cache(kind, indexes)
            cache.is_required = True
        if self._catching_up:
            self.context.task(self._catch_up_after_restart(), "catch up")
        # Key functions read from the caches, so all caches must exist before the first subscription calls one.
        for kind in reads:
            await self.informers.subscribe(kind, self_ref, no_keys, tag="reads")
        for number, watched in enumerate(watches):
            await self.informers.subscribe(watched.kind, self_ref, watched.keys, tag=str(number))

    async def receive(self, message: Enqueue) -> Any:
        if isinstance(message, Enqueue):  # A subclass may pass on any message that it does not handle itself.
            for key, causes in zip(message.keys, message.causes, strict=True):
                self.queue.add(key, causes)
            if message.kind in self.caches and self.caches[message.kind].relisted_at:
                self._requeue_after_relist(message.kind)
            if not self._synced:
                self._start_workers_if_synced()
        return None

    def _requeue_after_relist(self, label: str) -> None:
        """A list does not show that an object was created and deleted again, so recent writers must check."""
        relisted_at = self.caches[label].relisted_at
        if self._handled_relists.get(label) != relisted_at:
            self._handled_relists[label] = relisted_at
            for key in self._freshness.list_unconfirmed_keys():
                self.queue.add(key)

    async def stop(self, exit: Any) -> None:
        self.context.system.clock_jumps.remove_listener(self._handle_clock_jump)
        unregister_component(self)
        self.queue.close()

    def _handle_clock_jump(self, seconds: float) -> None:
        """Delays were computed from the wall clock, so each waiting key must compute its delay again."""
        self.queue.end_delays()

    async def _catch_up_after_restart(self) -> None:
        await self._freshness.catch_up(self.context.clock)
        self._catching_up = False
        self._start_workers_if_synced()

    def _start_workers_if_synced(self) -> None:
        """Start the workers once all caches are complete: before that, a missing object may just not be listed yet."""
        caches = self._required_caches or tuple(self.caches.values())
        self._synced = not self._catching_up and all(map(_is_synced, caches))
        if self._synced:
            self._required_caches = caches
        for _ in range(len(self.queue)):
            self._start_worker()

    def _start_worker(self) -> None:
        """Called for each key that becomes ready. A worker that is between two keys takes that key itself."""
        is_needed = self._running_workers < min(self.workers, self.queue.count_workable())
        if is_needed and self._synced and not self.context.is_ending:
            self._running_workers += 1
            self.context.task(self._run_worker(), "worker")

    async def _run_worker(self) -> None:
        """Process keys until none is ready, and let the rest of the process run between two keys."""
        try:
            while len(self.queue):
                if not all(map(_is_synced, self._required_caches)):  # A kind has just got its first object.
                    self._synced = False
                    return
                if pause := self._time_slice.compute_pause():
                    await self.context.clock.sleep(pause)
                elif (item := self.queue.pop()) is not None:
                    was_suspended = await self._time_slice.run_measured(self._reconcile_or_defer(item))
                    if not was_suspended and len(self.queue):
                        await asyncio.tasks.sleep(0)
        finally:
            self._running_workers -= 1
            if len(self.queue):  # This worker was cancelled.
                self._start_worker()

    async def _reconcile_or_defer(self, item: WorkItem) -> None:
        """Reconcile one key, or put it back when it is too early or the caches are stale."""
        key = item.key
        try:
            if (early := self._compute_pace_delay(key)) > 0:
                self.queue.add_after(key, early, item.causes)
            elif await self._freshness.is_fresh(key):
                if self.pace_seconds:
                    self._pace.record_run(key, self.context.clock.monotonic())
                self.context.cause = self._build_trace(item)
                refused_since = self._refused_since.pop(key, None)
                self._requeue_by_outcome(item, await self._reconcile_catching_errors(key))
                if key in self._refused_since:
                    self._requeue_after_refusal(key, refused_since)
            else:
                self._final_statuses.forget(key)
                self.queue.add_after(key, STALE_SECONDS, item.causes)
        finally:
            self.queue.done(key)

    def _compute_pace_delay(self, key: str) -> float:
        """Seconds until the pace allows the next reconcile of this key."""
        if not self.pace_seconds:
            return 0.0
        is_busy = len(self.queue) >= BUSY_BACKLOG
        return self._pace.get_due_time(key, is_busy=is_busy) - self.context.clock.monotonic()

    async def _reconcile_catching_errors(self, key: str) -> Outcome:
        """Turn an exception into a retry of this key alone: other keys are not affected."""
        self._reconciled += 1
        try:
            outcome = self._require_outcome(await self.reconcile(key))
        except (StatusError, TransportError) as failure:
            outcome = retry(str(failure))
            self._report_failure(key, failure)
        except Exception as failure:
            self._report_failure(key, failure)
            self._crashed += 1
            self.context.log.exception("reconcile crashed", controller=type(self).__name__, key=key)
            reason = f"{type(failure).__name__}: {failure}"
            RECONCILE.report_failure(reason, subject=f"{type(self).__name__} {key}")
            return retry(reason)
        else:
            if self._observe_reconcile is not None:
                self._observe_reconcile(key, None)
        if self._crashed:
            RECONCILE.report_success(subject=f"{type(self).__name__} {key}")
        return outcome

    def _report_failure(self, key: str, failure: Exception) -> None:
        if self._observe_reconcile is not None:
            self._observe_reconcile(key, failure)

    def _require_outcome(self, result: object) -> Outcome:
        if isinstance(result, Outcome):
            return result
        if result is None:
            return DONE
        raise TypeError(f"{type(self).__name__}.reconcile: expected an Outcome, found {describe_value(result)}")

    def _requeue_by_outcome(self, item: WorkItem, outcome: Outcome) -> None:
        """Requeue the key as its outcome says."""
        key = item.key
        if outcome.retry:
            self._failed += 1
            self._last_error = f"{key}: {outcome.reason}"
            self._retry_reasons[key] = outcome.reason
            delay = self.queue.retry(key, item.causes)
            if self.queue.failures(key) > MAX_QUIET_FAILURES:
                self.context.log.warning("reconcile fails", key=key, reason=outcome.reason, again_seconds=delay)
            return
        self.queue.forget(key)
        if self._retry_reasons:
            self._retry_reasons.pop(key, None)
        if outcome.after_seconds is not None:
            postponed = outcome.after_seconds < SHORT_DELAY_SECONDS
            self.queue.add_after(key, outcome.after_seconds, item.causes if postponed else ())

    def _requeue_after_refusal(self, key: str, earlier_refusal_at: float | None) -> None:
        """Repeat a reconcile that had a failed write, unless its outcome has asked for a retry already."""
        if earlier_refusal_at is not None:
            self._refused_since[key] = earlier_refusal_at
        if not self.queue.failures(key):
            seconds = REFUSED_WRITE_SECONDS + self.context.clock.monotonic() - self._refused_since[key]
            self.queue.add_after(key, min(seconds, BACKOFF_MAX_SECONDS))

    def _build_trace(self, item: WorkItem) -> Trace:
        """The trace of the writes that follow: the change that caused this reconcile, or a timer."""
        name = self.context.ref.path
        if item.causes:
            return Trace(f"revision-{item.causes[0]}", name, item.key, item.causes[0])
        return Trace(f"timer-{name}-{item.key}", name, item.key)


def get_committed_revision(response: Response) -> int:
    """The revision at which a write was committed; 0 when it was refused."""
    if response.code >= 400:
        return 0
    return max(response.revision, response.object.revision if response.object is not None else 0)


def list_busy_controllers(system: System) -> list[str]:
    """The paths of the controllers that are reconciling a key, or have a key that is ready for it."""
    return [controller.context.path for controller in _list_reconcilers(system) if controller._running_workers]


def describe_stalled_controllers(system: System) -> list[str]:
    """Which controllers reconcile nothing because the server refuses a kind, and why."""
    return [
        f"{type(controller).__name__} has not started: {cache.refusal}"
        for controller in _list_reconcilers(system)
        for cache in controller.caches.values()
        if cache.refusal
    ]


def describe_failing_controllers(system: System, kind: Kind, key: str) -> list[str]:
    """Which controllers of ``kind`` retry the object ``key``, and why."""
    return [
        f"{type(controller).__name__} fails: {controller._retry_reasons[key]}"
        for controller in _list_reconcilers(system)
        if controller.kind.label == kind.label and key in controller._retry_reasons
    ]


def list_reported_generations(system: System, kind: Kind, key: str) -> list[tuple[str, int]]:
    """The uid and the generation of the object ``key`` on which each ``plan`` has last reported in the status."""
    return [
        controller._reported_generations[key]
        for controller in _list_reconcilers(system)
        if key in controller._reported_generations
        and (controller.kind.group, controller.kind.resource) == (kind.group, kind.resource)
    ]


def _list_reconcilers(system: System) -> list[Reconciler]:
    return [component for component in list_components(system) if isinstance(component, Reconciler)]
