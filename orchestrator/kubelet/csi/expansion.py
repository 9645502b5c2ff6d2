"""Lets the file systems of CSI volumes grow on the node, after the resizer has enlarged the volume itself."""

from __future__ import annotations

from pathlib import Path

from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import Quantity, compare_quantities
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.csi.driver import CAP_EXPAND_VOLUME, CsiDriver
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volume_spec import CsiVolumeSpec, build_volume_capability
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.sources import VolumeSources

RESIZE_PENDING = "FileSystemResizePending"
RESIZE_CONDITIONS = ("Resizing", RESIZE_PENDING)
NODE_RESIZE_STATES = ("NodeResizePending", "NodeResizeInProgress")

log = Log(name="orchestrator.kubelet")


class VolumeExpander:
    def __init__(self, client: Client, sources: VolumeSources, root: KubeletRoot) -> None:
        self._client = client
        self._sources = sources
        self._driver_root: Path = root.driver_path

    async def needs_expansion(self, pod: Pod, claim: str, volume: CsiVolumeSpec) -> bool:
        claim_object = await self._sources.get_claim(pod.metadata.namespace, claim)
        return claim_object is not None and awaits_node_expansion(claim_object, volume.size)

    async def expand(self, pod: Pod, claim: str, driver: CsiDriver, volume: CsiVolumeSpec, staging: str) -> None:
        """Enlarge the file system if the claim waits for that. Raises ``RuntimeFailure``."""
        from orchestrator.kubelet.csi import api_pb2 as api

        if not await self.needs_expansion(pod, claim, volume):
            return
        if CAP_EXPAND_VOLUME in driver.capabilities:
            request = api.ExpandRequest(
                volume_id=volume.handle,
                volume_path=str(volume.target_path(self._driver_root, pod.uid)),
                capacity_range=api.CapacityRange(required_bytes=Quantity.parse(volume.size).value()),
                staging_target_path=staging,
                volume_capability=build_volume_capability(volume, driver.capabilities, None),
                secrets=await self._sources.get_secret_values(volume.expand_secret),
            )
            await driver.call_node_service("NodeExpandVolume", request, api.ExpandResponse)
        try:
            claim_object = await self._client.get(PERSISTENTVOLUMECLAIMS, claim, pod.metadata.namespace)
            metadata = {"resourceVersion": claim_object["metadata"]["resourceVersion"]}
            change = {"metadata": metadata, "status": expanded_status_patch(claim_object, volume.size)}
            await self._client.patch(
                PERSISTENTVOLUMECLAIMS, claim, pod.metadata.namespace, document=change, subresource="status"
            )
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("VolumeResizeFailed", str(failure)) from failure
        log.info("a file system has grown", pod=pod.title, claim=claim, size=volume.size)


def awaits_node_expansion(claim: Object, size: str) -> bool:
    """Whether the volume was expanded and the node must still expand its file system.

    ``size`` is the capacity of the PersistentVolume.
    """
    status = claim.get("status") or {}
    is_pending = (status.get("allocatedResourceStatuses") or {}).get("storage") in NODE_RESIZE_STATES
    is_pending = is_pending or any(condition["type"] == RESIZE_PENDING for condition in status.get("conditions") or ())
    return is_pending and compare_quantities(size, (status.get("capacity") or {}).get("storage", "0")) > 0


def expanded_status_patch(claim: Object, size: str) -> Object:
    """The change of a claim's status after its file system has grown."""
    remaining = [
        condition for condition in claim["status"].get("conditions") or () if condition["type"] not in RESIZE_CONDITIONS
    ]
    return {
        "capacity": {"storage": size},
        "allocatedResourceStatuses": {"storage": None},
        "conditions": remaining or None,
    }
