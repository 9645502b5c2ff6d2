"""Closes the connections that an asyncio server has accepted just before it was closed."""

import asyncio
from typing import Any


def abort_late_connections(server: asyncio.Server) -> asyncio.Server:
    """Returns ``server``, which then leaks no socket when it is closed.

    asyncio creates the transport one turn after it has accepted a connection. If the server is closed by then, an
    assertion fails and leaves the socket to the garbage collector. To close the server a turn later would also free its
    port later. uvloop accepts a connection in one step.
    """
    private: Any = server

    def attach(transport: Any) -> None:
        if server.sockets:
            type(private)._attach(server, transport)
        else:
            transport._server = None
            server.get_loop().call_soon(transport.abort)

    if isinstance(server, asyncio.Server):
        private._attach = attach
    return server
