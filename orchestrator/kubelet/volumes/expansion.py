"""Lets a file system grow after its volume was enlarged, and reports the progress in the status of the claim."""

from collections.abc import Awaitable, Callable

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import Quantity, compare_quantities
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.runtime.errors import DriverRefusal, RuntimeFailure
from orchestrator.kubelet.volumes.sources import VolumeSources

RESIZE_PENDING, RESIZE_ERROR = "FileSystemResizePending", "NodeResizeError"
RESIZE_CONDITIONS = ("Resizing", RESIZE_PENDING, "ControllerResizeError", RESIZE_ERROR)
PENDING, IN_PROGRESS, INFEASIBLE = "NodeResizePending", "NodeResizeInProgress", "NodeResizeInfeasible"
INFEASIBLE_CODES = ("INVALID_ARGUMENT", "OUT_OF_RANGE", "NOT_FOUND")
IN_USE_CODE = "FAILED_PRECONDITION"
"""The driver cannot expand a volume that is in use. The pod then runs with the old size."""

log = Log(name="orchestrator.kubelet")

GrowFileSystem = Callable[[int], Awaitable[None]]
"""Takes the new size in bytes. Raises ``RuntimeFailure``."""


class VolumeExpander:
    def __init__(self, client: Client, sources: VolumeSources, clock: Clock) -> None:
        self._client = client
        self._sources = sources
        self._clock = clock

    async def expand(self, namespace: str, name: str, volume_size: str, grow: GrowFileSystem) -> None:
        """Enlarge the file system if the claim of this name waits for that. Raises ``RuntimeFailure``."""
        if not find_target_size(await self._sources.get_claim(namespace, name) or {}, volume_size):
            return
        try:
            claim = await self._client.get(PERSISTENTVOLUMECLAIMS, name, namespace)
            if size := find_target_size(claim, volume_size):
                await self._expand_claim(claim, size, grow)
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("VolumeResizeFailed", str(failure)) from failure

    async def _expand_claim(self, claim: Object, size: str, grow: GrowFileSystem) -> None:
        if _read_storage(claim, "allocatedResourceStatuses") == PENDING:
            claim = await self._patch_status(claim, {"allocatedResourceStatuses": {"storage": IN_PROGRESS}})
        try:
            await grow(Quantity.parse(size).value())
        except DriverRefusal as refusal:
            await self._patch_status(claim, build_refused_status(claim, size, refusal, self._clock.time()))
            if refusal.code != IN_USE_CODE:
                raise
        else:
            await self._patch_status(claim, build_expanded_status(claim, size))
            log.info("a file system has grown", claim=claim["metadata"]["name"], size=size)

    async def _patch_status(self, claim: Object, status: Object) -> Object:
        metadata = claim["metadata"]
        change = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        return await self._client.patch(
            PERSISTENTVOLUMECLAIMS, metadata["name"], metadata["namespace"], document=change, subresource="status"
        )


def _read_storage(claim: Object, field: str) -> str:
    return str(((claim.get("status") or {}).get(field) or {}).get("storage", ""))


def find_target_size(claim: Object, volume_size: str) -> str:
    """The size to which the node must expand the file system now; "" if there is nothing to do.

    Without a resizer that tracks the expansion in the claim, the capacity of the PersistentVolume decides.
    """
    if compare_quantities(volume_size, _read_storage(claim, "capacity") or volume_size) <= 0:
        return ""
    state, allocated = _read_storage(claim, "allocatedResourceStatuses"), _read_storage(claim, "allocatedResources")
    if state:
        return (allocated or volume_size) if state in (PENDING, IN_PROGRESS) else ""
    is_pending = conditions.is_true(claim["status"].get("conditions") or (), RESIZE_PENDING)
    return volume_size if is_pending or not allocated else ""


def build_expanded_status(claim: Object, size: str) -> Object:
    remaining = [entry for entry in claim["status"].get("conditions") or () if entry["type"] not in RESIZE_CONDITIONS]
    return {
        "capacity": {"storage": size},
        "allocatedResourceStatuses": {"storage": None},
        "conditions": remaining or None,
    }


def build_refused_status(claim: Object, size: str, refusal: DriverRefusal, now: float) -> Object:
    """An infeasible expansion is left to the resizer, which can then try another size that the user has requested."""
    before, message = claim["status"].get("conditions") or (), f"failed to expand pvc with {refusal.message}"
    error = {"type": RESIZE_ERROR, "status": "True", "lastTransitionTime": rfc3339(now), "message": message}
    status: Object = {"conditions": conditions.put(before, error)}
    requested = claim["spec"]["resources"]["requests"]["storage"]
    is_abandoned = conditions.is_true(before, RESIZE_ERROR) and compare_quantities(requested, size) != 0
    if _read_storage(claim, "allocatedResourceStatuses") and (refusal.code in INFEASIBLE_CODES or is_abandoned):
        status["allocatedResourceStatuses"] = {"storage": INFEASIBLE}
    return status
