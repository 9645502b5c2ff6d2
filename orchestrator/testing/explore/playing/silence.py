"""Measures for how long nothing has happened in a run, and skips the cluster's own waits.

The operator's timers are invisible, so only silence shows that a step has ended. Time counts as silence only while
nothing runs or waits for a processor.
"""

import asyncio
import os

from orchestrator.controllers.framework.reconciler import list_busy_controllers
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.forks.settling import find_pending_change
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.playing.clock import SkippingClock
from orchestrator.testing.explore.playing.observation import Journal
from orchestrator.testing.explore.processes import has_runnable_descendant

TICK_SECONDS = 0.05
SKIP_AFTER_SECONDS = 0.15
"""After this much silence, the clock skips to the next change of a pod. The operator thus reacts to each in turn."""
BRIEF_SECONDS = 0.3
"""The silence that ends a step whose objects are as expected."""
REACTION_SECONDS = 1.5
"""The silence that is needed after a fault, a start or during a stale read: enough for a first retry."""
MAX_SKIPPED_SECONDS = 3600
REQUEST_TICK_WEIGHT = 0.2
"""An operator whose requests change nothing is probably still at work, but it may also poll for ever."""


class Silence:
    def __init__(self, cluster: Cluster, journal: Journal, clock: SkippingClock) -> None:
        self.since_activity = 0.0
        self.since_change = 0.0
        """Only a change of a compared field ends this silence, and not a new timestamp, for example."""
        self._cluster, self._journal, self._clock = cluster, journal, clock
        self._seen_requests = self._seen_activity = self._examined_activity = -1
        self._seen_fault_step: int | None = None

    def reset(self) -> None:
        self.since_activity = self.since_change = 0.0

    def end_pause(self) -> None:
        self._journal.record_pause(self.since_change)
        self.reset()

    def count_tick(self) -> None:
        journal = self._journal
        is_working = journal.requests != self._seen_requests and self.since_change < REACTION_SECONDS
        seconds = REQUEST_TICK_WEIGHT * TICK_SECONDS if is_working else TICK_SECONDS
        self._seen_requests = journal.requests
        if journal.fault_step != self._seen_fault_step:
            self._seen_fault_step = journal.fault_step
            self.reset()
        if journal.activity != self._seen_activity:
            self._seen_activity, self.since_activity = journal.activity, 0.0
            return
        if not self.since_activity and journal.update_snapshot():
            self.end_pause()
        if not (
            journal.open_requests or list_busy_controllers(self._cluster.system) or has_runnable_descendant(os.getpid())
        ):
            self.since_activity += seconds
            self.since_change += seconds

    async def skip_waits(self) -> None:
        """Skip time by the second, so that heartbeats go on, until an object changes or no pod is about to."""
        activity = self._journal.activity
        if self.since_activity < SKIP_AFTER_SECONDS or self._examined_activity == activity:
            return
        if self.since_activity < REACTION_SECONDS and self._journal.has_expiring_pod():
            self.since_change = 0.0  # A real Job outlasts the operator's first retry.
            return
        self._examined_activity = activity
        for _ in range(MAX_SKIPPED_SECONDS):
            if activity != self._journal.activity or not await find_pending_change(self._cluster):
                return
            self.reset()
            self._clock.skip(1.0)
            await asyncio.sleep(TICK_SECONDS / 10)
        raise ExploreError(f"after {MAX_SKIPPED_SECONDS} s, {await find_pending_change(self._cluster)}")
