"""An actor for each key: created by its first message, ended when it is idle, created again by the next message."""

import zlib
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any
from uuid import UUID

import msgspec

from actors._core import lifecycle
from actors._core.cell import Cell, State
from actors._core.drain import count_handled_remotely, has_placed_actors, has_work_or_timers, walk_subtree
from actors._core.extensions import Placement
from actors._core.next_instance import NextInstanceWatch, Watches
from actors._core.restart_manager import RestartManager
from actors.encoding.annotations import find_class, read_first_parameter
from actors.errors import ActorError, KeyRefused, StartFailed, StateUnreadable
from actors.exit import CRASHED, IDLE, MOVED, NORMAL, SHUTDOWN, SYSTEM_STOPS, Exit
from actors.log import log
from actors.ref import key_of_name
from actors.supervision import ChildSpec, Keyed, child, should_restart_after
from actors.timer import IdleTimeout, Timer

RETRY_SECONDS = 0.25
"""The delay between attempts to claim a key in a shared store, or to reach the node that holds the key."""
MOVING_SECONDS = 0.05
"""The delay between attempts to claim a key that its holder is about to release."""
REMOTE_IDLE_SECONDS = 1.0
"""How long a key waits to hear whether its actor in a worker process is idle. Without a reply the key stays active."""
MAX_LOGGED_PATH = 200


