"""Failures of pods: a lost node, a missing image, failing probes, crashes."""

from collections.abc import Sequence
from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import NODES
from orchestrator.embedding import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from tests.cluster.objects import check_rollout, deployment, is_ready, is_rolled_out, list_ready_addresses, service

pytestmark = pytest.mark.slow

GRACE_SECONDS = 50.0
"""A node without heartbeats for this long counts as not ready (node-monitor-grace-period)."""
NOTICED_SECONDS = 60.0
TOLERATION_SECONDS = 300.0
READY_PROBE = {"httpGet": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}


def get_ready_status(node: Object | None) -> str:
    assert node is not None
    return str(next(condition["status"] for condition in node["status"]["conditions"] if condition["type"] == "Ready"))


def list_pod_names_on(node: str, pods: Sequence[Object]) -> list[str]:
    return sorted(pod["metadata"]["name"] for pod in pods if pod["spec"].get("nodeName") == node)


async def test_a_lost_node_is_noticed_and_its_pods_are_replaced_after_their_toleration() -> None:
    async with Cluster(nodes=3, seed=1) as cluster:
        clock = cluster.system.clock
        await cluster.apply(deployment(replicas=9))
        await cluster.apply(service())
        await cluster.wait("deployment/web", is_rolled_out)
        await clock.sleep(30.0)
        lost = list_pod_names_on("node-2", await cluster.list("pods"))
        assert lost
        await cluster.power_off("node-2")
        began = clock.monotonic()
        await cluster.wait("node/node-2", lambda node: get_ready_status(node) == "Unknown", timeout=60.0)
        noticed = clock.monotonic() - began
        assert GRACE_SECONDS - 10.0 <= noticed <= NOTICED_SECONDS  # the last heartbeat was up to 10 s before
        await clock.sleep(2.0)
        pods = await cluster.list("pods")
        assert not any(is_ready(pod) for pod in pods if pod["metadata"]["name"] in lost)
        assert len(await list_ready_addresses(cluster, "web")) == 9 - len(lost)
        await clock.sleep(TOLERATION_SECONDS - 10.0)
        assert list_pod_names_on("node-2", await cluster.list("pods")) == lost
        await clock.sleep(20.0)
        pods = await cluster.list("pods")
        alive = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        assert len(alive) == 9
        assert not list_pod_names_on("node-2", alive)
        assert all(is_ready(pod) for pod in alive)
        assert list_pod_names_on("node-2", pods) == lost, "nobody says that they ended: they are kept, terminating"
        await cluster.client.delete(NODES, "node-2")
        await clock.sleep(120.0)
        await check_rollout(cluster, "web", 9, "nginx:1")


async def test_a_bad_image_is_reported_in_the_status_and_in_events() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(deployment(replicas=1, image="web:non-existent"))
        reasons: list[str] = []
        for _ in range(400):
            for pod in await cluster.list("pods"):
                for container in pod["status"].get("containerStatuses") or ():
                    reason = container["state"].get("waiting", {}).get("reason", "")
                    if reasons[-1:] != [reason]:
                        reasons.append(reason)
            await cluster.pause(0.1)
        assert [reason for reason in reasons if reason != "ContainerCreating"][:2] == [
            "ErrImagePull",
            "ImagePullBackOff",
        ]
        events = [event["reason"] for event in await cluster.list("events")]
        assert {"Failed", "BackOff"} <= set(events)
        stored = await cluster.find("deployment/web")
        assert stored is not None
        assert stored["status"].get("availableReplicas", 0) == 0


async def test_a_pod_that_stops_being_ready_leaves_the_slice_within_two_seconds() -> None:
    async with Cluster(nodes=2, seed=1) as cluster:
        clock = cluster.system.clock
        await cluster.apply(deployment(replicas=4, readinessProbe=READY_PROBE))
        await cluster.apply(service())
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.settle()
        assert len(await list_ready_addresses(cluster, "web")) == 4
        cluster.behave(Rule(Behaviour(ready=False)))
        await clock.sleep(3.0)  # one period of the probe, and two seconds
        assert await list_ready_addresses(cluster, "web") == []
        cluster.behave(Rule(Behaviour()))
        await clock.sleep(3.0)
        assert len(await list_ready_addresses(cluster, "web")) == 4


async def test_a_container_that_crashes_is_restarted_later_and_later() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        cluster.behave(Rule(Behaviour(run_seconds=1.0, exit_code=3)))
        await cluster.apply(deployment(replicas=1))
        began = cluster.system.clock.monotonic()
        restart_times: dict[int, float] = {}
        reasons: set[str] = set()
        for _ in range(2400):
            for status in await _list_container_statuses(cluster):
                restart_times.setdefault(status["restartCount"], cluster.system.clock.monotonic() - began)
                reasons.add(status["state"].get("waiting", {}).get("reason", ""))
                if status["restartCount"]:
                    assert status["lastState"]["terminated"]["exitCode"] == 3
            await cluster.pause(0.1)
        assert "CrashLoopBackOff" in reasons
        waits = [round(restart_times[number + 1] - restart_times[number]) for number in range(1, max(restart_times))]
        assert waits[:4] == [pytest.approx(wait, abs=2) for wait in (11, 21, 41, 81)]


async def _list_container_statuses(cluster: Cluster) -> list[dict[str, Any]]:
    return [status for pod in await cluster.list("pods") for status in pod["status"].get("containerStatuses") or ()]
