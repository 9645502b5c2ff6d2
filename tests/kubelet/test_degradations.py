"""Work of the kubelet that keeps failing is reported with its cause, and the report ends when the work succeeds."""

import asyncio

import pytest

from actors import System
from orchestrator.apimachinery import errors
from orchestrator.client.kinds import PODS
from orchestrator.kubelet.runtime.errors import ImageInUse, RuntimeFailure
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.settings import ImagePolicy
from tests.kubelet.eviction.harness import RefreshingVolumeManager
from tests.kubelet.garbage.harness import engine, make_collector, use_images  # noqa: F401 - a fixture
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.holding_node import Node
from tests.kubelet.pod_builders import container, manifest
from tests.support.degradations import read_causes, run_in_actor

CAUSE = "the cause of the test"


def refuse_requests(patch, harness, resource, subresource=""):
    serve = harness.fake_api._dispatch_verb

    def serve_or_refuse(request, key):
        if (request.target.resource, request.target.subresource or "") == (resource, subresource):
            raise errors.bad_request(CAUSE)
        return serve(request, key)

    patch.setattr(harness.fake_api, "_dispatch_verb", serve_or_refuse)


async def fail(*arguments):
    raise RuntimeFailure("Failed", CAUSE)


async def assert_reported_until_repaired(harness, monkeypatch, name, seconds=50):
    await asyncio.sleep(seconds)
    assert CAUSE in read_causes(harness.system)[name]
    monkeypatch.undo()
    await asyncio.sleep(25)
    assert read_causes(harness.system) == {}


@pytest.mark.parametrize(
    ("name", "resource", "subresource"),
    [("node-registration", "nodes", ""), ("node-lease", "leases", ""), ("pod-status", "pods", "status")],
)
async def test_a_write_that_stays_refused_is_reported(monkeypatch, name, resource, subresource):
    async with KubeletHarness.start() as harness:
        refuse_requests(monkeypatch, harness, resource, subresource)
        await harness.client.create(PODS, manifest(container()))
        await harness.start_kubelet()
        await assert_reported_until_repaired(harness, monkeypatch, name)


async def test_a_refused_node_status_is_reported_and_written_with_a_later_heartbeat(monkeypatch):
    async with KubeletHarness.start() as harness:
        harness.RUNTIME = type("Runtime", (SimulatedRuntime,), {"problem": ""})
        await harness.start_kubelet()
        await asyncio.sleep(1)
        refuse_requests(monkeypatch, harness, "nodes", "status")
        harness.runtime.problem = "the engine is lost"
        await assert_reported_until_repaired(harness, monkeypatch, "node-status")


@pytest.mark.parametrize(("name", "method"), [("container-removal", "pods"), ("eviction", "machine_usage")])
async def test_a_call_of_the_runtime_that_keeps_failing_is_reported(monkeypatch, name, method):
    async with KubeletHarness.start() as harness:
        harness.RUNTIME = type("Runtime", (SimulatedRuntime,), {"machine_usage": lambda self: asyncio.sleep(0)})
        monkeypatch.setattr(harness.RUNTIME, method, fail)
        await harness.start_kubelet(volume_manager=RefreshingVolumeManager())
        await assert_reported_until_repaired(harness, monkeypatch, name)


async def test_volumes_that_cannot_be_refreshed_are_reported(monkeypatch):
    async with KubeletHarness.start() as harness:
        await harness.start_kubelet(volume_manager=RefreshingVolumeManager())
        await harness.client.create(PODS, manifest(container()))
        await asyncio.sleep(5)
        monkeypatch.setattr(RefreshingVolumeManager, "prepare_volumes", fail)
        await assert_reported_until_repaired(harness, monkeypatch, "volume-refresh")


async def test_a_failed_check_of_size_limits_does_not_hide_the_failure_of_a_volume(monkeypatch):
    async def fail_to_measure(*_):
        raise RuntimeFailure("Failed", "the volume cannot be measured")

    async with KubeletHarness.start() as harness:
        await harness.start_kubelet(volume_manager=RefreshingVolumeManager())
        await harness.client.create(PODS, manifest(container()))
        await asyncio.sleep(5)
        monkeypatch.setattr(RefreshingVolumeManager, "prepare_volumes", fail)
        monkeypatch.setattr(RefreshingVolumeManager, "check_volume_limits", fail_to_measure)
        await assert_reported_until_repaired(harness, monkeypatch, "volume-refresh")


async def test_the_size_limits_of_a_pod_apply_although_one_of_its_volumes_cannot_be_refreshed(monkeypatch):
    async with KubeletHarness.start() as harness:
        await harness.start_kubelet(volume_manager=RefreshingVolumeManager())
        pod = await harness.client.create(PODS, manifest(container()))
        await asyncio.sleep(5)
        monkeypatch.setattr(RefreshingVolumeManager, "prepare_volumes", fail)
        monkeypatch.setattr(RefreshingVolumeManager, "check_volume_limits", lambda *_: asyncio.sleep(0, "too large"))
        await asyncio.sleep(50)
        status = (await harness.client.get(PODS, pod["metadata"]["name"], "default"))["status"]
        assert (status["reason"], status["message"]) == ("Evicted", "too large")


@pytest.mark.parametrize(
    ("failure", "causes"),
    [(RuntimeFailure("RemoveFailed", CAUSE), {"image-removal": f"a:1: {CAUSE}"}), (ImageInUse(CAUSE), {})],
)
async def test_an_image_that_stays_is_reported_unless_it_is_in_use(engine, tmp_path, monkeypatch, failure, causes):  # noqa: F811
    async def refuse_removal(name, exact):
        raise failure

    images = make_collector(engine, tmp_path, ImagePolicy(max_age_seconds=100))
    await use_images(images, "a:1")
    monkeypatch.setattr(engine, "remove_image", refuse_removal)
    async with System() as system:
        for _ in range(2):
            await run_in_actor(system, images.collect())
            await asyncio.sleep(60)
        assert read_causes(system) == causes
        monkeypatch.undo()
        await run_in_actor(system, images.collect())
        assert (read_causes(system), engine.names) == ({}, {})


async def test_the_volumes_of_a_deleted_pod_are_not_refreshed_while_its_start_hangs(monkeypatch):
    async with Node.start() as harness:
        await harness.start_kubelet(volume_manager=RefreshingVolumeManager())
        harness.runtime.held = "create_sandbox"
        await harness.create("deleted")
        await asyncio.sleep(5)
        await harness.begin_deletion("deleted")
        monkeypatch.setattr(RefreshingVolumeManager, "prepare_volumes", fail)
        await asyncio.sleep(50)
        assert read_causes(harness.system) == {}
