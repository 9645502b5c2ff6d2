"""Defaults, validation and table columns of ``resource.k8s.io``: dynamic resource allocation."""

from __future__ import annotations

from typing import Any

from orchestrator.api.cells import age_of, columns, name_and_age, name_of
from orchestrator.api.devices.claims import claim_errors, class_errors, template_errors
from orchestrator.api.devices.slices import slice_changes, slice_errors
from orchestrator.api.devices.status import drop_deallocated, status_errors
from orchestrator.api.devices.taints import rule_errors
from orchestrator.api.kind_warnings import UpdateWarningRules
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, immutable
from orchestrator.apimachinery.timestamps import age

GROUP = "resource.k8s.io"


def _default_requests(spec: Object) -> None:
    setdefault(spec, "devices", {})
    for request in spec["devices"].setdefault("requests", None) or ():
        if request.get("exactly") is not None:
            _default_request(request["exactly"])
        for each in request.get("firstAvailable") or ():
            _default_request(each)


def _default_request(request: Object) -> None:
    request.pop("derivedAttributes", None)  # this field is behind a feature gate
    if not request.get("allocationMode"):
        request["allocationMode"] = "ExactCount"
    if request["allocationMode"] == "ExactCount":
        setdefault(request, "count", 1)
    for toleration in request.get("tolerations") or ():
        toleration["operator"] = toleration.get("operator") or "Equal"


def _default_claim(obj: Object) -> None:
    _default_requests(obj.setdefault("spec", {}))


def _default_spec(obj: Object) -> None:
    setdefault(obj, "spec", {})


def _default_slice(obj: Object) -> None:
    if pool := (obj.get("spec") or {}).get("pool"):
        pool.setdefault("generation", 0)


def _keep_date(new: Object, old: Object) -> None:
    """A taint without ``timeAdded`` inherits it from the old taint."""
    if taint := new["spec"].get("taint"):
        setdefault(taint, "timeAdded", (old["spec"].get("taint") or {}).get("timeAdded"))


def _default_template(obj: Object) -> None:
    inner = obj.setdefault("spec", {})
    inner.setdefault("metadata", {})
    _default_requests(inner.setdefault("spec", {}))


def _spec_fixed(new: Object, old: Object) -> list[FieldError]:
    if not spec_changed(new, old) or (_asks_nothing(new) and _asks_nothing(old)):
        return []
    return immutable("spec", new.get("spec"), old.get("spec"))


def _asks_nothing(claim: Object) -> bool:
    """Whether the spec has only an empty list of requests, which may be written as null."""
    return claim.get("spec") in ({"devices": {"requests": None}}, {"devices": {"requests": []}})


def _state(obj: Object) -> str:
    deleting, status = obj["metadata"].get("deletionTimestamp"), obj.get("status") or {}
    words = ["deleted"] if deleting else []
    if not status.get("allocation"):
        return ",".join(words or ["pending"])
    words.append("allocated")
    if status.get("reservedFor"):
        words.append("reserved")
    return ",".join(words)


def _claim_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), _state(obj), age_of(obj, now)]


def _drop_disabled(obj: Object) -> None:
    """Drops the fields of a ResourceSlice that are behind feature gates."""
    spec = obj.get("spec") or {}
    for key in ("partitionTypeAttribute", "skipNodeOperations"):
        spec.pop(key, None)
    for device in spec.get("devices") or ():
        device.pop("nodeAllocatableResources", None)
        for consumption in device.get("consumesCounters") or ():
            consumption.pop("compatibilityGroups", None)
        for attribute in (device.get("attributes") or {}).values():
            for key in ("bools", "ints", "strings", "versions"):
                attribute.pop(key, None)


def _update_slice(new: Object, old: Object) -> None:
    """As upstream, the generation also counts a change of fields that are then dropped."""
    if spec_changed(new, old):
        _drop_disabled(new)
        if not spec_changed(new, old):
            new["metadata"]["generation"] = (old["metadata"].get("generation") or 0) + 1


def _slice_warnings(obj: Object) -> list[str]:
    driver = (obj.get("spec") or {}).get("driver") or ""
    if driver == driver.lower():
        return []
    return [f'spec.driver: driver names should be lowercase; "{driver}" contains uppercase characters']


def _rule_row(obj: Object, now: float) -> list[Any]:
    taint = (obj.get("spec") or {}).get("taint") or {}
    added = age(taint["timeAdded"], now) if taint.get("timeAdded") else ""
    return [name_of(obj), *(taint.get(key) or "" for key in ("key", "value", "effect")), added, age_of(obj, now)]


def _slice_fields(obj: Object) -> dict[str, str]:
    spec = obj.get("spec") or {}
    return {"spec.nodeName": spec.get("nodeName") or "", "spec.driver": spec.get("driver") or ""}


def _slice_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    pool = (spec.get("pool") or {}).get("name") or ""
    return [name_of(obj), spec.get("nodeName") or "", spec.get("driver") or "", pool, age_of(obj, now)]


RULES = (
    Rules(
        group=GROUP,
        kind="ResourceClaim",
        has_status=True,
        default=_default_claim,
        status=drop_deallocated,
        check_new=claim_errors,
        check_update=_spec_fixed,
        check_status=status_errors,
        columns=columns("Name", "State", "Age"),
        row=_claim_row,
    ),
    Rules(
        group=GROUP,
        kind="ResourceClaimTemplate",
        default=_default_template,
        check=template_errors,
        check_update=_spec_fixed,
        columns=columns("Name", "Age"),
        row=name_and_age,
    ),
    Rules(
        group=GROUP,
        kind="DeviceClass",
        namespaced=False,
        default=_default_spec,
        check=class_errors,
        counts=spec_changed,
        columns=columns("Name", "Age"),
        row=name_and_age,
    ),
    UpdateWarningRules(
        group=GROUP,
        kind="ResourceSlice",
        default=_default_slice,
        create=_drop_disabled,
        update=_update_slice,
        warn=_slice_warnings,
        warn_update=lambda new, _old: _slice_warnings(new),
        namespaced=False,
        counts=spec_changed,
        index=("spec.nodeName",),
        own_fields=_slice_fields,
        check=slice_errors,
        check_update=slice_changes,
        columns=columns("Name", "Node", "Driver", "Pool", "Age"),
        row=_slice_row,
    ),
    Rules(
        group=GROUP,
        kind="DeviceTaintRule",
        namespaced=False,
        has_status=True,
        counts=spec_changed,
        update=_keep_date,
        unconditional_update=False,
        default=_default_spec,
        check=rule_errors,
        columns=columns("Name", "Key", "Value", "Effect", "TimeAdded", "Age"),
        row=_rule_row,
    ),
)
