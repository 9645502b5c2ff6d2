"""Defaults, validation and table columns of ``resource.k8s.io``: dynamic resource allocation."""

from typing import Any

from orchestrator.api.groups.devices.claims import (
    validate_device_class,
    validate_resource_claim,
    validate_resource_claim_template,
)
from orchestrator.api.groups.devices.slices import validate_resource_slice, validate_slice_update
from orchestrator.api.groups.devices.status import drop_deallocated, validate_resource_claim_status
from orchestrator.api.groups.devices.taints import validate_taint_rule
from orchestrator.api.kind_warnings import UpdateWarningRules
from orchestrator.api.status_conditions import validate_conditions
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.table_cells import build_name_age_row, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, too_many, validate_immutable
from orchestrator.apimachinery.timestamps import format_age

MAX_TAINT_RULE_CONDITIONS = 8

GROUP = "resource.k8s.io"


def _set_claim_spec_defaults(spec: Object) -> None:
    setdefault(spec, "devices", {})
    for request in spec["devices"].setdefault("requests", None) or ():
        if request.get("exactly") is not None:
            _set_device_request_defaults(request["exactly"])
        for alternative in request.get("firstAvailable") or ():
            _set_device_request_defaults(alternative)


def _set_device_request_defaults(request: Object) -> None:
    if not request.get("allocationMode"):
        request["allocationMode"] = "ExactCount"
    if request["allocationMode"] == "ExactCount":
        setdefault(request, "count", 1)
    for toleration in request.get("tolerations") or ():
        toleration["operator"] = toleration.get("operator") or "Equal"


def _set_claim_defaults(obj: Object) -> None:
    _set_claim_spec_defaults(obj.setdefault("spec", {}))


def _ensure_spec(obj: Object) -> None:
    setdefault(obj, "spec", {})


def _set_slice_defaults(obj: Object) -> None:
    if pool := (obj.get("spec") or {}).get("pool"):
        pool.setdefault("generation", 0)
    spec = obj.get("spec") or {}
    devices = spec.get("devices") or ()
    counter_sets = [
        *(spec.get("sharedCounters") or ()),
        *(used for device in devices for used in device.get("consumesCounters") or ()),
    ]
    for amounts in (
        *(device.get("capacity") for device in devices),
        *(entry.get("counters") for entry in counter_sets),
    ):
        for amount in (amounts or {}).values():
            setdefault(amount, "value", "0")


def _inherit_taint_time(new: Object, old: Object) -> None:
    """A taint without ``timeAdded`` inherits it from the old taint."""
    if taint := new["spec"].get("taint"):
        setdefault(taint, "timeAdded", (old["spec"].get("taint") or {}).get("timeAdded"))


def _set_claim_template_defaults(obj: Object) -> None:
    inner = obj.setdefault("spec", {})
    inner.setdefault("metadata", {})
    _set_claim_spec_defaults(inner.setdefault("spec", {}))


def _validate_spec_unchanged(new: Object, old: Object) -> list[FieldError]:
    if not spec_changed(new, old) or (_has_no_requests(new) and _has_no_requests(old)):
        return []
    return validate_immutable("spec", new.get("spec"), old.get("spec"))


def _validate_taint_rule_status(new: Object, old: Object) -> list[FieldError]:
    count = len((new.get("status") or {}).get("conditions") or ())
    errors = validate_conditions(new, old)
    if count > MAX_TAINT_RULE_CONDITIONS:
        errors.append(too_many("status.conditions", count, MAX_TAINT_RULE_CONDITIONS))
    return errors


def _has_no_requests(claim: Object) -> bool:
    """Whether the spec has only an empty list of requests, which may be written as null."""
    return claim.get("spec") in ({"devices": {"requests": None}}, {"devices": {"requests": []}})


def _format_claim_state(obj: Object) -> str:
    deleting, status = obj["metadata"].get("deletionTimestamp"), obj.get("status") or {}
    states = ["deleted"] if deleting else []
    if not status.get("allocation"):
        return ",".join(states or ["pending"])
    states.append("allocated")
    if status.get("reservedFor"):
        states.append("reserved")
    return ",".join(states)


def _build_claim_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), _format_claim_state(obj), format_object_age(obj, now)]


def _collect_slice_warnings(obj: Object) -> list[str]:
    driver = (obj.get("spec") or {}).get("driver") or ""
    if driver == driver.lower():
        return []
    return [f'spec.driver: driver names should be lowercase; "{driver}" contains uppercase characters']


def _build_taint_rule_row(obj: Object, now: float) -> list[Any]:
    taint = (obj.get("spec") or {}).get("taint") or {}
    added = format_age(taint["timeAdded"], now) if taint.get("timeAdded") else ""
    return [
        name_of(obj),
        *(taint.get(key) or "" for key in ("key", "value", "effect")),
        added,
        format_object_age(obj, now),
    ]


def _get_slice_selectable_fields(obj: Object) -> dict[str, str]:
    spec = obj.get("spec") or {}
    return {
        "spec.nodeName": spec.get("nodeName") or "",
        "spec.driver": spec.get("driver") or "",
        "spec.pool.name": (spec.get("pool") or {}).get("name") or "",
    }


def _build_slice_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    pool = (spec.get("pool") or {}).get("name") or ""
    return [name_of(obj), spec.get("nodeName") or "", spec.get("driver") or "", pool, format_object_age(obj, now)]


RULES = (
    Rules(
        group=GROUP,
        kind="ResourceClaim",
        has_status=True,
        default=_set_claim_defaults,
        on_status_update=drop_deallocated,
        check_new=validate_resource_claim,
        check_update=_validate_spec_unchanged,
        check_status=validate_resource_claim_status,
        columns=parse_columns("Name", "State", "Age"),
        row=_build_claim_row,
    ),
    Rules(
        group=GROUP,
        kind="ResourceClaimTemplate",
        default=_set_claim_template_defaults,
        check=validate_resource_claim_template,
        check_update=_validate_spec_unchanged,
        columns=parse_columns("Name", "Age"),
        row=build_name_age_row,
    ),
    Rules(
        group=GROUP,
        kind="DeviceClass",
        namespaced=False,
        default=_ensure_spec,
        check=validate_device_class,
        bumps_generation=spec_changed,
        columns=parse_columns("Name", "Age"),
        row=build_name_age_row,
    ),
    UpdateWarningRules(
        group=GROUP,
        kind="ResourceSlice",
        default=_set_slice_defaults,
        counts_dropped_changes=True,
        warn=_collect_slice_warnings,
        warn_update=lambda new, _old: _collect_slice_warnings(new),
        namespaced=False,
        bumps_generation=spec_changed,
        indexed_fields=("spec.nodeName",),
        selectable_fields=_get_slice_selectable_fields,
        check=validate_resource_slice,
        check_update=validate_slice_update,
        columns=parse_columns("Name", "Node", "Driver", "Pool", "Age"),
        row=_build_slice_row,
    ),
    Rules(
        group=GROUP,
        kind="DeviceTaintRule",
        namespaced=False,
        has_status=True,
        bumps_generation=spec_changed,
        on_update=_inherit_taint_time,
        unconditional_update=False,
        default=_ensure_spec,
        check=validate_taint_rule,
        check_status=_validate_taint_rule_status,
        columns=parse_columns("Name", "Key", "Value", "Effect", "TimeAdded", "Age"),
        row=_build_taint_rule_row,
    ),
)
