"""The connections of a system to other nodes: its listeners, dialers and peers."""

from __future__ import annotations

import asyncio
import contextvars
import secrets
import socket
from collections import Counter
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from actors._core.lifecycle import wait_until_done
from actors.log import log
from actors.remoting.connection import LINGER_SECONDS, NodeConnection
from actors.remoting.errors import ConnectionViolation, Unreachable
from actors.remoting.handshake import (
    HIGHEST_VERSION,
    LOWEST_VERSION,
    MAGIC,
    NONCE_BYTES,
    Handshake,
    Hello,
    is_valid_node_name,
)
from actors.remoting.limits import MAX_HANDSHAKES, MAX_PEERS, Limits
from actors.remoting.network import Listener, Network
from actors.remoting.peer import Peer
from actors.remoting.security import CertificateProver, Prover, Secret, SecretProver, Security, tls_context
from actors.remoting.session import ProtocolSession
from actors.remoting.statistics import RemotingStatistics

if TYPE_CHECKING:
    from actors._core.runtime import Runtime
    from actors.clock import Clock

REFUSAL_WINDOW_SECONDS = 10.0
"""Each kind of connection error is logged once per window; further ones are only counted."""


class Closeable(Protocol):
    """A ``Dialer``, which closes its connection."""

    async def close(self) -> None: ...


