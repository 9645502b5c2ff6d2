"""What a pod's volume asks of a CSI driver, read from the pod and the PersistentVolume. Pure."""

import hashlib
from collections.abc import Collection
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.csi.driver import CAP_MOUNT_GROUP, CAP_MULTI_WRITER
from orchestrator.kubelet.pods.pod import Pod

PLUGIN = "kubernetes.io~csi"
ACCESS_MODES = {"ReadWriteOnce": 1, "ReadOnlyMany": 3, "ReadWriteMany": 5, "ReadWriteOncePod": 1}
"""Access modes by their numbers in CSI."""
SINGLE_NODE_ACCESS_MODES = {"ReadWriteOnce": 7, "ReadWriteOncePod": 6}
"""The modes for drivers that distinguish between one and several writing pods on a node."""
POD_INFO_PREFIX = "csi.storage.k8s.io/"


class CsiVolumeSpec(msgspec.Struct, frozen=True):
    """A CSI volume. Its fields refer to Secrets by namespace and name."""

    driver: str
    handle: str
    name: str
    """The name of the PersistentVolume; for an ephemeral inline volume, its name in the pod."""
    ephemeral: bool
    modes: tuple[str, ...] = ("ReadWriteOnce",)
    read_only: bool = False
    block: bool = False
    fs_type: str = ""
    options: tuple[str, ...] = ()
    attributes: dict[str, str] = {}
    stage_secret: tuple[str, str] | None = None
    publish_secret: tuple[str, str] | None = None
    expand_secret: tuple[str, str] | None = None
    size: str = "0"

    def target_path(self, root: Path, uid: str) -> Path:
        """Where the driver mounts the volume for a pod."""
        if self.block:
            return root / "plugins/kubernetes.io/csi/volumeDevices/publish" / self.name / uid
        return root / "pods" / uid / "volumes" / PLUGIN / self.name / "mount"

    def staging_path(self, root: Path) -> Path:
        """Where the driver prepares the volume for all pods of the node."""
        csi = root / "plugins/kubernetes.io/csi"
        if self.block:
            return csi / "volumeDevices/staging" / self.name
        return csi / self.driver / hashlib.sha256(self.handle.encode()).hexdigest() / "globalmount"

    def attachment_name(self, node: str) -> str:
        """The name of the VolumeAttachment."""
        return attachment_name(self.handle, self.driver, node)


def attachment_name(handle: str, driver: str, node: str) -> str:
    return f"csi-{hashlib.sha256(f'{handle}{driver}{node}'.encode()).hexdigest()}"


def from_inline_volume(uid: str, volume: Object, namespace: str) -> CsiVolumeSpec:
    """An ephemeral inline volume."""
    source = volume["csi"]
    handle = hashlib.sha256(f"{uid}{volume['name']}".encode()).hexdigest()
    return CsiVolumeSpec(
        source["driver"],
        f"csi-{handle}",
        volume["name"],
        ephemeral=True,
        read_only=bool(source.get("readOnly")),
        fs_type=source.get("fsType") or "",
        attributes=source.get("volumeAttributes") or {},
        publish_secret=_read_secret_ref(source, "nodePublishSecretRef", namespace),
    )


def from_persistent_volume(persistent_volume: Object, *, read_only: bool) -> CsiVolumeSpec:
    """The CSI volume that a PersistentVolume describes."""
    spec = persistent_volume["spec"]
    source = spec["csi"]
    return CsiVolumeSpec(
        source["driver"],
        source["volumeHandle"],
        persistent_volume["metadata"]["name"],
        ephemeral=False,
        modes=tuple(spec.get("accessModes") or ("ReadWriteOnce",)),
        read_only=read_only or bool(source.get("readOnly")),
        block=spec.get("volumeMode") == "Block",
        fs_type=source.get("fsType") or "",
        options=tuple(spec.get("mountOptions") or ()),
        attributes=source.get("volumeAttributes") or {},
        stage_secret=_read_secret_ref(source, "nodeStageSecretRef"),
        publish_secret=_read_secret_ref(source, "nodePublishSecretRef"),
        expand_secret=_read_secret_ref(source, "nodeExpandSecretRef"),
        size=str((spec.get("capacity") or {}).get("storage", "0")),
    )


def _read_secret_ref(source: Object, field: str, namespace: str = "") -> tuple[str, str] | None:
    reference = source.get(field)
    return (reference.get("namespace") or namespace, reference["name"]) if reference else None


def build_volume_capability(volume: CsiVolumeSpec, supported: Collection[int], group: int | None) -> Any:
    """The ``VolumeCapability``. ``group`` is the pod's ``fsGroup``, for drivers that apply it themselves."""
    from orchestrator.kubelet.csi import api_pb2 as api

    mode = volume.modes[0]
    number = (
        SINGLE_NODE_ACCESS_MODES.get(mode, ACCESS_MODES[mode]) if CAP_MULTI_WRITER in supported else ACCESS_MODES[mode]
    )
    access = api.AccessMode(mode=number)
    if volume.block:
        return api.VolumeCapability(block=api.Block(), access_mode=access)
    mount = api.Mount(fs_type=volume.fs_type, mount_flags=volume.options)
    if group is not None and CAP_MOUNT_GROUP in supported:
        mount.volume_mount_group = str(group)
    return api.VolumeCapability(mount=mount, access_mode=access)


def build_pod_info_context(pod: Pod, *, ephemeral: bool) -> dict[str, str]:
    """What a driver with ``podInfoOnMount`` learns of the pod."""
    return {
        f"{POD_INFO_PREFIX}pod.name": pod.metadata.name,
        f"{POD_INFO_PREFIX}pod.namespace": pod.metadata.namespace,
        f"{POD_INFO_PREFIX}pod.uid": pod.uid,
        f"{POD_INFO_PREFIX}serviceAccount.name": pod.spec.service_account_name,
        f"{POD_INFO_PREFIX}ephemeral": "true" if ephemeral else "false",
    }


def should_apply_fs_group(volume: CsiVolumeSpec, policy: str) -> bool:
    """Whether the kubelet applies the pod's ``fsGroup`` to the volume's files, by the driver's ``fsGroupPolicy``."""
    if volume.block or volume.read_only or policy == "None":
        return False
    one_node = any(mode in ("ReadWriteOnce", "ReadWriteOncePod") for mode in volume.modes)
    return policy == "File" or bool(volume.fs_type and one_node)
