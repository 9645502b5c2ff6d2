"""The forwarders behind host ports."""

import asyncio
from typing import Any

import pytest

from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.network.dual_stack import has_ipv6
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.host_ports import HostPortForwarder
from orchestrator.kubelet.runtime.process.relay import UdpRelay
from orchestrator.kubelet.runtime.runtime import HostPort

pytestmark = pytest.mark.real_loop


class DatagramRecorder(asyncio.DatagramProtocol):
    """Collects datagrams and, with ``echo``, sends them back."""

    def __init__(self, *, echo: bool) -> None:
        self._echo = echo
        self.transport: Any = None
        self.received: asyncio.Queue[bytes] = asyncio.Queue()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self.received.put_nowait(data)
        if self._echo:
            self.transport.sendto(data.upper(), addr)


async def test_udp_replies_reach_their_clients() -> None:
    loop = asyncio.get_running_loop()
    server, _ = await loop.create_datagram_endpoint(lambda: DatagramRecorder(echo=True), local_addr=("127.0.0.1", 0))
    frontend = ("127.0.0.1", find_free_port())
    relay = UdpRelay(frontend, server.get_extra_info("sockname"))
    await relay.open()
    clients = [
        await loop.create_datagram_endpoint(lambda: DatagramRecorder(echo=False), remote_addr=frontend)
        for _ in range(2)
    ]
    for number, (transport, _) in enumerate(clients):
        transport.sendto(b"from %d" % number)
    async with asyncio.timeout(5):
        assert [await protocol.received.get() for _, protocol in clients] == [b"FROM 0", b"FROM 1"]
    for transport in (server, *(endpoint for endpoint, _ in clients)):
        transport.close()
    relay.close()


async def test_a_port_that_is_in_use_is_an_error_that_names_it() -> None:
    async with await asyncio.start_server(lambda reader, writer: None, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        ports = HostPortForwarder(shared=False)
        with pytest.raises(RuntimeFailure, match=f"cannot listen on host port 127.0.0.1:{port}"):
            await ports.open("uid", ["127.0.0.2"], (HostPort(port, 80, "TCP", "127.0.0.1"),))


@pytest.mark.skipif(not has_ipv6(), reason="IPv6 is disabled")
@pytest.mark.parametrize("protocol", ["TCP", "UDP"])
async def test_a_pod_may_have_a_host_port_at_all_addresses_of_each_ip_family(protocol: str) -> None:
    ports, number = HostPortForwarder(shared=False), find_free_port()
    await ports.open(
        "uid", ["127.0.0.2"], tuple(HostPort(number, 80, protocol, address) for address in ("0.0.0.0", "::"))
    )
    ports.close_all()


@pytest.mark.skipif(not has_ipv6(), reason="IPv6 is disabled")
async def test_a_host_port_of_ipv6_leads_to_a_program_that_listens_by_ipv4_alone() -> None:
    async def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello")
        writer.close()

    ports, number = HostPortForwarder(shared=False), find_free_port()
    async with await asyncio.start_server(greet, "127.0.0.1", 0) as server:
        container_port = server.sockets[0].getsockname()[1]
        await ports.open("uid", ["127.0.0.1", "::1"], (HostPort(number, container_port, "TCP", "::1"),))
        reader, writer = await asyncio.open_connection("::1", number)
        assert await reader.read() == b"hello"
        writer.close()
    ports.close_all()
