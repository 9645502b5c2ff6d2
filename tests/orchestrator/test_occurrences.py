"""A daemon logs evictions, failing containers and renewals. An embedded cluster does not."""

import time

import pytest
from structlog.testing import capture_logs

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import renew_keys
from orchestrator.embedding.verbs import get_runtime
from podium.faults import PowerOn
from tests.support.occurrences import occurrences as occurrences
from tests.support.occurrences import select_fields

pytestmark = pytest.mark.slow


def make_pod(**container):
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "task", **container}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "task"}, "spec": spec}


async def end_pod(effect):
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(Behaviour(stop_exit_code=143))]) as cluster:
        await cluster.faults.fail_pod(effect, after=5)
        await cluster.apply(make_pod())
        await cluster.advance(60)


@pytest.mark.parametrize(
    ("effect", "expected"),
    [
        ("evict", [("pod was evicted", "default/task", "Evicted", None)]),
        ("drain", [("pod was evicted", "default/task", "EvictionAPI", None)]),
        ("oom-kill", [("container failed", "default/task", None, 137)]),
        ("delete", []),
    ],
)
async def test_the_end_of_a_pod_has_one_line_unless_it_was_asked_for(occurrences, effect, expected):
    await end_pod(effect)
    assert select_fields(occurrences, ("pod", "container"), "pod", "by", "exit_code") == expected


async def test_the_pods_of_a_lost_node_are_logged_when_they_are_evicted_and_not_when_they_are_spared(occurrences):
    async with Cluster(nodes=2, clock="virtual") as cluster:
        pod = make_pod()
        await cluster.apply(pod | {"spec": pod["spec"] | {"nodeName": "node-2"}})
        for seconds, expected in ((120, []), (600, [("pod was evicted", "default/task", "TaintManagerEviction")])):
            await cluster.faults.power_off("node-2")
            await cluster.advance(seconds)
            await cluster.faults.do(PowerOn("node-2"))
            await cluster.advance(60)
            assert select_fields(occurrences, "pod", "pod", "by") == expected


async def test_a_container_that_cannot_start_is_logged_with_the_reason_only(occurrences):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.faults.fail_pull("task")
        await cluster.apply(make_pod())
        await cluster.advance(5)
    assert select_fields(occurrences, "container", "reason") == [("container cannot start", "ErrImagePull")]


async def test_a_container_that_is_stopped_because_its_sandbox_has_ended_is_logged(occurrences):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(make_pod())
        await cluster.advance(5)
        runtime = get_runtime(cluster).components.nodes.simulation.runtimes["node-1"]
        await runtime.stop_sandbox((await cluster.get("pod/task")).metadata.uid)
        runtime.notify_all_pods()
        await cluster.advance(30)
    assert select_fields(occurrences, "container", "reason") == [("container failed", "SandboxLost")]


async def test_the_termination_message_of_a_failed_container_is_not_logged(occurrences):
    failure = Behaviour(run_seconds=1, exit_code=3, termination_message="password=hunter2")
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(failure)]) as cluster:
        await cluster.apply(make_pod())
        await cluster.advance(5)
        assert "hunter2" in (await cluster.get("pod/task")).status.containerStatuses[0].state.terminated.message
    assert select_fields(occurrences, "container", "exit_code", "reason") == [("container failed", 3, "Error")]
    assert "hunter2" not in str(occurrences)


@pytest.mark.parametrize("effect", ["evict", "drain", "oom-kill"])
async def test_an_embedded_cluster_logs_no_occurrence(effect):
    with capture_logs() as entries:
        await end_pod(effect)
    assert entries == []


def test_a_renewal_at_the_start_is_logged_but_not_the_first_certificates(occurrences, tmp_path):
    config, now = ClusterConfig(data_dir=tmp_path, listen=("127.0.0.1", 7001)), time.time()
    inventory = renew_keys(config, now).inventory
    assert occurrences == []
    renew_keys(config, inventory.renew_at + 1)
    assert [entry["event"] for entry in occurrences] == ["certificates are renewed"]
