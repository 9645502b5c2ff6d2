"""Exec and attach sessions over a hijacked HTTP connection to the engine."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import TYPE_CHECKING, Any

from actors.log import Log
from orchestrator.kubelet.runtime.docker.engine import REQUEST_SECONDS, translate_engine_errors
from orchestrator.kubelet.runtime.docker.tool import kill_exec_process
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker

DETACH_KEYS = ",".join(["ctrl-^"] * 16)
"""The keys that end a session but not its program. The engine's default begins with Ctrl-P, which shells use, and an
empty sequence means the default; so this is one that nobody types."""
UNREAD_INPUT_ERROR = re.compile(
    rb"Error: (read|write) unixpacket \S+/attach: \1: (connection reset by peer|broken pipe)\n"
)
"""What Podman appends to the output of a program that ends before it has read all of its input."""
EXEC_START_ERROR = re.compile(rb"^OCI runtime exec failed|OCI runtime attempted to invoke a command that was not found")
"""Docker and Podman report a program that they cannot start as if it had written this text."""
EXIT_POLL_SECONDS = (0.0, 0.05, 0.2, 0.75, 2.0, 7.0)
"""The delays between requests for the exit status of a command whose output has ended."""

log = Log(name="orchestrator.kubelet")


class DockerSession:
    """A session with a program over the engine's connection.

    ``stream`` is that of aiodocker. ``get_exit_code`` gets the exit status from the engine after the end of the output.
    """

    def __init__(
        self,
        stream: Any,
        get_exit_code: Callable[[], Awaitable[int]],
        resize: Callable[[int, int], Awaitable[None]],
        on_abort: Callable[[], Awaitable[None]],
    ) -> None:
        self._stream = stream
        self._get_exit_code = get_exit_code
        self._resize = resize
        self._on_abort = on_abort
        self._ended = False

    async def write(self, data: bytes) -> None:
        """Write to the program's standard input. Raises ``BrokenPipeError`` when the program has ended."""
        import aiohttp

        if self._get_transport() is None:
            raise BrokenPipeError
        try:
            await self._stream.write_in(data)
        except aiohttp.ClientError as ended:
            raise BrokenPipeError from ended

    def _get_transport(self) -> Any:
        """The asyncio transport of the connection; None if the connection has ended."""
        connection = self._stream._resp.connection
        return None if connection is None else connection.transport

    async def close_input(self) -> None:
        transport = self._get_transport()
        if transport is not None and transport.can_write_eof():
            transport.write_eof()

    async def resize(self, columns: int, rows: int) -> None:
        await self._resize(columns, rows)

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while (message := await self._stream.read_out()) is not None:
            if not UNREAD_INPUT_ERROR.fullmatch(message.data):
                yield (2 if message.stream == 2 else 1), message.data
        self._ended = True

    async def wait(self) -> int:
        return await self._get_exit_code()

    async def close(self) -> None:
        if not self._ended:
            await self._on_abort()
        await self._stream.close()


async def _connect_stream(stream: Any) -> None:
    """Open the connection, and arrange that it closes as soon as the engine closes its side at the program's end.

    Otherwise the output would end only after all buffered input is sent, which never happens once the program has
    stopped reading.
    """
    async with asyncio.timeout(REQUEST_SECONDS):
        await stream._init()
    protocol = stream._resp.connection.protocol
    protocol.eof_received = protocol.transport.abort


async def open_exec(
    docker: aiodocker.Docker, container_id: str, command: list[str], *, tty: bool, stdin: bool, kill_on_close: bool
) -> DockerSession:
    """Start a program in a container. Raises ``RuntimeFailure``."""
    with translate_engine_errors("ExecFailed"):
        execution = await docker.containers.container(container_id).exec(
            command, stdin=stdin, tty=tty, environment=["TERM=xterm"] if tty else None, detach_keys=DETACH_KEYS
        )
        stream = execution.start(detach=False)
        await _connect_stream(stream)

    async def fetch_exit_code() -> int:
        for delay in EXIT_POLL_SECONDS:
            await asyncio.sleep(delay)
            with translate_engine_errors("ExecFailed"):
                inspected = await execution.inspect()
            if not inspected["Running"]:
                return int(inspected.get("ExitCode") or 0)
        raise RuntimeFailure("ExecFailed", "the connection to the engine ended while the command was still running")

    async def resize_terminal(columns: int, rows: int) -> None:
        with translate_engine_errors("ExecFailed"):
            await execution.resize(h=rows, w=columns)

    async def kill_if_running() -> None:
        try:
            with translate_engine_errors("ExecFailed"):
                inspected = await execution.inspect()
            if inspected["Running"] and inspected.get("Pid"):
                await kill_exec_process(docker, inspected["ContainerID"], int(inspected["Pid"]))
        except RuntimeFailure as failure:
            log.warning("a program could not be ended", container=container_id, reason=failure.message)

    return DockerSession(stream, fetch_exit_code, resize_terminal, kill_if_running if kill_on_close else _leave_running)


async def open_attach(
    docker: aiodocker.Docker, container_id: str, get_exit_code: Callable[[], Awaitable[int]], *, stdin: bool
) -> DockerSession:
    """Connect to the program of a container. ``get_exit_code`` gets its exit status. Raises ``RuntimeFailure``."""
    container = docker.containers.container(container_id)
    with translate_engine_errors("AttachFailed"):
        stream = container.attach(stdout=True, stderr=True, stdin=stdin, detach_keys=DETACH_KEYS)
        await _connect_stream(stream)

    async def resize_terminal(columns: int, rows: int) -> None:
        with translate_engine_errors("AttachFailed"):
            await container.resize(h=rows, w=columns)

    return DockerSession(stream, get_exit_code, resize_terminal, _leave_running)


async def _leave_running() -> None:
    return None
