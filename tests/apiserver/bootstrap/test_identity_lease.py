"""The Leases by which clients discover the API servers."""

import asyncio
from functools import partial

import pytest

from actors import Actor, Restart, child
from orchestrator.apiserver.bootstrap.identity_lease import IDENTITY_LABEL, LEASE_SECONDS, RENEW_SECONDS, IdentityLease
from orchestrator.apiserver.config import ServerConfig, ServerIdentity
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.uids import new_uid
from orchestrator.client.protocol import Verb
from tests.apiserver.harness import ApiServerHarness, request
from tests.support.polling import wait_until


class Publisher(Actor):
    def __init__(self, store, identity):
        self._storage, self._identity = StoreClient(store), identity

    async def start(self):
        lease = IdentityLease(self.context, self._storage, self._identity, partial(new_uid, self.context.random))
        self.context.task(lease.renew_forever(), "identity")

    async def receive(self, message):
        pass


async def start_publisher(api, name, identity):
    ref = await api.system.spawn(child(partial(Publisher, api.store, identity), name=name, restart=Restart.TEMPORARY))
    await asyncio.sleep(1)
    return ref


async def list_leases(api):
    response = await api.ask(request(Verb.LIST, "leases", namespace="kube-system"))
    return {lease["metadata"]["name"]: lease for lease in (item.decode() for item in response.items)}


async def test_a_restart_keeps_the_lease_and_changes_its_holder():
    async with ApiServerHarness.start() as api:
        first = await start_publisher(api, "first", ServerIdentity("host"))
        [(name, before)] = (await list_leases(api)).items()
        await api.system.stop_actor(first)
        await start_publisher(api, "second", ServerIdentity("host"))
        [after] = (await list_leases(api)).values()
        assert after["metadata"]["uid"] == before["metadata"]["uid"]
        assert after["spec"]["holderIdentity"] != before["spec"]["holderIdentity"]
        assert after["spec"]["holderIdentity"].startswith(f"{name}_")


async def test_only_the_lease_of_a_stopped_member_is_removed():
    async with ApiServerHarness.start() as api:
        await api.create("leases", {"metadata": {"name": "apiserver-of-a-user"}}, namespace="kube-system")
        await start_publisher(api, "first", ServerIdentity("host", 1))
        lasting = await list_leases(api)
        await api.system.stop_actor(await start_publisher(api, "second", ServerIdentity("host", 2)))
        await asyncio.sleep(LEASE_SECONDS - 10)
        assert len(await list_leases(api)) == 3
        await asyncio.sleep(RENEW_SECONDS + 10)
        assert (await list_leases(api)).keys() == lasting.keys()


@pytest.mark.real_loop
async def test_an_api_server_publishes_its_lease():
    async with ApiServerHarness.start(ServerConfig(identity=ServerIdentity("My Mac."))) as api:
        [lease] = (await wait_until(partial(list_leases, api))).values()
        assert lease["metadata"]["labels"] == {IDENTITY_LABEL: "kube-apiserver", "kubernetes.io/hostname": "My-Mac"}
