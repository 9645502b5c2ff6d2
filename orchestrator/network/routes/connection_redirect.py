"""Makes an event loop connect to pods with sockets from the network container or the switch, or check them first.

A rootless engine has its bridges in a network namespace of its own, so this machine has no route to pods. Probes,
proxies, routers and webhooks all connect through three methods of the loop, which a ``ConnectionHook`` overrides.
"""

import asyncio
import ipaddress
import os
import socket
from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator.network.routes.sockets import ContainerSockets

OVERRIDDEN_METHODS = ("sock_connect", "create_connection", "create_datagram_endpoint")


class ConnectionHook:
    """Takes over the loop's connections to addresses in ``network``, from its creation until ``close``."""

    def __init__(self, loop: asyncio.AbstractEventLoop, network: ipaddress.IPv4Network) -> None:
        self._loop = loop
        self._network = network
        self._is_closed = False
        self._original_methods: dict[str, Any] = {name: getattr(loop, name) for name in OVERRIDDEN_METHODS}
        for name in OVERRIDDEN_METHODS:
            setattr(loop, name, getattr(self, name))

    def close(self) -> None:
        """The clusters of one loop stop in any order, so a closed hook stays until the later ones have closed."""
        self._is_closed = True
        while isinstance(latest := getattr(self._loop.sock_connect, "__self__", None), ConnectionHook):
            if not latest._is_closed:
                return
            for name, method in latest._original_methods.items():
                setattr(self._loop, name, method)

    def _is_in_network(self, host: object) -> bool:
        try:
            return not self._is_closed and isinstance(host, str) and ipaddress.IPv4Address(host) in self._network
        except ValueError:
            return False


class ConnectionGuard(ConnectionHook):
    """Passes the host, port and socket type of each connection to ``check``, which may raise ``OSError``."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        network: ipaddress.IPv4Network,
        check: Callable[[str, int, int], Awaitable[None]],
    ) -> None:
        super().__init__(loop, network)
        self._check = check

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        if sock.family == socket.AF_INET and self._is_in_network(address[0]):
            await self._check(address[0], address[1], sock.type)
        await self._original_methods["sock_connect"](sock, address)

    async def create_connection(self, factory: Any, host: Any = None, port: Any = None, **options: Any) -> Any:
        if self._is_in_network(host):
            await self._check(host, int(port), socket.SOCK_STREAM)
        return await self._original_methods["create_connection"](factory, host, port, **options)

    async def create_datagram_endpoint(self, factory: Any, *addresses: Any, **options: Any) -> Any:
        if (remote := options.get("remote_addr")) and self._is_in_network(remote[0]):
            await self._check(remote[0], remote[1], socket.SOCK_DGRAM)
        return await self._original_methods["create_datagram_endpoint"](factory, *addresses, **options)


class ConnectionRedirector(ConnectionHook):
    """Makes the connections with sockets from ``sockets``."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, network: ipaddress.IPv4Network, sockets: ContainerSockets
    ) -> None:
        super().__init__(loop, network)
        self._sockets = sockets

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        """Connect ``sock``. For an address in ``network``, first replace it with a socket of the network container."""
        if sock.family == socket.AF_INET and self._is_in_network(address[0]):
            with await self._sockets.create(sock.type) as container_socket:
                os.dup2(container_socket.fileno(), sock.fileno(), inheritable=False)
        await self._original_methods["sock_connect"](sock, address)

    async def create_connection(self, factory: Any, host: Any = None, port: Any = None, **options: Any) -> Any:
        if not self._is_in_network(host):
            return await self._original_methods["create_connection"](factory, host, port, **options)
        if options.get("ssl") and options.get("server_hostname") is None:
            options["server_hostname"] = host
        sock = await self._connect_in_container(socket.SOCK_STREAM, (host, port))
        return await self._original_methods["create_connection"](factory, sock=sock, **options)

    async def create_datagram_endpoint(self, factory: Any, *addresses: Any, **options: Any) -> Any:
        remote = options.get("remote_addr")
        if remote is None or not self._is_in_network(remote[0]):
            return await self._original_methods["create_datagram_endpoint"](factory, *addresses, **options)
        sock = await self._connect_in_container(socket.SOCK_DGRAM, remote)
        return await self._original_methods["create_datagram_endpoint"](factory, sock=sock)

    async def _connect_in_container(self, kind: socket.SocketKind, address: tuple[str, int]) -> socket.socket:
        sock = await self._sockets.create(kind)
        try:
            await self._original_methods["sock_connect"](sock, address)
        except BaseException:
            sock.close()
            raise
        return sock
