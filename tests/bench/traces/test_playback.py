"""Playbacks of traces whose results can be worked out on paper."""

import pytest

from orchestrator.bench.traces.playback import play_trace
from orchestrator.bench.traces.pools import parse_pool
from orchestrator.bench.traces.summary import summarize_playback
from orchestrator.bench.traces.trace import read_trace
from orchestrator.scheduler.configuration import API_VERSION, KIND, default_configuration, read

pytestmark = pytest.mark.slow


def play_rows(rows, *pools, scheduler=None):
    pods = read_trace(f"arrival,duration,cpu,memory,gpu\n{rows}".encode()).pods
    return play_trace(pods, [parse_pool(pool) for pool in pools], scheduler or default_configuration())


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


def test_a_pod_that_the_scheduler_never_places_is_reported_with_its_message():
    term = {"matchExpressions": [{"key": "zone", "operator": "Exists"}]}
    affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    profile = {
        "schedulerName": "other",
        "pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": affinity}}],
    }
    scheduler = read({"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]})
    playback = play_rows("0,60,1,0", "1,cpu=4,memory=8Gi", scheduler=scheduler)
    assert summarize_playback(playback).pods_run == 0
    assert "0/1 nodes are available" in playback.rejected[0][1]
