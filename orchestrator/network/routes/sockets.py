"""Sockets in the network namespace of the network container, from its ``socket_server``."""

import asyncio
import errno
import ipaddress
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from orchestrator.network.routes.socket_server import WATCH

REQUEST_TIMEOUT_SECONDS = 5.0
"""Timeout of a request for a socket. The container may be paused."""
POLL_SECONDS = 0.1
"""Delay between attempts to connect while the container does not run."""
START_POLL_SECONDS = 0.01
"""The same delay while the start of a cluster waits for a new container."""


class ContainerSockets:
    """Creates sockets in the network container through its socket server.

    ``path`` is the server's Unix socket, ``services`` the range that is local in the container.
    """

    def __init__(self, path: Path, services: ipaddress.IPv4Network) -> None:
        self._path = path
        self._services = services

    def owns_address(self, address: str) -> bool:
        """Whether listeners at this address have to be in the container."""
        return ipaddress.ip_address(address) in self._services

    async def bind(self, address: str, port: int, kind: socket.SocketKind) -> socket.socket:
        """A bound socket in the container. Raises ``OSError`` if the port is in use or the container does not run."""
        sock = await self.create(kind)
        try:
            if kind is socket.SOCK_STREAM:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.bind((address, port))
        except OSError:
            sock.close()
            raise
        return sock

    async def create(self, kind: socket.SocketKind) -> socket.socket:
        """A new non-blocking IPv4 socket. Raises ``OSError``, with ``ENOTCONN`` while the container does not run."""
        with self.connect_to_server() as server:
            server.send(bytes((kind,)))
            async with asyncio.timeout(REQUEST_TIMEOUT_SECONDS):
                await _wait_readable(server)
            _, received, _, _ = socket.recv_fds(server, 1, 1)
        if not received:
            raise OSError(errno.EMFILE, "got no socket from the network container")
        sock = socket.socket(socket.AF_INET, kind, socket.IPPROTO_TCP if kind is socket.SOCK_STREAM else 0, received[0])
        sock.set_inheritable(False)
        sock.setblocking(False)
        return sock

    def is_running(self) -> bool:
        with suppress(OSError), self.connect_to_server():
            return True
        return False

    async def wait_running(self) -> None:
        while not self.is_running():  # noqa: ASYNC110
            await asyncio.sleep(START_POLL_SECONDS)

    async def watch_restarts(self, on_started: Callable[[], object]) -> None:
        """Call ``on_started`` each time a new container runs, and when the router changes its mode.

        Sockets from the previous container receive nothing.
        """
        while True:
            with suppress(OSError), self.connect_to_server() as server:
                server.send(WATCH)
                await _wait_readable(server)
                if server.recv(1):  # From now on, no notification is missed.
                    on_started()
                    await _wait_readable(server)
                    continue
            await asyncio.sleep(POLL_SECONDS)

    def connect_to_server(self) -> socket.socket:
        server = socket.socket(socket.AF_UNIX)
        server.setblocking(False)
        try:
            folder = os.open(self._path.parent, os.O_PATH)
            try:  # the address of a Unix socket has at most 108 bytes
                server.connect(f"/proc/self/fd/{folder}/{self._path.name}")
            finally:
                os.close(folder)
        except OSError as error:
            server.close()
            raise OSError(errno.ENOTCONN, f"the network container does not answer: {error.strerror}") from error
        return server


async def _wait_readable(server: socket.socket) -> None:
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(server.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(server.fileno())
