"""The actor that answers for the kubelet of a node on another machine."""

from __future__ import annotations

from typing import Any, assert_never

import msgspec

from actors import Actor, Exit, Refused, temporary
from orchestrator.client.node import OpenAttach, Opened, OpenExec, OpenLog, OpenPort
from orchestrator.client.node_frames import SESSION, USAGE, Open
from orchestrator.client.node_images import Images, ListImages, LoadImages, RemoveImage
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.node_usage import NodeStats, NodeUsage, PodStats, PodUsage
from orchestrator.kubelet.remote.door import KubeletDoor
from orchestrator.kubelet.remote.stream import RemoteStream
from orchestrator.kubelet.sessions import MAX_SESSIONS, SessionActor

IMAGES = "podium/v1/images"


class RemoteKubelet(Actor):
    def __init__(self, door: KubeletDoor) -> None:
        self._door = door

    async def receive(self, message: NodeRequest) -> Any:
        match message:
            case OpenLog() | OpenExec() | OpenAttach() | OpenPort() | LoadImages():
                return self.context.later(self._session(message), "open session")
            case NodeStats():
                return self.context.later(self._usage(message), "usage")
            case PodStats(uid=uid):
                return self.context.later(self._pods(uid), "usage")
            case ListImages():
                return self.context.later(self._images(), "list images")
            case RemoveImage(name=name):
                return self.context.later(self._remove(name), "remove image")
            case _:
                assert_never(message)

    async def stop(self, exit: Exit) -> None:
        await self._door.close()

    async def _session(self, message: Open) -> Opened:
        if len(self.context.children) >= MAX_SESSIONS:
            raise Refused("failed", f"expected at most {MAX_SESSIONS} open sessions on this node, found as many")
        stream = RemoteStream(await self._door.socket(SESSION))
        try:
            await stream.begin(message)
        except BaseException:
            await stream.close()
            raise
        return Opened(await self.context.spawn(SessionActor, stream, message.subscriber, restart=temporary))

    async def _usage(self, asked: NodeStats) -> NodeUsage:
        query = {name: "true" for name in asked.__struct_fields__ if getattr(asked, name)}
        return msgspec.json.decode(await self._door.request("GET", USAGE, query), type=NodeUsage)

    async def _pods(self, uid: str) -> list[PodUsage]:
        return [one for one in (await self._usage(NodeStats())).pods if uid in ("", one.uid)]

    async def _images(self) -> Images:
        return msgspec.json.decode(await self._door.request("GET", IMAGES), type=Images)

    async def _remove(self, name: str) -> None:
        await self._door.request("DELETE", IMAGES, {"name": name})
