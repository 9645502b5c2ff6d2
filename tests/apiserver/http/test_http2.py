"""Authentication and limits apply to each HTTP/2 stream, and leave the other streams of the connection alone."""

import asyncio
import json
from collections import defaultdict
from types import SimpleNamespace

import pytest
from h2 import events
from h2.errors import ErrorCodes

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import READERS
from orchestrator.apiserver.http.limits.bodies import MAX_USER_LARGE_BODIES
from orchestrator.apiserver.http.session_requests import RECHECK_SECONDS
from orchestrator.http.http2.connection import MAX_HEADER_BYTES, MAX_UNREAD, STREAM_WINDOW
from orchestrator.http.http2.frames import FrameMachine
from orchestrator.http.http2.usage import MAX_ADDRESS_STREAMS, RESERVED_STREAMS
from orchestrator.http.limits.timeouts import STALL_SECONDS
from orchestrator.http.limits.web_server import LARGE_HEAD_BYTES, MAX_LARGE_HEADS
from orchestrator.ui.routes import LOGOUT_PATH
from tests.apiserver.harness import config_map
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import run_until

pytestmark = pytest.mark.real_loop
WATCH = f"{CONFIG_MAPS}?watch=1"


class Caller:
    """A client that never extends the window of a stream."""

    def __init__(self, server):
        self.socket, self.frames, self.must_leave = server.clients.connect(), FrameMachine(client=True), False
        self.streams = defaultdict(lambda: SimpleNamespace(status=None, body=b"", ended=False, reset=None))
        self.frames.initiate_connection()
        self.frames.increment_flow_control_window(1 << 30)

    def open(self, token, path, method="GET"):
        number = self.frames.get_next_available_stream_id()
        headers = {":method": method, ":scheme": "http", ":authority": "a", ":path": path}
        headers |= {"authorization": f"Bearer {token}"} if token else {}
        self.frames.send_headers(number, list(headers.items()), end_stream=method != "POST")
        self.streams[number].number = number
        return self.streams[number]

    async def request(self, *arguments):
        stream = self.open(*arguments)
        await self.wait(lambda: stream.status or stream.reset)
        return stream

    async def upload(self, stream, data):
        for start in range(0, len(data), 16_384):
            if self.frames.local_flow_control_window(stream.number) < 16_384:
                await self.wait(lambda: self.frames.local_flow_control_window(stream.number) >= 16_384)
            self.frames.send_data(stream.number, data[start : start + 16_384])

    async def wait(self, condition):
        await self.socket.send(self.frames.data_to_send())
        await run_until(lambda: self._receive() or condition())

    def _receive(self):
        for event in self.frames.receive_data(bytes(self.socket.read())):
            match event:
                case events.ResponseReceived():
                    self.streams[event.stream_id].status = int(event.headers[0][1])
                case events.DataReceived():
                    self.streams[event.stream_id].body += event.data
                case events.StreamEnded():
                    self.streams[event.stream_id].ended = True
                case events.StreamReset():
                    self.streams[event.stream_id].reset = event.error_code
                case events.ConnectionTerminated():
                    self.must_leave = True
        self.socket.received.clear()


async def test_each_stream_has_its_own_user():
    async with start_secured_server() as server:
        tokens, caller = [await server.create_user("a", "cluster-admin"), await server.create_user("b")], Caller(server)
        assert [(await caller.request(token, CONFIG_MAPS)).status for token in tokens * 2] == [200, 403] * 2
        assert not caller.must_leave


@pytest.mark.parametrize("is_mitigated", [True, False])
@pytest.mark.parametrize(("other_token", "status"), [("", 200), ("wrong", 401)])
async def test_an_unauthenticated_request_is_the_last_of_its_connection(other_token, status, is_mitigated):
    features = READERS["features"]({"feature-gates": f"UnauthenticatedHTTP2DOSMitigation={is_mitigated}"})
    async with start_secured_server(ServerConfig(features=features)) as server:
        token, caller = await server.create_user("a", "cluster-admin"), Caller(server)
        watch = await caller.request(token, WATCH)
        assert (await caller.request(other_token, "/livez")).status == status
        caller.frames.reset_stream(caller.open(token, "/livez").number)
        later = await caller.request(token, "/livez")
        assert caller.must_leave == (later.reset == ErrorCodes.REFUSED_STREAM) == is_mitigated
        await server.api.create("configmaps", config_map("later"))
        await caller.wait(lambda: b"later" in watch.body)


async def test_an_unread_watch_is_reset_without_holding_up_its_neighbours():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a", "cluster-admin"), Caller(server)
        unread, read = await caller.request(token, WATCH), await caller.request(token, WATCH)
        caller.frames.increment_flow_control_window(1 << 20, read.number)
        await server.api.create("configmaps", config_map("large", data="x" * 100_000))
        await server.api.create("configmaps", config_map("later"))
        await caller.wait(lambda: b"later" in read.body and unread.body)
        for seconds, reset in ((1, None), (STALL_SECONDS - 1, None), (1, ErrorCodes.INTERNAL_ERROR)):
            await server.time.advance(seconds)
            assert (await caller.request(token, "/livez")).status == 200
            assert (unread.reset, read.reset) == (reset, None)