class Remoting:
    """Created with its system; costs nothing until it listens or connects."""

    def __init__(self, system: Runtime, network: Network, limits: Limits) -> None:
        self.system = system
        self.network = network
        self.limits = limits
        self.peers: dict[str, Peer] = {}
        """The connected nodes by name."""
        self.refusals: Counter[str] = Counter()
        """Rejected and broken connections, by code."""
        self.gateway: Peer | None = None
        """The peer that relays to nodes without a direct connection: the parent of a worker process."""
        self.security: Security | None = None
        """The security settings of the first listener, with which other nodes of a shared store are dialled."""
        self.public = ""
        """The address at which those nodes reach the first listener."""
        self.dialers: dict[Closeable, None] = {}
        self._connections: dict[NodeConnection, None] = {}
        self._handshaking: dict[NodeConnection, None] = {}  # unauthenticated connections
        self._listeners: list[Listener] = []
        self._waiters: dict[str, dict[asyncio.Future[None], None]] = {}
        self._incarnation = 0
        self._last_logged: dict[str, float] = {}  # when an error with this code was last logged

    @property
    def clock(self) -> Clock:
        return self.system.clock

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        return self.system.loop

    @property
    def context(self) -> contextvars.Context:
        return self.system.context

    async def listen(self, address: str, security: Security, public: str | None = None) -> str:
        listener = await self.network.listen(
            address, lambda: NodeConnection(self, security, dialer=False), tls_context(security, server=True)
        )
        self._listeners.append(listener)
        if self.security is None:
            self.security, self.public = security, public or listener.address
        return listener.address

    async def adopt_socket(
        self, stream_socket: socket.socket, security: Security, *, dialer: bool, handshake_timeout: float = 0.0
    ) -> Peer | None:
        """Use an existing stream socket as a connection. Returns None if the handshake fails; it is not repeated.

        ``handshake_timeout`` is in seconds, for a process that has yet to start; 0 uses that of the limits.
        """
        connection = NodeConnection(self, security, dialer=dialer, handshake_timeout=handshake_timeout)
        await self.loop.create_unix_connection(lambda: connection, sock=stream_socket)
        outcomes: list[asyncio.Future[Any]] = [connection.opened, connection.ended]
        await asyncio.wait(outcomes, return_when=asyncio.FIRST_COMPLETED)
        return next((peer for peer in self.peers.values() if peer.connection is connection), None)

    async def wait_for_peer(self, node: str, seconds: float) -> Peer:
        """Wait until the node is connected and return its peer. Raises ``Unreachable``."""
        peer = self.peers.get(node)
        if peer is None:
            waiter: asyncio.Future[None] = self.loop.create_future()
            waiters = self._waiters.setdefault(node, {})
            waiters[waiter] = None
            try:
                if not await wait_until_done(self.clock, seconds, [waiter]):
                    raise Unreachable(node, seconds, "no node of that name is connected")
            finally:
                waiters.pop(waiter, None)
                if not waiters:
                    self._waiters.pop(node, None)
            peer = self.peers.get(node)
            if peer is None:
                raise Unreachable(node, seconds, "the connection was lost at once")
        return peer

    async def stop(self) -> None:
        """Close all connections with a goodbye."""
        for dialer in list(self.dialers):
            await dialer.close()
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()
        connections = list(self._connections)
        for connection in connections:
            connection.close(ConnectionViolation("stopped", f"{self.system.name} stops"))
        if not await wait_until_done(
            self.clock, 2 * LINGER_SECONDS, [connection.transport_closed for connection in connections]
        ):
            log.error("connections do not end", count=len(connections))

    def withdraw_ask(self, correlation: int) -> None:
        """Tell the node that has this ask, if any, that nobody waits for it any more."""
        for peer in self.peers.values():
            if correlation in peer.asked:
                peer.withdraw_ask(correlation)

    def has_queued_messages(self) -> bool:
        """Whether messages for other nodes wait for credit."""
        return any(peer.statistics().waiting for peer in self.peers.values())

    def statistics(self) -> RemotingStatistics:
        return RemotingStatistics(
            connections=len(self._connections),
            handshakes=len(self._handshaking),
            peers=tuple(peer.statistics() for peer in self.peers.values()),
            refusals=dict(self.refusals),
        )

    # For connections

    def new_session(
        self, security: Security, transport: asyncio.BaseTransport, *, dialer: bool, handshake_timeout: float
    ) -> ProtocolSession:
        limits = (
            msgspec.structs.replace(self.limits, handshake_seconds=handshake_timeout)
            if handshake_timeout
            else self.limits
        )
        if isinstance(security, Secret):
            prover: Prover = SecretProver(security)
        else:
            prover = CertificateProver(security.list_peer_names(transport.get_extra_info("ssl_object")))
        hello = self.new_hello(prover.method)
        return ProtocolSession(Handshake(hello, prover, dialer=dialer), limits, self.clock.monotonic())

    def new_hello(self, method: str) -> Hello:
        """The hello of this node for one handshake."""
        if not self._incarnation:
            self._incarnation = int.from_bytes(self._random_bytes(8)) >> 1
        return Hello(
            MAGIC,
            LOWEST_VERSION,
            HIGHEST_VERSION,
            self.system.name,
            self._incarnation,
            self._random_bytes(NONCE_BYTES),
            method,
            self.limits.window_bytes,
            self.limits.frame_bytes,
        )

    def admit_connection(self, connection: NodeConnection) -> bool:
        """Register a connection. Returns False if there are too many handshakes."""
        self._connections[connection] = None
        if connection.dialer:
            return True
        if len(self._handshaking) >= MAX_HANDSHAKES:
            return False
        self._handshaking[connection] = None
        return True

    def on_connection_opened(self, connection: NodeConnection, hello: Hello) -> Peer | None:
        """Register an authenticated peer. Of two connections to one node, both nodes keep the same one."""
        self._handshaking.pop(connection, None)
        node = hello.node
        old = self.peers.get(node)
        if old is None and len(self.peers) >= MAX_PEERS:
            connection.close(ConnectionViolation("busy", f"the node is connected to {MAX_PEERS} others already"))
            return None
        if old is not None:
            if not self._should_replace_connection(connection, hello, old):
                connection.close(
                    ConnectionViolation("duplicate", f"there is a connection between {self.system.name} and {node}")
                )
                return None
            old.connection.close(ConnectionViolation("replaced", f"another connection with {node} takes its place"))
        peer = self.peers[node] = Peer(self.system, self, self.limits, connection, hello)
        for waiter in self._waiters.get(node, ()):
            if not waiter.done():
                waiter.set_result(None)
        log.info("node connected", node=node, remote=connection.remote)
        return peer

    def on_connection_ended(self, connection: NodeConnection, violation: ConnectionViolation | None) -> None:
        self._handshaking.pop(connection, None)
        if connection.peer is not None:
            node = connection.peer.node
            if self.peers.get(node) is connection.peer:
                del self.peers[node]
            log.info("node disconnected", node=node, reason=str(violation or "closed"))
        if violation is not None and violation.code not in ("stopped", "duplicate", "replaced"):
            self._record_violation(connection, violation)

    def on_transport_closed(self, connection: NodeConnection) -> None:
        self._connections.pop(connection, None)

    def _should_replace_connection(self, new: NodeConnection, hello: Hello, old: Peer) -> bool:
        """Whether to keep ``new`` and close ``old``: both nodes prefer the connection dialled by the lower node name.

        A node dials only without a connection. A second connection dialled by the same side therefore means that the
        first is lost.
        """
        if hello.incarnation != old.incarnation or new.dialer == old.connection.dialer:
            return True
        return new.dialer == (self.system.name < hello.node)

    def _record_violation(self, connection: NodeConnection, violation: ConnectionViolation) -> None:
        """Count a violation, and log the first of its kind per window."""
        code = violation.code
        self.refusals[code] += 1
        now = self.clock.monotonic()
        last_logged = self._last_logged.get(code)
        if last_logged is None or now - last_logged >= REFUSAL_WINDOW_SECONDS:
            self._last_logged[code] = now
            log.warning(
                "connection refused", remote=connection.remote, error=str(violation), so_far=self.refusals[code]
            )

    def _random_bytes(self, count: int) -> bytes:
        """Cryptographically random, except in a seeded system, which is for tests."""
        return secrets.token_bytes(count) if self.system.seed is None else self.system.random.randbytes(count)


def check_node_name(name: str) -> str:
    if not is_valid_node_name(name):
        raise ValueError(f"expected a node's name: printable, without a slash, found {name!r}")
    return name
