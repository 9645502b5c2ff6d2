"""Answers what the API server asks of a node: usage, sessions and images. None of it changes a pod."""

from __future__ import annotations

from collections.abc import Coroutine, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, assert_never

import msgspec

from actors import Context
from orchestrator.client.node import OpenAttach, OpenExec, OpenLog, OpenPort
from orchestrator.client.node_images import ListImages, LoadImages, RemoveImage
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.node_usage import NodeStats, NodeUsage, PodStats, PodUsage
from orchestrator.kubelet.images import list_images, load_images, remove_image
from orchestrator.kubelet.materials import Claims, Materials
from orchestrator.kubelet.node import NodeConfig
from orchestrator.kubelet.opening import open_session
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.terminations import Terminations
from orchestrator.kubelet.usage import node_usage, pod_usages

if TYPE_CHECKING:
    from orchestrator.kubelet.garbage.collector import ImageCollector
    from orchestrator.kubelet.static.mirrors import Mirrors

replace = msgspec.structs.replace


class Answers(NamedTuple):
    """The parts of a kubelet that an answer needs. Questions and answers name a static pod by its mirror's uid."""

    context: Context
    config: NodeConfig
    runtime: Runtime
    materials: Materials
    records: Mapping[str, Record]
    terminations: Terminations | None
    mirrors: Mirrors | None
    images: ImageCollector | None

    async def answer(self, question: NodeRequest, now: float) -> Any:
        """Compute the reply to ``question``, which the kubelet's message handler returns."""
        context, runtime = self.context, self.runtime
        match question:
            case PodStats(uid=uid):
                return await self._soon(self._pod_usages(uid))
            case NodeStats():
                return await self._soon(self._node_usage(question, now))
            case OpenLog() | OpenExec() | OpenAttach() | OpenPort():
                asked = replace(question, pod_uid=self._own_uid(question.pod_uid))
                opening = open_session(asked, self.records, runtime, context, self.config.address)
                return context.later(opening, "open session")
            case ListImages():
                return context.later(list_images(runtime), "list images")
            case LoadImages():
                loaded = None if self.images is None else self.images.pulled.disown
                return context.later(load_images(question, runtime, context, loaded), "load images")
            case RemoveImage(name=name):
                return context.later(remove_image(name, runtime), "remove image")
            case _:
                assert_never(question)

    async def _soon(self, usage: Coroutine[Any, Any, Any]) -> Any:
        """Await ``usage``, in a background task if runtime calls take time, so that heartbeats are not delayed."""
        return self.context.later(usage, "usage") if self.runtime.does_io else await usage

    def _own_uid(self, uid: str) -> str:
        return uid if self.mirrors is None else self.mirrors.own_uid(uid)

    async def _pod_usages(self, uid: str) -> list[PodUsage]:
        found = await pod_usages(self.runtime, self._own_uid(uid))
        return found if self.mirrors is None else self.mirrors.as_mirrors(found)

    async def _node_usage(self, asked: NodeStats, now: float) -> NodeUsage:
        found = await node_usage(self.runtime, self.config.name, now, asked)
        if self.mirrors is not None:
            found = replace(found, pods=self.mirrors.as_mirrors(found.pods))
        if asked.volumes and isinstance(self.materials, Claims):
            volumes = [one for record in list(self.records.values()) for one in await self.materials.claims(record)]
            found = replace(found, volumes=tuple(volumes))
        return found if self.terminations is None else replace(found, terminations=self.terminations.counts())
