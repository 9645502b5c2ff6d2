"""The connections of a system to other nodes: its listeners, dialers and peers."""

import asyncio
import contextvars
import secrets
import socket
from collections import Counter
from collections.abc import Callable
from functools import cached_property
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from actors._core.extensions import Extension
from actors._core.lifecycle import wait_until_done
from actors.log import log
from actors.remote_errors import ConnectionViolation, Unreachable
from actors.remoting.connection import LINGER_SECONDS, NodeConnection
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
    from actors._core.loops import Loops
    from actors._core.runtime import Runtime
    from actors.clock import Clock
    from actors.errors import ActorError

REFUSAL_WINDOW_SECONDS = 10.0
"""Each kind of connection error is logged once per window; further ones are only counted."""


class Closeable(Protocol):
    """A ``Dialer``, which closes its connection."""

    async def close(self) -> None: ...


class OnDemandConnector(Protocol):
    """``sharding.connector.Connector``, which connects to the nodes of a shared store when a ref needs them."""

    attempts: dict[str, Any]

    def defer(self, node: str, call: Callable[[], object], size: int = 0, *, key: object = None) -> bool: ...
    def withdraw(self, node: str, key: object) -> None: ...
    def is_full(self, node: str) -> bool: ...
    def finish(self, node: str) -> None: ...
    async def connect(self, node: str) -> Peer | None: ...


