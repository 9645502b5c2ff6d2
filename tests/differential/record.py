"""Plays the scenarios of some seeds on a real control plane and writes its states to a file."""

import argparse
import asyncio
import time
from functools import partial
from pathlib import Path

from orchestrator.apimachinery.errors import StatusError
from orchestrator.cli.bench.options import parse_count
from orchestrator.client.errors import TransportError
from tests.differential.generator import generate_scenario
from tests.differential.kubernetes import Kubernetes, ScenarioPlane, ServerUrls, run_control_plane
from tests.differential.play import Player
from tests.differential.recording import Recording, write_recordings
from tests.differential.scenario import Scenario


async def record_scenarios(urls: ServerUrls, scenarios: list[Scenario]) -> list[Recording]:
    recordings: list[Recording] = []

    async def record_scenario(scenario: Scenario, plane: ScenarioPlane) -> None:
        began = float(int(time.time()))
        try:
            states = [state async for state in Player(scenario, plane, began).play()]
        except (StatusError, TransportError) as error:  # An overloaded server must not void the other scenarios.
            print(f"seed {scenario.seed} was not recorded: {error}", flush=True)
            return
        recordings.append(Recording.from_states(scenario, began, states))
        print(f"recorded seed {scenario.seed} ({len(recordings)} of {len(scenarios)})", flush=True)

    players = {scenario.namespace: partial(record_scenario, scenario) for scenario in scenarios}
    await Kubernetes(urls).run_scenarios(players)
    return sorted(recordings, key=lambda recording: recording.scenario.seed)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path, help="the file to write, whose name ends with .jsonl.xz")
    parser.add_argument("--binaries", type=Path, required=True, help="the folder of kube-apiserver and its peers")
    parser.add_argument("--etcd", type=Path, required=True)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seeds", type=parse_count, default=100)
    options = parser.parse_args()
    scenarios = [generate_scenario(seed) for seed in range(options.first, options.first + options.seeds)]
    with run_control_plane(options.binaries, options.etcd) as urls:
        write_recordings(options.output, asyncio.run(record_scenarios(urls, scenarios)))


if __name__ == "__main__":
    main()
