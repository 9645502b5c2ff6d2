"""The interface that provides a pod's volumes and the configuration of its sandbox and containers."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.nodes.usage import VolumeUsage
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.pods.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import PodRejection, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerConfig, ContainerRole, FindLogins, Sandbox, SandboxConfig
from orchestrator.kubelet.volumes.sources import VolumeSources

if TYPE_CHECKING:
    from orchestrator.kubelet.devices.plugins import DevicePlugins

MAX_QUANTITIES = 1024
"""The number of parsed memory limits to cache. Most containers use one of a few values."""


class VolumeManager(Protocol):
    """Provides a pod's volumes and the configuration of its sandbox and containers.

    Methods raise ``RuntimeFailure`` (FailedMount, CreateContainerConfigError) if something is missing.
    """

    def get_sources(self) -> VolumeSources | None:
        """The reader of the objects that pods refer to; None if the manager reads no objects."""

    def expire_cache(self) -> None:
        """Forget cached objects: a new pod must see every change from before its creation."""

    async def prepare_volumes(self, pod: Pod, obj: Object) -> None:
        """Create or update the pod's volumes. May be called again."""

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig: ...

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig: ...

    async def remove_volumes(self, pod_uid: str) -> None:
        """Remove the pod's volumes."""

    def login_finder(self, pod_state: PodState) -> FindLogins | None:
        """Finds the credentials for the images of a pod; None if images are not pulled."""

    async def check_volume_limits(self, pod: Pod, obj: Object) -> str:
        """Why the pod must be evicted because of its volumes; empty if it may stay."""

    def needs_object(self, pod: Pod) -> bool:
        """Whether the methods need the complete object as ``obj``. Otherwise it is empty."""

    refreshes: bool
    """Whether ``prepare_volumes`` must be called regularly to update the files of volumes."""


@runtime_checkable
class LocalVolumeManager(Protocol):
    """The extra methods of a ``VolumeManager`` whose volumes are real directories on this machine."""

    async def claim_usages(self, pod_state: PodState) -> list[VolumeUsage]:
        """The usage of the pod's mounted PersistentVolumeClaims."""

    async def local_bytes(self, pod_uid: str) -> int:
        """The bytes on disk of the volumes that are deleted with the pod."""

    async def resize_memory_volume(self, pod: Pod, name: str, size_bytes: int) -> None:
        """Change the size of an ``emptyDir`` in memory; 0 means the node's memory. Raises ``RuntimeFailure``."""

    async def manage_volume_directory(self, request: ManageVolumeDirectory) -> VolumeDirectory:
        """Inspect, create or remove the directory of a local volume. Raises ``Refused``."""

    def is_paused(self, pod_uid: str) -> bool:
        """Whether a backup has paused the pod's containers."""

    async def resume_abandoned_pod(self, pod_state: PodState) -> None:
        """Resume the pod if the backup that paused it was killed."""

    def list_failed_removals(self) -> list[str]:
        """The UIDs of the pods whose volumes ``remove_volumes`` could not remove."""
        ...

    async def list_pod_uids(self) -> list[str]:
        """The pods that have volumes, including those of which the runtime knows nothing."""

    async def remove_secrets(self, pod_state: PodState) -> None:
        """Remove the volumes with Secrets and tokens of a pod that does not run. May be called again."""

    async def open(self) -> None:
        """Begin to look for volume drivers and to publish logs. The kubelet calls this when it starts."""

    async def close(self) -> None: ...


@runtime_checkable
class DeviceProvider(Protocol):
    """The extra methods of a ``VolumeManager`` that gives devices of this machine to containers."""

    devices: DevicePlugins | None

    async def release(self, pod_uid: str) -> None:
        """Unmount the pod's volumes and free its devices, after its containers have ended."""


@runtime_checkable
class MountProvider(Protocol):
    """The extra methods of a ``VolumeManager`` that mounts volumes."""

    def get_directory_options(self, pod_uid: str) -> Mapping[str, Sequence[str]]:
        """The ``mountOptions`` of the pod's prepared volumes that are directories of the machine, by their names."""

    async def check_unmounted(self, pod_uid: str) -> None:
        """Raise ``RuntimeFailure`` while a CSI driver has not unmounted a volume of the pod."""


def container_role(pod: Pod, container: Container) -> ContainerRole:
    if container not in pod.init_containers():
        return ContainerRole.MAIN
    return ContainerRole.SIDECAR if is_sidecar(container) else ContainerRole.INIT


class MinimalVolumeManager:
    """Provides names, images, commands and literal variables, without reading other objects."""

    __slots__ = ()

    refreshes = False

    def needs_object(self, pod: Pod) -> bool:
        return False

    def get_sources(self) -> VolumeSources | None:
        return None

    def expire_cache(self) -> None:
        return None

    async def prepare_volumes(self, pod: Pod, obj: Object) -> None:
        return None

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        meta = pod.metadata
        return SandboxConfig(
            meta.uid, meta.namespace, meta.name, attempt, meta.labels or {}, host_network=pod.spec.host_network
        )

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        return build_minimal_container_config(pod, name, attempt, image_id)

    def login_finder(self, pod_state: PodState) -> FindLogins | None:
        return None

    async def check_volume_limits(self, pod: Pod, obj: Object) -> str:
        return ""

    async def remove_volumes(self, pod_uid: str) -> None:
        return None


def build_minimal_container_config(pod: Pod, name: str, attempt: int, image_id: str) -> ContainerConfig:
    container = pod.container(name)
    assert container is not None, name
    return ContainerConfig(
        name,
        attempt,
        container.image,
        image_id,
        command=tuple(container.command or ()),
        args=tuple(container.args or ()),
        env=tuple((variable.name, variable.value) for variable in container.env or ()),
        memory_bytes=_memory_limit(container),
        role=container_role(pod, container),
        termination_message_policy=container.termination_message_policy,
    )


def _memory_limit(container: Container) -> int:
    limits = container.resources.limits if container.resources is not None else None
    return _parse_quantity_value(str(limits["memory"])) if limits and "memory" in limits else 0


@bounded_cache(MAX_QUANTITIES)
def _parse_quantity_value(quantity: str) -> int:
    return int(Quantity.parse(quantity).value())


def build_mount_error(volume: str, failure: RuntimeFailure | OSError) -> RuntimeFailure:
    if isinstance(failure, PodRejection):
        return PodRejection(failure.reason, failure.message)
    reason = failure.message if isinstance(failure, RuntimeFailure) else str(failure)
    return RuntimeFailure("FailedMount", f'MountVolume.SetUp failed for volume "{volume}" : {reason}')
