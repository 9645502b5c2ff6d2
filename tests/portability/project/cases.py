"""A user's tests. They run in a copy of this folder, on imitated systems and in the workflow's jobs on real ones."""

import asyncio

import pytest

from orchestrator import Cluster

DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}},
    },
}


async def test_in_virtual_time(cluster):
    await cluster.apply(DEPLOYMENT)
    await cluster.wait("deployment/web", "available")


@pytest.mark.cluster(shared=True)
def test_shared_and_served(cluster, kubeconfig):
    cluster.apply(DEPLOYMENT)
    cluster.wait("deployment/web", "available")


@pytest.mark.cluster(clock="virtual")
def test_beside_an_operator_in_virtual_time(cluster, beside):
    beside.kopf("marker.py")
    cluster.apply(DEPLOYMENT)
    cluster.advance(minutes=2)
    assert cluster.get("deployment/web").metadata.labels == {"seen": "yes"}


def test_with_a_data_directory(tmp_path):
    async def restart():
        async with Cluster(data_dir=tmp_path) as cluster:
            await cluster.apply(DEPLOYMENT)
        async with Cluster(data_dir=tmp_path) as cluster:
            await cluster.wait("deployment/web", "available")

    asyncio.run(restart())
