"""Defaults, validation and table columns of Node."""

from __future__ import annotations

import re
from typing import Any

from orchestrator.api.cells import NONE, age_of, columns, name_of
from orchestrator.api.core.pod_defaults import canonicalize
from orchestrator.api.core.resource_names import resource_amount
from orchestrator.api.kind_warnings import unusual_addresses
from orchestrator.api.strategy import Rules
from orchestrator.api.zeros import fill_object, fill_status
from orchestrator.apimachinery.addresses import network_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    ErrorType,
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import label_key, label_value
from orchestrator.apimachinery.quoting import quote

_ROLE = "node-role.kubernetes.io/"
_TAINTS = Path("metadata", "taints")  # the path that upstream reports, although taints are in the spec
MAX_FEATURE = 253
_NETWORKS = Path("spec", "podCIDRs")
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_UNKNOWN = "<unknown>"


def _default(obj: Object) -> None:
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
    canonicalize(status.get("capacity"))
    canonicalize(status.get("allocatable"))


def _complete_status(obj: Object) -> None:
    if status := obj.get("status"):
        if "allocatable" not in status and status.get("capacity"):
            status = obj["status"] = status | {"allocatable": dict(status["capacity"])}
        fill_status("v1", "Node", status)


def _initial(obj: Object) -> Object | None:
    """Keeps the given status, since a kubelet registers its node together with the status."""
    return obj.get("status") or {}


def _create(obj: Object) -> None:
    _drop_disabled(obj, {})
    obj["status"].pop("config", None)
    fill_object(obj)


def _drop_disabled(new: Object, old: Object) -> None:
    """Drops the fields of a removed feature and of one behind a feature gate, unless the stored node has them."""
    spec = new.get("spec") or {}
    for key in ("configSource", "podPreemptionPolicy"):
        if key in spec and key not in (old.get("spec") or ()):
            del spec[key]


def _drop_config(new: Object, old: Object) -> None:
    if "config" in (new.get("status") or ()) and "config" not in (old.get("status") or ()):
        del new["status"]["config"]


def _check(obj: Object) -> list[FieldError]:
    status = obj.get("status") or {}
    errors = _check_taints(obj, _TAINTS) + _check_amounts(status, {})
    swap = ((status.get("nodeInfo") or {}).get("swap") or {}).get("capacity")
    if swap is not None and swap <= 0:
        errors.append(invalid("metadata.nodeSwapStatus.capacity", swap, "must be greater than zero"))
    return errors + _check_features(status) + _check_networks((obj.get("spec") or {}).get("podCIDRs") or [])


def _check_networks(networks: list[str]) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, network in enumerate(networks):
        errors.extend(network_errors(_NETWORKS.index(position), network))
    if len(networks) > 1 and len({":" in network for network in networks}) != len(networks):
        text = "may specify no more than one CIDR for each IP family"
        errors.append(invalid("spec.podCIDRs", networks, text))
    return errors


