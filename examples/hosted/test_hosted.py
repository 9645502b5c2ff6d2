"""Tests of ``hosted.py``, which runs with only its Role."""

import pytest
from cloud import Cloud
from hosted import HostedDatabases

pytestmark = pytest.mark.cluster(nodes=0)


@pytest.fixture
def cloud(cluster, tmp_path):
    cloud = Cloud(tmp_path)
    cluster.apply("install.yaml")
    cluster.run(HostedDatabases, service_account="hosted", cloud=cloud)
    return cloud


async def test_a_database_is_deleted_after_an_outage(cluster, cloud):
    await cluster.apply("shop.yaml")
    uid = (await cluster.wait("hosteddatabase/shop", "Ready")).metadata.uid
    cloud.is_down = True
    await cluster.delete("hosteddatabase/shop")
    await cluster.advance(seconds=30)
    cloud.is_down = False
    assert await cloud.find(uid) is not None
    await cluster.wait("hosteddatabase/shop", "deleted")
    assert await cloud.find(uid) is None


async def test_nothing_is_written_at_rest_or_after_a_restart(cluster, cloud):
    await cluster.apply("shop.yaml")
    await cluster.wait("hosteddatabase/shop", "Ready")
    writes = cluster.list_requests("hosteddatabases", verb="create,patch,delete")
    await cluster.advance(hours=1)
    await cluster.faults.kill("hosteddatabases")
    await cluster.advance(hours=1)
    assert cluster.list_requests("hosteddatabases", verb="create,patch,delete") == writes


async def test_a_database_is_resized(cluster, cloud):
    await cluster.apply("shop.yaml")
    await cluster.wait("hosteddatabase/shop", "Ready")
    await cluster.patch("hosteddatabase/shop", {"spec": {"gigabytes": 20}})
    shop = await cluster.wait("hosteddatabase/shop", "Ready")
    assert (await cloud.find(shop.metadata.uid)).gigabytes == 20
