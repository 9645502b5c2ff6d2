"""The ``VolumeManager`` for real containers. ``container_config.builder`` builds their configuration."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from orchestrator.api.features.declared import MEMORY_VOLUME_RESIZE
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.nodes.usage import VolumeUsage
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.images.credentials import logins_for_image, read_pull_secret
from orchestrator.kubelet.images.node_credentials import docker_config_path, node_logins
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    FindLogins,
    Logins,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.volumes import pauses
from orchestrator.kubelet.volumes.desired_state import select_desired_volumes
from orchestrator.kubelet.volumes.limits import check_size_limits, measure_disk_usage
from orchestrator.kubelet.volumes.removal import VOLUME_REMOVAL
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes

RESUMPTION = BackgroundWork(
    "pod-resumption", "a pod that a backup has paused is not resumed", "check the container engine", expiry_seconds=60
)


class HostVolumeManager:
    """Provides the volumes of real containers, and the credentials for their images. There is one per node."""

    refreshes = True

    def __init__(self, volumes: PodVolumes, sources: VolumeSources, builder: ConfigBuilder) -> None:
        self.devices = builder.devices
        self.claims = builder.claims
        self._volumes = volumes
        self._sources = sources
        self._builder = builder
        self._ended_pods: set[str] = set()
        """The pods whose Secrets have been removed."""

    def needs_object(self, pod: Pod) -> bool:
        return True

    def get_sources(self) -> VolumeSources:
        return self._sources

    def expire_cache(self) -> None:
        self._sources.invalidate_cache()

    async def prepare_volumes(self, pod: Pod, obj: Object) -> None:
        logins = partial(self._find_logins, pod.metadata.namespace, obj["spec"])
        placement, on_disk = self._builder.get_placement(pod), await self._builder.needs_secrets_on_disk(pod)
        self._ended_pods.discard(pod.uid)
        await self._volumes.keep_earlier_host_paths(obj)
        await self._volumes.prepare(pod, obj["spec"], placement, logins, secrets_on_disk=on_disk)

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        return await self._builder.build_sandbox_config(pod, obj, attempt=attempt)

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        return await self._builder.build_container_config(
            pod, obj, name, attempt=attempt, image_id=image_id, sandbox=sandbox
        )

    async def local_bytes(self, pod_uid: str) -> int:
        return await asyncio.to_thread(measure_disk_usage, self._volumes.pod_folder(pod_uid))

    async def manage_volume_directory(self, request: ManageVolumeDirectory) -> VolumeDirectory:
        return await self._volumes.local.handle_request(request)

    async def open(self) -> None:
        if self.claims is not None:
            self.claims.drivers.open()
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.open()
        if self._volumes.logs is not None:
            await self._volumes.logs.open()

    async def close(self) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.close()
        if self.claims is not None:
            await self.claims.close()
        if self._volumes.logs is not None:
            await self._volumes.logs.close()

    async def release(self, pod_uid: str) -> None:
        await self._volumes.release(pod_uid)
        if self.devices is not None:
            await self.devices.release(pod_uid)

    def get_directory_options(self, pod_uid: str) -> Mapping[str, Sequence[str]]:
        return self._volumes.get_directory_options(pod_uid)

    async def check_unmounted(self, pod_uid: str) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.check_unmounted(pod_uid)

    def login_finder(self, pod_state: PodState) -> FindLogins | None:
        return partial(self._find_logins, pod_state.namespace, pod_state.object()["spec"])

    async def _find_logins(self, namespace: str, spec: Object, image: str) -> Logins:
        """The credentials of the pod's pull secrets, then those of the node."""
        entries, errors = [], []
        for reference in spec.get("imagePullSecrets") or ():
            name = reference.get("name") or ""
            secret = await self._sources.get_secret(namespace, name)
            try:
                entries += read_pull_secret(secret) if secret is not None else []
            except ValueError as failure:
                errors.append(f'image pull secret "{name}": {failure}')
            if secret is None:
                errors.append(f'image pull secret "{name}" not found')
        from_secrets = tuple(logins_for_image(image, entries))
        return Logins((*from_secrets, *await node_logins(image, docker_config_path())), tuple(errors), from_secrets)

    async def check_volume_limits(self, pod: Pod, obj: Object) -> str:
        return await asyncio.to_thread(check_size_limits, obj["spec"], self._volumes.pod_folder(pod.uid) / "volumes")

    async def resize_memory_volume(self, pod: Pod, name: str, size_bytes: int) -> None:
        if MEMORY_VOLUME_RESIZE in self._builder.declared_features:  # Otherwise a volume keeps its first size.
            await self._volumes.resize_memory_volume(pod.uid, name, size_bytes, self._builder.get_placement(pod))

    async def claim_usages(self, pod_state: PodState) -> list[VolumeUsage]:
        if not pod_state.observed.volumes_ready or not pod_state.pod().spec.volumes:
            return []
        spec = select_desired_volumes(pod_state.pod(), pod_state.object(), pod_state.observed.containers)["spec"]
        usages = []
        for volume in spec["volumes"]:
            claim = (volume.get("persistentVolumeClaim") or {}).get("claimName") or ""
            if "ephemeral" in volume:
                claim = f"{pod_state.name}-{volume['name']}"
            with suppress(OSError, RuntimeFailure):  # The volume may be in the middle of its removal.
                if claim:
                    disk = await self._volumes.measure_usage(pod_state.pod(), spec, volume)
                    usages.append(VolumeUsage(pod_state.uid, volume["name"], pod_state.namespace, claim, disk))
        return usages

    async def list_pod_uids(self) -> list[str]:
        claimants = self.claims.list_pod_uids() if self.claims is not None else ()
        return sorted({*await self._volumes.list_pod_uids(), *claimants})

    async def remove_secrets(self, pod_state: PodState) -> None:
        if pod_state.uid not in self._ended_pods:
            try:
                await self._volumes.remove_secret_volumes(pod_state.uid, pod_state.object()["spec"])
            except OSError as failure:
                VOLUME_REMOVAL.report_failure(failure, subject=pod_state.title)
            else:
                VOLUME_REMOVAL.report_success(subject=pod_state.title)
                self._ended_pods.add(pod_state.uid)

    def is_paused(self, pod_uid: str) -> bool:
        return pauses.is_paused(self._volumes.pod_folder(pod_uid))

    async def resume_abandoned_pod(self, pod_state: PodState) -> None:
        try:
            if self.is_paused(pod_state.uid):
                await asyncio.to_thread(pauses.resume_abandoned_pod, self._volumes.pod_folder(pod_state.uid))
        except (OSError, RuntimeFailure) as failure:
            RESUMPTION.report_failure(failure, subject=pod_state.title)
        else:
            RESUMPTION.report_success(subject=pod_state.title)

    def list_failed_removals(self) -> list[str]:
        return sorted(self._volumes.failed_removals)

    async def remove_volumes(self, pod_uid: str) -> None:
        self._ended_pods.discard(pod_uid)
        await self.release(pod_uid)
        if self.claims is not None:
            await self.claims.release(pod_uid)
            await asyncio.to_thread(self.claims.cdi.remove_copies, pod_uid)
        await self._volumes.remove_pod_volumes(pod_uid)
