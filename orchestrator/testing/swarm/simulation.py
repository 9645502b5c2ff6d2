"""Simulates one seed: draws the scenario, runs it, ends all faults, and collects violations of invariants."""

import asyncio
from collections import defaultdict
from typing import Any

import msgspec

from actors.patterns.tasks import RequestTasks
from actors.system import Tap
from actors.testing.loop import DeterministicLoop
from orchestrator.client.reflector import SILENCE_SECONDS
from orchestrator.embedding.objects.changes import read_revisions
from orchestrator.embedding.verbs import get_runtime
from orchestrator.testing.swarm.cluster import SwarmCluster
from orchestrator.testing.swarm.convergence import find_stale_caches, list_differences
from orchestrator.testing.swarm.duplicates import check_duplicate_pods, check_single_leader
from orchestrator.testing.swarm.ledger import find_lost_writes
from orchestrator.testing.swarm.log import LoggedChange, check_logs_agree, read_changes
from orchestrator.testing.swarm.observers import (
    LAG_AWARE_OBSERVERS,
    OBSERVERS,
    check_replica_bound,
    count_checked_objects,
)
from orchestrator.testing.swarm.runner import ScenarioRunner
from orchestrator.testing.swarm.scenario import Scenario, draw_scenario, max_cache_lag

CONVERGENCE_SECONDS = 1_800.0
"""The time limit for converging after the last fault. Image pull back-off and eviction take 5 minutes, and a ReplicaSet
with an exhausted quota retries every 1,000 s, as in Kubernetes."""
DETECTION_SECONDS = 70.0
"""The time within which the cluster detects even the last faults. Detecting a silent node takes 50 s."""
SILENCE_DETECTION_SECONDS = SILENCE_SECONDS + 15.0
"""Replaces ``DETECTION_SECONDS`` if a watch was silenced: its informer detects that only after ``SILENCE_SECONDS``."""
POLL_SECONDS = 5.0
QUIET_SECONDS = 40.0
"""A converged cluster writes only heartbeats for at least this long."""
HEARTBEAT_PREFIXES = ("core/nodes/", "core/events/", "apps/deployments/crowded/")
"""Keys that change in an idle cluster: nodes report every 5 minutes, events are counted and expire, and a Deployment
that makes no progress says so after 10 minutes."""
WATCH_SECONDS = 0.25
"""The interval between two checks for duplicates."""
MAX_TURNS = 200_000
"""The maximum number of event loop iterations at one virtual instant, far above any burst. More mean a livelock."""
MAX_VIOLATIONS = 5


class Livelock(RuntimeError):
    """Messages cause each other without end, so virtual time cannot advance."""


class GuardedLoop(DeterministicLoop):
    """A deterministic loop that raises ``Livelock`` if time stops."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed, shuffle=True)
        self._turns = 0

    def _advance_to_timer(self) -> None:
        super()._advance_to_timer()
        self._turns = 0

    def _process_events(self, event_list: list[Any]) -> None:
        self._turns += 1
        if self._turns > MAX_TURNS:
            raise Livelock(f"{MAX_TURNS} turns of the loop at {self.time():g} s of virtual time")
        super()._process_events(event_list)


class SeedResult(msgspec.Struct, frozen=True):
    """The outcome of a seed. ``violations`` is empty if it passed. ``faults`` counts the effects of faults,
    ``witnessed`` what the observers could check."""

    seed: int
    violations: list[str]
    faults: dict[str, int]
    witnessed: dict[str, int]


def simulate(seed: int) -> SeedResult:
    """Simulate ``seed``."""
    with asyncio.Runner(loop_factory=lambda: GuardedLoop(seed)) as runner:
        try:
            return runner.run(run_scenario(draw_scenario(seed)))
        except Livelock as livelock:
            return SeedResult(seed, [f"livelock: {livelock}"], {}, {})


async def run_scenario(scenario: Scenario, *, tap: Tap | None = None) -> SeedResult:
    """Run one scenario. ``tap`` gets every message."""
    cluster = SwarmCluster(scenario, tap)
    violations: list[str] = []
    async with cluster, RequestTasks() as tasks:
        tasks.start(_watch_for_duplicates(cluster, violations), "duplicates")
        runner = ScenarioRunner(cluster, scenario)
        await runner.run()
        violations += runner.violations
        violations += await _await_convergence(cluster, scenario, runner)
    logs = [await read_changes(disk) for disk in cluster.logs()]
    violations += check_logs_agree(logs)
    by_revision: dict[int, list[LoggedChange]] = defaultdict(list)
    for change in logs[0]:
        by_revision[change.revision].append(change)
    violations += find_lost_writes(runner.acknowledged, by_revision)
    counts = cluster.count_faults()
    for observer in OBSERVERS:
        violations += observer(logs[0])
    for bounded in LAG_AWARE_OBSERVERS:
        violations += bounded(logs[0], max_cache_lag(scenario))
    if not counts["write late"]:
        violations += check_replica_bound(logs[0], max_cache_lag(scenario))
    counts["control planes: 3"] += scenario.members > 1
    counts["slow runtime"] += scenario.latency_seconds > 0
    return SeedResult(
        scenario.seed, list(dict.fromkeys(violations))[:MAX_VIOLATIONS], dict(counts), count_checked_objects(logs[0])
    )


async def _watch_for_duplicates(cluster: SwarmCluster, violations: list[str]) -> None:
    while True:
        violations.extend(check_duplicate_pods(cluster.runtimes()))
        violations.extend(check_single_leader(cluster))
        await cluster.clock.sleep(WATCH_SECONDS)


async def _await_convergence(cluster: SwarmCluster, scenario: Scenario, runner: ScenarioRunner) -> list[str]:
    """Wait until the cluster has converged, and then until it is quiet."""
    clock = cluster.clock
    end = clock.monotonic() + CONVERGENCE_SECONDS
    await clock.sleep(SILENCE_DETECTION_SECONDS if cluster.count_faults()["watch silenced"] else DETECTION_SECONDS)
    while differences := await list_differences(cluster, scenario, runner.wanted):
        if clock.monotonic() >= end:
            return [f"not converged {CONVERGENCE_SECONDS:g} s after the faults: {differences[0]}"]
        await clock.sleep(POLL_SECONDS)
    await clock.sleep(POLL_SECONDS)  # Wait for the follow-up writes: updates of endpoints are rate-limited.
    before = await read_revisions(get_runtime(cluster.current_member).store.ask)
    await clock.sleep(QUIET_SECONDS)
    after = await read_revisions(get_runtime(cluster.current_member).store.ask)
    differences = await list_differences(cluster, scenario, runner.wanted)
    if differences:
        return [f"did not stay converged: {differences[0]}"]
    noise = sorted(
        key for key, revision in after.items() if before.get(key) != revision and not key.startswith(HEARTBEAT_PREFIXES)
    )
    if noise and not scenario.tight:
        return [f"not quiet: {', '.join(noise[:3])} written though nothing is left to do"]
    return [difference for member in cluster.members.values() for difference in await find_stale_caches(member)]
