"""Validation of what kubelets and others write into the status of a pod."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address

from orchestrator.apimachinery.addresses import address_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, forbidden, immutable, invalid, required
from orchestrator.apimachinery.names import dns_label, dns_subdomain, label_key

_STATUS = Path("status")
_OWN_CONDITIONS = frozenset(("PodScheduled", "Ready", "Initialized"))
_EXTENDED = "extendedResourceClaimStatus"
_MAPPED = ("containerName", "resourceName", "requestName")
_NO_CONTAINER = "must match the name of an entry in spec.initContainers.name or spec.containers.name"
_NO_REQUEST = (
    "must match the extended resource name of an entry in spec.initContainers.resources.requests or "
    "spec.containers.resources.requests"
)
_ONE_EACH = "may specify no more than one IP for each IP family"


def validate_pod_status(new: Object, old: Object) -> list[FieldError]:
    status, before = new.get("status") or {}, old.get("status") or {}
    errors: list[FieldError] = []
    for position, condition in enumerate(status.get("conditions") or ()):
        kind = condition.get("type") or ""
        if kind not in _OWN_CONDITIONS:
            place = _STATUS.child("conditions").index(position).child("Type")
            errors.extend(invalid(place, kind, text) for text in label_key(kind))
    nominated = status.get("nominatedNodeName")
    if nominated and nominated != before.get("nominatedNodeName"):
        place = _STATUS.child("nominatedNodeName")
        errors.extend(invalid(place, nominated, text) for text in dns_subdomain(nominated))
        if (old.get("spec") or {}).get("nodeName"):
            errors.append(forbidden(place, "may not be set on pods that are already bound to a node"))
    errors.extend(immutable(_STATUS.child("qosClass"), status.get("qosClass"), before.get("qosClass")))
    for key, first in (("podIPs", "podIP"), ("hostIPs", "hostIP")):
        if status.get(key) and status[key] != before.get(key):
            errors.extend(_address_errors(status, before, key, first))
    if (claims := status.get("resourceClaimStatuses")) and claims != before.get("resourceClaimStatuses"):
        errors.extend(_claim_errors(claims, before, old.get("spec") or {}))
    if (extended := status.get(_EXTENDED)) is not None and extended != before.get(_EXTENDED):
        errors.extend(_extended_errors(extended, old.get("spec") or {}))
    return errors


def _extended_errors(extended: Object, spec: Object) -> Iterator[FieldError]:
    """Validates the claim that serves extended resources: each mapping names a container and one of its requests."""
    path, mappings = _STATUS.child(_EXTENDED), extended.get("requestMappings") or ()
    containers = {each.get("name"): each for key in ("initContainers", "containers") for each in spec.get(key) or ()}
    if not mappings:
        yield required(path.child("requestMappings"), "at least one request mapping is required")
    seen: set[tuple[str, ...]] = set()
    for position, mapping in enumerate(mappings):
        place, names = path.child("requestMappings").index(position), tuple(mapping.get(key) or "" for key in _MAPPED)
        container, resource, request = names
        if container not in containers:
            yield invalid(place.child("containerName"), container, _NO_CONTAINER)
        elif resource not in ((containers[container].get("resources") or {}).get("requests") or ()):
            yield invalid(place.child("resourceName"), resource, _NO_REQUEST)
        yield from (invalid(path.child("requestName"), request, text) for text in dns_label(request))
        if names in seen:
            yield from (duplicate(place.child(key), name) for key, name in zip(_MAPPED, names, strict=True))
        seen.add(names)
    claim, place = extended.get("resourceClaimName"), path.child("resourceClaimName")
    yield from (invalid(place, claim, text) for text in dns_subdomain(claim)) if claim else [required(place)]


def _claim_errors(claims: list[Object], before: Object, spec: Object) -> list[FieldError]:
    """A new entry must belong to a claim in the pod's spec."""
    entries = (*(spec.get("resourceClaims") or ()), *(before.get("resourceClaimStatuses") or ()))
    known = {each.get("name") for each in entries}
    path, text = _STATUS.child("resourceClaimStatuses"), "must match the name of an entry in `spec.resourceClaims`"
    return [
        invalid(path.index(position).child("name"), each.get("name") or "", text)
        for position, each in enumerate(claims)
        if each.get("name") not in known
    ]


def _address_errors(status: Object, before: Object, key: str, first: str) -> list[FieldError]:
    """Validates a list of IP addresses: newly added ones must be valid, and each IP family may occur only once."""
    path, addresses = _STATUS.child(key), [each.get("ip") or "" for each in status[key]]
    known = {each.get("ip") for each in before.get(key) or ()}
    unequal = invalid(path.index(0).child("ip"), addresses[0], f"must be equal to `{first}`")
    mismatch = [unequal] if addresses[0] != (status.get(first) or "") else []
    errors = mismatch if first == "hostIP" else []
    for position, address in enumerate(addresses):
        if address not in known:
            errors = errors + address_errors(path.index(position), address)
    if len(addresses) > 1 and not _is_dual(addresses):
        errors = [*errors, invalid(path, status[key], _ONE_EACH)]
    return errors if first == "hostIP" else errors + mismatch


def _is_dual(addresses: list[str]) -> bool:
    try:
        return len(addresses) == 2 and {ip_address(each).version for each in addresses} == {4, 6}
    except ValueError:
        return False
