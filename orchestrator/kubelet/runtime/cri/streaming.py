"""Exec, attach and port-forward by the streaming URLs of the runtime: SPDY/3.1 with one stream per channel."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

import orjson

from orchestrator.http.spdy import DataReceived, GoAwayReceived, PingReceived, SpdyConnection, SpdyError, StreamReset
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.pki.client_context import create_client_context

PROTOCOL = "v4.channel.k8s.io"
CONNECT_SECONDS = 10.0
READ_BYTES = 64 * 1024
CHANNELS = {"stdout": 1, "data": 1, "stderr": 2}
"""For each SPDY stream type, the channel number under which a session passes on its output."""
INPUT_STREAMS = ("stdin", "data")


class StreamedSession:
    """A session with a program, or with a port. ``open_session`` makes it.

    ``get_exit_code`` gives the exit status after the end if the runtime does not send it. ``on_abort`` is called when
    the session is closed before its end.
    """

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, streams: Sequence[Mapping[str, str]]
    ) -> None:
        self.get_exit_code: Callable[[], Awaitable[int]] | None = None
        self.on_abort: Callable[[], Awaitable[None]] | None = None
        self._reader = reader
        self._writer = writer
        self._spdy = SpdyConnection()
        self._names = {2 * number + 1: headers["streamtype"] for number, headers in enumerate(streams)}
        self._numbers = {name: number for number, name in self._names.items()}
        for number, headers in zip(self._names, streams, strict=True):
            writer.write(self._spdy.syn_stream_frame(number, headers))
        self._result = b""
        self._ended = False

    async def write(self, data: bytes) -> None:
        await self._send_data(next(name for name in INPUT_STREAMS if name in self._numbers), data)

    async def close_input(self) -> None:
        name = next((name for name in INPUT_STREAMS if name in self._numbers), "")
        if name:
            await self._send_data(name, b"", last=True)

    async def resize(self, columns: int, rows: int) -> None:
        if "resize" in self._numbers:
            await self._send_data("resize", orjson.dumps({"Width": columns, "Height": rows}))

    async def _send_data(self, name: str, data: bytes, *, last: bool = False) -> None:
        self._writer.write(self._spdy.data_frame(self._numbers[name], data, last=last))
        await self._writer.drain()

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        open_streams = set(self._names) - {self._numbers.get(name) for name in ("stdin", "resize")}
        while open_streams and not self._ended:
            received = await self._read_socket()
            if not received:
                break
            for event in self._spdy.receive(received):
                match event:
                    case DataReceived(stream=stream, data=data, ended=ended):
                        channel = CHANNELS.get(self._names.get(stream, ""))
                        if channel is None:
                            self._result += data
                        elif data:
                            yield channel, data
                        if ended:
                            open_streams.discard(stream)
                    case StreamReset(stream=stream):
                        open_streams.discard(stream)
                    case PingReceived(frame=frame):
                        self._writer.write(frame)
                    case GoAwayReceived():
                        self._ended = True
        self._ended = True

    async def _read_socket(self) -> bytes:
        try:
            return await self._reader.read(READ_BYTES)
        except ConnectionError:
            return b""

    async def wait(self) -> int:
        """The exit status. Output that nobody has read is lost."""
        if not self._ended:
            async for _ in self.output():
                pass
        return await self.get_exit_code() if self.get_exit_code is not None else parse_exit_status(self._result)

    async def close(self) -> None:
        if not self._ended and self.on_abort is not None:
            await self.on_abort()
        self._writer.close()


async def open_session(url: str, streams: Sequence[Mapping[str, str]], protocol: str = PROTOCOL) -> StreamedSession:
    """Connect to a streaming URL and open ``streams``, each given by its headers. Raises ``RuntimeFailure``."""
    parts = urlsplit(url)
    context = None
    if parts.scheme == "https":
        # The runtime signs its certificate itself, and the URL came from it over its socket.
        context = create_client_context(verify=False)
    try:
        async with asyncio.timeout(CONNECT_SECONDS):
            port = parts.port or (443 if context else 80)
            reader, writer = await asyncio.open_connection(parts.hostname, port, ssl=context)
            try:
                await _upgrade_to_spdy(reader, writer, parts, protocol)
            except BaseException:
                writer.close()
                raise
    except (OSError, asyncio.IncompleteReadError, SpdyError) as failure:
        raise RuntimeFailure("StreamFailed", f"cannot open a stream at {parts.netloc}: {failure}") from failure
    return StreamedSession(reader, writer, streams)


async def _upgrade_to_spdy(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, parts: Any, protocol: str
) -> None:
    path = parts.path + (f"?{parts.query}" if parts.query else "")
    head = f"POST {path} HTTP/1.1\r\nHost: {parts.netloc}\r\nContent-Length: 0\r\nConnection: Upgrade\r\n"
    writer.write(f"{head}Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: {protocol}\r\n\r\n".encode())
    response = await reader.readuntil(b"\r\n\r\n")
    status = response.split(b"\r\n", 1)[0].decode(errors="replace")
    if " 101 " not in status:
        raise ConnectionError(f"expected a change to SPDY, found {status!r}")


def parse_exit_status(result: bytes) -> int:
    """The exit status in the ``Status`` that ends a session. Raises ``RuntimeFailure`` if the program did not run."""
    try:
        status = orjson.loads(result)
    except ValueError as failure:
        raise RuntimeFailure("StreamFailed", "the runtime ended the session without a result") from failure
    if status.get("status") == "Success":
        return 0
    if status.get("reason") == "NonZeroExitCode":
        causes = (status.get("details") or {}).get("causes") or ()
        return next((int(cause["message"]) for cause in causes if cause.get("reason") == "ExitCode"), 1)
    raise RuntimeFailure("ExecFailed", str(status.get("message")))


def program_stream_headers(*, tty: bool, stdin: bool) -> list[dict[str, str]]:
    """The headers of the streams for a program. A terminal has no separate error output."""
    names = ["error", *(["stdin"] if stdin else []), "stdout", *(["resize"] if tty else ["stderr"])]
    return [{"streamtype": name} for name in names]
