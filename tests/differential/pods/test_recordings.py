"""Podium's nodes do what a real kubelet did. The real runtimes replay a sample; ``__main__`` replays all."""

import asyncio

import pytest

from actors.testing.loop import run
from tests.differential.pods.__main__ import replay_on_daemon, replay_simulated
from tests.differential.pods.fixtures import daemon  # noqa: F401
from tests.differential.pods.play import KNOWN, can_replay, compare_observations
from tests.differential.pods.scenario import RECORDINGS, read_recordings
from tests.e2e.conftest import containerd, newest_kubectl, runtime  # noqa: F401
from tests.support.known_differences import list_stale_entries

SAMPLE = {"docker": range(6), "cri": range(6, 12), "process": range(12, 18)}
UNEXPLAINED = {124, 192, 286}
"""Seeds with a difference that is not intended: an Event, a last state, and the address of a deleted pod."""


def select_recordings(runtime_name, seeds):
    recordings = [each for each in read_recordings(RECORDINGS) if each.scenario.seed in seeds]
    return [each for each in recordings if can_replay(each.scenario, runtime_name)]


@pytest.mark.nightly_except(0)
@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 300, 50))
def test_simulated_pods_have_the_statuses_and_events_of_real_pods(first):
    seeds = range(first, first + 50)
    comparisons = [run(replay_simulated(each)) for each in select_recordings("simulated", seeds)]
    differing = {comparison.seed: str(comparison) for comparison in comparisons if comparison.unlisted}
    assert comparisons
    assert differing.keys() == UNEXPLAINED.intersection(seeds), "\n".join(differing.values())


@pytest.mark.nightly
@pytest.mark.slow
def test_each_known_difference_of_simulated_pods_occurs():
    matched = set()
    for recording in select_recordings("simulated", range(300)):
        if list_stale_entries(KNOWN, matched):
            matched |= run(replay_simulated(recording)).known
    assert list_stale_entries(KNOWN, matched) == []


@pytest.mark.nightly
@pytest.mark.e2e
@pytest.mark.parametrize("runtime", SAMPLE, indirect=True)
def test_real_containers_behave_as_with_a_real_kubelet(daemon, tmp_path):  # noqa: F811
    recordings = select_recordings(daemon.runtime, SAMPLE[daemon.runtime])
    comparisons = asyncio.run(replay_on_daemon(daemon.kubeconfig, tmp_path, daemon.runtime, recordings, jobs=6))
    assert comparisons
    assert [str(comparison) for comparison in comparisons if comparison.unlisted] == []
    assert list_stale_entries(KNOWN, set().union(*(each.known for each in comparisons)), daemon.runtime) == []


def test_an_extra_event_is_a_difference_unless_the_real_kubelet_dropped_events_of_its_type():
    expected = {"status": None, "events": {}, "throttled": ["Normal"]}
    actual = {"status": None, "events": {"Normal Killing": True, "Warning Failed": True}, "throttled": []}
    unlisted, _ = compare_observations(expected, actual, "docker")
    assert unlisted == ["docker: events.Warning Failed: Kubernetes absent, Podium True"]
