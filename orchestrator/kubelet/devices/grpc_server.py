"""A gRPC server that can stop while clients connect or are connected."""

import asyncio
import socket
from typing import cast

from grpclib.server import Server


class DisconnectingServer(Server):
    """Closes the connections of its clients when it closes.

    grpclib leaves them open, and ``wait_closed`` waits until each client has disconnected.
    """

    async def prepare(self, listener: socket.socket) -> asyncio.Server:
        """Like ``start``, but the caller begins to serve. A cancelled ``start`` leaves connections that nobody owns."""
        server = self._server = await self._loop.create_server(
            self._protocol_factory, sock=listener, start_serving=False
        )
        self._server_closed_fut = self._loop.create_future()
        return server

    def close(self) -> None:
        """asyncio sets up an accepted connection in the next turn, and leaks it if the server is closed by then."""
        for listener in cast("asyncio.Server", self._server).sockets:
            self._loop.remove_reader(listener.fileno())
        self._loop.call_soon(self._close_with_clients)

    def _close_with_clients(self) -> None:
        super().close()
        cast("asyncio.Server", self._server).close_clients()
