"""Faults that are declared beforehand, and hit a pod once it has run for a while."""

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.client.kinds import Kind
from orchestrator.cluster.errors import ConfigError
from orchestrator.embedding.verbs import get_runtime

pytestmark = pytest.mark.slow
NODE_METRICS = Kind("metrics.k8s.io", "v1beta1", "nodes", "NodeMetrics", namespaced=False)


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(Behaviour(stop_exit_code=143))]) as started:
        yield started


def make_pod(name="task", namespace="default", **spec):
    metadata = {"name": name, "namespace": namespace, "labels": {"app": name}, "finalizers": ["example.com/keep"]}
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": name}], **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


async def list_failed_pods(cluster):
    return [pod.metadata.name for pod in await cluster.list("pods") if pod.status.phase == "Failed"]


@pytest.mark.parametrize(
    ("effect", "is_deleted", "disruption", "termination", "event"),
    [
        ("evict", False, ["TerminationByKubelet"], (143, "Error"), "Evicted"),
        ("preempt", True, ["PreemptionByScheduler"], (143, "Error"), "Preempted"),
        ("drain", True, ["EvictionByEvictionAPI"], (143, "Error"), "Killing"),
        ("delete", True, [], (143, "Error"), "Killing"),
        ("oom-kill", False, [], (137, "OOMKilled"), "Started"),
    ],
)
async def test_a_pod_ends_on_time_with_the_status_of_kubernetes(
    cluster, effect, is_deleted, disruption, termination, event
):
    await cluster.faults.fail_pod(effect, after=5)
    await cluster.advance(60)
    await cluster.apply(make_pod())
    await cluster.advance(4.5)
    assert await list_failed_pods(cluster) == []
    await cluster.advance(1)
    assert await list_failed_pods(cluster) == ["task"]
    await cluster.advance(60)
    pod = await cluster.get("pod/task")
    terminated = pod.status.containerStatuses[0].state.terminated
    assert (terminated.exitCode, terminated.reason) == termination
    assert ("deletionTimestamp" in pod.metadata) is is_deleted
    assert pod.status.get("reason") == ("Evicted" if effect == "evict" else None)
    assert [entry.reason for entry in pod.status.conditions if entry.type == "DisruptionTarget"] == disruption
    assert event in [entry.reason for entry in await cluster.list("events")]
    assert cluster.faults.counts[effect] == 1


@pytest.mark.parametrize(
    ("options", "failed"),
    [
        ({}, "a"),
        ({"times": 2}, "ab"),
        ({"times": 0}, "abc"),
        ({"pod": "[bc]"}, "b"),
        ({"pod": "default/c"}, "c"),
        ({"selector": "app=c"}, "c"),
    ],
)
async def test_only_the_first_matching_pods_are_hit(cluster, options, failed):
    await cluster.faults.fail_pod("evict", after=5, **options)
    for pod in make_pod("system", "kube-system"), *map(make_pod, "abc"):
        await cluster.apply(pod)
        await cluster.advance(1)
    await cluster.advance(30)
    assert await list_failed_pods(cluster) == list(failed)


async def test_the_event_of_an_eviction_names_the_containers_above_their_requests(cluster):
    modest = {"name": "modest", "image": "a", "resources": {"requests": {"memory": "1Gi"}}}
    await cluster.faults.fail_pod("evict", after=5)
    await cluster.apply(make_pod(containers=[modest, {"name": "greedy", "image": "a"}]))
    await cluster.advance(10)
    [event] = [event for event in await cluster.list("events") if event.reason == "Evicted"]
    assert event.message.endswith("Container greedy was using 16Mi, request is 0, has larger consumption of memory. ")
    assert event.metadata.annotations == {
        "offending_containers": "greedy",
        "offending_containers_usage": "16Mi",
        "starved_resource": "memory",
    }


async def test_a_running_pod_is_hit_before_the_call_returns_and_no_actor_stays(cluster):
    await cluster.apply(make_pod())
    await cluster.settle()
    actors = set(cluster.system.cells)
    await cluster.faults.fail_pod("delete")
    assert cluster.faults.counts["delete"] == 1
    await cluster.advance(1)
    assert set(cluster.system.cells) == actors


async def test_a_pending_pod_can_be_hit(cluster):
    await cluster.faults.fail_pod("delete", phase="Pending", after=5)
    await cluster.apply([make_pod(), make_pod("stuck", nodeSelector={"absent": "yes"})])
    await cluster.advance(6)
    assert [pod.metadata.name for pod in await cluster.list("pods") if "deletionTimestamp" in pod.metadata] == ["stuck"]


async def test_one_container_is_killed_for_memory_repeatedly(cluster):
    await cluster.faults.fail_pod("oom-kill", container="b", after=5, times=2)
    await cluster.apply(make_pod(restartPolicy="Always", containers=[{"name": name, "image": "x"} for name in "ab"]))
    await cluster.advance(120)
    spared, killed = (await cluster.get("pod/task")).status.containerStatuses
    assert (spared.restartCount, killed.restartCount, killed.lastState.terminated.reason) == (0, 2, "OOMKilled")


