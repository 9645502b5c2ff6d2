"""Nodes: missing heartbeats, taints, eviction, garbage collection of pods."""

from __future__ import annotations

import asyncio
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import LEASES, NODES, PODS
from orchestrator.controllers.nodes.lifecycle import NodeLifecycle
from orchestrator.controllers.nodes.pod_gc import PodCollector, select_surplus_pods
from orchestrator.controllers.nodes.taint_eviction import TaintEviction
from orchestrator.controllers.nodes.taints import compute_toleration_seconds
from tests.controllers.harness import ControllerHarness, bare_pod, ready_status
from tests.controllers.views import view

NOT_READY = "node.kubernetes.io/not-ready"
UNREACHABLE = "node.kubernetes.io/unreachable"


def node(name: str) -> Object:
    status = {"conditions": [{"type": "Ready", "status": "True"}]}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {}, "status": status}


async def renew(s: ControllerHarness, name: str) -> None:
    spec = {"renewTime": rfc3339(s.system.clock.time()), "holderIdentity": name}
    try:
        await s.client.patch(LEASES, name, "kube-node-lease", {"spec": spec})
    except StatusError:
        metadata = {"name": name, "namespace": "kube-node-lease"}
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
        await s.client.create(LEASES, lease)


async def live(s: ControllerHarness, seconds: int, *names: str) -> None:
    """Let time pass while these nodes renew their leases."""
    for _ in range(seconds // 10):
        for name in names:
            await renew(s, name)
        await s.settle(10.0)


def keys(obj: Object) -> set[tuple[str, str]]:
    return {(taint["key"], taint["effect"]) for taint in obj["spec"].get("taints") or []}


async def bound(s: ControllerHarness, name: str, node: str, **spec: object) -> None:
    made = await s.client.create(PODS, bare_pod(name, {"app": "web"}, nodeName=node, **spec))
    await s.client.update_status(PODS, {**made, "status": ready_status(s.system.clock.time())})


async def test_a_node_without_heartbeats_is_tainted_and_its_pods_unready() -> None:
    async with ControllerHarness.start() as s:
        for name in ("one", "two"):
            await s.client.create(NODES, node(name))
        await bound(s, "web-1", "two")
        await s.start_controller(NodeLifecycle)
        await live(s, 30, "one", "two")
        await live(s, 30, "one")
        assert keys(await s.client.get(NODES, "two")) == set()
        await live(s, 30, "one")
        lost = await s.client.get(NODES, "two")
        assert keys(lost) == {(UNREACHABLE, "NoSchedule"), (UNREACHABLE, "NoExecute")}
        ready = next(held for held in lost["status"]["conditions"] if held["type"] == "Ready")
        assert (ready["status"], ready["reason"]) == ("Unknown", "NodeStatusUnknown")
        assert keys(await s.client.get(NODES, "one")) == set()
        pod = await s.client.get(PODS, "web-1", "default")
        assert pod["status"]["conditions"][0]["status"] == "False"


async def test_pods_stay_ready_on_a_node_that_reports_its_container_runtime_down() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(NODES, node("one"))
        await bound(s, "web-1", "one")
        await s.start_controller(NodeLifecycle)
        await live(s, 10, "one")
        down = {"type": "Ready", "status": "False", "reason": "KubeletNotReady"}
        await s.client.patch(NODES, "one", "", {"status": {"conditions": [down]}}, subresource="status")
        await live(s, 30, "one")
        assert keys(await s.client.get(NODES, "one")) == {(NOT_READY, "NoSchedule"), (NOT_READY, "NoExecute")}
        pod = await s.client.get(PODS, "web-1", "default")
        assert pod["status"]["conditions"][0]["status"] == "True"


async def test_a_stalled_controller_does_not_count_nodes_as_lost() -> None:
    async with ControllerHarness.start() as s:
        for name in ("one", "two"):
            await s.client.create(NODES, node(name))
        await s.start_controller(NodeLifecycle)
        await live(s, 30, "one", "two")
        loop: Any = asyncio.get_running_loop()
        loop._now += 45.0  # as on a machine that was suspended: all timers fire late
        await s.settle(6.0)
        assert keys(await s.client.get(NODES, "two")) == set()
        await live(s, 60, "one")
        assert keys(await s.client.get(NODES, "two")) != set()


async def test_no_pod_is_evicted_when_no_node_is_ready() -> None:
    async with ControllerHarness.start() as s:
        for name in ("one", "two"):
            await s.client.create(NODES, node(name))
        await s.start_controller(NodeLifecycle)
        await s.settle(120.0)
        for name in ("one", "two"):
            assert keys(await s.client.get(NODES, name)) == {(UNREACHABLE, "NoSchedule")}


async def test_a_recovered_node_loses_its_taints() -> None:
    async with ControllerHarness.start() as s:
        for name in ("one", "two"):
            await s.client.create(NODES, node(name))
        await s.start_controller(NodeLifecycle)
        await live(s, 100, "one")
        back = await s.client.get(NODES, "two")
        back["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        await s.client.update_status(NODES, back)
        await live(s, 20, "one", "two")
        assert keys(await s.client.get(NODES, "two")) == set()


async def test_a_cordoned_node_is_tainted_unschedulable() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(NODES, {**node("one"), "spec": {"unschedulable": True}})
        await s.start_controller(NodeLifecycle)
        await s.settle()
        assert keys(await s.client.get(NODES, "one")) == {("node.kubernetes.io/unschedulable", "NoSchedule")}


async def test_pods_are_evicted_when_their_toleration_runs_out() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(NODES, node("one"))
        await bound(s, "now", "one")
        await bound(s, "later", "one", tolerations=[{"key": NOT_READY, "operator": "Exists", "tolerationSeconds": 60}])
        await bound(s, "never", "one", tolerations=[{"operator": "Exists"}])
        await s.start_controller(TaintEviction)
        await s.settle()
        added = rfc3339(s.system.clock.time())
        taint = {"key": NOT_READY, "effect": "NoExecute", "timeAdded": added}
        await s.client.patch(NODES, "one", "", {"spec": {"taints": [taint]}})
        await s.settle(5.0)
        assert sorted(pod["metadata"]["name"] for pod in await s.objects(PODS)) == ["later", "never"]
        await s.settle(60.0)
        assert [pod["metadata"]["name"] for pod in await s.objects(PODS)] == ["never"]


async def test_removing_a_taint_cancels_the_eviction() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(NODES, node("one"))
        await bound(s, "later", "one", tolerations=[{"key": NOT_READY, "operator": "Exists", "tolerationSeconds": 60}])
        await s.start_controller(TaintEviction)
        taint = {"key": NOT_READY, "effect": "NoExecute", "timeAdded": rfc3339(s.system.clock.time())}
        await s.client.patch(NODES, "one", "", {"spec": {"taints": [taint]}})
        await s.settle(30.0)
        await s.client.patch(NODES, "one", "", {"spec": {"taints": None}})
        await s.settle(60.0)
        assert len(await s.objects(PODS)) == 1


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
    async with ControllerHarness.start() as s:
        await s.client.create(NODES, node("one"))
        await bound(s, "stays", "one")
        await bound(s, "orphan", "gone")
        await s.start_controller(PodCollector)
        await s.settle(30.0)
        assert len(await s.objects(PODS)) == 2
        await s.settle(60.0)
        assert [pod["metadata"]["name"] for pod in await s.objects(PODS)] == ["stays"]


def test_only_the_oldest_finished_pods_are_surplus() -> None:
    pods = [view({"metadata": {"name": f"p{n}", "creationTimestamp": rfc3339(100 + n)}, "spec": {}}) for n in (3, 1, 2)]
    assert [held.name for held in select_surplus_pods(pods, limit=1)] == ["p1", "p2"]
