"""The actor that represents the kubelet of a node on another machine."""

from typing import Any, assert_never

import msgspec

from actors import Actor, Exit, Refused, temporary
from orchestrator.client.nodes.configuration import CONFIGURATION_KEY, CONFIGURATION_PATH, ReadConfiguration
from orchestrator.client.nodes.frames import SESSION_PATH, USAGE_PATH, OpenSessionMessage
from orchestrator.client.nodes.images import ListImages, LoadImages, NodeImageList, RemoveImage
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog, OpenPort, OpenSystemLog, SessionOpened
from orchestrator.client.nodes.usage import NodeStats, NodeUsage, PodStats, PodUsage
from orchestrator.client.nodes.volumes import HTTP_METHODS, VOLUMES_PATH, ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.remote.client import KubeletClient
from orchestrator.kubelet.remote.stream import RemoteStream
from orchestrator.kubelet.streaming.sessions import MAX_SESSIONS, SessionActor

IMAGES_PATH = "podium/v1/images"


class RemoteKubelet(Actor):
    def __init__(self, client: KubeletClient) -> None:
        self._client = client

    async def receive(self, message: NodeRequest) -> Any:
        match message:
            case OpenLog() | OpenExec() | OpenAttach() | OpenPort() | OpenSystemLog() | LoadImages():
                return self.context.later(self._open_session(message), "open session")
            case NodeStats():
                return self.context.later(self._fetch_node_usage(message), "usage")
            case PodStats(uid=uid):
                return self.context.later(self._fetch_pod_usages(uid), "usage")
            case ListImages():
                return self.context.later(self._list_images(), "list images")
            case RemoveImage(name=name):
                return self.context.later(self._remove_image(name), "remove image")
            case ManageVolumeDirectory():
                return self.context.later(self._manage_volume_directory(message), "volume directory")
            case ReadConfiguration():
                return self.context.later(self._fetch_configuration(), "configuration")
            case _:
                assert_never(message)

    async def stop(self, exit: Exit) -> None:
        await self._client.close()

    async def _open_session(self, message: OpenSessionMessage) -> SessionOpened:
        if len(self.context.children) >= MAX_SESSIONS:
            raise Refused("failed", f"expected at most {MAX_SESSIONS} open sessions on this node, found as many")
        stream = RemoteStream(await self._client.open_websocket(SESSION_PATH))
        try:
            await stream.open_session(message)
        except BaseException:
            await stream.close()
            raise
        return SessionOpened(await self.context.spawn(SessionActor, stream, message.subscriber, restart=temporary))

    async def _fetch_node_usage(self, request: NodeStats) -> NodeUsage:
        query = {name: "true" for name in request.__struct_fields__ if getattr(request, name)}
        return msgspec.json.decode(await self._client.request("GET", USAGE_PATH, query), type=NodeUsage)

    async def _fetch_pod_usages(self, uid: str) -> list[PodUsage]:
        return [pod for pod in (await self._fetch_node_usage(NodeStats())).pods if uid in ("", pod.uid)]

    async def _fetch_configuration(self) -> dict[str, Any]:
        body = await self._client.request("GET", CONFIGURATION_PATH)
        return msgspec.json.decode(body, type=dict[str, dict[str, Any]])[CONFIGURATION_KEY]

    async def _list_images(self) -> NodeImageList:
        return msgspec.json.decode(await self._client.request("GET", IMAGES_PATH), type=NodeImageList)

    async def _remove_image(self, name: str) -> None:
        await self._client.request("DELETE", IMAGES_PATH, {"name": name})

    async def _manage_volume_directory(self, request: ManageVolumeDirectory) -> VolumeDirectory:
        query = {"path": request.path, "legacy": "true" if request.legacy else "false"}
        query |= {"siblings": "true"} if request.with_siblings else {}
        query |= {"claim": request.claim} if request.claim else {}
        body = await self._client.request(HTTP_METHODS[request.action], VOLUMES_PATH, query)
        return msgspec.json.decode(body, type=VolumeDirectory)
