"""``pods/resize``: changes the CPU and memory of containers while they run."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.core.pod_class import qos_class
from orchestrator.api.core.pod_validation import validate_changed_pod
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.admission.limit_ranger import pod_resources
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.writes.write import Write

KINDS = ("containers", "initContainers")
SIZED = ("resources", "resizePolicy")
"""The fields of a container that a resize may change."""
COMPUTE = ("cpu", "memory")
SPEC = Path("spec")


def only_resize(obj: Object, old: Object) -> None:
    """Ignore every change but that of resources. Added, renamed and reordered containers are left to validation."""
    sent, spec = obj.get("spec") or {}, dict(old["spec"])
    for kind in KINDS:
        after, before = sent.get(kind) or [], spec.get(kind) or []
        if [one.get("name") for one in after] != [one["name"] for one in before]:
            return
        if before:
            spec[kind] = [_sized(new, was) for new, was in zip(after, before, strict=True)]
    if sent.get("resources"):
        spec["resources"] = sent["resources"]
    obj["spec"] = spec


def _sized(new: Object, old: Object) -> Object:
    kept = {key: value for key, value in old.items() if key not in SIZED}
    return kept | {key: new[key] for key in SIZED if key in new}


def validate_resize(new: Object, old: Object) -> list[FieldError]:
    """The errors in a resized pod, with the texts of Kubernetes."""
    if MIRROR in (old["metadata"].get("annotations") or {}):
        return [forbidden(Path(""), "static pods cannot be resized")]
    errors = validate_changed_pod(new, old)
    known = (old.get("status") or {}).get("qosClass") or qos_class(old["spec"])
    if qos_class(new["spec"]) != known:
        errors.append(invalid(SPEC, known, "Pod QOS Class may not change as a result of resizing"))
    misplaced = list(_misplaced(new["spec"], old["spec"]))
    if misplaced:
        return [*errors, *misplaced]
    for kind in KINDS:
        for position, before in enumerate(old["spec"].get(kind) or ()):
            errors.extend(_changes(new["spec"][kind][position], before, kind, position))
    if old["spec"].get("resources"):
        whole = new["spec"].get("resources") or {}
        errors.extend(_removed(whole, old["spec"]["resources"], SPEC.child("resources"), "pod-level resource"))
    return errors


def _misplaced(new: Object, old: Object) -> Iterator[FieldError]:
    for kind in KINDS:
        after, before = new.get(kind) or [], old.get(kind) or []
        place = SPEC.child(kind)
        if len(after) != len(before):
            yield forbidden(place, f"{kind} may not be added or removed on resize")
            continue
        for position, (one, was) in enumerate(zip(after, before, strict=True)):
            if one.get("name") != was["name"]:
                text = f"{kind} may not be renamed or reordered on resize"
                yield forbidden(place.index(position).child("name"), text)


def _changes(new: Object, old: Object, kind: str, position: int) -> Iterator[FieldError]:
    after, before = new.get("resources") or {}, old.get("resources") or {}
    place = SPEC.child(kind).index(position)
    yield from _removed(after, before, place.child("resources"), "resource")
    if _without_compute(after) != _without_compute(before):
        if kind == "containers":
            yield forbidden(SPEC, "only cpu and memory resources are mutable")
        else:
            yield forbidden(place, "only cpu and memory resources for init or sidecar containers are mutable")
    restarts = any(one.get("restartPolicy") == "RestartContainer" for one in new.get("resizePolicy") or ())
    if after != before and kind == "initContainers" and old.get("restartPolicy") != "Always" and restarts:
        text = "non-sidecar init containers with a resize policy of RestartContainer cannot be resized"
        yield forbidden(place, text)


def _removed(new: Object, old: Object, place: Path, what: str) -> Iterator[FieldError]:
    for part in ("requests", "limits"):
        if (old.get(part) or {}).keys() - (new.get(part) or {}).keys():
            yield forbidden(place.child(part), f"{what} {part} cannot be removed")


def _without_compute(resources: Object) -> Object:
    left: Object = {"claims": resources.get("claims") or []}
    for part in ("requests", "limits"):
        left[part] = {key: value for key, value in (resources.get(part) or {}).items() if key not in COMPUTE}
    return left


async def check_node(storage: Storage, write: Write) -> None:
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
    given = (encoded_of(value).decode_status().get("allocatable")) or {}
    asked = pod_resources(new["spec"])["requests"]
    lacking = [_lack(item, asked[item], given.get(item, "0")) for item in COMPUTE if _exceeds(asked, given, item)]
    if lacking:
        refusal = write.forbidden(f"node didn't have enough allocatable resources: {'; '.join(lacking)}")
        refusal.status["details"]["causes"] = [{"reason": "NodeCapacity"}]
        raise refusal


def _exceeds(asked: Object, given: Object, item: str) -> bool:
    return item in asked and Quantity.parse(asked[item]) > Quantity.parse(given.get(item, "0"))


def _lack(item: str, asked: str, given: str) -> str:
    """The message for a resource request that exceeds the node's allocatable amount. CPU is given in millicores."""
    amounts = [Quantity.parse(one) for one in (asked, given)]
    numbers = [one.milli() if item == "cpu" else one.value() for one in amounts]
    return f"{item}, requested: {numbers[0]}, allocatable: {numbers[1]}"
