"""Kills a real process with ``kill -9`` again and again, and counts: ``python -m tests.actors.kill --kills 20``.

Each run of the process continues with the same store. It submits jobs and changes durable actors, and writes to its
standard output what was answered. At the end, all of that must be in the store, and each job must have been done.
"""

import argparse
import asyncio
import random
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

from actors import Actor, Ask, Backoff, JobRules, Jobs, Keyed, PoolSize, PoolStatus, Ref, System, child, submit
from orchestrator.cli.bench.options import parse_count
from tests.actors.power_cut_scenarios import Count, Read, Story, Tally

ROOT = Path(__file__).parents[2]
KEYS = ("a", "b", "c")
LAST = "last"
"""The argument of the run that is not killed."""


class Append(Ask[None]):
    """A job that leaves a line in a file."""

    number: int


class Writer(Actor):
    def __init__(self, path: str) -> None:
        self.path = path

    async def receive(self, message: Append) -> None:
        await asyncio.sleep(0.002)
        with open(self.path, "a") as file:  # noqa: ASYNC230
            file.write(f"{message.number}\n")


async def run_workload(folder: Path, run: str) -> None:
    """The program of the process that is killed."""
    rules = JobRules(attempts=1000, backoff=Backoff(0.01, 0.01))
    async with System(store=folder / "state.db") as system:
        tallies = [await system.spawn(Keyed(kind, 0.01), name=kind.__name__) for kind in (Tally, Story)]
        jobs = await system.spawn(Jobs, child(Writer, str(folder / "done")), PoolSize(1, 4), rules, name="jobs")
        if run == LAST:
            while (status := await jobs.ask(PoolStatus())).queued or status.idle < status.workers:  # noqa: ASYNC110
                await asyncio.sleep(0.05)  # until all jobs are done
            for tally in tallies:
                for key in KEYS:
                    print("final", tally.path, key, *await tally.of(key).ask(Read()), flush=True)
            return
        await asyncio.gather(
            *(_run_client(tallies, jobs, int(run) * 1_000_000 + client * 100_000) for client in range(4))
        )


async def _run_client(tallies: list[Ref[Any]], jobs: Ref[Any], first: int) -> None:
    """Change durable actors and submit jobs until the process is killed."""
    for number in range(first, first + 100_000):
        tally, key = random.choice(tallies), random.choice(KEYS)
        print("count", tally.path, key, number, await tally.of(key).ask(Count(number), 60.0), flush=True)
        await submit(jobs, Append(number), id=str(number))
        print("job", number, flush=True)


def run_once(folder: Path, run: str, seconds: float) -> list[list[str]]:
    """The lines that one run has written, split into words. It is killed ``seconds`` after the first line."""
    command = [sys.executable, "-m", "tests.actors.kill", "--folder", str(folder), "--run", run]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None, "it is a pipe"
        lines = [process.stdout.readline()]
        if run != LAST:
            try:
                process.wait(seconds)
            except subprocess.TimeoutExpired:
                process.kill()
        lines += process.stdout.readlines()
    return [line.split() for line in lines if line.endswith("\n")]


def find_violations(answered: list[list[str]], final: list[list[str]], done: Counter[str] | None = None) -> list[str]:
    """Return the broken guarantees."""
    stored = {(path, key): numbers for _, path, key, *numbers in final}
    violations = []
    for kind, *rest in answered:
        if kind == "job" and done is not None and not done[rest[0]]:
            violations.append(f"job {rest[0]} was never done")
        if kind == "count":
            path, key, number, count = rest
            if stored[path, key][int(count) - 1 : int(count)] != [number]:
                violations.append(f"{path} {key} lost {number}")
    violations += [
        f"{path} {key} has a number twice"
        for (path, key), numbers in stored.items()
        if len(set(numbers)) < len(numbers)
    ]
    return violations


def run_kill_cycles(folder: Path, kills: int, seed: int) -> str:
    """Run and kill the process ``kills`` times. Returns a summary; raises ``AssertionError`` for a broken promise."""
    rng = random.Random(seed)
    answered = [line for run in range(kills) for line in run_once(folder, str(run), rng.uniform(0.05, 0.5))]
    final = run_once(folder, LAST, 0.0)
    done = Counter((folder / "done").read_text().split())
    violations = find_violations(answered, final, done)
    assert not violations, f"{len(violations)} of {len(answered)} answers were broken: {violations[:5]}"
    jobs = sum(line[0] == "job" for line in answered)
    repeated = sum(count > 1 for count in done.values())
    return f"{kills} kills: {len(answered) - jobs} changes kept, {jobs} jobs done, {repeated} of them more than once"


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument("--kills", type=parse_count, default=20)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--folder", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--run", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.run is not None:
        asyncio.run(run_workload(options.folder, options.run))
        return 0
    with tempfile.TemporaryDirectory() as folder:
        print(run_kill_cycles(Path(folder), options.kills, options.seed))
    return 0


if __name__ == "__main__":
    sys.exit(main())
