"""A served cluster measures usage although its virtual time stands still."""

import asyncio

import pytest

from orchestrator.client.kinds import Kind
from podium import Cluster
from tests.embedding.manifests import POD

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


async def test_the_first_request_for_metrics_takes_one_virtual_second():
    async with Cluster(nodes=1, clock="virtual", serve=True) as cluster:
        await cluster.apply(POD)
        await cluster.wait("pod/one")
        before = cluster.age()
        metrics = await asyncio.wait_for(cluster.client.list(Kind("metrics.k8s.io", "v1beta1", "pods", "")), 30)
        assert [pod["metadata"]["name"] for pod in metrics.objects()] == ["one"]
        assert cluster.age() - before == pytest.approx(1)
