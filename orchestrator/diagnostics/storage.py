"""Why a claim has no volume."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES
from orchestrator.diagnostics.search import RootCause, Search, get_object, is_missing, list_objects
from orchestrator.diagnostics.text import find_latest_event, format_names, object_title, to_clause

NO_PROVISIONER = "kubernetes.io/no-provisioner"
SELECTED_NODE_ANNOTATION = "volume.kubernetes.io/selected-node"
"""The annotation by which the scheduler asks for a claim's volume to be provisioned on a node."""
DEFAULT_CLASS_ANNOTATION = "storageclass.kubernetes.io/is-default-class"


def volume_claim_name(pod: Object, volume: Object) -> str:
    """The name of the claim behind a volume of a pod; "" for other volumes."""
    if volume.get("ephemeral") is not None:
        return f"{pod['metadata']['name']}-{volume['name']}"
    return str((volume.get("persistentVolumeClaim") or {}).get("claimName", ""))


def list_claim_users(claim: Object) -> Search[list[Object]]:
    """The pods that have the claim among their volumes."""
    meta = claim["metadata"]
    pods = yield from list_objects(PODS, meta["namespace"])
    return [
        pod
        for pod in pods
        if any(volume_claim_name(pod, volume) == meta["name"] for volume in pod["spec"].get("volumes") or ())
    ]


def explain_claim(claim: Object, *, used: bool = False) -> Search[RootCause | None]:
    """Explains a claim that has no volume, or less storage than it requests. ``used`` is true if a pod waits for it."""
    status, spec = claim.get("status") or {}, claim["spec"]
    name = object_title(PERSISTENTVOLUMECLAIMS, claim)
    if status.get("phase") == "Bound":
        return (yield from _explain_pending_expansion(name, claim))
    if status.get("phase") == "Lost":
        return RootCause(
            f"{name} has lost its volume {spec.get('volumeName')}: it was deleted", "Restore it from a backup."
        )
    failed = yield from find_latest_event(claim, "ProvisioningFailed", "FailedBinding")
    class_name = spec.get("storageClassName")
    if class_name is None:
        return RootCause(
            f"{name} names no storageClassName, and no StorageClass is the default",
            f"Set spec.storageClassName, or annotate a StorageClass with {DEFAULT_CLASS_ANNOTATION}=true.",
        )
    if spec.get("volumeName"):
        volume = yield from get_object(PERSISTENTVOLUMES, spec["volumeName"])
        if volume is None and (yield from is_missing(PERSISTENTVOLUMES, spec["volumeName"])):
            return RootCause(
                f"{name} wants spec.volumeName {spec['volumeName']}, which does not exist", "Create the volume."
            )
        holder = ((volume or {}).get("spec") or {}).get("claimRef") or {}
        if holder.get("uid") not in (None, claim["metadata"].get("uid")):
            return RootCause(
                f"{name} wants spec.volumeName {spec['volumeName']}, which belongs to "
                f"persistentvolumeclaim/{holder.get('name')} in {holder.get('namespace')} (spec.claimRef)",
                "Use that claim, or name another volume in a new claim.",
            )
    if not class_name:
        return RootCause(
            f"{name} waits for a PersistentVolume without a class that has {_format_size_and_modes(spec)}",
            "Create such a volume.",
        )
    storage_class = yield from get_object(STORAGECLASSES, class_name)
    provisioner = (storage_class or {}).get("provisioner", "")
    if storage_class is None or provisioner == NO_PROVISIONER:
        mismatch = _explain_volume_mismatch(name, spec, (yield from list_objects(PERSISTENTVOLUMES)))
        if mismatch is not None:
            return mismatch
    if storage_class is None and (yield from is_missing(STORAGECLASSES, class_name)):
        classes = yield from list_objects(STORAGECLASSES)
        known = format_names(candidate["metadata"]["name"] for candidate in classes)
        volumes = yield from list_objects(PERSISTENTVOLUMES)
        if not any(candidate["spec"].get("storageClassName") == class_name for candidate in volumes):
            return RootCause(
                f"{name} wants storageClassName {class_name}, which does not exist; there is {known}",
                "Correct spec.storageClassName in a new claim, or create the StorageClass.",
            )
    if failed is not None:
        return RootCause(
            f"{name} gets no volume: {to_clause(failed.get('message', ''))}",
            f"Correct the claim or storageclass/{class_name}, or read the log of {provisioner or 'its provisioner'}.",
        )
    if storage_class is not None and storage_class.get("volumeBindingMode") == "WaitForFirstConsumer":
        if used and SELECTED_NODE_ANNOTATION not in (claim["metadata"].get("annotations") or {}):
            return None  # the scheduler binds the claim when it finds a node for the pod
        if not used:
            return RootCause(
                f"{name} gets its volume when a pod uses it (volumeBindingMode of storageclass/{class_name})",
                "Create the pod that uses it.",
            )
    if provisioner == NO_PROVISIONER:
        return RootCause(
            f"{name} waits for a PersistentVolume of class {class_name} that has {_format_size_and_modes(spec)}",
            "Create such a volume.",
        )
    provisioner = provisioner or f"of storageclass/{class_name}"
    return RootCause(
        f"{name} waits for the provisioner {provisioner}", f"Check that the provisioner {provisioner} runs."
    )


