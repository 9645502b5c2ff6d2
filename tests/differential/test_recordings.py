"""Podium reaches the states that Kubernetes reached. CI replays the first scenarios; ``replay.py`` replays all."""

from itertools import islice

import pytest

from tests.differential.differences import compare_recording, list_state_differences
from tests.differential.generator import WORKLOADS
from tests.differential.recording import RECORDINGS, read_recordings

pytestmark = pytest.mark.slow
SCENARIOS = 60


@pytest.fixture(scope="module")
def recordings():
    return list(islice(read_recordings(RECORDINGS), SCENARIOS))


@pytest.mark.nightly_except(*range(30))
@pytest.mark.parametrize("seed", range(SCENARIOS))
async def test_podium_agrees_with_kubernetes(recordings, seed):
    comparison = await compare_recording(recordings[seed])
    assert not comparison.unlisted, str(comparison)


def test_the_replayed_scenarios_cover_every_kind(recordings):
    kinds = {key.split()[0] for recording in recordings for change in recording.changes for key in change}
    surroundings = {"PodDisruptionBudget", "ResourceQuota", "PersistentVolume", "PersistentVolumeClaim", "ConfigMap"}
    assert kinds >= {workload.kind for workload in WORKLOADS} | surroundings


def test_an_event_differs_by_its_presence_and_reports_each_message():
    expected = {"Event Pod a: Normal Both": ["first"], "Event Pod a: Warning Single": ["cause 1", "cause 2"]}
    assert list(list_state_differences(expected, {"Event Pod a: Normal Both": ["second"]})) == [
        "Event Pod a: Warning Single: only Kubernetes: cause 1",
        "Event Pod a: Warning Single: only Kubernetes: cause 2",
    ]
