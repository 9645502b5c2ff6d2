"""The limits of HTTP/1.1 and HTTP/2, on the server that Ingresses and Gateways use."""

import gzip

import pytest
from aiohttp import web
from h2.errors import ErrorCodes
from h2.settings import SettingCodes

from orchestrator.http.http2.connection import MAX_STREAMS
from orchestrator.http.http2.usage import MAX_ADDRESS_STREAMS, MAX_ADDRESS_UNREAD_BYTES, AddressUsage
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.limits.timeouts import HEAD_SECONDS, IDLE_SECONDS, STALL_SECONDS
from orchestrator.http.limits.web_server import (
    LARGE_HEAD_BYTES,
    MAX_HEAD_BYTES,
    MAX_HEADER_BYTES,
    MAX_LARGE_HEADS,
    LimitedConnection,
    LimitedWebServer,
)
from orchestrator.http.server import HTTP2_PREFACE
from tests.http.limits.clients import ManualTime, run_until, settle
from tests.http.limits.harness import Http2Caller, handle_request, start_server
from tests.http.limits.transports import listen_for_clients

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("each_transport")]
GET = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"


@pytest.mark.parametrize(
    ("sent", "seconds"),
    [
        (b"", HEAD_SECONDS),
        (b"PRI * ", HEAD_SECONDS),
        (HTTP2_PREFACE, HEAD_SECONDS),
        (GET[:-2], HEAD_SECONDS),
        (GET, IDLE_SECONDS),
        (b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{", STALL_SECONDS),
    ],
    ids=["nothing", "half a preface", "no stream", "half a head", "idle", "half a body"],
)
async def test_a_silent_client_is_disconnected(sent, seconds):
    async with start_server() as (time, _, clients):
        client = await clients.connect().send(sent)
        await time.advance(seconds - 1)
        assert not client.is_closed
        await time.advance(2)
        assert client.is_closed


async def test_trickling_bytes_do_not_extend_the_time_for_a_later_head():
    async with start_server() as (time, _, clients):
        client = await clients.connect().send(GET)
        await client.send(b"GET /")
        await time.advance(HEAD_SECONDS - 1)
        await client.send(b"a")
        assert not client.is_closed
        await time.advance(2)
        assert client.is_closed
        assert b"408 Request Timeout" in client.received


async def test_a_slow_upload_continues_while_it_makes_progress():
    async with start_server() as (time, _, clients):
        client = await clients.connect().send(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\n")
        for _ in range(3):
            await time.advance(STALL_SECONDS - 1)
            await client.send(b"x")
        assert client.read().endswith(b"xxx")


async def test_a_slow_handler_and_a_quiet_websocket_keep_their_connections():
    upgrade = b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s==\r\n"
    upload = b"POST /wait HTTP/1.1\r\nHost: a\r\nContent-Length: 999999\r\n\r\n" + bytes(200_000)
    async with start_server() as (time, server, clients):
        await clients.connect().send(b"GET /wait HTTP/1.1\r\nHost: a\r\n\r\n")
        await clients.connect().send(b"GET /socket HTTP/1.1\r\nHost: a\r\n" + upgrade % (b"A" * 22) + b"\r\n")
        await clients.connect().send(upload)
        await time.advance(10 * IDLE_SECONDS)
        assert await clients[1].read_status() == 101
        assert not any(client.is_closed for client in clients)
        for connection in server.connections:
            connection.transport.abort()


async def test_a_client_that_does_not_read_is_disconnected(monkeypatch):
    # The kernel fills the client's window with a delay in real time, which would be progress at any time of the test.
    monkeypatch.setattr("orchestrator.http.limits.progress.count_kernel_bytes", lambda transport, request: 0)
    async with start_server() as (time, server, clients):
        await clients.connect().send(b"GET /endless HTTP/1.1\r\nHost: a\r\n\r\n")
        await time.advance(STALL_SECONDS - 1)
        assert len(server.connection_table) == 1
        await time.advance(2)
        assert len(server.connection_table) == 0


async def test_requests_and_limits_work_without_the_private_queue_of_aiohttp(monkeypatch):
    assert "_messages" in web.RequestHandler.__slots__
    monkeypatch.setattr(LimitedConnection, "_get_waiting_requests", lambda self: ())
    body = bytes(2 * MAX_HEAD_BYTES)
    async with start_server() as (_, _, clients):
        client = await clients.connect().send(
            b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % len(body) + body
        )
        await run_until(lambda: client.is_closed or client.received.endswith(body))
        assert not client.is_closed
    await test_a_head_has_a_limited_size()


async def test_a_head_has_a_limited_size():
    start = b"GET / HTTP/1.1\r\nHost: a\r\n" + b"X: %s\r\n" % (b"x" * 60_000) * 17 + b"Y: "
    async with start_server() as (_, _, clients):
        allowed = await clients.connect().send(start.ljust(MAX_HEAD_BYTES - 4, b"y") + b"\r\n\r\n")
        assert await allowed.read_status() == 200
        refused = await clients.connect().send(start.ljust(MAX_HEAD_BYTES + 1, b"y"))
        assert await refused.read_status() == 431
        complete = await clients.connect().send(start.ljust(MAX_HEAD_BYTES, b"y") + b"\r\n\r\n")
        assert await complete.read_status() == 431


@pytest.mark.parametrize(("size", "status"), [(MAX_HEADER_BYTES - 1, 200), (MAX_HEADER_BYTES + 1, 431)])
async def test_a_header_has_a_limited_size_and_a_bad_request_is_not_logged(size, status, caplog):
    async with start_server() as (_, _, clients):
        client = await clients.connect().send(GET[:-2] + b"X: %s\r\n\r\n" % (b"x" * size))
        assert await client.read_status() == status
    assert not caplog.records


async def test_few_connections_may_buffer_a_large_head():
    async with start_server() as (_, _, clients):
        for _ in range(MAX_LARGE_HEADS):
            await clients.connect().send(b"GET /".ljust(LARGE_HEAD_BYTES + 1, b"a"))
        await clients.connect().send(b"GET /".ljust(LARGE_HEAD_BYTES, b"a"))
        assert not any(client.is_closed for client in clients)
        assert await (await clients[-1].send(b"a")).read_status() == 429
        upload = b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 500000\r\n\r\n" + bytes(500_000)
        assert await (await clients.connect().send(upload)).read_status() == 200


async def test_a_compressed_body_reaches_a_proxy_unchanged():
    body = gzip.compress(bytes(1 << 20))
    head = b"POST / HTTP/1.1\r\nHost: a\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(body)
    async with start_server() as (_, _, clients):
        assert (await clients.connect().send(head + body)).read().endswith(body)


async def test_an_address_with_too_many_connections_gets_429():
    async with start_server(ConnectionTable(max_per_caller=1)) as (_, _, clients):
        sources = ("127.0.0.1", "127.0.0.1", "127.0.0.2")
        assert [await (await clients.connect(source).send(GET)).read_status() for source in sources] == [200, 429, 200]
        assert [client.is_closed for client in clients] == [False, True, False]


@pytest.mark.parametrize(
    ("path", "content_type", "resets"),
    [
        ("/", "text/plain", [ErrorCodes.CANCEL]),
        ("/endless", "text/plain", [ErrorCodes.CANCEL]),
        ("/", "application/grpc", []),
    ],
)
async def test_a_stalled_http2_stream_is_reset_unless_it_is_grpc(path, content_type, resets):
    async with start_server() as (time, _, clients):
        caller = Http2Caller(clients.connect())
        caller.open_stream(path, content_type)
        await caller.exchange_frames()
        await time.advance(STALL_SECONDS - 1)
        assert await caller.exchange_frames() == []
        await time.advance(2)
        await run_until(lambda: len(caller.receive_frames()) >= len(resets))  # The kernel delivers in real time.
        assert await caller.exchange_frames() == resets
        await time.advance(IDLE_SECONDS + 1)
        assert caller.client.is_closed == bool(resets)


@pytest.mark.parametrize("reads_stream", [False, True])
async def test_only_progress_of_the_stream_itself_postpones_its_reset(reads_stream):
    async with start_server() as (time, server, clients):
        caller = Http2Caller(clients.connect())
        caller.frames.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 1000})
        stream = caller.open_stream("/endless", end=True)
        await caller.exchange_frames()
        await time.advance(STALL_SECONDS - 1)
        caller.frames.increment_flow_control_window(1000, stream if reads_stream else None)
        assert await caller.exchange_frames() == []
        await time.advance(2)
        assert server._http2_usage["127.0.0.1"] == AddressUsage(1 if reads_stream else 0)


async def test_a_larger_initial_window_resumes_a_blocked_response():
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        caller.frames.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 0})
        caller.open_stream("/endless", end=True)
        await caller.exchange_frames()
        caller.frames.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 1000})
        await caller.client.send(caller.frames.data_to_send())
        await run_until(lambda: bytes(1000) in caller.client.read())


