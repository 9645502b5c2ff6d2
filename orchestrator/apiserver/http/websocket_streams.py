"""Watches and logs over WebSocket. Browsers need it: they open only six HTTP connections to a server at a time."""

import base64
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import Any

from aiohttp import WSMsgType, web

from actors.patterns.tasks import RequestTasks
from orchestrator.apiserver.http.limits.slow_readers import Stream
from orchestrator.apiserver.streaming.headers import TOKEN_PROTOCOL

MAX_IGNORED_MESSAGE_BYTES = 64 * 1024
"""The size limit of a client's message on a watch or a log, where the server ignores all messages."""
BYTES, BASE64 = "binary.k8s.io", "base64.binary.k8s.io"
"""Subprotocols of logs. Without one, messages are binary."""


def is_websocket(headers: Mapping[str, str]) -> bool:
    return headers.get("Upgrade", "").lower() == "websocket"


def offered_subprotocols(headers: Mapping[str, str]) -> list[str]:
    """The subprotocols that the client offers, without the one that carries its token."""
    names = [name.strip() for name in headers.get("Sec-WebSocket-Protocol", "").split(",")]
    return [name for name in names if name and not name.startswith(TOKEN_PROTOCOL)]


class WebSocketLineWriter:
    """Sends each line of JSON as a text message."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket

    async def write(self, data: bytes, /) -> None:
        for line in data.splitlines():
            await self._socket.send_frame(line, WSMsgType.TEXT)


class WebSocketChunkWriter:
    """Sends each chunk of data as a message of its own."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket

    async def write(self, data: bytes, /) -> None:
        if self._socket.ws_protocol == BASE64:
            await self._socket.send_str(base64.b64encode(data).decode())
        else:
            await self._socket.send_bytes(data)


async def serve_websocket_watch(
    request: web.BaseRequest, run: Callable[[Stream], Coroutine[Any, Any, None]]
) -> web.WebSocketResponse:
    """Serve a watch. Like Kubernetes, accept any subprotocol that the client offers: browsers require a response."""
    return await _serve_websocket(
        request, offered_subprotocols(request.headers)[:1], lambda socket: run(WebSocketLineWriter(socket))
    )


async def serve_websocket_log(
    request: web.BaseRequest, run: Callable[[Stream], Coroutine[Any, Any, None]]
) -> web.WebSocketResponse:
    """Serve a log over a WebSocket."""
    return await _serve_websocket(request, (BYTES, BASE64), lambda socket: run(WebSocketChunkWriter(socket)))


async def _serve_websocket(
    request: web.BaseRequest,
    protocols: Sequence[str],
    run: Callable[[web.WebSocketResponse], Coroutine[Any, Any, None]],
) -> web.WebSocketResponse:
    """Accept the connection, and run until ``run`` ends or the client closes the socket."""
    socket = web.WebSocketResponse(protocols=protocols, max_msg_size=MAX_IGNORED_MESSAGE_BYTES, timeout=2.0)
    await socket.prepare(request)
    try:
        async with RequestTasks(Exception) as tasks:
            tasks.start(run(socket), "WebSocket stream")
            tasks.start(_wait_until_closed(socket), "WebSocket close")
            for ended in await tasks.wait_for_first():
                ended.result()
    except ConnectionError:
        pass  # the client left while a message was sent
    finally:
        await socket.close()
        if (error := socket.exception()) is not None:
            # These references form a cycle, which would keep the unsent data until the garbage collector's next pass.
            error.__traceback__ = error.__context__ = None
    return socket


async def _wait_until_closed(socket: web.WebSocketResponse) -> None:
    async for _ in socket:
        pass  # messages of the client are ignored
