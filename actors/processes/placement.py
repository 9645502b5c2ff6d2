"""Runs actors on another node while they are supervised, named and addressed as actors of this one.

``Placed`` is the local stand-in of such an actor: it starts the actor on the other node, forwards its messages, and
ends when it ends, so that the supervision of the stand-in applies to the actor. ``Spawner`` starts the actors on the
other node.

The mailbox of the stand-in is that of the actor. The stand-in therefore forwards few messages ahead: one at a time
while the actor is slow, more while it takes them at once. Those that the actor has not handled when it ends stay there
for its next instance.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Protocol, cast

import msgspec

from actors._core import lifecycle
from actors._core.cell import State
from actors._core.drain import count_handled_if_idle, has_work, has_work_or_timers
from actors._core.factories import NotImportable, find_factory, import_name
from actors._core.restart_manager import RestartManager
from actors.actor import Actor
from actors.codec import Frame, frame_size
from actors.encoding.custom_types import Exact
from actors.errors import ActorError, AskTimeout, MailboxFull, NameTaken, Refused, StartFailed
from actors.exit import CRASHED, KILLED, MISSING, NORMAL, SHUTDOWN, Exit
from actors.message import Ask, Progress, Turn, find_class_name
from actors.processes.timing import JobLedger
from actors.ref import Down, Ref
from actors.remote_errors import FrameTooLarge
from actors.remoting.wire import ASK_HEAD
from actors.supervision import Keyed, Restart, should_restart_after

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.processes.ledger import ProcessLedger
    from actors.remoting.peer import Peer

SPAWNER = "spawner"
"""The path of the spawner on nodes that accept placed actors."""
PLACE_SECONDS = 60.0
"""Deadline for the actor's ``start`` on the other node, if the silence of that node is limited."""
CONNECT_SECONDS = 30.0
"""How long to wait for a node that is restarting before the start fails."""
REMOVE_SECONDS = 5.0
MAX_BURST = 256
"""Most messages in a burst of a stand-in. It sends a second one before the actor has taken the first."""
BURST_SECONDS = 0.02
"""The time in which the actor should be able to take them, since no urgent message can overtake them meanwhile."""
TURN_SECONDS = 60.0
"""After this time without a sign the stand-in asks again whether the actor has taken its messages."""


class Place(Ask[Ref[Any]], wire_name="actors.remoting.placement.Place"):
    """To a spawner: start the actor made by ``factory``, or its next instance. It ends with ``owner``."""

    owner: Ref[Any]
    factory: str
    args: list[Exact]
    restart: Restart
    stop_seconds: float
    later: int
    state: str
    """The key of its stored state; empty if the owner has no name of its own, or its system no store."""
    kwargs: dict[str, Exact] = msgspec.field(default_factory=dict)
    job_seconds: float | None = None
    """For the worker of a pool, the time limit of its jobs."""
    pool: str = ""
    """For the worker of a pool that understands ``Admission``, the pool's path."""
    jobs_per_process: int | msgspec.UnsetType = msgspec.UNSET
    """For such a worker, the setting of its pool."""
    is_key: bool = False
    """Whether the owner belongs to a ``Keyed`` and has a stored state."""
    is_new: bool = False
    """Whether this is the owner's first instance. An actor that was placed for the same address is then another's."""


class Ready(Ask[None], wire_name="actors.remoting.placement.Ready"):
    """To a spawner: reply when the node's setup is complete."""


class HowEnded(Ask[Exit | None], wire_name="actors.remoting.placement.HowEnded"):
    """To a spawner: how the instance started for ``owner`` has ended; None if it runs."""

    owner: Ref[Any]


class HowBusy(Ask[int | None], wire_name="actors.remoting.placement.HowBusy"):
    """To a spawner: the number of messages that the actor of ``owner`` and its children have handled; None if busy."""

    owner: Ref[Any]
    timers: bool = False
    """Whether pending timers count as work, as they do for the idle stop of a key."""


