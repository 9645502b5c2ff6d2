"""The main program of a worker process: a node that belongs to its parent process and ends with it.

The parent sends the settings on standard input and keeps it open. When it is closed, the parent is gone and the process
exits immediately, even if its event loop is blocked. A fork of the parent may keep the pipe open, so the worker also
watches the ID of its parent process. When the connection to the parent ends, the process stops its actors and exits.
"""

import asyncio
import logging
import math
import os
import select
import socket
import sys
import threading
from typing import Any

import msgspec

from actors._core.factories import find_factory
from actors.jobs.monitor import JobMonitor
from actors.processes.placement import SPAWNER, Spawner
from actors.processes.process import START_SECONDS, WorkerSettings
from actors.processes.tree import ProcessTree
from actors.processes.worker_logs import ParentHandler
from actors.processes.worker_probe import answer_probes
from actors.remoting.security import Secret
from actors.system import System

ORPHANED = 82
"""Exit status when the parent has died."""
NEVER_CONNECTED = 83
PARENT_POLL_SECONDS = 1.0


async def run_worker_node(settings: WorkerSettings, monitor: JobMonitor) -> int:
    async with System(settings.name, limits=settings.limits) as system:
        parent_socket = socket.socket(fileno=settings.descriptor)
        leading_args: asyncio.Future[tuple[Any, ...]] = system.loop.create_future()
        await system.spawn(Spawner, leading_args, monitor, name=SPAWNER)
        peer = await system.remoting.adopt_socket(
            parent_socket, Secret(settings.secret), dialer=True, handshake_timeout=START_SECONDS
        )
        if peer is None or peer.node != settings.parent:
            return NEVER_CONNECTED
        system.remoting.gateway = peer
        if settings.tolerates_silence:
            peer.connection.session.silence_seconds = math.inf
        answer_probes(settings.probe_descriptor, system)
        if settings.store:
            from actors.processes.parent_store import ParentStore  # needed only with a store

            system._attach_store(ParentStore(system.ref(settings.store, settings.parent)))
            assert system._storage is not None
            system._storage.home = settings.parent
            system._storage.journal.parent_change_bytes = settings.max_change_bytes or math.inf
        if settings.setup is None:
            leading_args.set_result(())
        else:
            args = system.codec.decode_value(settings.args)
            leading_args.set_result((await find_factory(settings.setup)(system, *args),))
        if isinstance(logging.lastResort, ParentHandler):
            logging.root.addHandler(logging.lastResort)
        await peer.connection.ended
    await monitor.wait_for_programs()
    return 0


def end_with_parent(monitor: JobMonitor) -> None:
    """Exit when the parent has ended, from a thread, since the event loop may be blocked."""
    parent_id = os.getppid()

    def exit_after_parent() -> None:
        while os.getppid() == parent_id:
            if select.select([0], [], [], PARENT_POLL_SECONDS)[0] and not os.read(0, 4096):
                break
        if monitor.jobs.running or monitor.jobs.cleanups:
            ProcessTree(os.getpid()).kill()
        os._exit(ORPHANED)

    threading.Thread(target=exit_after_parent, name="end with the parent", daemon=True).start()


def read_settings() -> WorkerSettings:
    """Read the only line that the parent writes to standard input."""
    line = sys.stdin.buffer.readline()
    if not line.endswith(b"\n"):
        sys.exit(ORPHANED)
    return msgspec.json.decode(line, type=WorkerSettings)


def main() -> int:
    settings = read_settings()
    monitor = JobMonitor(*settings.job_descriptors)
    end_with_parent(monitor)
    # The root logger gets the handler only after ``setup``, whose ``logging.basicConfig`` would else do nothing.
    logging.lastResort = handler = ParentHandler(settings.log_descriptor, settings.name)
    handler.follow_levels()
    factory = None
    if settings.loop == "uvloop":
        import uvloop

        factory = uvloop.new_event_loop
    with asyncio.Runner(loop_factory=factory) as runner:
        return runner.run(run_worker_node(settings, monitor))
