"""Detects cycles of asks over several nodes, so that the ask that closes one fails immediately.

Within a node, each waiting actor refers to the one it waits for. Where such a chain leaves the node, a *chase* message
follows it: it names the ask in question and the actors passed so far. It moves on while each actor waits for another,
and ends at one that does not. If it arrives at the original asker, and that still waits for the same ask, the ask fails
with ``AskCycle``.

Only the last ask can close a cycle. A chase therefore starts only when an ask reaches an actor that is itself waiting;
asks of idle actors cost nothing.
"""

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from actors._core.asks import CYCLE
from actors._core.cell import Cell
from actors._core.task_asks import is_waiting_for
from actors.call import read_call
from actors.remote_errors import UNREADABLE, ConnectionViolation
from actors.remoting import wire
from actors.remoting.remote_ask import AskOrigin, RemoteAsk

if TYPE_CHECKING:
    from actors._core.runtime import Runtime
    from actors.codec import Frame
    from actors.ref import Ref

MAX_HOPS = 64
"""Maximum number of connections that a chase follows. A longer cycle ends at its deadline."""


class ChasePeer(AskOrigin, Protocol):
    """A connected node: ``Peer``."""

    process: object

    def write(self, data: bytes) -> None: ...


class ChasePeers(Protocol):
    """The connected nodes: ``Remoting``."""

    @property
    def peers(self) -> Mapping[str, ChasePeer]: ...
    @property
    def gateway(self) -> ChasePeer | None: ...


class Chase(msgspec.Struct, frozen=True, array_like=True):
    """The content of a ``CHASE`` frame. Later versions may append fields."""

    target: str
    """The address of the asked actor."""
    node: str
    correlation: int
    """Identifies, together with ``node``, the ask that may close a cycle."""
    asker: str
    """The path of its asker on ``node``."""
    passed: list[str]
    """The addresses of the waiting actors, in order."""
    held: int
    """The correlation ID of the ask for which the last of them waits."""
    hops: int = 0


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Chase).decode


def start_chase(
    system: Runtime, nodes: ChasePeers, node: str, correlation: int, asker: str | None, target: Cell
) -> bool:
    """Follow the wait chain of ``target``, which ``asker`` has asked. Returns True if it is a cycle on this node.

    ``asker`` is None for an ask from outside of actors, which cannot be part of a cycle.
    """
    if asker is None or (target.asking is None and not target.task_asks):
        return False
    return _follow_wait_chain(system, nodes, Chase("", node, correlation, asker, [], 0), target)


def record_forward(system: Runtime, nodes: ChasePeers, frame: Frame, forwarder: Cell, to: Ref[Any]) -> None:
    """Record that the asker of ``frame`` now waits for ``to``, because ``forwarder`` forwarded it."""
    correlation = read_call(frame[1])[0]
    slot: Any = system.asks.waiting.get(correlation)
    sender = system.codec.decode_sender(frame[0])
    if slot is None or sender is None:
        return
    target = system.cell_of(to)
    if isinstance(slot, RemoteAsk):
        slot.peer.forwarded[slot.correlation] = to, correlation
        if target is not None:
            start_chase(system, nodes, slot.peer.node, slot.correlation, sender, target)
        return
    if correlation in system.asks.task_asks:
        system.asks.redirect(correlation, target or to)
        if target is not None:
            start_chase(system, nodes, system.name, correlation, sender, target)
        return
    asker = system.cells.get(sender)
    if asker is not None and asker.asking is forwarder and asker.asked == correlation:
        asker.asking = target or to
        if target is not None and start_chase(system, nodes, system.name, correlation, sender, target):
            asker.asking = None


def handle_chase(system: Runtime, nodes: ChasePeers, peer: ChasePeer, data: bytes) -> None:
    """Handle a chase from ``peer``. Raises ``ConnectionViolation``."""
    try:
        chase = _decode(data)
    except UNREADABLE as error:
        raise ConnectionViolation("frame", f"expected a chase: {error}") from None
    if chase.node == system.name:
        slot: Any = system.asks.waiting.get(chase.correlation)
        if slot is None:
            return
        if isinstance(slot, RemoteAsk):
            chase = _translate_relayed_chase(chase, slot)
    node, _, path = chase.target.partition("/")
    if node != system.name:
        _send_chase(nodes, chase, peer)
        return
    ref = system.ref(path)
    if chase.passed and chase.passed[-1].partition("/")[0] == peer.node and chase.held in peer.forwarded:
        ref, awaited_correlation = peer.forwarded[chase.held]
        chase = msgspec.structs.replace(chase, target=ref.address.decode(), held=awaited_correlation)
    cell = system.cell_of(ref)
    if cell is not None:
        if chase.passed.count(ref.address.decode()) < 2:  # Otherwise the chase circles in a cycle of other asks.
            _follow_wait_chain(system, nodes, chase, cell)
    elif ref.node != system.name:
        _send_chase(nodes, chase, None)


def _translate_relayed_chase(chase: Chase, slot: RemoteAsk) -> Chase:
    """Translate a chase for an ask that another node relayed through this one into that node's identifiers."""
    asker = f"{slot.peer.node}/{chase.asker}"
    target = asker if asker in chase.passed else chase.target  # Only the asker's own node knows whether it still waits.
    return msgspec.structs.replace(chase, node=slot.peer.node, correlation=slot.correlation, target=target)


def _follow_wait_chain(system: Runtime, nodes: ChasePeers, chase: Chase, cell: Cell) -> bool:
    """Follow the waiting actors on this node from ``cell`` on. Returns True if the chain ends at the asker."""
    pending, visited = [(cell, chase.passed)], {cell}
    while pending:
        waiter, passed = pending.pop()
        if waiter.paused_on is None:  # The stand-in of a placed actor is no link of its own.
            passed = [*passed, f"{system.name}/{waiter.path}"]
        for correlation, target in _list_awaited_asks(system, waiter):
            if chase.node == system.name and waiter.path == chase.asker and correlation == chase.correlation:
                system.asks.complete(correlation, CYCLE, system.codec.encode_value([passed[-1], *passed]))
                return True
            if not isinstance(target, Cell):
                address = target.address.decode()
                _send_chase(
                    nodes, msgspec.structs.replace(chase, target=address, passed=passed, held=correlation), None
                )
            elif target not in visited:
                visited.add(target)
                pending.append((target, passed))
    return False


def _list_awaited_asks(system: Runtime, cell: Cell) -> Iterator[tuple[int, Cell | Ref[Any]]]:
    """The correlation ID and receiver of each ask that the handler of ``cell`` waits for, itself or through a task."""
    if cell.asking is not None:
        yield cell.asked, cell.asking
    if cell.task_asks and cell.worker is not None:
        for correlation, ask in cell.task_asks.items():
            if ask.target is not None and correlation in system.asks.waiting and is_waiting_for(cell.worker, ask.task):
                yield correlation, ask.target


def _send_chase(nodes: ChasePeers, chase: Chase, source: ChasePeer | None) -> None:
    """Send ``chase`` to the node of its target. A chase from ``source`` is relayed between worker processes only."""
    peer = nodes.peers.get(chase.target.partition("/")[0])
    if source is not None and (source.process is None or peer is None or peer.process is None):
        return
    peer = peer or nodes.gateway
    if peer is not None and peer.alive and chase.hops < MAX_HOPS:
        peer.write(wire.encode_frame(wire.CHASE, _encode(msgspec.structs.replace(chase, hops=chase.hops + 1))))
