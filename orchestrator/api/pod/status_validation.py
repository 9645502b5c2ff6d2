"""Validation of what kubelets and others write into the status of a pod."""

from collections.abc import Iterator
from ipaddress import ip_address

from orchestrator.api.pod.annotations import validate_annotation_changes
from orchestrator.api.pod.container_status_validation import validate_container_statuses
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format, validate_unique
from orchestrator.apimachinery.addresses import validate_ip
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    required,
    validate_immutable,
)
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key

_STATUS = Path("status")
_OWN_CONDITIONS = frozenset(("PodScheduled", "Ready", "Initialized"))
_EXTENDED = "extendedResourceClaimStatus"
_MAPPED = ("containerName", "resourceName", "requestName")
_NO_CONTAINER = "must match the name of an entry in spec.initContainers.name or spec.containers.name"
_NO_REQUEST = (
    "must match the extended resource name of an entry in spec.initContainers.resources.requests or "
    "spec.containers.resources.requests"
)
_ONE_IP_PER_FAMILY = "may specify no more than one IP for each IP family"


def validate_pod_status(new: Object, old: Object) -> list[FieldError]:
    status, before = new.get("status") or {}, old.get("status") or {}
    errors = validate_annotation_changes(new, old)
    for position, condition in enumerate(status.get("conditions") or ()):
        if (condition.get("observedGeneration") or 0) < 0:
            errors.extend(_refuse_generation(condition, _STATUS.child("conditions").index(position)))
        kind = condition.get("type") or ""
        if kind not in _OWN_CONDITIONS:
            place = _STATUS.child("conditions").index(position).child("Type")
            errors.extend(invalid(place, kind, text) for text in check_label_key(kind))
    if (status.get("observedGeneration") or 0) < 0:
        errors.extend(_refuse_generation(status, _STATUS))
    errors += ratchet(validate_container_statuses(status, old))
    nominated = status.get("nominatedNodeName")
    if nominated and nominated != before.get("nominatedNodeName"):
        place = _STATUS.child("nominatedNodeName")
        errors.extend(invalid(place, nominated, text) for text in check_dns_subdomain(nominated))
        if (old.get("spec") or {}).get("nodeName"):
            errors.append(forbidden(place, "may not be set on pods that are already bound to a node"))
    errors.extend(validate_immutable(_STATUS.child("qosClass"), status.get("qosClass"), before.get("qosClass")))
    for key, first in (("podIPs", "podIP"), ("hostIPs", "hostIP")):
        if status.get(key) and status[key] != before.get(key):
            errors.extend(_validate_ip_list(status, before, key, first))
        elif status.get(key) and status.get(first) != before.get(first):
            errors += ratchet(_validate_ip_list(status, before, key, first))
    if (claims := status.get("resourceClaimStatuses")) and claims != before.get("resourceClaimStatuses"):
        errors.extend(_validate_claim_statuses(claims, before, old.get("spec") or {}))
    if claims:
        errors += ratchet(_validate_claim_names(claims))
    if (extended := status.get(_EXTENDED)) is not None and extended != before.get(_EXTENDED):
        errors.extend(_validate_extended_claim_status(extended, old.get("spec") or {}))
    return errors


def _refuse_generation(holder: Object, path: Path) -> list[FieldError]:
    return ratchet(
        [invalid(path.child("observedGeneration"), holder["observedGeneration"], "must be a non-negative integer")]
    )


def _validate_claim_names(claims: list[Object]) -> Iterator[FieldError]:
    path = _STATUS.child("resourceClaimStatuses")
    yield from validate_unique(path, claims, "name")
    for position, claim in enumerate(claims):
        yield from validate_format(
            path.index(position).child("resourceClaimName"), claim.get("resourceClaimName"), check_dns_subdomain
        )


def _validate_extended_claim_status(extended: Object, spec: Object) -> Iterator[FieldError]:
    """Validates the claim that serves extended resources: each mapping names a container and one of its requests."""
    path, mappings = _STATUS.child(_EXTENDED), extended.get("requestMappings") or ()
    containers = {
        container_spec.get("name"): container_spec
        for key in ("initContainers", "containers")
        for container_spec in spec.get(key) or ()
    }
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
        yield from (invalid(path.child("requestName"), request, text) for text in check_dns_label(request))
        if names in seen:
            yield from (duplicate(place.child(key), name) for key, name in zip(_MAPPED, names, strict=True))
        seen.add(names)
    claim, place = extended.get("resourceClaimName"), path.child("resourceClaimName")
    yield from (invalid(place, claim, text) for text in check_dns_subdomain(claim)) if claim else [required(place)]


def _validate_claim_statuses(claims: list[Object], before: Object, spec: Object) -> list[FieldError]:
    """Validates that each new claim status belongs to a claim in the pod's spec."""
    entries = (*(spec.get("resourceClaims") or ()), *(before.get("resourceClaimStatuses") or ()))
    known_names = {entry.get("name") for entry in entries}
    path, text = _STATUS.child("resourceClaimStatuses"), "must match the name of an entry in `spec.resourceClaims`"
    return [
        invalid(path.index(position).child("name"), claim.get("name") or "", text)
        for position, claim in enumerate(claims)
        if claim.get("name") not in known_names
    ]


def _validate_ip_list(status: Object, before: Object, key: str, primary_key: str) -> list[FieldError]:
    """Validates a list of IP addresses: newly added ones must be valid, and each IP family may occur only once."""
    path, addresses = _STATUS.child(key), [entry.get("ip") or "" for entry in status[key]]
    known = {entry.get("ip") for entry in before.get(key) or ()}
    unequal = invalid(path.index(0).child("ip"), addresses[0], f"must be equal to `{primary_key}`")
    mismatch = [unequal] if addresses[0] != (status.get(primary_key) or "") else []
    errors = mismatch if primary_key == "hostIP" else []
    for position, address in enumerate(addresses):
        if address not in known:
            errors = errors + validate_ip(path.index(position), address)
    if len(addresses) > 1 and not _is_dual_stack(addresses):
        errors = [*errors, invalid(path, status[key], _ONE_IP_PER_FAMILY)]
    return errors if primary_key == "hostIP" else errors + mismatch


def _is_dual_stack(addresses: list[str]) -> bool:
    try:
        return len(addresses) == 2 and {ip_address(address).version for address in addresses} == {4, 6}
    except ValueError:
        return False
