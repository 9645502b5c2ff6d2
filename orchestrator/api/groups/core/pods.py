"""Defaults, validation and table columns of Pod and PodTemplate."""

import re
from typing import Any

import msgspec

from orchestrator.api.groups.core.pod_table import POD_COLUMNS, build_pod_row, decode_pod_for_row, pod_row_conditions
from orchestrator.api.groups.core.warnings import make_template_warning_collector, pod_warnings
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.kind_warnings import warn_noncanonical_address
from orchestrator.api.pod.app_armor import copy_app_armor_annotations, list_copy_warnings
from orchestrator.api.pod.defaults import default_pod, default_pod_status, default_template
from orchestrator.api.pod.label_keys import merge_label_keys
from orchestrator.api.pod.qos import qos_class
from orchestrator.api.pod.resources import default_pod_resources
from orchestrator.api.pod.status_validation import validate_pod_status
from orchestrator.api.pod.update_validation import validate_pod_update
from orchestrator.api.pod.validation import validate_create_only_rules, validate_pod, validate_template
from orchestrator.api.strategy import spec_changed
from orchestrator.api.table_cells import build_container_cells, format_labels, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path

_CONTAINER_STATUS_ZEROS = (("name", ""), ("ready", False), ("restartCount", 0), ("image", ""), ("imageID", ""))


def _build_pending_status(pod: Object) -> Object:
    spec = pod["spec"]
    status: Object = {"phase": "Pending"}
    if spec.get("schedulingGates"):
        status["conditions"] = [
            {
                "type": "PodScheduled",
                "status": "False",
                "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
                "lastProbeTime": None,
                "lastTransitionTime": pod["metadata"].get("creationTimestamp"),
            }
        ]
    status["qosClass"] = qos_class(spec)
    return status


def _prepare_for_create(pod: Object) -> None:
    merge_label_keys(pod)
    copy_app_armor_annotations(pod)
    if "resources" in (spec := pod["spec"]):
        default_pod_resources(spec)
        pod["status"]["qosClass"] = qos_class(spec)


def _keep_pod_resources(new: Object, old: Object) -> None:
    """An update that omits ``spec.resources`` keeps them, because older clients do not know the field."""
    if "resources" in old["spec"]:
        new["spec"].setdefault("resources", old["spec"]["resources"])


def _fill_status_defaults(obj: Object) -> None:
    """Add Go's zero values to conditions and container statuses, and complete ``podIP`` and ``podIPs``."""
    status = obj.get("status")
    if not status:
        return
    for condition in status.get("conditions") or ():
        for key in ("lastProbeTime", "lastTransitionTime"):
            if key not in condition:
                condition[key] = None
        if "status" not in condition:
            condition["status"] = ""
    for key in ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"):
        for container in status.get(key) or ():
            for name, zero in _CONTAINER_STATUS_ZEROS:
                if name not in container:
                    container[name] = zero
            for part in ("state", "lastState"):
                if part not in container:
                    container[part] = {}
                elif container[part].get("running") == {}:
                    container[part]["running"] = {"startedAt": None}
    default_pod_status(status)


def _prepare_for_status_update(new: Object, old: Object) -> None:
    """Prepares a status update: keeps the stored owners, and the parts of the status that older clients omit."""
    meta, old_meta = new["metadata"], old["metadata"]
    if "ownerReferences" in old_meta:
        meta["ownerReferences"] = old_meta["ownerReferences"]
    else:
        meta.pop("ownerReferences", None)
    status, old_status = new.setdefault("status", {}), old.get("status") or {}
    for key in ("qosClass", "observedGeneration"):
        if not status.get(key) and old_status.get(key):
            status[key] = old_status[key]
    for key in ("resourceClaimStatuses", "extendedResourceClaimStatus", "nodeAllocatableResourceClaimStatuses"):
        if key not in status and key in old_status:
            status[key] = old_status[key]
    observed = {stored.get("type"): stored.get("observedGeneration") for stored in old_status.get("conditions") or ()}
    for condition in status.get("conditions") or ():
        if not condition.get("observedGeneration") and (generation := observed.get(condition.get("type"))):
            condition["observedGeneration"] = generation


