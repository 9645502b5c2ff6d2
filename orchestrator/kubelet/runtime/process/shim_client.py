"""The daemon's connection to the shim of one pod, for calls and for reports of changed container states."""

import asyncio
import marshal
import os
import socket
import sys
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Any

from actors.patterns.tasks import BackgroundTasks
from orchestrator.kubelet.runtime.errors import RuntimeFailure

PACKAGE_ROOT = Path(__file__).parents[4]
MARSHAL_VERSION = 2
CALL_SECONDS = 10.0
MAX_CALLS = 64
"""The most calls to a shim that may wait for a reply at the same time."""

ShimContainerState = dict[str, Any]
"""A container's state from the shim: id, pid, ticks, started, finished (nanoseconds), code, signal, reason, message."""


def build_python_command(
    module: str, function: str, *arguments: str, package: str = __name__.rpartition(".")[0]
) -> list[str]:
    """The command that calls a function of ``package``, by default this one, in a bare interpreter.

    The module is imported and not run as a file, so that Python caches its bytecode.
    """
    program = (
        f"import sys; sys.path.insert(0, {str(PACKAGE_ROOT)!r}); "
        f"from {package}.{module} import {function}; {function}(*sys.argv[1:])"
    )
    return [sys.executable, "-I", "-S", "-c", program, *arguments]


async def connect_to_shim(folder: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to ``shim.sock`` in ``folder``, whose path may exceed the limit for sockets. Raises ``OSError``."""
    descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        return await asyncio.open_unix_connection(f"/proc/self/fd/{descriptor}/shim.sock")
    finally:
        os.close(descriptor)


def is_shim_listening(folder: Path) -> bool:
    """Whether a shim accepts connections in ``folder``. Blocking."""
    try:
        descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(f"/proc/self/fd/{descriptor}/shim.sock") == 0
    finally:
        os.close(descriptor)


def pack_frame(*frame: Any) -> bytes:
    data = marshal.dumps(frame, MARSHAL_VERSION)
    return len(data).to_bytes(4, "big") + data


async def read_frame(reader: asyncio.StreamReader) -> tuple[Any, ...]:
    """Read one frame. Raises ``asyncio.IncompleteReadError`` at the end of the stream."""
    size = int.from_bytes(await reader.readexactly(4), "big")
    frame: tuple[Any, ...] = marshal.loads(await reader.readexactly(size))
    return frame


class ShimClient:
    """The connection to a shim. It calls ``on_change`` with the states of all containers, and ``on_lost`` when the shim
    has died."""

    def __init__(
        self, folder: Path, on_change: Callable[[list[ShimContainerState]], None], on_lost: Callable[[], None]
    ) -> None:
        self._folder = folder
        self._on_change = on_change
        self._on_lost = on_lost
        self._pending_calls: deque[asyncio.Future[list[ShimContainerState]]] = deque()
        self._writer: asyncio.StreamWriter | None = None
        self._tasks = BackgroundTasks()
        self._is_closed = False
        self.has_answered = False
        """Whether the shim has sent anything on the current connection."""

    async def open(self) -> None:
        """Connect and subscribe to state changes. Raises ``OSError`` if no shim answers."""
        reader, self._writer = await connect_to_shim(self._folder)
        self._tasks.start(self._read_frames(reader), f"shim {self._folder.name}")
        await self.call("watch")

    async def reopen(self) -> None:
        """Replace the connection, and get the current states. Raises ``RuntimeFailure`` if the shim is silent."""
        try:
            reader, writer = await connect_to_shim(self._folder)
        except OSError as failure:
            raise RuntimeFailure("ShimGone", f"the shim of pod {self._folder.name} is gone: {failure}") from failure
        if self._is_closed or self._writer is None:
            writer.close()
            return
        self._tasks.cancel()
        self._close_and_fail_calls()
        self._writer, self.has_answered = writer, False
        self._tasks.start(self._read_frames(reader), f"shim {self._folder.name}")
        await self.call("watch")

    async def call(self, *frame: Any) -> list[ShimContainerState]:
        """Call the shim. Raises ``RuntimeFailure`` if it refuses or has died."""
        if self._writer is None or len(self._pending_calls) >= MAX_CALLS:
            raise RuntimeFailure("ShimGone", f"the shim of pod {self._folder.name} does not answer")
        future: asyncio.Future[list[ShimContainerState]] = asyncio.get_running_loop().create_future()
        self._pending_calls.append(future)
        self._writer.write(pack_frame(*frame))
        try:
            return await asyncio.wait_for(future, CALL_SECONDS)
        except TimeoutError:
            raise RuntimeFailure("ShimSilent", f"{frame[0]}: no response within {CALL_SECONDS:g} s") from None

    async def _read_frames(self, reader: asyncio.StreamReader) -> None:
        try:
            while True:
                self._handle_frame(await read_frame(reader))
        except OSError, asyncio.IncompleteReadError:
            self._close_and_fail_calls()
            self._on_lost()

    def _handle_frame(self, frame: tuple[Any, ...]) -> None:
        self.has_answered = True
        if frame[0] == "states":
            self._on_change(frame[1])
            return
        future = self._pending_calls.popleft()
        if frame[0] == "ok" and frame[1]:
            # Report the states now: the awaiting caller resumes only after later frames have been handled.
            self._on_change(frame[1])
        if future.done():
            return
        if frame[0] == "ok":
            future.set_result(frame[1])
        else:
            future.set_exception(RuntimeFailure(str(frame[1]), str(frame[2])))

    def _close_and_fail_calls(self) -> None:
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        for future in self._pending_calls:
            if not future.done():
                future.set_exception(RuntimeFailure("ShimGone", f"the shim of pod {self._folder.name} is gone"))
        self._pending_calls.clear()

    async def close(self) -> None:
        """Close the connection. The shim keeps running."""
        self._is_closed = True
        await self._tasks.close()
        self._close_and_fail_calls()
