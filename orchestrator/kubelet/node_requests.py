"""Handles the API server's requests to a node: usage, sessions, images and volumes. Only a restore stops pods."""

from typing import TYPE_CHECKING, Any, NamedTuple, assert_never

import msgspec

from orchestrator.client.nodes.configuration import ReadConfiguration
from orchestrator.client.nodes.images import ListImages, LoadImages, RemoveImage
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog, OpenPort, OpenSystemLog
from orchestrator.client.nodes.usage import NodeStats, NodeUsage, PodStats, PodUsage
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.images.manager import list_images, load_images, remove_image
from orchestrator.kubelet.node.configuration import build_kubelet_configuration
from orchestrator.kubelet.node.usage import collect_node_usage, collect_pod_usages
from orchestrator.kubelet.node_parts import NodeParts
from orchestrator.kubelet.pods.vacating import holds_claim
from orchestrator.kubelet.streaming.session_opener import open_session
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager

if TYPE_CHECKING:
    from orchestrator.kubelet.pod_manager import PodManager
    from orchestrator.kubelet.static.mirrors import MirrorPodManager

replace = msgspec.structs.replace


class NodeRequestHandler(NamedTuple):
    """Handles requests with the parts of a kubelet. Requests and replies name a static pod by its mirror's uid."""

    parts: NodeParts
    pods: PodManager | None
    """None until the node has pods."""

    async def handle_request(self, request: NodeRequest, now: float) -> Any:
        """Compute the reply to ``request``, which the kubelet's message handler returns."""
        context, runtime = self.parts.context, self.parts.runtime
        match request:
            case PodStats(uid=uid):
                return await self.parts.dispatcher.reply_with(self._pod_usages(uid), "usage")
            case NodeStats():
                return await self.parts.dispatcher.reply_with(self._node_usage(request, now), "usage")
            case OpenLog() | OpenExec() | OpenAttach() | OpenPort():
                own_request = replace(request, pod_uid=self._resolve_mirror_uid(request.pod_uid))
                opening = open_session(
                    own_request, self.parts.pod_states, runtime, context, self.parts.config.address, self.parts.archive
                )
                return context.later(opening, "open session")
            case OpenSystemLog():
                from orchestrator.kubelet.streaming.system_logs import open_system_log

                return context.later(open_system_log(request, self.parts.config.settings, context), "open system log")
            case ListImages():
                return context.later(list_images(runtime), "list images")
            case LoadImages():
                on_loaded = None if self.parts.images is None else self.parts.images.pulled.record_load
                return context.later(load_images(request, runtime, context, on_loaded), "load images")
            case RemoveImage(name=name):
                return context.later(remove_image(name, runtime), "remove image")
            case ManageVolumeDirectory():
                if not isinstance(self.parts.volume_manager, LocalVolumeManager):
                    return VolumeDirectory()
                if request.action == "vacate":
                    return VolumeDirectory(users=await self._vacate_claim(request.claim))
                return context.later(self.parts.volume_manager.manage_volume_directory(request), "volume directory")
            case ReadConfiguration():
                return build_kubelet_configuration(self.parts.config)
            case _:
                assert_never(request)

    @property
    def mirrors(self) -> MirrorPodManager | None:
        return None if self.pods is None else self.pods.mirrors

    def _resolve_mirror_uid(self, uid: str) -> str:
        return uid if self.mirrors is None else self.mirrors.static_uid_for(uid)

    async def _vacate_claim(self, claim: str) -> tuple[str, ...]:
        """Begin to stop the pods that have the claim's directory. Returns their names."""
        users = [pod_state for pod_state in self.parts.pod_states.values() if holds_claim(pod_state, claim)]
        for pod_state in users:
            pod_state.observed.is_vacating = True
        if self.pods is not None:
            await self.pods.worker.sync_pods(users)
        return tuple(pod_state.name for pod_state in users)

    async def _pod_usages(self, uid: str) -> list[PodUsage]:
        usages = await collect_pod_usages(self.parts.runtime, self._resolve_mirror_uid(uid))
        return usages if self.mirrors is None else self.mirrors.with_mirror_uids(usages)

    async def _node_usage(self, request: NodeStats, now: float) -> NodeUsage:
        usage = await collect_node_usage(self.parts.runtime, self.parts.config.name, now, request)
        if self.mirrors is not None:
            usage = replace(usage, pods=self.mirrors.with_mirror_uids(usage.pods))
        if request.volumes and self.pods is not None and isinstance(self.parts.volume_manager, LocalVolumeManager):
            volumes = [
                volume
                for pod_state in list(self.parts.pod_states.values())
                for volume in await self.pods.boundary.attempt(
                    pod_state, "usage", self.parts.volume_manager.claim_usages
                )
                or ()
            ]
            usage = replace(usage, volumes=tuple(volumes))
        return usage if self.pods is None else replace(usage, terminations=self.pods.worker.terminations.counts())