def _collect_status_warnings(pod: Object) -> list[str]:
    return [
        warning
        for key in ("podIPs", "hostIPs")
        for position, address in enumerate(pod["status"].get(key) or ())
        if ":" in (ip := address.get("ip") or "")
        for warning in warn_noncanonical_address(ip, Path("status", key).index(position).child("ip"))
    ]


class _PodIpStatus(msgspec.Struct):
    podIP: str = ""


_is_plain_ipv4 = re.compile(r"(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}").fullmatch
_decode_pod_ip_status = msgspec.msgpack.Decoder(_PodIpStatus).decode


def _read_pod_ip(status: bytes) -> str:
    """The ``podIP`` of an encoded status if it is obviously valid, otherwise ""."""
    address = _decode_pod_ip_status(status).podIP
    return address if _is_plain_ipv4(address) else ""


def grace_seconds(pod: Object, requested: int | None) -> int:
    """Seconds before a deleted pod may be removed: as requested, or from its spec. 0 if unscheduled or finished."""
    spec = pod.get("spec") or {}
    if not spec.get("nodeName") or (pod.get("status") or {}).get("phase") in ("Failed", "Succeeded"):
        return 0
    seconds = requested if requested is not None else spec.get("terminationGracePeriodSeconds")
    if seconds is None:
        return 0
    return 1 if seconds < 0 else int(seconds)


def pod_selectable_fields(pod: Object) -> dict[str, str]:
    spec, status = pod.get("spec") or {}, pod.get("status") or {}
    addresses = status.get("podIPs")
    return {
        "spec.nodeName": spec.get("nodeName") or "",
        "spec.restartPolicy": spec.get("restartPolicy") or "",
        "spec.schedulerName": spec.get("schedulerName") or "",
        "spec.serviceAccountName": spec.get("serviceAccountName") or "",
        "spec.hostNetwork": "true" if spec.get("hostNetwork") else "false",
        "status.phase": status.get("phase") or "",
        "status.podIP": addresses[0].get("ip", "") if addresses else "",
        "status.nominatedNodeName": status.get("nominatedNodeName") or "",
    }


def _default_pod_template(obj: Object) -> None:
    default_template(obj.setdefault("template", {}))


def _build_template_row(obj: Object, now: float) -> list[Any]:
    template = obj.get("template") or {}
    labels = (template.get("metadata") or {}).get("labels")
    return [name_of(obj), *build_container_cells(template.get("spec")), format_labels(labels)]


RULES = (
    WorkloadRules(
        group="",
        kind="Pod",
        has_status=True,
        initial_status=_build_pending_status,
        bumps_generation=spec_changed,
        indexed_fields=("spec.nodeName",),
        default=default_pod,
        on_create=_prepare_for_create,
        on_update=_keep_pod_resources,
        on_status_update=_prepare_for_status_update,
        check=validate_pod,
        check_new=validate_create_only_rules,
        check_status=validate_pod_status,
        warn=pod_warnings,
        warn_before_create=list_copy_warnings,
        warn_status=_collect_status_warnings,
        fill_status=_fill_status_defaults,
        check_update=validate_pod_update,
        read_status_ip=_read_pod_ip,
        selectable_fields=pod_selectable_fields,
        columns=POD_COLUMNS,
        row=build_pod_row,
        decode_for_row=decode_pod_for_row,
        row_conditions=pod_row_conditions,
        grace_seconds=grace_seconds,
    ),
    WorkloadRules(
        group="",
        kind="PodTemplate",
        bumps_generation=lambda new, old: new.get("template") != old.get("template"),
        default=_default_pod_template,
        warn=make_template_warning_collector("template"),
        check=lambda obj: validate_template(obj.get("template") or {}, Path("template")),
        columns=parse_columns("Name", "Containers", "Images", "Pod Labels"),
        row=_build_template_row,
    ),
)
