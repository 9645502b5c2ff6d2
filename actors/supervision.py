"""Supervision as data: child specs, restart limits, and which siblings are restarted together. Pure."""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from enum import Enum
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    Generic,
    ParamSpec,
    Protocol,
    TypedDict,
    TypeVar,
    TypeVarTuple,
    Unpack,
    overload,
)
from uuid import UUID

import msgspec

from actors._core.factories import import_name
from actors.delays import compute_delay
from actors.encoding.annotations import read_signature
from actors.exit import Exit
from actors.mailbox import Mailbox

M = TypeVar("M", contravariant=True, default=Any)
Args = TypeVarTuple("Args")
Key = TypeVar("Key", str, int, UUID)
Params = ParamSpec("Params")
Constructor = TypeVar("Constructor", bound=Callable[..., None])


class Receives(Protocol[M]):
    """For type checkers: an actor whose ``receive`` takes the messages ``M``."""

    def receive(self, message: M, /) -> Awaitable[Any]: ...


class NeedsNoKey(Protocol):
    """For type checkers: an actor such as ``Topic``, whose constructor is marked with ``omit_key``."""

    def _as_keyless(self) -> None: ...


class Restart(Enum):
    """Whether a child is restarted after an end that nobody ordered."""

    PERMANENT = "permanent"
    """Always restarted, unless its parent or the system stopped it."""
    TRANSIENT = "transient"
    """Restarted after an abnormal exit."""
    TEMPORARY = "temporary"
    """Never restarted."""


class Strategy(Enum):
    """Which siblings are restarted together with a child that ended."""

    ONE_FOR_ONE = "one_for_one"
    """Only the child that ended is restarted."""
    ONE_FOR_ALL = "one_for_all"
    """All children are stopped and restarted."""
    REST_FOR_ONE = "rest_for_one"
    """The child and those started after it are stopped and restarted."""


permanent: Final = Restart.PERMANENT
transient: Final = Restart.TRANSIENT
temporary: Final = Restart.TEMPORARY
one_for_one: Final = Strategy.ONE_FOR_ONE
one_for_all: Final = Strategy.ONE_FOR_ALL
rest_for_one: Final = Strategy.REST_FOR_ONE


class Backoff(msgspec.Struct, frozen=True):
    """The delay before the n-th consecutive restart: ``initial * factor**n`` seconds, at most ``maximum``.

    Up to ``jitter`` times the delay is added at random. The count starts again after an instance has lived
    ``reset_seconds``.
    """

    initial: float = 0.1
    maximum: float = 30.0
    factor: float = 2.0
    jitter: float = 0.1
    reset_seconds: float = 10.0

    def _compute_delay(self, attempt: int, source: random.Random) -> float:
        """The delay before consecutive restart number ``attempt``, counted from 0. ``source`` supplies the jitter."""
        return compute_delay(self.initial, self.maximum, attempt, self.factor) * (1.0 + self.jitter * source.random())


class Intensity(msgspec.Struct, frozen=True):
    """The restart limit: at most ``restarts`` restarts within ``within`` seconds, otherwise the failure escalates."""

    restarts: int = 5
    within: float = 10.0

    def _is_exceeded(self, history: Sequence[float], now: float) -> bool:
        """Whether one more restart at ``now`` exceeds the limit, given the times of earlier restarts."""
        return sum(1 for timestamp in history if now - timestamp < self.within) >= self.restarts


unlimited: Final = Intensity(1, 0.0)
"""A restart limit that is never exceeded. Only the back-off slows the restarts down."""


class ChildOptions(TypedDict, total=False):
    """For type checkers: the options of ``child``, which ``spawn`` takes as well."""

    name: str | None
    restart: Restart
    mailbox: Mailbox | None
    backoff: Backoff | None
    stop_seconds: float
    later: int


class ChildSpec(msgspec.Struct, Generic[M], frozen=True):
    """How a supervisor starts, restarts and stops one child. Made by ``child``."""

    factory: Callable[..., Any] | Supervisor | DynamicSupervisor | Keyed
    args: tuple[Any, ...] = ()
    name: str | None = None
    restart: Restart = permanent
    mailbox: Mailbox = Mailbox()
    backoff: Backoff = Backoff()
    stop_seconds: float = 5.0
    """A handler that runs longer than this after a stop order is cancelled."""
    later: int = 256
    """Maximum number of pending ``context.later`` replies; at the limit the actor handles no further messages."""
    kwargs: Mapping[str, Any] = {}
    """The keyword arguments of the factory."""
    nodes: tuple[str, ...] = ()
    """The worker processes in which the actor may run; empty for this process."""

    def _get_kind(self) -> str:
        """The name of the factory, normally the actor's class."""
        return getattr(self.factory, "__name__", type(self.factory).__name__)

    def _check_arguments(self, *leading: Any) -> None:
        """Raise ``TypeError`` unless the factory can be called with ``leading`` and the arguments."""
        if self.nodes:  # The setup function of a node may supply a further argument, so only the import is checked.
            if not isinstance(self.factory, str):
                import_name(self.factory)  # type: ignore[arg-type]
            return
        if not callable(self.factory):
            if isinstance(self.factory, Supervisor | DynamicSupervisor | Keyed):
                return
            raise TypeError(f"expected the class or factory of an actor, found {self.factory!r}")
        try:
            signature = read_signature(self.factory)
        except ValueError:  # A compiled function may have no signature.
            return
        try:
            signature.bind(*leading, *self.args, **self.kwargs)
        except TypeError as error:
            key = "a key and " if leading else ""
            raise TypeError(f"{self._get_kind()} cannot be made of {key}{len(self.args)} arguments: {error}") from None


