"""Reserves the NodePorts that the kernel forwards, with sockets that are bound but accept nothing.

The reservation fails if a program of this machine has the port. The kernel then gets no rule for the port, so a Service
never takes the traffic of that program.
"""

import socket
from collections.abc import Collection

from orchestrator.network.changes import select_entries
from orchestrator.network.proxy.listening import bind_socket
from orchestrator.network.proxy.service_ports import Frontend

SOCKET_KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}


class PortReservations:
    def __init__(self) -> None:
        self._sockets: dict[Frontend, socket.socket] = {}

    def reserve(self, frontend: Frontend) -> None:
        """Raises ``OSError`` if the port is in use. SCTP ports are not reserved."""
        if frontend not in self._sockets and frontend.protocol in SOCKET_KINDS:
            sock = self._sockets[frontend] = bind_socket(
                frontend.address, frontend.port, SOCKET_KINDS[frontend.protocol]
            )
            # With this option, another program could listen at the port.
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)

    def release_others(self, kept: Collection[Frontend], scope: Collection[Frontend] | None = None) -> None:
        for frontend in [frontend for frontend in select_entries(self._sockets, scope) if frontend not in kept]:
            self._sockets.pop(frontend).close()
