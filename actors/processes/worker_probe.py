"""Lets a parent find out whether a certain actor blocks the event loop of its worker process.

The parent sends the actor's path as a line of JSON on a socket of its own. A thread of the worker answers with one
byte, because the worker's event loop may be unable to.
"""

import asyncio
import json
import socket
import threading
from contextlib import suppress
from typing import Any

from actors._core import current
from actors._core.cell import Cell
from actors._core.runtime import Runtime

BLOCKED_SECONDS = 1.0
"""An event loop that runs no callback for this time counts as blocked."""
ANSWER_SECONDS = 4.0
"""A worker whose thread does not answer in this time is stopped, or runs compiled code that holds the GIL."""
BLOCKS, DOES_NOT_BLOCK = b"y", b"n"


class WorkerProbe:
    """The parent's side."""

    def __init__(self, parent_socket: socket.socket) -> None:
        self._socket = parent_socket
        self._socket.setblocking(False)
        self._lock = asyncio.Lock()
        self._unanswered = 0

    async def is_blocked_by(self, path: str) -> bool:
        """Whether the worker's loop is blocked, and the worker cannot name another actor than ``path`` as the cause."""
        loop = asyncio.get_running_loop()
        try:
            async with self._lock, asyncio.timeout(ANSWER_SECONDS):
                await loop.sock_sendall(self._socket, json.dumps(path).encode() + b"\n")
                self._unanswered += 1
                while self._unanswered:  # Late answers to earlier questions are skipped.
                    answer = await loop.sock_recv(self._socket, 1)
                    self._unanswered -= 1
                return answer == BLOCKS
        except TimeoutError:
            return True
        except OSError:  # The process has ended.
            return False

    def close(self) -> None:
        self._socket.close()


def answer_probes(descriptor: int, system: Runtime) -> None:
    """Start the worker's side."""
    worker_socket = socket.socket(fileno=descriptor)
    worker_socket.set_inheritable(False)

    def answer_each_line() -> None:
        with suppress(OSError, RuntimeError):  # The parent is gone, or the event loop is closed.
            for line in worker_socket.makefile("rb"):
                worker_socket.sendall(BLOCKS if _blocks_loop(system, json.loads(line)) else DOES_NOT_BLOCK)

    threading.Thread(target=answer_each_line, name="answer probes", daemon=True).start()


def _blocks_loop(system: Runtime, path: str) -> bool:
    has_run = threading.Event()
    system.loop.call_soon_threadsafe(has_run.set)
    task = None if has_run.wait(BLOCKED_SECONDS) else asyncio.current_task(system.loop)
    if task is None:
        return False
    owner = find_task_owner(system, task)
    return owner is None or f"{owner.path}/".startswith(f"{path}/")


def find_task_owner(system: Runtime, task: asyncio.Task[Any] | None) -> Cell | None:
    """The actor for which ``task`` works, if that is known. Any thread may call this function."""
    if task is None:
        return None
    owners = (cell for cell in list(system.cells.values()) if task is cell.worker or task in (cell.tasks or ()))
    if (owner := next(owners, None)) is not None:
        return owner
    creator = task.get_context().get(current.actor)  # as of a task of ``asyncio.gather``
    return creator and system.cells.get(creator.path)
