"""Defaults, validation and table columns of EndpointSlice (``discovery.k8s.io``)."""

from collections.abc import Iterator, Sequence
from typing import Any

from orchestrator.api.kind_warnings import UpdateWarningRules
from orchestrator.api.strategy import setdefault
from orchestrator.api.table_cells import UNSET, format_object_age, join_truncated, name_of, parse_columns
from orchestrator.apimachinery.addresses import CACHE_SIZE, validate_endpoint_ip, validate_ip
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    invalid,
    not_supported,
    required,
    too_many,
    validate_immutable_without_value,
)
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key, check_label_value

_ADDRESS_TYPES = ("FQDN", "IPv4", "IPv6")
_PROTOCOLS = ("SCTP", "TCP", "UDP")
_ENDPOINTS, _PORTS = Path("endpoints"), Path("ports")
MAX_ENDPOINTS = 1000
MAX_ADDRESSES = 100
"""The maximum number of addresses of one endpoint."""
MAX_PORTS = 20_000
MAX_HINTS = 8
_HINTS = (("forZones", check_label_value), ("forNodes", check_dns_subdomain))


def _set_slice_defaults(obj: Object) -> None:
    for port in obj.setdefault("ports", None) or ():
        setdefault(port, "name", "")
        setdefault(port, "protocol", "TCP")
    for endpoint in obj.setdefault("endpoints", None) or ():
        setdefault(endpoint, "conditions", {})
        if hints := endpoint.get("hints"):
            for key, _ in _HINTS:
                for hint in hints.get(key) or ():
                    setdefault(hint, "name", "")


def _drop_topology(obj: Object) -> None:
    """Drop ``deprecatedTopology``, which cannot be written in v1."""
    for endpoint in obj.get("endpoints") or ():
        if "deprecatedTopology" in endpoint:
            del endpoint["deprecatedTopology"]


def _has_slice_changed(new: Object, old: Object) -> bool:
    """Whether the labels or anything outside the metadata changed."""
    keys = ("endpoints", "ports", "addressType")
    if any((new.get(key) or None) != (old.get(key) or None) for key in keys):
        return True
    return bool(new["metadata"].get("labels") != old["metadata"].get("labels"))


def _validate_slice(obj: Object) -> list[FieldError]:
    kind = obj.get("addressType")
    errors: list[FieldError] = []
    if not kind:
        errors.append(required("addressType"))
    elif kind not in _ADDRESS_TYPES:
        errors.append(not_supported("addressType", kind, _ADDRESS_TYPES))
    _validate_ports(obj.get("ports") or (), errors)
    return errors