def _explain_volume_mismatch(name: str, spec: Object, volumes: Sequence[Object]) -> RootCause | None:
    """Why the volumes of the claim's class do not fit; None if there is none of that class."""
    class_volumes = [volume for volume in volumes if volume["spec"].get("storageClassName") == spec["storageClassName"]]
    if not class_volumes:
        return None
    offers = format_names(
        f"{object_title(PERSISTENTVOLUMES, volume)} "
        + (
            f"has {_format_size_and_modes(volume['spec'], 'capacity')}"
            if (volume.get("status") or {}).get("phase") in (None, "Available", "Pending")
            else f"is {volume['status']['phase']}"
        )
        for volume in class_volumes
    )
    return RootCause(
        f"{name} asks for {_format_size_and_modes(spec)}, "
        f"and no volume of class {spec['storageClassName']} fits: {offers}",
        "Create a volume that fits, or ask for less in a new claim.",
    )


def _explain_pending_expansion(name: str, claim: Object) -> Search[RootCause | None]:
    """Explains a bound claim that requests more storage than it has."""
    requested = Quantity.parse(((claim["spec"].get("resources") or {}).get("requests") or {}).get("storage", 0))
    capacity = (claim["status"].get("capacity") or {}).get("storage")
    if capacity is None or requested <= Quantity.parse(capacity):
        return None
    event = yield from find_latest_event(claim, "VolumeResizeFailed", "ExternalExpanding", "FileSystemResizeRequired")
    detail = f": {to_clause(event.get('message', ''))}" if event is not None else ""
    return RootCause(
        f"{name} asks for {requested} and still has {capacity}{detail}",
        "Its driver must support expansion; some grow the file system only when a pod mounts it again.",
    )


def explain_volume(volume: Object) -> RootCause | None:
    name, spec, phase = (
        object_title(PERSISTENTVOLUMES, volume),
        volume["spec"],
        (volume.get("status") or {}).get("phase"),
    )
    claim = spec.get("claimRef") or {}
    if phase == "Released":
        policy = spec.get("persistentVolumeReclaimPolicy")
        return RootCause(
            f"{name} is Released: persistentvolumeclaim/{claim.get('name')} in {claim.get('namespace')} was deleted, "
            f"and persistentVolumeReclaimPolicy {policy} keeps the data from other claims",
            f"Save the data, then delete {name}, or free it: "
            f'kubectl patch {name} -p \'{{"spec":{{"claimRef":null}}}}\'',
        )
    if phase == "Failed":
        return RootCause(
            f"{name} could not be reclaimed: {to_clause((volume['status']).get('message', ''))}",
            f"Remove the storage by hand, then delete {name}.",
        )
    return None


def _format_size_and_modes(spec: Object, field: str = "") -> str:
    amounts = spec.get(field) if field else (spec.get("resources") or {}).get("requests")
    size = (amounts or {}).get("storage", "")
    return f"{size} and {', '.join(spec.get('accessModes') or ())}"
