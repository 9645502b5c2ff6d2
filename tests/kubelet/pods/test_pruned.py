"""Containers that another program removes from the runtime."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import PODS
from orchestrator.kubelet.pods.pruned import restore_lost_containers, restore_pruned_containers
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.runtime import RunState
from tests.kubelet.pod_builders import NOW, SANDBOX, container, exited, manifest, observed, pod, running, view
from tests.kubelet.slow_runtime import CRASH, SlowRuntimeHarness

ONCE = Rule(Behaviour(run_seconds=1.0), image="once*")
SETUP = container("setup", "once:1")


@pytest.fixture
async def node() -> AsyncIterator[SlowRuntimeHarness]:
    async with SlowRuntimeHarness.start() as harness:
        await harness.start_kubelet(CRASH, ONCE)
        yield harness


async def read_status_after(node: SlowRuntimeHarness, seconds: float):
    await asyncio.sleep(seconds)
    return (await node.client.get(PODS, "web", "default"))["status"]


async def prune(node: SlowRuntimeHarness) -> None:
    exited = [entry for entry in (await node.pod("web")).containers if entry.state is RunState.EXITED]
    assert exited
    for entry in exited:
        await node.runtime.remove_container(entry.id)
        node.runtime.tell(entry.pod_uid)
        await asyncio.sleep(0.1)


@pytest.mark.parametrize("image", ["nginx:1", "once:1"], ids=["running pod", "succeeded pod"])
async def test_pruning_changes_no_status_and_runs_no_container_again(node: SlowRuntimeHarness, image: str) -> None:
    containers = container("task", "once:1"), container("app", image)
    await node.client.create(PODS, manifest(*containers, initContainers=[SETUP], restartPolicy="Never"))
    before = await read_status_after(node, 20)
    await prune(node)
    assert await read_status_after(node, 60) == before


async def test_a_pruned_container_keeps_its_back_off_and_is_restarted(node: SlowRuntimeHarness) -> None:
    await node.client.create(PODS, manifest(container(image="crash:1"), initContainers=[SETUP]))
    before = await read_status_after(node, 100)
    await prune(node)
    assert await read_status_after(node, 1) == before
    after = await read_status_after(node, 300)
    assert after["containerStatuses"][0]["restartCount"] > before["containerStatuses"][0]["restartCount"]
    assert after["initContainerStatuses"] == before["initContainerStatuses"]


async def test_init_containers_run_again_if_the_whole_pod_was_removed(node: SlowRuntimeHarness) -> None:
    await node.client.create(PODS, manifest(initContainers=[SETUP]))
    await asyncio.sleep(20)
    uid = (await node.pod("web")).uid
    await node.runtime.remove_pod(uid)
    node.runtime.tell(uid)
    assert (await read_status_after(node, 20))["initContainerStatuses"][0]["restartCount"] == 1


@pytest.mark.parametrize("is_pruned", [False, True])
async def test_init_containers_run_again_in_a_new_sandbox(node: SlowRuntimeHarness, is_pruned: bool) -> None:
    await node.client.create(PODS, manifest(initContainers=[SETUP, container("second", "once:1")]))
    await asyncio.sleep(20)
    if is_pruned:
        await prune(node)
    node.runtime.power_off()
    node.runtime.notify_all_pods()
    status = await read_status_after(node, 60)
    first, second, app = *status["initContainerStatuses"], *status["containerStatuses"]
    assert [entry["restartCount"] for entry in (first, second, app)] == [1, 1, 1]
    assert first["state"]["terminated"]["finishedAt"] <= second["state"]["terminated"]["startedAt"]
    assert second["state"]["terminated"]["finishedAt"] <= app["state"]["running"]["startedAt"]


async def remove_running_container(node: SlowRuntimeHarness) -> None:
    [running] = [entry for entry in (await node.pod("web")).containers if entry.state is RunState.RUNNING]
    await node.runtime.remove_container(running.id)
    node.runtime.tell(running.pod_uid)


@pytest.mark.parametrize("with_sandbox", [False, True])
async def test_a_removed_running_container_fails_a_pod_that_never_restarts(
    node: SlowRuntimeHarness, with_sandbox: bool
) -> None:
    await node.client.create(PODS, manifest(initContainers=[SETUP], restartPolicy="Never"))
    before = await read_status_after(node, 20)
    if with_sandbox:
        uid = (await node.pod("web")).uid
        await node.runtime.remove_pod(uid)
        node.runtime.tell(uid)
    else:
        await remove_running_container(node)
    status = await read_status_after(node, 60)
    [app] = status["containerStatuses"]
    assert (status["phase"], app["restartCount"]) == ("Failed", 0)
    assert app["state"]["terminated"]["exitCode"] == 137
    assert app["state"]["terminated"]["reason"] == "ContainerStatusUnknown"
    assert status["initContainerStatuses"] == before["initContainerStatuses"]


async def test_each_removal_of_a_running_container_counts_as_a_restart(node: SlowRuntimeHarness) -> None:
    await node.client.create(PODS, manifest(initContainers=[SETUP]))
    await asyncio.sleep(20)
    [_, first_attempt] = (await node.pod("web")).containers
    await node.runtime.kill_container(first_attempt.id)
    node.runtime.tell(first_attempt.pod_uid)
    await asyncio.sleep(60)
    for restarts in (2, 3):
        await remove_running_container(node)
        status = await read_status_after(node, 60)
        [app] = status["containerStatuses"]
        assert (app["restartCount"], app["ready"]) == (restarts, True)
        assert status["initContainerStatuses"][0]["restartCount"] == 0


def build_restarted_pod(phase, exited_id="cri://stored"):
    ended = {"terminated": {"containerID": exited_id, "startedAt": rfc3339(NOW)}}
    status = {"name": "app", "containerID": "cri://stored", "restartCount": 1, "lastState": ended}
    return view(manifest() | {"status": {"phase": phase, "containerStatuses": [status]}})


@pytest.mark.parametrize(
    ("desired", "present", "expected"),
    [
        (build_restarted_pod("Running"), [], ["stored"]),
        (build_restarted_pod("Running"), [exited()], ["app-0", "stored"]),
        (build_restarted_pod("Running", "cri://earlier"), [], []),
        (build_restarted_pod("Failed"), [], []),
    ],
)
def test_the_status_restores_an_attempt_that_was_pruned_while_no_kubelet_ran(desired, present, expected):
    restore_pruned_containers(desired, state := observed(*present), {}, NOW)
    assert [each.id for each in (*state.previous_containers.values(), *state.containers.values())] == expected


@pytest.mark.parametrize(
    ("policy", "is_deleted", "expected"), [("Never", False, ["app"]), ("Never", True, []), ("Always", False, [])]
)
def test_a_container_that_vanished_with_its_sandbox_is_kept_only_to_prevent_a_second_run(policy, is_deleted, expected):
    state = observed(sandbox=None, object_deleted=is_deleted)
    restore_pruned_containers(pod(restartPolicy=policy), state, {"app": running()}, NOW)
    assert list(state.containers) == expected


@pytest.mark.parametrize(
    ("phase", "from_status", "is_lost"), [("Running", True, True), ("Running", False, False), ("Failed", True, False)]
)
def test_a_lost_container_of_an_unfinished_pod_belongs_to_no_later_sandbox(phase, from_status, is_lost):
    restore_lost_containers(build_restarted_pod(phase), state := observed(), None, NOW, from_status=from_status)
    state.update_from_runtime(None)
    state.sandbox = SANDBOX
    assert (state.is_lost("stored"), state.is_in_current_sandbox("app")) == (is_lost, False)
