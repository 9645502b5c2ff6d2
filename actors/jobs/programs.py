"""A program that a job has started."""

import asyncio
import os
import subprocess
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any
from weakref import ref

from actors.processes.tree import ProcessTree, find_writers, name_writing_end

HAS_WAITID = hasattr(os, "waitid")  # Windows lacks it.


class Program:
    """``handles`` are the objects through which the application uses the program. Any thread may call the methods."""

    def __init__(
        self, command: Any, pid: int, *, poll: Callable[[], int | None], handles: Iterable[Any], outputs: Iterable[Any]
    ) -> None:
        self.name = _name_command(command)
        self._pid = pid
        self._poll: Callable[[], int | None] | None = poll
        self._tree = ProcessTree()
        self._handles: list[ref[Any]] = []
        self._outputs: set[str] = set()
        for handle in handles:
            with suppress(TypeError):  # None, or an object without weak references
                self._handles.append(ref(handle))
        for output in outputs:
            with suppress(AttributeError, OSError, ValueError):  # The output is not an open pipe.
                self._outputs.add(name_writing_end(output.fileno()))

    @classmethod
    def from_popen(cls, popen: subprocess.Popen[Any]) -> Program:
        outputs = (popen.stdout, popen.stderr)
        poll = (lambda: popen.returncode) if HAS_WAITID else popen.poll
        return cls(popen.args, popen.pid, poll=poll, handles=(popen, popen.stdin, *outputs), outputs=outputs)

    @classmethod
    def from_transport(cls, command: Any, transport: asyncio.SubprocessTransport, protocol: object) -> Program:
        """asyncio's ``Process`` and its ``stdin`` refer to ``protocol``."""
        pipes = filter(None, map(transport.get_pipe_transport, (1, 2)))
        outputs = [
            pipe.get_extra_info("pipe") or pipe.get_extra_info("socket") for pipe in pipes if not pipe.is_closing()
        ]
        pid, poll = transport.get_pid(), transport.get_returncode
        return cls(command, pid, poll=poll, handles=(transport, protocol), outputs=outputs)

    def is_running(self) -> bool:
        if (poll := self._poll) is not None and (poll() is not None or _has_exited(self._pid)):
            self._poll = None  # The function keeps the handles alive.
        return self._poll is not None

    def has_handle(self) -> bool:
        return self.is_running() or any(handle() is not None for handle in self._handles)

    def record_descendants(self) -> None:
        """The descendants cannot be found once the job's own clean-up has ended the program."""
        if self.is_running():
            self._tree = ProcessTree(self._pid)

    def list_processes(self) -> list[int]:
        """The roots of what is left of the program. An orphan is recognized by the output that it has inherited."""
        root = [self._pid] if self.is_running() else []
        return [*root, *self._tree.list_survivors(), *find_writers(self._outputs)]


def _has_exited(pid: int) -> bool:
    """Leaves the exit status for the application to collect."""
    try:
        return HAS_WAITID and os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None
    except ChildProcessError:
        return True


def _name_command(command: Any) -> str:
    """The first word of a command. Arguments and the values of variables may be secret."""
    first = command[0] if command and isinstance(command, list | tuple) else command
    return str(first).strip().partition(" ")[0].partition("=")[0]