class KeyedRestartManager(RestartManager):
    """The children of a ``Keyed`` actor. ``is_stored`` tells whether a store has anything of the child with a name.

    ``answer_without_start`` gets each child before its first start, and returns True if that start is needless.
    """

    __slots__ = (
        "_answer_without_start",
        "_idle_seconds",
        "_is_stored",
        "_key_type",
        "_passes_key",
        "_placement",
        "_template",
        "_watches",
        "successors",
    )

    def __init__(
        self,
        cell: Cell,
        keyed: Keyed,
        is_stored: Callable[[str], Awaitable[bool]] | None = None,
        answer_without_start: Callable[[Cell], Awaitable[bool]] | None = None,
    ) -> None:
        super().__init__(cell, intensity=keyed.intensity)
        self.stops_in_order = False
        self._is_stored = is_stored
        self._answer_without_start = answer_without_start
        self._idle_seconds = keyed.idle_seconds
        actor: Any = keyed.actor
        self._template = actor if isinstance(actor, ChildSpec) else child(actor)
        self._passes_key = not hasattr(getattr(self._template.factory, "__init__", None), "_omits_key")
        annotated = find_class(read_first_parameter(self._template.factory).hint) if self._passes_key else str
        self._key_type: Any = annotated if annotated in (int, UUID) else str
        # Report wrong factory arguments now, not at the first message.
        self._template._check_arguments(*self._list_key_arguments("key"))
        placement = cell.system.placement
        self._placement = None if placement is None or placement.holds(cell) else placement  # set if keys are shared
        self.successors: dict[str, Cell] = {}
        """By name: actors that start once the previous actor of their key has stopped."""
        self._watches: Watches = {}

    def watch_next_instance(self, name: str, watcher: Cell) -> None:
        """Let ``watcher`` watch the key ``name`` as soon as that has an instance, whatever starts the instance."""
        cell = self.children.get(name)
        if cell is not None and cell.state is State.RUNNING:
            watcher.start_watching(cell.ref)
        elif watcher not in self._watches.get(name, ()):
            NextInstanceWatch(self._watches, name, watcher)

    def unwatch_next_instance(self, name: str, watcher: Cell) -> None:
        if watcher in self._watches.get(name, ()):
            self._watches[name][watcher].cancel()

    def wake_key(self, name: str) -> None:
        """Start the actor called ``name`` without a message."""
        if name not in self.children:
            self.create(name)

    def create(self, name: str) -> Cell | None:
        """Create the actor called ``name``, which accepts messages at once. None if its parent is not running."""
        if self._cell.state is not State.RUNNING:
            return None
        cell = self.successors.get(name)
        if cell is None:
            cell = Cell(self._cell.system, self._cell, name, f"{self._cell.path}/{name}", self._build_child_spec(name))
            self.successors[name] = cell
            if name not in self.children:
                self._start_successor(name)
        return cell

    def _build_child_spec(self, name: str) -> ChildSpec:
        template = self._template
        nodes = template.nodes and (template.nodes[zlib.crc32(name.encode()) % len(template.nodes)],)
        args = (*self._list_key_arguments(name), *template.args)
        return msgspec.structs.replace(template, args=args, name=name, nodes=nodes)

    def _list_key_arguments(self, name: str) -> list[Any]:
        return [self._parse_key(key_of_name(name))] if self._passes_key else []

    def _parse_key(self, key: str) -> Any:
        with suppress(ValueError):
            return self._key_type(key)
        return key  # It was stored before the constructor had its annotation.

    async def _admit_key(self, cell: Cell) -> bool:
        """Refuse a new key that is not the usual text of its value, because two actors would then have one ID."""
        key = key_of_name(cell.name)
        value = self._parse_key(key)
        if type(value) is self._key_type and str(value) == key:
            return True
        remedy = (
            "annotate the key as str" if type(value) is str else f"write {str(value)!r}, or annotate the key as str"
        )
        cause = (
            f"the key {key[:MAX_LOGGED_PATH]!r} is not the usual text of its type {self._key_type.__name__}: {remedy}"
        )
        try:
            if self._is_stored is not None and await self._is_stored(cell.name):
                return not self._should_skip_restart(cell)
        except ActorError as error:
            cause = str(error)
        self._refuse_key(cell, cause)
        return False

    def _refuse_key(self, cell: Cell, cause: str) -> None:
        cell.start_failed, self._get_restart_state(cell).task = True, None
        lifecycle.mark_dead(cell, Exit(CRASHED, cause))

    def remove(self, cell: Cell) -> None:
        """Forget a dead child. Messages that came while it was being stopped go to the next actor of its key."""
        super().remove(cell)
        if self._placement is not None:
            self._placement.release(cell)
        if cell.name in self.successors:
            self._start_successor(cell.name)

    def _start_successor(self, name: str) -> None:
        cell = self.successors.pop(name)
        if self._cell.state is not State.RUNNING:
            lifecycle.mark_dead(cell, Exit(SHUTDOWN))
            return
        cell.system.cells[cell.path] = self.children[name] = cell
        cell.system.spawned += 1
        self._get_restart_state(cell).task = self._start_repair_task(self._start_first_instance(cell), cell.path)

    async def _start_first_instance(self, cell: Cell) -> None:
        """Start an instance for the queued messages. This does not count as a restart."""
        is_admitted = self._key_type is str or await self._admit_key(cell)
        if is_admitted and self._answer_without_start is not None and await self._answer_without_start(cell):
            is_admitted = False
        if not is_admitted or (self._placement is not None and not await self._find_host(self._placement, cell)):
            self._get_restart_state(cell).task = None
            lifecycle.mark_dead(cell, Exit(SHUTDOWN))
            return
        try:
            await lifecycle.start(cell)
        except StartFailed as failure:
            exit_ = Exit(CRASHED, failure.error)
            cell.fail_restart(exit_)
            log.error("actor did not start", actor=cell.path, error=failure.error, exc_info=failure._exc_info)
            # A restart would read the same state. The waiting askers get the cause, and the next message tries again.
            may_recover = not isinstance(failure.__cause__, StateUnreadable | KeyRefused)
            await self._repair_child(cell, exit_, may_recover and should_restart_after(cell.spec.restart, exit_))
        else:
            self._get_restart_state(cell).task = None
            self._on_instance_started(cell)

    async def _find_host(self, placement: Placement, cell: Cell) -> bool:
        """Decide whether the actor runs here or on another node. Returns False if the actor is no longer needed."""
        failure: ActorError | None = None
        while not self._should_skip_restart(cell):
            try:
                spec = await placement.choose_host(cell, self._build_child_spec(cell.name))
            except KeyRefused as refusal:
                log.warning("the store refuses a key", actor=cell.path[:MAX_LOGGED_PATH], error=str(refusal))
                self._refuse_key(cell, f"its key is refused by {refusal}")
                return False
            except ActorError as error:
                if type(error) is not type(failure):
                    log.warning("the messages of a key wait", actor=cell.path, error=str(error))
                failure = error
                await self._sleep_unless_stopped([cell], RETRY_SECONDS)
            except BaseException as error:
                await self._sleep_unless_stopped([cell], cell.system.loops.absorb("placement", error))
            else:
                if spec is not None:
                    cell.spec = spec
                    return not self._should_skip_restart(cell)
                await self._sleep_unless_stopped([cell], MOVING_SECONDS)
        return False

    async def _start_next_instance(self, cell: Cell, exit_: Exit) -> Exit | None:
        if self._placement is not None and not await self._find_host(self._placement, cell):
            return exit_
        failure = await super()._start_next_instance(cell, exit_)
        if failure is None:
            self._on_instance_started(cell)
        return failure

    def on_instance_ended(self, cell: Cell, exit_: Exit) -> None:
        """Restart an actor that crashed. One that ended by itself starts again only if it has messages."""
        if exit_.reason not in (NORMAL, MOVED):
            super().on_instance_ended(cell, exit_)
            return
        cell.notify_watchers(exit_, False)
        self._get_restart_state(cell).task = self._start_repair_task(self._finish_or_reactivate(cell, exit_), cell.path)

    async def _finish_or_reactivate(self, cell: Cell, exit_: Exit) -> None:
        await lifecycle.tear_down_instance(cell, exit_)
        if len(cell.box) and not self._should_skip_restart(cell):
            await self._start_first_instance(cell)
        else:
            self._get_restart_state(cell).task = None
            lifecycle.mark_dead(cell, Exit(SHUTDOWN) if cell.stop_ordered else exit_)

    def move(self, cell: Cell) -> None:
        """Stop the running instance as the stop of its system would, but keep its messages for the key's next host."""
        cell.become_ended()
        cell.record_exit(exit_ := Exit(SHUTDOWN))
        cell.notify_watchers(Exit(SHUTDOWN, SYSTEM_STOPS), False)
        self._get_restart_state(cell).task = self._start_repair_task(self._finish_or_reactivate(cell, exit_), cell.path)

    def _on_instance_started(self, cell: Cell) -> None:
        for watcher, watch in list(self._watches.get(cell.name, {}).items()):
            watch.cancel()
            watcher.start_watching(cell.ref)
        self._set_idle_timeout(cell)

    def _set_idle_timeout(self, cell: Cell) -> None:
        """Set the idle timeout, unless ``start`` has set one.

        The proxy of an actor on another node gets no timeout: it ends when that actor ends.
        """
        if self._placement is not None and not self._placement.holds(cell):
            return
        if self._idle_seconds is not None and cell.idle_timer is None and cell.state is State.RUNNING:
            cell.idle_timer = IdleTimeout(cell, self._idle_seconds, _end_if_idle)