@pytest.mark.parametrize("effect", ["kill-node", "shut-down-node", "power-off", "partition"])
async def test_the_node_of_the_pod_fails_for_a_while(cluster, effect):
    await cluster.faults.fail_pod(effect, after=5, seconds=120)
    await cluster.apply(make_pod())
    await cluster.wait("node/node-1", "Ready=Unknown", timeout=100)
    await cluster.advance(200)
    assert not (await cluster.get("node/node-1")).spec.get("taints")
    assert await list_failed_pods(cluster) == ([] if effect == "partition" else ["task"])


async def test_a_container_ends_with_an_unknown_reason_in_a_power_cut(cluster):
    await cluster.faults.fail_pod("power-off", after=5, seconds=60)
    await cluster.apply(make_pod())
    await cluster.advance(120)
    terminated = (await cluster.get("pod/task")).status.containerStatuses[0].state.terminated
    assert (terminated.exitCode, terminated.reason) == (255, "Unknown")


async def test_a_shutdown_ends_ordinary_pods_before_critical_pods_and_then_cuts_the_power(cluster):
    cluster.behave(Rule(Behaviour(stop_seconds=3600)))
    await cluster.apply([make_pod(), make_pod("critical", priorityClassName="system-node-critical")])
    await cluster.settle()
    await cluster.faults.fail_pod("shut-down-node", "task")
    await cluster.apply(make_pod("late", nodeName="node-1"))
    await cluster.advance(19)
    assert await list_failed_pods(cluster) == ["late"]
    ready = next(entry for entry in (await cluster.get("node/node-1")).status.conditions if entry.type == "Ready")
    assert (ready.status, ready.message) == ("False", "node is shutting down")
    await cluster.advance(5)
    assert await list_failed_pods(cluster) == ["late", "task"]
    await cluster.wait("node/node-1", "Ready=Unknown", timeout=100)
    reasons = {pod.metadata.name: pod.status.reason for pod in await cluster.list("pods")}
    assert reasons == {"critical": "Terminated", "late": "NodeShutdown", "task": "Terminated"}
    await cluster.faults.revive("node-1")
    await cluster.apply(make_pod("next"))
    await cluster.wait("pod/next", "Ready", timeout=60)


async def test_an_outage_begins_when_the_pod_has_run(cluster):
    await cluster.faults.fail_pod("outage", after=5, seconds=30)
    await cluster.advance(60)
    assert not cluster.faults.counts["connection refused"]
    await cluster.apply(make_pod())
    await cluster.advance(20)
    assert cluster.faults.counts["connection refused"]


async def test_a_partitioned_node_delivers_no_metrics(cluster):
    await cluster.advance(60)
    assert (await cluster.client.list(NODE_METRICS)).items
    await cluster.faults.partition("node-1")
    await cluster.advance(120)
    assert not (await cluster.client.list(NODE_METRICS)).items


async def test_the_heal_disarms_a_fault_and_warns_that_it_hit_nothing(cluster):
    await cluster.faults.fail_pod("evict", after=5)
    await cluster.apply(make_pod())
    await cluster.advance(3)
    await cluster.faults.heal()
    await cluster.advance(30)
    assert await list_failed_pods(cluster) == []
    warning = "a fault never hit a pod: evict when a pod * has been Running for 5 s"
    assert get_runtime(cluster).take_fault_warnings() == [warning]


async def test_an_argument_that_could_have_no_effect_is_refused(cluster):
    invalid = {
        "effect": "oom",
        "pod": "app=a",
        "selector": "a in",
        "after": -1,
        "phase": "Ready",
        "container": "a",
        "seconds": 5,
    }
    for name, value in invalid.items():
        with pytest.raises(ValueError, match=f"^{name}: "):
            await cluster.faults.fail_pod(**{"effect": "evict", name: value})


@pytest.mark.real_loop
async def test_real_programs_are_evicted_and_killed_but_follow_no_behaviour():
    with pytest.raises(ConfigError, match="only simulated containers follow rules"):
        Cluster(runtime="process", serve=True, behaviours=[Rule(Behaviour())])
    async with Cluster(runtime="process", serve=True) as cluster:
        with pytest.raises(ValueError, match="only simulated containers follow rules"):
            cluster.behave(Rule(Behaviour()))
        container = {"name": "main", "image": "podium/sh", "command": ["sleep", "600"]}
        for effect in "evict", "oom-kill":
            await cluster.faults.fail_pod(effect, effect)
            await cluster.apply(make_pod(effect, containers=[container]))
            await cluster.wait(f"pod/{effect}", "phase=Failed", timeout=120)
        evicted, killed = await cluster.list("pods")
        terminated = killed.status.containerStatuses[0].state.terminated
        assert (evicted.status.reason, terminated.reason, terminated.exitCode) == ("Evicted", "OOMKilled", 137)
