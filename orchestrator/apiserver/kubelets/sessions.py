"""Serves logs, exec, attach, port-forward and image archives to an API server on another machine, over a WebSocket."""

from __future__ import annotations

import asyncio

import msgspec
from aiohttp import WSMsgType, web

from actors import Actor, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.streaming.sink import Session
from orchestrator.client.node import MAX_FRAME_BYTES, Finished
from orchestrator.client.node_frames import (
    Begin,
    Begun,
    Declined,
    NoMoreInput,
    Sized,
    ended,
    frame_of,
    opening,
    text_of,
)
from orchestrator.client.node_requests import NodeRequest

BEGIN_SECONDS = 10.0
"""How long the caller may take to send the first message, which describes the session."""
CODES = {404: "not-found", 400: "not-running"}
"""The kubelet's error code for each HTTP status of a refusal; ``failed`` for others."""
MAX_MESSAGE_BYTES = max(MAX_FRAME_BYTES, 1024 * 1024)
"""The size limit of a WebSocket message. It is large because the command of an exec may be long."""


async def serve_session(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.StreamResponse:
    """Forward the frames until the session ends or the caller leaves."""
    socket = web.WebSocketResponse(max_msg_size=MAX_MESSAGE_BYTES + 1, timeout=2.0, heartbeat=30.0)
    if not socket.can_prepare(request):
        raise errors.bad_request("expected a WebSocket")
    await socket.prepare(request)
    async with Session(actor) as session:
        try:
            begin = frame_of(await socket.receive_str(timeout=BEGIN_SECONDS))
            if not isinstance(begin, Begin):
                raise ValueError(f"expected Begin, found {type(begin).__name__}")
            await session.open(kubelet, opening(begin, session.sink))
        except errors.StatusError as refused:
            await socket.send_str(text_of(Declined(CODES.get(refused.code, "failed"), refused.message)))
        except (ValueError, TypeError, TimeoutError, msgspec.DecodeError) as wrong:
            await socket.send_str(text_of(Declined("invalid", str(wrong) or type(wrong).__name__)))
        else:
            await socket.send_str(text_of(Begun()))
            await _relay(socket, session)
        await socket.close()
    return socket


async def _relay(socket: web.WebSocketResponse, session: Session) -> None:
    reader = asyncio.create_task(_read(socket, session), name="session input")
    writer = asyncio.create_task(_write(socket, session), name="session output")
    try:
        await asyncio.wait((reader, writer), return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in (reader, writer):
            task.cancel()
        await asyncio.gather(reader, writer, return_exceptions=True)


async def _read(socket: web.WebSocketResponse, session: Session) -> None:
    async for message in socket:
        if message.type is WSMsgType.BINARY:
            await session.write(message.data[1:])
            continue
        match frame_of(message.data):
            case NoMoreInput():
                await session.end_input()
            case Sized(columns=columns, rows=rows):
                await session.resize(columns, rows)


async def _write(socket: web.WebSocketResponse, session: Session) -> None:
    while not isinstance(frame := await session.next(), Finished):
        await socket.send_bytes(bytes((frame.channel,)) + frame.data)
    await socket.send_str(text_of(ended(frame)))
