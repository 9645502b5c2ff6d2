"""Nodes: missing heartbeats, taints, eviction, garbage collection of pods."""

import asyncio
import math
from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import EVENTS, LEASES, NODES, PODS
from orchestrator.controllers.nodes.lifecycle import NodeLifecycleController
from orchestrator.controllers.nodes.pod_gc import PodGarbageCollector, find_deletion_reason, select_surplus_pods
from orchestrator.controllers.nodes.stale_disruption import StaleDisruptionController
from orchestrator.controllers.nodes.taint_eviction import TaintEvictionController
from orchestrator.controllers.nodes.taints import compute_toleration_seconds
from orchestrator.controllers.nodes.zones import compute_taint_intervals
from tests.controllers.harness import ControllerHarness, bare_pod, delay_informer, ready_status
from tests.controllers.views import view

NOT_READY = "node.kubernetes.io/not-ready"
UNREACHABLE = "node.kubernetes.io/unreachable"
REPAIR_TAINT = {"key": "repair", "effect": "NoExecute"}
REPAIR_TOLERATION = REPAIR_TAINT | {"operator": "Exists", "tolerationSeconds": 60}


def node(name: str) -> Object:
    status = {"conditions": [{"type": "Ready", "status": "True"}]}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {}, "status": status}


async def renew_lease(harness: ControllerHarness, name: str) -> None:
    spec = {"renewTime": rfc3339(harness.system.clock.time()), "holderIdentity": name}
    try:
        await harness.client.patch(LEASES, name, "kube-node-lease", {"spec": spec})
    except StatusError:
        metadata = {"name": name, "namespace": "kube-node-lease"}
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
        await harness.client.create(LEASES, lease)


async def advance_with_heartbeats(harness: ControllerHarness, seconds: int, *names: str) -> None:
    """Let time pass while these nodes renew their leases."""
    for _ in range(seconds // 10):
        for name in names:
            await renew_lease(harness, name)
        await harness.settle(10.0)


def get_taints(obj: Object) -> set[tuple[str, str]]:
    return {(taint["key"], taint["effect"]) for taint in obj["spec"].get("taints") or []}


async def create_ready_pod(harness: ControllerHarness, name: str, node: str, **spec: object) -> None:
    pod = await harness.client.create(PODS, bare_pod(name, {"app": "web"}, nodeName=node, **spec))
    await harness.client.update_status(PODS, {**pod, "status": ready_status(harness.system.clock.time())})


async def test_a_node_without_heartbeats_is_tainted_and_its_pods_unready() -> None:
    async with ControllerHarness.start() as harness:
        for name in ("one", "two"):
            await harness.client.create(NODES, node(name))
        await create_ready_pod(harness, "web-1", "two")
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 30, "one", "two")
        await advance_with_heartbeats(harness, 30, "one")
        assert get_taints(await harness.client.get(NODES, "two")) == set()
        await advance_with_heartbeats(harness, 30, "one")
        lost = await harness.client.get(NODES, "two")
        assert get_taints(lost) == {(UNREACHABLE, "NoSchedule"), (UNREACHABLE, "NoExecute")}
        ready = next(condition for condition in lost["status"]["conditions"] if condition["type"] == "Ready")
        assert (ready["status"], ready["reason"]) == ("Unknown", "NodeStatusUnknown")
        assert get_taints(await harness.client.get(NODES, "one")) == set()
        pod = await harness.client.get(PODS, "web-1", "default")
        assert pod["status"]["conditions"][0]["status"] == "False"


async def test_pods_stay_ready_on_a_node_that_reports_its_container_runtime_down() -> None:
    async with ControllerHarness.start() as harness:
        for name in ("one", "two"):
            await harness.client.create(NODES, node(name))
        await create_ready_pod(harness, "web-1", "one")
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 10, "one", "two")
        down = {"type": "Ready", "status": "False", "reason": "KubeletNotReady"}
        await harness.client.patch(NODES, "one", "", {"status": {"conditions": [down]}}, subresource="status")
        await advance_with_heartbeats(harness, 30, "one", "two")
        assert get_taints(await harness.client.get(NODES, "one")) == {
            (NOT_READY, "NoSchedule"),
            (NOT_READY, "NoExecute"),
        }
        pod = await harness.client.get(PODS, "web-1", "default")
        assert pod["status"]["conditions"][0]["status"] == "True"


