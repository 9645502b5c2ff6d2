"""A client that reads slowly is served to the end, and a client that stops reading is cut, in both protocols."""

import asyncio
import json
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from aiohttp import web

from orchestrator.apiserver.http.limits import list_memory
from orchestrator.apiserver.http.limits.slow_readers import (
    CHECK_SECONDS,
    MAX_SLOW_BYTES,
    MAX_USER_UNREAD_BYTES,
    PROGRESS_SECONDS,
    RELAY_BYTES,
    MonitoredStream,
    SlowReaderMonitor,
)
from orchestrator.apiserver.http.limits.turns import WAIT_SECONDS
from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.limits.timeouts import STALL_SECONDS
from orchestrator.http.server import Http2WebServer, get_http2_stream
from tests.apiserver.http.protocols.harness import PROTOCOLS, Scene, start_scene
from tests.apiserver.http.secured_server import CONFIG_MAPS
from tests.http.limits.clients import ManualTime, RawClients

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
both_protocols = pytest.mark.parametrize("protocol", PROTOCOLS)


@both_protocols
async def test_a_list_on_a_very_slow_link_outlasts_the_time_limit(protocol):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        await scene.store_megabytes(8)
        client.bytes_per_second, listing = 15_000, client.open(CONFIG_MAPS)
        await scene.run(2 * STALL_SECONDS)
        client.bytes_per_second = 1e9
        assert await scene.finish(listing) == [200]
        assert len(json.loads(listing.received)["items"]) == 8


@both_protocols
async def test_a_list_whose_reader_stops_is_cut(protocol):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        await scene.store_megabytes(12)
        client.bytes_per_second, listing = 1e6, client.open(CONFIG_MAPS)
        await scene.run(2)
        client.bytes_per_second = 0
        await scene.run(STALL_SECONDS + 2)
        client.bytes_per_second = 1e9
        assert await scene.finish(listing) == ["broken"]


@both_protocols
async def test_large_lists_wait_for_slow_lists_and_then_get_429(protocol, monkeypatch):
    monkeypatch.setattr(list_memory, "MAX_USER_LIST_BYTES", 1)
    async with start_scene(protocol) as scene:
        ann, bob = await scene.add_user("ann"), await scene.add_user("bob")
        await scene.store_megabytes(14)
        ann.bytes_per_second = 3e5
        slow = [ann.open(CONFIG_MAPS) for _ in range(2)]
        await scene.run_until(lambda: all(call.status for call in slow))
        await scene.run(2)
        same_user, small = scene.add_client(ann.token), f"{CONFIG_MAPS}?labelSelector=absent"
        refused = same_user.open(CONFIG_MAPS)
        assert await scene.finish(bob.open(CONFIG_MAPS), same_user.open(small)) == [200, 200]
        assert await scene.finish(same_user.open(f"{CONFIG_MAPS}/large-0")) == [200]
        await scene.run(WAIT_SECONDS - 2)
        waiting = same_user.open(CONFIG_MAPS)
        assert refused.status is None
        assert await scene.finish(refused) == [429]
        assert waiting.status is None
        ann.bytes_per_second = 1e9
        assert set(await scene.finish(*slow, waiting)) == {200}


@both_protocols
async def test_downloads_share_a_slow_link(protocol):
    async with start_scene(protocol, send_buffer=64 << 10) as scene:
        client = await scene.add_user("ann")
        await scene.store_megabytes(4)
        client.bytes_per_second, lists = 1e6, [client.open(CONFIG_MAPS) for _ in range(3)]
        await scene.run_until(lambda: any(call.outcome for call in lists))
        assert min(len(call.received) for call in lists) > 2_000_000


@asynccontextmanager
async def start_relay(protocol):
    """A server with the API server's monitor, whose responses are relays of a quiet or a busy log."""

    async def relay_log(request):
        server.connection_table.identify(request.transport, "ann")
        if (stream := get_http2_stream(request)) is not None:
            stream.identify("ann", exempt=False)
        response = web.StreamResponse()
        await response.prepare(request)
        while True:
            await response.write(b"line\n" if request.path == "/quiet" else bytes(32 << 10))
            if request.path == "/quiet":
                await asyncio.sleep(0.5)

    time, server = ManualTime(), Http2WebServer(relay_log)
    server.blocking_observer = SlowReaderMonitor()
    clients = RawClients(server.listen(await bind_sockets(host="127.0.0.1", port=0)).port)
    async with Scene(SimpleNamespace(time=time, clients=clients), protocol) as scene:
        yield scene, server
    await server.close(0)


@both_protocols
@pytest.mark.parametrize("speed", [100_000, 1_000_000])
async def test_quiet_logs_continue_beside_a_download(protocol, speed):
    async with start_relay(protocol) as (scene, _):
        client = scene.add_client("")
        logs = [client.open("/quiet") for _ in range(MAX_USER_UNREAD_BYTES // RELAY_BYTES + 8)]
        await scene.run(1)
        client.bytes_per_second, download = speed, client.open("/busy")
        await scene.run(2 * PROGRESS_SECONDS)
        client.cancel(download)
        client.bytes_per_second, sizes = 1e9, [len(log.received) for log in logs]
        await scene.run(2)
        assert all(not log.outcome and len(log.received) > size for log, size in zip(logs, sizes, strict=True))


async def test_the_streams_of_a_connection_that_is_not_read_are_cut_to_the_budget():
    async with start_relay("http2") as (scene, server):
        client, count = scene.add_client(""), MAX_USER_UNREAD_BYTES // RELAY_BYTES
        client.bytes_per_second = 0
        for _ in range(2 * count):
            client.open("/busy")
        await scene.run(PROGRESS_SECONDS + 3 * CHECK_SECONDS)
        assert count // 2 < server.get_usage("ann").streams < count


class SlowConnection:
    """A blocked connection whose client keeps reading."""

    def __init__(self, monitor, caller, size):
        self.caller, self._size, self.is_aborted = caller, size, False
        monitor.add_blocked(self, self, asyncio.get_running_loop().time)

    def get_extra_info(self, name):
        return self._size

    def get_write_buffer_size(self):
        return 0

    def abort(self):
        self.is_aborted = True


@pytest.mark.parametrize("excess", [0, 1])
async def test_slow_readers_outside_lists_have_an_upper_limit(excess):
    time, monitor = ManualTime(), SlowReaderMonitor()
    connections = [SlowConnection(monitor, "ann", size) for size in (MAX_SLOW_BYTES - 1, 1 + excess)]
    await time.advance(CHECK_SECONDS)
    assert [connection.is_aborted for connection in connections] == [bool(excess), False]


async def test_slow_lists_do_not_count_against_the_upper_limit():
    time, monitor = ManualTime(), SlowReaderMonitor()
    listing, log = (SlowConnection(monitor, "ann", size) for size in (MAX_SLOW_BYTES, 1))
    blocked, request = SimpleNamespace(write=lambda data: asyncio.Event().wait()), SimpleNamespace(transport=listing)
    stream = MonitoredStream(monitor, blocked, request, "ann", lambda: MAX_SLOW_BYTES, is_list=True)
    write = asyncio.create_task(stream.write(b""))
    await time.advance(CHECK_SECONDS)
    write.cancel()
    assert (listing.is_aborted, log.is_aborted) == (False, False)
