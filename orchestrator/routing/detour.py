"""Makes an event loop connect to pods with sockets from the network container.

A rootless engine has its bridges in a network namespace of its own, so this machine has no route to pods. Probes,
proxies, routers and webhooks all connect through three methods of the loop, which ``Detour`` overrides.
"""

from __future__ import annotations

import asyncio
import ipaddress
import os
import socket
from typing import Any

from orchestrator.routing.sockets import ContainerSockets

METHODS = ("sock_connect", "create_connection", "create_datagram_endpoint")


class Detour:
    """Redirects the loop's connections to addresses in ``network``, from its creation until ``close``."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, network: ipaddress.IPv4Network, sockets: ContainerSockets
    ) -> None:
        self._loop = loop
        self._network = network
        self._sockets = sockets
        self._direct: dict[str, Any] = {name: getattr(loop, name) for name in METHODS}
        for name in METHODS:
            setattr(loop, name, getattr(self, name))

    def close(self) -> None:
        for name in METHODS:
            delattr(self._loop, name)

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        """Connect ``sock``. For an address in ``network``, first replace it with a socket of the network container."""
        if sock.family == socket.AF_INET and self._has(address[0]):
            with await self._sockets.create(sock.type) as inside:
                os.dup2(inside.fileno(), sock.fileno(), inheritable=False)
        await self._direct["sock_connect"](sock, address)

    async def create_connection(self, factory: Any, host: Any = None, port: Any = None, **options: Any) -> Any:
        if not self._has(host):
            return await self._direct["create_connection"](factory, host, port, **options)
        if options.get("ssl") and options.get("server_hostname") is None:
            options["server_hostname"] = host
        made = await self._connected(socket.SOCK_STREAM, (host, port))
        return await self._direct["create_connection"](factory, sock=made, **options)

    async def create_datagram_endpoint(self, factory: Any, *places: Any, **options: Any) -> Any:
        remote = options.get("remote_addr")
        if remote is None or not self._has(remote[0]):
            return await self._direct["create_datagram_endpoint"](factory, *places, **options)
        made = await self._connected(socket.SOCK_DGRAM, remote)
        return await self._direct["create_datagram_endpoint"](factory, sock=made)

    async def _connected(self, kind: socket.SocketKind, address: tuple[str, int]) -> socket.socket:
        made = await self._sockets.create(kind)
        try:
            await self._direct["sock_connect"](made, address)
        except BaseException:
            made.close()
            raise
        return made

    def _has(self, host: object) -> bool:
        try:
            return isinstance(host, str) and ipaddress.IPv4Address(host) in self._network
        except ValueError:
            return False
