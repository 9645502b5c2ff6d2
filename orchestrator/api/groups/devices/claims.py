"""Validation of ResourceClaims, ResourceClaimTemplates and DeviceClasses."""

from collections.abc import Collection, Mapping
from functools import partial
from typing import Any

import orjson

from orchestrator.api.groups.core.resource_names import is_extended
from orchestrator.api.groups.devices.names import (
    validate_device_name,
    validate_fully_qualified_name,
    validate_list,
    validate_name,
    validate_unique_keys,
)
from orchestrator.api.groups.devices.selectors import validate_device_selector
from orchestrator.api.groups.devices.taints import validate_device_toleration
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    ErrorType,
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
    required,
    too_long,
)
from orchestrator.apimachinery.meta import validate_annotations, validate_labels
from orchestrator.apimachinery.names import check_dns_subdomain, check_label_key

MAX_LIST = 32
"""The maximum length of a list of requests, constraints, configurations or selectors."""
MAX_ALTERNATIVES = 8
MAX_PARAMETERS = 10 * 1024
_SPEC = Path("spec")
_ONE = "exactly one of `exactly` or `firstAvailable` is required"
_REFERENCE = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"
_OMITTED = "<value omitted>"
_TEMPLATE_METADATA_FIELDS = ("labels", "annotations")

RequestNames = Mapping[str, Collection[str]]
"""The requests of a claim, each with its alternatives."""


def validate_resource_claim(obj: Object) -> list[FieldError]:
    return validate_resource_claim_spec(obj.get("spec") or {}, _SPEC)


def validate_resource_claim_template(obj: Object) -> list[FieldError]:
    spec, path = obj.get("spec") or {}, _SPEC.child("metadata")
    meta = spec.get("metadata") or {}
    errors = validate_annotations(meta.get("annotations") or {}, path.child("annotations"))
    errors.extend(validate_labels(meta.get("labels") or {}, path.child("labels")))
    errors.extend(
        forbidden(path.child(key), "cannot be set")
        for key, value in meta.items()
        if value and key not in _TEMPLATE_METADATA_FIELDS
    )
    return errors + validate_resource_claim_spec(spec.get("spec") or {}, _SPEC.child("spec"))


