"""The status of a ResourceClaim: its allocation, its consumers, and what drivers report of its devices."""

from collections.abc import Iterator
from functools import partial

from orchestrator.api.groups.devices.allocation import (
    MAX_CONSUMERS,
    MAX_DEVICES,
    DeviceId,
    allocation_results,
    device_id,
)
from orchestrator.api.groups.devices.claims import (
    RequestNames,
    request_names,
    validate_device_configuration,
    validate_request_reference,
)
from orchestrator.api.groups.devices.device_status import validate_device_statuses, validate_share_id
from orchestrator.api.groups.devices.names import (
    validate_device_name,
    validate_list,
    validate_pool_name,
)
from orchestrator.api.groups.devices.slices import validate_binding_conditions
from orchestrator.api.groups.devices.taints import validate_device_toleration
from orchestrator.api.pod.placement_validation import validate_node_selector
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    required,
    validate_immutable,
)

MAX_CONFIGURATIONS = 64
"""Entries in the configuration of an allocation, those of the classes and of the claim together."""
_SOURCES = ("FromClaim", "FromClass")
_STATUS = Path("status")


def drop_deallocated(new: Object, old: Object) -> None:
    """Removes the devices that this write deallocates from ``status.devices``. Other stray entries stay invalid."""
    status = new.get("status") or {}
    if not status.get("devices"):
        return
    freed = _collect_allocated_shares(old.get("status") or {}) - _collect_allocated_shares(status)
    remaining = [device for device in status["devices"] if _get_share_id(device) not in freed]
    others = {field: value for field, value in status.items() if field != "devices"}
    new["status"] = status | {"devices": remaining} if remaining else others


def _collect_allocated_shares(status: Object) -> set[tuple[DeviceId, str | None]]:
    return {_get_share_id(device) for device in allocation_results(status.get("allocation"))}


def _get_share_id(device: Object) -> tuple[DeviceId, str | None]:
    return device_id(device), device.get("shareID")


def validate_resource_claim_status(new: Object, old: Object) -> list[FieldError]:
    status, before = new.get("status") or {}, old.get("status") or {}
    errors = _validate_consumers(status, before, deleting=bool(new["metadata"].get("deletionTimestamp")))
    allocation = status.get("allocation")
    allocated = _collect_allocated_shares(status)
    for index, device in enumerate(status.get("devices") or ()):
        if _get_share_id(device) not in allocated:
            text = "must be an allocated device in the claim"
            errors.append(invalid(_STATUS.child("devices").index(index), "/".join(device_id(device)), text))
    errors += ratchet(validate_device_statuses(status.get("devices") or [], _STATUS.child("devices")))
    if allocation is None:
        return errors
    if before.get("allocation") is not None:
        return errors + validate_immutable("status.allocation", allocation, before["allocation"])
    names, path = request_names(old.get("spec") or {}), _STATUS.child("allocation", "devices")
    errors += validate_list(
        list(allocation_results(allocation)),
        MAX_DEVICES,
        path.child("results"),
        partial(_validate_allocation_result, names),
    )
    if (selector := allocation.get("nodeSelector")) is not None:
        errors += ratchet(validate_node_selector(selector, _STATUS.child("allocation", "nodeSelector")))
    configurations = (allocation.get("devices") or {}).get("config") or []
    return errors + validate_list(
        configurations, MAX_CONFIGURATIONS, path.child("config"), partial(_validate_allocation_config, names)
    )


def _validate_allocation_config(names: RequestNames, config: Object, path: Path) -> list[FieldError]:
    source, place = config.get("source"), path.child("source")
    errors = [] if source in _SOURCES else [not_supported(place, source, _SOURCES) if source else required(place)]
    return errors + validate_device_configuration(names, config, path)


def _validate_consumers(status: Object, before: Object, *, deleting: bool) -> list[FieldError]:
    consumers, path = status.get("reservedFor") or [], _STATUS.child("reservedFor")
    errors = validate_list(consumers, MAX_CONSUMERS, path, _validate_consumer_fields)
    seen = set()
    for index, consumer in enumerate(consumers):
        if consumer.get("uid") in seen:
            errors.append(duplicate(path.index(index), consumer.get("uid")))
        seen.add(consumer.get("uid"))
    if consumers and status.get("allocation") is None:
        errors.append(forbidden(path, "may not be specified when `allocated` is not set"))
    elif deleting and any(consumer not in (before.get("reservedFor") or ()) for consumer in consumers):
        text = "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set"
        errors.append(forbidden(path, text))
    return errors


def _validate_consumer_fields(consumer: Object, path: Path) -> list[FieldError]:
    return [required(path.child(field)) for field in ("resource", "name", "uid") if not consumer.get(field)]


def _validate_allocation_result(names: RequestNames, result: Object, path: Path) -> list[FieldError]:
    driver, pool, device = device_id(result)
    return [
        *validate_request_reference(names, result.get("request") or "", path.child("request")),
        *validate_driver_name(driver, path.child("driver")),
        *validate_pool_name(pool, path.child("pool")),
        *validate_device_name(device, path.child("device")),
        *ratchet(_validate_result_options(result, path)),
    ]


def _validate_result_options(result: Object, path: Path) -> Iterator[FieldError]:
    yield from validate_share_id(result, path)
    yield from validate_binding_conditions(result, path)
    for position, toleration in enumerate(result.get("tolerations") or ()):
        yield from validate_device_toleration(
            {"operator": "Equal"} | toleration, path.child("tolerations").index(position)
        )
