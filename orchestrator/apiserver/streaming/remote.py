"""exec and attach over WebSocket. The first byte of a message is its channel.

``v5.channel.k8s.io`` adds to ``v4`` the message ``[255, channel]``, by which the client closes a channel, in practice
stdin. The oldest protocols, ``channel.k8s.io`` and its base64 variant, send errors on channel 3 as plain text.
"""

import base64
from collections.abc import Mapping
from typing import Any

import orjson
from aiohttp import WSMsgType, web

from actors import Actor
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.frontend_messages import PodLocation
from orchestrator.apiserver.streaming.exec_attach import NAMES, build_exit_status, build_open_message
from orchestrator.apiserver.streaming.remote_spdy import stream_command_over_spdy
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.apiserver.streaming.upgraded import UPGRADE_REQUIRED, is_spdy
from orchestrator.client.nodes.sessions import SessionFinished

STDIN, STDOUT, STDERR, ERROR, RESIZE, CLOSE = 0, 1, 2, 3, 4, 255
PROTOCOLS = ("v5.channel.k8s.io", "v4.channel.k8s.io", "channel.k8s.io", "base64.channel.k8s.io")
MAX_MESSAGE_BYTES = 1024 * 1024


async def stream_remote_command(
    actor: Actor, request: web.BaseRequest, located: PodLocation, kind: str, names: Mapping[str, str] = NAMES
) -> web.StreamResponse:
    """Forward input and output until the program ends or the client disconnects."""
    if is_spdy(request):
        return await stream_command_over_spdy(actor, request, located, kind, names)
    if request.headers.get("Upgrade", "").lower() != "websocket":
        raise errors.bad_request(UPGRADE_REQUIRED)
    assert located.node is not None
    async with KubeletSession(actor) as session:
        message = build_open_message(request, located, session, kind, names)
        socket = web.WebSocketResponse(protocols=PROTOCOLS, max_msg_size=MAX_MESSAGE_BYTES, timeout=2.0)
        await socket.prepare(request)
        channels = WebSocketChannels(socket)
        try:
            await session.open(located.node, message)
        except errors.StatusError as refused:
            # Clients take a refused upgrade for a server without WebSocket support, so accept it and report the error.
            await channels.send_status(refused.status)
            await socket.close()
            return socket
        try:
            async with RequestTasks(OSError, ValueError, errors.StatusError) as tasks:
                tasks.start(_forward_input(socket, channels, session), "remote input")
                tasks.start(_forward_output(channels, session), "remote output")
                await tasks.wait_for_first()
        finally:
            await socket.close()
        return socket


class WebSocketChannels:
    """Encodes and decodes messages in the negotiated protocol."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket
        self.protocol = socket.ws_protocol or "v4.channel.k8s.io"
        self._base64 = self.protocol.startswith("base64")

    async def send(self, channel: int, data: bytes) -> None:
        if self._base64:
            await self._socket.send_str(str(channel) + base64.b64encode(data).decode())
        else:
            await self._socket.send_bytes(bytes((channel,)) + data)

    def decode_message(self, message: Any) -> tuple[int, bytes] | None:
        """The channel and data of a message; None if it is empty."""
        if message.type is WSMsgType.TEXT:
            text: str = message.data
            if not text:
                return None
            data = base64.b64decode(text[1:]) if self._base64 else text[1:].encode()
            return (int(text[0]) if text[0].isdigit() else ord(text[0])), data
        return (message.data[0], message.data[1:]) if message.data else None

    async def send_exit_status(self, frame: SessionFinished) -> None:
        await self.send_status(build_exit_status(frame))

    async def send_status(self, status: Object) -> None:
        """Send the result on the error channel: a ``Status`` from v4 on, before that only the text of a failure."""
        if self.protocol.startswith("v"):
            await self.send(ERROR, orjson.dumps(status))
        elif status["status"] != "Success":
            await self.send(ERROR, str(status["message"]).encode())


async def _forward_input(socket: web.WebSocketResponse, channels: WebSocketChannels, session: KubeletSession) -> None:
    async for message in socket:
        if message.type not in (WSMsgType.BINARY, WSMsgType.TEXT):
            continue
        received = channels.decode_message(message)
        if received is None:
            continue
        channel, data = received
        if channel == STDIN and data:
            await session.write(data)
        elif channel == RESIZE:
            size = orjson.loads(data)
            await session.resize(int(size.get("Width", 0)), int(size.get("Height", 0)))
        elif channel == CLOSE and data[:1] == bytes((STDIN,)):
            await session.end_input()


async def _forward_output(channels: WebSocketChannels, session: KubeletSession) -> None:
    while not isinstance(frame := await session.next_frame(), SessionFinished):
        await channels.send(frame.channel, frame.data)
    await channels.send_exit_status(frame)
