"""Plays one trace with several schedulers or numbers of nodes. Long playbacks run in one process for each core."""

import logging
import multiprocessing
import signal
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from multiprocessing.connection import Connection, wait
from typing import NamedTuple

import structlog

from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.traces.playback import play_trace
from orchestrator.bench.traces.pools import NodePool
from orchestrator.bench.traces.records import Playback, ReportProgress
from orchestrator.bench.traces.sizing import PoolSearch, Sizing, WaitGoal
from orchestrator.bench.traces.trace import TracePod
from orchestrator.cluster.host.cores import count_usable_cores
from orchestrator.scheduler.configuration import SchedulerConfiguration

MIN_PARALLEL_PODS = {False: 5000, True: 100}
"""With fewer pods, a playback takes less time than the start of a process. The key is ``whole_cluster``."""
PROGRESS_SECONDS = 0.5
ShowProgress = Callable[[str], object]


class Candidate(NamedTuple):
    scheduler: str
    pools: tuple[NodePool, ...]
    size: int = 0
    """The size of the searched pool."""


ListCandidates = Callable[[int], list[Candidate]]
"""Returns up to that many candidates that are still needed, the most urgent first."""


@dataclass(frozen=True, slots=True)
class Experiment:
    pods: Sequence[TracePod]
    schedulers: Mapping[str, SchedulerConfiguration]
    seed: int = 0
    whole_cluster: bool = False
    processes: int | None = None
    """None chooses by the number of cores and the length of the trace."""

    def compare_schedulers(self, pools: Sequence[NodePool], show: ShowProgress) -> dict[str, Playback]:
        playbacks: dict[str, Playback] = {}

        def list_candidates(limit: int) -> list[Candidate]:
            return [Candidate(name, tuple(pools)) for name in self.schedulers if name not in playbacks][:limit]

        for candidate, playback in self._play_candidates(list_candidates, show):
            playbacks[candidate.scheduler] = playback
        return {name: playbacks[name] for name in self.schedulers}

    def size_pool(self, pools: Sequence[NodePool], goal: WaitGoal, show: ShowProgress) -> dict[str, Sizing]:
        searches = {name: PoolSearch(self.pods, pools, goal) for name in self.schedulers}

        def list_candidates(limit: int) -> list[Candidate]:
            queues = [
                [Candidate(name, tuple(search.list_pools(n)), n) for n in islice(search.iter_next_counts(), limit)]
                for name, search in searches.items()
            ]
            return list(filter(None, chain.from_iterable(zip_longest(*queues))))[:limit]

        for candidate, playback in self._play_candidates(list_candidates, show):
            searches[candidate.scheduler].record_playback(candidate.size, playback)
        return {name: search.build_result() for name, search in searches.items()}

    def play_candidate(self, candidate: Candidate, report_progress: ReportProgress) -> Playback:
        """Calls ``report_progress`` at most every ``PROGRESS_SECONDS``."""
        structlog.configure(
            wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR),
            logger_factory=structlog.PrintLoggerFactory(sys.stderr),
        )
        reported_at = time.monotonic()

        def report_rarely(count: int) -> None:
            nonlocal reported_at
            if (now := time.monotonic()) - reported_at >= PROGRESS_SECONDS:
                reported_at = now
                report_progress(count)

        return play_trace(
            self.pods,
            candidate.pools,
            self.schedulers[candidate.scheduler],
            seed=self.seed,
            whole_cluster=self.whole_cluster,
            report_progress=report_rarely,
        )

    def _play_candidates(
        self, list_candidates: ListCandidates, show: ShowProgress
    ) -> Iterator[tuple[Candidate, Playback]]:
        is_long = len(self.pods) >= MIN_PARALLEL_PODS[self.whole_cluster]
        processes = self.processes or (count_usable_cores() if is_long else 1)
        if len(list_candidates(processes)) > 1:
            yield from self._play_in_processes(list_candidates, show, processes)
        while candidates := list_candidates(1):
            playback = self.play_candidate(candidates[0], lambda n: show(self._describe_progress({candidates[0]: n})))
            yield candidates[0], playback

    def _play_in_processes(
        self, list_candidates: ListCandidates, show: ShowProgress, processes: int
    ) -> Iterator[tuple[Candidate, Playback]]:
        workers: dict[Candidate, _Worker] = {}
        try:
            while candidates := list_candidates(processes):
                for candidate in workers.keys() - candidates:
                    workers.pop(candidate).stop()
                for candidate in [candidate for candidate in candidates if candidate not in workers]:
                    workers[candidate] = _Worker(self, candidate)
                ready = wait([worker.connection for worker in workers.values()])
                for candidate, worker in workers.items():
                    if worker.connection in ready and (playback := worker.receive()) is not None:
                        yield candidate, playback
                show(self._describe_progress({candidate: worker.ended_pods for candidate, worker in workers.items()}))
        finally:
            for worker in workers.values():
                worker.stop()

    def _describe_progress(self, ended_pods: Mapping[Candidate, int]) -> str:
        return f"playing {len(self.pods):,} pods: " + ", ".join(
            f"{count / len(self.pods):.0%} ({scheduler}, {sum(pool.count or 0 for pool in pools):,} nodes)"
            for (scheduler, pools, _), count in ended_pods.items()
        )


class _Worker:
    """A process that plays one candidate. It sends its progress and then the playback."""

    def __init__(self, experiment: Experiment, candidate: Candidate) -> None:
        context = multiprocessing.get_context("spawn")
        self.ended_pods = 0
        self.connection, sender = context.Pipe(duplex=False)
        self._process = context.Process(target=_play_in_worker, args=(experiment, candidate, sender), daemon=True)
        with closing(sender):
            self._process.start()

    def receive(self) -> Playback | None:
        try:
            message = self.connection.recv()
        except EOFError:
            self._process.join()
            raise BenchmarkError(f"a process of the simulation exited with status {self._process.exitcode}") from None
        if isinstance(message, Playback):
            return message
        self.ended_pods = message
        return None

    def stop(self) -> None:
        self._process.kill()
        self._process.join()
        self.connection.close()


def _play_in_worker(experiment: Experiment, candidate: Candidate, sender: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent stops its workers.
    with suppress(BrokenPipeError):  # The parent was killed.
        sender.send(experiment.play_candidate(candidate, sender.send))
