"""What a pod's volume asks of a CSI driver, read from the pod and the PersistentVolume. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Collection
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.csi.driver import MOUNTS_GROUP, SEVERAL_WRITERS
from orchestrator.kubelet.pod import Pod

PLUGIN = "kubernetes.io~csi"
MODES = {"ReadWriteOnce": 1, "ReadOnlyMany": 3, "ReadWriteMany": 5, "ReadWriteOncePod": 1}
"""Access modes by their numbers in CSI."""
PRECISE_MODES = {"ReadWriteOnce": 7, "ReadWriteOncePod": 6}
"""The modes for drivers that distinguish between one and several writing pods on a node."""
INFO = "csi.storage.k8s.io/"


class Wanted(msgspec.Struct, frozen=True):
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

    def target(self, root: Path, uid: str) -> Path:
        """Where the driver mounts the volume for a pod."""
        if self.block:
            return root / "plugins/kubernetes.io/csi/volumeDevices/publish" / self.name / uid
        return root / "pods" / uid / "volumes" / PLUGIN / self.name / "mount"

    def staging(self, root: Path) -> Path:
        """Where the driver prepares the volume for all pods of the node."""
        csi = root / "plugins/kubernetes.io/csi"
        if self.block:
            return csi / "volumeDevices/staging" / self.name
        return csi / self.driver / hashlib.sha256(self.handle.encode()).hexdigest() / "globalmount"

    def attachment(self, node: str) -> str:
        """The name of the VolumeAttachment."""
        return attachment_name(self.handle, self.driver, node)


def attachment_name(handle: str, driver: str, node: str) -> str:
    return f"csi-{hashlib.sha256(f'{handle}{driver}{node}'.encode()).hexdigest()}"


def of_pod(uid: str, volume: Object, namespace: str) -> Wanted:
    """An ephemeral inline volume."""
    source = volume["csi"]
    handle = hashlib.sha256(f"{uid}{volume['name']}".encode()).hexdigest()
    return Wanted(
        source["driver"],
        f"csi-{handle}",
        volume["name"],
        ephemeral=True,
        read_only=bool(source.get("readOnly")),
        fs_type=source.get("fsType") or "",
        attributes=source.get("volumeAttributes") or {},
        publish_secret=_secret(source, "nodePublishSecretRef", namespace),
    )


def of_volume(found: Object, *, read_only: bool) -> Wanted:
    """The CSI volume that a PersistentVolume describes."""
    spec = found["spec"]
    source = spec["csi"]
    return Wanted(
        source["driver"],
        source["volumeHandle"],
        found["metadata"]["name"],
        ephemeral=False,
        modes=tuple(spec.get("accessModes") or ("ReadWriteOnce",)),
        read_only=read_only or bool(source.get("readOnly")),
        block=spec.get("volumeMode") == "Block",
        fs_type=source.get("fsType") or "",
        options=tuple(spec.get("mountOptions") or ()),
        attributes=source.get("volumeAttributes") or {},
        stage_secret=_secret(source, "nodeStageSecretRef"),
        publish_secret=_secret(source, "nodePublishSecretRef"),
        expand_secret=_secret(source, "nodeExpandSecretRef"),
        size=str((spec.get("capacity") or {}).get("storage", "0")),
    )


def _secret(source: Object, field: str, namespace: str = "") -> tuple[str, str] | None:
    found = source.get(field)
    return (found.get("namespace") or namespace, found["name"]) if found else None


def capability(wanted: Wanted, supported: Collection[int], group: int | None) -> Any:
    """The ``VolumeCapability``. ``group`` is the pod's ``fsGroup``, for drivers that apply it themselves."""
    from orchestrator.kubelet.csi import api_pb2 as api

    mode = wanted.modes[0]
    number = PRECISE_MODES.get(mode, MODES[mode]) if SEVERAL_WRITERS in supported else MODES[mode]
    access = api.AccessMode(mode=number)
    if wanted.block:
        return api.VolumeCapability(block=api.Block(), access_mode=access)
    mount = api.Mount(fs_type=wanted.fs_type, mount_flags=wanted.options)
    if group is not None and MOUNTS_GROUP in supported:
        mount.volume_mount_group = str(group)
    return api.VolumeCapability(mount=mount, access_mode=access)


def pod_info(pod: Pod, *, ephemeral: bool) -> dict[str, str]:
    """What a driver with ``podInfoOnMount`` learns of the pod."""
    return {
        f"{INFO}pod.name": pod.metadata.name,
        f"{INFO}pod.namespace": pod.metadata.namespace,
        f"{INFO}pod.uid": pod.uid,
        f"{INFO}serviceAccount.name": pod.spec.service_account_name,
        f"{INFO}ephemeral": "true" if ephemeral else "false",
    }


def applies_group(wanted: Wanted, policy: str) -> bool:
    """Whether the kubelet applies the pod's ``fsGroup`` to the volume's files, by the driver's ``fsGroupPolicy``."""
    if wanted.block or wanted.read_only or policy == "None":
        return False
    one_node = any(mode in ("ReadWriteOnce", "ReadWriteOncePod") for mode in wanted.modes)
    return policy == "File" or bool(wanted.fs_type and one_node)
