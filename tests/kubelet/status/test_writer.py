"""The status in the API server follows the pod, whatever became of earlier writes."""

import asyncio

import pytest

from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.kubelet.status.writer import StatusWriter
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.slow_runtime import SlowRuntime


class Node(KubeletHarness):
    """Also the prober of its pod."""

    RUNTIME = SlowRuntime
    does_io = is_healthy = True

    async def run_probe(self, *arguments, **options):
        return ProbeResult(self.is_healthy, "")

    async def read_pod_after(self, seconds):
        await asyncio.sleep(seconds)
        return await self.client.get(PODS, "web", "default")

    async def is_ready_after(self, seconds):
        return (await self.read_pod_after(seconds))["status"]["containerStatuses"][0]["ready"]


@pytest.fixture
async def node():
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 1, "failureThreshold": 1}
    spec = {"nodeName": "node-1", "containers": [{"name": "app", "image": "app", "readinessProbe": probe}]}
    async with Node.start() as node:
        await node.start_kubelet(prober=node)
        await node.client.create(PODS, {"metadata": {"name": "web", "namespace": "default"}, "spec": spec})
        assert await node.is_ready_after(10)
        yield node


async def test_a_pod_that_recovers_during_a_write_is_ready_although_that_write_fails_after_its_event(node, monkeypatch):
    async def fail_late(client, requests):
        monkeypatch.undo()
        node.is_healthy = True
        await asyncio.sleep(3)
        await client.batch(requests)
        await asyncio.sleep(5)
        raise TransportError("batch", "timed out")

    monkeypatch.setattr(Client, "batch", fail_late)
    node.is_healthy = False
    assert not await node.is_ready_after(6)
    assert await node.is_ready_after(6)


async def test_a_change_that_was_not_noticed_is_written_within_a_minute_and_only_once(node, monkeypatch):
    with monkeypatch.context() as patch:
        node.is_healthy = False
        assert not await node.is_ready_after(3)
        patch.setattr(StatusWriter, "mark_dirty", lambda *_: None)
        node.is_healthy = True
        assert not await node.is_ready_after(3)
    assert await node.is_ready_after(60)
    assert await node.read_pod_after(0) == await node.read_pod_after(130)
