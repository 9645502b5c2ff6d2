"""A gRPC server that can stop while clients connect or are connected."""

import asyncio
import socket
from typing import cast

from grpclib.server import Server

from actors.remoting.late_connections import abort_late_connections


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
        server = abort_late_connections(cast("asyncio.Server", self._server))
        super().close()
        server.close_clients()
