"""Connects to another node of a shared store when a key or a ref needs that node."""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from actors._core.lifecycle import wait_until_done
from actors.errors import ActorError
from actors.log import log
from actors.remote_errors import PeerRefused, Unreachable
from actors.remoting.dialer import dial
from actors.remoting.security import Security, tls_context

if TYPE_CHECKING:
    from actors.durable.store import Holder
    from actors.remoting.peer import Peer
    from actors.remoting.remoting import Remoting
    from actors.sharding.addresses import NodeAddresses

CONNECT_SECONDS = 3.0
RETRY_SECONDS = 1.0
"""After a failed attempt, messages for that node fail at once for this time, so that they do not load the store."""


class Attempt:
    """The calls that wait for a connection, in order."""

    def __init__(self, ended: asyncio.Future[None]) -> None:
        self.calls: dict[object, Callable[[], object]] = {}
        self.size = 0
        self.ended = ended


class Connector:
    """Keeps the messages and watches for a node while that node is looked up and dialled."""

    def __init__(self, remoting: Remoting, addresses: NodeAddresses) -> None:
        self._remoting = remoting
        self._addresses = addresses
        self._retry_times: dict[str, float] = {}  # by node, the earliest first
        self.attempts: dict[str, Attempt] = {}

    def defer(self, node: str, call: Callable[[], object], size: int = 0, *, key: object = None) -> bool:
        """Make ``call`` when the attempt to connect to ``node`` has ended. False if no attempt is made."""
        attempt = self._ensure_attempt(node)
        if attempt is not None:
            attempt.calls[key or call] = call
            attempt.size += size
        return attempt is not None

    def withdraw(self, node: str, key: object) -> None:
        """Drop the call that was deferred under ``key``, if it still waits."""
        if node in self.attempts:
            self.attempts[node].calls.pop(key, None)

    def is_full(self, node: str) -> bool:
        """Whether as much waits for ``node`` as the outbox of a connection holds."""
        attempt, limits = self.attempts.get(node), self._remoting.limits
        return attempt is not None and (
            len(attempt.calls) >= limits.outbox_frames or attempt.size >= limits.outbox_bytes
        )

    async def connect(self, node: str) -> Peer | None:
        """The peer of ``node``; None if one attempt has not reached that node."""
        if node not in self._remoting.peers and (attempt := self._ensure_attempt(node)) is not None:
            await asyncio.shield(attempt.ended)
        return self._remoting.peers.get(node)

    def finish(self, node: str) -> None:
        """End the attempt for ``node``, if there is one, and make its calls."""
        attempt = self.attempts.pop(node, None)
        if attempt is None:
            return
        if node not in self._remoting.peers:
            self._retry_times[node] = self._remoting.clock.monotonic() + RETRY_SECONDS
        attempt.ended.set_result(None)
        for call in attempt.calls.values():
            call()

    def _ensure_attempt(self, node: str) -> Attempt | None:
        remoting, times = self._remoting, self._retry_times
        if node in self.attempts:
            return self.attempts[node]
        while times and times[first := next(iter(times))] <= remoting.clock.monotonic():
            del times[first]
        if node in times or not remoting.system.running:
            return None
        attempt = self.attempts[node] = Attempt(remoting.loop.create_future())

        def finish_attempt(_: Any) -> None:
            if self.attempts.get(node) is attempt:
                self.finish(node)

        task = remoting.system.create_task(self._find_and_dial(node), f"connect to {node}")
        task.add_done_callback(finish_attempt, context=remoting.context)
        return attempt

    async def _find_and_dial(self, node: str) -> None:
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                holder = await self._addresses.find(node)
                if holder is not None and node not in self._remoting.peers:
                    await connect_to_holder(self._remoting, holder)
        except (ActorError, TimeoutError) as error:
            log.warning("no connection", node=node, error=str(error) or "no response")


async def connect_to_holder(remoting: Remoting, holder: Holder) -> None:
    """Dial the node of ``holder``, or join the dial in progress. Raises ``Unreachable`` and ``PeerRefused``."""
    address, dials = holder.address, remoting.holder_dials
    if remoting.security is None or not address:
        culprit = "this node" if remoting.security is None else "that node"
        raise Unreachable(holder.node, 0.0, f"{culprit} does not listen for others")
    if address not in dials:
        dials[address] = remoting.system.create_task(
            _dial_holder(remoting, holder, remoting.security), f"dial {address}"
        )
        dials[address].add_done_callback(lambda _: dials.pop(address))
    dialling = dials[address]
    await wait_until_done(remoting.clock, CONNECT_SECONDS, [dialling])
    if holder.node in remoting.peers:
        return
    if not dialling.done() or dialling.cancelled():
        raise Unreachable(address, CONNECT_SECONDS, "no response")
    if (error := dialling.result()) is not None:
        raise error.with_traceback(None)


async def _dial_holder(remoting: Remoting, holder: Holder, security: Security) -> ActorError | None:
    """Returns the error, which many keys may wait for. A lost connection is dialled again for the next message."""
    try:
        node = await dial(remoting, holder.address, security, tls_context(security, server=False))
    except PeerRefused as refusal:
        return refusal
    except (OSError, TimeoutError) as error:
        return Unreachable(holder.address, CONNECT_SECONDS, str(error) or "no response")
    if node != holder.node:
        return Unreachable(holder.node, CONNECT_SECONDS, f"{holder.address} is the address of {node}")
    return None
