"""Ends a process together with the programs that it has started."""

from __future__ import annotations

import asyncio
import os
import signal
from collections import defaultdict
from collections.abc import Awaitable
from contextlib import suppress
from pathlib import Path
from typing import Any
from weakref import ref


class JobPrograms:
    """The programs that a job has started, as objects of ``Popen`` or of asyncio's ``Process``."""

    def __init__(self) -> None:
        self._running: list[Any] = []
        self._all: list[ref[Any]] = []  # A strong reference would keep the pipes of an ended program open.

    def add(self, program: Any) -> None:
        self._running[:] = [earlier for earlier in self._running if getattr(earlier, "returncode", 0) is None]
        self._running.append(program)
        self._all[:] = [earlier for earlier in self._all if earlier() is not None]
        self._all.append(ref(program))

    def clear(self) -> None:
        self._running.clear()
        self._all.clear()

    def kill(self) -> None:
        """Kill the programs and their descendants. An orphan is recognized by the pipe that it has inherited."""
        pipes = set()
        for reference in self._all:
            for stream in ("stdout", "stderr"):
                with suppress(AttributeError, OSError, ValueError):  # The stream is not an open pipe.
                    pipes.add(f"pipe:[{os.fstat(getattr(reference(), stream).fileno()).st_ino}]")
        for program in self._running:
            if getattr(program, "pid", None) is not None and program.returncode is None:
                kill_process_tree(program.pid)
        if pipes:
            _kill_writers(pipes)


async def shield_program_start(start: Awaitable[Any]) -> Any:
    """Await an event loop's start of a program. After a cancellation, kill the program with its descendants.

    The loop itself would kill only the program, after which the descendants could not be found.
    """
    task = asyncio.ensure_future(start)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        task.add_done_callback(_kill_started_program)
        raise


def _kill_started_program(start: asyncio.Future[Any]) -> None:
    if not start.cancelled() and start.exception() is None:
        transport, _ = start.result()
        if transport.get_returncode() is None:
            kill_process_tree(transport.get_pid())
        transport.close()


def kill_process_tree(root: int) -> None:
    """Kill ``root`` and the process group that it leads, and on Linux also its session and all its descendants."""
    dependents = _list_dependents()
    tree = [root]
    for process_id in tree:
        tree += dependents.pop(process_id, ())
    # Parents die first, so that no parent reacts to the end of its child. A caller within the tree dies last.
    for process_id in sorted(tree, key=lambda process_id: process_id == os.getpid()):
        for kill in (os.killpg, os.kill):
            with suppress(ProcessLookupError, PermissionError):
                kill(process_id, signal.SIGKILL)


def _kill_writers(pipes: set[str]) -> None:
    """On Linux, kill the processes whose standard output or standard error is one of ``pipes``."""
    for folder in Path("/proc").glob("[0-9]*"):
        for descriptor in ("1", "2"):
            with suppress(OSError):  # The process has ended, or belongs to another user.
                if os.readlink(folder / "fd" / descriptor) in pipes:
                    kill_process_tree(int(folder.name))
                    break


def _list_dependents() -> dict[int, set[int]]:
    """The children of each process, and the members of the session that it leads."""
    dependents: dict[int, set[int]] = defaultdict(set)
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, ValueError):  # The process has ended.
            _, parent, _, session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            dependents[int(parent)].add(int(folder.name))
            dependents[int(session)].add(int(folder.name))
    return dependents
