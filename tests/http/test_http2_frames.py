"""The frames that Podium writes itself are those of h2, and a burst's responses leave in groups."""

import asyncio

import pytest
from h2.exceptions import StreamClosedError

from orchestrator.http.http2.frames import FULL_FRAME_BYTES, FrameMachine
from orchestrator.http.http2.server import RESPONSES_PER_WRITE, ServerConnection
from tests.http.limits.clients import run_until
from tests.http.limits.harness import Http2Caller, start_server

REQUEST = [(b":method", b"POST"), (b":scheme", b"https"), (b":authority", b"a"), (b":path", b"/")]
OK = [(b":status", b"200")]
HEAD_BYTES = 20
"""The size of a block with ``OK`` and a long header ``a``, without that header's value."""
RESPONSES = {
    "no-body": [OK],
    "body": [OK, b"first", bytes(FULL_FRAME_BYTES), b""],
    "interim": [[(b":status", b"100")], OK, b"body"],
    "trailers": [OK, b"body", [(b"grpc-status", b"0")]],
    **{
        f"head-of-{size}-bytes": [[*OK, (b"a", b"b" * (size - HEAD_BYTES))]]
        for frames in (1, 3)
        for size in range(frames * FULL_FRAME_BYTES - 2, frames * FULL_FRAME_BYTES + 3)
    },
}


def receive_request(*, end):
    client, server = FrameMachine(client=True), FrameMachine(client=False)
    client.initiate_connection()
    client.queue_headers(1, REQUEST, end=end)
    server.initiate_connection()
    server.receive_data(client.data_to_send())
    return server


def describe_state(frames):
    stream = frames.streams[1]
    windows = frames.outbound_flow_control_window, stream.outbound_flow_control_window
    return frames.data_to_send(), vars(stream.state_machine), windows


@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize("name", RESPONSES)
def test_a_response_leaves_the_bytes_and_the_state_that_h2_leaves(name, has_ended):
    ours, theirs = receive_request(end=has_ended), receive_request(end=has_ended)
    for position, part in enumerate(RESPONSES[name], 1):
        is_last, is_data = position == len(RESPONSES[name]), isinstance(part, bytes)
        (ours.queue_data if is_data else ours.queue_headers)(1, part, end=is_last)
        (theirs.send_data if is_data else theirs.send_headers)(1, part, end_stream=is_last)
        assert describe_state(ours) == describe_state(theirs)


def test_nothing_is_written_to_a_stream_that_was_reset():
    server = receive_request(end=False)
    server.reset_stream(1)
    server.data_to_send()
    with pytest.raises(StreamClosedError):
        server.queue_headers(1, OK, end=False)
    with pytest.raises(StreamClosedError):
        server.queue_data(1, b"late", end=True)
    assert server.data_to_send() == b""


@pytest.mark.real_loop
@pytest.mark.parametrize("count", [1, 3, 2 * RESPONSES_PER_WRITE + 5])
async def test_responses_are_written_in_groups_and_a_whole_group_does_not_wait_for_the_loop(monkeypatch, count):
    groups, flush = [], ServerConnection.flush

    def record_group(connection):
        if connection._unflushed_responses:
            groups.append((connection._unflushed_responses, asyncio.current_task() is not None))
        flush(connection)

    monkeypatch.setattr(ServerConnection, "flush", record_group)
    async with start_server() as (_, _, clients):
        caller = Http2Caller(clients.connect())
        caller.frames.remote_settings.max_concurrent_streams = count
        caller.frames.remote_settings.acknowledge()
        numbers = [caller.open_stream("/", end=True) for _ in range(count)]
        await caller.exchange_frames()
        await run_until(lambda: not caller.receive_frames() and len(caller.statuses) == count)
    assert caller.statuses == dict.fromkeys(numbers, 200)
    assert groups == (
        [(count, True)] if count <= RESPONSES_PER_WRITE else [(RESPONSES_PER_WRITE, True)] * 2 + [(5, False)]
    )
