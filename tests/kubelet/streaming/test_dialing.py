"""Connections to the ports of pods."""

import asyncio
import os

import pytest

from orchestrator.kubelet.streaming.dialing import connect_to_pod

pytestmark = pytest.mark.real_loop


async def send_hello(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.write(b"hello")
    writer.close()


@pytest.mark.parametrize("address", ["127.0.0.1", "127.0.0.3"])
async def test_a_server_is_reached_on_localhost_or_on_the_address_of_the_pod(address: str) -> None:
    async with await asyncio.start_server(send_hello, address, 0) as server:
        port = server.sockets[0].getsockname()[1]
        reader, writer = await connect_to_pod("127.0.0.3", port, os.getpid())
        assert await reader.read() == b"hello"
        writer.close()


async def test_a_pod_with_a_loopback_address_wins_over_a_server_on_the_localhost_of_the_machine():
    async with await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0) as machine_server:
        port = machine_server.sockets[0].getsockname()[1]
        async with await asyncio.start_server(send_hello, "127.0.0.3", port):
            reader, writer = await connect_to_pod("127.0.0.3", port, os.getpid())
            assert await reader.read() == b"hello"
            writer.close()


async def test_without_a_server_the_connection_is_refused() -> None:
    async with await asyncio.start_server(send_hello, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
    with pytest.raises(ConnectionRefusedError):
        await connect_to_pod("127.0.0.3", port, os.getpid())
