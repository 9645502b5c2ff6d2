"""Records generated pods on a real kubelet, or compares a running daemon or the simulated runtime with a recording.

The cluster of ``--kubeconfig`` must have one node, which runs on this machine and has the images of
``tests.e2e.images``. The process runtime needs the setting ``images: {busybox: [busybox]}`` instead.
"""

import argparse
import asyncio
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path

from actors.testing.loop import run
from orchestrator.cli.bench.options import parse_count
from orchestrator.testing.swarm.exploring import prepare_process
from tests.differential.pods.generator import generate_scenario
from tests.differential.pods.play import Comparison, can_replay, record_scenario, replay_recording, run_limited
from tests.differential.pods.real_node import connect_real_node
from tests.differential.pods.scenario import RECORDINGS, Recording, read_recordings, write_recordings
from tests.differential.pods.simulated_node import start_simulated_node


async def record_seeds(kubeconfig: Path, folder: Path, seeds: range, jobs: int) -> list[Recording]:
    async with connect_real_node(kubeconfig, folder) as node:
        return await run_limited((partial(record_scenario, node, generate_scenario(seed)) for seed in seeds), jobs)


async def replay_on_daemon(
    kubeconfig: Path, folder: Path, runtime: str, recordings: list[Recording], jobs: int
) -> list[Comparison]:
    async with connect_real_node(kubeconfig, folder, runtime) as node:
        return await run_limited((partial(replay_recording, node, runtime, each) for each in recordings), jobs)


async def replay_simulated(recording: Recording) -> Comparison:
    async with start_simulated_node() as node:
        return await replay_recording(node, "simulated", recording)


def print_comparisons(comparisons: list[Comparison]) -> int:
    differing = [comparison for comparison in comparisons if comparison.unlisted]
    print(*differing, sep="\n")
    for pattern, count in Counter(pattern for each in comparisons for pattern in each.known).most_common():
        print(f"known difference in {count} pods: {pattern}")
    print(f"{len(comparisons) - len(differing)} pods agree, {len(differing)} have unlisted differences")
    return 1 if differing or not comparisons else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["record", "docker", "cri", "process", "simulated"], help="or the runtime")
    parser.add_argument("file", type=Path, nargs="?", default=RECORDINGS)
    parser.add_argument("--kubeconfig", type=Path)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seeds", type=parse_count, default=100)
    parser.add_argument("--jobs", type=parse_count, default=25, help="the most pods at once")
    options = parser.parse_args()
    if options.kubeconfig is None and options.action != "simulated":
        parser.error(f"{options.action} needs --kubeconfig")
    seeds = range(options.first, options.first + options.seeds)
    with tempfile.TemporaryDirectory() as name:
        if options.action == "record":
            write_recordings(
                options.file, asyncio.run(record_seeds(options.kubeconfig, Path(name), seeds, options.jobs))
            )
            return 0
        recordings = [
            recording
            for recording in read_recordings(options.file)
            if recording.scenario.seed in seeds and can_replay(recording.scenario, options.action)
        ]
        if options.action == "simulated":
            prepare_process()
            return print_comparisons([run(replay_simulated(recording)) for recording in recordings])
        replay = replay_on_daemon(options.kubeconfig, Path(name), options.action, recordings, options.jobs)
        return print_comparisons(asyncio.run(replay))


if __name__ == "__main__":
    sys.exit(main())
