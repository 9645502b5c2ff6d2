"""exec, attach and port-forward for clients that speak SPDY without a WebSocket."""

from __future__ import annotations

import asyncio
import json
import zlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from orchestrator.http.spdy import DICTIONARY, DataReceived, SpdyConnection
from tests.apiserver.streaming.test_proxy import LOOPBACK, PODS, PodProxyHarness, start_pod_proxy
from tests.http.test_spdy import syn_stream

pytestmark = pytest.mark.real_loop
V4 = "v4.channel.k8s.io"


class SpdyClient:
    """Opens a stream for each name, with odd numbers, and collects what arrives."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._spdy, self._deflate = SpdyConnection(), zlib.compressobj(zdict=DICTIONARY)
        self._numbers: dict[str, int] = {}

    def open(self, name: str, **headers: str) -> None:
        number = self._numbers[name] = 2 * len(self._numbers) + 1
        self._writer.write(syn_stream(number, {"streamType": name, **headers}, self._deflate))

    def send(self, name: str, data: bytes, *, last: bool = False) -> None:
        self._writer.write(self._spdy.data_frame(self._numbers[name], data, last=last))

    async def until_ended(self, *names: str) -> dict[str, bytes]:
        """The data of all streams, once these have ended."""
        data_by_stream = dict.fromkeys(self._numbers, b"")
        names_by_number = {number: name for name, number in self._numbers.items()}
        remaining = set(names)
        async with asyncio.timeout(5):
            while remaining:
                data = await self._reader.read(65536)
                assert data, f"closed before the end of {remaining}"
                for event in self._spdy.receive(data):
                    if isinstance(event, DataReceived):
                        data_by_stream[names_by_number[event.stream]] += event.data
                        remaining -= {names_by_number[event.stream]} if event.ended else set()
        return data_by_stream


@asynccontextmanager
async def open_spdy_connection(
    harness: PodProxyHarness, path: str, protocols: str = V4
) -> AsyncIterator[tuple[str, SpdyClient]]:
    """Upgrade a connection to SPDY, and yield the head of the response and a client on the connection."""
    base = harness.session._base_url
    assert base is not None
    reader, writer = await asyncio.open_connection(LOOPBACK, base.port)
    offered = f"X-Stream-Protocol-Version: {protocols}\r\n" if protocols else ""
    head = f"POST {PODS}/web/{path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n{offered}\r\n"
    writer.write(head.encode())
    yield (await reader.readuntil(b"\r\n\r\n")).decode(), SpdyClient(reader, writer)
    writer.close()


async def test_exec_has_a_stream_for_each_channel_and_ends_with_a_status() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=cat&stdin=1&stdout=1") as (head, client),
    ):
        assert head.startswith("HTTP/1.1 101 Switching Protocols\r\n")
        assert f"X-Stream-Protocol-Version: {V4}\r\n" in head
        for name in ("error", "stdin", "stdout"):
            client.open(name)
        client.send("stdin", b"x" * 100_000)
        client.send("stdin", b"", last=True)
        streams = await client.until_ended("stdout", "error")
        assert streams["stdout"] == b"cat\n" + b"X" * 100_000
        assert json.loads(streams["error"])["status"] == "Success"


@pytest.mark.parametrize(
    ("protocols", "said"),
    [(f"v9.channel.k8s.io,{V4}", '"NonZeroExitCode"'), ("v2.channel.k8s.io", "exit status 1"), ("", "exit status 1")],
)
async def test_a_failure_is_reported_in_the_protocol_of_the_client(protocols: str, said: str) -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=false&stdout=1", protocols) as (_, client),
    ):
        client.open("error")
        client.open("stdout")
        assert said in (await client.until_ended("error"))["error"].decode()


async def test_a_refused_command_is_reported_on_the_error_stream() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=missing&stdout=1") as (_, client),
    ):
        client.open("error")
        client.open("stdout")
        assert json.loads((await client.until_ended("error"))["error"])["message"] == "container not found"


async def test_a_port_is_forwarded_by_a_pair_of_streams() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "portforward", "portforward.k8s.io") as (_, client),
    ):
        client.open("error", port="80", requestID="0")
        client.open("data", port="80", requestID="0")
        client.send("data", b"hello", last=True)
        assert (await client.until_ended("data", "error")) == {"error": b"", "data": b"HELLO"}


async def test_an_unknown_protocol_is_refused() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=cat&stdout=1", "v9.channel.k8s.io") as (head, _),
    ):
        assert head.startswith("HTTP/1.1 403 Forbidden\r\n")
