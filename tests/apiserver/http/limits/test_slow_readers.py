import asyncio
import gc
import re
from collections import namedtuple
from types import SimpleNamespace

import aiohttp
import pytest
from aiohttp import web

from orchestrator.apiserver.http.limits.slow_readers import (
    CHECK_SECONDS,
    CONNECTION_BYTES,
    MAX_UNREAD_BYTES,
    MAX_USER_TURNS,
    MAX_USER_UNREAD_BYTES,
    RELAY_BYTES,
    MonitoredStream,
    SlowReaderMonitor,
)
from orchestrator.apiserver.http.watching import WatchWriter
from orchestrator.apiserver.http.websocket_streams import MAX_IGNORED_MESSAGE_BYTES
from orchestrator.http.limits.timeouts import STALL_SECONDS
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.http.tunnel import HijackedConnection
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT
from tests.apiserver.harness import config_map
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import ManualTime, run_until, settle
from tests.http.limits.transports import listen_for_clients

MEBIBYTE = 1 << 20
WEBSOCKET = (
    "Connection: Upgrade",
    "Upgrade: websocket",
    "Sec-WebSocket-Version: 13",
    f"Sec-WebSocket-Key: {'A' * 22}==",
)
Connection = namedtuple("Connection", "caller abort get_write_buffer_size")


async def find_disconnected(responses, seconds):
    """The positions of the blocked ``responses`` (user and size) that are disconnected within ``seconds``."""
    monitor, disconnected, writes = SlowReaderMonitor(), [], {}
    blocked = SimpleNamespace(write=lambda data: asyncio.Event().wait())
    for position, (user, size) in enumerate(responses):
        connection = Connection(user, lambda at=position: disconnected.append(at), lambda: 1000)
        request, waiting = SimpleNamespace(transport=connection), size - CONNECTION_BYTES - 1000
        stream = MonitoredStream(monitor, blocked, request, user, lambda waiting=waiting: waiting)
        monitor.add_blocked(connection, connection)
        writes[connection] = asyncio.create_task(stream.write(b""))
    await asyncio.sleep(seconds)
    for connection, write in writes.items():
        monitor.remove_blocked(connection)
        write.cancel()
    await asyncio.sleep(2 * CHECK_SECONDS)
    return disconnected


