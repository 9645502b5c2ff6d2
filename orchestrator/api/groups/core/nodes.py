"""Defaults, validation and table columns of Node."""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from orchestrator.api.codec.zeros import fill_object_zero_values, fill_status_zero_values
from orchestrator.api.groups.core.resource_names import validate_resource_amount
from orchestrator.api.kind_warnings import warn_noncanonical_addresses
from orchestrator.api.pod.defaults import canonicalize_quantities
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import NONE, format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_json_annotation
from orchestrator.apimachinery.addresses import validate_cidr
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    ErrorType,
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import check_label_key, check_label_value
from orchestrator.apimachinery.quoting import quote

_ROLE = "node-role.kubernetes.io/"
_TAINTS = Path("metadata", "taints")  # the path that upstream reports, although taints are in the spec
MAX_FEATURE_NAME_LENGTH = 253
_POD_CIDRS_PATH = Path("spec", "podCIDRs")
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_UNKNOWN = "<unknown>"


def _default_node(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    network, networks = spec.get("podCIDR"), spec.get("podCIDRs")
    if network and (not networks or networks[0] != network):
        spec["podCIDRs"] = [network]
    elif networks and not network:
        spec["podCIDR"] = networks[0]
    status = obj.get("status")
    if not status:
        return
    if status.get("capacity") is not None and status.get("allocatable") is None:
        status["allocatable"] = dict(status["capacity"])
    canonicalize_quantities(status.get("capacity"))
    canonicalize_quantities(status.get("allocatable"))


def _fill_status_defaults(obj: Object) -> None:
    if status := obj.get("status"):
        if "allocatable" not in status and status.get("capacity"):
            status = obj["status"] = status | {"allocatable": dict(status["capacity"])}
        fill_status_zero_values("v1", "Node", status)


def _get_initial_status(obj: Object) -> Object | None:
    """Keeps the given status, since a kubelet registers its node together with the status."""
    return obj.get("status") or {}


def _prepare_for_create(obj: Object) -> None:
    _drop_config_source(obj, {})
    obj["status"].pop("config", None)
    fill_object_zero_values(obj)


def _drop_config_source(new: Object, old: Object) -> None:
    """Drops the field of a removed feature, unless the stored node has it."""
    if "configSource" in (new.get("spec") or ()) and "configSource" not in (old.get("spec") or ()):
        del new["spec"]["configSource"]


def _drop_status_config(new: Object, old: Object) -> None:
    if "config" in (new.get("status") or ()) and "config" not in (old.get("status") or ()):
        del new["status"]["config"]


def _validate_new_node(obj: Object) -> list[FieldError]:
    status = obj.get("status") or {}
    errors = _validate_taints((obj.get("spec") or {}).get("taints") or (), _TAINTS)
    errors += _validate_resource_quantities(status, {}) + ratchet(_validate_annotations(obj))
    swap = ((status.get("nodeInfo") or {}).get("swap") or {}).get("capacity")
    if swap is not None and swap <= 0:
        errors.append(invalid("metadata.nodeSwapStatus.capacity", swap, "must be greater than zero"))
    return (
        errors
        + _validate_declared_features(status)
        + _validate_pod_cidrs((obj.get("spec") or {}).get("podCIDRs") or [])
    )


def _validate_pod_cidrs(networks: list[str]) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, network in enumerate(networks):
        errors.extend(validate_cidr(_POD_CIDRS_PATH.index(position), network))
    if len(networks) > 1 and len({":" in network for network in networks}) != len(networks):
        text = "may specify no more than one CIDR for each IP family"
        errors.append(invalid("spec.podCIDRs", networks, text))
    return errors


def _validate_resource_quantities(status: Object, before: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    for key in ("capacity", "allocatable"):
        if status.get(key) != before.get(key):
            for name, amount in (status.get(key) or {}).items():
                errors.extend(validate_resource_amount(name, amount, Path("status", key, name)))
    return errors


def _validate_status_update(new: Object, old: Object) -> list[FieldError]:
    """Validates only what changed, since most writes are heartbeats."""
    status, before = new.get("status") or {}, old.get("status") or {}
    errors = _validate_resource_quantities(status, before)
    if new["metadata"].get("annotations") != old["metadata"].get("annotations"):
        errors += ratchet(_validate_annotations(new))
    if status.get("declaredFeatures") != before.get("declaredFeatures"):
        errors.extend(_validate_declared_features(status))
    if (addresses := status.get("addresses") or []) != before.get("addresses"):
        for position, address, is_repeat in enumerate_repeats(addresses):
            if is_repeat:
                errors.append(duplicate(Path("status", "addresses").index(position), address))
    return errors


def _collect_warnings(obj: Object) -> list[str]:
    spec, warnings = obj.get("spec") or {}, []
    if "configSource" in spec:
        warnings.append("spec.configSource: the feature is removed")
    if spec.get("externalID"):
        warnings.append("spec.externalID: this field is deprecated, and is unused by Kubernetes")
    return [*warnings, *warn_noncanonical_addresses(spec.get("podCIDRs"), _POD_CIDRS_PATH)]


def _validate_taints(taints: Iterable[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[tuple[str, str]] = set()
    for position, taint in enumerate(taints):
        place = path.index(position)
        key, value, effect = taint.get("key") or "", taint.get("value") or "", taint.get("effect") or ""
        errors.extend(invalid(place.child("key"), key, text) for text in check_label_key(key))
        if texts := check_label_value(value):
            errors.append(invalid(place.child("value"), value, ";".join(texts)))
        if not effect:
            errors.append(required(place.child("effect")))
        elif effect not in _EFFECTS:
            errors.append(not_supported(place.child("effect"), effect, _EFFECTS))
        if (key, effect) in seen:
            errors.append(
                FieldError(ErrorType.DUPLICATE, str(place), taint, "taints must be unique by key and effect pair")
            )
        seen.add((key, effect))
    return errors


_is_feature = re.compile("[A-Z][a-zA-Z0-9]*(/[a-zA-Z][a-zA-Z0-9]*)*").fullmatch
_FEATURE_TEXT = (
    "must start with an UpperCamelCase segment, with subsequent segments separated by '/' "
    "(e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes"
)


def _validate_declared_features(status: Object) -> list[FieldError]:
    """Validates the features that a kubelet declares, which must be a sorted list of names."""
    names, path = status.get("declaredFeatures") or (), Path("status", "declaredFeatures")
    errors: list[FieldError] = []
    for position, name in enumerate(names):
        if len(name) > MAX_FEATURE_NAME_LENGTH:
            text = f"invalid feature name {quote(name)}: must be no more than {MAX_FEATURE_NAME_LENGTH} characters"
            errors.append(invalid(path.index(position), name, text))
        elif not _is_feature(name):
            errors.append(invalid(path.index(position), name, f"invalid feature name {quote(name)}: {_FEATURE_TEXT}"))
        if position and names[position - 1] == name:
            errors.append(duplicate(path.index(position), name))
        elif position and names[position - 1] > name:
            errors.append(invalid(path.index(position), name, "list must be sorted alphabetically"))
    return errors


def _validate_annotations(node: Object) -> Iterator[FieldError]:
    annotations, path = node["metadata"].get("annotations") or {}, Path("metadata", "annotations")
    if text := annotations.get(key := "scheduler.alpha.kubernetes.io/taints"):
        yield from validate_json_annotation(key, text, path, list[dict[str, str | None]], _validate_taints)
    if text := annotations.get(key := "scheduler.alpha.kubernetes.io/preferAvoidPods"):
        yield from validate_json_annotation(key, text, path, dict[str, list[Any] | None], _validate_avoided_pods)


def _validate_avoided_pods(annotation: Object, path: Path) -> Iterator[FieldError]:
    for position, entry in enumerate(annotation.get("preferAvoidPods") or ()):
        place = path.index(position).child("PodSignature")
        match entry:
            case {"podSignature": {"podController": {"controller": True}}}:
                pass
            case {"podSignature": {"podController": {}}}:
                yield invalid(place.child("PodController", "Controller"), False, "must point to a controller")
            case _:
                yield required(place)


def _validate_node_update(new: Object, old: Object) -> list[FieldError]:
    new_spec, old_spec = new.get("spec") or {}, old.get("spec") or {}
    errors: list[FieldError] = []
    if new_spec.get("podCIDRs") != old_spec.get("podCIDRs"):
        errors.extend(_validate_pod_cidrs(new_spec.get("podCIDRs") or []))
    if old_spec.get("podCIDRs") and new_spec.get("podCIDRs") != old_spec["podCIDRs"]:
        text = 'node updates may not change podCIDR except from "" to valid'
        errors.append(forbidden("spec.podCIDRs", text))
    provider, old_provider = new_spec.get("providerID"), old_spec.get("providerID")
    if old_provider and provider != old_provider:
        text = f"field cannot be {'modified' if provider else 'cleared'} once set"
        errors.append(invalid("spec.providerID", None, text))
    errors += _validate_taints(new_spec.get("taints") or (), _TAINTS) + ratchet(_validate_annotations(new))
    if new_spec.get("externalID") != old_spec.get("externalID"):
        errors.append(forbidden("spec.externalID", "may not be updated"))
    return errors


def node_roles(obj: Object) -> list[str]:
    """The roles in the node's labels, sorted."""
    roles: set[str] = set()
    for key, value in (obj["metadata"].get("labels") or {}).items():
        if key.startswith(_ROLE) and len(key) > len(_ROLE):
            roles.add(key[len(_ROLE) :])
        elif key == "kubernetes.io/role" and value:
            roles.add(value)
    return sorted(roles)


def _format_node_status(obj: Object) -> str:
    states = []
    for condition in (obj.get("status") or {}).get("conditions") or ():
        if condition.get("type") == "Ready":
            states = ["Ready" if condition.get("status") == "True" else "NotReady"]
    states = states or ["Unknown"]
    if (obj.get("spec") or {}).get("unschedulable"):
        states.append("SchedulingDisabled")
    return ",".join(states)


def _find_address(status: Object, kind: str) -> str:
    addresses = (address.get("address") for address in status.get("addresses") or () if address.get("type") == kind)
    return next(addresses, None) or NONE


def _build_table_row(obj: Object, now: float) -> list[Any]:
    status = obj.get("status") or {}
    info = status.get("nodeInfo") or {}
    kernel = info.get("kernelVersion") or _UNKNOWN
    if info.get("architecture"):
        kernel = f"{kernel} ({info['architecture']})"
    return [
        name_of(obj),
        _format_node_status(obj),
        ",".join(node_roles(obj)) or NONE,
        format_object_age(obj, now),
        info.get("kubeletVersion") or "",
        _find_address(status, "InternalIP"),
        _find_address(status, "ExternalIP"),
        info.get("osImage") or _UNKNOWN,
        kernel,
        info.get("containerRuntimeVersion") or _UNKNOWN,
    ]


RULES = (
    Rules(
        group="",
        kind="Node",
        namespaced=False,
        has_status=True,
        initial_status=_get_initial_status,
        on_create=_prepare_for_create,
        on_update=_drop_config_source,
        on_status_update=_drop_status_config,
        warn=_collect_warnings,
        default=_default_node,
        fill_status=_fill_status_defaults,
        check_new=_validate_new_node,
        check_update=_validate_node_update,
        check_status=_validate_status_update,
        selectable_fields=lambda obj: {
            "spec.unschedulable": "true" if (obj.get("spec") or {}).get("unschedulable") else "false"
        },
        columns=parse_columns(
            "Name",
            "Status",
            "Roles",
            "Age",
            "Version",
            "Internal-IP*",
            "External-IP*",
            "OS-Image*",
            "Kernel-Version*",
            "Container-Runtime*",
        ),
        row=_build_table_row,
    ),
)
