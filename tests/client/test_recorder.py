"""Events have Kubernetes' names and order, and are the same for any number of nodes."""

from collections import Counter
from uuid import UUID

import pytest

from orchestrator import Behaviour, Cluster, Controller, Emit, Rule
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import NANOSECONDS, EventClock
from orchestrator.controllers.registry import CONTROLLERS, EVENT_SOURCES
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


async def list_events_after(objects, seconds, **options):
    async with Cluster(nodes=1, clock="virtual", **options) as cluster:
        await cluster.apply(objects)
        await cluster.advance(seconds=seconds)
        return await cluster.list("events")


def build_workload(kind, api_version="apps/v1", **pod_spec):
    labels = {"app": kind.lower()}
    spec = {"template": {"metadata": {"labels": labels}, "spec": build_pod("")["spec"] | pod_spec}}
    spec |= {} if kind == "Job" else {"selector": {"matchLabels": labels}}
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": kind.lower()}, "spec": spec}


def test_an_event_names_its_controller_or_the_node_of_its_kubelet():
    workloads = [build_workload(kind) for kind in ("Deployment", "DaemonSet", "StatefulSet")]
    events = run(list_events_after([*workloads, build_workload("Job", "batch/v1", restartPolicy="Never")], 10), seed=1)
    assert {(event.involvedObject.kind, event.source.component, event["source"].get("host")) for event in events} == {
        ("DaemonSet", "daemonset-controller", None),
        ("Deployment", "deployment-controller", None),
        ("Job", "job-controller", None),
        ("Node", "node-controller", None),
        ("Pod", "default-scheduler", None),
        ("Pod", "kubelet", "node-1"),
        ("ReplicaSet", "replicaset-controller", None),
        ("StatefulSet", "statefulset-controller", None),
    }
    assert all(event.reportingComponent == event.source.component for event in events)


def test_every_named_event_source_belongs_to_a_controller():
    assert EVENT_SOURCES.keys() <= {entry.name for entry in CONTROLLERS}


@pytest.mark.parametrize(
    ("container", "expected_events"),
    [
        (
            {"image": "gone:1"},
            [
                ("Pulling", 'Pulling image "gone:1"'),
                ("Failed", 'Failed to pull image "gone:1": manifest unknown'),
                ("Failed", "Error: ErrImagePull"),
                ("BackOff", 'Back-off pulling image "gone:1"'),
                ("Failed", "Error: ImagePullBackOff"),
            ],
        ),
        (
            {"image": "gone:1", "imagePullPolicy": "Never"},
            [("ErrImageNeverPull", 'Container image "gone:1" is not present'), ("Failed", "Error: ErrImageNeverPull")],
        ),
        (
            {"image": "UPPER:1"},
            [("InspectFailed", "Failed to apply default image tag"), ("Failed", "Error: InvalidImageName")],
        ),
    ],
)
def test_each_attempt_to_get_a_missing_image_has_the_events_of_kubernetes(container, expected_events):
    pod = build_pod("p") | {"spec": {"containers": [{"name": "a", **container}]}}
    rules = [Rule(Behaviour(pull_error="manifest unknown"), image="gone:*")]
    events = run(list_events_after([pod], 20, behaviours=rules), seed=1)
    events = [event for event in events if event.source.component == "kubelet"]
    for event, (reason, message) in zip(events, expected_events, strict=True):
        assert (event.reason, event.message[: len(message)], event["count"]) == (reason, message, 2)


def test_the_events_of_an_ephemeral_container_name_its_field():
    async def debug_pod():
        async with Cluster(nodes=1, clock="virtual") as cluster:
            await cluster.apply([build_pod("p")])
            await cluster.advance(seconds=5)
            change = {"spec": {"ephemeralContainers": [{"name": "debug", "image": "a:1"}]}}
            await cluster.client.patch(PODS, "p", "default", change, subresource="ephemeralcontainers")
            await cluster.advance(seconds=5)
            return await cluster.list("events")

    paths = [event.involvedObject.fieldPath for event in run(debug_pod(), seed=1) if event.reason == "Started"]
    assert paths == ["spec.containers{a}", "spec.ephemeralContainers{debug}"]
