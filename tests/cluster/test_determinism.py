"""A whole cluster in virtual time is fast, and the same seed gives the same run in any process."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.embedding import Cluster
from orchestrator.testing import Recording
from tests.cluster.objects import deployment, is_rolled_out, service

PROGRAM = Path(__file__).with_name("story.py")
HOUR = 3600.0


@pytest.mark.nightly
@pytest.mark.slow
async def test_a_deployment_stays_rolled_out_for_an_idle_hour() -> None:
    async with Cluster(nodes=3, seed=1) as cluster:
        await cluster.apply(deployment())
        await cluster.wait("deployment/web", is_rolled_out, timeout=5.0)
        began = cluster.system.clock.time()
        await cluster.pause(HOUR)
        assert cluster.system.clock.time() - began == pytest.approx(HOUR)
        assert is_rolled_out(await cluster.find("deployment/web"))


async def test_a_stopped_cluster_leaves_no_task() -> None:
    before = asyncio.all_tasks()
    async with Cluster(nodes=3, seed=1) as cluster:
        await cluster.apply(deployment())
        assert asyncio.all_tasks() != before
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == before


async def test_a_recording_has_the_frames_in_order_with_their_virtual_time() -> None:
    recording = Recording()
    async with Cluster(nodes=1, seed=1, tap=recording.note) as cluster:
        await cluster.apply(service())
        await cluster.pause(1.0)
    timestamps = [frame.at for frame in recording.frames]
    assert timestamps == sorted(timestamps)
    assert [frame.number for frame in recording.frames] == list(range(1, recording.count + 1))
    assert len(recording.digest()) == 64


def run_story(seed: int, hash_seed: int) -> str:
    environment = os.environ | {"PYTHONHASHSEED": str(hash_seed), "PYTHONPATH": str(PROGRAM.parents[2])}
    result = subprocess.run(
        [sys.executable, str(PROGRAM), str(seed)], env=environment, capture_output=True, text=True, timeout=120
    )
    assert result.returncode == 0, result.stderr[-2000:]
    return result.stdout.strip().splitlines()[-1]


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
def test_two_processes_with_other_hashes_tell_the_same_story_of_one_seed(seed: int) -> None:
    assert run_story(seed, hash_seed=1) == run_story(seed, hash_seed=4242)


@pytest.mark.nightly
@pytest.mark.slow
def test_another_seed_is_another_story() -> None:
    assert run_story(1, hash_seed=1) != run_story(2, hash_seed=1)


@pytest.mark.slow
def test_the_first_and_a_later_run_of_a_process_send_the_same_messages() -> None:
    program = "import runpy\nfor _ in range(2): runpy.run_module('tests.cluster.story', run_name='__main__')"
    first, later = subprocess.check_output([sys.executable, "-c", program, "1"], cwd=PROGRAM.parents[2]).splitlines()
    assert first == later
