"""The actor's handling of ResourceClaims: feeds the engine from the caches of claims and devices, and starts writes."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from actors import Context
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import DEVICECLASSES, DEVICETAINTRULES, RESOURCECLAIMS, RESOURCESLICES, Kind
from orchestrator.client.recorder import NORMAL, WARNING, Involved, Recorder
from orchestrator.client.view import View
from orchestrator.scheduler.devices.bindings import has_binding_conditions
from orchestrator.scheduler.devices.writer import ClaimWriter
from orchestrator.scheduler.engine import Engine
from orchestrator.scheduler.outcome import ClaimWork, Outcome, Release

KINDS = (DEVICECLASSES, DEVICETAINTRULES, RESOURCESLICES, RESOURCECLAIMS)
TAKE_OVER_SECONDS = 1.0
POLL_SECONDS = 0.005
POLL_MAX_SECONDS = 1.0
"""The delay between polls of a cache that is catching up doubles from ``POLL_SECONDS`` up to this limit."""


class DeviceFeed:
    """``context`` is the actor's; ``wake`` asks it for a scheduling cycle."""

    def __init__(
        self, context: Context, client: Client, informers: Informers, recorder: Recorder, wake: Callable[[], None]
    ) -> None:
        self._context = context
        self._informers = informers
        self._recorder = recorder
        self._wake = wake
        self._writer = ClaimWriter(client, context.clock)
        self._caches: dict[Kind, Cache] = {}
        self._written: list[tuple[int, ClaimWork, str]] = []
        """Finished writes that the cache may not show yet: the revision to wait for, the work, and its error."""
        self.changed: dict[str, dict[str, None]] = {kind.label: {} for kind in KINDS}
        """The keys that the engine has not seen yet, by the label of their kind."""
        self.ready = False
        """True once the caches of claims and devices have synced. Until then no pod is scheduled."""
        self._took_over = False
        """The cache has every allocation of an earlier scheduler. Until then no device is allocated."""

    async def start(self) -> None:
        for kind in KINDS:
            self._caches[kind] = await self._informers.subscribe(kind, self._context.ref, _own_keys)
        self._context.task(self._take_over(), "take over claims")
        # The takeover writes claims, which may fail until some pod runs, such as a webhook's. So scheduling waits for
        # the takeover only briefly.
        patience = self._context.clock.monotonic() + TAKE_OVER_SECONDS
        await self._until(lambda: self._took_over or self._context.clock.monotonic() > patience)
        await self._until(lambda: all(cache.synced for cache in self._caches.values()))
        self.ready = True
        self._read_all()

    async def _take_over(self) -> None:
        revision = await self._writer.take_over()
        await self._until(lambda: self._caches[RESOURCECLAIMS].revision >= revision)
        self._took_over = True
        self._read_all()

    async def _until(self, holds: Callable[[], bool]) -> None:
        delay = POLL_SECONDS
        while not holds():
            self._informers.hasten(RESOURCECLAIMS)
            await self._context.clock.sleep(delay)
            delay = min(2 * delay, POLL_MAX_SECONDS)

    def _read_all(self) -> None:
        """Marks every cached object as changed, because its notification may still be in the mailbox."""
        for kind, cache in self._caches.items():
            self.changed[kind.label].update(dict.fromkeys(cache.keys()))
        self._wake()

    def apply(self, engine: Engine, now: float) -> None:
        """Passes changed objects and finished writes to the engine.

        A write is reported only once the cache shows it, so that the engine has the stored allocation before it drops
        the assumed one.
        """
        revision = self._caches[RESOURCECLAIMS].revision
        shown = [each for each in self._written if each[0] <= revision]
        self._written = [each for each in self._written if each[0] > revision]
        for _, work, _ in shown:
            self.changed[RESOURCECLAIMS.label].update(dict.fromkeys(work.claims()))
        for kind, cache in self._caches.items():
            keys = self.changed[kind.label]
            for key in keys:
                view = cache.get_key(key)
                engine.device_object(kind, key, view.object if view is not None else None, now)
            keys.clear()
        for _, work, error in shown:
            engine.claims_written(work, error, now)
        engine.pause_claims(not self._took_over, now)

    def write(self, outcome: Outcome) -> None:
        for release in outcome.releases:
            self._context.task(self._release(release), "release claim")
        for work in outcome.claims:
            self._context.task(self._reserve(work), "reserve claims")
        for at, message in outcome.failures:
            self._event(at.key, at.uid, WARNING, "FailedScheduling", message)

    async def _reserve(self, work: ClaimWork) -> None:
        at = work.assignment
        error = await self._writer.reserve(work, partial(self._event, at.key, at.uid, WARNING, "FailedScheduling"))
        if not error and has_binding_conditions(work.plan):
            text = f"waiting for binding conditions for device on node {at.node}"
            self._event(at.key, at.uid, NORMAL, "BindingConditionsPending", text)
        self._written.append((self._writer.revision, work, error))
        self._wake()

    async def _release(self, release: Release) -> None:
        if error := await self._writer.release(release):
            self._event(release.pod, release.pod_uid, WARNING, "FailedScheduling", f"release {release.key}: {error}")

    def _event(self, key: str, uid: str, type: str, reason: str, message: str) -> None:
        namespace, _, name = key.partition("/")
        self._recorder.event(Involved("v1", "Pod", namespace, name, uid), type, reason, message, action="Scheduling")


def _own_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()
