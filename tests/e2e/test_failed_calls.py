"""Each call to a container engine or to the kernel fails in turn, and the story still reaches its goal.

``failed_calls/`` has the stories. ``pytest -m nightly FILE`` runs all their faults, as root.
"""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

pytest.importorskip("grpclib")

from tests.e2e.binaries import needs_program
from tests.e2e.machines import require_namespaces

pytestmark = [pytest.mark.e2e, *map(needs_program, ("dockerd", "containerd", "busybox", "nft", "iptables", "tini"))]

SAMPLES = {
    "docker": "SIG.* #1 before|create #1 after",
    "cri": "SIG.* #1 before|RunPodSandbox #1 after",
    "router": "replace: router P #1 before|start: router L #1 before",
    "services": "reload: (nftables|conntrack del|hairpin) #1 outage",
    "iptables": "join: .*-C POSTROUTING .*MASQUERADE #1 before|leave: .*-D FORWARD .*#1 before",
    "nft": "reload: conntrack del #1 before",
}


def run_sweep(story, pattern=""):
    require_namespaces()
    command = [sys.executable, "-m", "tests.e2e.failed_calls", story, pattern]
    assert subprocess.run(command, cwd=Path(__file__).parents[2]).returncode == 0, f"see the output of {story}"


def test_the_stories_survive_a_sample_of_failed_calls():
    with ThreadPoolExecutor(3) as pool:  # The stories of pods mostly wait.
        list(pool.map(run_sweep, SAMPLES, SAMPLES.values()))


@pytest.mark.nightly
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("story", SAMPLES)
def test_a_story_survives_each_failed_call(story):
    run_sweep(story)
