"""Why a claim has no volume."""

from msgspec.structs import replace

from orchestrator.api.reason import MAX_LISTED, format_names
from orchestrator.api.volumes import DEFAULT_CLASS, DEFAULT_CLASS_ANNOTATIONS
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import find_newest_default
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES
from orchestrator.client.view import View
from orchestrator.controllers.volumes.matching import explain_unusable_volume, get_storage_class_name
from orchestrator.diagnostics.indexes import compute_once, group_by_keys
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    get_object,
    is_missing,
    list_objects,
    list_views,
    to_view,
)
from orchestrator.diagnostics.text import (
    find_latest_event,
    format_namespace_flag,
    judge_wait,
    object_title,
    quote_event,
    to_clause,
)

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
    return compute_once(group_by_keys, pods, _list_claim_names).get(meta["name"], [])


def _list_claim_names(pod: Object) -> list[str]:
    return [volume_claim_name(pod, volume) for volume in pod["spec"].get("volumes") or ()]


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
    if spec.get("volumeName"):
        return (yield from _explain_named_volume(name, claim))
    class_name = get_storage_class_name(to_view(claim))
    storage_class = (yield from get_object(STORAGECLASSES, class_name)) if class_name else None
    if class_name and storage_class is None and not (yield from is_missing(STORAGECLASSES, class_name)):
        return None if used else explain_unknown(PERSISTENTVOLUMECLAIMS, claim, "is not bound")
    provisioner = (storage_class or {}).get("provisioner", NO_PROVISIONER)
    is_delayed = (storage_class or {}).get("volumeBindingMode") == "WaitForFirstConsumer"
    volumes = (yield from list_views(PERSISTENTVOLUMES)) if provisioner == NO_PROVISIONER else []
    if volumes and (mismatch := _explain_volume_mismatch(name, claim, volumes)):
        return mismatch
    if is_delayed and SELECTED_NODE_ANNOTATION not in (claim["metadata"].get("annotations") or {}):
        cause = None if used else (yield from _explain_delayed_binding(name, claim, class_name))
        if volumes is None and cause is not None and cause.state is State.INTENDED:
            return replace(cause, sentence=f"{cause.sentence}, if a volume fits, which is not known", is_known=False)
        return cause
    if volumes is None:
        return _describe_unchecked_volumes(name, claim, class_name, has_class=storage_class is not None)
    if storage_class is None or provisioner == NO_PROVISIONER:
        return (yield from _explain_missing_class(name, claim, class_name))
    since = storage_class["metadata"].get("creationTimestamp", "")
    failed = yield from find_latest_event(claim, "ProvisioningFailed", since=since)
    waiting = f"{name} waits for the provisioner {provisioner} of storageclass/{class_name}"
    if failed:
        return RootCause(f"{waiting}: {quote_event(failed)}", "Remove the cause that the provisioner reports.")
    remedy = f"Check that the provisioner {provisioner} runs, and read its log."
    classes = {entry["metadata"]["name"]: entry for entry in (yield from list_objects(STORAGECLASSES, optional=True))}
    default = find_newest_default(classes.values(), DEFAULT_CLASS_ANNOTATIONS, DEFAULT_CLASS)
    if default and classes[default]["provisioner"] != provisioner:
        remedy += f" If it is not installed, set spec.storageClassName to the default class {default} in a new claim."
    return RootCause(waiting, remedy, state=(yield from judge_wait(claim["metadata"].get("creationTimestamp"))))


def _explain_named_volume(name: str, claim: Object) -> Search[RootCause]:
    volume_name = claim["spec"]["volumeName"]
    prefix, volume = (
        f"{name} wants spec.volumeName {volume_name}",
        (yield from get_object(PERSISTENTVOLUMES, volume_name)),
    )
    if volume is None and (yield from is_missing(PERSISTENTVOLUMES, volume_name)):
        return RootCause(f"{prefix}, which does not exist", "Create the volume.")
    if volume is not None and (reason := explain_unusable_volume(to_view(volume), to_view(claim))):
        if _is_retained(volume) and (cause := explain_volume(volume)):
            return RootCause(f"{prefix}, but {cause.sentence}", cause.next)
        return RootCause(f"{prefix}, but {reason.clause}", "Change the volume, or name another volume in a new claim.")
    return explain_unknown(PERSISTENTVOLUMECLAIMS, claim, "is not bound")


def _is_retained(volume: Object) -> bool:
    """Whether the volume stays reserved for a claim that was deleted."""
    phase = (volume.get("status") or {}).get("phase")
    return (phase, volume["spec"].get("persistentVolumeReclaimPolicy")) == ("Released", "Retain")


