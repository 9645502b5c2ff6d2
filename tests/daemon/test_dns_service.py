"""A daemon creates the Service kube-dns, and leaves the user's Services alone."""

import asyncio
from functools import partial

import pytest

from orchestrator import Cluster
from orchestrator.client.kinds import SERVICES
from orchestrator.cluster.network.dns_service import DNS_SERVICE, create_dns_service
from orchestrator.daemon.manifests.addon_creator import RETRY_SECONDS, AddonCreator

ADDRESS = "10.96.0.10"


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        yield cluster


async def start_creator(cluster):
    """Returns the Services of kube-system after the first attempt."""
    attempted = asyncio.Event()
    create = partial(create_dns_service, cluster.client, ADDRESS, "cluster.local")
    await cluster.system.spawn(AddonCreator, create, DNS_SERVICE, attempted)
    await attempted.wait()
    return (await cluster.client.list(SERVICES, "kube-system")).objects()


async def create_service(cluster, name, **spec):
    service = {"metadata": {"name": name}, "spec": {"ports": [{"port": 5353}], **spec}}
    return await cluster.client.create(SERVICES, service, "kube-system")


async def test_the_service_has_the_address_of_cluster_dns_and_is_created_once(cluster):
    assert not (await cluster.client.list(SERVICES, "kube-system")).items
    [service] = await start_creator(cluster)
    assert (service["metadata"]["name"], service["spec"]["clusterIP"]) == ("kube-dns", ADDRESS)
    assert await start_creator(cluster) == [service]


async def test_a_service_of_the_same_name_is_not_changed(cluster):
    own = await create_service(cluster, "kube-dns")
    assert await start_creator(cluster) == [own]


async def test_the_name_is_an_alias_if_another_service_has_the_address(cluster):
    own = await create_service(cluster, "coredns", clusterIP=ADDRESS)
    first, alias = await start_creator(cluster)
    assert (first, alias["spec"]["externalName"]) == (own, "10-96-0-10.kube-system.pod.cluster.local")


async def test_a_refused_service_is_created_later(cluster):
    quota = {"metadata": {"name": "none", "namespace": "kube-system"}, "spec": {"hard": {"services": "0"}}}
    await cluster.apply({"apiVersion": "v1", "kind": "ResourceQuota", **quota})
    await cluster.settle()
    assert await start_creator(cluster) == []
    await cluster.delete("resourcequota/none", namespace="kube-system")
    await cluster.advance(seconds=2 * RETRY_SECONDS)
    assert await cluster.client.get(SERVICES, "kube-dns", "kube-system")
