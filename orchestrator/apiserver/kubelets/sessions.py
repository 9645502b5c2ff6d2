"""Serves logs, exec, attach, port-forward and image archives to an API server on another machine, over a WebSocket."""

import msgspec
from aiohttp import WSMsgType, web

from actors import Actor, Ref
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.frames import (
    Begin,
    Begun,
    Declined,
    NoMoreInput,
    Sized,
    build_ended_frame,
    build_open_message,
    decode_frame,
    encode_frame,
)
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import MAX_FRAME_BYTES, SessionFinished

BEGIN_SECONDS = 10.0
"""How long the caller may take to send the first message, which describes the session."""
CODES = {404: "not-found", 400: "not-running", 405: "disabled"}
"""The kubelet's error code for each HTTP error status; ``failed`` for others."""
MAX_MESSAGE_BYTES = max(MAX_FRAME_BYTES, 1024 * 1024)
"""The size limit of a WebSocket message. It is large because the command of an exec may be long."""


async def serve_session(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.StreamResponse:
    """Forward the frames until the session ends or the caller leaves."""
    socket = web.WebSocketResponse(max_msg_size=MAX_MESSAGE_BYTES + 1, timeout=2.0, heartbeat=30.0)
    if not socket.can_prepare(request):
        raise errors.bad_request("expected a WebSocket")
    await socket.prepare(request)
    async with KubeletSession(actor) as session:
        try:
            begin = decode_frame(await socket.receive_str(timeout=BEGIN_SECONDS))
            if not isinstance(begin, Begin):
                raise ValueError(f"expected Begin, found {type(begin).__name__}")
            await session.open(kubelet, build_open_message(begin, session.sink))
        except errors.StatusError as refused:
            await socket.send_str(encode_frame(Declined(CODES.get(refused.code, "failed"), refused.message)))
        except (ValueError, TypeError, TimeoutError, msgspec.DecodeError) as error:
            await socket.send_str(encode_frame(Declined("invalid", str(error) or type(error).__name__)))
        else:
            await socket.send_str(encode_frame(Begun()))
            await _relay_session(socket, session)
        await socket.close()
    return socket


async def _relay_session(socket: web.WebSocketResponse, session: KubeletSession) -> None:
    async with RequestTasks(OSError, ValueError, errors.StatusError) as tasks:
        tasks.start(_forward_input(socket, session), "session input")
        tasks.start(_forward_output(socket, session), "session output")
        await tasks.wait_for_first()


async def _forward_input(socket: web.WebSocketResponse, session: KubeletSession) -> None:
    async for message in socket:
        if message.type is WSMsgType.BINARY:
            await session.write(message.data[1:])
            continue
        match decode_frame(message.data):
            case NoMoreInput():
                await session.end_input()
            case Sized(columns=columns, rows=rows):
                await session.resize(columns, rows)


async def _forward_output(socket: web.WebSocketResponse, session: KubeletSession) -> None:
    while not isinstance(frame := await session.next_frame(), SessionFinished):
        await socket.send_bytes(bytes((frame.channel,)) + frame.data)
    await socket.send_str(encode_frame(build_ended_frame(frame)))
