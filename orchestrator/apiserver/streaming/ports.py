"""port-forward over SPDY or WebSocket. kubectl tunnels SPDY through a WebSocket; others use two channels per port."""

import asyncio
from collections.abc import Coroutine
from typing import Any, Protocol

from aiohttp import WSMsgType, web

from actors import Actor
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apiserver.frontend_messages import PodLocation
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.apiserver.streaming.upgraded import UPGRADE_REQUIRED, UpgradedConnection, is_spdy, negotiate_protocol
from orchestrator.client.nodes.sessions import OpenPort, SessionFinished
from orchestrator.http.spdy import (
    FRAME_OVERHEAD_BYTES,
    PORT_FORWARD,
    PORT_FORWARD_TUNNEL,
    DataReceived,
    GoAwayReceived,
    PingReceived,
    SpdyConnection,
    SpdyError,
    StreamOpened,
    StreamReset,
)

PROTOCOLS = (PORT_FORWARD_TUNNEL, "v4.channel.k8s.io")
MAX_MESSAGE_BYTES = 4 * 1024 * 1024
MAX_CONNECTIONS = 1000
"""Maximum number of concurrent connections in one port-forward."""
MAX_PENDING_BYTES = 4 * 1024 * 1024
"""The input that all connections of one port-forward may have queued for the pod. Then the client has to wait."""


class Socket(Protocol):
    """The connection on which frames are sent to the client."""

    @property
    def closed(self) -> bool: ...

    async def send_bytes(self, data: bytes, /) -> None: ...

    async def close(self) -> Any: ...


async def stream_port_forward(
    actor: Actor, request: web.BaseRequest, located: PodLocation, name: str = "ports"
) -> web.StreamResponse:
    """Serve a port-forward. ``name`` is the query parameter that lists the ports; SPDY clients do not need it."""
    if is_spdy(request):
        return await _forward_over_spdy(actor, request, located)
    if request.headers.get("Upgrade", "").lower() != "websocket":
        raise errors.bad_request(UPGRADE_REQUIRED)
    socket = web.WebSocketResponse(protocols=PROTOCOLS, max_msg_size=MAX_MESSAGE_BYTES, timeout=2.0)
    await socket.prepare(request)
    forwarder = (
        SpdyPortForwarder(actor, located, socket)
        if socket.ws_protocol == PORT_FORWARD_TUNNEL
        else ChannelPortForwarder(actor, located, socket)
    )
    try:
        if isinstance(forwarder, ChannelPortForwarder):
            await forwarder.open_ports(
                [int(port) for text in request.query.getall(name, []) for port in text.split(",")]
            )
        async for message in socket:
            if message.type is WSMsgType.BINARY and not await forwarder.handle_client_message(message.data):
                break
    except (SpdyError, ValueError) as error:
        actor.context.log.info("a port-forward ended", reason=str(error))
    finally:
        await forwarder.close()
        await socket.close()
    return socket


async def _forward_over_spdy(actor: Actor, request: web.BaseRequest, located: PodLocation) -> web.StreamResponse:
    connection = await UpgradedConnection.accept(request, negotiate_protocol(request, (PORT_FORWARD,)))
    tunnel = SpdyPortForwarder(actor, located, connection)
    try:
        async for data in connection.iter_received():
            if not await tunnel.handle_client_message(data):
                break
    except (SpdyError, ValueError, ConnectionError) as error:
        actor.context.log.info("a port-forward ended", reason=str(error))
    finally:
        await tunnel.close()
        await connection.close()
    return connection.response


