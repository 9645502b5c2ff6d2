"""The kubelet's side of logs, exec, attach and port-forward: one child actor per session."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import Any, Protocol, assert_never

from actors import Actor, Down, Ref
from orchestrator.client.nodes.sessions import (
    INPUT_CREDIT,
    MAX_FRAME_BYTES,
    OUTPUT_CREDIT,
    STDOUT,
    Credit,
    Hangup,
    Input,
    InputEnd,
    Output,
    Resize,
    SessionFinished,
    SessionInput,
    SessionOutput,
)
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Session

MAX_INPUT_FRAMES = INPUT_CREDIT * 2
"""The most input frames that are queued for the program. A sender with more has exceeded its credit, and the session
ends."""
MAX_SESSIONS = 256
"""The most sessions that may be open on one node."""
ABANDONED_SECONDS = 5
"""How long a runtime may leave a session open without output after the session's container has ended."""


class SessionStream(Protocol):
    """The source and sink of a session's data: a program, a log or a connection."""

    async def output(self) -> AsyncIterator[tuple[int, bytes]]: ...

    async def finish(self) -> int | None:
        """Called after the last output. Returns the exit code, None if there is none."""

    async def input(self, data: bytes) -> None: ...

    async def end_input(self) -> None: ...

    async def resize(self, columns: int, rows: int) -> None: ...

    async def close(self) -> None: ...


class LogStream:
    """The log of a container. Input is ignored."""

    def __init__(self, chunks: AsyncIterator[bytes]) -> None:
        self._chunks = chunks

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        async for chunk in self._chunks:
            yield STDOUT, chunk

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        return None

    async def end_input(self) -> None:
        return None

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        return None


class ProgramStream:
    """The streams of a program in a container."""

    def __init__(self, session: Session, *, stdout: bool, stderr: bool) -> None:
        self._session = session
        self._enabled_channels = (stdout, stderr)

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        async for channel, data in self._session.output():
            if self._enabled_channels[channel - 1]:
                yield channel, data

    async def finish(self) -> int | None:
        return await self._session.wait()

    async def input(self, data: bytes) -> None:
        await self._session.write(data)

    async def end_input(self) -> None:
        await self._session.close_input()

    async def resize(self, columns: int, rows: int) -> None:
        await self._session.resize(columns, rows)

    async def close(self) -> None:
        await self._session.close()


class AttachedStream(ProgramStream):
    """The streams of a container's main program.

    As in Kubernetes, the session does not report the exit code. Clients read it from the pod's status, and would take a
    non-zero code for a failure to attach.
    """

    async def finish(self) -> int | None:
        await super().finish()
        return None


class PortStream:
    """One TCP connection to the pod."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while data := await self._reader.read(MAX_FRAME_BYTES):
            yield STDOUT, data

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    async def end_input(self) -> None:
        if self._writer.can_write_eof():
            self._writer.write_eof()

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        self._writer.close()


class SessionActor(Actor):
    """Relays one session between ``stream``, which it owns, and its subscriber.

    It ends with the subscriber, with the program, or with the kubelet. If ``is_container_running`` is given, the
    session also ends when the runtime abandons it, as Docker does with an attach just after the container's end.
    """

    def __init__(
        self, stream: Any, subscriber: Ref[SessionOutput], is_container_running: Callable[[], bool] | None = None
    ) -> None:
        self._is_container_running = is_container_running
        self._silent_seconds: int | None = 0
        """The time without output since the container ended. None while the session does not wait for output."""
        self._stream = stream
        self._subscriber = subscriber
        self._credit = asyncio.Semaphore(OUTPUT_CREDIT)
        self._inputs: asyncio.Queue[Input | InputEnd] = asyncio.Queue(MAX_INPUT_FRAMES)

    async def start(self) -> None:
        self.context.watch(self._subscriber)
        self.context.task(self._pump_output(), "output")
        self.context.task(self._pump_input(), "input")
        if self._is_container_running is not None:
            self.context.task(self._end_if_abandoned(self._is_container_running), "container")

    async def receive(self, message: SessionInput | Down) -> None:
        match message:
            case Credit(frames=frames):
                for _ in range(frames):
                    self._credit.release()
            case Input() | InputEnd():
                if self._inputs.full():
                    self.context.stop()  # The sender exceeded its credit.
                else:
                    self._inputs.put_nowait(message)
            case Resize(columns=columns, rows=rows):
                with suppress(RuntimeFailure, OSError):  # The program may have ended already.
                    await self._stream.resize(columns, rows)
            case Hangup() | Down():
                self.context.stop()
            case _:
                assert_never(message)

    async def stop(self, exit: Any) -> None:
        await self._stream.close()

    async def _pump_output(self) -> None:
        finished = SessionFinished()
        try:
            async for channel, data in self._stream.output():
                self._silent_seconds = None
                for start in range(0, len(data), MAX_FRAME_BYTES):
                    await self._credit.acquire()
                    await self._subscriber.tell(Output(channel, data[start : start + MAX_FRAME_BYTES]))
                self._silent_seconds = 0
            self._silent_seconds = None
            finished = SessionFinished(await self._stream.finish())
        except (RuntimeFailure, OSError) as failure:
            finished = SessionFinished(error=str(failure))
        await self._finish(finished)

    async def _finish(self, finished: SessionFinished) -> None:
        """A subscriber in another process ends first, because a ``Down`` would overtake output that waits for room."""
        await self._subscriber.tell(finished)
        if self._subscriber.node == self.context.ref.node:
            self.context.stop()

    async def _end_if_abandoned(self, is_container_running: Callable[[], bool]) -> None:
        # Counting the checks, not the time, lets output that arrived while the event loop was blocked be read first.
        while self._silent_seconds != ABANDONED_SECONDS:
            await self.context.clock.sleep(1)
            if self._silent_seconds is not None and not is_container_running():
                self._silent_seconds += 1
        await self._finish(SessionFinished(error="the container is not running"))

    async def _pump_input(self) -> None:
        taken = 0
        while True:
            message = await self._inputs.get()
            try:
                if isinstance(message, InputEnd):
                    await self._stream.end_input()
                    continue
                await self._stream.input(message.data)
            except RuntimeFailure, OSError:
                continue  # The program no longer reads. Its exit will be reported by the output task.
            taken += 1
            if taken >= INPUT_CREDIT // 2:
                self._subscriber.tell_nowait(Credit(taken))
                taken = 0