def _explain_delayed_binding(name: str, claim: Object, class_name: str) -> Search[RootCause]:
    setting, users = f"(volumeBindingMode of storageclass/{class_name})", (yield from list_claim_users(claim))
    if not users:
        return RootCause(
            f"{name} gets its volume when a pod uses it {setting}", "Create the pod that uses it.", state=State.INTENDED
        )
    pod = object_title(PODS, users[0])
    if users[0]["spec"].get("nodeName"):
        sentence = f"{name} is bound by the scheduler {setting}, which {pod} bypasses (spec.nodeName)"
        return RootCause(sentence, "Use a nodeSelector instead of spec.nodeName.")
    command = f"podium why{format_namespace_flag(claim)} {pod}"
    return RootCause(f"{name} gets its volume when {pod} is scheduled {setting}", command, state=State.INTENDED)


def _explain_missing_class(name: str, claim: Object, class_name: str) -> Search[RootCause]:
    """Explain a claim for which no volume is provisioned."""
    spec = claim["spec"]
    if not class_name and spec.get("storageClassName") is None:
        return RootCause(
            f"{name} names no storageClassName, and no StorageClass is the default",
            f"Set spec.storageClassName, or annotate a StorageClass with {DEFAULT_CLASS_ANNOTATION}=true.",
        )
    if class_name and (yield from is_missing(STORAGECLASSES, class_name)):
        known = format_names(entry["metadata"]["name"] for entry in (yield from list_objects(STORAGECLASSES)))
        return RootCause(
            f"{name} wants storageClassName {class_name}, which does not exist; there is {known}",
            "Correct spec.storageClassName in a new claim, or create the StorageClass.",
        )
    class_text = f"of class {class_name}" if class_name else "without a class"
    return RootCause(
        f"{name} waits for a PersistentVolume {class_text} that has {_format_size_and_modes(spec)} "
        "(spec.storageClassName)",
        "Create such a volume.",
    )


def _describe_unchecked_volumes(name: str, claim: Object, class_name: str, *, has_class: bool) -> RootCause:
    """What can be said about a claim that needs an existing volume, if the volumes cannot be read."""
    class_text = f"of class {class_name}" if class_name else "without a class"
    missing = f"storageclass/{class_name} does not exist, and " if class_name and not has_class else ""
    return RootCause(
        f"{name} is not bound, and the cause is not known: {missing}the PersistentVolumes could not be checked",
        f"Ask an administrator whether a volume {class_text} is free and has {_format_size_and_modes(claim['spec'])}.",
        is_known=False,
    )


def _explain_volume_mismatch(name: str, claim: Object, volumes: list[View]) -> RootCause | None:
    """Why the binder takes no volume of the claim's class; None if the class has no volume, or one that fits."""
    view = to_view(claim)
    candidates = [volume for volume in volumes if get_storage_class_name(volume) == get_storage_class_name(view)]
    candidates.sort(key=lambda volume: volume.status.get("phase") == "Bound")
    reasons = [reason for volume in candidates if (reason := explain_unusable_volume(volume, view))]
    if not candidates or len(reasons) < len(candidates):
        return None
    return RootCause(
        f"{name} fits no volume of its class: {'; '.join(reason.clause for reason in reasons[:MAX_LISTED])}",
        "Create a volume that fits, or change the request in a new claim.",
    )


def _explain_pending_expansion(name: str, claim: Object) -> Search[RootCause | None]:
    """Explains a bound claim that requests more storage than it has."""
    requested = Quantity.parse(((claim["spec"].get("resources") or {}).get("requests") or {}).get("storage", 0))
    capacity = (claim["status"].get("capacity") or {}).get("storage")
    if capacity is None or requested <= Quantity.parse(capacity):
        return None
    event = yield from find_latest_event(claim, "VolumeResizeFailed", "ExternalExpanding", "FileSystemResizeRequired")
    detail = f": {quote_event(event)}" if event is not None else ""
    return RootCause(
        f"{name} asks for {requested} (spec.resources.requests.storage) and still has {capacity}{detail}",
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
            state=State.INTENDED,
        )
    if phase == "Failed":
        return RootCause(
            f"{name} could not be reclaimed: {to_clause((volume['status']).get('message', ''))}",
            f"Remove the storage by hand, then delete {name}.",
        )
    return None


def _format_size_and_modes(spec: Object) -> str:
    size = ((spec.get("resources") or {}).get("requests") or {}).get("storage", "")
    return f"{size} and {', '.join(spec.get('accessModes') or ())}"