class Remove(Ask[None], wire_name="actors.remoting.placement.Remove"):
    """To a spawner: end the instance started for ``owner``. Its mailbox is kept while ``owner`` may start again."""

    owner: Ref[Any]


class Placed(Actor):
    """Stands in for the actor that ``factory(*args)`` creates on ``node``. ``args`` are sent in a message."""

    _relays_frames = True

    def __init__(self, node: str, factory: Callable[..., Any] | str, /, *args: Any, **kwargs: Any) -> None:
        self._node = node
        self._factory = factory if isinstance(factory, str) else import_name(factory)
        self._args, self._kwargs = args, kwargs
        self._actor: Ref[Any] | None = None
        self._placement: tuple[Peer, Ref[Any]] | None = None  # kept after the end
        self._hears_own_actor = False
        self._stand_ins: set[str] = set()  # of the worker process
        self._burst_size = self._burst_remaining = 1  # messages of this burst, in all and from now on
        self._bursts = 0  # sent, but not taken yet

    async def start(self) -> None:
        system, cell = self.context.system, self.context._cell
        peer = await system.remoting.wait_for_peer(self._node, CONNECT_SECONDS)
        spawner = system.ref(SPAWNER, self._node)
        spec, pool = cell.spec, None
        if (ledger := find_ledger(peer)) is not None:
            self._stand_ins = ledger.stand_ins
            self._stand_ins.add(cell.path)
            pool = cell.parent and cell.parent.actor
        place = Place(
            self.context.ref,
            self._factory,
            list(self._args),
            spec.restart,
            spec.stop_seconds,
            spec.later,
            "" if system._storage is None else _find_state_key(cell),
            self._kwargs,
            getattr(pool, "_pool_job_seconds", None),
            cell.path.rpartition("/")[0] if getattr(pool, "_pool_worker_factory", None) is spec.factory else "",
            is_new=not cell.restarts,
        )
        if place.state and cell.parent is not None and isinstance(cell.parent.spec.factory, Keyed):
            place = msgspec.structs.replace(place, is_key=True)
        if (jobs := getattr(cell.parent and cell.parent.actor, "_pool_jobs_per_process", None)) is not None:
            if pool is None:
                raise Refused("not placed", f"jobs_per_process needs {self._node!r} to be a process of this system")
            if place.pool:
                place = msgspec.structs.replace(place, jobs_per_process=jobs)
        try:
            may_be_busy = peer.connection.session.silence_seconds == math.inf
            self._actor = await spawner.ask(place, timeout=None if may_be_busy else PLACE_SECONDS)
        except Down as down:
            if down.reason != MISSING:
                raise
            text = f"the node {self._node!r} runs no actors of others; only nodes started by spawn_node do"
            raise Refused("not placed", text) from None
        self._placement = peer, self._actor
        # A ``Down`` that is queued before this signal is about an earlier instance, which had the same address.
        cell.signal(lambda _: setattr(self, "_hears_own_actor", True))
        self.context.watch(self._actor)
        early_exit = await spawner.ask(HowEnded(self.context.ref), timeout=None)
        if early_exit is not None:  # It had messages of its predecessor and ended before it was watched.
            missed = Down(self._actor, early_exit.reason, early_exit.error)
            cell.signal(lambda cell: cell.receive(missed))
        size_limit = peer.frame_bytes - ASK_HEAD.size - len(self._actor.path.encode())
        cell.box.set_frame_check(
            lambda frame: _check_size(system.codec.resolve_route(frame[0]).type_name, frame, size_limit)
        )

    async def receive(self, message: Any) -> Any:
        if isinstance(message, Down) and message.ref == self._actor:
            if self._hears_own_actor:
                self._on_placed_actor_down(message)
            return None
        assert self._actor is not None, "mail is handled after the start"
        self._burst_remaining -= 1
        if not self._burst_remaining:
            self._bursts += 1
            self._burst_remaining = self._burst_size
            if self._burst_size == 1 or self._bursts == 2:
                self.context._cell.pause(self._actor)
            self.context.task(self._await_burst_and_resize(self._actor), "follow")
        return self.context.forward(self._actor)

    async def stop(self, exit: Exit) -> None:
        if self._placement is not None and exit.reason == NORMAL and self.context.system.journal is not None:
            self._actor = self._placement[1]  # It may have ended by itself, but its ``stop`` still needs the store.
        try:
            await self._remove_actor()
        finally:
            self._stand_ins.discard(self.context.path)

    async def _remove_actor(self) -> None:
        system = self.context.system
        actor, self._actor = self._actor, None
        if actor is None or self._node not in system.remoting.peers:
            return
        self.context.unwatch(actor)
        seconds = max(REMOVE_SECONDS, self.context._cell.spec.stop_seconds)
        try:
            await system.ref(SPAWNER, self._node).ask(Remove(self.context.ref), timeout=seconds)
        except ActorError as error:
            self.context.log.warning("a placed actor was not told to stop", node=self._node, error=str(error))

    def join_job_ledger(self) -> tuple[JobLedger, str]:
        """For the worker of a pool: the ledger that times its jobs, and the worker's path in that ledger."""
        assert self._placement is not None, "only a started worker gets a job"
        peer, actor = self._placement
        if (ledger := find_ledger(peer)) is None:  # The node is the worker process of another system.
            return JobLedger(self.context.clock), actor.path
        ledger.has_workers = True
        return ledger, actor.path

    def enforce_deadline(self, deadline: float) -> asyncio.Task[None] | None:
        """For a killed worker of a pool: end the worker's process if the job still blocks it after ``deadline``."""
        assert self._placement is not None, "only a started worker gets a job"
        peer, actor = self._placement
        if not peer.alive or (ledger := find_ledger(peer)) is None:
            return None
        ledger.revoke_job(actor.path)  # The job may still wait for a process that another actor blocks.
        for correlation in [correlation for correlation, ref in peer.asked.items() if ref == actor]:
            peer.withdraw_ask(correlation)
        return ledger.end_if_blocked(self.context.ref, actor, deadline)

    async def _count_handled_on_node(self, seconds: float, timers: bool) -> int | None:
        """Ask the other node how many messages the actor has handled, for ``drain``; None if the actor is busy.

        The question arrives after the messages that were forwarded.
        """
        return await self.context.system.ref(SPAWNER, self._node).ask(HowBusy(self.context.ref, timers), seconds)

    async def _await_burst_and_resize(self, actor: Ref[Any]) -> None:
        """Wait until the actor has taken all messages so far, and decide how many to send in the next burst."""
        cell, clock = self.context._cell, self.context.clock
        started_at = clock.monotonic()
        while not await _wait_for_turn(actor):
            await clock.sleep(BURST_SECONDS)
        if not len(cell.box):
            self._burst_size = 1
        elif clock.monotonic() - started_at < BURST_SECONDS:
            self._burst_size = min(2 * self._burst_size, MAX_BURST)
        else:
            self._burst_size = max(1, self._burst_size // 2)
        self._bursts -= 1
        if cell.paused_on is not None:
            self._burst_remaining = self._burst_size
            cell.resume()

    def _on_placed_actor_down(self, down: Down) -> None:
        """End this instance as the placed actor ended."""
        self._actor = None
        reason = NORMAL if down.reason == NORMAL else CRASHED
        self.context.end(Exit(reason, f"it ended on {self._node}: {down.reason} {down.message}".rstrip()))


def find_ledger(peer: Peer) -> ProcessLedger | None:
    """The ledger of ``peer``, if it is a worker process of this system."""
    return cast("ProcessLedger | None", peer.process)


def _find_state_key(cell: Cell) -> str:
    from actors.durable.key import state_key  # needed only with a store

    try:
        return state_key(cell)
    except ValueError:
        return ""


async def _wait_for_turn(actor: Ref[Any]) -> bool:
    """Wait until ``actor`` has taken all messages sent to it before. Returns False if that is not known."""
    try:
        await actor.ask(Turn(), timeout=TURN_SECONDS)
    except AskTimeout, Down, MailboxFull:  # After a ``Down`` the stand-in ends.
        return False
    return True


def _check_size(message: str, frame: Frame, limit: int) -> None:
    size = frame_size(frame)
    if size > limit:
        raise FrameTooLarge(find_class_name(message), size, limit)


class PlacedActorManager(RestartManager):
    """The placed actors of a node. Their stand-ins decide about restarts; meanwhile their mailboxes are kept here."""

    __slots__ = ()

    def on_instance_ended(self, cell: Cell, exit_: Exit) -> None:
        """Clean up after an instance."""
        cell.notify_watchers(exit_, should_restart_after(cell.spec.restart, exit_) and not cell.stop_ordered)
        self._get_restart_state(cell).task = self._start_repair_task(
            lifecycle.tear_down_instance(cell, exit_), cell.path
        )

    async def suspend_actor(self, cell: Cell) -> None:
        """End the instance, if there is one, and keep the mailbox."""
        await self.finish_pending_restart(cell)
        if cell.state is State.RUNNING:
            exit_ = Exit(SHUTDOWN, "its stand-in ended")
            cell.become_ended()
            cell.exit = exit_
            cell.notify_watchers(exit_, True)
            await lifecycle.tear_down_instance(cell, exit_)

    async def resume_actor(self, cell: Cell) -> None:
        """Start the next instance. Raises ``StartFailed``."""
        failure = await self._start_next_instance(cell, cell.exit or Exit(SHUTDOWN))
        if failure is not None:
            raise StartFailed(cell.path, failure.error)


class JobObserver(Protocol):
    """What a spawner needs of the ``JobMonitor`` of its process."""

    pools: dict[str, str]
    """``Place.pool`` of each placed actor, by the actor's path."""
    job_limits: dict[str, int]
    """``Place.jobs_per_process``, by the path of the pool."""

    def add_worker(self, cell: Cell, job_seconds: float) -> None: ...

    def interrupt_job(self, cell: Cell) -> None:
        """Called before ``cell`` is killed."""

    async def wait_for_programs(self, path: str) -> None:
        """Wait until the programs of the worker's interrupted job are killed."""


class Spawner(Actor):
    """Starts actors for the stand-ins on other nodes, and ends them when the stand-in ends or its node disconnects.

    The result of ``leading``, if the node has a setup function, precedes the arguments of the factories. Placed actors
    are not restarted here; their stand-ins do that.
    """

    def __init__(self, leading: asyncio.Future[tuple[Any, ...]], jobs: JobObserver | None = None) -> None:
        self._leading_args = leading
        self._jobs = jobs
        self._placed: dict[str, Ref[Any]] = {}  # by address of the stand-in
        self._owners: dict[str, Ref[Any]] = {}  # the stand-ins, by path of the placed actor
        self._locks: dict[str, asyncio.Lock] = {}
        self._lock_users: Counter[str] = Counter()

    async def start(self) -> None:
        self._placed_manager = PlacedActorManager(self.context._cell)

    async def receive(self, message: Any) -> Any:
        match message:
            case Ready():
                return self.context.later(self._wait_for_setup(), "ready")
            case Place(owner):
                return self.context.later(self._run_serialized(owner, self._place_actor(message)), "place")
            case HowEnded(owner):
                cell = self._find_placed_cell(owner)
                return None if cell is None or cell.state is State.RUNNING else cell.exit
            case HowBusy(owner):
                cell = self._find_placed_cell(owner)
                if self.context.system.remoting.has_queued_messages():
                    return None
                return (
                    0
                    if cell is None
                    else count_handled_if_idle(cell, has_work_or_timers if message.timers else has_work)
                )
            case Progress(worker, value) if worker in self._owners:
                owner = self._owners[worker]
                pool = self.context.system.ref(owner.path.rpartition("/")[0], owner.node)
                pool.tell_nowait(Progress(owner.path, value))
            case Remove(owner):
                return self.context.later(self._run_serialized(owner, self._suspend_placed_actor(owner)), "rest")
            case Down(owner, reason):
                if reason == KILLED and (cell := self._find_placed_cell(owner)) is not None:
                    if self._jobs is not None:
                        self._jobs.interrupt_job(cell)
                    self.context.system.kill(cell.path)
                if message.restarting:
                    self.context.watch(owner)
                else:
                    self.context.task(self._run_serialized(owner, self._remove_placed_actor(owner)), "remove")
        return None

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        """Does nothing: the stand-in watches the actor."""

    async def _wait_for_setup(self) -> None:
        await asyncio.shield(self._leading_args)

    async def _run_serialized(self, owner: Ref[Any], work: Coroutine[Any, Any, Any]) -> Any:
        """Do ``work`` after what was begun earlier for the same owner."""
        address = owner.address.decode()
        self._lock_users[address] += 1
        try:
            async with self._locks.setdefault(address, asyncio.Lock()):
                return await work
        finally:
            work.close()
            self._lock_users[address] -= 1
            if not self._lock_users[address]:
                del self._lock_users[address], self._locks[address]

    async def _place_actor(self, message: Place) -> Ref[Any]:
        leading_args = await asyncio.shield(self._leading_args)
        if message.is_new:
            await self._remove_placed_actor(message.owner)
        try:
            cell = self._find_placed_cell(message.owner)
            if cell is None:
                ref = await self._spawn_placed_actor(message, leading_args)
            else:
                await self._placed_manager.suspend_actor(cell)
                await self._placed_manager.resume_actor(cell)
                ref = cell.ref
        except (StartFailed, NotImportable, NameTaken) as error:
            raise Refused("not placed", str(error)) from error
        cell = self._find_placed_cell(message.owner)
        if message.job_seconds is not None and self._jobs and cell and cell.state is State.RUNNING:
            self._jobs.add_worker(cell, message.job_seconds)
        self.context.watch(message.owner)
        return ref

    def _find_placed_cell(self, owner: Ref[Any]) -> Cell | None:
        ref = self._placed.get(owner.address.decode())
        return None if ref is None else self.context.system.cell_of(ref)

    async def _spawn_placed_actor(self, message: Place, leading_args: tuple[Any, ...]) -> Ref[Any]:
        owner = message.owner
        name = _name_placed_actor(owner)
        path = f"{self.context.path}/{name}"
        if (storage := self.context.system._storage) is not None:
            storage.state_keys[path] = message.state
            if message.is_key:
                storage.placed_keys.add(path)
        if self._jobs is not None:
            self._jobs.pools[path] = message.pool
            if message.jobs_per_process is not msgspec.UNSET:
                self._jobs.job_limits[message.pool] = message.jobs_per_process
        try:
            ref = self._placed[owner.address.decode()] = await self.context.spawn(
                find_factory(message.factory),
                *leading_args,
                *message.args,
                name=name,
                restart=message.restart,
                stop_seconds=message.stop_seconds,
                later=message.later,
                kwargs=message.kwargs,
            )
            self._owners[path] = owner
        finally:
            if path not in self._owners:
                self._forget_path(path)
        return ref

    async def _suspend_placed_actor(self, owner: Ref[Any]) -> None:
        cell = self._find_placed_cell(owner)
        if cell is not None:
            await self._placed_manager.suspend_actor(cell)
        if self._jobs is not None:
            await self._jobs.wait_for_programs(f"{self.context.path}/{_name_placed_actor(owner)}")
        journal = self.context.system.journal
        if journal is not None:
            await journal.flush()  # The parent may close the connection, or start the next instance elsewhere.

    async def _remove_placed_actor(self, owner: Ref[Any]) -> None:
        ref = self._placed.pop(owner.address.decode(), None)
        if ref is not None:
            await self.context.stop_child(ref)
            self._forget_path(ref.path)

    def _forget_path(self, path: str) -> None:
        if (storage := self.context.system._storage) is not None:
            storage.state_keys.pop(path, None)
            storage.placed_keys.discard(path)
        self._owners.pop(path, None)
        if self._jobs is not None:
            self._jobs.pools.pop(path, None)


def _name_placed_actor(owner: Ref[Any]) -> str:
    return f"{owner.node}.{owner.path}".replace("/", ".")
