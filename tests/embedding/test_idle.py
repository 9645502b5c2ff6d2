"""A healthy simulated cluster pauses its heartbeats, and no client or fault can tell."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from orchestrator import Cluster, Controller
from orchestrator.apimachinery.conditions import find_condition
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import LEASES
from orchestrator.keepalive import get_keep_alives
from orchestrator.kubelet.node.objects import HEARTBEAT_SECONDS, LEASE_NAMESPACE
from orchestrator.testing import run


def build_pod(name, **spec):
    spec["containers"] = [{"name": "a", "image": "a:1"}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def is_paused(cluster):
    return get_keep_alives(cluster.system).is_paused


def count_messages(cluster):
    return sum(totals.handled for totals in cluster.system.totals().values())


@asynccontextmanager
async def open_idle_cluster():
    async with Cluster(nodes=3, clock="virtual") as cluster:
        await cluster.apply(build_pod("a", nodeName="node-1"))
        await cluster.advance(hours=1)
        assert is_paused(cluster)
        yield cluster


async def read_readiness(cluster, node):
    return find_condition(await cluster.get(f"node/{node}"), "Ready")["status"]


@pytest.fixture(params=["deterministic loop", "virtual clock"])
def run_program(request):
    return (lambda main: run(main, seed=1)) if request.param == "deterministic loop" else asyncio.run


def test_an_idle_day_takes_few_messages_and_ends_with_current_leases(run_program):
    async def main():
        async with open_idle_cluster() as cluster:
            before = count_messages(cluster)
            await cluster.advance(hours=24)
            assert count_messages(cluster) - before < 500
            leases, now = await cluster.list("leases", namespace=LEASE_NAMESPACE), cluster.system.clock.time()
            assert [now - parse_time(lease.spec.renewTime) < HEARTBEAT_SECONDS for lease in leases] == [True] * 3
            ready = find_condition(await cluster.get("node/node-1"), "Ready")
            assert now - parse_time(ready["lastHeartbeatTime"]) < HEARTBEAT_SECONDS
            await cluster.advance(minutes=10)
            assert await read_readiness(cluster, "node-1") == "True"
            assert not [event for event in await cluster.list("events") if event.reason == "NodeNotReady"]

    run_program(main())


@pytest.mark.parametrize("fault", ["power_off", "partition"])
def test_a_fault_during_a_pause_is_detected_after_the_grace_period(run_program, fault):
    async def main():
        async with open_idle_cluster() as cluster:
            await getattr(cluster.faults, fault)("node-1")
            await cluster.advance(seconds=39)
            assert await read_readiness(cluster, "node-1") == "True"
            await cluster.advance(seconds=22)
            assert await read_readiness(cluster, "node-1") == "Unknown"
            await cluster.advance(minutes=30)
            assert is_paused(cluster) is (fault == "power_off")
            assert [await read_readiness(cluster, f"node-{number}") for number in (1, 2)] == ["Unknown", "True"]
            assert (await cluster.get("pod/a")).metadata.deletionTimestamp

    run_program(main())


def test_a_watch_sees_every_renewal_and_the_pause_returns_when_the_watch_ends():
    async def main():
        async with open_idle_cluster() as cluster:
            changes = []

            async def follow_leases():
                async for change in cluster.watch("leases", namespace=LEASE_NAMESPACE):
                    changes.append(change)

            watcher = asyncio.create_task(follow_leases())
            await cluster.advance(minutes=10)
            assert len(changes) >= 3 * 60
            watcher.cancel()
            await cluster.advance(minutes=3)
            assert is_paused(cluster)

    run(main(), seed=1)


def test_a_controller_of_leases_sees_every_renewal():
    renewals = []

    class LeaseReader(Controller, kind=LEASES):
        def plan(self, lease, observed, now):
            renewals.append(lease.name)

    async def main():
        async with open_idle_cluster() as cluster:
            await cluster.run(LeaseReader)
            await cluster.advance(minutes=10)

    run(main(), seed=1)
    assert renewals.count("node-1") >= 60


def test_a_policy_that_refuses_heartbeats_makes_the_nodes_unready():
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["leases", "nodes/status"]}
    specs = {
        "ValidatingAdmissionPolicy": {
            "matchConstraints": {"resourceRules": [rule]},
            "validations": [{"expression": "!request.userInfo.username.startsWith('system:node:')"}],
        },
        "ValidatingAdmissionPolicyBinding": {"policyName": "refuse", "validationActions": ["Deny"]},
    }

    async def main():
        async with open_idle_cluster() as cluster:
            common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": "refuse"}}
            await cluster.apply([{**common, "kind": kind, "spec": spec} for kind, spec in specs.items()])
            await cluster.advance(minutes=3)
            assert not is_paused(cluster)
            assert await read_readiness(cluster, "node-1") == "Unknown"

    run(main(), seed=1)


def test_a_pod_on_a_missing_node_is_collected_during_a_pause():
    async def main():
        async with open_idle_cluster() as cluster:
            await cluster.apply(build_pod("lost", nodeName="missing"))
            await cluster.advance(seconds=61)
            return [pod.metadata.name for pod in await cluster.list("pods")]

    assert run(main(), seed=1) == ["a"]
