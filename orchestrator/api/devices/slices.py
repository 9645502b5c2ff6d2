"""The devices that a driver offers in ResourceSlices."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from orchestrator.api.core.placement_validation import validate_node_selector
from orchestrator.api.devices.capacity import capacity_errors
from orchestrator.api.devices.names import device_name, driver_name, listed, named, pool_name, qualified_name, repeated
from orchestrator.api.devices.taints import taint_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    immutable,
    invalid,
    required,
    too_long,
    too_many,
)
from orchestrator.apimachinery.names import dns_subdomain, label_key

MAX_DEVICES = 128
MAX_ADVANCED = 64
"""The maximum number of devices in a slice in which any device has taints or consumes counters."""
MAX_ATTRIBUTES = 32
MAX_VALUE = 64
MAX_TAINTS = 16
MAX_CONDITIONS = 4
MAX_COUNTER_SETS = 8
MAX_COUNTERS = 32
MAX_CONSUMED = 2
_SPEC = Path("spec")
_PLACES = ("nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection")
_ONE_PLACE = f"exactly one of {', '.join(f'`{each}`' for each in _PLACES)} is required"
_ONE_OF_DEVICE = (
    "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required "
    "when `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
)
_NOT_OF_DEVICE = (
    "`nodeName`, `nodeSelector` and `allNodes` can only be set "
    "if `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
)
_VALUES = ("bool", "int", "string", "version")
_NUMBER, _WORD = r"(0|[1-9]\d*)", r"(0|[1-9]\d*|\d*[a-zA-Z-][0-9a-zA-Z-]*)"
_is_version = re.compile(
    rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(-{_WORD}(\.{_WORD})*)?(\+[0-9a-zA-Z-]+(\.[0-9a-zA-Z-]+)*)?", re.ASCII
).fullmatch


def slice_errors(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = driver_name(spec.get("driver") or "", _SPEC.child("driver"))
    errors.extend(_pool_errors(spec.get("pool") or {}, _SPEC.child("pool")))
    errors.extend(_place_errors(spec, _SPEC))
    chosen = _chosen(spec, _PLACES)
    if not chosen:
        errors.append(required(_SPEC, _ONE_PLACE))
    elif len(chosen) > 1:
        errors.append(invalid(_SPEC, _shown(chosen), f"{_ONE_PLACE}, but multiple fields are set"))
    devices, counters = spec.get("devices"), spec.get("sharedCounters")
    if devices is not None and counters is not None:
        errors.append(invalid(_SPEC, "", "only one of `sharedCounters` or `devices` is allowed"))
    advanced = any(each.get("taints") or each.get("consumesCounters") for each in devices or ())
    each = partial(_device, bool(spec.get("perDeviceNodeSelection")))
    errors.extend(_set(devices, MAX_ADVANCED if advanced else MAX_DEVICES, _SPEC.child("devices"), each, "name"))
    errors.extend(_set(counters, MAX_COUNTER_SETS, _SPEC.child("sharedCounters"), partial(_counters, "name"), "name"))
    return errors


def slice_changes(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    pools = [(each.get("pool") or {}).get("name") for each in (after, before)]
    errors = immutable(_SPEC.child("pool", "name"), *pools)
    for key in ("driver", "nodeName"):
        errors.extend(immutable(_SPEC.child(key), after.get(key), before.get(key)))
    return errors


def _pool_errors(pool: Object, path: Path) -> list[FieldError]:
    errors = pool_name(pool.get("name") or "", path.child("name"))
    count, generation = pool.get("resourceSliceCount") or 0, pool.get("generation") or 0
    if count <= 0:
        errors.append(invalid(path.child("resourceSliceCount"), count, "must be greater than zero"))
    if generation < 0:
        errors.append(invalid(path.child("generation"), generation, "must be greater than or equal to zero"))
    return errors


def _place_errors(holder: Object, path: Path) -> list[FieldError]:
    """The errors in the fields that say on which nodes a whole slice, or one device, can be used."""
    errors: list[FieldError] = []
    node, selector, whole = holder.get("nodeName"), holder.get("nodeSelector"), path is _SPEC
    if node:
        errors.extend(named(node, path.child("nodeName"), dns_subdomain))
    elif node is not None:
        text = "must be either unset or set to a non-empty string" if whole else "must not be empty"
        errors.append(invalid(path.child("nodeName"), node, text))
    if selector is not None:
        errors.extend(validate_node_selector(selector, path.child("nodeSelector")))
        terms = selector.get("nodeSelectorTerms")
        if whole and len(terms or ()) != 1:
            place = path.child("nodeSelector", "nodeSelectorTerms")
            errors.append(invalid(place, terms, "must have exactly one node selector term"))
    for key in ("allNodes", "perDeviceNodeSelection"):
        if holder.get(key) is False:
            errors.append(invalid(path.child(key), False, "must be either unset or set to true"))
    return errors


def _chosen(holder: Object, keys: tuple[str, ...]) -> list[str]:
    return [key for key in keys if holder.get(key) or (key == "nodeSelector" and holder.get(key) is not None)]


def _shown(keys: list[str]) -> str:
    return "{" + ", ".join(f"`{key}`" for key in keys) + "}"


def _set(
    items: list[Object] | None, limit: int, path: Path, check: Callable[[Any, Path], list[FieldError]], key: str
) -> list[FieldError]:
    errors = listed(items, limit, path, check)
    few = items and len(items) <= limit
    return errors + repeated((each.get(key) or "" for each in items or ()), path) if few else errors


def _device(placed: bool, device: Object, path: Path) -> list[FieldError]:
    errors = device_name(device.get("name") or "", path.child("name"))
    attributes, capacity = device.get("attributes") or {}, device.get("capacity") or {}
    if (total := len(attributes) + len(capacity)) > MAX_ATTRIBUTES:
        text = f"the total number of attributes and capacities must not exceed {MAX_ATTRIBUTES}"
        errors.append(invalid(path, total, text))
    for name, value in attributes.items():
        place = path.child("attributes")
        errors.extend(qualified_name(name, place) + list(_attribute(value, place.key(name))))
    shared = bool(device.get("allowMultipleAllocations"))
    for name, value in capacity.items():
        place = path.child("capacity")
        errors.extend(qualified_name(name, place) + capacity_errors(value, place.key(name), shared=shared))
    errors.extend(listed(device.get("taints"), MAX_TAINTS, path.child("taints"), taint_errors))
    consumed, place = device.get("consumesCounters"), path.child("consumesCounters")
    errors.extend(_set(consumed, MAX_CONSUMED, place, partial(_counters, "counterSet"), "counterSet"))
    errors.extend(_places_of_device(placed, device, path))
    return errors + list(_binding(device, path))


def _places_of_device(placed: bool, device: Object, path: Path) -> list[FieldError]:
    keys = _PLACES[:3]
    if not placed:
        return [invalid(path, None, _NOT_OF_DEVICE)] if any(device.get(key) is not None for key in keys) else []
    errors, chosen = _place_errors(device, path), _chosen(device, keys)
    if not chosen:
        errors.append(required(path, _ONE_OF_DEVICE))
    elif len(chosen) > 1:
        errors.append(invalid(path, _shown(chosen), _ONE_OF_DEVICE))
    return errors


def _attribute(value: Object, path: Path) -> Iterator[FieldError]:
    found = [key for key in _VALUES if value.get(key) is not None]
    for key in ("string", "version"):
        text = value.get(key)
        if text is None:
            continue
        if key == "version" and not _is_version(text):
            yield invalid(path.child(key), text, "must be a string compatible with semver.org spec 2.0.0")
        if len(text) > MAX_VALUE:
            yield too_long(path.child(key), MAX_VALUE)
    if len(found) != 1:
        yield invalid(path, value if found else "", "exactly one value must be specified")


def _counters(key: str, each: Object, path: Path) -> list[FieldError]:
    name, counters = each.get(key), each.get("counters")
    errors = device_name(name, path.child(key)) if name else [required(path.child(key))]
    place = path.child("counters")
    if not counters:
        return [*errors, required(place)]
    if len(counters) > MAX_COUNTERS:
        return [*errors, too_many(place, len(counters), MAX_COUNTERS)]
    return errors + [error for counter in counters for error in device_name(counter, place)]


def _binding(device: Object, path: Path) -> Iterator[FieldError]:
    """The errors in a device's ``bindingConditions`` and ``bindingFailureConditions``."""
    ready, failed = (device.get(key) or [] for key in ("bindingConditions", "bindingFailureConditions"))
    for key, texts in (("bindingConditions", ready), ("bindingFailureConditions", failed)):
        place = path.child(key)
        yield from listed(texts, MAX_CONDITIONS, place, partial(named, rule=label_key))
        for position, text in enumerate(texts):
            if text in texts[:position]:
                yield duplicate(place.index(position), text)
            if texts is failed and text in ready:
                yield invalid(place.index(position), text, f"{key} must not overlap with bindingConditions")
    if failed and not ready:
        text = "bindingConditions are required to use bindingFailureConditions"
        yield invalid(path.child("bindingConditions"), None, text)
    if ready and not failed:
        text = "bindingFailureConditions are required to use bindingConditions"
        yield invalid(path.child("bindingFailureConditions"), None, text)
