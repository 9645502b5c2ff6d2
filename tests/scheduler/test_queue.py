import random

import pytest

from orchestrator.scheduler import queue
from orchestrator.scheduler.hints import CHANGES_BY_PLUGIN, ChangeKind, ClusterEvent, event_may_help
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.waiting.event_topics import collect_group_topics, collect_pod_topics, list_event_topics
from tests.scheduler.clusters import ClusterGenerator
from tests.scheduler.cycle_simulation import pod_shape
from tests.scheduler.transcript import TranscriptRunner


def play_random_queue(seed):
    """The bindings of each cycle. Every pod selects one node, so no tie is broken at random."""
    source, runner, cycles, pods = random.Random(seed), TranscriptRunner(), [], []
    for step in range(15):
        node = source.choice("ab")
        runner.do_node(node, {"cpu": source.choice([4, 8]), "labels": {"pool": node}})
        for number in range(4):
            pods.append(f"pod-{step}-{number}")
            spec = {"cpu": source.choice([1, 2]), "nodeSelector": {"pool": source.choice("ab")}}
            runner.do_pod(pods[-1], {**spec, "labels": {"job": pods[-1]}})
        for _ in range(2):
            runner.do_delete(pods.pop(source.randrange(min(len(pods), 12))), {})
        runner.run("advance 11")
        cycles.append([line for line in runner.run("schedule") if "->" in line])
    return cycles


@pytest.mark.parametrize("seed", range(5))
def test_a_long_queue_binds_the_same_pods_as_retrying_every_pod(seed, monkeypatch):
    monkeypatch.setattr(queue, "MAX_SHORT_QUEUE", 1000)
    expected = play_random_queue(seed)
    monkeypatch.setattr(queue, "MAX_SHORT_QUEUE", 0)
    assert any(expected)
    assert play_random_queue(seed) == expected


def test_a_long_queue_stops_at_the_first_failure_among_equivalent_pods():
    runner = TranscriptRunner()
    runner.run("node a")
    for number in range(30):
        runner.do_pod(f"pod-{number}", {"cpu": 3, "labels": {"job": str(number)}})
    runner.run("schedule")
    runner.run("delete pod-0")
    assert [line.partition(":")[0] for line in runner.run("schedule")] == ["pod-1 -> a", "pod-2", "  nominated"]


@pytest.mark.parametrize("limit", [0, 1000])
def test_a_nominated_pod_gets_its_node_while_an_older_equal_pod_still_waits(limit, monkeypatch):
    monkeypatch.setattr(queue, "MAX_SHORT_QUEUE", limit)
    runner = TranscriptRunner()
    for node in "ab":
        runner.run(f"node {node}")
        runner.do_pod(f"low-{node}", {"cpu": 3, "nodeName": node})
        runner.run(f"terminate low-{node}")
        runner.do_pod(f"high-{node}", {"cpu": 3, "priority": 5, "nominated": node})
    runner.run("schedule")
    runner.run("delete low-b")
    assert runner.run("schedule")[0] == "high-b -> b"


def test_an_event_that_may_help_a_pod_has_a_topic_of_the_pod():
    source = random.Random(0)

    def count_subscribers(topic):
        return source.randrange(3)

    for seed in range(200):
        generator = ClusterGenerator(seed)
        shape, other = pod_shape(generator.pod()), pod_shape(generator.pod())
        node, before = read_node_info(generator.node(0)), read_node_info(generator.node(0))
        for event in (
            ClusterEvent(ChangeKind.NODE, node=node),
            ClusterEvent(ChangeKind.NODE, node=node, before=before),
            ClusterEvent(ChangeKind.NODE_GONE, before=before),
            ClusterEvent(ChangeKind.POD_PLACED, other),
            ClusterEvent(ChangeKind.POD_GONE, other, host=node),
            ClusterEvent(ChangeKind.VOLUME),
        ):
            for plugin, changes in CHANGES_BY_PLUGIN.items():
                if event.change in changes and event_may_help(event, shape, {plugin}, lambda name: {}):
                    topics = collect_group_topics(shape, {plugin}, count_subscribers) | collect_pod_topics(shape, "")
                    assert topics.intersection(list_event_topics(event, count_subscribers)), (seed, plugin, event)
