"""A system for code without an event loop: it runs in its own thread, and each call blocks until it is done."""

from __future__ import annotations

import atexit
import concurrent.futures.thread  # noqa: F401 - see ``_register_exit_hook``
import os
import threading
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, Generic, Self, TypeVar, Unpack, overload

from actors._core.lifecycle import has_unfinished_stop_hook
from actors._core.shutdown import DURABLE_DRAIN_SECONDS
from actors.codec import Address
from actors.errors import ActorError
from actors.log import log
from actors.message import AskOf, StreamedOf, TellOf
from actors.ref import DEFAULT_ASK_SECONDS, Ref
from actors.threaded.loop_thread import LoopThread

if TYPE_CHECKING:
    from actors.remoting.security import Security
    from actors.supervision import Args, ChildOptions, ChildSpec, Keyed, M, Params, Receives, Tree
    from actors.system import System

P = TypeVar("P", contravariant=True)
R = TypeVar("R")

EXIT_MARGIN_SECONDS = 5.0
"""At exit, a system whose event loop is blocked gets this much more time than its own deadlines allow."""

_running: dict[BlockingSystem, None] = {}


class BlockingRef(Address, Generic[P]):
    """A ``Ref`` whose methods block. Any thread can use it, and messages can contain it in place of a ``Ref``."""

    __slots__ = ("ref",)

    def __init__(self, ref: Ref[P]) -> None:
        self.ref = ref
        """The ref for async code, including actors. It can be awaited on any event loop."""

    def ask(
        self,
        message: AskOf[P, R],
        timeout: float | None = DEFAULT_ASK_SECONDS,
        *,
        urgent: bool = False,
        id: str | None = None,
    ) -> R:
        """Send ``message`` and return the reply. Raises what ``Ref.ask`` raises, and ``SystemClosed``."""
        if id is not None:  # The ``ask`` of a subclass of ``Ref`` may lack this parameter.
            return self.ref._system._portal.call(self.ref.ask(message, timeout, urgent=urgent, id=id))
        return self.ref._system._portal.call(self.ref.ask(message, timeout, urgent=urgent))

    def stream(
        self, message: StreamedOf[P, R], timeout: float | None = DEFAULT_ASK_SECONDS, *, urgent: bool = False
    ) -> AbstractContextManager[Iterator[R]]:
        """Like ``Ref.stream``: ``with ref.stream(message) as items: for item in items: ...``."""
        from actors.streamed.reader import StreamReader  # needed only here

        return StreamReader[R](self.ref, message, timeout, urgent=urgent)

    def tell(self, message: TellOf[P], *, urgent: bool = False) -> None:
        """Enqueue ``message``. Raises what ``Ref.tell`` raises, and ``SystemClosed``."""
        self.ref._system._portal.call(self.ref.tell(message, urgent=urgent))

    def of(self, key: str | int) -> BlockingRef[P]:
        """The actor of ``key``, if this is the address of a ``Keyed``. It need not exist yet."""
        return BlockingRef(self.ref.of(key))

    @property
    def address(self) -> bytes:
        """The ref as it is encoded in messages."""
        return self.ref.address

    def __eq__(self, other: object) -> bool:
        return self.ref == (other.ref if isinstance(other, BlockingRef) else other)

    def __hash__(self) -> int:
        return hash(self.ref)

    def __repr__(self) -> str:
        return f"Blocking{self.ref!r}"


