"""The actor's handling of ResourceClaims: feeds the engine from the caches of claims and devices, and starts writes."""

from collections.abc import Callable, Iterable
from functools import partial

from actors import Context
from actors.delays import iterate_delays
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import DEVICECLASSES, DEVICETAINTRULES, RESOURCECLAIMS, RESOURCESLICES, Kind
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.client.view import View
from orchestrator.scheduler.boundary import SchedulerBoundary
from orchestrator.scheduler.devices.bindings import has_binding_conditions
from orchestrator.scheduler.devices.writer import ClaimWriter
from orchestrator.scheduler.engine import SchedulingEngine
from orchestrator.scheduler.outcome import ClaimRelease, ClaimWork, CycleOutcome

DEVICE_KINDS = (DEVICECLASSES, DEVICETAINTRULES, RESOURCESLICES, RESOURCECLAIMS)
TAKE_OVER_SECONDS = 1.0
POLL_SECONDS = 0.005
POLL_MAX_SECONDS = 1.0
"""The delay between polls of a cache that is catching up doubles from ``POLL_SECONDS`` up to this limit."""


class DeviceFeed:
    """Passes claims and devices from the caches to the engine, and starts the writes of claims.

    ``context`` is the scheduler actor's; ``wake`` asks that actor for a scheduling cycle.
    """

    def __init__(
        self, context: Context, client: Client, informers: Informers, recorder: EventRecorder, wake: Callable[[], None]
    ) -> None:
        self._context = context
        self._informers = informers
        self._recorder = recorder
        self._wake = wake
        self._writer = ClaimWriter(client, context.clock)
        self._caches: dict[Kind, Cache] = {}
        self._written: list[tuple[int, ClaimWork, str]] = []
        """Finished writes that the cache may not show yet: the revision to wait for, the work, and its error."""
        self._failed_releases: list[ClaimRelease] = []
        self.changed: dict[str, dict[str, None]] = {kind.label: {} for kind in DEVICE_KINDS}
        """The keys that the engine has not seen yet, by the label of their kind."""
        self._has_started = False
        self._took_over = False
        """The cache has every allocation of an earlier scheduler. Until then no device is allocated."""

    @property
    def ready(self) -> bool:
        """Whether the caches of claims and devices are complete. Otherwise no pod is scheduled."""
        return self._has_started and all(cache.synced for cache in self._caches.values())

    async def start(self) -> None:
        for kind in DEVICE_KINDS:
            self._caches[kind] = await self._informers.subscribe(kind, self._context.ref, _object_keys)
        self._context.task(self._fence_previous_scheduler(), "take over claims")
        # The takeover writes claims, which may fail until some pod runs, such as a webhook's. So scheduling waits for
        # the takeover only briefly.
        deadline = self._context.clock.monotonic() + TAKE_OVER_SECONDS
        await self._wait_until(lambda: self._took_over or self._context.clock.monotonic() > deadline)
        await self._wait_until(lambda: all(cache.synced for cache in self._caches.values()))
        self._has_started = True
        self._mark_all_changed()

    async def _fence_previous_scheduler(self) -> None:
        revision = await self._writer.fence_previous_scheduler()
        await self._wait_until(lambda: self._caches[RESOURCECLAIMS].revision >= revision)
        self._took_over = True
        self._mark_all_changed()

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        delays = iterate_delays(POLL_SECONDS, POLL_MAX_SECONDS)
        while not condition():
            self._informers.request_progress(RESOURCECLAIMS)
            await self._context.clock.sleep(next(delays))

    def _mark_all_changed(self) -> None:
        """Marks every cached object as changed, because its notification may still be in the mailbox."""
        for kind, cache in self._caches.items():
            self.changed[kind.label].update(dict.fromkeys(cache.keys()))
        self._wake()

    def apply_changes(self, engine: SchedulingEngine, boundary: SchedulerBoundary, now: float) -> None:
        """Passes changed objects and finished writes to the engine.

        A write is reported only once the cache shows it, so that the engine has the stored allocation before it drops
        the assumed one.
        """
        revision = self._caches[RESOURCECLAIMS].revision
        visible = [write for write in self._written if write[0] <= revision]
        self._written = [write for write in self._written if write[0] > revision]
        for _, work, _ in visible:
            self.changed[RESOURCECLAIMS.label].update(dict.fromkeys(work.claim_keys()))
        for kind, cache in self._caches.items():
            keys = self.changed[kind.label]
            for key in keys:
                view = cache.get_key(key)
                try:
                    engine.update_device_object(kind, key, view.object if view is not None else None, now)
                except Exception as exception:
                    boundary.report_reading_exception(kind, key, view, exception)
                else:
                    boundary.report_reading_success(kind, key, view)
            keys.clear()
        for _, work, error in visible:
            engine.on_claims_written(work, error, now)
        while self._failed_releases:
            engine.retry_pod(self._failed_releases.pop().pod)
        engine.set_device_allocation_paused(not self._took_over, now)

    def start_writes(self, outcome: CycleOutcome) -> None:
        for release in outcome.releases:
            self._context.task(self._release_claim(release), "release claim")
        for work in outcome.claims:
            self._context.task(self._reserve_claims(work), "reserve claims")
        for assignment, message in outcome.failures:
            self._record_pod_event(assignment.key, assignment.uid, WARNING, "FailedScheduling", message)

    async def _reserve_claims(self, work: ClaimWork) -> None:
        assignment = work.assignment
        error = await self._writer.reserve(
            work, partial(self._record_pod_event, assignment.key, assignment.uid, WARNING, "FailedScheduling")
        )
        if not error and has_binding_conditions(work.plan):
            text = f"waiting for binding conditions for device on node {assignment.node}"
            self._record_pod_event(assignment.key, assignment.uid, NORMAL, "BindingConditionsPending", text)
        self._written.append((self._writer.revision, work, error))
        self._wake()

    async def _release_claim(self, release: ClaimRelease) -> None:
        if error := await self._writer.release(release):
            self._record_pod_event(
                release.pod, release.pod_uid, WARNING, "FailedScheduling", f"release {release.key}: {error}"
            )
            self._failed_releases.append(release)
            self._wake()

    def _record_pod_event(self, key: str, uid: str, type: str, reason: str, message: str) -> None:
        namespace, _, name = key.partition("/")
        self._recorder.event(
            InvolvedObject("v1", "Pod", namespace, name, uid), type, reason, message, action="Scheduling"
        )


def _object_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()
