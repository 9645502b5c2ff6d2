"""Serves ``/logs/``, the logs of a node's machine. The node decides whether they may be read."""

from aiohttp import web

from actors import Actor, Ref
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import OpenSystemLog, SessionFinished

HEADERS = {"Cache-Control": "no-cache, private", "X-Content-Type-Options": "nosniff"}


async def serve_system_log(
    actor: Actor, request: web.BaseRequest, kubelet: Ref[NodeRequest], path: str
) -> web.StreamResponse:
    """Stream the file or directory at ``path``, or the result of the request's query. Raises ``StatusError``."""
    parameters = {name: request.query.getall(name) for name in request.query}
    async with KubeletSession(actor) as session:
        await session.open(kubelet, OpenSystemLog(path, session.sink, parameters))
        response = web.StreamResponse(headers=HEADERS)
        # Only a directory can have a trailing slash, so a browser never takes the text of a log for HTML.
        is_listing = (not path or path.endswith("/")) and "query" not in parameters
        response.content_type = "text/html" if is_listing else "text/plain"
        await response.prepare(request)
        if request.method == "HEAD":
            return response
        while not isinstance(frame := await session.next_frame(), SessionFinished):
            await response.write(frame.data)
        if frame.error and request.transport is not None:
            request.transport.close()  # The response has begun, so only this tells the client that it is incomplete.
        return response
