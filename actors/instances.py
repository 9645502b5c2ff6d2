"""Creates actor instances from their specs, including those of supervisors, and attaches their features.

The modules of a feature are imported when an actor first needs them.
"""

from functools import partial
from typing import TYPE_CHECKING, Any

from actors._core.accepted import find_accepted_types
from actors._core.interceptors import Handler
from actors._core.keyed import KeyedRestartManager
from actors._core.owned import start_background
from actors._core.restart_manager import RestartManager
from actors._core.slips import EVENT_SIGNATURES, SIGNATURES, warn_about_signatures
from actors.actor import Actor
from actors.context import Context
from actors.errors import UNHANDLED, UNSUPPORTED, Refused
from actors.exit import Exit
from actors.message import POST_MARK, STREAM_MARK, Postal, Release
from actors.processes.placement import Placed
from actors.supervision import ChildSpec, DynamicSupervisor, Keyed, Supervisor

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.ref import Ref


SUPERVISORS = (Supervisor, DynamicSupervisor, Keyed)


class SupervisorActor(Actor):
    """The actor that runs a ``Supervisor``, ``DynamicSupervisor`` or ``Keyed``. It takes no messages."""

    def __init__(self, spec: Supervisor | DynamicSupervisor | Keyed) -> None:
        self._spec = spec

    async def start(self) -> None:
        # A copy, because children appended meanwhile are started by whoever appends them.
        for spec in tuple(getattr(self._spec, "children", ())):
            await self.context.spawn(spec)

    async def receive(self, message: Any) -> Any:
        target = "the actor of a key, ref.of(key)" if isinstance(self._spec, Keyed) else "one of its children"
        kind = type(self._spec).__name__
        raise Refused(UNHANDLED, f"a {kind} has no case for {type(message).__qualname__}: send it to {target}")

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        """Does nothing: the restart manager enforces the restart limit, and no other final exit is a failure."""


class Root(Actor):
    """The parent of all actors spawned without one."""

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        pass


def _attach_restart_manager(cell: Cell, spec: Supervisor | DynamicSupervisor | Keyed) -> None:
    match spec:
        case Supervisor():
            RestartManager(cell, spec.strategy, spec.intensity, shared=True)
        case DynamicSupervisor():
            RestartManager(cell, intensity=spec.intensity, shared=True)
        case Keyed():
            _attach_keys(cell, spec)


def _attach_keys(cell: Cell, spec: Keyed) -> None:
    """With a store, keys with unfinished work start without a message."""
    system: Any = cell.system
    if system.journal is None:
        KeyedRestartManager(cell, spec)
        return
    from actors.durable.key_listing import has_stored_key
    from actors.durable.posts.releases import answer_without_start
    from actors.durable.wakeups import wake_marked_keys

    is_placed = isinstance(spec.actor, ChildSpec) and spec.actor.nodes
    manager = KeyedRestartManager(
        cell, spec, partial(has_stored_key, cell), answer_without_start if is_placed else None
    )
    waking = start_background(cell, wake_marked_keys(cell, manager.wake_key), "wake keys")
    if system._sharding is not None:
        system._sharding.announce_keyed(cell, waking)


def create_instance(cell: Cell) -> Actor:
    """Create the next instance of ``cell``'s actor, with its context and interceptors."""
    spec = cell.spec
    factory: Any = spec.factory
    actor: Any
    if type(factory) in SUPERVISORS:
        actor = SupervisorActor(factory)
        _attach_restart_manager(cell, factory)
    elif spec.nodes:
        actor = Placed(spec.nodes[0], factory, *spec.args, **spec.kwargs)
    elif not callable(factory):
        name = type(factory).__name__
        raise TypeError(f"expected the class of an actor and its arguments, found an instance of {name}")
    else:
        actor = factory(*spec.args, **spec.kwargs) if spec.kwargs else factory(*spec.args)
        if not isinstance(actor, Actor):
            raise TypeError(f"expected a factory of an Actor, found one of {type(actor).__qualname__}")
    actor.context = cell.context = Context(cell)
    codec, cls = cell.system.codec, type(actor)
    try:
        cell.routes = codec.tables[cls]
    except KeyError:
        if "_durable" not in vars(cls):
            _examine_class(cls)
        cell.routes = codec.add_table(cls, find_accepted_types(cls, Actor))
    cell.actor, cell.handler = actor, actor.receive
    cell.receive = cell.handler
    if cls._durable is not None:
        from actors.durable.saver import StateSaver

        cell.context._attach(StateSaver(cell, actor, cls._durable))
    return actor  # type: ignore[no-any-return]


def _examine_class(cls: Any) -> None:
    from actors.durable.fields import find_durable_fields
    from actors.durable.lookalikes import refuse_lookalikes

    fields = find_durable_fields(cls, Actor)
    warn_about_signatures(cls, SIGNATURES)
    if fields is not None and fields.events is not None:
        warn_about_signatures(cls, EVENT_SIGNATURES)
    refuse_lookalikes(cls, Actor, fields.types if fields else ())
    cls._durable = fields


def build_marked_handler(cell: Cell, mark: str, ask_id: str) -> Handler:
    if mark == STREAM_MARK:
        from actors.streamed.producer import receive_streamed

        return partial(receive_streamed, cell)
    if mark == POST_MARK:
        return partial(_receive_posted, cell)
    from actors.durable.once import receive_once

    return partial(receive_once, cell, ask_id)


async def _receive_posted(cell: Cell, message: Postal) -> Any:
    if (saver := cell.context._find_saver()) is not None:
        return await saver.receive_posted(message)
    if isinstance(message, Release):
        return None
    if cell.actor is not None and cell.actor._takes_parcels:
        return await cell.receive(message)
    raise Refused(UNSUPPORTED, f"{cell.path} has no Durable fields, so it cannot store the effect of a posted message")
