"""The gRPC connection against the library h2, which raises on any violation of the protocol or of its limits."""

import asyncio

import pytest
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import DataReceived, PingAckReceived, RequestReceived, StreamEnded
from h2.settings import SettingCodes
from hyperframe.frame import GoAwayFrame

from orchestrator.http import grpc_client
from orchestrator.http.grpc_client import NOT_PROCESSED, OK, UNAVAILABLE, GrpcConnection, HeaderCodec


class Server:
    """The transport of ``client``. Data reaches the client in pieces that split the frames."""

    def __init__(self, settings=None):
        self.h2 = H2Connection(H2Configuration(client_side=False, header_encoding="utf-8"))
        for name, value in (settings or {}).items():
            self.h2.local_settings[name] = value
        self.h2.local_settings.acknowledge()
        self.h2.initiate_connection()
        self.events, self.is_aborted = [], False
        self.client = GrpcConnection(HeaderCodec("http", "server"))
        self.client.connection_made(self)

    def is_closing(self):
        return self.is_aborted

    def abort(self):
        self.is_aborted = True

    def write(self, data):
        for event in self.h2.receive_data(data):
            self.events.append(event)
            if isinstance(event, DataReceived):
                self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)

    def select(self, kind):
        return [event for event in self.events if isinstance(event, kind)]

    def flush(self):
        while data := self.h2.data_to_send():
            for start in range(0, len(data), 50):
                self.client.data_received(data[start : start + 50])

    async def start_calls(self, *requests, token=""):
        task = asyncio.create_task(self.client.call_all("/Service/Method", requests, token, 10))
        await asyncio.sleep(0)
        self.flush()
        return task

    def respond(self, stream, status=OK, reason=""):
        """Respond with the last three bytes of the request."""
        assert stream in [event.stream_id for event in self.select(StreamEnded)]
        request = b"".join(event.data for event in self.select(DataReceived) if event.stream_id == stream)
        assert int.from_bytes(request[:5]) == len(request) - 5
        self.h2.send_headers(stream, [(":status", "200")])
        self.h2.send_data(stream, b"\0\0\0\0\3" + request[-3:], pad_length=7)
        self.h2.send_headers(stream, [("grpc-status", str(status)), ("grpc-message", reason)], end_stream=True)
        self.flush()


@pytest.mark.parametrize("window", [5000, 1 << 20])
async def test_calls_wait_for_the_servers_limits_on_streams_and_bytes(window):
    server = Server({SettingCodes.MAX_CONCURRENT_STREAMS: 2, SettingCodes.INITIAL_WINDOW_SIZE: window})
    calls = await server.start_calls(b"one" * 40_000, b"two", b"six")
    for stream in (3, 5, 1):
        server.respond(stream)
    assert [(call.status, call.response) for call in await calls] == [(OK, b"one"), (OK, b"two"), (OK, b"six")]


async def test_cached_headers_follow_the_changes_of_the_compression_table():
    server = Server()
    for number, status in enumerate([0, 0, 0, 5, 5, 0, 7, 7, 5, 0]):
        calls = await server.start_calls(b"one", token=f"token-{status}")
        server.respond(2 * number + 1, status, f"code%20{status}")
        assert [(call.status, call.reason) for call in await calls] == [(status, f"code {status}" if status else "")]
        assert dict(server.select(RequestReceived)[-1].headers)["authorization"] == f"token-{status}"


async def test_only_calls_that_the_server_cannot_have_begun_count_as_not_processed():
    server = Server()
    calls = await server.start_calls(*[b"one"] * 5)
    server.h2.reset_stream(1, 7)
    server.h2.reset_stream(3, 2)
    server.h2.send_headers(5, [(":status", "502")], end_stream=True)
    server.client.data_received(GoAwayFrame(last_stream_id=7).serialize())
    server.respond(7)
    assert [call.status for call in await calls] == [NOT_PROCESSED, UNAVAILABLE, UNAVAILABLE, OK, NOT_PROCESSED]
    assert server.is_aborted


async def test_a_timeout_closes_the_connection():
    server = Server({SettingCodes.MAX_CONCURRENT_STREAMS: 1})
    calls = await server.start_calls(b"sent", b"waiting")
    assert [call.status for call in await calls] == [UNAVAILABLE, NOT_PROCESSED]
    assert server.is_aborted


async def test_a_connection_closes_after_its_last_stream_identifier(monkeypatch):
    monkeypatch.setattr(grpc_client, "MAX_STREAM_ID", 1)
    server = Server()
    calls = await server.start_calls(b"one", b"two")
    server.respond(1)
    assert [call.status for call in await calls] == [OK, NOT_PROCESSED]
    assert server.is_aborted


async def test_the_response_to_a_call_may_be_larger_than_the_window(monkeypatch):
    monkeypatch.setattr(grpc_client, "WINDOW_BYTES", 10_000)
    server = Server()
    calls = await server.start_calls(b"one")
    server.h2.send_headers(1, [(":status", "200")])
    for chunk in [(100_000).to_bytes(5), *[bytes(5000)] * 20]:
        server.h2.send_data(1, chunk)
        server.flush()
    server.h2.send_headers(1, [("grpc-status", "0")], end_stream=True)
    server.flush()
    assert [call.response for call in await calls] == [bytes(100_000)]


async def test_a_streamed_response_may_be_larger_than_the_window(monkeypatch):
    monkeypatch.setattr(grpc_client, "WINDOW_BYTES", 10_000)
    server = Server()
    stream = server.client.stream_responses("/Service/Watch", b"", "")
    responses = asyncio.ensure_future(anext(stream))
    await asyncio.sleep(0)
    server.flush()
    server.h2.send_headers(1, [(":status", "200")])
    server.h2.ping(bytes(8))
    for chunk in [(100_000).to_bytes(5), *[bytes(5000)] * 20]:
        server.h2.send_data(1, chunk)
        server.flush()
        await asyncio.sleep(0)
    assert await responses == [bytes(100_000)]
    assert server.select(PingAckReceived)
    server.client.data_received(b"HTTP/1.1 400 Bad Request\r\n")
    with pytest.raises(ConnectionError, match="expected gRPC"):
        await anext(stream)
