"""A local proxy for a keyed actor that another node holds. The proxy forwards the actor's messages to that node."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import msgspec

from actors._core.call import read_call
from actors.actor import Actor
from actors.durable.store import Holder
from actors.exit import MISSING, NORMAL, Exit
from actors.mailbox import Mailbox
from actors.ref import Down
from actors.remoting.dialer import BACKOFF, Dialer, connect
from actors.remoting.errors import DISCONNECTED, Unreachable
from actors.supervision import ChildSpec

if TYPE_CHECKING:
    from actors.remoting.peer import Peer
    from actors.remoting.remoting import Remoting

CONNECT_SECONDS = 3.0
RECLAIM_DELAY_SECONDS = 0.05
"""The delay before a proxy whose actor is gone asks again who holds the key."""


class KeyProxy(Actor):
    """Forwards messages to the actor with the same path on ``node``, and ends with it."""

    def __init__(self, node: str) -> None:
        self._node = node

    async def start(self) -> None:
        self._remote_ref = self.context.system.ref(self.context.path, self._node)
        self.context.watch(self._remote_ref)

    async def receive(self, message: Any) -> Any:
        if not isinstance(message, Down) or message.ref != self._remote_ref:
            return self._forward_to_holder()
        cell, exit_ = self.context._cell, Exit(message.reason, message.message)
        cell.notify_watchers(exit_, message.restarting)
        if message.restarting:
            self.context.watch(self._remote_ref)
            return None
        if message.reason in (MISSING, DISCONNECTED):
            await self.context.clock.sleep(RECLAIM_DELAY_SECONDS)
        self.context.end(Exit(NORMAL))
        return None

    def _forward_to_holder(self) -> Any:
        """Forward the message. An ask is kept until it is answered, for the next holder of the key."""
        frame, peer = self.context._cell.frame, self.context.system.remoting.peers.get(self._node)
        forwarded = self.context.forward(self._remote_ref)
        correlation = read_call(frame[1])[0] if frame is not None else 0
        if frame is not None and peer is not None and correlation in peer.asked:
            peer.redeliverable_frames[correlation] = frame
        return forwarded


def build_proxy_spec(spec: ChildSpec, node: str) -> ChildSpec:
    """The spec of the proxy for an actor with ``spec`` on ``node``."""
    mailbox = Mailbox(spec.mailbox.capacity)  # The policy is that of the actor's own mailbox.
    return msgspec.structs.replace(spec, factory=KeyProxy, args=(node,), kwargs={}, nodes=(), mailbox=mailbox)


async def connect_to_holder(remoting: Remoting, holder: Holder) -> None:
    """Connect to the node of ``holder`` if it is not connected. Raises ``Unreachable`` and ``PeerRefused``."""
    if holder.node in remoting.peers:
        return
    if remoting.security is None or not holder.address:
        culprit = "this node" if remoting.security is None else "that node"
        raise Unreachable(holder.node, 0.0, f"{culprit} does not listen for others")
    dialer = await connect(remoting, holder.address, remoting.security, CONNECT_SECONDS, BACKOFF)
    peer = dialer.peer
    if peer is None or peer.node != holder.node:
        await dialer.close()
        raise Unreachable(holder.node, CONNECT_SECONDS, f"{holder.address} is the address of {dialer.node}")
    remoting.system.create_task(_close_dialer_when_lost(dialer, peer), f"connection to {holder.node}")


async def _close_dialer_when_lost(dialer: Dialer, peer: Peer) -> None:
    """Stop dialling when the connection is lost. It is dialled again when there is a message."""
    await asyncio.shield(peer.connection.ended)
    await dialer.close()
