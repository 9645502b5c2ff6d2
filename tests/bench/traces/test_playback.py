"""Playbacks of traces whose results can be worked out on paper, and the agreement of the two players."""

import random

import pytest

from orchestrator.bench.traces import engine_player
from orchestrator.bench.traces.playback import play_trace
from orchestrator.bench.traces.pools import parse_pool
from orchestrator.bench.traces.summary import summarize_playback
from orchestrator.bench.traces.trace import read_trace
from orchestrator.scheduler.configuration import API_VERSION, KIND, default_configuration, read


def play_rows(rows, *pools, scheduler=None, **options):
    pods = read_trace(f"arrival,duration,cpu,memory,gpu,count\n{rows}".encode()).pods
    return play_trace(pods, [parse_pool(pool) for pool in pools], scheduler or default_configuration(), **options)


def configure_plugin(name, args):
    profile = {"schedulerName": "other", "pluginConfig": [{"name": name, "args": args}]}
    return read({"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]})


def generate_rows(seed, count, step):
    """Rows with a queue, with pods that arrive or end at the same time, and with pods that end at once."""
    source, arrival, rows = random.Random(seed), 0, []
    for _ in range(count):
        arrival += source.choice([0, 0, 1, 2]) * step
        sizes = [source.choice(values) for values in ([1, 2, 4], ["1Gi", "4Gi"], [0, 0, 0, 1], [1, 1, 1, 1, 6])]
        rows.append(",".join(map(str, [round(arrival, 3), source.choice([0, 1, 2, 5, 10, 10]) * step, *sizes])))
    return "\n".join(rows)


def list_placements(playback):
    return sorted((run.pod.row, run.node, run.start, run.end) for run in playback.runs)


def test_the_figures_of_a_queue_on_one_node():
    playback = play_rows("0,1h,4,2Gi\n30m,1h,2,2Gi\n3h,1h,2,2Gi\n4h,1h,5,1Gi", "1,cpu=4,memory=8Gi,price=2")
    summary = summarize_playback(playback)
    assert [(run.start, run.end) for run in playback.runs] == [(0, 3600), (3600, 7200), (10800, 14400)]
    assert summary.wait_seconds == {"mean": 600, "p50": 0, "p95": 1800, "p99": 1800, "max": 1800}
    assert summary.packing == {"cpu": 0.6667, "memory": 0.25}
    assert (summary.cost_of_all_nodes, summary.cost_of_nodes_in_use) == (8, 6)
    assert [(pod.row, why) for pod, why in playback.rejected] == [(5, "no node is large enough for cpu=5, memory=1Gi")]


def test_gpus_and_the_limit_of_pods_make_pods_wait():
    playback = play_rows(
        "0,60,1,0,1\n1,60,1,0,1\n200,0,8,0\n300,9,8,0\n301,9,8,0",
        "1,cpu=4,memory=8Gi,gpu=1",
        "1,cpu=32,memory=8Gi,pods=1",
    )
    assert [(run.node[:6], run.wait) for run in playback.runs] == [
        *[("pool-1", 0), ("pool-1", 59)],
        *[("pool-2", 0), ("pool-2", 0), ("pool-2", 8)],
    ]


@pytest.mark.parametrize("whole_cluster", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_pod_that_the_scheduler_never_places_is_reported_with_its_message(whole_cluster):
    term = {"matchExpressions": [{"key": "zone", "operator": "Exists"}]}
    affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    scheduler = configure_plugin("NodeAffinity", {"addedAffinity": affinity})
    playback = play_rows("0,60,1,0", "1,cpu=4,memory=8Gi", scheduler=scheduler, whole_cluster=whole_cluster)
    assert summarize_playback(playback).pods_run == 0
    assert "0/1 nodes are available" in playback.rejected[0][1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "step", "strategy"), [(0, 1, "LeastAllocated"), (1, 0.3, "MostAllocated"), (2, 100, "LeastAllocated")]
)
def test_the_engine_alone_places_each_pod_where_and_when_the_whole_cluster_does(seed, step, strategy):
    scheduler = configure_plugin("NodeResourcesFit", {"scoringStrategy": {"type": strategy}})
    arguments = (generate_rows(seed, 20, step), "2,cpu=4,memory=8Gi", "1,cpu=4,memory=8Gi,gpu=2")
    engine, cluster = (play_rows(*arguments, scheduler=scheduler, seed=seed, whole_cluster=w) for w in (False, True))
    assert any(run.wait for run in engine.runs)
    assert list_placements(engine) == list_placements(cluster)
    assert list_placements(engine) != list_placements(play_rows(*arguments, scheduler=scheduler, seed=seed + 1))


def test_the_backlog_starts_pods_when_the_queue_would_if_no_backoff_decides(monkeypatch):
    rows = "\n".join(f"0,{(n * 7 % 5 + 1) * 20},{n % 4 + 1},{n % 7 + 1}Gi,{n % 2}" for n in range(16))
    queued = play_rows(rows, "1,cpu=6,memory=12Gi,gpu=1,pods=3")
    monkeypatch.setattr(engine_player, "MAX_FAILED_ATTEMPTS", 0)
    held = play_rows(rows, "1,cpu=6,memory=12Gi,gpu=1,pods=3")
    assert queued.backlog_since is None
    assert held.backlog_since <= 100
    assert list_placements(held) == list_placements(queued)


def test_the_attempts_of_an_overloaded_cluster_grow_linearly(monkeypatch):
    attempts, schedule = [], engine_player.SchedulingEngine.schedule

    def count_attempts(engine, now):
        outcome = schedule(engine, now)
        attempts.extend(outcome.unschedulable)
        return outcome

    monkeypatch.setattr(engine_player, "MAX_FAILED_ATTEMPTS", 0)
    monkeypatch.setattr(engine_player.SchedulingEngine, "schedule", count_attempts)
    playback = play_rows(generate_rows(0, 50, 1), "2,cpu=4,memory=8Gi,gpu=1")
    assert playback.rejected == []
    assert len(playback.runs) / 2 < len(attempts) < 3 * len(playback.runs)


def test_a_scheduler_that_ignores_gpus_never_uses_the_backlog(monkeypatch):
    monkeypatch.setattr(engine_player, "MAX_FAILED_ATTEMPTS", 0)
    scheduler = configure_plugin("NodeResourcesFit", {"ignoredResources": ["nvidia.com/gpu"]})
    playback = play_rows("0,10,2,0,1\n1,10,2,0,1,7", "1,cpu=4,memory=8Gi,gpu=1", scheduler=scheduler)
    assert (playback.backlog_since, playback.runs[-1].end) == (None, 41)