async def test_the_end_of_a_session_resets_only_its_streams():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a", "cluster-admin"), Caller(server)
        session = await server.log_in(token)
        revoked, other = await caller.request(session, WATCH), await caller.request(token, WATCH)
        assert (await server.call(session, LOGOUT_PATH, "POST"))[0] < 300
        await server.time.advance(RECHECK_SECONDS)
        await caller.wait(lambda: revoked.reset)
        await server.api.create("configmaps", config_map("later"))
        await caller.wait(lambda: b"later" in other.body)


async def test_a_retired_key_closes_the_connection():
    async with start_secured_server() as server:
        caller = Caller(server)
        await caller.request(await server.create_user("a", "cluster-admin"), WATCH)
        server.api.http_server._end_retired_access(set())
        await run_until(lambda: caller.socket.is_closed)


async def test_streams_are_counted_by_user():
    async with start_secured_server() as server:
        busy, other = [await server.create_user(name, "cluster-admin") for name in ("busy", "other")]
        usage, caller = server.api.http_server._server.get_usage("system:serviceaccount:default:busy"), Caller(server)
        usage.streams = MAX_ADDRESS_STREAMS - 1
        watches = [await caller.request(token, WATCH) for token in (busy, busy, other)]
        assert [watch.status for watch in watches] == [200, 429, 200]
        caller.frames.reset_stream(watches[0].number)
        await caller.wait(lambda: usage.streams == MAX_ADDRESS_STREAMS - 1)


async def test_unidentified_streams_cannot_lock_out_a_user():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a"), Caller(server)
        usage = server.api.http_server._server.get_usage(None)
        usage.streams = MAX_ADDRESS_STREAMS
        for refused in (1, 0):
            streams = [caller.open(token, "/livez") for _ in range(RESERVED_STREAMS + 1)]
            await caller.wait(lambda: all(stream.status or stream.reset for stream in caller.streams.values()))
            assert sum(stream.status != 200 for stream in streams) == refused


async def test_a_user_may_send_headers_as_large_as_in_http1():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a"), Caller(server)
        await caller.request(token, "/livez")
        assert (await caller.request(token, "/livez?" + "a" * 2 * MAX_HEADER_BYTES)).status == 200


async def test_unfinished_frames_count_as_large_heads():
    async with start_secured_server() as server:
        callers = [Caller(server) for _ in range(MAX_LARGE_HEADS + 1)]
        for caller in callers:
            frame = b"\xff\xff\xff\x01\x00\x00\x00\x00\x01" + bytes(2 * LARGE_HEAD_BYTES)
            await caller.socket.send(caller.frames.data_to_send() + frame)
        await run_until(lambda: sum(caller.socket.is_closed for caller in callers) == 1)


async def test_many_frames_are_spread_over_iterations_of_the_event_loop():
    async with start_secured_server() as server:
        caller, counts = Caller(server), set()
        for _ in range(1500):
            caller.frames.ping(b"12345678")
        sending = asyncio.create_task(caller.socket.send(caller.frames.data_to_send()))
        await run_until(lambda: counts.add(caller.socket.read().count(b"12345678")) or 1500 in counts)
        await sending
        assert len(counts) > 3


@pytest.mark.slow
async def test_waiting_bodies_do_not_block_the_bodies_that_are_read():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a", "cluster-admin"), Caller(server)
        first = caller.open(token, CONFIG_MAPS, "POST")
        for _ in range(MAX_USER_LARGE_BODIES + MAX_UNREAD // STREAM_WINDOW + 8):
            await caller.upload(caller.open(token, CONFIG_MAPS, "POST"), bytes(STREAM_WINDOW))
        await caller.upload(first, json.dumps(config_map("large", data="x" * 900_000)).encode())
        caller.frames.end_stream(first.number)
        await caller.wait(lambda: first.status)
        assert first.status == 201


async def test_a_stopping_server_ends_watches_and_finishes_requests():
    async with start_secured_server() as server:
        token, caller = await server.create_user("a", "cluster-admin"), Caller(server)
        write, watch = caller.open(token, CONFIG_MAPS, "POST"), await caller.request(token, WATCH)
        stopping = asyncio.create_task(server.api.system.stop_actor(server.api.system.ref("http-server")))
        await caller.wait(lambda: watch.ended and caller.must_leave)
        caller.frames.send_data(write.number, json.dumps(config_map("last")).encode(), end_stream=True)
        await caller.wait(lambda: write.ended)
        await stopping
        assert write.status == 201
