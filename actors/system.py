"""The system: the root of the supervision tree and everything that the actors of a process share."""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Unpack, overload

import anyio
import anyio.to_thread

from actors._core import current, lifecycle
from actors._core.cell import Cell, ChildManager, State
from actors._core.drain import drain
from actors._core.groups import Groups
from actors._core.heap import retain_free_heap
from actors._core.interruptions import cancel_main_task, is_interruption
from actors._core.keyed import KeyedRestartManager
from actors._core.names import Names
from actors._core.restart_manager import RestartManager
from actors._core.runtime import Runtime, add_counts
from actors._core.runtime import Tap as Tap
from actors._core.shutdown import Shutdown
from actors._core.worker import Workers
from actors.clock import Clock
from actors.codec import Frame
from actors.errors import Escalated, NameTaken, StartFailed, StoreFailed, SystemClosed
from actors.exit import CRASHED, Exit
from actors.instances import Root, build_marked_handler, create_instance
from actors.processes.placement import Placed
from actors.processes.process import NodeProcess
from actors.processes.timing import JobLedger
from actors.ref import Ref
from actors.remoting import chase
from actors.remoting.dialer import BACKOFF, CONNECT_SECONDS, Dialer, connect
from actors.remoting.limits import Limits
from actors.remoting.network import Network, SocketNetwork
from actors.remoting.ref import RemoteRef
from actors.remoting.remoting import Remoting, check_node_name
from actors.remoting.security import Security
from actors.spans import Spans, configured_spans
from actors.statistics import Node, Statistics, SystemStatistics, Totals
from actors.supervision import Backoff, ChildSpec, DynamicSupervisor, Intensity, Keyed, Supervisor, child
from actors.trace import Trace

if TYPE_CHECKING:
    import signal

    from actors.durable.journal import Journal
    from actors.durable.storage import Storage
    from actors.durable.store import SharedStore, Store
    from actors.sharding.claims import Claims
    from actors.sharding.extension import Sharding
    from actors.supervision import Args, ChildOptions, M, Params, Receives, Tree
    from actors.threaded.system import BlockingSystem

    class Options(ChildOptions, total=False):
        parent: Ref[Any] | None


MAX_THREADS = 16
"""The maximum number of threads for ``context.blocking``; further calls wait."""

MAY_SPAWN = (State.RUNNING, State.STARTING)

RUNNING: weakref.WeakSet[System] = weakref.WeakSet()
"""Running systems, so that tests can check that none is left."""


