"""``socket_server`` in a network namespace of its own, with its client and the connection redirector."""

import asyncio
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing, contextmanager
from ipaddress import IPv4Network
from pathlib import Path

import aiohttp
import pytest

from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.network.routes import socket_server
from orchestrator.network.routes.connection_redirect import ConnectionRedirector
from orchestrator.network.routes.sockets import ContainerSockets

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not may_change_network(), reason="namespaces need root")]

RANGE = IPv4Network("127.77.0.0/16")
"""Loopback addresses, so that a connection that misses the namespace stays on this machine."""
ADDRESS = ("127.77.0.9", 80)


@contextmanager
def run_socket_server(path: Path) -> Iterator[None]:
    script = 'ip link set lo up && exec "$@"'
    command = ["unshare", "--net", "sh", "-c", script, "sh", sys.executable, "-I", "-S", socket_server.__file__]
    path.unlink(missing_ok=True)
    with subprocess.Popen([*command, str(RANGE), str(path)]) as process:
        try:
            yield
        finally:
            process.kill()


@asynccontextmanager
async def watch_server_starts(sockets: ContainerSockets) -> AsyncIterator[asyncio.Queue[None]]:
    starts: asyncio.Queue[None] = asyncio.Queue()
    task = asyncio.create_task(sockets.watch_restarts(lambda: starts.put_nowait(None)))
    try:
        async with asyncio.timeout(30):
            yield starts
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


def test_each_server_is_noticed_and_has_ports_of_its_own(tmp_path: Path) -> None:
    path = tmp_path / ("long" * 30) / "socket"
    path.parent.mkdir()
    sockets = ContainerSockets(path, RANGE)

    async def main() -> None:
        async with watch_server_starts(sockets) as starts:
            with pytest.raises(OSError, match="does not answer"):
                await sockets.create(socket.SOCK_DGRAM)
            with run_socket_server(path):
                await starts.get()
                first = await sockets.bind(*ADDRESS, socket.SOCK_DGRAM)
                with pytest.raises(OSError, match="in use"):
                    await sockets.bind(*ADDRESS, socket.SOCK_DGRAM)
            with first, run_socket_server(path):
                await starts.get()
                (await sockets.bind(*ADDRESS, socket.SOCK_DGRAM)).close()

    asyncio.run(main())


@pytest.mark.parametrize("make_loop", [asyncio.new_event_loop, create_event_loop])
def test_streams_http_and_datagrams_take_the_detour_until_it_is_closed(tmp_path: Path, make_loop: type) -> None:
    sockets = ContainerSockets(tmp_path / "socket", RANGE)

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.0 200 OK\r\n\r\ninside")

    async def check_connections(loop: asyncio.AbstractEventLoop, address: tuple[str, int]) -> None:
        reader, writer = await asyncio.open_connection(*address)
        with closing(writer):
            writer.write(b"\r\n\r\n")
            assert (await reader.read()).endswith(b"inside")
        async with aiohttp.ClientSession() as session, session.get(f"http://{address[0]}:{address[1]}/") as response:
            assert await response.text() == "inside"
        with await sockets.bind(*address, socket.SOCK_DGRAM) as inside:
            transport, _ = await loop.create_datagram_endpoint(asyncio.DatagramProtocol, remote_addr=address)
            with closing(transport):
                transport.sendto(b"hello")
                assert await loop.sock_recv(inside, 10) == b"hello"

    async def main() -> None:
        async with watch_server_starts(sockets) as starts:
            await starts.get()
            loop, listener = asyncio.get_running_loop(), await sockets.bind(ADDRESS[0], 0, socket.SOCK_STREAM)
            with closing(await asyncio.start_server(greet, sock=listener)):
                of_other_cluster = ConnectionRedirector(loop, RANGE, sockets)
                with closing(ConnectionRedirector(loop, RANGE, sockets)):
                    of_other_cluster.close()
                    await check_connections(loop, listener.getsockname())
                with pytest.raises(ConnectionRefusedError):
                    await asyncio.open_connection(*listener.getsockname())

    with run_socket_server(tmp_path / "socket"), asyncio.Runner(loop_factory=make_loop) as runner:
        runner.run(main())
