"""Serves the images of a node, for ``podium image``. Not part of the Kubernetes kubelet's API."""

import msgspec
import orjson
from aiohttp import web

from actors import Actor, Ref, Refused
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apiserver.streaming.sink import KubeletSession, translate_kubelet_error
from orchestrator.client.nodes.images import ListImages, LoadImages, NodeImageList, RemoveImage
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import SessionFinished

PATH = "podium/v1/images"
REQUEST_SECONDS = 60.0


async def serve_images(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.Response:
    """GET lists the node's images, POST loads the archive in the body, DELETE removes the image given as ``name``."""
    try:
        return await _dispatch_image_request(actor, request, kubelet)
    except Refused as refused:
        error = translate_kubelet_error(refused)
    except errors.StatusError as refused:
        error = refused
    return web.Response(status=error.code, body=orjson.dumps(error.status), content_type="application/json")


async def _dispatch_image_request(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> web.Response:
    match request.method:
        case "GET":
            images: NodeImageList = await kubelet.ask(ListImages(), REQUEST_SECONDS)
            return _build_json_response(msgspec.json.encode(images))
        case "POST":
            return _build_json_response(await _load_image_archive(actor, request, kubelet))
        case "DELETE":
            await kubelet.ask(RemoveImage(request.query.get("name", "")), REQUEST_SECONDS)
            return _build_json_response(b"{}")
    raise errors.status(405, "MethodNotAllowed", "Method Not Allowed")


def _build_json_response(body: bytes) -> web.Response:
    return web.Response(body=body, content_type="application/json")


async def _load_image_archive(actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest]) -> bytes:
    """The names of the loaded images, as JSON. Raises BadRequest if the runtime does not take the archive."""
    async with KubeletSession(actor) as session:
        await session.open(kubelet, LoadImages(session.sink))

        async def send_archive() -> None:
            async for data in request.content.iter_any():
                await session.write(data)
            await session.end_input()

        output = b""
        async with RequestTasks(OSError, errors.StatusError) as tasks:
            tasks.start(send_archive(), "image archive")
            while not isinstance(frame := await session.next_frame(), SessionFinished):
                output += frame.data
        if frame.error:
            raise errors.bad_request(frame.error)
        return output