class BlockingSystem:
    """A system in a thread of its own, made by ``System.start``. Any thread can call its methods, which block.

    The system runs until ``stop`` is called, its ``with`` block is left, or the main thread ends.
    """

    def __init__(self, system: System) -> None:
        self.system = system
        """The asynchronous system. Pass its coroutines to ``call``."""
        create = partial(_require_own_thread, system, threading.get_native_id())
        self._thread = LoopThread(f"actors {system.name}", create, lambda _: system._portal)
        _running[self] = None

    def call(self, coroutine: Coroutine[Any, Any, R]) -> R:
        """Run ``coroutine`` on the system's event loop and return its result, as in ``call(job.result())``."""
        return self.system._portal.call(coroutine)

    @overload
    def spawn(
        self, what: Callable[[*Args], Receives[M]], *args: *Args, **options: Unpack[ChildOptions]
    ) -> BlockingRef[M]: ...
    @overload
    def spawn(self, what: Keyed[M] | Tree, **options: Unpack[ChildOptions]) -> BlockingRef[M]: ...
    @overload
    def spawn(self, what: ChildSpec[M], *, name: str | None = None) -> BlockingRef[M]: ...
    @overload
    def spawn(
        self,
        what: Callable[..., Receives[M]] | Keyed[M] | str,
        *args: Any,
        node: str | Sequence[str] | None,
        **options: Any,
    ) -> BlockingRef[M]: ...
    @overload
    def spawn(
        self, what: Callable[..., Receives[M]], *args: Any, kwargs: Mapping[str, Any], **options: Unpack[ChildOptions]
    ) -> BlockingRef[M]: ...
    @overload
    def spawn(
        self, what: Callable[Params, Receives[M]], *args: Params.args, **kwargs: Params.kwargs
    ) -> BlockingRef[M]: ...
    def spawn(self, what: Any, *args: Any, **options: Any) -> BlockingRef[Any]:  # type: ignore[misc]
        """Start an actor, as ``System.spawn`` does."""
        if isinstance(options.get("parent"), BlockingRef):
            options["parent"] = options["parent"].ref
        return BlockingRef(self.call(self.system.spawn(what, *args, **options)))

    def spawn_node(self, name: str, **options: Any) -> BlockingRef[Any]:
        """Start a worker process, as ``System.spawn_node`` does."""
        return BlockingRef(self.call(self.system.spawn_node(name, **options)))

    def listen(self, address: str, security: Security, *, public: str | None = None) -> str:
        """Accept connections from other nodes, as ``System.listen`` does."""
        return self.call(self.system.listen(address, security, public=public))

    def ref(self, path: str, node: str | None = None) -> BlockingRef[Any]:
        """The address ``path`` on this node or on ``node``, whether or not an actor exists there."""
        return BlockingRef(self.system.ref(path, node))

    def stop(self) -> None:
        """Stop the system as the end of ``async with`` does, which may raise ``Escalated``, and end its thread.

        A second call does nothing, and neither does a call in a forked process.
        """
        if self._thread.stop():
            _running.pop(self, None)
            self.system.thread = 0  # Another thread may get the same ID.

    def _stop_at_exit(self) -> None:
        system = self.system
        has_stopped = False
        try:  # The actors and the store each get ``stop_seconds``.
            drain_seconds = DURABLE_DRAIN_SECONDS if system._drain_seconds is None else system._drain_seconds
            has_stopped = self._thread.stop(drain_seconds + 2 * system._stop_seconds + EXIT_MARGIN_SECONDS)
        except ActorError as error:
            has_stopped = True
            log.error("the system had failed", system=system.name, error=str(error))
        finally:
            if not has_stopped:
                paths = [path for path, cell in list(system.cells.items()) if has_unfinished_stop_hook(cell)]
                log.error("the program ends before its system, and stop is cut off", system=system.name, actors=paths)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if error is not None:  # The block in the system's thread ends normally, and would wait for durable actors.
            self.system._drain_seconds = self.system._drain_seconds or 0.0
        self.stop()


def _require_own_thread(system: System, caller_thread: int) -> System:
    """asyncio has one running loop for each thread of the operating system, which greenlets would share."""
    if threading.get_native_id() == caller_thread:
        raise RuntimeError(
            "System.start needs a real thread, but gevent or eventlet has replaced threads with greenlets; "
            "use a worker with threads, such as gunicorn --worker-class gthread or celery --pool threads"
        )
    return system


def _stop_running_systems() -> None:
    while _running:
        _running.popitem()[0]._stop_at_exit()


def _forget_systems_of_parent() -> None:
    for blocking in _running:
        blocking.system.thread = 0  # A new thread may get the ID of the thread that the fork has left behind.
    _running.clear()


def _register_exit_hook() -> None:
    """Stop the systems while executors still accept work, which stores and stop hooks need.

    ``concurrent.futures.thread`` shuts all executors down before ``atexit`` runs, by a hook of ``threading``. Those
    hooks run in reverse order, so this later hook precedes it.
    """
    getattr(threading, "_register_atexit", atexit.register)(_stop_running_systems)


_register_exit_hook()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_systems_of_parent)
