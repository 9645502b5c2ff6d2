"""``pods/resize``: changes the CPU and memory of containers while they run."""

from collections.abc import Iterator

from orchestrator.api.features.declared import MEMORY_VOLUME_RESIZE
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.pod.qos import qos_class
from orchestrator.api.pod.resources import default_pod_resources
from orchestrator.api.pod.validation import validate_changed_pod
from orchestrator.api.pod_totals import sum_pod_resources
from orchestrator.api.schema import Resource
from orchestrator.api.strategy import restore_user_metadata
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Write

KINDS = ("containers", "initContainers")
RESIZABLE_FIELDS = ("resources", "resizePolicy")
"""The fields of a container that a resize takes from the request. Validation refuses a changed policy."""
COMPUTE = ("cpu", "memory")
SPEC = Path("spec")


def keep_only_resize_changes(obj: Object, old: Object, resource: Resource) -> None:
    """Ignore every change but that of resources. Added, renamed and reordered containers are left to validation."""
    restore_user_metadata(obj, old)
    sent, spec = obj.get("spec") or {}, dict(old["spec"])
    for kind in KINDS:
        after, before = sent.get(kind) or [], spec.get(kind) or []
        if [container.get("name") for container in after] != [container["name"] for container in before]:
            return
        if before:
            spec[kind] = [
                _copy_resizable_fields(new, old_container) for new, old_container in zip(after, before, strict=True)
            ]
    if sent.get("resources") or ("resources" in sent and "resources" not in spec):
        spec["resources"] = sent["resources"]
    gates = list_default_gates(resource.minor) if resource.gates is None else resource.gates
    if MEMORY_VOLUME_RESIZE in gates and (sent.get("volumes") or spec.get("volumes")):
        spec["volumes"] = sent.get("volumes") or []
    default_pod_resources(spec)
    obj["spec"] = spec


def _copy_resizable_fields(new: Object, old: Object) -> Object:
    unchanged = {key: value for key, value in old.items() if key not in RESIZABLE_FIELDS}
    return unchanged | {key: new[key] for key in RESIZABLE_FIELDS if key in new}


def validate_resize(new: Object, old: Object) -> list[FieldError]:
    """The errors in a resized pod, with Kubernetes' messages."""
    if MIRROR in (old["metadata"].get("annotations") or {}):
        return [forbidden("[]", "static pods cannot be resized")]
    if (old["spec"].get("os") or {}).get("name") == "windows":
        return [forbidden("[]", "windows pods cannot be resized")]
    errors = validate_changed_pod(new, old)
    old_class = (old.get("status") or {}).get("qosClass") or qos_class(old["spec"])
    if qos_class(new["spec"]) != old_class:
        errors.append(invalid(SPEC, old_class, "Pod QOS Class may not change as a result of resizing"))
    misplaced = list(_validate_container_order(new["spec"], old["spec"]))
    if misplaced:
        return [*errors, *misplaced]
    for kind in KINDS:
        for position, before in enumerate(old["spec"].get(kind) or ()):
            errors.extend(_validate_container_resize(new["spec"][kind][position], before, kind, position))
    pod_level, old_pod_level = (pod["spec"].get("resources") or {} for pod in (new, old))
    errors.extend(_validate_none_removed(pod_level, old_pod_level, SPEC.child("resources"), "pod-level resource"))
    if {"requests", "limits"}.isdisjoint(pod_level | old_pod_level):
        if not errors and new["spec"].get("resources") != old["spec"].get("resources"):
            errors.append(forbidden(SPEC, "only cpu and memory resources are mutable"))
    elif _strip_cpu_and_memory(pod_level) != _strip_cpu_and_memory(old_pod_level):
        errors.append(forbidden(SPEC, "only cpu and memory resources are mutable at pod-level"))
    errors.extend(_validate_volume_resize(new["spec"].get("volumes") or [], old["spec"].get("volumes") or []))
    return errors


def _validate_volume_resize(new: list[Object], old: list[Object]) -> Iterator[FieldError]:
    path = SPEC.child("volumes")
    if len(new) != len(old):
        yield forbidden(path, "volumes may not be added or removed on resize")
        return
    for position, (volume, before) in enumerate(zip(new, old, strict=True)):
        place = path.index(position)
        if volume.get("name") != before["name"]:
            yield forbidden(place.child("name"), "volumes may not be renamed or reordered on resize")
        elif _strip_size_limit(volume) != _strip_size_limit(before):
            yield forbidden(place, "only sizeLimit of memory-backed emptyDir volumes is mutable on resize")
        elif volume != before and volume["emptyDir"].get("medium") != "Memory":
            text = "sizeLimit is only mutable for memory-backed emptyDir volumes"
            yield forbidden(place.child("emptyDir", "sizeLimit"), text)


