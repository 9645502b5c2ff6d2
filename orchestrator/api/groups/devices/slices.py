"""The devices that a driver offers in ResourceSlices."""

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from orchestrator.api.groups.devices.capacity import validate_request_policy
from orchestrator.api.groups.devices.names import (
    validate_device_name,
    validate_list,
    validate_name,
    validate_pool_name,
    validate_qualified_name,
    validate_unique_keys,
)
from orchestrator.api.groups.devices.taints import validate_device_taint
from orchestrator.api.pod.placement_validation import validate_node_selector
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    invalid,
    not_supported,
    required,
    too_long,
    too_many,
    validate_immutable,
)
from orchestrator.apimachinery.names import check_dns_subdomain, check_label_key

MAX_DEVICES = 128
MAX_ADVANCED = 64
"""The maximum number of devices in a slice in which any device has taints or lists, or consumes counters."""
MAX_ATTRIBUTE_VALUES = 48
MAX_ATTRIBUTES = 32
MAX_VALUE = 64
MAX_TAINTS = 16
MAX_CONDITIONS = 4
MAX_COUNTER_SETS = 8
MAX_COUNTERS = 32
MAX_CONSUMED = 2
_SPEC = Path("spec")
_NODE_SELECTION_FIELDS = ("nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection")
_ONE_PLACE = f"exactly one of {', '.join(f'`{key}`' for key in _NODE_SELECTION_FIELDS)} is required"
_ONE_OF_DEVICE = (
    "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required "
    "when `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
)
_NOT_OF_DEVICE = (
    "`nodeName`, `nodeSelector` and `allNodes` can only be set "
    "if `perDeviceNodeSelection` is set to true in the ResourceSlice spec"
)
_VALUES = ("bool", "int", "string", "version")
_LISTS = ("bools", "ints", "strings", "versions")
_SKIPPABLE_OPERATIONS = ("*", "NodePrepareResources", "NodeUnprepareResources")
_NUMBER, _WORD = r"(0|[1-9]\d*)", r"(0|[1-9]\d*|\d*[a-zA-Z-][0-9a-zA-Z-]*)"
_is_version = re.compile(
    rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(-{_WORD}(\.{_WORD})*)?(\+[0-9a-zA-Z-]+(\.[0-9a-zA-Z-]+)*)?", re.ASCII
).fullmatch


