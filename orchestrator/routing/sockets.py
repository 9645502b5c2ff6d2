"""Sockets in the network namespace of the network container, from its ``socket_server``."""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

ANSWER_SECONDS = 5.0
"""Timeout of a request for a socket. The container may be paused."""
POLL_SECONDS = 0.1
"""Delay between attempts to connect while the container does not run."""


class ContainerSockets:
    """``path`` is the server's Unix socket, ``services`` the range that is local in the container."""

    def __init__(self, path: Path, services: ipaddress.IPv4Network) -> None:
        self._path = path
        self._services = services

    def has(self, address: str) -> bool:
        """Whether listeners at this address have to be in the container."""
        return ipaddress.ip_address(address) in self._services

    async def bound(self, address: str, port: int, kind: socket.SocketKind) -> socket.socket:
        """A bound socket in the container. Raises ``OSError`` if the port is in use or the container does not run."""
        made = await self.create(kind)
        try:
            if kind is socket.SOCK_STREAM:
                made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            made.bind((address, port))
        except OSError:
            made.close()
            raise
        return made

    async def create(self, kind: socket.SocketKind) -> socket.socket:
        """A new non-blocking IPv4 socket. Raises ``OSError``, with ``ENOTCONN`` while the container does not run."""
        with self._connect() as server:
            server.send(bytes((kind,)))
            async with asyncio.timeout(ANSWER_SECONDS):
                await _readable(server)
            _, received, _, _ = socket.recv_fds(server, 1, 1)
        if not received:
            raise OSError(errno.EMFILE, "got no socket from the network container")
        made = socket.socket(socket.AF_INET, kind, socket.IPPROTO_TCP if kind is socket.SOCK_STREAM else 0, received[0])
        made.set_inheritable(False)
        made.setblocking(False)
        return made

    async def wait_running(self) -> None:
        while True:
            with suppress(OSError), self._connect():
                return
            await asyncio.sleep(POLL_SECONDS)

    async def watch(self, started: Callable[[], object]) -> None:
        """Call ``started`` each time a new container runs. Sockets from the previous container receive nothing."""
        while True:
            with suppress(OSError), self._connect() as server:
                started()
                await _readable(server)
            await asyncio.sleep(POLL_SECONDS)

    def _connect(self) -> socket.socket:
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


async def _readable(server: socket.socket) -> None:
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(server.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(server.fileno())