def _strip_size_limit(volume: Object) -> Object:
    return volume | {"emptyDir": volume["emptyDir"] | {"sizeLimit": None}} if "emptyDir" in volume else volume


def _validate_container_order(new: Object, old: Object) -> Iterator[FieldError]:
    for kind in KINDS:
        after, before = new.get(kind) or [], old.get(kind) or []
        place = SPEC.child(kind)
        if len(after) != len(before):
            yield forbidden(place, f"{kind} may not be added or removed on resize")
            continue
        for position, (container, old_container) in enumerate(zip(after, before, strict=True)):
            if container.get("name") != old_container["name"]:
                text = f"{kind} may not be renamed or reordered on resize"
                yield forbidden(place.index(position).child("name"), text)


def _validate_container_resize(new: Object, old: Object, kind: str, position: int) -> Iterator[FieldError]:
    after, before = new.get("resources") or {}, old.get("resources") or {}
    place = SPEC.child(kind).index(position)
    yield from _validate_none_removed(after, before, place.child("resources"), "resource")
    if _strip_cpu_and_memory(after) != _strip_cpu_and_memory(before) or new.get("resizePolicy") != old.get(
        "resizePolicy"
    ):
        if kind == "containers":
            yield forbidden(SPEC, "only cpu and memory resources are mutable")
        else:
            yield forbidden(place, "only cpu and memory resources for init or sidecar containers are mutable")
    restarts = any(policy.get("restartPolicy") == "RestartContainer" for policy in new.get("resizePolicy") or ())
    if after != before and kind == "initContainers" and old.get("restartPolicy") != "Always" and restarts:
        text = "non-sidecar init containers with a resize policy of RestartContainer cannot be resized"
        yield forbidden(place, text)


def _validate_none_removed(new: Object, old: Object, place: Path, description: str) -> Iterator[FieldError]:
    for part in ("requests", "limits"):
        if (old.get(part) or {}).keys() - (new.get(part) or {}).keys():
            yield forbidden(place.child(part), f"{description} {part} cannot be removed")


def _strip_cpu_and_memory(resources: Object) -> Object:
    remaining: Object = {"claims": resources.get("claims") or []}
    for part in ("requests", "limits"):
        remaining[part] = {key: value for key, value in (resources.get(part) or {}).items() if key not in COMPUTE}
    return remaining


async def check_resize_fits_node(storage: StoreClient, write: Write) -> None:
    """PodResizeValidator: refuses what the node of the pod could never give. Raises Forbidden."""
    new, old = write.new, write.old
    if new is None or old is None or new["metadata"].get("generation") == old["metadata"].get("generation"):
        return
    name = new["spec"].get("nodeName")
    if not name:
        return
    value = (await storage.get([object_key("", "nodes", "", name)])).values[0]
    if value is None:
        raise write.forbidden(f'node "{name}" not found')
    node = to_encoded_object(value).decode()
    system = (node["metadata"].get("labels") or {}).get("kubernetes.io/os", "linux")
    if system != "linux":
        error = write.forbidden(f'pod resize is only supported on linux nodes, node "{name}" is "{system}"')
        error.status["details"]["causes"] = [{"reason": "UnsupportedPlatform"}]
        raise error
    allocatable = (node.get("status") or {}).get("allocatable") or {}
    requests = sum_pod_resources(new["spec"])["requests"]
    lacking = [
        _format_shortage(item, requests[item], allocatable.get(item, "0"))
        for item in COMPUTE
        if _exceeds_allocatable(requests, allocatable, item)
    ]
    if lacking:
        error = write.forbidden(f"node didn't have enough allocatable resources: {'; '.join(lacking)}")
        error.status["details"]["causes"] = [{"reason": "NodeCapacity"}]
        raise error


def _exceeds_allocatable(requests: Object, allocatable: Object, item: str) -> bool:
    return item in requests and Quantity.parse(requests[item]) > Quantity.parse(allocatable.get(item, "0"))


def _format_shortage(item: str, requested: str, allocatable: str) -> str:
    """The message for a resource request that exceeds the node's allocatable amount. CPU is given in millicores."""
    amounts = [Quantity.parse(amount) for amount in (requested, allocatable)]
    numbers = [amount.milli() if item == "cpu" else amount.value() for amount in amounts]
    return f"{item}, requested: {numbers[0]}, allocatable: {numbers[1]}"
