"""Runs many seeds in order, for the test suite and ``podium simulate``."""

from __future__ import annotations

import gc
import logging
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import structlog

from orchestrator.testing.swarm.scenario import describe, draw
from orchestrator.testing.swarm.simulation import Result, simulate

PROGRESS_SECONDS = 30.0
CHUNK_SEEDS = 4
"""The number of seeds that a worker process gets at a time."""
COLLECT_SEEDS = 8
"""The number of seeds between two garbage collections. The objects of a stopped cluster take a few megabytes;
collecting while a cluster runs would take a fifth of the time."""


class Tally:
    """The results of many seeds, added up."""

    def __init__(self) -> None:
        self.seeds = 0
        self.failed: list[int] = []
        self.faults: Counter[str] = Counter()
        self.witnessed: Counter[str] = Counter()

    def add(self, result: Result) -> None:
        self.seeds += 1
        if result.violations:
            self.failed.append(result.seed)
        self.faults.update(result.faults)
        self.witnessed.update(result.witnessed)

    def __str__(self) -> str:
        lines = [f"{name}: {_counted(counts)}" for name, counts in (("faults", self.faults), ("seen", self.witnessed))]
        return "\n".join([*lines, f"{self.seeds - len(self.failed)} passed, {len(self.failed)} failed"])


def _counted(counts: Counter[str]) -> str:
    return ", ".join(f"{name} {count}" for name, count in sorted(counts.items()))


FAULTS = (
    *("Ambush", "ClockSkew", "Compact", "CutWatches", "Delay", "Drop", "FailPull", "Falter", "Heal", "Kill", "Lag"),
    *("Late", "Partition", "PowerOff", "PowerOn", "SlowDisk", "control planes: 3", "member lost", "member severed"),
    *("answer lost", "append slowed", "frame late", "history lost", "request delayed", "request lost", "start failed"),
    *("watch cut", "watch silenced", "write late", "writer killed"),
)
"""Faults and effects that every long run must include. A fault that never took effect proves nothing."""
MANY_SEEDS = 500
"""After this many seeds even the rarest entry of ``FAULTS`` should have occurred."""


def missing(tally: Tally) -> list[str]:
    """Faults and effects that never occurred in a long run."""
    if tally.seeds < MANY_SEEDS:
        return []
    return [name for name in FAULTS if not tally.faults[name]] + [
        name for name in ("pull failed",) if not tally.witnessed[name]
    ]


def explore(
    first: int,
    count: int,
    tally: Tally,
    *,
    replay: str,
    jobs: int = 1,
    say: Callable[[str], None] = print,
    each: Callable[[Result], bool] = lambda result: not result.violations,
) -> int:
    """Run ``count`` seeds from ``first`` on and return the exit code. ``replay`` is a command with ``{seed}`` in it.

    Each result is added to ``tally`` in order and passed to ``each``, which returns whether to continue.
    """
    began = said = time.monotonic()
    before = tally.seeds
    for result in _results(range(first, first + count), jobs):
        tally.add(result)
        if result.violations:
            say(f"seed {result.seed}: {result.violations[0]}")
            for more in result.violations[1:]:
                say(f"  also: {more}")
            say(f"replay: {replay.format(seed=result.seed)}")
        if not each(result):
            return 1
        if time.monotonic() - said > PROGRESS_SECONDS:
            said = time.monotonic()
            done = tally.seeds - before
            say(f"{done} of {count} seeds, {done / (said - began):.1f} a second")
    unseen = missing(tally)
    if unseen:
        say(f"never happened: {', '.join(unseen)}")
    say(str(tally))
    return 1 if tally.failed or unseen else 0


def _results(seeds: range, jobs: int) -> Iterator[Result]:
    """The result of each seed, in order, computed in ``jobs`` processes."""
    if jobs <= 1:
        prepare()
        yield from map(_simulate, seeds)
        return
    with ProcessPoolExecutor(jobs, get_context("spawn"), initializer=prepare) as pool:
        try:
            yield from pool.map(_simulate, seeds, chunksize=CHUNK_SEEDS)
        finally:
            pool.shutdown(cancel_futures=True)


def _simulate(seed: int) -> Result:
    gc.disable()
    try:
        return simulate(seed)
    finally:
        gc.enable()
        if seed % COLLECT_SEEDS == 0:
            gc.collect()


def prepare() -> None:
    """Prepare a process: hide the log lines of intended crashes, and never examine the imported modules for garbage."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    gc.collect()
    gc.freeze()


def print_scenario(seed: int, say: Callable[[str], None] = print) -> None:
    """Print the scenario of a seed."""
    scenario = draw(seed)
    say(
        f"seed {seed}: {scenario.members} control planes, {scenario.nodes} nodes, containers start in "
        f"{scenario.start_seconds:g} s, runtime latency {scenario.latency_seconds:g} s, tight quota: {scenario.tight}"
    )
    for one in scenario.workloads:
        say(f"  {one!r}")
    for step in scenario.steps:
        say(f"  {describe(step)}")