def _end_if_idle(cell: Cell) -> Awaitable[None] | None:
    """End the actor of a key unless it, or an actor below it, still has work. Runs as a signal of the actor."""
    if len(cell.box):
        if isinstance(cell.idle_timer, IdleTimeout):
            cell.idle_timer.postpone()
    elif not _has_local_work(cell):
        if has_placed_actors(cell):
            return _end_if_idle_remotely(cell)
        _end_idle_actor(cell)
    return None


async def _end_if_idle_remotely(cell: Cell) -> None:
    counts = await count_handled_remotely(cell, REMOTE_IDLE_SECONDS, timers=True)
    if None not in counts and not len(cell.box) and not _has_local_work(cell):
        _end_idle_actor(cell)


def _has_local_work(cell: Cell) -> bool:
    # ``has_work`` ignores the actor that calls it, so the actor's own work is checked here.
    actor: Any = cell.actor
    if cell.pending_replies or cell.signals or any((cell.tasks or {}).values()) or actor._has_work():
        return True
    return any(map(has_work_or_timers, walk_subtree(cell)))


def _end_idle_actor(cell: Cell) -> None:
    for member in walk_subtree(cell):
        for timer in list(member.timers or ()):
            if isinstance(timer, Timer):
                timer._report_unsent("idle")
    cell.notify_watchers(Exit(NORMAL, IDLE), False)
    cell.end(Exit(NORMAL))
