"""The store behind etcd's own ``grpc-proxy``, which changes the codes of errors and cancels half-closed streams."""

import pytest

from actors import System
from orchestrator.store.etcd_backend.client import FUTURE_REVISION, NO_LEASE, EtcdClient, EtcdRefused
from orchestrator.store.etcd_backend.compaction import EtcdCompactor
from orchestrator.store.etcd_backend.messages import LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE, RANGE
from tests.store.conformance import GUARANTEES
from tests.store.etcd_stores import start_etcd_store

pytestmark = [pytest.mark.e2e, pytest.mark.real_loop]


async def test_leases_are_renewed_and_refusals_are_recognized(proxy_url):
    client = EtcdClient([proxy_url])
    try:
        lease = (await client.call(LEASE_GRANT, {"TTL": 60}))["ID"]
        assert (await client.call(LEASE_KEEP_ALIVE, {"ID": lease}))["TTL"] == 60
        with pytest.raises(EtcdRefused, match=NO_LEASE):
            await client.call(LEASE_REVOKE, {"ID": lease + 1})
        with pytest.raises(EtcdRefused, match=FUTURE_REVISION):
            await client.call(RANGE, {"key": b"a", "revision": 1000})
        compactor = EtcdCompactor(client, is_enabled=True)
        await compactor.check_permission()
        assert (compactor.has_failed, client.last_failure) == (False, "")
    finally:
        await client.close()


@pytest.mark.nightly
@pytest.mark.parametrize("promise", GUARANTEES, ids=lambda promise: promise.__name__)
async def test_a_store_behind_the_proxy_keeps_its_promise(proxy_url, promise):
    async with System() as system, start_etcd_store(proxy_url, system) as running:
        await promise(running)