@pytest.mark.slow
async def test_the_connections_of_an_address_share_a_limit_of_streams():
    async with start_server() as (_, _, clients):
        for start in range(0, MAX_ADDRESS_STREAMS, MAX_STREAMS):
            caller = Http2Caller(clients.connect())
            await caller.exchange_frames()
            for _ in range(min(MAX_STREAMS, MAX_ADDRESS_STREAMS - start)):
                caller.open_stream("/wait", end=True)
            assert await caller.exchange_frames() == []
        refused = caller.open_stream("/wait", end=True)
        assert (await caller.exchange_frames(), caller.statuses) == ([], {refused: 429})


async def test_the_connections_of_an_address_share_a_limit_of_unread_bytes():
    async with start_server() as (_, server, clients):
        other_connections_bytes = MAX_ADDRESS_UNREAD_BYTES - 1000
        usage = server._http2_usage["127.0.0.1"] = AddressUsage(unread_bytes=other_connections_bytes)
        caller = Http2Caller(clients.connect())
        stream = caller.open_stream("/wait")
        caller.frames.send_data(stream, bytes(1000))
        assert await caller.exchange_frames() == []
        caller.frames.send_data(stream, b"x")
        assert (await caller.exchange_frames(), caller.statuses) == ([], {stream: 429})
        caller.frames.end_stream(stream)
        await caller.exchange_frames()
        assert usage == AddressUsage(0, other_connections_bytes)


async def test_a_server_that_lets_streams_pause_still_cuts_an_unread_complete_response():
    async def send_large_response(request):
        return web.Response(body=bytes(16 << 20))

    time, server = ManualTime(), LimitedWebServer(send_large_response)
    with await listen_for_clients(server) as clients:
        await clients.connect().send(GET)
        await time.advance(STALL_SECONDS - 1)
        assert len(server.connection_table) == 1
        await time.advance(2)
        assert len(server.connection_table) == 0
    await server.close(0.1)


async def test_a_closed_server_ends_a_connection_whose_transport_cannot_be_aborted():
    server = LimitedWebServer(handle_request)
    with await listen_for_clients(server) as clients:
        client = await clients.connect().send(b"G")
        [connection] = server.connections
        connection.transport = None  # aiohttp forgets a TLS transport while asyncio waits for the client to close TLS.
        await server.close(0.1)
        await settle()
        assert client.is_closed
        assert len(server.connection_table) == 0


async def test_aborting_ends_the_connections_of_open_requests():
    server = LimitedWebServer(handle_request)
    with await listen_for_clients(server) as clients:
        client = await clients.connect().send(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n")
        server.abort_connections()
        await settle()
        assert client.is_closed
    await server.close(0.1)