def _validate_new_slice(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    _validate_endpoints(obj.get("endpoints") or (), obj.get("addressType") or "", errors)
    return errors


def _validate_slice_update(new: Object, old: Object) -> list[FieldError]:
    """Validate an update. Unchanged endpoints stay valid, even if an earlier release accepted more."""
    errors = [] if new.get("endpoints") == old.get("endpoints") else _validate_new_slice(new)
    return errors + validate_immutable_without_value("addressType", new.get("addressType"), old.get("addressType"))


def _validate_endpoints(endpoints: Sequence[Object], address_type: str, errors: list[FieldError]) -> None:
    if len(endpoints) > MAX_ENDPOINTS:
        errors.append(too_many(_ENDPOINTS, len(endpoints), MAX_ENDPOINTS))
        return
    for position, endpoint in enumerate(endpoints):
        addresses = endpoint.get("addresses") or []
        if (
            len(addresses) == 1
            and _is_valid_address(addresses[0], address_type)
            and "hostname" not in endpoint
            and "hints" not in endpoint
            and ("nodeName" not in endpoint or not check_dns_subdomain(endpoint["nodeName"]))
        ):
            continue
        path = _ENDPOINTS.index(position)
        if not addresses:
            errors.append(required(path.child("addresses"), "must contain at least 1 address"))
        elif len(addresses) > MAX_ADDRESSES:
            errors.append(too_many(path.child("addresses"), len(addresses), MAX_ADDRESSES))
        for number, address in enumerate(addresses):
            errors.extend(_validate_address(path.child("addresses"), address, address_type, number))
        for key, rule in (("nodeName", check_dns_subdomain), ("hostname", check_dns_label)):
            if (name := endpoint.get(key)) is not None:
                errors.extend(invalid(path.child(key), name, text) for text in rule(name))
        errors.extend(_validate_hints(endpoint.get("hints") or {}, path.child("hints")))


@bounded_cache(CACHE_SIZE)
def _is_valid_address(address: str, address_type: str) -> bool:
    return not _validate_address(_ENDPOINTS, address, address_type, 0)


def _validate_hints(hints: Object, path: Path) -> Iterator[FieldError]:
    for key, rule in _HINTS:
        names = [hint.get("name") or "" for hint in hints.get(key) or ()]
        if len(names) > MAX_HINTS:
            yield too_many(path.child(key), len(names), MAX_HINTS)
            return
        for position, name in enumerate(names):
            name_path = path.child(key).index(position).child("name")
            if name in names[:position]:
                yield duplicate(name_path, name)
            yield from (invalid(name_path, name, text) for text in rule(name))


def _validate_address(addresses: Path, address: str, address_type: str, position: int) -> list[FieldError]:
    path = addresses.index(position)
    if address_type == "FQDN":
        return _validate_fqdn(path, address)
    if address_type not in _ADDRESS_TYPES:
        return []
    errors = validate_ip(path, address, canonical=address_type == "IPv6")
    if errors:
        return errors
    if (":" in address) is not (address_type == "IPv6"):
        return [invalid(addresses, address, f"must be an {address_type} address"), *validate_endpoint_ip(path, address)]
    return validate_endpoint_ip(path, address)


def _validate_fqdn(path: Path, name: str) -> list[FieldError]:
    if not name:
        return [required(path)]
    name = name.removesuffix(".")
    if messages := check_dns_subdomain(name):
        return [invalid(path, name, ",".join(messages))]
    if "." not in name:
        return [invalid(path, name, "should be a domain with at least two segments separated by dots")]
    return [
        invalid(path, label, ",".join(messages)) for label in name.split(".") if (messages := check_dns_label(label))
    ][:1]


def _validate_ports(ports: Sequence[Object], errors: list[FieldError]) -> None:
    if len(ports) > MAX_PORTS:
        errors.append(too_many(_PORTS, len(ports), MAX_PORTS))
        return
    names: set[str] = set()
    for position, port in enumerate(ports):
        path, name = _PORTS.index(position), port.get("name") or ""
        if name:
            errors.extend(invalid(path.child("name"), name, text) for text in check_dns_label(name))
        if name in names:
            errors.append(duplicate(path.child("name"), name))
        names.add(name)
        if port.get("protocol") not in _PROTOCOLS:
            errors.append(not_supported(path.child("protocol"), port.get("protocol"), _PROTOCOLS))
        application = port.get("appProtocol")
        if application is not None:
            errors.extend(
                invalid(path.child("appProtocol"), application, text) for text in check_label_key(application)
            )


def _collect_slice_warnings(obj: Object) -> list[str]:
    return ["spec.addressType: FQDN endpoints are deprecated"] if obj.get("addressType") == "FQDN" else []


def _build_slice_row(obj: Object, now: float) -> list[Any]:
    ports = [
        str(port["port"]) if port.get("port") is not None else port.get("name", "*") for port in obj.get("ports") or ()
    ]
    addresses = [address for endpoint in obj.get("endpoints") or () for address in endpoint.get("addresses") or ()]
    return [
        name_of(obj),
        obj.get("addressType") or "",
        join_truncated(ports) or UNSET,
        join_truncated(addresses) or UNSET,
        format_object_age(obj, now),
    ]


RULES = (
    UpdateWarningRules(
        group="discovery.k8s.io",
        kind="EndpointSlice",
        bumps_generation=_has_slice_changed,
        counts_dropped_changes=True,
        default=_set_slice_defaults,
        check=_validate_slice,
        on_create=_drop_topology,
        on_update=lambda new, _old: _drop_topology(new),
        check_new=_validate_new_slice,
        check_update=_validate_slice_update,
        warn=_collect_slice_warnings,
        columns=parse_columns("Name", "AddressType", "Ports", "Endpoints", "Age"),
        row=_build_slice_row,
    ),
)