def _check_amounts(status: Object, before: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    for key in ("capacity", "allocatable"):
        if status.get(key) != before.get(key):
            for name, amount in (status.get(key) or {}).items():
                errors.extend(resource_amount(name, amount, Path("status", key, name)))
    return errors


def _check_status(new: Object, old: Object) -> list[FieldError]:
    """Validates only what changed, since most writes are heartbeats."""
    status, before = new.get("status") or {}, old.get("status") or {}
    errors = _check_amounts(status, before)
    if status.get("declaredFeatures") != before.get("declaredFeatures"):
        errors.extend(_check_features(status))
    if (addresses := status.get("addresses") or []) != before.get("addresses"):
        for position, each in enumerate(addresses):
            if each in addresses[:position]:
                errors.append(duplicate(Path("status", "addresses").index(position), each))
    return errors


def _warnings(obj: Object) -> list[str]:
    spec, found = obj.get("spec") or {}, []
    if "configSource" in spec:
        found.append("spec.configSource: the feature is removed")
    if spec.get("externalID"):
        found.append("spec.externalID: this field is deprecated, and is unused by Kubernetes")
    return [*found, *unusual_addresses(spec.get("podCIDRs"), _NETWORKS)]


def _check_taints(obj: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[tuple[str, str]] = set()
    for position, taint in enumerate((obj.get("spec") or {}).get("taints") or ()):
        place = path.index(position)
        key, value, effect = taint.get("key") or "", taint.get("value") or "", taint.get("effect") or ""
        errors.extend(invalid(place.child("key"), key, text) for text in label_key(key))
        if texts := label_value(value):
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


def _check_features(status: Object) -> list[FieldError]:
    """The errors in the features that a kubelet declares: sorted names."""
    names, path = status.get("declaredFeatures") or (), Path("status", "declaredFeatures")
    errors: list[FieldError] = []
    for position, name in enumerate(names):
        if len(name) > MAX_FEATURE:
            text = f"invalid feature name {quote(name)}: must be no more than {MAX_FEATURE} characters"
            errors.append(invalid(path.index(position), name, text))
        elif not _is_feature(name):
            errors.append(invalid(path.index(position), name, f"invalid feature name {quote(name)}: {_FEATURE_TEXT}"))
        if position and names[position - 1] == name:
            errors.append(duplicate(path.index(position), name))
        elif position and names[position - 1] > name:
            errors.append(invalid(path.index(position), name, "list must be sorted alphabetically"))
    return errors


def _check_update(new: Object, old: Object) -> list[FieldError]:
    new_spec, old_spec = new.get("spec") or {}, old.get("spec") or {}
    errors: list[FieldError] = []
    if new_spec.get("podCIDRs") != old_spec.get("podCIDRs"):
        errors.extend(_check_networks(new_spec.get("podCIDRs") or []))
    if old_spec.get("podCIDRs") and new_spec.get("podCIDRs") != old_spec["podCIDRs"]:
        text = 'node updates may not change podCIDR except from "" to valid'
        errors.append(forbidden("spec.podCIDRs", text))
    provider, was = new_spec.get("providerID"), old_spec.get("providerID")
    if was and provider != was:
        text = f"field cannot be {'modified' if provider else 'cleared'} once set"
        errors.append(invalid("spec.providerID", None, text))
    errors.extend(_check_taints(new, _TAINTS))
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


def _state(obj: Object) -> str:
    words = []
    for condition in (obj.get("status") or {}).get("conditions") or ():
        if condition.get("type") == "Ready":
            words = ["Ready" if condition.get("status") == "True" else "NotReady"]
    words = words or ["Unknown"]
    if (obj.get("spec") or {}).get("unschedulable"):
        words.append("SchedulingDisabled")
    return ",".join(words)


def _address(status: Object, kind: str) -> str:
    found = (each.get("address") for each in status.get("addresses") or () if each.get("type") == kind)
    return next(found, None) or NONE


def _row(obj: Object, now: float) -> list[Any]:
    status = obj.get("status") or {}
    info = status.get("nodeInfo") or {}
    kernel = info.get("kernelVersion") or _UNKNOWN
    if info.get("architecture"):
        kernel = f"{kernel} ({info['architecture']})"
    return [
        name_of(obj),
        _state(obj),
        ",".join(node_roles(obj)) or NONE,
        age_of(obj, now),
        info.get("kubeletVersion") or "",
        _address(status, "InternalIP"),
        _address(status, "ExternalIP"),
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
        initial_status=_initial,
        create=_create,
        update=_drop_disabled,
        status=_drop_config,
        warn=_warnings,
        default=_default,
        complete=_complete_status,
        check_new=_check,
        check_update=_check_update,
        check_status=_check_status,
        own_fields=lambda obj: {
            "spec.unschedulable": "true" if (obj.get("spec") or {}).get("unschedulable") else "false"
        },
        columns=columns(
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
        row=_row,
    ),
)