async def test_a_stalled_controller_does_not_count_nodes_as_lost() -> None:
    async with ControllerHarness.start() as harness:
        for name in ("one", "two"):
            await harness.client.create(NODES, node(name))
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 30, "one", "two")
        loop: Any = asyncio.get_running_loop()
        loop._now += 45.0  # as on a machine that was suspended: all timers fire late
        await harness.settle(6.0)
        assert get_taints(await harness.client.get(NODES, "two")) == set()
        await advance_with_heartbeats(harness, 60, "one")
        assert get_taints(await harness.client.get(NODES, "two")) != set()


async def test_no_pod_is_evicted_when_no_node_is_ready() -> None:
    async with ControllerHarness.start() as harness:
        for name in ("one", "two"):
            await harness.client.create(NODES, node(name))
        await harness.start_controller(NodeLifecycleController)
        await harness.settle(120.0)
        for name in ("one", "two"):
            assert get_taints(await harness.client.get(NODES, name)) == {(UNREACHABLE, "NoSchedule")}


async def test_a_recovered_node_loses_its_taints() -> None:
    async with ControllerHarness.start() as harness:
        for name in ("one", "two"):
            await harness.client.create(NODES, node(name))
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 100, "one")
        recovered = await harness.client.get(NODES, "two")
        recovered["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        await harness.client.update_status(NODES, recovered)
        await advance_with_heartbeats(harness, 20, "one", "two")
        assert get_taints(await harness.client.get(NODES, "two")) == set()


async def test_a_cordoned_node_is_tainted_unschedulable() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, {**node("one"), "spec": {"unschedulable": True}})
        await harness.start_controller(NodeLifecycleController)
        await harness.settle()
        assert get_taints(await harness.client.get(NODES, "one")) == {
            ("node.kubernetes.io/unschedulable", "NoSchedule")
        }


async def test_pods_are_evicted_when_their_toleration_runs_out() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, node("one"))
        await create_ready_pod(harness, "now", "one")
        await create_ready_pod(harness, "later", "one", tolerations=[REPAIR_TOLERATION | {"key": NOT_READY}])
        await create_ready_pod(harness, "never", "one", tolerations=[{"operator": "Exists"}])
        await harness.start_controller(TaintEvictionController)
        await harness.settle()
        added = rfc3339(harness.system.clock.time())
        taint = {"key": NOT_READY, "effect": "NoExecute", "timeAdded": added}
        await harness.client.patch(NODES, "one", "", {"spec": {"taints": [taint]}})
        await harness.settle(5.0)
        assert sorted(pod["metadata"]["name"] for pod in await harness.objects(PODS)) == ["later", "never"]
        await harness.settle(60.0)
        assert [pod["metadata"]["name"] for pod in await harness.objects(PODS)] == ["never"]


async def test_removing_a_taint_cancels_the_eviction() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, node("one"))
        await create_ready_pod(harness, "later", "one", tolerations=[REPAIR_TOLERATION | {"key": NOT_READY}])
        await harness.start_controller(TaintEvictionController)
        taint = {"key": NOT_READY, "effect": "NoExecute", "timeAdded": rfc3339(harness.system.clock.time())}
        await harness.client.patch(NODES, "one", "", {"spec": {"taints": [taint]}})
        await harness.settle(30.0)
        await harness.client.patch(NODES, "one", "", {"spec": {"taints": None}})
        await harness.settle(60.0)
        assert len(await harness.objects(PODS)) == 1


def test_the_shortest_of_several_tolerations_applies() -> None:
    tolerations = [
        {"key": NOT_READY, "operator": "Exists", "tolerationSeconds": 300},
        {"key": UNREACHABLE, "operator": "Exists", "tolerationSeconds": 30},
    ]
    assert compute_toleration_seconds(tolerations, [(NOT_READY, "", ""), (UNREACHABLE, "", "")]) == 30
    assert compute_toleration_seconds(tolerations, [(NOT_READY, "", "")]) == 300
    assert compute_toleration_seconds(tolerations, [("other", "", "")]) == 0
    assert compute_toleration_seconds([{"operator": "Exists"}], [("other", "", "")]) is None