def validate_resource_slice(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_driver_name(spec.get("driver") or "", _SPEC.child("driver"))
    errors.extend(_validate_pool(spec.get("pool") or {}, _SPEC.child("pool")))
    errors.extend(_validate_node_selection(spec, _SPEC))
    set_fields = _list_set_fields(spec, _NODE_SELECTION_FIELDS)
    if not set_fields:
        errors.append(required(_SPEC, _ONE_PLACE))
    elif len(set_fields) > 1:
        errors.append(invalid(_SPEC, _format_field_names(set_fields), f"{_ONE_PLACE}, but multiple fields are set"))
    devices, counters = spec.get("devices"), spec.get("sharedCounters")
    if devices is not None and counters is not None:
        errors.append(invalid(_SPEC, "", "only one of `sharedCounters` or `devices` is allowed"))
    advanced = any(map(_is_advanced_device, devices or ()))
    device = partial(_validate_device, bool(spec.get("perDeviceNodeSelection")))
    errors.extend(
        _validate_keyed_list(devices, MAX_ADVANCED if advanced else MAX_DEVICES, _SPEC.child("devices"), device, "name")
    )
    errors.extend(
        _validate_keyed_list(
            counters, MAX_COUNTER_SETS, _SPEC.child("sharedCounters"), partial(_validate_counter_set, "name"), "name"
        )
    )
    return errors + list(_validate_skipped_operations(spec.get("skipNodeOperations") or []))


def _is_advanced_device(device: Object) -> bool:
    has_lists = any(value.get(key) for value in (device.get("attributes") or {}).values() for key in _LISTS)
    return bool(has_lists or device.get("taints") or device.get("consumesCounters"))


def _validate_skipped_operations(operations: list[str]) -> Iterator[FieldError]:
    path = _SPEC.child("skipNodeOperations")
    if "NodePrepareResources" in operations and not {"*", "NodeUnprepareResources"} & set(operations):
        text = "NodePrepareResources cannot be skipped unless NodeUnprepareResources is also skipped"
        yield invalid(path, operations, text)
    for position, operation, is_repeat in enumerate_repeats(operations):
        if is_repeat:
            yield duplicate(path.index(position), operation)
        if operation not in _SKIPPABLE_OPERATIONS:
            yield not_supported(path.index(position), operation, _SKIPPABLE_OPERATIONS)


def validate_slice_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    pools = [(spec.get("pool") or {}).get("name") or "" for spec in (after, before)]
    errors = validate_immutable(_SPEC.child("pool", "name"), *pools)
    errors += validate_immutable(_SPEC.child("driver"), after.get("driver") or "", before.get("driver"))
    return errors + validate_immutable(_SPEC.child("nodeName"), after.get("nodeName"), before.get("nodeName"))


def _validate_pool(pool: Object, path: Path) -> list[FieldError]:
    errors = validate_pool_name(pool.get("name") or "", path.child("name"))
    count, generation = pool.get("resourceSliceCount") or 0, pool.get("generation") or 0
    if count <= 0:
        errors.append(invalid(path.child("resourceSliceCount"), count, "must be greater than zero"))
    if generation < 0:
        errors.append(invalid(path.child("generation"), generation, "must be greater than or equal to zero"))
    return errors


def _validate_node_selection(holder: Object, path: Path) -> list[FieldError]:
    """The errors in the fields that say on which nodes a whole slice, or one device, can be used."""
    errors: list[FieldError] = []
    node, selector, is_slice = holder.get("nodeName"), holder.get("nodeSelector"), path is _SPEC
    if node:
        errors.extend(validate_name(node, path.child("nodeName"), check_dns_subdomain))
    elif node is not None:
        text = "must be either unset or set to a non-empty string" if is_slice else "must not be empty"
        errors.append(invalid(path.child("nodeName"), node, text))
    if selector is not None:
        errors.extend(validate_node_selector(selector, path.child("nodeSelector")))
        terms = selector.get("nodeSelectorTerms")
        if is_slice and len(terms or ()) != 1:
            place = path.child("nodeSelector", "nodeSelectorTerms")
            errors.append(invalid(place, terms, "must have exactly one node selector term"))
    for key in ("allNodes", "perDeviceNodeSelection"):
        if holder.get(key) is False:
            errors.append(invalid(path.child(key), False, "must be either unset or set to true"))
    return errors


def _list_set_fields(holder: Object, keys: tuple[str, ...]) -> list[str]:
    return [key for key in keys if holder.get(key) or (key == "nodeSelector" and holder.get(key) is not None)]


def _format_field_names(keys: list[str]) -> str:
    return "{" + ", ".join(f"`{key}`" for key in keys) + "}"


def _validate_keyed_list(
    items: list[Object] | None, limit: int, path: Path, check: Callable[[Any, Path], list[FieldError]], key: str
) -> list[FieldError]:
    errors = validate_list(items, limit, path, check)
    within_limit = items and len(items) <= limit
    return (
        errors + validate_unique_keys((item.get(key) or "" for item in items or ()), path) if within_limit else errors
    )


def _validate_device(per_device_selection: bool, device: Object, path: Path) -> list[FieldError]:
    errors = validate_device_name(device.get("name") or "", path.child("name"))
    attributes, capacity = device.get("attributes") or {}, device.get("capacity") or {}
    if (total := len(attributes) + len(capacity)) > MAX_ATTRIBUTES:
        text = f"the total number of attributes and capacities must not exceed {MAX_ATTRIBUTES}"
        errors.append(invalid(path, total, text))
    total = sum(sum(len(value.get(key) or ()) for key in _LISTS) or 1 for value in attributes.values())
    if total > MAX_ATTRIBUTE_VALUES:
        text = f"the total number of attribute values must not exceed {MAX_ATTRIBUTE_VALUES}"
        errors.append(invalid(path, total, text))
    for name, value in attributes.items():
        place = path.child("attributes")
        errors.extend(validate_qualified_name(name, place) + list(_validate_attribute(value, place.key(name))))
    shared = bool(device.get("allowMultipleAllocations"))
    for name, value in capacity.items():
        place = path.child("capacity")
        errors.extend(
            validate_qualified_name(name, place) + validate_request_policy(value, place.key(name), shared=shared)
        )
    errors.extend(validate_list(device.get("taints"), MAX_TAINTS, path.child("taints"), validate_device_taint))
    consumed, place = device.get("consumesCounters"), path.child("consumesCounters")
    errors.extend(
        _validate_keyed_list(consumed, MAX_CONSUMED, place, partial(_validate_counter_set, "counterSet"), "counterSet")
    )
    errors.extend(_validate_device_node_selection(per_device_selection, device, path))
    return errors + list(validate_binding_conditions(device, path))


def _validate_device_node_selection(per_device_selection: bool, device: Object, path: Path) -> list[FieldError]:
    keys = _NODE_SELECTION_FIELDS[:3]
    if not per_device_selection:
        return [invalid(path, None, _NOT_OF_DEVICE)] if any(device.get(key) is not None for key in keys) else []
    errors, set_fields = _validate_node_selection(device, path), _list_set_fields(device, keys)
    if not set_fields:
        errors.append(required(path, _ONE_OF_DEVICE))
    elif len(set_fields) > 1:
        errors.append(invalid(path, _format_field_names(set_fields), _ONE_OF_DEVICE))
    return errors


def _validate_attribute(value: Object, path: Path) -> Iterator[FieldError]:
    set_fields = [key for key in (*_VALUES, *_LISTS) if value.get(key) is not None]
    for key in ("string", "version"):
        texts = [(text, path.child(f"{key}s").index(index)) for index, text in enumerate(value.get(f"{key}s") or ())]
        for text, place in [(value[key], path.child(key)), *texts] if key in set_fields else texts:
            if key == "version" and not _is_version(text):
                yield invalid(place, text, "must be a string compatible with semver.org spec 2.0.0")
            if len(text) > MAX_VALUE:
                yield too_long(place, MAX_VALUE)
    yield from (
        invalid(path.child(key), [], "must not be empty if specified") for key in _LISTS if value.get(key) == []
    )
    if len(set_fields) != 1:
        yield invalid(path, value if set_fields else "", "exactly one value must be specified")


def _validate_counter_set(key: str, counter_set: Object, path: Path) -> list[FieldError]:
    name, counters = counter_set.get(key), counter_set.get("counters")
    errors = validate_device_name(name, path.child(key)) if name else [required(path.child(key))]
    place = path.child("counters")
    if not counters:
        return [*errors, required(place)]
    if len(counters) > MAX_COUNTERS:
        return [*errors, too_many(place, len(counters), MAX_COUNTERS)]
    return errors + [error for counter in counters for error in validate_device_name(counter, place)]


def validate_binding_conditions(device: Object, path: Path) -> Iterator[FieldError]:
    """The errors in a device's ``bindingConditions`` and ``bindingFailureConditions``."""
    ready, failed = (device.get(key) or [] for key in ("bindingConditions", "bindingFailureConditions"))
    for key, texts in (("bindingConditions", ready), ("bindingFailureConditions", failed)):
        place = path.child(key)
        yield from validate_list(texts, MAX_CONDITIONS, place, partial(validate_name, rule=check_label_key))
        for position, text, is_repeat in enumerate_repeats(texts):
            if is_repeat:
                yield duplicate(place.index(position), text)
            if texts is failed and text in ready:
                yield invalid(place.index(position), text, f"{key} must not overlap with bindingConditions")
    if failed and not ready:
        text = "bindingConditions are required to use bindingFailureConditions"
        yield invalid(path.child("bindingConditions"), None, text)
    if ready and not failed:
        text = "bindingFailureConditions are required to use bindingConditions"
        yield invalid(path.child("bindingFailureConditions"), None, text)