FULL_USERS = [(f"user-{number}", MAX_UNREAD_BYTES // 4) for number in range(4)]


@pytest.mark.parametrize(
    ("responses", "seconds", "disconnected"),
    [
        ([("ann", MAX_USER_UNREAD_BYTES - 1), ("ann", 1)], 5, []),
        ([("ann", MAX_USER_UNREAD_BYTES), ("ann", 1), ("bob", 1)], 5, [0]),
        ([("ann", MAX_USER_UNREAD_BYTES), ("ann", 1)], 1.5 * CHECK_SECONDS, []),
        (FULL_USERS, 5, []),
        ([*FULL_USERS, ("ann", 1)], 5, [0]),
        ([("ann", 2 * MAX_UNREAD_BYTES)], STALL_SECONDS - 1, []),
        ([("ann", 1)], STALL_SECONDS + 1, [0]),
    ],
)
async def test_stalled_responses_are_limited_in_size_and_time(responses, seconds, disconnected):
    assert await find_disconnected(responses, seconds) == disconnected


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("is_upgraded", [False, True])
async def test_stalled_logs_and_tunnels_count_against_the_budget_but_have_no_time_limit(is_upgraded):
    async def send_forever(request):
        server.connection_table.identify(request.transport, request.path)
        response = web.StreamResponse()
        await response.prepare(request)
        if not is_upgraded:
            while True:
                await response.write(bytes(65536))
        tunnel = HijackedConnection(request.transport, request.protocol)
        try:
            while True:
                tunnel.writer.write(bytes(65536))
                await tunnel.writer.drain()
        finally:
            tunnel.restore_and_close()

    manual_time, server, count = ManualTime(), LimitedWebServer(send_forever), MAX_USER_UNREAD_BYTES // RELAY_BYTES
    server.blocking_observer = SlowReaderMonitor()
    with await listen_for_clients(server) as clients:
        for user in [b"bob", *[b"ann"] * count]:
            await clients.connect().send(b"GET /%s HTTP/1.1\r\nHost: a\r\n\r\n" % user)
        for seconds in (CHECK_SECONDS, CHECK_SECONDS, STALL_SECONDS):
            await manual_time.advance(seconds)
        open_count, is_bob_closed = len(server.connection_table), clients[0].is_closed
    await settle()
    await server.close(0)
    assert count // 2 < open_count < count
    assert not is_bob_closed


async def create_large_objects(server, count):
    for number in range(count):
        await server.api.create("configmaps", config_map(f"large-{number}", text="x" * (MEBIBYTE - 100)))


async def read_to_end_or_marker(client, marker):
    """Whether the response reaches ``marker`` before the server's disconnect."""
    await run_until(lambda: client.is_closed or marker in client.received[-2 * MEBIBYTE :])
    return marker in client.received


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize(
    ("query", "headers", "is_live"),
    [
        ("", (), False),
        ("?watch=true", (), False),
        ("?watch=true", WEBSOCKET, True),
        ("?watch=true&labelSelector=!a", (), True),
    ],
    ids=["list", "initial events", "websocket", "filtered"],
)
async def test_clients_that_do_not_read_are_cut_to_the_budget(query, headers, is_live):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        await create_large_objects(server, 0 if is_live else 16)
        clients = server.clients
        for revision in range(5):
            for number in range(0 if is_live else 16):  # Equal lists would share their memory.
                await server.api.patch("configmaps", f"large-{number}", {"data": {"a": str(revision)}})
            await (await server.send_head(token, "GET", CONFIG_MAPS + query, *headers)).wait_for_response()
        await create_large_objects(server, 16 if is_live else 0)
        for _ in range(2):
            await server.time.advance(CHECK_SECONDS)
        if is_live:
            await server.time.advance(STALL_SECONDS)
            assert not await read_to_end_or_marker(clients[-1], b"large-15")
        else:
            assert not await read_to_end_or_marker(clients[0], b"large-9")
            assert await read_to_end_or_marker(clients[-1], b"large-9")


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
async def test_stalled_watches_do_not_delay_a_watch_of_the_same_user_that_reads():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        path = f"{CONFIG_MAPS}?watch=true"
        *_, reader = [await server.send_head(token, "GET", path) for _ in range(2 * MAX_USER_TURNS + 1)]
        for number in range(25):
            await server.api.create("configmaps", config_map(f"c{number}", text="x" * 200_000 + f"end-{number}"))
            await run_until(lambda number=number: b"end-%d" % number in reader.read()[-1000:])


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("headers", [(), WEBSOCKET], ids=["chunked", "websocket"])
async def test_a_cut_watch_is_freed_without_the_garbage_collector(headers, request):
    def count_watches():
        return sum(type(obj) is WatchWriter for obj in gc.get_objects())

    request.addfinalizer(gc.enable)
    gc.disable()
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        await (await server.send_head(token, "GET", f"{CONFIG_MAPS}?watch=true", *headers)).wait_for_response()
        await create_large_objects(server, 8)
        count = count_watches()
        for seconds in (CHECK_SECONDS, STALL_SECONDS):
            await server.time.advance(seconds)
        assert count_watches() == count - 1


@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
async def test_watches_that_have_started_hold_no_turn_and_receive_every_event():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        path = f"{CONFIG_MAPS}?watch=true"
        clients = [await server.send_head(token, "GET", path) for _ in range(MAX_USER_TURNS + 1)]
        for client in clients[:-1]:
            client.close()
        for number in range(40):
            await server.api.create(
                "configmaps", config_map(f"c{number}", text="x" * (300_000 if number // 10 % 2 else 1))
            )
        await run_until(lambda: clients[-1].read().count(b'"type":"ADDED"') == 40)


@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("excess", [-1, 1])
async def test_a_watch_over_websocket_accepts_only_small_messages(excess):
    async with start_secured_server() as server:
        headers = {"Authorization": f"Bearer {await server.create_user('ann', 'cluster-admin')}"}
        async with server.session.ws_connect(f"{CONFIG_MAPS}?watch=true", headers=headers) as socket:
            await socket.send_bytes(bytes(MAX_IGNORED_MESSAGE_BYTES + excess))
            await server.time.advance(0)
            await server.api.create("configmaps", config_map("a"))
            assert ((await socket.receive()).type is aiohttp.WSMsgType.TEXT) == (excess < 0)


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("selector", ["", "&labelSelector=!a"])
async def test_large_events_take_turns_and_reach_every_watch_that_reads(selector):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        path = f"{CONFIG_MAPS}?watch=true{selector}"
        clients = [await server.send_head(token, "GET", path) for _ in range(MAX_USER_TURNS + 2)]
        await create_large_objects(server, 6)
        await run_until(lambda: {client.read().count(b'"type":"ADDED"') for client in clients} == {6})


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("selector", ["", "&labelSelector=!a"])
async def test_a_watch_that_falls_behind_catches_up_without_a_gap(selector):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        revision = (await server.api.list("configmaps")).revision
        await create_large_objects(server, 9)
        client = await server.send_head(token, "GET", f"{CONFIG_MAPS}?watch=true&resourceVersion={revision}{selector}")
        names = [f"large-{number}" for number in range(9)]
        for is_reading in (False, True, False):
            for _ in range(2 * DEFAULT_WATCH_CREDIT):
                names.append(f"small-{len(names)}")
                await server.api.create("configmaps", config_map(names[-1], text="x" * (1 if is_reading else 50_000)))
                if is_reading:
                    client.read()
            await run_until(lambda: f'"name":"{names[-1]}"'.encode() in client.read()[-100_000:])
        assert [name.decode() for name in re.findall(rb'"name":"([a-z]+-\d+)"', client.received)] == names


@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
async def test_watches_whose_backlog_matches_nothing_hold_no_turn():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        revision = (await server.api.list("configmaps")).revision
        await server.api.create("configmaps", config_map("unlabelled"))
        path = f"{CONFIG_MAPS}?watch=true&resourceVersion={revision}&labelSelector=a"
        for _ in range(MAX_USER_TURNS + 1):
            assert await (await server.send_head(token, "GET", path)).read_status() == 200
