"""Counts the connections of a server by caller.

A connection is unidentified until the server knows its caller: the authenticated user where the protocol has users,
and otherwise the address that sent a complete request. Unidentified connections have a limit of their own and give way
to new connections. A client without credentials can therefore not lock out a user, even from the same address.
"""

import asyncio
import socket
from collections import Counter
from collections.abc import Callable, Collection
from contextlib import suppress

MAX_CONNECTIONS = 20_000
"""The most identified connections of one server."""
MAX_CALLER_CONNECTIONS = 4_096
"""The most connections of one caller to one server. Over HTTP/1.1, each watch needs a connection."""
MAX_UNIDENTIFIED_CONNECTIONS = 512
"""A connection that receives data at full speed has several hundred kilobytes of buffers."""
EVICTION_SECONDS = 5.0
"""The age from which an unidentified connection is closed to make room. While all are younger, new connections wait in
the kernel's backlog, so that a burst of genuine clients loses none."""


class AcceptedSocket(socket.socket):
    """The socket of a connection. It reports its own end, because a protocol never learns of a failed TLS handshake."""

    def __init__(self, accepted: socket.socket, address: str, on_closed: Callable[[AcceptedSocket], None]) -> None:
        super().__init__(accepted.family, accepted.type, accepted.proto, accepted.detach())
        self.address = address
        self.accepted_at = asyncio.get_running_loop().time()
        self.caller: str | None = None
        self._on_closed = on_closed

    def disconnect(self) -> None:
        """End the connection. The transport that owns the socket then closes it."""
        with suppress(OSError):  # The client may have disconnected already.
            self.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._on_closed(self)
        super().close()

    def detach(self) -> int:
        """uvloop detaches the socket when it closes the file descriptor."""
        self._on_closed(self)
        return super().detach()


class ConnectionTable:
    """The open connections of one server, on all its listening sockets."""

    def __init__(self, max_total: int = MAX_CONNECTIONS, max_per_caller: int = MAX_CALLER_CONNECTIONS) -> None:
        self._max_total = max_total
        self._max_per_caller = max_per_caller
        self._by_descriptor: dict[int, AcceptedSocket] = {}
        self._unidentified: dict[str, dict[AcceptedSocket, None]] = {}
        """The unidentified connections of each address, oldest first."""
        self._unidentified_count = 0
        self._caller_counts: Counter[str] = Counter()

    def __len__(self) -> int:
        return len(self._by_descriptor)

    def has_room(self) -> bool:
        """Whether ``add`` may be called."""
        if self._unidentified_count < MAX_UNIDENTIFIED_CONNECTIONS:
            return True
        return asyncio.get_running_loop().time() - self._choose_eviction().accepted_at >= EVICTION_SECONDS

    def add(self, accepted: socket.socket, address: str) -> AcceptedSocket:
        """Count a new connection until it is closed. The returned socket replaces ``accepted``."""
        if self._unidentified_count >= MAX_UNIDENTIFIED_CONNECTIONS:
            evicted = self._choose_eviction()
            self._remove(evicted)
            evicted.disconnect()
        connection = AcceptedSocket(accepted, address, self._remove)
        self._by_descriptor[connection.fileno()] = connection
        self._unidentified.setdefault(address, {})[connection] = None
        self._unidentified_count += 1
        return connection

    def identify(self, transport: asyncio.BaseTransport, user: str | None = None, *, exempt: bool = False) -> bool:
        """Count a connection for ``user``, or for its address if ``user`` is None.

        Returns False if that would exceed a limit and the caller is not ``exempt``. The server must then refuse the
        request and close the connection.
        """
        connection = self.find_connection(transport)
        if connection is None:  # The connection is closing.
            return True
        caller = connection.address if user is None else user
        if connection.caller == caller:
            return True
        is_full = connection.caller is None and len(self) - self._unidentified_count >= self._max_total
        if not exempt and (is_full or self._caller_counts[caller] >= self._max_per_caller):
            return False
        self._release_count(connection)
        connection.caller = caller
        self._caller_counts[caller] += 1
        return True

    def find_connection(self, transport: asyncio.BaseTransport) -> AcceptedSocket | None:
        transport_socket = transport.get_extra_info("socket")
        return None if transport_socket is None else self._by_descriptor.get(transport_socket.fileno())

    def disconnect_all(self, spared_descriptors: Collection[int] = ()) -> None:
        for descriptor, connection in self._by_descriptor.items():
            if descriptor not in spared_descriptors:
                connection.disconnect()

    def _choose_eviction(self) -> AcceptedSocket:
        """The oldest unidentified connection of the address that has the most."""
        busiest_connections = max(self._unidentified.values(), key=len)
        return next(iter(busiest_connections))

    def _remove(self, connection: AcceptedSocket) -> None:
        if self._by_descriptor.get(connection.fileno()) is connection:
            del self._by_descriptor[connection.fileno()]
            self._release_count(connection)

    def _release_count(self, connection: AcceptedSocket) -> None:
        if connection.caller is None:
            self._unidentified_count -= 1
            del self._unidentified[connection.address][connection]
            if not self._unidentified[connection.address]:
                del self._unidentified[connection.address]
        else:
            self._caller_counts[connection.caller] -= 1
            if not self._caller_counts[connection.caller]:
                del self._caller_counts[connection.caller]
