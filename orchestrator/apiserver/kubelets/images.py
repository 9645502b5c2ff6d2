"""Serves the images of a node, for ``podium image``. Not part of the Kubernetes kubelet's API."""

from __future__ import annotations

import asyncio

import msgspec
import orjson
from aiohttp import web

from actors import Actor, Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apiserver.streaming.sink import Session, refusal
from orchestrator.client.node import Finished
from orchestrator.client.node_images import Images, ListImages, LoadImages, RemoveImage
from orchestrator.client.node_requests import NodeRequest

PATH = "podium/v1/images"
REQUEST_SECONDS = 60.0


async def serve_images(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.Response:
    """GET lists the node's images, POST loads the archive in the body, DELETE removes the image given as ``name``."""
    try:
        return await _served(actor, request, kubelet)
    except Refused as refused:
        error = refusal(refused)
    except errors.StatusError as refused:
        error = refused
    return web.Response(status=error.code, body=orjson.dumps(error.status), content_type="application/json")


async def _served(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.Response:
    match request.method:
        case "GET":
            found: Images = await kubelet.ask(ListImages(), REQUEST_SECONDS)
            return _json(msgspec.json.encode(found))
        case "POST":
            return _json(await _load(actor, request, kubelet))
        case "DELETE":
            await kubelet.ask(RemoveImage(request.query.get("name", "")), REQUEST_SECONDS)
            return _json(b"{}")
    raise errors.status(405, "MethodNotAllowed", "Method Not Allowed")


def _json(body: bytes) -> web.Response:
    return web.Response(body=body, content_type="application/json")


async def _load(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> bytes:
    """The names of the loaded images, as JSON. Raises BadRequest if the runtime does not take the archive."""
    async with Session(actor) as session:
        await session.open(kubelet, LoadImages(session.sink))

        async def send() -> None:
            async for data in request.content.iter_any():
                await session.write(data)
            await session.end_input()

        sending, said = asyncio.create_task(send(), name="image archive"), b""
        try:
            while not isinstance(frame := await session.next(), Finished):
                said += frame.data
        finally:
            sending.cancel()
            await asyncio.gather(sending, return_exceptions=True)
        if frame.error:
            raise errors.bad_request(frame.error)
        return said
