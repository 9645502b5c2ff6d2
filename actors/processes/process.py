"""A worker process as an actor: the actor starts the process and crashes when it ends."""

import asyncio
import contextlib
import math
import os
import secrets
import socket
import sys
from collections.abc import Callable, Coroutine, Iterator, Sequence
from typing import TYPE_CHECKING, Any

import msgspec

from actors._core.factories import import_name
from actors._core.lifecycle import wait_until_done
from actors.actor import Actor
from actors.encoding.custom_types import Exact
from actors.errors import ActorError
from actors.exit import Exit
from actors.processes.placement import SPAWNER, Ready, Remove
from actors.processes.timing import RECHECK_SECONDS, Admission
from actors.processes.worker_logs import LogReceiver
from actors.processes.worker_probe import BLOCKED_SECONDS, WorkerProbe
from actors.ref import Down, Ref
from actors.remote_errors import ConnectionViolation
from actors.remoting.limits import Limits, limits_silence_of_workers
from actors.remoting.peer import Peer
from actors.remoting.security import Secret

if TYPE_CHECKING:
    from actors.processes.ledger import ProcessLedger

START_SECONDS = 30.0
"""Deadline for the process to connect, and for its setup if its silence is limited. Imports can take long."""
STOP_SECONDS = 4.0
"""Time for the actors of the process to stop before it is killed."""
KILL_SECONDS = 1.0
LAST_RECORDS_SECONDS = 0.25
"""Time to read the log records of an ended process, if a process that it has forked keeps the socket open."""
STDERR_DESCRIPTOR = 2
"""File descriptor for the worker's standard output: the standard error of this process."""


BOOT = "; ".join(
    (
        "import sys",
        "sys.path[:] = sys.argv.pop().split(chr(10))",
        "from actors.worker_main import main",
        "sys.exit(main())",
    )
)
"""The worker's program, passed to ``python -c``. It can import the same modules as this process. On one line, so that
lists of processes stay readable."""


class WorkerSettings(msgspec.Struct, frozen=True):
    """Sent by the parent as JSON on the first line of standard input."""

    name: str
    parent: str
    secret: bytes
    descriptor: int
    """File descriptor of the socket to the parent."""
    loop: str
    setup: str | None
    args: bytes
    """Further arguments of ``setup``, as a MessagePack array."""
    limits: Limits
    store: str
    """The path of the actor through which the parent's store is reached; empty without one."""
    log_descriptor: int
    probe_descriptor: int
    """File descriptor of the socket of ``worker_probe``."""
    tolerates_silence: bool
    """Whether ``limits.silence_seconds`` does not apply to the parent."""
    job_descriptors: tuple[int, int]
    """File descriptors of the socket and the marker of ``channel``."""
    max_change_bytes: float | None
    """The largest change that the parent's store takes, if there is a limit."""


class NodeDied(ActorError):
    """A worker process ended unexpectedly or did not start."""

    explained = True

    def __init__(self, name: str, what: str) -> None:
        super().__init__(name, what)
        self.name = name
        self.what = what

    def __str__(self) -> str:
        return f"the worker process of node {self.name} {self.what}"


