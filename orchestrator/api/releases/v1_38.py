"""What Kubernetes 1.38 validates differently from 1.37, and its new warnings."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from orchestrator.api.features.fields import CLAIM_SPEC, EMBEDDED_SPECS, POD_SPEC
from orchestrator.api.groups.devices.names import validate_qualified_name
from orchestrator.api.pod.update_validation import MUTABLE_FIELDS_MESSAGE
from orchestrator.api.strategy import Rules, spec_changed
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    required,
    too_many,
)
from orchestrator.apimachinery.names import check_label_key
from orchestrator.apimachinery.quantity import Quantity, QuantityError

Check = Callable[[Object], Iterator[FieldError]]

WORKLOAD_ANNOTATIONS = ("scheduling.k8s.io/workload-name", "scheduling.k8s.io/group-template-name")
"""They place the pods of an object in the Workload of another controller."""
PARENT_ANNOTATION = "scheduling.k8s.io/parent-compositepodgroup"
IMMUTABLE_ANNOTATIONS = {
    "Deployment": WORKLOAD_ANNOTATIONS,
    "ReplicaSet": WORKLOAD_ANNOTATIONS,
    "Job": (*WORKLOAD_ANNOTATIONS, PARENT_ANNOTATION),
}
MORE_MUTABLE_FIELDS = (
    ",`spec.schedulingGates` (only deletions of existing scheduling gates)"
    ",`spec.nodeSelector` (only additions, and only while the pod has scheduling gates)"
    ",`spec.affinity.nodeAffinity` (only while the pod has scheduling gates)"
)
MAX_PREEMPTION_OWNERS = 20
_SEMVER = "must be a string compatible with semver.org spec 2.0.0"
_SEMVER_WITH_LIMIT = f"{_SEMVER}, with at most 18 digits in numbers"
_has_long_number = re.compile(r"[^+]*?(?:^|\.|^[\d.]+-)\d{19,}(?:$|[.+-])").match
_EMPTY_CONTAINER = " (in container '')"
"""The CEL library of this release leaves it out of its messages."""
_ANNOTATIONS = Path("metadata", "annotations")


def revise_rules(rules: Rules, gates: frozenset[str]) -> Rules:
    checks = list(_ADDED_CHECKS.get(rules.kind, ()))
    if rules.kind in EMBEDDED_SPECS[POD_SPEC]:
        checks.append(partial(_forbid_pod_network, rules.kind))
        if "PodLevelResourcesFixInitContainerLimits" in gates:
            checks.append(partial(_check_init_container_limits, rules.kind))
    if rules.kind in EMBEDDED_SPECS[CLAIM_SPEC]:
        checks.append(partial(_check_requested_capacities, rules.kind))
    if rules.kind == "ClusterTrustBundle":
        rules = replace(rules, bumps_generation=spec_changed)
    warn = _warn_empty_device_selector if rules.kind == "DeviceTaintRule" else rules.warn
    return replace(rules, warn=warn, revise_errors=partial(_revise_errors, rules.kind, checks))


def _revise_errors(
    kind: str, checks: Sequence[Check], errors: list[FieldError], new: Object, old: Object | None
) -> list[FieldError]:
    """An update may keep what the stored object already has, because an earlier version accepted it."""
    errors = [_reword_error(error, new) for error in errors]
    for check in checks:
        if added := list(check(new)):
            stored = [] if old is None else list(check(old))
            errors += [error for error in added if error not in stored]
    if old is not None:
        after, before = (obj["metadata"].get("annotations") or {} for obj in (new, old))
        errors += [
            invalid(_ANNOTATIONS.key(key), after.get(key, ""), IMMUTABLE)
            for key in IMMUTABLE_ANNOTATIONS.get(kind, ())
            if after.get(key) != before.get(key)
        ]
    return errors


def _reword_error(error: FieldError, obj: Object) -> FieldError:
    if error.detail.startswith(MUTABLE_FIELDS_MESSAGE):
        changes = error.detail.removeprefix(MUTABLE_FIELDS_MESSAGE)
        return forbidden(error.field, MUTABLE_FIELDS_MESSAGE + MORE_MUTABLE_FIELDS + changes)
    if error.detail == _SEMVER:
        return invalid(error.field, error.bad_value, _SEMVER_WITH_LIMIT)
    if _EMPTY_CONTAINER in error.detail:
        return FieldError(error.type, error.field, error.bad_value, error.detail.replace(_EMPTY_CONTAINER, ""))
    match obj.get("kind"), error.field:
        case (_, "metadata.uid") | ("Secret", "type") | ("RoleBinding" | "ClusterRoleBinding", "roleRef") if (
            error.detail == IMMUTABLE
        ):
            return invalid(error.field, None, IMMUTABLE)
        case "PriorityClass", "value" if error.detail == "may not be changed in an update.":
            return invalid(error.field, obj.get("value") or 0, IMMUTABLE)
        case "CSIDriver", "spec.attachedRequired":
            return invalid("spec.attachRequired", error.bad_value, error.detail)
        case "CSIStorageCapacity", "storageClassName" if not obj.get("storageClassName"):
            return required(error.field)
        case "Node", "spec.podCIDRs" if not obj["spec"].get("podCIDRs"):
            return invalid(error.field, None, "field cannot be cleared once set")
    return error


def _locate(obj: Object, keys: str) -> tuple[Object, Path]:
    """The value at a dotted path, which is empty if it is missing, and the path for its errors."""
    for key in keys.split("."):
        obj = obj.get(key) or {}
    return obj, Path(*keys.split("."))


def _forbid_pod_network(kind: str, obj: Object) -> Iterator[FieldError]:
    spec, path = _locate(obj, EMBEDDED_SPECS[POD_SPEC][kind])
    if spec.get("podNetwork") is not None:
        yield forbidden(path.child("podNetwork"), "the NetworkIsolatedPods feature gate is disabled")


def _check_init_container_limits(kind: str, obj: Object) -> Iterator[FieldError]:
    spec, path = _locate(obj, EMBEDDED_SPECS[POD_SPEC][kind])
    pod_limits = _locate(spec, "resources.limits")[0]
    for position, container in enumerate(spec.get("initContainers") or () if pod_limits else ()):
        for name, limit in _locate(container, "resources.limits")[0].items():
            if name in pod_limits and _exceeds(limit, pod_limits[name]):
                place = path.child("initContainers").index(position).child("resources", "limits").key(name)
                yield invalid(place, str(limit), f"must be less than or equal to pod limits of {pod_limits[name]}")


def _exceeds(amount: str, limit: str) -> bool:
    try:
        return Quantity.parse(amount) > Quantity.parse(limit)
    except QuantityError:
        return False  # The validation of the quantity itself reports this error.


def _check_workload_annotations(metadata_keys: str, obj: Object) -> Iterator[FieldError]:
    annotations, path = _locate(obj, f"{metadata_keys}.annotations")
    if any(key in annotations for key in WORKLOAD_ANNOTATIONS):
        text = f"must be set to a non-empty value when {' or '.join(WORKLOAD_ANNOTATIONS)} is set"
        yield from (required(path.key(key), text) for key in WORKLOAD_ANNOTATIONS if not annotations.get(key))


def _check_capacity_name(name: str, path: Path) -> list[FieldError]:
    if name.count("/") > 1:
        return [invalid(path, name, "must not contain more than one slash")]
    return validate_qualified_name(name, path)


def _check_requested_capacities(kind: str, obj: Object) -> Iterator[FieldError]:
    devices, path = _locate(obj, f"{EMBEDDED_SPECS[CLAIM_SPEC][kind]}.devices")
    for position, request in enumerate(devices.get("requests") or ()):
        place = path.child("requests").index(position)
        alternatives = enumerate(request.get("firstAvailable") or ())
        options = [(option, place.child("firstAvailable").index(index)) for index, option in alternatives]
        for option, option_path in [*options, (request.get("exactly") or {}, place.child("exactly"))]:
            for name in _locate(option, "capacity.requests")[0]:
                yield from _check_capacity_name(name, option_path.child("capacity", "requests"))


def _check_devices(obj: Object) -> Iterator[FieldError]:
    spec, path = _locate(obj, "spec")
    for position, device in enumerate(spec.get("devices") or ()):
        place = path.child("devices").index(position)
        for name, attribute in (device.get("attributes") or {}).items():
            if _has_long_number(version := attribute.get("version") or ""):
                yield invalid(place.child("attributes").key(name).child("version"), version, _SEMVER_WITH_LIMIT)
        if spec.get("perDeviceNodeSelection") and device.get("nodeSelector") is not None:
            terms = device["nodeSelector"].get("nodeSelectorTerms")
            if len(terms or ()) != 1:
                text = "must have exactly one node selector term"
                yield invalid(place.child("nodeSelector", "nodeSelectorTerms"), terms, text)


def _check_device_selector(obj: Object) -> Iterator[FieldError]:
    selector, path = _locate(obj, "spec.deviceSelector")
    if selector.get("all") is False:
        yield invalid(path.child("all"), False, "must not be equal to false")
    if "all" in selector:
        narrowing = (key for key in ("driver", "pool", "device") if key in selector)
        yield from (forbidden(path.child(key), "may not be set when all is set") for key in narrowing)


def _check_preemption_policy(node: Object) -> Iterator[FieldError]:
    policy, path = _locate(node, "spec.podPreemptionPolicy")
    owners, path = policy.get("disableResizePreemption") or (), path.child("disableResizePreemption")
    if len(owners) > MAX_PREEMPTION_OWNERS:
        yield too_many(path, len(owners), MAX_PREEMPTION_OWNERS)
        return
    for position, owner, is_repeat in enumerate_repeats(owners):
        if is_repeat:
            yield duplicate(path.index(position), owner)
        yield from (invalid(path.index(position), owner, text) for text in check_label_key(owner))


def _warn_empty_device_selector(rule: Object) -> list[str]:
    if rule["spec"].get("deviceSelector") != {}:
        return []
    return [
        "spec.deviceSelector: an empty selector matches every device from every driver in the cluster; "
        "set `all: true` to make this explicit and silence this warning"
    ]


_ADDED_CHECKS: dict[str, tuple[Check, ...]] = {
    **dict.fromkeys(IMMUTABLE_ANNOTATIONS, (partial(_check_workload_annotations, "metadata"),)),
    "CronJob": (partial(_check_workload_annotations, "spec.jobTemplate.metadata"),),
    "DeviceTaintRule": (_check_device_selector,),
    "Node": (_check_preemption_policy,),
    "ResourceSlice": (_check_devices,),
}
