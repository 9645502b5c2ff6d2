"""An error or a refusal of one HTTP/2 stream leaves the other streams of its connection alone."""

import pytest
from h2.errors import ErrorCodes
from hyperframe.frame import DataFrame, HeadersFrame, PriorityFrame, WindowUpdateFrame

from orchestrator.http.http2.connection import CONNECTION_WINDOW
from orchestrator.http.http2.header_coding import LiteralEncoder
from orchestrator.http.http2.usage import AddressUsage
from orchestrator.http.limits.table import (
    LARGE_HEAD_BYTES,
    LINGER_SECONDS,
    MAX_ADDRESS_STREAMS,
    MAX_HEAD_BYTES,
    MAX_HEADER_BYTES,
    MAX_LARGE_HEADS,
    STREAM_WINDOW,
)
from tests.http.limits.clients import run_until
from tests.http.limits.harness import Http2Caller, start_server

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("each_transport")]
FRAME = bytes(16_384)


async def assert_stream_continues(caller, number):
    caller.frames.send_data(number, b"echo", end_stream=True)
    await caller.exchange_frames()
    assert caller.statuses[number] == 200


@pytest.mark.parametrize(
    ("length", "frame"),
    [
        ("1", DataFrame(3, b"ab", flags=["END_STREAM"])),
        ("3", DataFrame(3, b"ab", flags=["END_STREAM"])),
        ("many", None),
        ("9" * 5000, None),
        ("2", WindowUpdateFrame(3, 0)),
        ("2", PriorityFrame(3, depends_on=3)),
        ("2", HeadersFrame(3, b"", flags=["END_HEADERS"])),
    ],
    ids=[
        "long body",
        "short body",
        "no number",
        "huge number",
        "empty window update",
        "own dependency",
        "trailers without an end",
    ],
)
async def test_a_malformed_stream_is_reset_alone(length, frame):
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        neighbour = caller.open_stream("/")
        caller.open_stream("/", headers=[("content-length", length)])
        await caller.client.send(caller.frames.data_to_send() + (frame.serialize() if frame else b""))
        assert await caller.exchange_frames() == [ErrorCodes.PROTOCOL_ERROR]
        await assert_stream_continues(caller, neighbour)


@pytest.mark.parametrize(
    "frame",
    [WindowUpdateFrame(0, 0), HeadersFrame(1, b"\xff\xff\xff", flags=["END_HEADERS", "END_STREAM"])],
    ids=["empty window update", "undecodable trailers"],
)
async def test_an_error_in_the_shared_state_ends_the_connection(frame):
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        caller.open_stream("/")
        await caller.client.send(caller.frames.data_to_send() + frame.serialize())
        await run_until(lambda: caller.client.is_closed)


@pytest.mark.slow
async def test_the_data_of_malformed_streams_returns_to_the_window_of_the_connection():
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        await caller.exchange_frames()
        for _ in range(CONNECTION_WINDOW // len(FRAME) + 1):
            caller.frames.send_data(caller.open_stream("/", headers=[("content-length", "1")]), FRAME)
            await caller.exchange_frames()
        await assert_stream_continues(caller, caller.open_stream("/"))


async def test_a_refused_upload_may_be_sent_to_its_end():
    async with start_server() as (_, server, clients):
        caller = Http2Caller(clients.connect())
        upload = caller.open_stream("/refuse")
        for _ in range(3 * STREAM_WINDOW // len(FRAME)):
            caller.frames.send_data(upload, FRAME)
            await caller.exchange_frames()
        caller.frames.end_stream(upload)
        assert (await caller.exchange_frames(), caller.statuses) == ([], {upload: 403})
        assert server.get_usage("127.0.0.1") == AddressUsage()


async def test_a_refused_upload_that_ends_before_its_length_is_reset_without_an_error():
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        upload = caller.open_stream("/refuse", headers=[("content-length", "100")])
        await caller.exchange_frames()
        await caller.client.send(DataFrame(upload, b"ab", flags=["END_STREAM"]).serialize())
        assert (await caller.exchange_frames(), caller.statuses) == ([ErrorCodes.NO_ERROR], {upload: 403})


async def test_a_refused_upload_is_reset_without_an_error_when_its_time_is_over():
    async with start_server() as (time, server, clients):
        caller = Http2Caller(clients.connect())
        upload = caller.open_stream("/refuse")
        await caller.exchange_frames()
        await time.advance(LINGER_SECONDS - 1)
        assert (await caller.exchange_frames(), caller.statuses) == ([], {upload: 403})
        assert server.get_usage("127.0.0.1") == AddressUsage(streams=1)
        await time.advance(1)
        assert await caller.exchange_frames() == [ErrorCodes.NO_ERROR]


async def test_a_refused_upload_does_not_linger_beyond_the_limit_of_streams():
    async with start_server() as (_, server, clients):
        usage, caller = server.get_usage("127.0.0.1"), Http2Caller(clients.connect())
        usage.streams = MAX_ADDRESS_STREAMS
        upload = caller.open_stream("/")
        assert (await caller.exchange_frames(), caller.statuses) == ([ErrorCodes.NO_ERROR], {upload: 429})
        assert usage.streams == MAX_ADDRESS_STREAMS


@pytest.mark.slow
async def test_few_streams_of_callers_without_a_user_may_have_a_large_head():
    async with start_server() as (_, server, clients):
        caller = Http2Caller(clients.connect())
        headers = [("padding", "a" * 2000)] * (LARGE_HEAD_BYTES // 2000 + 1)
        *admitted, refused = [caller.open_stream("/", headers=headers) for _ in range(MAX_LARGE_HEADS + 1)]
        await caller.exchange_frames()
        assert caller.statuses == {refused: 429}
        await assert_stream_continues(caller, admitted[0])
        assert len(server.large_heads) == MAX_LARGE_HEADS - 1


@pytest.mark.parametrize(("count", "status"), [(MAX_HEAD_BYTES // 2001 - 1, 200), (MAX_HEAD_BYTES // 2001 + 1, 431)])
async def test_a_head_beyond_the_limit_gets_431(count, status):
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        neighbour, long = (
            caller.open_stream("/"),
            caller.open_stream("/", end=True, headers=[("x", "a" * 2000)] * count),
        )
        assert (await caller.exchange_frames(), caller.statuses) == ([], {long: status})
        await assert_stream_continues(caller, neighbour)


@pytest.mark.parametrize(
    "headers", [[("x", "~" * (MAX_HEADER_BYTES + 1))], [("x", "~" * 60_000)] * 18], ids=["one", "all"]
)
async def test_large_headers_that_do_not_compress_get_431(headers):
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        caller.frames.encoder = LiteralEncoder()
        neighbour, long = caller.open_stream("/"), caller.open_stream("/", end=True, headers=headers)
        assert (await caller.exchange_frames(), caller.statuses) == ([], {long: 431})
        await assert_stream_continues(caller, neighbour)