class NodeProcess(Actor):
    """Owns a Python process that runs the node ``name``. Created by ``System.spawn_node``.

    ``setup``, an importable coroutine function, is called there with the system and ``args`` before actors are placed;
    its result is passed to their factories. ``loop`` is "asyncio" or "uvloop", by default the same as in this process.
    The process inherits the file descriptors ``pass_fds``.
    """

    def __init__(
        self,
        name: str,
        *,
        setup: Any = None,
        args: Sequence[Any] = (),
        loop: str | None = None,
        pass_fds: Sequence[int] = (),
    ) -> None:
        self._pass_fds = pass_fds
        self._name = name
        self._setup = setup if setup is None or isinstance(setup, str) else import_name(setup)
        self._args = args
        self._loop = loop
        self._process: asyncio.subprocess.Process | None = None
        self._logs: LogReceiver | None = None
        self._probe: WorkerProbe | None = None
        self._jobs: ProcessLedger | None = None
        self._peer: Peer | None = None
        self._serve: Callable[[Any, Any], Coroutine[Any, Any, Any]] | None = None

    async def start(self) -> None:
        if self.context.system.journal is not None:
            from actors.processes.parent_store import serve_store_request  # needed only with a store

            self._serve = serve_store_request
        parent_socket, child_socket = socket.socketpair()
        secret = Secret(secrets.token_bytes(32))
        with (
            _close_on_error(parent_socket),
            child_socket,
            await self._open_log_socket() as log_socket,
            self._open_probe_socket() as probe_socket,
            self._open_job_channel() as job_descriptors,
        ):
            descriptors = (child_socket.fileno(), log_socket.fileno(), probe_socket.fileno(), *job_descriptors)
            self._process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-c", BOOT, "\n".join(str(path) or os.getcwd() for path in sys.path)),
                stdin=asyncio.subprocess.PIPE,
                stdout=STDERR_DESCRIPTOR,
                pass_fds=(*descriptors, *self._pass_fds),
                start_new_session=True,  # Ctrl-C in the terminal interrupts the parent only.
            )
            await self._write_settings(self._process, secret, descriptors)
        system = self.context.system
        try:
            async with asyncio.timeout(START_SECONDS if limits_silence_of_workers(system.remoting.limits) else None):
                self._peer = await system.remoting.adopt_socket(
                    parent_socket, secret, dialer=False, handshake_timeout=START_SECONDS, prepare=self._prepare_peer
                )
                if self._peer is not None:
                    self.context.task(self._disconnect_after_exit(self._process, self._peer), "wait for the process")
                    await system.ref(SPAWNER, self._name).ask(Ready(), timeout=None)
        except (TimeoutError, Down) as error:
            raise NodeDied(
                self._name, f"did not begin: {error}; {await self._describe_exit_status(self._process)}"
            ) from None
        if self._peer is None:
            raise NodeDied(self._name, f"did not connect; {await self._describe_exit_status(self._process)}")
        self.context.task(self._crash_when_disconnected(self._process, self._peer), "guard the process")
        self.context.task(self._replace_when_retired(self._process), "replace the process")

    async def _replace_when_retired(self, process: asyncio.subprocess.Process) -> None:
        """Replace the process within this instance, so that no supervisor counts a restart."""
        from actors.processes.tree import ProcessTree

        jobs = self._jobs
        assert jobs is not None, "the process has started"
        while jobs.admission is not Admission.RETIRING or jobs.stand_ins:
            await jobs.retiring.wait()
            await self.context.clock.sleep(RECHECK_SECONDS)
        self.context.log.info("a worker process is replaced", node=self._name)
        for task in set(self.context._cell.tasks or ()) - {asyncio.current_task()}:
            task.cancel()  # All other tasks guard or serve the old process.
        jobs.close()
        programs = ProcessTree(process.pid)
        try:
            try:
                await self._stop_process()
            finally:
                ProcessTree(process.pid, *programs.list_survivors()).kill()
            await self._close()
            self._peer = None
            await self.start()
        finally:
            jobs.admission = Admission.OPEN  # The pool starts its workers again.

    def _prepare_peer(self, peer: Peer) -> None:
        assert self._jobs is not None, "the process has started"
        peer.process, self._jobs.is_connected = self._jobs, lambda: peer.alive
        self._jobs.end_if_blocked = self.end_if_blocked
        if not limits_silence_of_workers(self.context.system.remoting.limits):
            peer.connection.session.silence_seconds = math.inf

    async def _disconnect_after_exit(self, process: asyncio.subprocess.Process, peer: Peer) -> None:
        """The socket normally closes with the process, but stays open in any process that the worker has forked."""
        await process.wait()
        self._kill_programs_of_jobs(process)
        if not await wait_until_done(self.context.clock, LAST_RECORDS_SECONDS, [peer.connection.ended]):
            peer.connection.abort(ConnectionViolation("lost", "the process has ended"))

    def end_if_blocked(self, stand_in: Ref[Any], actor: Ref[Any], deadline: float) -> asyncio.Task[None]:
        """Kill the process if ``actor``, whose ``stand_in`` has ended, blocks the process after ``deadline``."""
        removal = self.context.task(self._remove_actor(stand_in), "remove a pool's worker")
        return self.context.task(self._kill_if_blocked(actor, removal, deadline), "enforce job_seconds")

    async def _remove_actor(self, stand_in: Ref[Any]) -> None:
        with contextlib.suppress(ActorError):
            await self.context.system.ref(SPAWNER, self._name).ask(Remove(stand_in), timeout=None)

    async def _kill_if_blocked(self, actor: Ref[Any], removal: asyncio.Task[None], deadline: float) -> None:
        assert self._probe is not None, "the process has started"
        assert self._jobs is not None, "as above"
        clock, marker = self.context.clock, self._jobs.marker
        while not await wait_until_done(clock, max(BLOCKED_SECONDS, deadline - clock.monotonic()), [removal]):
            is_blocking = await self._probe.is_blocked_by(actor.path) and not marker.names_other_than(actor.path)
            if is_blocking and not removal.done() and self._peer is not None:
                text = (
                    f"a job of {actor.path} blocks the process for longer than PoolSize.job_seconds, or was cancelled"
                )
                self._jobs.killed_for = actor.path
                self._peer.connection.abort(ConnectionViolation("stopped", text))
                if self._process is not None and self._process.returncode is None:
                    self._kill_programs_of_jobs(self._process)

    def _kill_programs_of_jobs(self, process: asyncio.subprocess.Process) -> None:
        """If the process has run the workers of a pool, kill it and all programs that it has started."""
        if self._jobs is not None and self._jobs.has_workers:
            from actors.processes.tree import ProcessTree

            ProcessTree(process.pid).kill()

    async def receive(self, message: Any) -> Any:
        """Handles what the process wants of this system's store."""
        if self._serve is None:
            return await super().receive(message)
        return self.context.later(self._serve(self.context.system.journal, message), "store")

    async def stop(self, exit: Exit) -> None:
        if self._jobs is not None:
            self._jobs.read_reports()
            self._jobs.close()
            self._jobs.admission = Admission.OPEN  # The pool must not wait for a replacement.
        await self._close()

    async def _close(self) -> None:
        if self._probe is not None:
            self._probe.close()
        if self._logs is not None:
            with contextlib.closing(self._logs):
                try:
                    await self._stop_process()
                finally:
                    if self._peer is not None:  # A process that the worker has forked may keep the socket open.
                        self._peer.connection.abort(ConnectionViolation("stopped", "the process has ended"))
                await wait_until_done(self.context.clock, LAST_RECORDS_SECONDS, [self._logs.ended])

    async def _open_log_socket(self) -> socket.socket:
        """Start receiving log records. Returns the worker's end of the socket."""
        parent_socket, child_socket = socket.socketpair()
        with _close_on_error(child_socket):
            _, self._logs = await self.context.system.loop.connect_accepted_socket(LogReceiver, parent_socket)
            self.context.task(self._logs.send_levels_forever(self.context.clock), "log levels")
        return child_socket

    def _open_probe_socket(self) -> socket.socket:
        """Returns the worker's end of the socket."""
        parent_socket, child_socket = socket.socketpair()
        self._probe = WorkerProbe(parent_socket)
        return child_socket

    @contextlib.contextmanager
    def _open_job_channel(self) -> Iterator[tuple[int, int]]:
        """Yields the worker's descriptors."""
        from actors.processes.channel import StepMarker, create_marker_file  # Most programs have no processes.
        from actors.processes.ledger import ProcessLedger

        parent_socket, child_socket = socket.socketpair()
        with child_socket, open(create_marker_file(), "rb") as marker_file:
            self._jobs = ProcessLedger(self.context.system, parent_socket, StepMarker(marker_file.fileno()))
            yield child_socket.fileno(), marker_file.fileno()

    async def _stop_process(self) -> None:
        process = self._process
        if process is None or process.returncode is not None:
            return
        clock = self.context.clock
        alive = self._peer is not None and self._peer.alive
        if self._peer is not None:
            self._peer.connection.leave(f"{self._peer.node} is not needed any more", STOP_SECONDS)
        ended = asyncio.ensure_future(process.wait())
        if self._peer is None or not alive or not await wait_until_done(clock, STOP_SECONDS, [ended]):
            if alive:
                event = "a worker process did not stop in time and is killed, which cuts off its stop hooks"
                self.context.log.error(event, node=self._name, after_seconds=STOP_SECONDS)
            self._kill_programs_of_jobs(process)
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await wait_until_done(clock, KILL_SECONDS, [ended])
        if process.stdin is not None:
            process.stdin.close()

    async def _write_settings(
        self, process: asyncio.subprocess.Process, secret: Secret, descriptors: tuple[int, ...]
    ) -> None:
        descriptor, log_descriptor, probe_descriptor, job_descriptor, marker_descriptor = descriptors
        system = self.context.system
        loop = self._loop or ("uvloop" if type(system.loop).__module__.startswith("uvloop") else "asyncio")
        typed = system.codec.get_typed_codec(list[Exact], "the arguments of setup")
        args = typed.build_encoder(is_message=False)(list(self._args))
        store = "" if self._serve is None else self.context.path
        settings = WorkerSettings(
            self._name,
            system.name,
            secret.key,
            descriptor,
            loop,
            self._setup,
            args,
            system.remoting.limits,
            store,
            log_descriptor,
            probe_descriptor,
            not limits_silence_of_workers(system.remoting.limits),
            (job_descriptor, marker_descriptor),
            None if system.journal is None else system.journal.max_change_bytes,  # JSON has null for infinity.
        )
        assert process.stdin is not None, "the process was started with a pipe as stdin"
        process.stdin.write(msgspec.json.encode(settings) + b"\n")
        # The process has ended, which is detected below.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            await process.stdin.drain()

    async def _crash_when_disconnected(self, process: asyncio.subprocess.Process, peer: Peer) -> None:
        """Crash this actor when the connection ends, whether or not the process still runs."""
        await asyncio.shield(peer.connection.ended)
        raise NodeDied(
            self._name, f"is lost: {peer.connection.ended.result()}; {await self._describe_exit_status(process)}"
        )

    async def _describe_exit_status(self, process: asyncio.subprocess.Process) -> str:
        """Describe how the process ended, waiting briefly in case it is about to."""
        ending = asyncio.ensure_future(process.wait())
        try:
            if await wait_until_done(self.context.clock, KILL_SECONDS, [ending]):
                return f"its status is {ending.result()}"
            return "it is still running"
        finally:
            ending.cancel()


@contextlib.contextmanager
def _close_on_error(unowned_socket: socket.socket) -> Iterator[None]:
    try:
        yield
    except BaseException:
        unowned_socket.close()
        raise
