"""The search for the number of nodes."""

import multiprocessing

import pytest
import structlog

from orchestrator.bench.traces import experiment
from orchestrator.bench.traces.pools import parse_pool
from orchestrator.bench.traces.sizing import WaitGoal, find_threshold
from orchestrator.bench.traces.trace import read_trace
from orchestrator.scheduler.configuration import default_configuration

PODS = read_trace(b"arrival,duration,cpu,memory,count\n0,60,3,0,4\n").pods


@pytest.fixture(autouse=True)
def restore_logging():
    configuration = structlog.get_config()
    yield
    structlog.configure(**configuration)


def size_pool(processes, show):
    search = experiment.Experiment(PODS, {"default": default_configuration()}, processes=processes)
    return search.size_pool([parse_pool("cpu=4,memory=1Gi")], WaitGoal(1), show)["default"]


@pytest.mark.parametrize("threshold", range(12))
def test_every_guess_leads_to_the_threshold_without_a_repeated_probe(threshold):
    for guess in range(1, 11):
        probes = []

        def passes(count, probes=probes):
            probes.append(count)
            return count >= threshold

        assert find_threshold(passes, guess, range(1, 11)) == (max(threshold, 1) if threshold <= 10 else None)
        assert len(probes) == len(set(probes)) <= (2 if guess == threshold else 7)


@pytest.mark.slow
def test_a_search_in_several_processes_plays_counts_at_once_and_gives_the_result_of_one_process():
    lines = []
    sizing = size_pool(2, lines.append)
    assert (sizing.count, list(sizing.playbacks)) == (4, [3, 4])
    assert sizing == size_pool(1, str)
    assert lines[0] == "playing 4 pods: 0% (default, 3 nodes), 0% (default, 4 nodes)"
    assert multiprocessing.active_children() == []


def test_progress_is_the_share_of_the_pods_that_have_ended(monkeypatch):
    lines = []
    monkeypatch.setattr(experiment, "PROGRESS_SECONDS", 0)
    size_pool(1, lines.append)
    assert "playing 4 pods: 75% (default, 3 nodes)" in lines
