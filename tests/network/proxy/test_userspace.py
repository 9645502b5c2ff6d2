"""The userspace dataplane with real sockets on the loopback interface."""

import asyncio
from typing import cast

import pytest

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import Frontend, ServicePort
from orchestrator.network.proxy.userspace.dataplane import UserspaceDataplane
from tests.network.proxy.userspace import (
    apply_ports,
    free_frontend,
    free_port,
    route_to,
    run_echo_server,
    start_dataplane,
)

pytestmark = pytest.mark.real_loop


async def send_request(frontend: Frontend, data: bytes = b"") -> bytes:
    reader, writer = await asyncio.open_connection(frontend.address, frontend.port)
    writer.write(data)
    writer.write_eof()
    try:
        return await reader.read()
    finally:
        writer.close()


async def wait_for_connection(dataplane: UserspaceDataplane) -> None:
    for _ in range(1000):
        if dataplane.get_statistics().accepted:
            return
        await asyncio.sleep(0)
    raise AssertionError("the connection was not accepted")


async def test_a_connection_is_copied_both_ways_with_half_close() -> None:
    async with start_dataplane() as dataplane, run_echo_server(b"a") as endpoint:
        frontend = free_frontend()
        assert await route_to(dataplane, frontend, endpoint) == []
        data = b"x" * 1_000_000
        assert await send_request(frontend, data) == b"a" + data


async def test_after_a_refused_connection_the_next_endpoint_is_tried() -> None:
    async with start_dataplane() as dataplane, run_echo_server(b"a") as endpoint:
        frontend = free_frontend()
        await route_to(dataplane, frontend, Endpoint("127.0.0.1", free_port()), endpoint)
        assert [await send_request(frontend) for _ in range(4)] == [b"a"] * 4


async def test_without_an_endpoint_the_connection_is_reset() -> None:
    async with start_dataplane() as dataplane:
        frontend = free_frontend()
        await route_to(dataplane, frontend)
        with pytest.raises(ConnectionError):
            await send_request(frontend)
        assert dataplane.get_statistics().refused == 1


async def test_new_connections_follow_the_endpoints() -> None:
    async with start_dataplane() as dataplane, run_echo_server(b"a") as first, run_echo_server(b"b") as second:
        frontend = free_frontend()
        await route_to(dataplane, frontend, first)
        assert await send_request(frontend) == b"a"
        await route_to(dataplane, frontend, second)
        assert await send_request(frontend) == b"b"


async def test_an_open_connection_outlives_its_endpoint_and_its_listener() -> None:
    async with start_dataplane() as dataplane, run_echo_server(b"a") as endpoint:
        frontend = free_frontend()
        await route_to(dataplane, frontend, endpoint)
        reader, writer = await asyncio.open_connection(frontend.address, frontend.port)
        await wait_for_connection(dataplane)
        await apply_ports(dataplane, [])
        writer.write_eof()
        assert await reader.read() == b"a"
        writer.close()
        with pytest.raises(OSError, match="Connect call failed"):
            await send_request(frontend)


async def test_a_port_in_use_is_reported_and_the_others_are_opened() -> None:
    async with start_dataplane() as dataplane, run_echo_server(b"other") as taken, run_echo_server(b"a") as endpoint:
        frontend, blocked = free_frontend(), Frontend("TCP", "127.0.0.1", taken.port)
        service_ports = [ServicePort(address, "default/web", (endpoint,)) for address in (frontend, blocked)]
        (reason,) = await apply_ports(dataplane, service_ports)
        assert "in use" in reason
        assert await send_request(frontend) == b"a"
        assert set(dataplane.list_open_ports()) == {frontend}


class UdpEchoServer(asyncio.DatagramProtocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        self.transport.sendto(b"echo " + data, addr)


class UdpClient(asyncio.DatagramProtocol):
    def __init__(self) -> None:
        self.datagrams: asyncio.Queue[bytes] = asyncio.Queue()

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        self.datagrams.put_nowait(data)


async def test_datagrams_and_replies_use_one_session() -> None:
    loop = asyncio.get_running_loop()
    echo, _ = await loop.create_datagram_endpoint(UdpEchoServer, local_addr=("127.0.0.1", 0))
    async with start_dataplane() as dataplane:
        frontend = free_frontend("UDP")
        await route_to(dataplane, frontend, Endpoint("127.0.0.1", echo.get_extra_info("sockname")[1]))
        sender, client = await loop.create_datagram_endpoint(UdpClient, remote_addr=(frontend.address, frontend.port))
        for payload in (b"one", b"two"):
            sender.sendto(payload)
            assert await asyncio.wait_for(client.datagrams.get(), 5) == b"echo " + payload
        assert dataplane.get_statistics().accepted == 1
        sender.close()
    echo.close()
    await asyncio.sleep(0)
