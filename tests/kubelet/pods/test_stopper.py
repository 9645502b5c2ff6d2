"""The calls and Events with which a kubelet stops containers and removes a pod."""

import pytest

from orchestrator.client.kinds import PODS
from orchestrator.kubelet.messages import DisruptPod
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from tests.kubelet.pod_builders import container
from tests.kubelet.pods.harness import RecordingVolumes

HOOK = {"exec": {"command": ["hook"]}}


@pytest.mark.parametrize(
    ("image", "hook", "grace", "calls", "events"),
    [
        ("nginx", None, 5, "0 stop app.0, 0 remove pod", "Killing"),
        ("stubborn", None, 5, "0 stop app.0, 5 kill app.0, 5 remove pod", "Killing"),
        ("nginx", HOOK, 0, "0 kill app.0, 0 remove pod", "Killing"),
        ("nginx", {"sleep": {"seconds": 3}}, 5, "3 stop app.0, 3 remove pod", "Killing"),
        ("stubborn", {"sleep": {"seconds": 9}}, 5, "5 stop app.0, 7 kill app.0, 7 remove pod", "Killing"),
        ("no-commands", HOOK, 5, "0 hook, 0 stop app.0, 0 remove pod", "Killing FailedPreStopHook"),
    ],
)
async def test_a_deleted_pod_gets_its_hook_and_its_grace_period(node, image, hook, grace, calls, events):
    await node.run(container(image=image, lifecycle={"preStop": hook}))
    await node.delete(grace)
    assert (await node.watch(10), node.events.take_reasons(), await node.objects(PODS)) == (calls, events, [])


@pytest.mark.parametrize(("grace", "kill_time"), [(5, 6), (1, 3)])
async def test_the_grace_period_begins_when_the_runtime_accepts_the_signal(node, grace, kill_time):
    await node.run(container(image="stubborn"))
    node.runtime.refused = {"stop_container"}
    await node.delete(grace)
    assert await node.watch(2.5) == "0 stop app.0, 0 stop app.0, 0.5 stop app.0, 1.5 stop app.0"
    node.runtime.refused = set()
    assert await node.watch(9) == f"1 stop app.0, {kill_time} kill app.0, {kill_time} remove pod"


@pytest.mark.parametrize("seconds", [1, 9], ids=["ends during the next stop", "ends before"])
async def test_a_hook_that_outlives_its_container_does_not_affect_the_next_attempt(node, seconds):
    lifecycle = {"preStop": {"sleep": {"seconds": 5}}}
    await node.run(container(lifecycle=lifecycle))
    await node.edit(containers=[container(image="new", lifecycle=lifecycle)])
    await node.watch(1)
    await node.kubelet.ask(DisruptPod(node.uid, "app"))
    assert await node.watch(seconds) == "0 kill app.0, 0 start app.1"
    await node.delete(30)
    assert await node.watch(6) == "5 stop app.1, 5 remove pod"


async def test_a_pod_whose_object_is_gone_is_removed_once(node):
    await node.run()
    await node.client.delete(PODS, "web", "default")
    assert await node.watch(3) == "0 kill app.0, 0 remove pod"


async def test_the_last_status_survives_a_removal_that_is_repeated(node):
    await node.run(container(image="aborts"))
    node.runtime.unanswered = {"remove_pod"}
    await node.delete(finalizers=["example.com/keep"])
    await node.watch(1)
    node.runtime.unanswered = set()
    await node.watch(2)
    assert await node.read_states() == ["Error"]


@pytest.mark.parametrize(
    ("image", "policy", "writes"), [("nginx", "Always", 0), ("aborts", "Always", 1), ("nginx", "Never", 1)]
)
async def test_a_quiet_simulated_node_writes_a_last_status_only_if_it_matters(idle_node, image, policy, writes):
    idle_node.RUNTIME = SimulatedRuntime
    await idle_node.boot(normal_events=False)
    await idle_node.create(container(image=image), restartPolicy=policy)
    await idle_node.settle()
    idle_node.fake_api.requests.clear()
    await idle_node.delete()
    await idle_node.settle()
    assert idle_node.fake_api.requests.get("patch pods/status", 0) == writes


async def test_only_the_container_that_was_killed_for_memory_is_reported_so(node):
    await node.run(container(), container("failed", "crash"), container("spared", "aborts"), restartPolicy="Never")
    killed = [await node.kubelet.ask(DisruptPod(node.uid, name)) for name in ("app", "app", "failed", "unknown")]
    node.runtime.refused = {"kill_container"}
    assert (killed, await node.kubelet.ask(DisruptPod(node.uid, "spared"))) == ([True, False, False, False], False)
    await node.edit(activeDeadlineSeconds=1)
    await node.run(name="later")
    assert await node.read_states() == ["OOMKilled", "Error", "Error"]


@pytest.mark.parametrize("unanswered", [set(), {"stop_sandbox"}])
async def test_a_completed_pod_releases_its_mounts_and_devices(idle_node, unanswered):
    await idle_node.boot(volumes := RecordingVolumes())
    idle_node.runtime.unanswered = unanswered
    await idle_node.run(container(image="once"), restartPolicy="Never")
    assert volumes.calls == ["release"]


async def test_a_restart_of_all_containers_runs_no_hook(node):
    rules = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}]
    await node.create(container(lifecycle={"preStop": HOOK}), container("source", "crash", restartPolicyRules=rules))
    await node.watch(0.5)
    assert (
        await node.watch(1)
        == "0.5 stop app.0, 0.5 remove app.0, 0.5 remove source.0, 0.5 start app.1, 0.5 start source.1"
    )
