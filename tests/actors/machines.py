"""Several processes share the actors of keys through an etcd, and are killed: ``python -m tests.actors.machines``.

Each process changes durable actors as fast as it is answered, and notes each answer in a file. Every few seconds one of
them is killed with ``kill -9``, and another takes its place. At the end, each answered change must be in its place.
"""

import argparse
import asyncio
import itertools
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from actors import ActorError, Keyed, Ref, Secret, System
from actors.durable.etcd import EtcdStore
from tests.actors.kill import ROOT, find_violations
from tests.actors.power_cut_scenarios import Count, Read, Story
from tests.store import etcd

SECRET = Secret(b"the machines of a long run")
LEASE_SECONDS = 5
KEYS = [f"k{number}" for number in range(30)]
CLIENTS = 4
NUMBERS = 1_000_000
"""Changes that one process can make."""
LAST = "last"
"""The process that reads what is left."""


async def run_workload(url: str, name: str, first: int) -> None:
    """Run the workload of one process. ``name`` names its system, and ``first`` is the number of its first change."""
    async with System(name, store=EtcdStore(url, "machines", lease_seconds=LEASE_SECONDS)) as system:
        await system.listen("tcp://127.0.0.1:0", SECRET)
        stories = await system.spawn(Keyed(Story, idle_seconds=2.0), name="stories")
        if name == LAST:
            for key in KEYS:
                print("final stories", key, *await stories.of(key).ask(Read(), timeout=60.0), flush=True)
            return
        share = NUMBERS // CLIENTS
        await asyncio.gather(*(_run_client(stories, first + client * share) for client in range(CLIENTS)))


async def _run_client(stories: Ref[Any], first: int) -> None:
    """Change the durable actors until the process is killed."""
    for number in itertools.count(first):
        key = random.choice(KEYS)
        try:
            length = await stories.of(key).ask(Count(number), timeout=60.0)
        except ActorError as error:
            print("failed", key, number, type(error).__name__, flush=True)
        else:
            print("count stories", key, number, length, flush=True)


class Machine:
    """A running process and the file with its answers."""

    def __init__(self, url: str, name: str, first: int, folder: Path) -> None:
        self.answers = folder / name
        command = [sys.executable, "-m", "tests.actors.machines", "--url", url, "--name", name, "--first", str(first)]
        with open(self.answers, "wb") as answers, open(folder / "log", "ab") as log:
            self.process = subprocess.Popen(command, cwd=ROOT, stdout=answers, stderr=log)

    def lines(self) -> list[list[str]]:
        """The complete lines of the file, split into words."""
        return [line.split() for line in self.answers.read_text().splitlines(keepends=True) if line.endswith("\n")]


def run_kill_cycles(folder: Path, seconds: float, count: int, seed: int) -> str:
    """Run and kill processes for ``seconds``. Returns a summary; raises ``AssertionError`` for a lost change."""
    rng = random.Random(seed)
    lines: list[list[str]] = []
    with etcd.run_etcd(folder / "etcd") as url:
        numbers = itertools.count()

        def start_machine() -> Machine:
            number = next(numbers)
            return Machine(url, f"web-{number}", number * NUMBERS, folder)

        machines = [start_machine() for _ in range(count)]
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(rng.uniform(3.0, 15.0))
            victim = machines.pop(rng.randrange(count))
            victim.process.kill()
            victim.process.wait()
            lines += victim.lines()
            machines.append(start_machine())
        for machine in machines:
            machine.process.kill()
            machine.process.wait()
            lines += machine.lines()
        last = Machine(url, LAST, 0, folder)
        assert last.process.wait(300.0) == 0, (folder / "log").read_text()[-2000:]
    answered = [line for line in lines if line[0] == "count"]
    violations = find_violations(answered, last.lines())
    assert not violations, f"{len(violations)} of {len(answered)} answers were broken: {violations[:5]}"
    assert answered, f"nothing was answered: {lines[:5]}"
    return f"{next(numbers)} processes, killed one after the other: {len(answered)} answered changes kept"


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument("--seconds", type=float, default=600.0)
    parser.add_argument("--machines", type=int, default=3)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--url", help=argparse.SUPPRESS)
    parser.add_argument("--name", help=argparse.SUPPRESS)
    parser.add_argument("--first", type=int, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.url is not None:
        asyncio.run(run_workload(options.url, options.name, options.first))
        return 0
    with tempfile.TemporaryDirectory() as folder:
        print(run_kill_cycles(Path(folder), options.seconds, options.machines, options.seed))
    return 0


if __name__ == "__main__":
    sys.exit(main())