async def test_pods_of_a_removed_node_are_deleted_after_the_quarantine() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, node("one"))
        await create_ready_pod(harness, "stays", "one")
        await create_ready_pod(harness, "orphan", "gone", terminationGracePeriodSeconds=30)
        await harness.start_controller(PodGarbageCollector)
        await harness.settle(30.0)
        assert len(await harness.objects(PODS)) == 2
        await harness.settle(60.0)
        assert [pod["metadata"]["name"] for pod in await harness.objects(PODS)] == ["stays"]


def test_only_the_oldest_finished_pods_are_surplus() -> None:
    pods = [view({"metadata": {"name": f"p{n}", "creationTimestamp": rfc3339(100 + n)}, "spec": {}}) for n in (3, 1, 2)]
    assert [pod.name for pod in select_surplus_pods(pods, limit=1)] == ["p1", "p2"]


@pytest.mark.parametrize("taint", [REPAIR_TAINT, REPAIR_TAINT | {"timeAdded": "2020-01-01T00:00:00Z"}])
async def test_a_toleration_counts_from_the_arrival_of_the_pod_on_the_tainted_node(taint: Object) -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, node("one") | {"spec": {"taints": [taint]}})
        await harness.start_controller(TaintEvictionController)
        await harness.settle(100.0)
        await create_ready_pod(harness, "web", "one", tolerations=[REPAIR_TOLERATION])
        await harness.settle(55.0)
        assert len(await harness.objects(PODS)) == 1
        await harness.settle(10.0)
        assert await harness.objects(PODS) == []


async def test_a_pod_is_evicted_when_its_unlimited_toleration_becomes_limited() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, node("one") | {"spec": {"taints": [REPAIR_TAINT]}})
        await create_ready_pod(harness, "web", "one", tolerations=[REPAIR_TAINT | {"operator": "Exists"}])
        await harness.start_controller(TaintEvictionController)
        await harness.settle(100.0)
        await harness.client.patch(PODS, "web", "default", {"spec": {"tolerations": [REPAIR_TOLERATION]}})
        await harness.settle(65.0)
        assert await harness.objects(PODS) == []


def test_only_the_first_matching_toleration_counts() -> None:
    assert compute_toleration_seconds([{"operator": "Exists"}, REPAIR_TOLERATION], [("repair", "", "")]) is None


async def count_evicting_nodes(harness: ControllerHarness) -> int:
    return sum((UNREACHABLE, "NoExecute") in get_taints(obj) for obj in await harness.objects(NODES))


async def test_lost_nodes_are_tainted_one_at_a_time_and_not_while_all_are_lost() -> None:
    async with ControllerHarness.start() as harness:
        for name in "abc":
            await harness.client.create(NODES, node(name))
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 50, "a")
        await harness.settle(7.0)
        assert await count_evicting_nodes(harness) == 1
        await advance_with_heartbeats(harness, 20, "a")
        assert await count_evicting_nodes(harness) == 2
        await harness.settle(60.0)
        assert await count_evicting_nodes(harness) == 0
        await harness.client.patch(NODES, "a", "", {"status": node("a")["status"]}, subresource="status")
        await advance_with_heartbeats(harness, 30, "a")
        assert await count_evicting_nodes(harness) == 2


@pytest.mark.parametrize(
    ("node_count", "unready_count", "interval"), [(3, 2, 10), (6, 3, 10), (5, 3, math.inf), (60, 40, 100), (5, 5, 10)]
)
def test_an_unhealthy_zone_slows_or_stops_evictions(node_count: int, unready_count: int, interval: float) -> None:
    labels = {"topology.kubernetes.io/zone": "east"}
    nodes = [view({"metadata": {"name": f"n{number}", "labels": labels}}) for number in range(node_count)]
    intervals = compute_taint_intervals([*nodes, view(node("west"))], {f"n{number}" for number in range(unready_count)})
    assert intervals == {("", "east"): interval, ("", ""): 10}


async def test_a_new_node_without_a_status_is_not_tainted_for_a_minute_and_keeps_the_taints_of_users() -> None:
    async with ControllerHarness.start() as harness:
        taint = {"key": "node.kubernetes.io/disk-pressure", "effect": "NoExecute"}
        await harness.client.create(NODES, node("one") | {"spec": {"taints": [taint]}, "status": {}})
        await harness.start_controller(NodeLifecycleController)
        await harness.settle(55.0)
        assert get_taints(await harness.client.get(NODES, "one")) == {(taint["key"], "NoExecute")}
        await harness.settle(15.0)
        assert (UNREACHABLE, "NoSchedule") in get_taints(await harness.client.get(NODES, "one"))