class PortForwarder:
    """The base of both protocols: one task and one input queue per connection to the pod."""

    def __init__(self, actor: Actor, located: PodLocation, socket: Socket) -> None:
        self._actor = actor
        self._located = located
        self._socket = socket
        self._tasks = RequestTasks(OSError)
        self._inputs: dict[int, asyncio.Queue[bytes | None]] = {}
        self._pending_bytes = 0
        self._input_consumed = asyncio.Event()

    async def close(self) -> None:
        await self._tasks.close()

    def open_connection(self, channel: int, port: int) -> None:
        """Connect ``channel`` to ``port`` of the pod."""
        if len(self._inputs) >= MAX_CONNECTIONS:
            raise ValueError(f"more than {MAX_CONNECTIONS} connections")
        if channel in self._inputs:
            raise ValueError(f"stream {channel} is already open")
        self._inputs[channel] = asyncio.Queue()
        self.track_task(self._run_connection(channel, port))

    def track_task(self, coroutine: Coroutine[Any, Any, None]) -> None:
        self._tasks.start(coroutine, "port forward")

    async def queue_input(self, channel: int, data: bytes | None) -> None:
        """Queue data for a connection; None marks the end of the client's data."""
        while self._pending_bytes >= MAX_PENDING_BYTES:
            self._input_consumed.clear()
            await self._input_consumed.wait()
        queue = self._inputs.get(channel)
        if queue is not None:
            self._pending_bytes += len(data or b"") + FRAME_OVERHEAD_BYTES
            queue.put_nowait(data)

    def _release_input(self, data: bytes | None) -> bytes | None:
        """Record that ``data`` has left its queue, and return it."""
        self._pending_bytes -= len(data or b"") + FRAME_OVERHEAD_BYTES
        self._input_consumed.set()
        return data

    async def _run_connection(self, channel: int, port: int) -> None:
        node = self._located.node
        assert node is not None
        try:
            async with KubeletSession(self._actor) as session:
                await session.open(node, OpenPort(self._located.pod_uid, port, session.sink))
                async with RequestTasks(errors.StatusError) as tasks:
                    tasks.start(self._feed_input(session, self._inputs[channel]), "port input")
                    while not isinstance(frame := await session.next_frame(), SessionFinished):
                        await self.send_output(channel, frame.data)
            await self.finish_connection(channel, frame.error)
        except errors.StatusError as refused:
            uid = self._located.pod_uid
            await self.finish_connection(channel, f"error forwarding port {port} to pod {uid}, uid : {refused.message}")
        finally:
            queue = self._inputs.pop(channel)
            while not queue.empty():
                self._release_input(queue.get_nowait())

    async def _feed_input(self, session: KubeletSession, queue: asyncio.Queue[bytes | None]) -> None:
        while (data := self._release_input(await queue.get())) is not None:
            await session.write(data)
        await session.end_input()

    async def handle_client_message(self, message: bytes) -> bool:
        """Process a message from the client; False ends the port-forward."""
        raise NotImplementedError

    async def send_output(self, channel: int, data: bytes) -> None:
        raise NotImplementedError

    async def finish_connection(self, channel: int, error: str) -> None:
        raise NotImplementedError


class SpdyPortForwarder(PortForwarder):
    """Port-forward over SPDY. Each connection has an error and a data stream with the same ``requestID``."""

    def __init__(self, actor: Actor, located: PodLocation, socket: Socket) -> None:
        super().__init__(actor, located, socket)
        self._spdy = SpdyConnection()
        self._errors: dict[str, int] = {}
        self._error_of: dict[int, int] = {}

    async def handle_client_message(self, message: bytes) -> bool:
        for event in self._spdy.receive(message):
            match event:
                case StreamOpened():
                    await self._on_stream_opened(event)
                case DataReceived():
                    if event.data:
                        await self._send_frame(self._spdy.window_update_frame(event.stream, len(event.data)))
                        await self.queue_input(event.stream, event.data)
                    if event.ended:
                        await self.queue_input(event.stream, None)
                case StreamReset():
                    await self.queue_input(event.stream, None)
                case PingReceived():
                    await self._send_frame(event.frame)
                case GoAwayReceived():
                    return bool(self._inputs)
        return True

    async def _on_stream_opened(self, event: StreamOpened) -> None:
        headers = event.headers
        request = headers.get("requestid", "")
        await self._send_frame(self._spdy.syn_reply_frame(event.stream))
        if headers.get("streamtype") == "error":
            if len(self._errors) >= MAX_CONNECTIONS:
                raise ValueError(f"more than {MAX_CONNECTIONS} connections")
            self._errors[request] = event.stream
            return
        self._error_of[event.stream] = self._errors.pop(request, 0)
        self.open_connection(event.stream, int(headers.get("port", "0")))

    async def send_output(self, channel: int, data: bytes) -> None:
        await self._send_frame(self._spdy.data_frame(channel, data))

    async def finish_connection(self, channel: int, error: str) -> None:
        stream = self._error_of.pop(channel, 0)
        if stream:
            await self._send_frame(self._spdy.data_frame(stream, error.encode(), last=True))
        await self._send_frame(self._spdy.data_frame(channel, b"", last=True))

    async def _send_frame(self, frame: bytes) -> None:
        if not self._socket.closed:
            await self._socket.send_bytes(frame)


class ChannelPortForwarder(PortForwarder):
    """Two channels for the i-th port: 2i for data, 2i+1 for errors. Each starts with the port number, little-endian."""

    async def open_ports(self, ports: list[int]) -> None:
        if not ports:
            raise ValueError("a port-forward without ports")
        for position, port in enumerate(ports):
            number = port.to_bytes(2, "little")
            for channel in (2 * position, 2 * position + 1):
                await self._socket.send_bytes(bytes((channel,)) + number)
            self.open_connection(2 * position, port)

    async def handle_client_message(self, message: bytes) -> bool:
        if message and message[0] % 2 == 0 and len(message) > 1:
            await self.queue_input(message[0], message[1:])
        return True

    async def send_output(self, channel: int, data: bytes) -> None:
        await self._socket.send_bytes(bytes((channel,)) + data)

    async def finish_connection(self, channel: int, error: str) -> None:
        if error and not self._socket.closed:
            await self._socket.send_bytes(bytes((channel + 1,)) + error.encode())
        if not self._inputs.keys() - {channel}:
            await self._socket.close()
