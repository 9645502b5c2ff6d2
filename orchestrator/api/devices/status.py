"""The status of a ResourceClaim: its allocation, its consumers, and what drivers report of its devices."""

from __future__ import annotations

from functools import partial

from orchestrator.api.devices.allocation import MAX_CONSUMERS, MAX_DEVICES, DeviceId, device_id, results
from orchestrator.api.devices.claims import Names, configuration_errors, reference_errors, request_names
from orchestrator.api.devices.names import device_name, driver_name, listed, pool_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    immutable,
    invalid,
    not_supported,
    required,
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
    freed = _allocated(old.get("status") or {}) - _allocated(status)
    kept = [device for device in status["devices"] if _share_id(device) not in freed]
    others = {field: value for field, value in status.items() if field != "devices"}
    new["status"] = status | {"devices": kept} if kept else others


def _allocated(status: Object) -> set[tuple[DeviceId, str | None]]:
    return {_share_id(each) for each in results(status.get("allocation"))}


def _share_id(device: Object) -> tuple[DeviceId, str | None]:
    return device_id(device), device.get("shareID")


def status_errors(new: Object, old: Object) -> list[FieldError]:
    status, before = new.get("status") or {}, old.get("status") or {}
    errors = _consumer_errors(status, before, deleting=bool(new["metadata"].get("deletionTimestamp")))
    allocation = status.get("allocation")
    allocated = _allocated(status)
    for index, device in enumerate(status.get("devices") or ()):
        if _share_id(device) not in allocated:
            text = "must be an allocated device in the claim"
            errors.append(invalid(_STATUS.child("devices").index(index), "/".join(device_id(device)), text))
    if allocation is None:
        return errors
    if before.get("allocation") is not None:
        return errors + immutable("status.allocation", allocation, before["allocation"])
    names, path = request_names(old.get("spec") or {}), _STATUS.child("allocation", "devices")
    errors += listed(list(results(allocation)), MAX_DEVICES, path.child("results"), partial(_result_errors, names))
    configurations = (allocation.get("devices") or {}).get("config") or []
    return errors + listed(configurations, MAX_CONFIGURATIONS, path.child("config"), partial(_config_errors, names))


def _config_errors(names: Names, config: Object, path: Path) -> list[FieldError]:
    source, place = config.get("source"), path.child("source")
    errors = [] if source in _SOURCES else [not_supported(place, source, _SOURCES) if source else required(place)]
    return errors + configuration_errors(names, config, path)


def _consumer_errors(status: Object, before: Object, *, deleting: bool) -> list[FieldError]:
    consumers, path = status.get("reservedFor") or [], _STATUS.child("reservedFor")
    errors = listed(consumers, MAX_CONSUMERS, path, _missing_fields)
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


def _missing_fields(consumer: Object, path: Path) -> list[FieldError]:
    return [required(path.child(field)) for field in ("resource", "name", "uid") if not consumer.get(field)]


def _result_errors(names: Names, result: Object, path: Path) -> list[FieldError]:
    driver, pool, device = device_id(result)
    return [
        *reference_errors(names, result.get("request") or "", path.child("request")),
        *driver_name(driver, path.child("driver")),
        *pool_name(pool, path.child("pool")),
        *device_name(device, path.child("device")),
    ]
