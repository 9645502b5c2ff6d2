"""What a client of exec or port-forward can make the server buffer."""

import asyncio
import zlib

import pytest

from orchestrator.apiserver.streaming.ports import MAX_CONNECTIONS, MAX_PENDING_BYTES, SpdyPortForwarder
from orchestrator.apiserver.streaming.remote_spdy import MAX_EARLY_BYTES, MAX_STREAMS, SpdyStreams
from orchestrator.http.spdy import (
    DICTIONARY,
    FRAME_OVERHEAD_BYTES,
    MAX_FRAME_BYTES,
    MAX_HEADER_BLOCK_BYTES,
    SpdyConnection,
    SpdyError,
)
from tests.http.spdy_frames import syn_stream

FULL_CHUNK = bytes(MAX_FRAME_BYTES - FRAME_OVERHEAD_BYTES)
"""Data that counts as exactly one full frame."""


class ScriptedConnection:
    """An upgraded connection whose client sends ``frames``."""

    closed = False

    def __init__(self, frames=()):
        self._frames = frames

    async def iter_received(self):
        for frame in self._frames:
            yield frame

    async def send_bytes(self, data):
        pass


class UnreadPortForwarder(SpdyPortForwarder):
    """A port-forward to a pod that reads nothing."""

    async def _run_connection(self, channel, port):
        pass


def test_a_frame_is_refused_by_its_declared_size():
    spdy = SpdyConnection()
    assert len(spdy.receive(spdy.data_frame(1, bytes(MAX_FRAME_BYTES)))) == 1
    with pytest.raises(SpdyError, match="at most"):
        spdy.receive(spdy.data_frame(1, bytes(MAX_FRAME_BYTES + 1))[:8])


def test_headers_are_limited_by_their_decompressed_size():
    def receive_block(size):
        frame = syn_stream(1, {"a": "x" * (size - 13)}, zlib.compressobj(zdict=DICTIONARY))
        return SpdyConnection().receive(frame)

    assert len(receive_block(MAX_HEADER_BLOCK_BYTES)) == 1
    with pytest.raises(SpdyError, match="at most"):
        receive_block(MAX_HEADER_BLOCK_BYTES + 1)


async def open_exec_streams(stream_count, early_chunks):
    client = SpdyConnection()
    frames = [client.syn_stream_frame(2 * number + 1, {"streamType": "stdin"}) for number in range(stream_count - 1)]
    frames += [client.data_frame(1, chunk) for chunk in early_chunks]
    frames.append(client.syn_stream_frame(2 * stream_count + 1, {"streamType": "error"}))
    await SpdyStreams(ScriptedConnection(frames), "v4.channel.k8s.io").wait_until_opened({"stdin", "error"})


@pytest.mark.real_loop
async def test_an_exec_has_few_streams_and_buffers_little_before_they_are_open():
    chunks = [FULL_CHUNK] * (MAX_EARLY_BYTES // MAX_FRAME_BYTES)
    await open_exec_streams(MAX_STREAMS, chunks)
    with pytest.raises(SpdyError, match="streams, each opened once"):
        await open_exec_streams(MAX_STREAMS + 1, [])
    with pytest.raises(SpdyError, match="before all streams are open"):
        await open_exec_streams(2, [*chunks, b""])


@pytest.mark.parametrize("kind", ["data", "error"])
async def test_a_port_forward_has_a_limited_number_of_connections(kind):
    forwarder, client = UnreadPortForwarder(None, None, ScriptedConnection()), SpdyConnection()
    headers = {"streamType": kind, "port": "80"}
    frames = [
        client.syn_stream_frame(2 * number + 1, headers | {"requestID": str(number)})
        for number in range(MAX_CONNECTIONS + 1)
    ]
    assert await forwarder.handle_client_message(b"".join(frames[:-1]))
    with pytest.raises(ValueError, match="connections"):
        await forwarder.handle_client_message(frames[-1])
    await forwarder.close()


async def test_the_connections_of_a_port_forward_share_a_limit_of_queued_bytes():
    forwarder = UnreadPortForwarder(None, None, ScriptedConnection())
    for channel in range(MAX_PENDING_BYTES // MAX_FRAME_BYTES):
        forwarder.open_connection(channel, 80)
        await forwarder.queue_input(channel, FULL_CHUNK)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(forwarder.queue_input(0, b"x"), 3600)
    await forwarder.close()
