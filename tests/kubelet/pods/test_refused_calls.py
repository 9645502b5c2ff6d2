"""A runtime that keeps refusing one call. ``tests/sweep`` tests the failures that end within seconds."""

import asyncio

import pytest

from orchestrator.client.kinds import PODS
from orchestrator.kubelet.runtime.runtime import RunState, SandboxConfig
from orchestrator.store.protocol import Refusal
from tests.kubelet.holding_node import HoldingRuntime, start_node
from tests.kubelet.pod_builders import container


@pytest.fixture
async def node():
    async with start_node() as started:
        yield started


async def list_pod_names(node):
    return {pod["metadata"]["name"] for pod in (await node.client.list(PODS)).objects()} - {"steady"}


async def delete_stubborn_pod(node, *names):
    uid = await node.create("web", *(container(name, image="stubborn:1") for name in names))
    await asyncio.sleep(1)
    await node.begin_deletion("web")
    return uid


async def test_a_refused_kill_is_repeated_with_growing_pauses_and_spares_no_other_container(node):
    uid = await delete_stubborn_pod(node, "first", "second")
    node.runtime.failing = ("kill_container", f"{uid}.first.0")
    await asyncio.sleep(100)
    assert [each.state for each in (await node.runtime.observe(uid)).containers] == [RunState.RUNNING, RunState.EXITED]
    assert 10 <= node.runtime.calls.count(node.runtime.failing) <= 15
    node.runtime.failing = ""
    await asyncio.sleep(11)
    assert await list_pod_names(node) == set()


async def test_a_container_whose_stop_signal_is_always_refused_is_killed_after_thirty_seconds(node):
    node.runtime.failing = "stop_container"
    await delete_stubborn_pod(node, "app")
    await asyncio.sleep(29)
    assert await list_pod_names(node) == {"web"}
    await asyncio.sleep(2)
    assert await list_pod_names(node) == set()


async def test_a_kill_that_was_accepted_without_effect_is_repeated(node, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(HoldingRuntime, "kill_container", lambda *_: asyncio.sleep(0))
        await delete_stubborn_pod(node, "app")
        await asyncio.sleep(5)
    assert await list_pod_names(node) == {"web"}
    await asyncio.sleep(10)
    assert await list_pod_names(node) == set()


@pytest.mark.parametrize("fault", ["failing", "held"])
async def test_a_container_restarts_while_an_old_attempt_cannot_be_removed(node, fault):
    uid = await node.create("web", container(image="crash:1"))
    setattr(node.runtime, fault, ("remove_container", f"{uid}.app.0"))
    await asyncio.sleep(90)
    assert [each.attempt for each in (await node.runtime.observe(uid)).containers] == [0, 3, 4]
    setattr(node.runtime, fault, "")
    await asyncio.sleep(11)
    assert [each.attempt for each in (await node.runtime.observe(uid)).containers] == [3, 4]


async def test_a_pod_is_deleted_while_its_exited_containers_cannot_be_removed(node):
    node.runtime.failing = "remove_pod"
    uid = await delete_stubborn_pod(node, "app")
    await asyncio.sleep(25)
    assert await list_pod_names(node) == set()
    assert not (await node.runtime.observe(uid)).sandbox.ready
    node.runtime.failing = ""
    await asyncio.sleep(11)
    assert await node.runtime.observe(uid) is None


async def test_an_orphan_that_cannot_be_removed_protects_no_other_orphan(node):
    for name in ("first", "second"):
        await node.runtime.create_sandbox(SandboxConfig(name, "default", name, 0))
    node.runtime.failing = ("remove_pod", "first")
    node.fake_api.end_watches(Refusal.COMPACTED)
    await asyncio.sleep(5)
    assert {pod.name for pod in await node.runtime.pods()} == {"steady", "first"}
