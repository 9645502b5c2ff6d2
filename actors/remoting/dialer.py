"""Keeps a connection to one address and reconnects with back-off."""

import asyncio
import contextlib
import ssl
from typing import Any

from actors._core.lifecycle import wait_until_done
from actors.log import log
from actors.remote_errors import ConnectionViolation, PeerRefused, Unreachable
from actors.remoting.connection import LINGER_SECONDS, NodeConnection
from actors.remoting.peer import Peer
from actors.remoting.remoting import Remoting
from actors.remoting.security import Security, tls_context
from actors.supervision import Backoff

CONNECT_SECONDS = 10.0
"""How long ``connect`` waits for the first connection by default."""
CHOSEN_SECONDS = 0.5
"""How long a dial that was rejected as a duplicate waits for the end of the other connection's handshake."""
BACKOFF = Backoff(initial=0.05, maximum=10.0, factor=2.0, jitter=0.5)
"""The back-off between attempts. It finds a restarted node quickly; its jitter spreads the attempts of many nodes."""
TRANSIENT = ("busy", "late", "duplicate", "replaced", "stopped", "lost", "frame")
"""The rejection codes after which another attempt may succeed."""


class Dialer:
    """Created by ``System.connect``. ``node`` is the name of the connected node, "" before the first connection."""

    def __init__(self, remoting: Remoting, address: str, security: Security, backoff: Backoff) -> None:
        self._remoting = remoting
        self._security = security
        self._tls = tls_context(security, server=False)
        self._backoff = backoff
        self._random_source = remoting.system.random_for(f"dialer/{address}")
        self._attempt = 0
        self._failure: Exception | None = None
        self._connected: asyncio.Future[None] = remoting.loop.create_future()
        self._task = remoting.system.loops.start("connections", self._keep_connected, f"dial {address}")
        self.address = address
        self.node = ""
        remoting.dialers[self] = None

    @property
    def peer(self) -> Peer | None:
        """The connected peer, or None."""
        return self._remoting.peers.get(self.node)

    async def connected(self, seconds: float) -> None:
        """Wait for the first connection. Raises ``Unreachable`` and ``PeerRefused``."""
        if not await wait_until_done(self._remoting.clock, seconds, [self._connected]):
            cause = self._failure or "no response"
            raise Unreachable(self.address, seconds, f"{cause}; the time is set by the timeout of connect")
        error = self._connected.exception()
        if error is not None:
            raise error

    async def close(self) -> None:
        """Close the connection and stop dialling."""
        self._task.cancel()
        peer = self.peer
        if peer is not None:
            peer.connection.leave(f"{self._remoting.system.name} ends the connection", LINGER_SECONDS)
        await wait_until_done(self._remoting.clock, 1.0, [self._task])
        self._remoting.dialers.pop(self, None)
        if not self._connected.done():
            self._connected.cancel()

    async def _keep_connected(self) -> None:
        while True:
            peer = self.peer
            if peer is None:
                await self._dial_or_back_off()
                continue
            self._attempt = 0
            if not self._connected.done():
                self._connected.set_result(None)
            await asyncio.shield(peer.connection.ended)  # also if the other side dialled

    async def _dial_or_back_off(self) -> None:
        try:
            self.node = await dial(self._remoting, self.address, self._security, self._tls)
        except PeerRefused as error:
            self._record_failure(error)
            if not self._connected.done() and error.code not in TRANSIENT:
                self._connected.set_exception(error)
                self._connected.exception()  # Marks the exception as retrieved, in case nobody waits.
        except (OSError, TimeoutError) as error:
            self._record_failure(error)
        if self.peer is None:
            await self._remoting.clock.sleep(self._backoff._compute_delay(self._attempt, self._random_source))
            self._attempt += 1

    def _record_failure(self, error: Exception) -> None:
        """Log the first of several equal failures."""
        if self._failure is None or type(error) is not type(self._failure):
            log.warning("no connection", address=self.address, error=str(error))
        self._failure = error


async def dial(remoting: Remoting, address: str, security: Security, tls: ssl.SSLContext | None) -> str:
    """Try once to connect to the node at ``address``, and return its name. The node may have dialled first.

    Raises ``PeerRefused``, ``OSError`` and ``TimeoutError``.
    """
    connection = NodeConnection(remoting, security, dialer=True)
    try:
        async with asyncio.timeout(remoting.limits.handshake_seconds):
            await remoting.network.connect(address, lambda: connection, tls)
    except ssl.SSLError as error:
        raise PeerRefused(address, "certificate", str(error)) from error
    outcomes: list[asyncio.Future[Any]] = [connection.opened, connection.ended]
    await asyncio.wait(outcomes, return_when=asyncio.FIRST_COMPLETED)
    if connection.peer is not None:
        return connection.peer.node
    reason = connection.ended.result() or ConnectionViolation("lost", "the connection was closed during the handshake")
    hello = connection.session.unverified_peer
    if reason.code == "duplicate" and hello is not None:
        with contextlib.suppress(Unreachable):
            return (await remoting.wait_for_peer(hello.node, CHOSEN_SECONDS)).node
    raise PeerRefused(address, reason.code, reason.text)


async def connect(
    remoting: Remoting, address: str, security: Security, seconds: float | None, backoff: Backoff
) -> Dialer:
    """Keep a connection to ``address``. Waits at most ``seconds`` for the first one; None does not wait.

    Raises ``Unreachable`` and ``PeerRefused``; then dialling stops.
    """
    dialer = Dialer(remoting, address, security, backoff)
    if seconds is not None:
        try:
            await dialer.connected(seconds)
        except PeerRefused, Unreachable, asyncio.CancelledError:
            await dialer.close()
            raise
    return dialer
