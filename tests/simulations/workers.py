"""Runs seeds in worker processes, so that no simulation inherits another simulation's logging or signal handlers."""

import gc
import signal
import traceback
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Future, ProcessPoolExecutor, wait
from dataclasses import dataclass, field
from importlib import import_module
from itertools import islice
from multiprocessing import get_context

from tests.simulations.catalog import Simulation
from tests.support.contained_exceptions import forbid_contained_exceptions


@dataclass(frozen=True, slots=True)
class SeedResult:
    seed: int
    events: dict[str, int] = field(default_factory=dict)
    failure: str = ""


class SeedTimeout(KeyboardInterrupt):
    """A seed hangs. Event loops and actors would catch any exception but a KeyboardInterrupt."""


def run_seeds(simulation: Simulation, seeds: Iterator[int], jobs: int) -> Iterator[SeedResult]:
    """Yield the results in the order of ``seeds``. A seed is taken from the iterator when a worker is free."""
    pending: dict[Future[SeedResult], int] = {}
    running: set[Future[SeedResult]] = set()
    with ProcessPoolExecutor(jobs, get_context("spawn"), _prepare_worker, (simulation,)) as pool:
        try:
            while True:
                for seed in islice(seeds, jobs - len(running)):
                    running.add(future := pool.submit(_run_seed, simulation, seed))
                    pending[future] = seed
                if not pending:
                    return
                running = wait(running, return_when=FIRST_COMPLETED).not_done
                while pending and (oldest := next(iter(pending))) not in running:
                    yield oldest.result()
                    del pending[oldest]
        except BrokenExecutor:
            suspects = list(pending.values()) or [seed]
            yield SeedResult(suspects[0], failure=f"a worker process died during one of the seeds {suspects}")


def _prepare_worker(simulation: Simulation) -> None:
    if prepare_process := getattr(import_module(simulation.module), "prepare_process", None):
        prepare_process()
    gc.freeze()
    if simulation.collect_interval:
        gc.disable()


def _run_seed(simulation: Simulation, seed: int) -> SeedResult:
    def raise_timeout(*_: object) -> None:
        raise SeedTimeout(f"not over after {simulation.timeout_seconds:g} s of real time")

    if simulation.collect_interval and seed % simulation.collect_interval == 0:
        gc.collect()
    signal.signal(signal.SIGALRM, raise_timeout)
    signal.setitimer(signal.ITIMER_REAL, simulation.timeout_seconds, 5.0)  # Repeats, because the clean-up may hang too.
    try:
        with forbid_contained_exceptions():
            return SeedResult(seed, dict(import_module(simulation.module).run_seed(seed)))
    except BaseException as error:  # Includes CancelledError and SystemExit.
        return SeedResult(seed, failure=f"{type(error).__name__}: {error}\n{traceback.format_exc().rstrip()}")
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
