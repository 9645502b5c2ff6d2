"""The limits of a TLS listener for clients that have not proved who they are."""

import asyncio

import pytest

from actors import System
from actors.remoting import network
from actors.remoting.limits import MAX_TLS_HANDSHAKES
from actors.remoting.network import TLS_SECONDS, parse_address
from tests.actors.remoting.certificates import Authority

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_silent_connections_displace_each_other_but_not_a_node(tmp_path):
    authority = Authority(tmp_path)
    async with System("a") as dialer, System("b") as listener:
        address = await listener.listen("tcp://127.0.0.1:0", authority.node("b"))
        streams = [await asyncio.open_connection(*parse_address(address), local_addr=("127.0.0.2", 0))]
        streams += [await asyncio.open_connection(*parse_address(address)) for _ in range(MAX_TLS_HANDSHAKES - 1)]
        try:
            assert not any(reader.at_eof() for reader, _ in streams)
            await dialer.connect(address, authority.node("a"))
            assert await streams[1][0].read() == b""
            assert [index for index, (reader, _) in enumerate(streams) if reader.at_eof()] == [1]
        finally:
            for _, writer in streams:
                writer.close()


async def test_a_handshake_ends_at_its_deadline(tmp_path, monkeypatch):
    monkeypatch.setattr(network, "TLS_SECONDS", TLS_SECONDS / 100)
    async with System("b") as listener:
        address = await listener.listen("tcp://127.0.0.1:0", Authority(tmp_path).node("b"))
        reader, writer = await asyncio.open_connection(*parse_address(address))
        assert await reader.read() == b""
        writer.close()
