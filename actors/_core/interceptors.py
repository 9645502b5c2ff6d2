"""How a feature attaches to one instance of an actor: around its ``start``, ``receive`` and ``stop``."""

import math
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from actors.exit import Exit

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.actor import Actor
    from actors.codec import Frame
    from actors.message import Tell
    from actors.timer import Reminder

Handler = Callable[[Any], Awaitable[Any]]


class Interceptor(ABC):
    """Each hook gets ``inner``, which leads through the further interceptors to the actor's own hook."""

    needs_stop = False
    """Whether ``stop`` is needed even if the actor does not define it."""
    deadline = math.inf
    """When the feature gives up on the current message."""

    async def start(self, inner: Callable[[], Awaitable[None]]) -> None:
        await inner()

    @abstractmethod
    async def receive(self, inner: Handler, message: Any) -> Any: ...

    async def stop(self, inner: Callable[[Exit], Awaitable[None]], exit_: Exit) -> None:
        await inner(exit_)

    def send_progress(self, value: Any) -> bool:
        """Returns False if the value of ``Context.progress`` must be sent as a message."""
        return False


class StoredReminders(Protocol):
    def set(self, name: str, seconds: float, message: Tell, every: float | None) -> None: ...
    def cancel(self, name: str) -> bool: ...
    def describe(self) -> dict[str, Reminder]: ...


class Saver(Interceptor):
    """The interceptor that stores an instance's state, and to which ``Context`` delegates for that."""

    needs_stop = True
    has_stashed = False
    deferred_frames: dict[Awaitable[Any], Frame]
    """The messages whose ``later`` coroutines still run."""

    @abstractmethod
    async def commit(self) -> None: ...
    @abstractmethod
    async def wait_until_stored(self) -> None: ...
    @abstractmethod
    def record(self, event: Any) -> None: ...
    @abstractmethod
    def post(self, to: Any, message: Any, delay_seconds: float) -> None: ...
    @abstractmethod
    def erase(self) -> None: ...
    @property
    @abstractmethod
    def reminders(self) -> StoredReminders: ...


class Intercepted:
    """The base of ``Context``. It has the interceptors of one instance, the outermost first; a plain actor has none."""

    __slots__ = ("_cell", "_interceptors")

    if TYPE_CHECKING:
        _cell: Cell
        _interceptors: tuple[Interceptor, ...]

    def _attach(self, interceptor: Interceptor) -> None:
        """Add ``interceptor`` as the outermost one."""
        self._interceptors = (interceptor, *self._interceptors)
        self._cell.receive = self._intercept(self._cell.handler)

    def _find_interceptor[T](self, cls: type[T]) -> T | None:
        for interceptor in self._interceptors:
            if isinstance(interceptor, cls):
                return interceptor
        return None

    def _find_saver(self) -> Saver | None:
        return self._find_interceptor(Saver)  # type: ignore[type-abstract]

    def _intercept(self, handler: Handler) -> Handler:
        for interceptor in reversed(self._interceptors):
            handler = partial(interceptor.receive, handler)
        return handler

    def _needs_stop(self, actor: Actor) -> bool:
        """Whether calling ``stop`` has any effect."""
        if self._interceptors and any(interceptor.needs_stop for interceptor in self._interceptors):
            return True
        return actor._overrides_hook("stop")

    def _call_start(self, actor: Actor) -> Awaitable[None]:
        start: Callable[[], Awaitable[None]] = actor.start
        for interceptor in reversed(self._interceptors):
            start = partial(interceptor.start, start)
        return start()

    def _call_stop(self, actor: Actor, exit_: Exit) -> Awaitable[None]:
        stop: Callable[[Exit], Awaitable[None]] = actor.stop
        for interceptor in reversed(self._interceptors):
            stop = partial(interceptor.stop, stop)
        return stop(exit_)