def validate_device_class(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_list(spec.get("selectors"), MAX_LIST, _SPEC.child("selectors"), validate_device_selector)
    errors.extend(validate_list(spec.get("config"), MAX_LIST, _SPEC.child("config"), _validate_opaque_config))
    name, path = spec.get("extendedResourceName"), _SPEC.child("extendedResourceName")
    if name is not None and not is_extended(name):
        errors.extend(_validate_extended_resource_name(name, path))
    return errors


def _validate_extended_resource_name(name: str, path: Path) -> list[FieldError]:
    if "/" not in name:
        return [invalid(path, name, "a name must be a domain-prefixed path, such as 'example.com/my-prop'")]
    if "kubernetes.io/" in name:
        return [invalid(path, name, 'must not have "kubernetes.io/" domain')]
    if name.startswith("requests."):
        return [invalid(path, name, 'must not have "requests." prefix')]
    return [invalid(path, name, text) for text in check_label_key(f"requests.{name}")]


def validate_resource_claim_spec(spec: Object, path: Path) -> list[FieldError]:
    """The errors in the specification of a claim."""
    devices, path = spec.get("devices") or {}, path.child("devices")
    requests = devices.get("requests") or []
    names = request_names(spec)
    errors = validate_list(requests, MAX_LIST, path.child("requests"), _validate_request)
    errors.extend(validate_unique_keys(map(_get_request_name, requests), path.child("requests")))
    constraint, configuration = partial(_validate_constraint, names), partial(validate_device_configuration, names)
    errors.extend(validate_list(devices.get("constraints"), MAX_LIST, path.child("constraints"), constraint))
    errors.extend(validate_list(devices.get("config"), MAX_LIST, path.child("config"), configuration))
    return errors


def request_names(spec: Object) -> RequestNames:
    requests = (spec.get("devices") or {}).get("requests") or ()
    return {
        _get_request_name(request): [
            _get_request_name(subrequest) for subrequest in request.get("firstAvailable") or ()
        ]
        for request in requests
    }


def _get_request_name(request: Object) -> str:
    return request.get("name") or ""


def _validate_request(request: Object, path: Path) -> list[FieldError]:
    errors = validate_device_name(_get_request_name(request), path.child("name"))
    exactly, alternatives = request.get("exactly"), request.get("firstAvailable")
    if exactly is not None and alternatives:
        errors.append(invalid(path, None, f"{_ONE}, but multiple fields are set"))
        errors.extend(_validate_declared_rules(exactly, path.child("exactly")))
        for position, alternative in enumerate(alternatives):
            errors.extend(_validate_declared_rules(alternative, path.child("firstAvailable").index(position)))
        errors.extend(validate_unique_keys(map(_get_request_name, alternatives), path.child("firstAvailable")))
    elif exactly is not None:
        errors.extend(_validate_request_fields(exactly, path.child("exactly")))
    elif alternatives:
        place = path.child("firstAvailable")
        errors.extend(validate_list(alternatives, MAX_ALTERNATIVES, place, _validate_subrequest))
        errors.extend(validate_unique_keys(map(_get_request_name, alternatives), place))
    else:
        errors.append(required(path, _ONE))
    return errors


def _validate_declared_rules(request: Object, path: Path) -> list[FieldError]:
    """Kubernetes checks enumerations in a pass of their own, so it reports them even in a request that it skips."""
    return [error for error in _validate_request_fields(request, path) if error.type is ErrorType.NOT_SUPPORTED]


def _validate_subrequest(request: Object, path: Path) -> list[FieldError]:
    return validate_device_name(_get_request_name(request), path.child("name")) + _validate_request_fields(
        request, path
    )


def _validate_request_fields(request: Object, path: Path) -> list[FieldError]:
    """The errors in a device request's fields, except in its name."""
    place, class_name = path.child("deviceClassName"), request.get("deviceClassName")
    errors = validate_name(class_name, place, check_dns_subdomain) if class_name else [required(place)]
    errors.extend(validate_list(request.get("selectors"), MAX_LIST, path.child("selectors"), validate_device_selector))
    mode, count = request.get("allocationMode") or "", request.get("count") or 0
    if mode == "All":
        if count:
            text = "must not be specified when allocationMode is 'All'"
            errors.append(invalid(path.child("count"), count, text))
    elif mode != "ExactCount":
        errors.append(not_supported(path.child("allocationMode"), mode, ("All", "ExactCount")))
    elif count <= 0:
        errors.append(invalid(path.child("count"), count, "must be greater than zero"))
    tolerations = request.get("tolerations") or ()
    return errors + validate_list(tolerations, len(tolerations), path.child("tolerations"), validate_device_toleration)


def _validate_constraint(names: RequestNames, constraint: Object, path: Path) -> list[FieldError]:
    errors = _validate_request_references(names, constraint, path)
    if keys := [key for key in ("matchAttribute", "distinctAttribute") if constraint.get(key) is not None]:
        return errors + [
            error for key in keys for error in validate_fully_qualified_name(constraint[key], path.child(key))
        ]
    text = 'exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set'
    return [*errors, required(path, text)]


def _validate_request_references(names: RequestNames, holder: Object, path: Path) -> list[FieldError]:
    references, place = holder.get("requests") or [], path.child("requests")
    return validate_list(
        references, MAX_LIST, place, partial(validate_request_reference, names)
    ) + validate_unique_keys(references, place)


def validate_request_reference(names: RequestNames, name: str, path: Path) -> list[FieldError]:
    """The errors in the name of a request or a subrequest of the claim."""
    parts = name.split("/")
    if len(parts) > 2:
        return [invalid(path, name, _REFERENCE)]
    errors = [error for part in parts for error in validate_device_name(part, path)]
    if parts[0] not in names or (len(parts) > 1 and parts[1] not in names[parts[0]]):
        errors.append(invalid(path, name, _REFERENCE))
    return errors


def validate_device_configuration(names: RequestNames, config: Object, path: Path) -> list[FieldError]:
    return _validate_request_references(names, config, path) + _validate_opaque_config(config, path)


def _validate_opaque_config(config: Object, path: Path) -> list[FieldError]:
    opaque, path = config.get("opaque"), path.child("opaque")
    if opaque is None:
        return [required(path)]
    return validate_driver_name(opaque.get("driver") or "", path.child("driver")) + validate_opaque_json(
        opaque.get("parameters"), path.child("parameters"), MAX_PARAMETERS
    )


def validate_opaque_json(value: Any, path: Path, limit: int) -> list[FieldError]:
    """Validates opaque driver data: it must be a JSON object of at most ``limit`` bytes."""
    if value is None:
        return [required(path)]
    if len(orjson.dumps(value)) > limit:
        return [too_long(path, limit)]
    return [] if isinstance(value, dict) else [invalid(path, _OMITTED, "must be a valid JSON object")]
