"""Refusals follow the restart policy, and spare what ran before. ``tests/differential/refusals`` has each refusal."""

import pytest

from orchestrator import Cluster
from orchestrator.kubelet.pods import executor
from tests.differential.refusals.cases import OBJECTS
from tests.differential.refusals.play import build_pod


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply([obj for obj in OBJECTS if obj["kind"] == "ConfigMap"])
        yield cluster


def build_server(case):
    pod = build_pod(case, "node-1")
    return pod | {"spec": pod["spec"] | {"restartPolicy": "Always"}}


async def test_a_refused_start_is_repeated_with_back_off_also_by_a_new_kubelet(cluster):
    await cluster.apply(build_server("memory-128m"))
    await cluster.advance(20)
    await cluster.faults.power_off("node-1")
    await cluster.faults.revive("node-1")
    await cluster.advance(20)
    (status,) = (await cluster.get("pod/memory-128m")).status.containerStatuses
    assert (status.state.waiting.reason, status.lastState.terminated.reason) == ("CrashLoopBackOff", "StartError")
    assert status.lastState.terminated.message.endswith("128m is 1 B")
    assert 2 <= status.restartCount <= 5
    await cluster.delete("pod/memory-128m")
    await cluster.advance(5)
    assert not await cluster.list("pods")


async def test_pods_that_an_earlier_release_started_keep_running_and_are_restarted(cluster, monkeypatch):
    async def accept(*arguments):
        return None

    cases = ["pod-group-without-user", "downward-container-missing", "env-config-map-key-binary", "mount-in-proc"]
    with monkeypatch.context() as earlier_release:
        for check in "check_volumes", "check_container", "find_start_error":
            earlier_release.setattr(executor, check, accept)
        earlier_release.setattr(executor, "check_sandbox", lambda *arguments: None)
        await cluster.apply([build_server(case) for case in cases])
        await cluster.advance(5)
    await cluster.faults.kill("nodes/node-1")
    await cluster.advance(30)
    assert await list_container_states(cluster) == [(True, 0)] * len(cases)
    await cluster.faults.power_off("node-1")
    await cluster.faults.revive("node-1")
    await cluster.advance(30)
    assert await list_container_states(cluster) == [(True, 1)] * len(cases)


async def list_container_states(cluster):
    statuses = [pod.status.containerStatuses[0] for pod in await cluster.list("pods")]
    return [(status.ready, status.restartCount) for status in statuses]
