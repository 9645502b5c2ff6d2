"""Decides on which node the actor of a shared key runs, and forwards the actor's messages if it is another node."""

import zlib
from typing import TYPE_CHECKING, Any

import msgspec

from actors._core.owned import ELSEWHERE
from actors.actor import Actor
from actors.call import read_call
from actors.codec import Frame, UrgentFrame
from actors.exit import MISSING, NORMAL, SHUTDOWN, SYSTEM_STOPS, Exit
from actors.mailbox import Mailbox
from actors.ref import Down
from actors.remote_errors import DISCONNECTED
from actors.remoting.peer import Peer
from actors.remoting.remote_ask import RemoteAsk
from actors.remoting.sharing import get_keyed_path
from actors.remoting.watches import DownPayload
from actors.sharding.connector import connect_to_holder
from actors.supervision import ChildSpec

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.remoting.remoting import Remoting
    from actors.sharding.claims import Claims

RECLAIM_DELAY_SECONDS = 0.05
"""The delay before a proxy whose actor is gone asks again who holds the key."""


class KeyProxy(Actor):
    """Forwards messages to the actor with the same path on the node of ``peer``, and ends with it."""

    _relays_frames = True

    def __init__(self, peer: Peer) -> None:
        self._peer = peer

    async def start(self) -> None:
        self._remote_ref = self.context.system.ref(self.context.path, self._peer.node)
        self.context.watch(self._remote_ref)

    async def receive(self, message: Any) -> Any:
        if not isinstance(message, Down):
            return self._forward_to_holder()
        if message.ref != self._remote_ref:  # The key's actor watched it before the key moved.
            return None
        cell, exit_ = self.context._cell, Exit(message.reason, message.message)
        cell.notify_watchers(exit_, message.restarting)
        if message.restarting:
            self.context.watch(self._remote_ref)
            return None
        if message.reason in (MISSING, DISCONNECTED):
            await self.context.clock.sleep(RECLAIM_DELAY_SECONDS)
        self.context.end(Exit(NORMAL))
        return None

    def kill_held_actor(self) -> bool:
        return self._peer.alive and self._peer.sharing.kill(self.context.path)

    def _forward_to_holder(self) -> Any:
        """Forward the message. An ask is kept until it is answered, for the next holder of the key."""
        cell, peer = self.context._cell, self._peer
        frame = self.context._require_current_frame("forward")
        correlation = read_call(frame[1])[0]
        remoting = self.context.system.remoting
        if remoting.draining and cell.watchers:
            self._end_proxies_of_peers()
        if (remoting.draining or remoting.leaving) and self._can_asker_resend(correlation):
            cell.system.answer_down(correlation, cell, Exit(MISSING, SYSTEM_STOPS))
            return ELSEWHERE
        if peer.sharing.leaving or not peer.alive:
            return self._keep_for_next_holder(frame)
        forwarded = self.context.forward(self._remote_ref)
        if correlation in peer.asked:
            peer.redeliverable_frames[correlation] = frame
        return forwarded

    def _end_proxies_of_peers(self) -> None:
        """Make the peers that take this node for the holder ask the store again, so that no message goes in circles."""
        cell = self.context._cell
        for peer in self.context.system.remoting.peers.values():
            if get_keyed_path(cell) in peer.sharing.keyed_paths:
                peer.watched.end_watches_of(cell.watchers or (), DownPayload(MISSING, SYSTEM_STOPS))

    def _can_asker_resend(self, correlation: int) -> bool:
        """Whether the asker's node can send the ask to the next holder itself, so that this node need not stay."""
        cell = self.context._cell
        ask: object = cell.system.asks.waiting.get(correlation)
        if not isinstance(ask, RemoteAsk) or not isinstance(ask.peer, Peer):
            return False
        return ask.path == cell.path.encode() and get_keyed_path(cell) in ask.peer.sharing.keyed_paths

    def _keep_for_next_holder(self, frame: Frame) -> Any:
        cell = self.context._cell
        cell.box.put_back([frame], urgent=isinstance(frame, UrgentFrame))
        self.context.unwatch(self._remote_ref)
        cell.notify_watchers(Exit(SHUTDOWN, SYSTEM_STOPS) if self._peer.alive else Exit(DISCONNECTED), False)
        self.context.end(Exit(NORMAL))
        return ELSEWHERE


async def choose_host(remoting: Remoting, claims: Claims, cell: Cell, spec: ChildSpec) -> ChildSpec | None:
    """``spec`` if this node takes the key of ``cell``, or else the spec of a proxy. None while the holder is leaving.

    Raises ``StoreFailed``, ``Unreachable`` and ``PeerRefused``.
    """
    keyed_path = get_keyed_path(cell)
    if heirs := remoting.list_heirs(keyed_path):  # The heir takes the key, or knows who holds it.
        claims.release(cell)
        if not remoting.leaving and claims.holds(cell):  # The heir would send the messages back.
            return None
        return _build_proxy_spec(spec, heirs[zlib.crc32(cell.name.encode()) % len(heirs)])
    holder = await claims.claim(cell)
    if holder.node != remoting.system.name and holder.node not in remoting.peers:
        await connect_to_holder(remoting, holder)
        holder = await claims.claim(cell)  # The holder may have been restarted since the first answer.
    if holder.node == remoting.system.name:
        return spec
    peer = remoting.peers.get(holder.node)
    if peer is None:
        return None
    peer.sharing.share(keyed_path)
    return None if peer.sharing.leaving else _build_proxy_spec(spec, peer)


def _build_proxy_spec(spec: ChildSpec, peer: Peer) -> ChildSpec:
    mailbox = Mailbox(spec.mailbox.capacity)  # The policy is that of the actor's own mailbox.
    return msgspec.structs.replace(spec, factory=KeyProxy, args=(peer,), kwargs={}, nodes=(), mailbox=mailbox)
