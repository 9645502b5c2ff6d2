"""Events have Kubernetes' names and order, and are the same for any number of nodes."""

from __future__ import annotations

from collections import Counter
from uuid import UUID

import pytest

from orchestrator import Cluster, Controller, Emit
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.recorder import NANOSECONDS, EventClock
from orchestrator.testing import run

POD_START = ["Scheduled", "Pulled", "Created", "Started"]


def build_pod(name):
    container = {"name": "a", "image": "a:1"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [container]}}


async def start_pods(count, **options):
    """The Events of the pods, in the order of their names."""
    async with Cluster(clock="virtual", **options) as cluster:
        await cluster.settle()
        await cluster.apply([build_pod(f"p{number}") for number in range(count)])
        await cluster.advance(seconds=30)
        events = await cluster.list("events")
        return [event for event in events if event.involvedObject.kind == "Pod" and event.reason != "Pulling"]


@pytest.mark.parametrize("nodes", [1, 11])
def test_the_events_of_a_pod_are_listed_in_their_order_and_named_by_their_time(nodes):
    events = run(start_pods(1, nodes=nodes), seed=1)
    assert [event.reason for event in events] == POD_START
    for event in events:
        name, _, suffix = event.metadata.name.partition(".")
        assert (name, rfc3339(int(suffix, 16) // NANOSECONDS)) == ("p0", event.firstTimestamp)


@pytest.mark.slow
def test_no_event_is_lost_when_many_pods_start_at_once():
    events = run(start_pods(600, nodes=12), seed=1)
    assert Counter(event.reason for event in events) == dict.fromkeys(POD_START, 600)


def test_a_setting_leaves_out_the_normal_events_of_kubelets():
    events = run(start_pods(1, nodes=1, normal_events=False), seed=1)
    assert [event.reason for event in events] == ["Scheduled"]


class Announcer(Controller, kind="clusterroles.rbac.authorization.k8s.io/v1"):
    def plan(self, role, observed, now):
        return Emit("Seen", "The role was seen") if role.labels.get("announce") else None


def build_role(name, value):
    metadata = {"name": name, "labels": {"announce": value}}
    return {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata}


async def announce_role(cluster, name, value):
    await cluster.apply(build_role(name, value))
    await cluster.advance(seconds=1)
    return [event for event in await cluster.list("events") if event.reason == "Seen"]


def test_an_object_whose_name_does_not_fit_gets_an_event_named_by_a_uuid():
    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            await cluster.run(Announcer)
            return await announce_role(cluster, "team:viewer", "1")

    (event,) = run(main(), seed=1)
    assert UUID(event.metadata.name).version == 4


def test_a_repetition_is_counted_and_recreates_an_event_that_has_expired():
    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            await cluster.run(Announcer)
            await announce_role(cluster, "viewer", "1")
            (event,) = await announce_role(cluster, "viewer", "2")
            assert event["count"] == 2
            await cluster.delete(f"event/{event.metadata.name}")
            assert len(await announce_role(cluster, "viewer", "3")) == 1

    run(main(), seed=1)


def test_timestamps_increase_while_the_clock_stands_still_and_follow_a_clock_that_is_set_back():
    class SettableClock:
        now = 1000.0

        def time(self):
            return self.now

    clock = SettableClock()
    event_clock = EventClock(clock)
    assert [event_clock.take_timestamp() - 1000 * NANOSECONDS for _ in range(3)] == [0, 1, 2]
    clock.now = 10.0
    assert event_clock.take_timestamp() == 10 * NANOSECONDS