class System(Runtime):
    """The actors of one process. ``async with System() as system:`` starts it, and stops everything on exit.

    - ``name``: the name of this node for other nodes.
    - ``clock``: the source of time; by default that of the event loop.
    - ``seed``: makes all randomness reproducible.
    - ``tap``: called as ``tap(header, frame)`` for every frame put into a mailbox.
    - ``drain_seconds``: how long ``stop`` first lets the actors finish their work, queued messages included. By
      default it waits up to ten seconds, and only for the messages that durable actors have accepted.
    - ``stop_seconds``: deadline of the rest of ``stop``.
    - ``intensity``: the restart limit of each actor without a parent.
    - ``given_up``: called as ``given_up(ref, exit)`` when such an actor exceeds it. Without this function, and if
      nobody watches the actor, the block of ``async with`` is cancelled and raises ``Escalated``.
    - ``spans``: records handler spans; by default OpenTelemetry, if a provider is configured when the system starts.
    - ``store``: keeps the ``Durable`` fields of actors: the path of an SQLite file, or an object with the methods of
      ``actors.durable.store.Store``. With a ``SharedStore``, which is ``EtcdStore`` of
      ``actors.durable.etcd`` or ``PostgresStore`` of ``actors.durable.postgres``, systems share ``Keyed`` actors.
    - ``stable_name``: ``name`` and the names of job queues are the same in each run, although they look random.
    - ``network`` and ``limits``: how connections to other nodes are made, and their bounds.
    """

    running = Runtime.running  # Repeated here so that the API reference lists the property.

    def __init__(
        self,
        name: str = "local",
        *,
        clock: Clock | None = None,
        seed: int | None = None,
        tap: Tap | None = None,
        drain_seconds: float | None = None,
        stop_seconds: float = 30.0,
        intensity: Intensity | None = None,
        given_up: Callable[[Ref[Any], Exit], object] | None = None,
        spans: Spans | Literal["configured"] | None = "configured",
        network: Network | None = None,
        limits: Limits | None = None,
        store: str | Path | Store | SharedStore | None = None,
        stable_name: bool = False,
    ) -> None:
        if not (drain_seconds is None or (isinstance(drain_seconds, int | float) and drain_seconds >= 0)):
            raise ValueError(f"drain_seconds: expected 0 or more, found {drain_seconds!r}")
        super().__init__(check_node_name(name), seed, tap)
        self.remoting = Remoting(self, network or SocketNetwork(), limits or Limits())
        self.extensions = [self.remoting]
        self._storage: Storage | None = None
        self._sharding: Sharding | None = None
        self.journal: Journal | None = None
        self.claims: Claims | None = None
        self.names = Names(self)
        self.groups = Groups(self)
        self._intensity = intensity or Intensity()
        self._given_up = given_up
        self._escalated: Escalated | None = None
        self._interruption: BaseException | None = None
        self._is_block_cancelled = False
        self._block_task: asyncio.Task[Any] | None = None  # the task that runs the block of ``async with``
        self._spans_option = spans
        self._clock_option = clock
        self._drain_seconds = drain_seconds
        self._stop_seconds = stop_seconds
        self._shutdown: Shutdown | None = None
        self._store = store
        self._has_stable_name = stable_name
        self._default_specs: dict[type, tuple[ChildSpec, str]] = {}

    @classmethod
    def start(cls, name: str = "local", **options: Any) -> BlockingSystem:
        """Start the system in a thread of its own, for code without an event loop. ``options`` are ``System``'s."""
        from actors.threaded.system import BlockingSystem  # Async programs do not need it.

        return BlockingSystem(cls(name, **options))

    async def __aenter__(self) -> System:
        retain_free_heap()
        self._create_services(self._clock_option)
        self.asks.withdraw = self.remoting.withdraw_ask
        self.spans = configured_spans() if self._spans_option == "configured" else self._spans_option
        if self._store is not None:
            self._attach_store(self._store)
        for extension in self.extensions:
            await extension.start()
        self._job_ledger = JobLedger(self.clock)
        self.workers = Workers(self)
        self._threads = anyio.CapacityLimiter(MAX_THREADS)
        self.root = Cell(self, None, "", "", ChildSpec(Root))
        await lifecycle.start(self.root)
        RestartManager(self.root, intensity=self._intensity)
        self._shutdown = Shutdown(self.root, self.workers, self._stop_seconds)
        self._running = self.dead_letters.logging = True
        RUNNING.add(self)
        self._block_task = asyncio.current_task()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        block_task, self._block_task = self._block_task, None
        if not self._is_block_cancelled:
            await self._stop_and_wait(is_normal=error is None)
            self._raise_interruption()
            return
        if not isinstance(error, asyncio.CancelledError):
            with contextlib.suppress(asyncio.CancelledError):
                # The ``async with`` block ended before its cancellation arrived, so absorb the cancellation here.
                await asyncio.tasks.sleep(0.0)
        other_cancellations = block_task is not None and block_task is asyncio.current_task() and block_task.uncancel()
        await self._stop_and_wait(is_normal=False)
        self._raise_interruption()
        is_cancelled_for_it = isinstance(error, asyncio.CancelledError) and not other_cancellations
        if self._escalated is not None and (error is None or is_cancelled_for_it):
            raise self._escalated from None

    def _raise_interruption(self) -> None:
        if self._interruption is not None:
            raise self._interruption from None

    async def until_signal(self) -> signal.Signals | None:
        """Wait for SIGTERM or SIGINT and return it, or None if the system has been stopped. Only in the main thread.

        The system handles both signals until it has stopped: a second one ends the drain.
        """
        return None if self._shutdown is None else await self._shutdown.until_signal()

    async def stop(self, *, drain_seconds: float | None = None) -> None:
        """Stop all actors, the youngest first. Whatever is left after ``stop_seconds`` is cancelled.

        First the actors get up to ``drain_seconds`` (default: the system's setting) to finish their work. Meanwhile
        they take new messages, and each key of a shared store moves to another system when its running work has ended.
        If an actor calls this method, it only begins the stop, because an actor cannot wait for its own end.
        """
        if self._shutdown is not None:
            await self._shutdown.run(self._drain_seconds if drain_seconds is None else drain_seconds)

    async def _stop_and_wait(self, *, is_normal: bool) -> None:
        with anyio.CancelScope(shield=True):  # A cancelled anyio scope would otherwise cut the drain short.
            await self.stop(drain_seconds=None if is_normal else self._drain_seconds or 0.0)
            if self._shutdown is not None:
                await self._shutdown.wait_until_done()  # Another task may have begun the stop.

    def _mark_closed(self) -> None:
        RUNNING.discard(self)
        self._running = self.dead_letters.logging = False

    def _attach_store(self, store: str | Path | Store | SharedStore) -> None:
        from actors.durable.storage import Storage  # Imported late: programs without a store do not need it.

        if isinstance(store, str | Path):
            from actors.durable.sqlite import SqliteStore

            store = self._store = SqliteStore(store)
        if hasattr(store, "session"):
            from actors.sharding.extension import Sharding

            session = store.session(self.name)
            self._storage = Storage(self, session, has_stable_name=self._has_stable_name)
            self.placement = self._sharding = Sharding(self.remoting, self._storage, session)
            self.extensions = [self.remoting, self._storage, self._sharding, self._sharding.handover]
            self.claims = self._sharding.claims
        else:
            self._storage = Storage(self, store, has_stable_name=self._has_stable_name)
            self.extensions = [self.remoting, self._storage]
        self.journal = self._storage.journal

    async def back_up(self, path: str | Path) -> None:
        """Write a consistent copy of the SQLite store to the file ``path``, with every change acknowledged so far.

        An earlier backup at ``path`` is replaced atomically. Raises ``StoreFailed``, also for other kinds of store.
        """
        from actors.durable.sqlite import SqliteStore

        if not self._running:
            raise SystemClosed(self.name)
        if self.journal is None or not isinstance(self._store, SqliteStore):
            raise StoreFailed(f"of {self.name}", "it is no SQLite file; back up another database with its own tools")
        await self.journal.flush()
        await self._store._back_up(path)

    async def list_keys(self, keyed: Ref[Any], *, after: str = "", limit: int = 1000) -> list[str]:
        """Up to ``limit`` keys of the ``Keyed`` actor at ``keyed`` that have stored something. No actor is started.

        For the next page, pass the last key as ``after``. Raises ``StoreFailed``.
        """
        from actors.durable.key_listing import list_stored_keys

        if not self._running:
            raise SystemClosed(self.name)
        cell = self.cell_of(keyed)
        if cell is None or not isinstance(cell.spec.factory, Keyed):
            raise ValueError(f"expected a Keyed actor of this system, found {keyed!r}")
        return await list_stored_keys(cell, after, limit)

    # Other nodes

    async def listen(self, address: str, security: Security, *, public: str | None = None) -> str:
        """Accept connections from other nodes at ``tcp://host:port`` or ``unix:///path``. Returns the actual address.

        ``public`` is the address by which other nodes of a shared store reach this node. Pass it if it differs from the
        listening address, for example with ``0.0.0.0``. Raises ``OSError`` if the address is not available.
        """
        address = await self.remoting.listen(address, security, public)
        if self._sharding is not None:
            await self._sharding.announce_address()
        return address

    async def connect(
        self,
        address: str,
        security: Security,
        *,
        timeout: float | None = CONNECT_SECONDS,
        backoff: Backoff = BACKOFF,
    ) -> Dialer:
        """Keep a connection to the node at ``address``; a broken connection is redialled with back-off.

        Waits at most ``timeout`` seconds for the first connection; None does not wait. Raises ``Unreachable``, or
        ``PeerRefused`` if the other node rejects the connection; after either, dialling stops.
        """
        return await connect(self.remoting, address, security, timeout, backoff)

    async def spawn_node(
        self, name: str, *, setup: Any = None, args: Sequence[Any] = (), loop: str | None = None, **options: Any
    ) -> Ref[Any]:
        """Start a worker process as the node ``name``; ``spawn(..., node=name)`` places actors there.

        Returns the actor that owns the process. It crashes when the process ends; ``options`` (of ``child``) decide
        about its restart. ``setup``, an importable coroutine function, is called in the process with its system and
        ``args``; its result becomes the first argument of the factories of placed actors. Raises ``StartFailed``.
        """
        check_node_name(name)
        options.setdefault("name", f"node-{name}")
        return await self.spawn(lambda: NodeProcess(name, setup=setup, args=args, loop=loop), **options)

    # Actors

    @overload
    async def spawn(self, what: Callable[[*Args], Receives[M]], *args: *Args, **options: Unpack[Options]) -> Ref[M]: ...
    @overload
    async def spawn(self, what: Keyed[M] | Tree, **options: Unpack[Options]) -> Ref[M]: ...
    @overload
    async def spawn(self, what: ChildSpec[M], *, name: str | None = None, parent: Ref[Any] | None = None) -> Ref[M]: ...
    @overload
    async def spawn(
        self,
        what: Callable[..., Receives[M]] | Keyed[M] | str,
        *args: Any,
        node: str | Sequence[str] | None,
        **options: Any,
    ) -> Ref[M]: ...
    @overload
    async def spawn(
        self, what: Callable[..., Receives[M]], *args: Any, kwargs: Mapping[str, Any], **options: Unpack[Options]
    ) -> Ref[M]: ...
    @overload
    async def spawn(
        self, what: Callable[Params, Receives[M]], *args: Params.args, **kwargs: Params.kwargs
    ) -> Ref[M]: ...
    async def spawn(  # type: ignore[misc]
        self,
        what: Callable[..., Any] | ChildSpec | Supervisor | DynamicSupervisor | Keyed,
        *args: Any,
        name: str | None = None,
        parent: Ref[Any] | None = None,
        **options: Any,
    ) -> Ref[Any]:
        """Start an actor below ``parent`` (default: the root) and wait until its ``start`` has returned.

        ``options`` are those of ``child``; other keyword arguments are passed to the constructor. With ``node`` the
        actor runs on that node: ``what`` is then imported there by name, and the arguments are sent in a message.
        Raises ``StartFailed`` and ``NameTaken``.

        Type checkers compare ``args`` with the constructor, and give the ref the messages that ``receive`` takes.
        """
        if not hasattr(self, "root"):
            raise RuntimeError("the system has not started: use `async with System() as system` or System.start()")
        cell = self.root if parent is None else self._require_parent_cell(parent)
        return await self._spawn_under(cell, what, args, name, options)

    async def _spawn_under(
        self, parent: Cell, what: Any, args: tuple[Any, ...], name: str | None, options: dict[str, Any]
    ) -> Ref[Any]:
        """Start a child of ``parent``; the common part of ``spawn`` and ``context.spawn``."""
        if options and isinstance(options.get("node"), str) and not isinstance(what, Keyed):
            what, args = Placed, (options.pop("node"), what, *args)
        if not self._running or parent.state not in MAY_SPAWN:
            raise SystemClosed(self.name)
        kind = ""
        if not (options or args) and isinstance(what, type):
            spec, kind = self._default_specs.get(what) or self._build_default_spec(what)
        elif isinstance(what, ChildSpec):
            spec, name = what, name or what.name
        else:
            spec = child(what, *args, **options)
        restart_manager = parent.restart_manager or RestartManager(parent)
        has_generated_name = not name
        if not name:
            name = _generate_child_name(restart_manager, kind or spec._get_kind().lower())
        if "/" in name:
            raise ValueError(f"expected the name of an actor: not empty and without a slash, found {name!r}")
        if name in restart_manager.children:
            raise NameTaken(name)
        path = f"{parent.path}/{name}" if parent.path else name
        cell = Cell(self, parent, name, path, spec)
        cell.has_generated_name = has_generated_name
        self.cells[path] = restart_manager.children[name] = cell
        self.spawned += 1
        parent_waits = current.is_in_handler(parent)
        if parent_waits:
            parent.asking = cell  # Detects the deadlock of a child that asks its parent in ``start``.
        try:
            await lifecycle.start(cell)
        except BaseException as error:
            cell.order_stop()
            lifecycle.mark_dead(cell, Exit(CRASHED, str(error)))
            raise
        finally:
            if parent_waits:
                parent.asking = None
        return cell.ref

    def _build_default_spec(self, actor: type) -> tuple[ChildSpec, str]:
        """The default spec and lower-case name of an actor class, cached to save time and memory for many actors."""
        spec = child(actor)
        self._default_specs[actor] = spec, spec._get_kind().lower()
        return self._default_specs[actor]

    async def stop_actor(self, ref: Ref[Any], *, drain_seconds: float = 0.0) -> None:
        """End an actor and its children for good. Returns when it is dead, or immediately if there is no such actor.

        First the actors get up to ``drain_seconds`` to finish their work, queued messages included.
        """
        cell = self.cell_of(ref)
        if cell is not None:
            if drain_seconds > 0:
                await drain(cell, drain_seconds)
            await lifecycle.stop(cell)

    def kill(self, path: str) -> bool:
        """End an instance like a crash, so that its supervisor reacts. Returns False if none is running at ``path``.

        If another system holds the key at ``path``, and this system forwards messages to it, that instance is ended.
        """
        if (cell := self.cells.get(path)) is None:
            return False
        return cell.kill() if self._sharding is None else self._sharding.kill(cell)

    def ref(self, path: str, node: str | None = None) -> Ref[Any]:
        """The address ``path`` on this node or on ``node``, whether or not an actor exists there.

        On another node ``path`` may also be a registered name.
        """
        if node is not None and node != self.name:
            return RemoteRef(self, self.remoting, node, path)
        cell = self.cells.get(path)
        return cell.ref if cell is not None else Ref(self, path)

    def _chase_ask(self, asker: Cell, correlation: int, target: Cell) -> None:
        chase.start_chase(self, self.remoting, self.name, correlation, asker.path, target)

    def _record_forward(self, frame: Frame, by: Cell, to: Ref[Any]) -> None:
        """Record that the asker of ``frame``, if any, now waits for ``to``, to which ``by`` forwarded it."""
        chase.record_forward(self, self.remoting, frame, by, to)

    def register(self, name: str, ref: Ref[Any]) -> None:
        """Name the actor at ``ref`` until it ends for good. Raises ``NameTaken``, or ``Down`` if there is no actor."""
        self.names.register(name, ref)

    def unregister(self, name: str) -> bool:
        """Free a registered name. Returns False if it was not registered."""
        return self.names.unregister(name)

    def whereis(self, name: str) -> Ref[Any] | None:
        """The living actor registered under ``name``, or else the one at that path."""
        ref = self.names.find(name)
        cell = self.cells.get(name) if ref is None else None
        return cell.ref if cell is not None else ref

    async def idle(self) -> None:
        """Wait until no actor has a message that it could handle now, no handler runs and no restart is in progress.

        Pending timers and back-offs do not count.
        """
        await self.workers.until_idle()

    def tree(self) -> Node:
        """A snapshot of the supervision tree."""
        return _snapshot_tree(self.root)

    def statistics(self) -> SystemStatistics:
        """Current statistics of the system."""
        return SystemStatistics(
            actors=len(self.cells),
            spawned=self.spawned,
            restarts=self.restarts,
            crashes=self.crashes,
            dead_letters=dict(self.dead_letters.counts),
            asks=len(self.asks.waiting),
            workers=len(self.workers),
            loop_failures=dict(self.loops.failures),
        )

    def totals(self) -> dict[str, Totals]:
        """The summed counters of each actor class since the system started, including actors that have ended."""
        totals = {kind: list(counts) for kind, counts in self._ended_totals.items()}
        for cell in self.cells.values():
            add_counts(totals, cell)
        return {kind: Totals(*counts) for kind, counts in totals.items()}

    def statistics_of(self, ref: Ref[Any]) -> Statistics | None:
        """Current statistics of one actor, counted across its restarts; None if there is no such actor here."""
        cell = self.cell_of(ref)
        return None if cell is None else cell.statistics()

    async def blocking[T](self, function: Callable[..., T], *args: Any) -> T:
        """Run ``function(*args)`` in a thread of the system's bounded pool."""
        work = partial(_call_outside_actor, current.current_cause(), function, args)
        return await anyio.to_thread.run_sync(work, limiter=self._threads, abandon_on_cancel=True)

    # The methods that ``Runtime`` declares for lower-level modules

    _create_instance = staticmethod(create_instance)
    _build_marked_handler = staticmethod(build_marked_handler)

    def _create_stream_reader(self, ref: Ref[Any], message: Any, timeout: float | None, *, urgent: bool) -> Any:
        from actors.streamed.reader import StreamReader  # needed only here

        return StreamReader(ref, message, timeout, urgent=urgent)

    def _create_keyed_cell(self, path: str) -> Cell | None:
        parent_path, _, name = path.rpartition("/")
        parent = self.cells.get(parent_path)
        if parent is None or not name or not isinstance(parent.restart_manager, KeyedRestartManager):
            return None
        return parent.restart_manager.create(name)

    def _handle_giving_up(self, cell: Cell, exit_: Exit) -> None:
        watched = any(watcher is not self.names for watcher in cell.watchers or ())
        if self._given_up is not None:
            self._given_up(cell.ref, exit_)
        elif not watched and self._block_task is not None and self._escalated is None:
            self._escalated = Escalated(cell.path, exit_.error)
            self._cancel_block(self._block_task)

    def _pass_on_interruption(self, error: BaseException | None) -> None:
        if self._interruption is not None or self.remoting.gateway is not None or not is_interruption(error):
            return  # The program of a worker process is the library.
        self._interruption = error
        if self._block_task is not None:
            self._cancel_block(self._block_task)
            if self._block_task.done():  # A fixture has entered the block, and its test runs in another task.
                cancel_main_task(self.loop)

    def _cancel_block(self, task: asyncio.Task[Any]) -> None:
        if not self._is_block_cancelled:
            self._is_block_cancelled = True
            task.cancel()

    def _on_actor_stopping(self, cell: Cell) -> None:
        self.groups._leave_all(cell.ref)

    def _require_parent_cell(self, ref: Ref[Any]) -> Cell:
        cell = self.cell_of(ref)
        if cell is None:
            raise StartFailed(ref.path, "there is no such parent")
        return cell


def _call_outside_actor[T](trace: Trace | None, function: Callable[..., T], args: tuple[Any, ...]) -> T:
    """Call ``function`` in a pool thread, with no current actor but with the caller's ``trace``."""
    current.actor.set(None)
    current.cause.set(trace)
    return function(*args)


def _generate_child_name(restart_manager: ChildManager, kind: str) -> str:
    numbers = restart_manager.numbers
    while True:
        number = numbers[kind] = numbers.get(kind, 0) + 1
        name = f"{kind}-{number}"
        if name not in restart_manager.children:
            return name


def _snapshot_tree(cell: Cell) -> Node:
    children = tuple(map(_snapshot_tree, cell.restart_manager.children.values())) if cell.restart_manager else ()
    return Node(cell.path, cell.kind, cell.state.value, cell.statistics(), children)
