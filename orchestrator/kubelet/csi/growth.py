"""Lets the file systems of CSI volumes grow on the node, after the resizer has enlarged the volume itself."""

from __future__ import annotations

from pathlib import Path

from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import Quantity, compare
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.csi.driver import EXPANDS, Driver
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.wanted import Wanted, capability
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.sources import Sources

PENDING = "FileSystemResizePending"
CONDITIONS = ("Resizing", PENDING)
STATES = ("NodeResizePending", "NodeResizeInProgress")

log = Log(name="orchestrator.kubelet")


class Growth:
    def __init__(self, client: Client, sources: Sources, root: KubeletRoot) -> None:
        self._client = client
        self._sources = sources
        self._seen: Path = root.seen

    async def is_due(self, pod: Pod, claim: str, wanted: Wanted) -> bool:
        held = await self._sources.claim(pod.metadata.namespace, claim)
        return held is not None and awaits_node(held, wanted.size)

    async def grow(self, pod: Pod, claim: str, driver: Driver, wanted: Wanted, staging: str) -> None:
        """Enlarge the file system if the claim waits for that. Raises ``RuntimeFailure``."""
        from orchestrator.kubelet.csi import api_pb2 as api

        if not await self.is_due(pod, claim, wanted):
            return
        if EXPANDS in driver.capabilities:
            request = api.ExpandRequest(
                volume_id=wanted.handle,
                volume_path=str(wanted.target(self._seen, pod.uid)),
                capacity_range=api.CapacityRange(required_bytes=Quantity.parse(wanted.size).value()),
                staging_target_path=staging,
                volume_capability=capability(wanted, driver.capabilities, None),
                secrets=await self._sources.secret_values(wanted.expand_secret),
            )
            await driver.node("NodeExpandVolume", request, api.ExpandResponse)
        try:
            held = await self._client.get(PERSISTENTVOLUMECLAIMS, claim, pod.metadata.namespace)
            metadata = {"resourceVersion": held["metadata"]["resourceVersion"]}
            change = {"metadata": metadata, "status": grown(held, wanted.size)}
            await self._client.patch(
                PERSISTENTVOLUMECLAIMS, claim, pod.metadata.namespace, document=change, subresource="status"
            )
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("VolumeResizeFailed", str(failure)) from failure
        log.info("a file system has grown", pod=pod.title, claim=claim, size=wanted.size)


def awaits_node(claim: Object, size: str) -> bool:
    """Whether the volume was expanded and the node must still expand its file system.

    ``size`` is the capacity of the PersistentVolume.
    """
    status = claim.get("status") or {}
    asked = (status.get("allocatedResourceStatuses") or {}).get("storage") in STATES
    asked = asked or any(one["type"] == PENDING for one in status.get("conditions") or ())
    return asked and compare(size, (status.get("capacity") or {}).get("storage", "0")) > 0


def grown(claim: Object, size: str) -> Object:
    """The change of a claim's status after its file system has grown."""
    left = [one for one in claim["status"].get("conditions") or () if one["type"] not in CONDITIONS]
    return {"capacity": {"storage": size}, "allocatedResourceStatuses": {"storage": None}, "conditions": left or None}
