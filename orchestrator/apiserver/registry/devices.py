"""What the kinds of ``resource.k8s.io`` need of the server: the time of taints, and the label for admin access."""

from collections.abc import Iterator

from orchestrator.api.groups.devices.allocation import allocation_results
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, forbidden
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

GROUP = "resource.k8s.io"
ADMIN_LABEL = "resource.kubernetes.io/admin-access"


def admit_device_write(mirror: ObjectMirror, write: Write) -> None:
    """Set the times of device taints, and check admin access.

    Raises ``StatusError`` for admin access in a namespace that does not allow it.
    """
    new, old, kind = write.new, write.old, write.resource.kind
    assert new is not None
    if kind == "DeviceTaintRule" and not write.call.subresource:
        _set_rule_taint_time(new, old, rfc3339(write.call.now))
    elif kind == "ResourceSlice":
        _set_slice_taint_times(new, old, rfc3339(write.call.now))
    elif kind in ("ResourceClaim", "ResourceClaimTemplate"):
        path = next(
            _iter_admin_access_requests(new, kind) if old is None else _iter_admin_access_grants(new, old), None
        )
        namespace = mirror.get(object_key("", "namespaces", "", write.call.namespace))
        labels = (namespace["metadata"].get("labels") if namespace is not None else None) or {}
        if path is not None and labels.get(ADMIN_LABEL) != "true":
            text = f"admin access to devices requires the `{ADMIN_LABEL}: true` label on the containing namespace"
            raise errors.invalid(GROUP, kind, new["metadata"].get("name") or "", [forbidden(path, text)])


def _iter_admin_access_requests(obj: Object, kind: str) -> Iterator[Path]:
    spec = obj["spec"] if kind == "ResourceClaim" else obj["spec"]["spec"]
    for index, request in enumerate(spec["devices"].get("requests") or ()):
        if (request.get("exactly") or {}).get("adminAccess"):
            yield Path("spec").child("devices", "requests").index(index).child("adminAccess")


def _iter_admin_access_grants(new: Object, old: Object) -> Iterator[Path]:
    after, before = (allocation_results((obj.get("status") or {}).get("allocation")) for obj in (new, old))
    if not any(result.get("adminAccess") for result in before):
        path = Path("status").child("allocation", "devices", "results")
        yield from (
            path.index(index).child("adminAccess")
            for index, allocated in enumerate(after)
            if allocated.get("adminAccess")
        )


def _set_rule_taint_time(new: Object, old: Object | None, now: str) -> None:
    """Set the taint's ``timeAdded`` to now if it is missing, or if the effect changed and the client kept the time."""
    taint = new["spec"].get("taint") or {}
    before = (old["spec"].get("taint") or {}) if old is not None else {}
    changed = taint.get("effect") != before.get("effect") and taint.get("timeAdded") == before.get("timeAdded")
    if changed or not taint.get("timeAdded"):
        taint["timeAdded"] = now


def _set_slice_taint_times(new: Object, old: Object | None, now: str) -> None:
    """Set the missing ``timeAdded`` of a ResourceSlice's taints. An existing taint keeps its time, so that a driver's
    updates do not postpone an eviction."""
    before = {place: taint.get("timeAdded") for place, taint in _iter_device_taints(old or {})}
    for place, taint in _iter_device_taints(new):
        if not taint.get("timeAdded"):
            taint["timeAdded"] = before.get(place) or now


def _iter_device_taints(obj: Object) -> Iterator[tuple[tuple[object, ...], Object]]:
    for device in (obj.get("spec") or {}).get("devices") or ():
        for taint in device.get("taints") or ():
            yield (device.get("name"), taint.get("key"), taint.get("value"), taint.get("effect")), taint
