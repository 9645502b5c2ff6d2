"""Why a claim has no volume."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES
from orchestrator.why.search import Reason, Search, get, items, lacks
from orchestrator.why.text import latest_event, listing, sentence, title

NO_PROVISIONER = "kubernetes.io/no-provisioner"
SELECTED = "volume.kubernetes.io/selected-node"
"""The annotation by which the scheduler asks for a claim's volume to be provisioned on a node."""
DEFAULT = "storageclass.kubernetes.io/is-default-class"


def claim_of(pod: Object, volume: Object) -> str:
    """The name of the claim behind a volume of a pod; "" for other volumes."""
    if volume.get("ephemeral") is not None:
        return f"{pod['metadata']['name']}-{volume['name']}"
    return str((volume.get("persistentVolumeClaim") or {}).get("claimName", ""))


def users_of(claim: Object) -> Search[list[Object]]:
    """The pods that have the claim among their volumes."""
    meta = claim["metadata"]
    pods = yield from items(PODS, meta["namespace"])
    return [pod for pod in pods if any(claim_of(pod, one) == meta["name"] for one in pod["spec"].get("volumes") or ())]


def why_claim(claim: Object, *, used: bool = False) -> Search[Reason | None]:
    """Explains a claim that has no volume, or less storage than it requests. ``used`` is true if a pod waits for it."""
    status, spec = claim.get("status") or {}, claim["spec"]
    name = title(PERSISTENTVOLUMECLAIMS, claim)
    if status.get("phase") == "Bound":
        return (yield from _resize(name, claim))
    if status.get("phase") == "Lost":
        return Reason(
            f"{name} has lost its volume {spec.get('volumeName')}: it was deleted", "Restore it from a backup."
        )
    failed = yield from latest_event(claim, "ProvisioningFailed", "FailedBinding")
    wanted = spec.get("storageClassName")
    if wanted is None:
        return Reason(
            f"{name} names no storageClassName, and no StorageClass is the default",
            f"Set spec.storageClassName, or annotate a StorageClass with {DEFAULT}=true.",
        )
    if spec.get("volumeName"):
        volume = yield from get(PERSISTENTVOLUMES, spec["volumeName"])
        if volume is None and (yield from lacks(PERSISTENTVOLUMES, spec["volumeName"])):
            return Reason(
                f"{name} wants spec.volumeName {spec['volumeName']}, which does not exist", "Create the volume."
            )
        holder = ((volume or {}).get("spec") or {}).get("claimRef") or {}
        if holder.get("uid") not in (None, claim["metadata"].get("uid")):
            return Reason(
                f"{name} wants spec.volumeName {spec['volumeName']}, which belongs to "
                f"persistentvolumeclaim/{holder.get('name')} in {holder.get('namespace')} (spec.claimRef)",
                "Use that claim, or name another volume in a new claim.",
            )
    if not wanted:
        return Reason(
            f"{name} waits for a PersistentVolume without a class that has {_wishes(spec)}", "Create such a volume."
        )
    found = yield from get(STORAGECLASSES, wanted)
    provisioner = (found or {}).get("provisioner", "")
    if found is None or provisioner == NO_PROVISIONER:
        misfit = _misfit(name, spec, (yield from items(PERSISTENTVOLUMES)))
        if misfit is not None:
            return misfit
    if found is None and (yield from lacks(STORAGECLASSES, wanted)):
        classes = yield from items(STORAGECLASSES)
        known = listing(one["metadata"]["name"] for one in classes)
        volumes = yield from items(PERSISTENTVOLUMES)
        if not any(one["spec"].get("storageClassName") == wanted for one in volumes):
            return Reason(
                f"{name} wants storageClassName {wanted}, which does not exist; there is {known}",
                "Correct spec.storageClassName in a new claim, or create the StorageClass.",
            )
    if failed is not None:
        return Reason(
            f"{name} gets no volume: {sentence(failed.get('message', ''))}",
            f"Correct the claim or storageclass/{wanted}, or read the log of {provisioner or 'its provisioner'}.",
        )
    if found is not None and found.get("volumeBindingMode") == "WaitForFirstConsumer":
        if used and SELECTED not in (claim["metadata"].get("annotations") or {}):
            return None  # the scheduler binds the claim when it finds a node for the pod
        if not used:
            return Reason(
                f"{name} gets its volume when a pod uses it (volumeBindingMode of storageclass/{wanted})",
                "Create the pod that uses it.",
            )
    if provisioner == NO_PROVISIONER:
        return Reason(
            f"{name} waits for a PersistentVolume of class {wanted} that has {_wishes(spec)}", "Create such a volume."
        )
    provisioner = provisioner or f"of storageclass/{wanted}"
    return Reason(f"{name} waits for the provisioner {provisioner}", f"Check that the provisioner {provisioner} runs.")


def _misfit(name: str, spec: Object, volumes: Sequence[Object]) -> Reason | None:
    """Why the volumes of the claim's class do not fit; None if there is none of that class."""
    mine = [one for one in volumes if one["spec"].get("storageClassName") == spec["storageClassName"]]
    if not mine:
        return None
    offers = listing(
        f"{title(PERSISTENTVOLUMES, one)} "
        + (
            f"has {_wishes(one['spec'], 'capacity')}"
            if (one.get("status") or {}).get("phase") in (None, "Available", "Pending")
            else f"is {one['status']['phase']}"
        )
        for one in mine
    )
    return Reason(
        f"{name} asks for {_wishes(spec)}, and no volume of class {spec['storageClassName']} fits: {offers}",
        "Create a volume that fits, or ask for less in a new claim.",
    )


def _resize(name: str, claim: Object) -> Search[Reason | None]:
    """Explains a bound claim that requests more storage than it has."""
    asked = Quantity.parse(((claim["spec"].get("resources") or {}).get("requests") or {}).get("storage", 0))
    has = (claim["status"].get("capacity") or {}).get("storage")
    if has is None or asked <= Quantity.parse(has):
        return None
    event = yield from latest_event(claim, "VolumeResizeFailed", "ExternalExpanding", "FileSystemResizeRequired")
    detail = f": {sentence(event.get('message', ''))}" if event is not None else ""
    return Reason(
        f"{name} asks for {asked} and still has {has}{detail}",
        "Its driver must support expansion; some grow the file system only when a pod mounts it again.",
    )


def why_volume(volume: Object) -> Reason | None:
    name, spec, phase = title(PERSISTENTVOLUMES, volume), volume["spec"], (volume.get("status") or {}).get("phase")
    claim = spec.get("claimRef") or {}
    if phase == "Released":
        policy = spec.get("persistentVolumeReclaimPolicy")
        return Reason(
            f"{name} is Released: persistentvolumeclaim/{claim.get('name')} in {claim.get('namespace')} was deleted, "
            f"and persistentVolumeReclaimPolicy {policy} keeps the data from other claims",
            f"Save the data, then delete {name}, or free it: "
            f'kubectl patch {name} -p \'{{"spec":{{"claimRef":null}}}}\'',
        )
    if phase == "Failed":
        return Reason(
            f"{name} could not be reclaimed: {sentence((volume['status']).get('message', ''))}",
            f"Remove the storage by hand, then delete {name}.",
        )
    return None


def _wishes(spec: Object, field: str = "") -> str:
    amounts = spec.get(field) if field else (spec.get("resources") or {}).get("requests")
    size = (amounts or {}).get("storage", "")
    return f"{size} and {', '.join(spec.get('accessModes') or ())}"
