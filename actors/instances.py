"""Creates actor instances from their specs, including those of supervisors."""

from typing import TYPE_CHECKING, Any

from actors._core.accepted import find_accepted_types
from actors._core.keyed import KeyedRestartManager
from actors._core.restart_manager import RestartManager
from actors.actor import Actor
from actors.context import Context
from actors.errors import UNHANDLED, Refused
from actors.exit import Exit
from actors.processes.placement import Placed
from actors.supervision import DynamicSupervisor, Keyed, Supervisor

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
            KeyedRestartManager(cell, spec).start_waking_keys()


def create_instance(cell: Cell) -> Actor:
    """Create the next instance of ``cell``'s actor and its context."""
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
    actor.context = Context(cell)
    codec, cls = cell.system.codec, type(actor)
    try:
        cell.routes = codec.tables[cls]
    except KeyError:
        from actors.durable.hooks import (
            prepare_actor_class,  # Imported here, so that ``import actors`` does not load it.
        )

        if "_keeps_hook_task" not in vars(cls):  # The hooks that durable fields add need no task.
            cls._keeps_hook_task = cls.start is not Actor.start and cls.stop is not Actor.stop
        prepare_actor_class(cls, Actor)
        cls._starts = cls.start is not Actor.start
        cell.routes = codec.add_table(cls, find_accepted_types(cls, Actor))
    return actor  # type: ignore[no-any-return]
