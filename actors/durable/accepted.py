"""Lets the durable actors of a stopping system handle the messages that they have accepted (guarantee 7.13)."""

import asyncio
from collections.abc import Iterator

from actors._core.cell import Cell, State
from actors._core.drain import POLL_SECONDS, drain
from actors._core.keyed import KeyedRestartManager
from actors._core.runtime import Runtime
from actors.call import TickCall, read_call
from actors.clock import LoopClock
from actors.codec import Frame
from actors.durable.fields import find_durable_fields
from actors.message import STREAM_MARK


class AcceptedMessages:
    """The messages that the durable actors of ``system`` have now, and those that these actors send each other.

    If the system has peers, the asks for shared keys do not count, because they move to the next holder.
    """

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._placement = system.placement if system.placement and system.placement.has_peers else None
        self._durable_classes: dict[type, bool] = {}
        self._frames = {id(frame): frame for cell in self._list_durable_cells() for frame in _iter_frames(cell)}

    async def wait_until_handled(self, seconds: float) -> bool:
        """Returns False on timeout. The wait follows the event loop, because nobody may advance a test's clock."""
        loop, busy_cells = self._system.loop, list[Cell]()
        deadline = loop.time() + seconds
        while busy_cells := busy_cells or list(filter(self._is_busy, self._list_durable_cells())):
            if loop.time() >= deadline:
                return False
            await asyncio.tasks.sleep(POLL_SECONDS)
            while busy_cells and not self._is_busy(busy_cells[-1]):
                busy_cells.pop()
        placed = [cell for cell in self._system.cells.values() if self._runs_durable_actor_elsewhere(cell)]
        drains = (drain(cell, deadline - loop.time(), clock=LoopClock()) for cell in placed)
        return all(await asyncio.gather(*drains))

    def _list_durable_cells(self) -> list[Cell]:
        cells = list(self._system.cells.values())
        for cell in self._system.cells.values():
            if isinstance(cell.restart_manager, KeyedRestartManager):
                cells += cell.restart_manager.successors.values()
        return [
            cell for cell in cells if (len(cell.box) or cell.worker or cell.pending_replies) and self._is_durable(cell)
        ]

    def _is_durable(self, cell: Cell) -> bool:
        if cell.actor is not None:
            return self._has_durable_fields(type(cell.actor))
        factory = cell.spec.factory  # The class of a function's result is known only after the first start.
        return self._has_durable_fields(factory) if isinstance(factory, type) else not cell.crashes

    def _runs_durable_actor_elsewhere(self, cell: Cell) -> bool:
        factories = (cell.spec.factory, *cell.spec.args[1:2])  # The arguments of a stand-in are a node and a factory.
        is_durable = (isinstance(factory, type) and self._has_durable_fields(factory) for factory in factories)
        return hasattr(cell.actor, "_count_handled_on_node") and any(is_durable)

    def _has_durable_fields(self, cls: type) -> bool:
        if cls not in self._durable_classes:
            try:
                self._durable_classes[cls] = find_durable_fields(cls, object) is not None
            except TypeError, ValueError:  # No actor of this class starts.
                self._durable_classes[cls] = False
        return self._durable_classes[cls]

    def _is_busy(self, cell: Cell) -> bool:
        frames = _iter_frames(cell)
        if self._placement is not None and self._placement.holds(cell):
            frames = (frame for frame in frames if not read_call(frame[1])[0])
        return cell.state is not State.DEAD and any(map(self._is_awaited, frames))

    def _is_awaited(self, frame: Frame) -> bool:
        system = self._system
        if isinstance(frame[1], TickCall) or getattr(system.codec.resolve_route(frame[0]), "mark", "") == STREAM_MARK:
            return False
        sender = None if id(frame) in self._frames else system.cells.get(system.codec.decode_sender(frame[0]) or "")
        return id(frame) in self._frames or (sender is not None and self._is_durable(sender))


def _iter_frames(cell: Cell) -> Iterator[Frame]:
    """The messages that the actor is handling, in its handler or in ``later`` tasks, and the queued ones."""
    if cell.worker is not None and cell.frame is not None and cell.state is State.RUNNING:
        yield cell.frame
    if cell.pending_replies and cell.actor is not None and (saver := cell.context._find_saver()) is not None:
        yield from saver.deferred_frames.values()
    yield from cell.box.urgent or ()
    yield from cell.box.normal
