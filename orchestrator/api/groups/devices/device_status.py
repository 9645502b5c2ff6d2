"""Validation of what drivers report about allocated devices in `status.devices` of a ResourceClaim."""

import re
from collections.abc import Iterator
from ipaddress import ip_interface

from orchestrator.api.groups.devices.allocation import device_id
from orchestrator.api.groups.devices.claims import validate_opaque_json
from orchestrator.api.groups.devices.names import validate_device_name, validate_pool_name
from orchestrator.api.status_conditions import validate_all_conditions
from orchestrator.api.value_validation import (
    validate_driver_name,
    validate_formats,
    validate_max_bytes,
    validate_max_items,
    validate_unique,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apimachinery.quoting import quote

MAX_DEVICE_CONDITIONS = 8
MAX_DATA_BYTES = 10 * 1024
MAX_ADDRESSES = 16
MAX_NETWORK_BYTES = {"interfaceName": 256, "hardwareAddress": 128}
_is_uuid = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}").fullmatch


def validate_device_statuses(devices: list[Object], path: Path) -> Iterator[FieldError]:
    yield from validate_unique(path, ([*device_id(device), device.get("shareID")] for device in devices))
    for position, device in enumerate(devices):
        place, (driver, pool, name) = path.index(position), device_id(device)
        yield from validate_driver_name(driver, place.child("driver"))
        yield from validate_pool_name(pool, place.child("pool"))
        yield from validate_device_name(name, place.child("device"))
        yield from validate_share_id(device, place)
        yield from validate_max_items(place.child("conditions"), device.get("conditions"), MAX_DEVICE_CONDITIONS)
        yield from validate_all_conditions(device, place)
        if device.get("data") is not None:
            yield from validate_opaque_json(device["data"], place.child("data"), MAX_DATA_BYTES)
        yield from _validate_network_data(device.get("networkData") or {}, place.child("networkData"))


def validate_share_id(device: Object, path: Path) -> Iterator[FieldError]:
    if (share := device.get("shareID")) is not None and not _is_uuid(share):
        yield invalid(path.child("shareID"), share, "must be a lowercase UUID in 8-4-4-4-12 format")


def _validate_network_data(network: Object, path: Path) -> Iterator[FieldError]:
    for key, limit in MAX_NETWORK_BYTES.items():
        yield from validate_max_bytes(path.child(key), network.get(key), limit)
    yield from validate_max_items(path.child("ips"), network.get("ips"), MAX_ADDRESSES)
    yield from validate_unique(path.child("ips"), network.get("ips"))
    yield from validate_formats(path.child("ips"), network.get("ips"), _check_interface_address)


def _check_interface_address(text: str) -> list[str]:
    try:
        canonical = str(ip_interface(text))
    except ValueError:
        return ["must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)"]
    return [] if text == canonical else [f"must be in canonical form ({quote(canonical)})"]
