"""A client that disconnects while its watch begins."""

import asyncio

import pytest

from actors import System
from orchestrator.http.http1_server import BodyBudget, Http1ServerConnection
from orchestrator.store.etcd_api.responses import ResponseHeader
from orchestrator.store.etcd_api.watching import WatchStreams
from orchestrator.store.protocol import Batch, Change, Changes, Compact, StoreStatus
from tests.store.conformance import Subscriber
from tests.store.etcd_api.wire import RecordedConnection
from tests.store.group import StoreGroup


@pytest.mark.parametrize("revision", [0, 1], ids=["accepted", "compacted"])
async def test_a_client_that_disconnects_before_the_reply_leaves_no_watch(revision):
    body, requests = b'{"create_request": {"key": "YQ==", "start_revision": %d}}' % revision, []
    connection = Http1ServerConnection(requests.append, lambda connection: None, BodyBudget())
    RecordedConnection(connection).feed(b"POST /v3/watch HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
    async with System() as system:
        group = StoreGroup(system)  # The reply waits for a majority.
        await group.start_all()
        store = group.ref(await group.leader())
        await store.ask(Batch([Change("a", (b"",))]))
        await store.ask(Compact(1))
        streams = WatchStreams(store, await system.spawn(Subscriber, asyncio.Queue()), ResponseHeader(1, 1))
        asyncio.get_running_loop().call_soon(connection.connection_lost, None)
        await streams.open(requests[0])
        streams.receive(Changes.of(1, "1", 1, []))  # A late frame is dropped.
        assert (len(streams), (await store.ask(StoreStatus())).watches) == (0, 0)