@pytest.mark.parametrize(("reason", "status"), [("EvictionByEvictionAPI", "False"), ("TerminationByKubelet", "True")])
async def test_a_disruption_that_does_not_happen_is_withdrawn_after_two_minutes(reason: str, status: str) -> None:
    async with ControllerHarness.start() as harness:
        await create_ready_pod(harness, "web", "one")
        await harness.start_controller(StaleDisruptionController)
        timestamp = rfc3339(harness.system.clock.time())
        condition = {"type": "DisruptionTarget", "status": "True", "reason": reason, "lastTransitionTime": timestamp}
        await harness.client.patch(
            PODS, "web", "default", {"status": {"conditions": [condition]}}, subresource="status"
        )
        for seconds, expected in ((110.0, "True"), (15.0, status)):
            await harness.settle(seconds)
            assert (await harness.client.get(PODS, "web", "default"))["status"]["conditions"][0]["status"] == expected


async def test_events_report_the_arrival_the_failure_and_the_removal_of_a_node() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NodeLifecycleController)
        await harness.client.create(NODES, node("a"))
        pod = await harness.client.create(PODS, bare_pod("p", {}, nodeName="a"))
        await harness.client.update_status(PODS, {**pod, "status": ready_status(0.0)})
        await harness.settle(70.0)
        await harness.client.delete(NODES, "a")
        await harness.settle(10.0)
        events = [(event["involvedObject"]["name"], event["reason"]) for event in await harness.objects(EVENTS)]
        expected = [("a", "NodeNotReady"), ("a", "RegisteredNode"), ("a", "RemovingNode"), ("p", "NodeNotReady")]
        assert sorted(events) == expected


async def test_a_node_gets_the_deprecated_labels_of_its_platform() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NodeLifecycleController)
        labels = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64", "beta.kubernetes.io/arch": "amd64"}
        await harness.client.create(NODES, node("a") | {"metadata": {"name": "a", "labels": labels}})
        await harness.settle()
        stored = (await harness.client.get(NODES, "a"))["metadata"]["labels"]
        assert stored == labels | {"beta.kubernetes.io/os": "linux", "beta.kubernetes.io/arch": "arm64"}


async def test_a_stale_cache_of_leases_does_not_make_a_node_unknown() -> None:
    async with ControllerHarness.start() as harness:
        harness.informers = harness.create_informers(lambda informer: delay_informer(informer, 500.0))
        created = await harness.client.create(NODES, node("a"))
        await harness.start_controller(NodeLifecycleController)
        await advance_with_heartbeats(harness, 120, "a")
        assert (await harness.client.get(NODES, "a"))["status"] == created["status"]


@pytest.mark.parametrize(("ready", "is_deleted"), [("True", False), ("Unknown", True)])
def test_the_taint_out_of_service_counts_only_on_an_unready_node(ready: str, is_deleted: bool) -> None:
    tainted = node("a") | {"spec": {"taints": [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}]}}
    tainted["status"]["conditions"][0]["status"] = ready
    pod = bare_pod("p", {}, nodeName="a") | {"status": ready_status(0.0) if is_deleted else {}}
    pod["metadata"]["deletionTimestamp"] = rfc3339(0.0)
    assert (find_deletion_reason(view(pod), view(tainted), node_lost=False) is not None) is is_deleted


async def test_a_deleted_pod_without_a_node_fails_while_a_finalizer_keeps_it() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(PodGarbageCollector)
        pod = bare_pod("p", {})
        pod["metadata"]["finalizers"] = ["batch.kubernetes.io/job-tracking"]
        await harness.client.create(PODS, pod)
        await harness.client.delete(PODS, "p", "default")
        await harness.settle()
        assert (await harness.client.get(PODS, "p", "default"))["status"]["phase"] == "Failed"


def test_evicted_pods_are_surplus_before_older_pods() -> None:
    pods = [
        bare_pod(name, {}) | {"status": {"phase": "Failed", "reason": name.title()}} for name in ("error", "evicted")
    ]
    for number, pod in enumerate(pods):
        pod["metadata"]["creationTimestamp"] = rfc3339(number)
    assert [pod.name for pod in select_surplus_pods([view(pod) for pod in pods], 1)] == ["evicted"]
