"""exec and attach over SPDY, as older versions of kubectl and most programs in Go do it: one SPDY stream per channel.

From ``v4`` on, the result is a ``Status``; before, it is the text of a failure. ``v3`` adds the size of the terminal.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping

import orjson
from aiohttp import web

from actors import Actor
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.frontend_messages import PodLocation
from orchestrator.apiserver.streaming.exec_attach import NAMES, build_exit_status, build_open_message
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.apiserver.streaming.upgraded import UpgradedConnection, negotiate_protocol
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, SessionFinished
from orchestrator.http.spdy import (
    FRAME_OVERHEAD_BYTES,
    DataReceived,
    PingReceived,
    SpdyConnection,
    SpdyError,
    StreamOpened,
    StreamReset,
)

PROTOCOLS = ("v5.channel.k8s.io", "v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io")
SIZED = PROTOCOLS[:3]
"""The protocols with a stream for the size of the terminal."""
WITH_STATUS = PROTOCOLS[:2]
OPEN_SECONDS = 30.0
"""How long the client may take to open its streams."""
MAX_EARLY_BYTES = 4 * 1024 * 1024
"""The most input that is buffered until the client has opened its streams."""
MAX_STREAMS = 16
"""The most streams of one exec or attach. Clients open at most five."""
OUTPUTS = {1: "stdout", 2: "stderr"}
"""The name of the SPDY stream for each output channel of the kubelet."""


async def stream_command_over_spdy(
    actor: Actor, request: web.BaseRequest, located: PodLocation, kind: str, names: Mapping[str, str] = NAMES
) -> web.StreamResponse:
    """Forward input and output until the program ends or the client disconnects."""
    assert located.node is not None
    async with KubeletSession(actor) as session:
        message = build_open_message(request, located, session, kind, names)
        protocol = negotiate_protocol(request, PROTOCOLS)
        connection = await UpgradedConnection.accept(request, protocol)
        streams = SpdyStreams(connection, protocol)
        try:
            async with asyncio.timeout(OPEN_SECONDS):
                await streams.wait_until_opened(expected_streams(message, protocol))
            try:
                await session.open(located.node, message)
            except errors.StatusError as refused:
                await streams.finish(refused.status)
            else:
                await _relay_streams(streams, session)
        except (SpdyError, ValueError, ConnectionError, TimeoutError) as error:
            actor.context.log.info("a client left exec or attach", reason=str(error))
        finally:
            await connection.close()
        return connection.response


def expected_streams(message: OpenExec | OpenAttach, protocol: str) -> set[str]:
    """The streams that the client opens. A terminal has no separate error output."""
    requested = {"stdin": message.stdin, "stdout": message.stdout, "stderr": message.stderr and not message.tty}
    sized = message.tty and protocol in SIZED
    return {"error", *(name for name, used in requested.items() if used), *(["resize"] if sized else [])}


class SpdyStreams:
    """The streams of one client by name."""

    def __init__(self, connection: UpgradedConnection, protocol: str) -> None:
        self._connection = connection
        self._spdy = SpdyConnection()
        self._with_status = protocol in WITH_STATUS
        self._numbers: dict[str, int] = {}
        self._names: dict[int, str] = {}
        self._input = self._read_stream_events()
        self._early: list[tuple[str, bytes, bool]] = []

    async def wait_until_opened(self, wanted: set[str]) -> None:
        """Wait until the client has opened these streams. What it sends meanwhile is buffered."""
        early_bytes = 0
        async for event in self._input:
            if event[0]:
                self._early.append(event)
                early_bytes += len(event[1]) + FRAME_OVERHEAD_BYTES
                if early_bytes > MAX_EARLY_BYTES:
                    raise SpdyError(f"expected at most {MAX_EARLY_BYTES} bytes before all streams are open")
            if wanted <= self._numbers.keys():
                return
        raise ConnectionResetError("the client has closed the connection")

    async def iter_input(self) -> AsyncIterator[tuple[str, bytes, bool]]:
        """Yields the client's input: the name of the stream, the data, and whether the stream has ended."""
        for event in self._early:
            yield event
        async for event in self._input:
            if event[0]:
                yield event

    async def _read_stream_events(self) -> AsyncIterator[tuple[str, bytes, bool]]:
        """Yields stream name, data and end flag, like ``iter_input``. When a stream opens, it yields an empty name."""
        async for data in self._connection.iter_received():
            for event in self._spdy.receive(data):
                match event:
                    case StreamOpened() if event.stream in self._names or len(self._names) >= MAX_STREAMS:
                        raise SpdyError(f"expected at most {MAX_STREAMS} streams, each opened once")
                    case StreamOpened():
                        await self._connection.send_bytes(self._spdy.syn_reply_frame(event.stream))
                        name = event.headers.get("streamtype", "")
                        self._numbers[name], self._names[event.stream] = event.stream, name
                        yield "", b"", False
                    case DataReceived():
                        if event.data:
                            await self._connection.send_bytes(
                                self._spdy.window_update_frame(event.stream, len(event.data))
                            )
                        yield self._names.get(event.stream, ""), event.data, event.ended
                    case StreamReset():
                        yield self._names.get(event.stream, ""), b"", True
                    case PingReceived():
                        await self._connection.send_bytes(event.frame)

    async def send(self, name: str, data: bytes, *, last: bool = False) -> None:
        if name in self._numbers:
            await self._connection.send_bytes(self._spdy.data_frame(self._numbers[name], data, last=last))

    async def finish(self, status: Object) -> None:
        """End all output, then send the result."""
        for name in OUTPUTS.values():
            await self.send(name, b"", last=True)
        if self._with_status:
            await self.send("error", orjson.dumps(status), last=True)
        else:
            failed = status["status"] != "Success"
            await self.send("error", str(status["message"]).encode() if failed else b"", last=True)


async def _relay_streams(streams: SpdyStreams, session: KubeletSession) -> None:
    async with RequestTasks(Exception) as tasks:
        tasks.start(_forward_input(streams, session), "remote input")
        tasks.start(_forward_output(streams, session), "remote output")
        for ended in await tasks.wait_for_first():
            ended.result()


async def _forward_input(streams: SpdyStreams, session: KubeletSession) -> None:
    async for name, data, ended in streams.iter_input():
        if name == "stdin":
            if data:
                await session.write(data)
            if ended:
                await session.end_input()
        elif name == "resize" and data:
            size = orjson.loads(data.splitlines()[-1])
            await session.resize(int(size.get("Width", 0)), int(size.get("Height", 0)))


async def _forward_output(streams: SpdyStreams, session: KubeletSession) -> None:
    while not isinstance(frame := await session.next_frame(), SessionFinished):
        await streams.send(OUTPUTS[frame.channel], frame.data)
    await streams.finish(build_exit_status(frame))
