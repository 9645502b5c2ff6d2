"""Runs many seeds in order, for the test suite and ``podium simulate``."""

import gc
import logging
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import structlog

from orchestrator.testing.swarm.scenario import describe_step, draw_scenario
from orchestrator.testing.swarm.simulation import SeedResult, simulate

PROGRESS_SECONDS = 30.0
CHUNK_SEEDS = 4
"""The number of seeds that a worker process gets at a time."""
COLLECT_SEEDS = 8
"""The number of seeds between two garbage collections. The objects of a stopped cluster take a few megabytes;
collecting while a cluster runs would take a fifth of the time."""


class SeedTally:
    """The results of many seeds, added up."""

    def __init__(self) -> None:
        self.seeds = 0
        self.failed: list[int] = []
        self.faults: Counter[str] = Counter()
        self.witnessed: Counter[str] = Counter()

    def add(self, result: SeedResult) -> None:
        self.seeds += 1
        if result.violations:
            self.failed.append(result.seed)
        self.faults.update(result.faults)
        self.witnessed.update(result.witnessed)

    def __str__(self) -> str:
        lines = [
            f"{name}: {_format_counts(counts)}" for name, counts in (("faults", self.faults), ("seen", self.witnessed))
        ]
        return "\n".join([*lines, f"{self.seeds - len(self.failed)} passed, {len(self.failed)} failed"])


def _format_counts(counts: Counter[str]) -> str:
    return ", ".join(f"{name} {count}" for name, count in sorted(counts.items()))


REQUIRED_FAULTS = (
    *("ClockSkew", "Compact", "CrashAfterWrite", "CutWatches", "Delay", "Drop", "FailPull", "FailStarts", "Heal"),
    *("Kill", "Lag", "Late", "Partition", "PowerOff", "PowerOn", "SlowDisk"),
    *("control planes: 3", "member lost", "member severed"),
    *("answer lost", "append slowed", "frame late", "history lost", "request delayed", "request lost", "start failed"),
    *("watch cut", "watch silenced", "write late", "writer killed"),
)
"""Faults and effects that every long run must include. A fault that never took effect proves nothing."""
MANY_SEEDS = 500
"""After this many seeds even the rarest entry of ``REQUIRED_FAULTS`` should have occurred."""


def list_unseen_faults(tally: SeedTally) -> list[str]:
    """Faults and effects that never occurred in a long run."""
    if tally.seeds < MANY_SEEDS:
        return []
    return [name for name in REQUIRED_FAULTS if not tally.faults[name]] + [
        name for name in ("pull failed",) if not tally.witnessed[name]
    ]


def explore_seeds(
    first: int,
    count: int,
    tally: SeedTally,
    *,
    replay: str,
    jobs: int = 1,
    report: Callable[[str], None] = print,
) -> int:
    """Run ``count`` seeds from ``first`` on and return the exit code. ``replay`` is a command with ``{seed}`` in it.

    Each result is added to ``tally`` in order, and the first failure ends the run.
    """
    began = last_report = time.monotonic()
    before = tally.seeds
    for result in _run_seeds(range(first, first + count), jobs):
        tally.add(result)
        if result.violations:
            report(f"seed {result.seed}: {result.violations[0]}")
            for violation in result.violations[1:]:
                report(f"  also: {violation}")
            report(f"replay: {replay.format(seed=result.seed)}")
            return 1
        if time.monotonic() - last_report > PROGRESS_SECONDS:
            last_report = time.monotonic()
            done = tally.seeds - before
            report(f"{done} of {count} seeds, {done / (last_report - began):.1f} a second")
    unseen = list_unseen_faults(tally)
    if unseen:
        report(f"never happened: {', '.join(unseen)}")
    report(str(tally))
    return 1 if tally.failed or unseen else 0


def _run_seeds(seeds: range, jobs: int) -> Iterator[SeedResult]:
    """The result of each seed, in order, computed in ``jobs`` processes."""
    if jobs <= 1:
        prepare_process()
        yield from map(_simulate_without_gc, seeds)
        return
    with ProcessPoolExecutor(jobs, get_context("spawn"), initializer=prepare_process) as pool:
        try:
            yield from pool.map(_simulate_without_gc, seeds, chunksize=CHUNK_SEEDS)
        finally:
            pool.shutdown(cancel_futures=True)


def _simulate_without_gc(seed: int) -> SeedResult:
    gc.disable()
    try:
        return simulate(seed)
    finally:
        gc.enable()
        if seed % COLLECT_SEEDS == 0:
            gc.collect()


def prepare_process() -> None:
    """Prepare a process: hide the log lines of intended crashes, and never examine the imported modules for garbage."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    gc.collect()
    gc.freeze()


def print_scenario(seed: int, report: Callable[[str], None] = print) -> None:
    """Print the scenario of a seed."""
    scenario = draw_scenario(seed)
    report(
        f"seed {seed}: {scenario.members} control planes, {scenario.nodes} nodes, containers start in "
        f"{scenario.start_seconds:g} s, runtime latency {scenario.latency_seconds:g} s, tight quota: {scenario.tight}"
    )
    for workload in scenario.workloads:
        report(f"  {workload!r}")
    for step in scenario.steps:
        report(f"  {describe_step(step)}")
