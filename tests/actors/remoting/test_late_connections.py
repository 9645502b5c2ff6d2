"""A server that closes while it accepts a connection."""

import asyncio
import gc
import socket

import pytest

from actors.remoting.network import SocketNetwork


class Disconnecting(asyncio.Protocol):
    def connection_made(self, transport):
        transport.close()


async def close_after(turns, address):
    listener = await SocketNetwork().listen(f"unix:{address}", Disconnecting, None)
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(address)
        for _ in range(turns):
            await asyncio.sleep(0)
        listener.close()
        for _ in range(10):
            await asyncio.sleep(0)
        with pytest.raises(BrokenPipeError):
            client.send(b"x")


def test_closing_leaks_no_connection_at_any_step_of_its_acceptance(tmp_path, monkeypatch, recwarn):
    monkeypatch.chdir(tmp_path)
    gc.collect()
    recwarn.clear()
    for turns in range(6):
        asyncio.run(close_after(turns, "socket"), loop_factory=asyncio.SelectorEventLoop)
    gc.collect()
    assert not recwarn
