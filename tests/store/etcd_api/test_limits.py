"""The gateway's limits, with clients that do not read. The limits are lowered to save memory and file descriptors."""

import json

import pytest

from actors import System, child
from orchestrator.http import http1_server
from orchestrator.store.etcd_api import server
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, StoreStatus
from orchestrator.store.store import Store
from tests.http.limits.clients import RawClients, run_until, settle
from tests.store.etcd_api.wire import b64

pytestmark = pytest.mark.real_loop
MEBIBYTE = 1 << 20


@pytest.fixture
async def gateway():
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        actor = await system.spawn(child(lambda: server.EtcdGateway(store), name="gateway"))
        with RawClients(int((await actor.ask(server.GetGatewayUrl())).rpartition(":")[2])) as clients:
            yield store, clients
        await settle()
    await settle()


async def test_connections_beyond_the_limit_are_closed(gateway, monkeypatch):
    monkeypatch.setattr(server, "MAX_CONNECTIONS", 2)
    _, clients = gateway
    for _ in range(3):
        clients.connect()
        await settle()
    await run_until(lambda: clients[-1].is_closed)
    assert [client.is_closed for client in clients] == [False, False, True]


@pytest.mark.slow
@pytest.mark.parametrize(("budget_mebibytes", "remaining_watches"), [(100, 3), (1, 1)])
async def test_watches_that_do_not_read_are_cut_to_the_budget(
    gateway, monkeypatch, budget_mebibytes, remaining_watches
):
    monkeypatch.setattr(http1_server, "MAX_UNSENT_BYTES", budget_mebibytes * MEBIBYTE)
    store, clients = gateway
    body = json.dumps({"create_request": {"key": b64("a")}}).encode()
    for _ in range(3):
        await clients.connect().send(b"POST /v3/watch HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
    for _ in range(12):
        await store.ask(Batch([Change("a", (bytes(MEBIBYTE),))]))
    await settle()
    assert (await store.ask(StoreStatus())).watches == remaining_watches


async def test_a_watch_of_the_past_continues_beyond_its_first_frame(gateway):
    store, clients = gateway
    await store.ask(Batch([Change("a", (b"old",))]))
    body = json.dumps({"create_request": {"key": b64("a"), "start_revision": 1}}).encode()
    client = clients.connect()
    await client.send(b"POST /v3/watch HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
    await store.ask(Batch([Change("a", (b"new",))]))
    await run_until(lambda: b64("new").encode() in client.read())
    assert b64("old").encode() in client.received
