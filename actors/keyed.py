"""An actor for each key: created by its first message, ended when it is idle, created again by the next message."""

from __future__ import annotations

from typing import Any

import msgspec

from actors import lifecycle
from actors.cell import Cell, State
from actors.errors import ActorError, StartFailed
from actors.exit import CRASHED, MOVED, NORMAL, SHUTDOWN, Exit
from actors.keeper import Keeper
from actors.log import log
from actors.ref import key_of_name
from actors.supervision import ChildSpec, Keyed, child, restarts_after
from actors.timer import Silence

RETRY_SECONDS = 0.25
"""The delay between attempts to claim a key in a shared store, or to reach the node that holds the key."""


class Keyring(Keeper):
    """The children of a ``Keyed`` actor."""

    __slots__ = ("_claims", "_idle_seconds", "_next", "_template")

    def __init__(self, cell: Cell, keyed: Keyed) -> None:
        super().__init__(cell, intensity=keyed.intensity)
        self._idle_seconds = keyed.idle_seconds
        actor: Any = keyed.actor
        self._template = actor if isinstance(actor, ChildSpec) else child(actor)
        self._template.check_arguments("key")  # Report wrong factory arguments now, not at the first message.
        claims = cell.system.claims
        self._claims = None if claims is None or claims.holds(cell) else claims  # set if other systems share the keys
        self._next: dict[str, Cell] = {}  # by name: actors that start once the previous actor of their key has stopped

    def create(self, name: str) -> Cell | None:
        """Create the actor called ``name``, which accepts messages at once. None if its parent is not running."""
        if self._cell.state is not State.RUNNING:
            return None
        cell = self._next.get(name)
        if cell is None:
            cell = Cell(self._cell.system, self._cell, name, f"{self._cell.path}/{name}", self._spec(name))
            self._next[name] = cell
            if name not in self.children:
                self._begin_next(name)
        return cell

    def _spec(self, name: str) -> ChildSpec:
        template = self._template
        return msgspec.structs.replace(template, args=(key_of_name(name), *template.args), name=name)

    def remove(self, cell: Cell) -> None:
        """Forget a dead child. Messages that came while it was being stopped go to the next actor of its key."""
        super().remove(cell)
        if self._claims is not None:
            self._claims.release(cell)
        if cell.name in self._next:
            self._begin_next(cell.name)

    def _begin_next(self, name: str) -> None:
        cell = self._next.pop(name)
        if self._cell.state is not State.RUNNING:
            lifecycle.finish(cell, Exit(SHUTDOWN))
            return
        cell.system.cells[cell.path] = self.children[name] = cell
        cell.system.spawned += 1
        self._recovery(cell).task = self._begin(self._start_first(cell), cell.path)

    async def _start_first(self, cell: Cell) -> None:
        """Start an instance for the queued messages. This does not count as a restart."""
        if self._claims is not None and not await self._find_host(cell):
            self._recovery(cell).task = None
            lifecycle.finish(cell, Exit(SHUTDOWN))
            return
        try:
            await lifecycle.start(cell)
        except StartFailed as failure:
            exit_ = Exit(CRASHED, failure.error)
            cell.fail_restart(exit_)
            log.error("actor did not start", actor=cell.path, error=failure.error, exc_info=failure.trace)
            await self._repair_one(cell, exit_, restarts_after(cell.spec.restart, exit_))
        else:
            self._recovery(cell).task = None
            self._end_when_idle(cell)

    async def _find_host(self, cell: Cell) -> bool:
        """Decide whether the actor runs here or on another node. Returns False if the actor is no longer needed."""
        failure: ActorError | None = None
        while not self._unwanted(cell):
            try:
                cell.spec = await cell.system.host(cell, self._spec(cell.name))
            except ActorError as error:
                if type(error) is not type(failure):
                    log.warning("the messages of a key wait", actor=cell.path, error=str(error))
                failure = error
                await self._rest([cell], RETRY_SECONDS)
            else:
                return not self._unwanted(cell)
        return False

    async def _start_again(self, cell: Cell, exit_: Exit) -> Exit | None:
        if self._claims is not None and not await self._find_host(cell):
            return exit_
        failure = await super()._start_again(cell, exit_)
        if failure is None:
            self._end_when_idle(cell)
        return failure

    def ended(self, cell: Cell, exit_: Exit) -> None:
        """Restart an actor that crashed. One that ended by itself starts again only if it has messages."""
        if exit_.reason not in (NORMAL, MOVED):
            super().ended(cell, exit_)
            return
        cell.notify_watchers(exit_, False)
        self._recovery(cell).task = self._begin(self._retire(cell, exit_), cell.path)

    async def _retire(self, cell: Cell, exit_: Exit) -> None:
        await lifecycle.dismantle(cell, exit_)
        if len(cell.box) and not self._unwanted(cell):
            await self._start_first(cell)
        else:
            self._recovery(cell).task = None
            lifecycle.finish(cell, Exit(SHUTDOWN) if cell.stop_ordered else exit_)

    def _end_when_idle(self, cell: Cell) -> None:
        """Set the idle timeout, unless ``start`` has set one.

        The proxy of an actor on another node gets no timeout: it ends when that actor ends.
        """
        if self._claims is not None and not self._claims.holds(cell):
            return
        if self._idle_seconds is not None and cell.silence is None and cell.state is State.RUNNING:
            cell.silence = Silence(cell, self._idle_seconds, _end_if_idle)


def _end_if_idle(cell: Cell) -> None:
    if not len(cell.box):
        cell.end(Exit(NORMAL))
    elif isinstance(cell.silence, Silence):
        cell.silence.postpone()
