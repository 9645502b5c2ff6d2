"""Serves the requests for the directories of local volumes, which the provisioner and a restore send to a node."""

import msgspec
from aiohttp import web

from actors import Ref
from orchestrator.client.nodes.volumes import HTTP_METHODS, ManageVolumeDirectory

REQUEST_SECONDS = 60.0
ACTIONS_BY_METHOD = {method: action for action, method in HTTP_METHODS.items()}


async def serve_volume_directory(request: web.BaseRequest, kubelet: Ref[ManageVolumeDirectory]) -> web.Response:
    """Pass the request to the kubelet. Raises ``ActorError``."""
    action = ACTIONS_BY_METHOD.get(request.method)
    if action is None:
        return web.Response(status=405, text="Method Not Allowed\n", headers={"Allow": ", ".join(ACTIONS_BY_METHOD)})
    legacy, with_siblings = (request.query.get(name) == "true" for name in ("legacy", "siblings"))
    path, claim = (request.query.get(name, "") for name in ("path", "claim"))
    message = ManageVolumeDirectory(action, path, legacy, with_siblings, claim)
    directory = await kubelet.ask(message, REQUEST_SECONDS)
    return web.Response(body=msgspec.json.encode(directory), content_type="application/json")