class Remoting(Extension):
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
        self.holder_dials: dict[str, asyncio.Task[ActorError | None]] = {}
        """The dials in progress to other nodes of a shared store, by address. All keys of a node wait for one dial."""
        self.connector: OnDemandConnector | None = None
        """Set once a node with a shared store listens."""
        self.keyed_paths: set[str] = set()
        """The ``Keyed`` actors of this node whose keys are shared."""
        self.draining = False
        """Whether this node has told its peers that it takes no new keys."""
        self.leaving = False
        """Whether this node has told its peers to forward no more messages for its keys."""
        self._accepting = True
        self._chosen: dict[NodeConnection, Hello] = {}  # the connections over which this node has sent its proof
        self._connections: dict[NodeConnection, None] = {}
        self._handshaking: dict[NodeConnection, None] = {}  # unauthenticated connections
        self._preparations: dict[NodeConnection, Callable[[Peer], None]] = {}
        self._listeners: list[Listener] = []
        self._waiters: dict[str, dict[asyncio.Future[None], None]] = {}
        self._last_logged: dict[str, float] = {}  # when an error with this code was last logged

    @property
    def clock(self) -> Clock:
        return self.system.clock

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        return self.system.loop

    @property
    def loops(self) -> Loops:
        return self.system.loops

    @property
    def context(self) -> contextvars.Context:
        return self.system.context

    @cached_property
    def incarnation(self) -> int:
        """Tells this run of the node from other runs under the same name."""
        return int.from_bytes(self._random_bytes(8)) >> 1

    async def listen(self, address: str, security: Security, public: str | None = None) -> str:
        listener = await self.network.listen(
            address, lambda: NodeConnection(self, security, dialer=False), tls_context(security, server=True)
        )
        self._listeners.append(listener)
        if self.security is None:
            self.security, self.public = security, public or listener.address
        return listener.address

    async def adopt_socket(
        self,
        stream_socket: socket.socket,
        security: Security,
        *,
        dialer: bool,
        handshake_timeout: float = 0.0,
        prepare: Callable[[Peer], None] | None = None,
    ) -> Peer | None:
        """Use an existing stream socket as a connection. Returns None if the handshake fails; it is not repeated.

        ``handshake_timeout`` is in seconds, for a process that has yet to start; 0 uses that of the limits.
        ``prepare`` is called with the peer before any actor can use that peer.
        """
        connection = NodeConnection(self, security, dialer=dialer, handshake_timeout=handshake_timeout)
        if prepare is not None:
            self._preparations[connection] = prepare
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

    def announce_keyed(self, path: str, *, is_running: bool) -> None:
        """Tell all present and future peers whether this node runs a ``Keyed`` actor with shared keys."""
        (self.keyed_paths.add if is_running else self.keyed_paths.discard)(path)
        for peer in self.peers.values():
            peer.sharing.announce_keyed(path, is_running)

    def announce_drain(self) -> None:
        """Tell all present and future peers that this node takes no new keys."""
        self.draining = True
        for peer in self.peers.values():
            peer.sharing.announce_drain()

    def list_heirs(self, keyed_path: str) -> list[Peer]:
        """The peers that get the keys below ``keyed_path``. Empty unless this node drains or leaves."""
        if not (self.draining or self.leaving):
            return []
        peers = [peer for peer in self.peers.values() if peer.sharing.can_take_keys(keyed_path)]
        staying = [peer for peer in peers if not peer.sharing.draining and keyed_path in peer.sharing.offered_paths]
        return staying or (peers if self.leaving else [])

    def announce_leave(self) -> None:
        """Tell all present and future peers to forward no more messages for the keys of this node."""
        self.leaving = True
        for peer in self.peers.values():
            peer.sharing.announce_leave()

    def refuse_connections(self) -> None:
        """Complete no further handshakes, except those that the other node may already consider complete."""
        self._accepting = False

    def has_opening_connections(self) -> bool:
        """Whether another node may already use a connection that is not open here yet."""
        return len(self._chosen) > len(self.peers)

    async def stop(self) -> None:
        """Close all connections with a goodbye."""
        for peer in list(self.peers.values()):
            if peer.sharing.has_unconfirmed_leave:  # The handover of keys has already waited for this peer in vain.
                peer.connection.close(ConnectionViolation("stopped", f"{self.system.name} stops"))
        for dialer in list(self.dialers):
            await dialer.close()
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()
        connections = list(self._connections)
        for connection in connections:
            connection.leave(f"{self.system.name} stops", LINGER_SECONDS)
        if not await wait_until_done(
            self.clock, 2 * LINGER_SECONDS, [connection.transport_closed for connection in connections]
        ):
            log.error("connections do not end", count=len(connections))

    def withdraw_ask(self, correlation: int) -> None:
        """Tell the node that has this ask, if any, that nobody waits for it any more."""
        for peer in self.peers.values():
            if correlation in peer.asked:
                peer.withdraw_ask(correlation)

    def has_work(self) -> bool:
        return self.has_queued_messages() or self.has_forwarded_asks()

    def has_queued_messages(self) -> bool:
        """Whether messages for other nodes wait for a connection or for credit."""
        if self.connector is not None and self.connector.attempts:
            return True
        return any(peer.statistics().waiting for peer in self.peers.values())

    def has_forwarded_asks(self) -> bool:
        """Whether asks that were forwarded to the holders of their keys wait for a reply."""
        return any(peer.redeliverable_frames for peer in self.peers.values())

    def has_open_streams(self) -> bool:
        """Whether this node reads or relays a stream of another node."""
        slots = (
            self.system.asks.waiting.get(correlation) for peer in self.peers.values() for correlation in peer.asked
        )
        return any(getattr(slot, "is_open", False) for slot in slots)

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
        return Hello(
            MAGIC,
            LOWEST_VERSION,
            HIGHEST_VERSION,
            self.system.name,
            self.incarnation,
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

    def choose_connection(self, connection: NodeConnection, hello: Hello) -> None:
        """Agree to send this node's proof, after which the other node may use the connection.

        Raises ``ConnectionViolation`` if the connection is not wanted.
        """
        node = hello.node
        if not self._accepting:
            raise ConnectionViolation("stopped", f"{self.system.name} stops")
        if node not in self.peers and len(self.peers) >= MAX_PEERS:
            raise ConnectionViolation("busy", f"the node is connected to {MAX_PEERS} others already")
        if self._is_duplicate(connection, hello):
            raise ConnectionViolation("duplicate", f"there is a connection between {self.system.name} and {node}")
        self._chosen[connection] = hello

    def on_connection_opened(self, connection: NodeConnection, hello: Hello) -> Peer:
        """Register an authenticated peer. An earlier connection to its node is one that the node has lost."""
        self._handshaking.pop(connection, None)
        node = hello.node
        old = self.peers.get(node)
        if old is not None:
            old.connection.close(ConnectionViolation("replaced", f"another connection with {node} takes its place"))
        peer = self.peers[node] = Peer(self.system, self, self.limits, connection, hello)
        if connection in self._preparations:
            self._preparations[connection](peer)
        for path in sorted(self.keyed_paths):
            peer.sharing.announce_keyed(path, True)
        if self.draining:
            peer.sharing.announce_drain()
        if self.leaving:
            peer.sharing.announce_leave()
        for waiter in self._waiters.get(node, ()):
            if not waiter.done():
                waiter.set_result(None)
        log.info("node connected", node=node, remote=connection.remote)
        return peer

    def on_connection_ended(self, connection: NodeConnection, violation: ConnectionViolation | None) -> None:
        self._handshaking.pop(connection, None)
        self._chosen.pop(connection, None)
        self._preparations.pop(connection, None)
        if connection.peer is not None:
            node = connection.peer.node
            if self.peers.get(node) is connection.peer:
                del self.peers[node]
            log.info("node disconnected", node=node, reason=str(violation or "closed"))
        if violation is not None and violation.code not in ("stopped", "duplicate", "replaced"):
            self._record_violation(connection, violation)

    def on_transport_closed(self, connection: NodeConnection) -> None:
        self._connections.pop(connection, None)

    def _is_duplicate(self, connection: NodeConnection, hello: Hello) -> bool:
        """Whether this node has already chosen another connection to the node of ``hello``, and keeps that one.

        A node does not complete a dial while it has a connection, so a second dial means that it has lost the first.
        Of two dials that cross, the node with the lower name keeps the one for which it sent its proof first.
        """
        others = [
            other
            for other, known in self._chosen.items()
            if known.node == hello.node and known.incarnation == hello.incarnation
        ]
        if connection.dialer:
            return bool(others)
        return self.system.name < hello.node and any(other.dialer for other in others)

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