class Supervisor(msgspec.Struct, frozen=True):
    """An actor that only supervises ``children``. Spawn it, or pass it to ``child`` as the factory."""

    strategy: Strategy = one_for_one
    intensity: Intensity = Intensity()
    children: Sequence[ChildSpec] = ()
    """The child specs. The supervisor reads them each time it starts, so its next start includes appended ones."""

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "strategy", Strategy(self.strategy))


class DynamicSupervisor(msgspec.Struct, frozen=True):
    """A supervisor whose children are spawned at run time (``system.spawn(..., parent=ref)``), each restarted alone."""

    intensity: Intensity = Intensity()


class Keyed(msgspec.Struct, Generic[M], frozen=True):
    """An actor for each key, addressed as ``ref.of(key)``. It is created by its first message.

    ``actor`` is its factory or spec; the key precedes the arguments, except those of ``Pool``, ``Jobs`` and
    ``Topic``. The key is a string, unless its parameter is annotated as ``int`` or ``UUID``.

    After ``idle_seconds`` without messages or other work the actor is stopped, and the next message
    creates another. Messages that arrive while the actor stops wait for the new actor.
    """

    actor: (
        Callable[[str], Receives[M]]
        | Callable[[int], Receives[M]]
        | Callable[[UUID], Receives[M]]
        | ChildSpec[M]
        | Callable[[], NeedsNoKey]
    )
    idle_seconds: float | None = 300.0
    """The time after which an idle actor is stopped; None keeps the actors."""
    intensity: Intensity = Intensity()
    """The restart limit of each actor. One that exceeds it ends, and its queued messages become dead letters."""


if TYPE_CHECKING:
    Tree = Supervisor | DynamicSupervisor


@overload
def child(factory: Callable[[*Args], Receives[M]], *args: *Args, **options: Unpack[ChildOptions]) -> ChildSpec[M]: ...
@overload
def child(factory: Keyed[M] | Tree, **options: Unpack[ChildOptions]) -> ChildSpec[M]: ...
@overload  # This overload is for the actors of a ``Keyed``, which passes the key as the first argument.
def child(
    factory: Callable[[Key, *Args], Receives[M]], *args: *Args, **options: Unpack[ChildOptions]
) -> ChildSpec[M]: ...
@overload
def child(
    factory: Callable[..., Receives[M]] | Keyed[M], *args: Any, node: str | Sequence[str] | None, **options: Any
) -> ChildSpec[M]: ...
@overload
def child(
    factory: Callable[..., Receives[M]], *args: Any, kwargs: Mapping[str, Any], **options: Unpack[ChildOptions]
) -> ChildSpec[M]: ...
@overload
def child(factory: Callable[Params, Receives[M]], *args: Params.args, **kwargs: Params.kwargs) -> ChildSpec[M]: ...
def child(  # type: ignore[misc]
    factory: Callable[..., Any] | Supervisor | DynamicSupervisor | Keyed,
    *args: Any,
    name: str | None = None,
    restart: Restart = permanent,
    mailbox: Mailbox | None = None,
    backoff: Backoff | None = None,
    stop_seconds: float = 5.0,
    later: int = 256,
    node: str | Sequence[str] | None = None,
    kwargs: Mapping[str, Any] | None = None,
    **keywords: Any,
) -> ChildSpec:
    """The spec of a child; each start calls ``factory(*args, **keywords)`` again.

    ``kwargs`` holds further keyword arguments of the factory, such as those that have the name of an option. ``node``
    is the worker process in which the actor runs. The actors of a ``Keyed``, a ``Pool`` or ``Jobs`` can have several
    nodes, among which they are distributed. Raises ``ValueError`` for an empty sequence of nodes.
    """
    nodes = () if node is None else (node,) if isinstance(node, str) else tuple(node)
    if node is not None and not nodes:
        raise ValueError("node: expected the name of at least one node, found none")
    if kwargs:
        keywords = dict(**kwargs, **keywords)
    if nodes and isinstance(factory, Keyed):  # The ``Keyed`` stays in this process and places the actors of its keys.
        actor = factory.actor if isinstance(factory.actor, ChildSpec) else ChildSpec(factory.actor)
        factory, nodes = msgspec.structs.replace(factory, actor=msgspec.structs.replace(actor, nodes=nodes)), ()
    if (keywords or nodes) and isinstance(factory, Supervisor | DynamicSupervisor | Keyed):
        raise TypeError(f"a {type(factory).__name__} has no option {next(iter(keywords), 'node')!r}")
    if type(restart) is not Restart:
        restart = Restart(restart)  # Accepts the name of a rule, and raises ``ValueError`` for anything else.
    mailbox, backoff = mailbox or Mailbox(), backoff or Backoff()
    return ChildSpec(factory, args, name, restart, mailbox, backoff, stop_seconds, later, keywords, nodes)


def omit_key(constructor: Constructor) -> Constructor:
    """Mark a constructor to which ``Keyed`` passes no key. A subclass with its own constructor still gets the key."""
    constructor._omits_key = True  # type: ignore[attr-defined]
    return constructor


def should_restart_after(restart: Restart, exit_: Exit) -> bool:
    """Whether a child with this restart rule is restarted after an exit that nobody ordered."""
    restart = Restart(restart)  # A ``ChildSpec`` that was not made by ``child`` is unchecked.
    return restart is permanent or (restart is transient and exit_.abnormal)


def select_children_to_restart(strategy: Strategy, names: Sequence[str], failed: Sequence[str]) -> list[str]:
    """The children to restart when those in ``failed`` ended, in start order."""
    if strategy is one_for_all:
        return list(names)
    if strategy is rest_for_one:
        first = min(names.index(name) for name in failed)
        return list(names[first:])
    return [name for name in names if name in failed]
