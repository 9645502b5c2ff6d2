"""The limits of one HTTP/2 connection."""

from types import SimpleNamespace

import pytest
from h2.errors import ErrorCodes
from h2.settings import SettingCodes

from orchestrator.http.http2.connection import (
    CONNECTION_WINDOW,
    MAX_STREAMS,
    MAX_UNFINISHED,
    MAX_UNREAD,
    MAX_UNSENT,
    STREAM_WINDOW,
    Http2Connection,
)
from tests.http.limits.clients import run_until
from tests.http.limits.harness import Http2Caller, start_server

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("each_transport")]
FRAME_BYTES = 16_384


async def connect_caller(clients):
    caller = Http2Caller(clients.connect())
    await caller.exchange_frames()
    return caller


def ignore_setting(caller, code, value):
    """Make the client behave as if the server had announced ``value``."""
    caller.frames.remote_settings[code] = value
    caller.frames.remote_settings.acknowledge()


async def send_until_blocked(caller):
    """Send a body that the handler does not read, as far as flow control allows. Returns the size."""
    stream, size = caller.open_stream("/wait"), 0
    while caller.frames.local_flow_control_window(stream):
        while window := min(caller.frames.local_flow_control_window(stream), FRAME_BYTES):
            caller.frames.send_data(stream, bytes(window))
            size += window
        assert await caller.exchange_frames() == []
    return size


@pytest.mark.slow
async def test_a_connection_has_a_limit_of_streams():
    async with start_server() as (_, _, clients):
        caller = await connect_caller(clients)
        for _ in range(MAX_STREAMS):
            caller.open_stream("/wait", end=True)
        assert await caller.exchange_frames() == []
        assert not caller.client.is_closed
        ignore_setting(caller, SettingCodes.MAX_CONCURRENT_STREAMS, MAX_STREAMS + 1)
        caller.open_stream("/wait", end=True)
        assert await caller.exchange_frames() == [ErrorCodes.REFUSED_STREAM]
        assert not caller.client.is_closed


@pytest.mark.slow
async def test_unread_bodies_block_their_stream_and_then_the_connection():
    async with start_server() as (_, _, clients):
        caller = await connect_caller(clients)
        sizes = []
        while size := await send_until_blocked(caller):
            sizes.append(size)
            assert sum(sizes) <= MAX_UNREAD + CONNECTION_WINDOW
        assert max(sizes) == STREAM_WINDOW
        assert sum(sizes) >= MAX_UNREAD


@pytest.mark.parametrize(("unsent_bytes", "is_aborted"), [(MAX_UNSENT, False), (MAX_UNSENT + 1, True)])
async def test_a_client_that_sends_frames_must_read(unsent_bytes, is_aborted):
    class ServerSide(Http2Connection):
        client = False

    connection, aborts = ServerSide(), []
    connection.transport = SimpleNamespace(
        get_write_buffer_size=lambda: unsent_bytes, abort=lambda: aborts.append(True), is_closing=lambda: False
    )
    connection.data_received(b"")
    assert bool(aborts) == is_aborted


async def test_an_unfinished_frame_is_limited():
    async with start_server() as (_, _, clients):
        caller = await connect_caller(clients)
        await caller.exchange_frames()
        frame_head = (2 * MAX_UNFINISHED).to_bytes(3) + b"\x00\x00" + (1).to_bytes(4)
        await caller.client.send(frame_head.ljust(MAX_UNFINISHED, b"\x00"))
        assert not caller.client.is_closed
        await caller.client.send(b"\x00")
        await run_until(lambda: caller.client.is_closed)
