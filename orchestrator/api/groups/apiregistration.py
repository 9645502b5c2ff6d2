"""Defaults, validation and table columns of APIService, and the APIServices of the groups that this server serves."""

import base64
from collections.abc import Iterator
from typing import Any

from orchestrator.api.ratcheting import ratchet
from orchestrator.api.schema import Schema
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_choice
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required
from orchestrator.apimachinery.names import check_dns_1035_label, check_dns_subdomain

GROUP = "apiregistration.k8s.io"
AUTOMANAGED = "kube-aggregator.kubernetes.io/automanaged"
"""The label of APIServices that the server keeps: ``onstart`` for built-in groups, ``true`` for custom ones."""
GROUP_PRIORITIES = {
    "": 18000,
    "apps": 17800,
    "events.k8s.io": 17750,
    "authentication.k8s.io": 17700,
    "authorization.k8s.io": 17600,
    "autoscaling": 17500,
    "batch": 17400,
    "certificates.k8s.io": 17300,
    "networking.k8s.io": 17200,
    "policy": 17100,
    "rbac.authorization.k8s.io": 17000,
    "storage.k8s.io": 16800,
    "admissionregistration.k8s.io": 16700,
    "apiextensions.k8s.io": 16700,
    "scheduling.k8s.io": 16600,
    "coordination.k8s.io": 16500,
    "node.k8s.io": 16300,
    "discovery.k8s.io": 16200,
    "flowcontrol.apiserver.k8s.io": 16100,
    "internal.apiserver.k8s.io": 16000,
    "resource.k8s.io": 15900,
    "storagemigration.k8s.io": 15800,
    "metrics.k8s.io": 100,
}
"""The order of the built-in groups, as upstream."""
REPLACEABLE = frozenset(("metrics.k8s.io",))
"""Built-in API groups that an aggregated API server, such as metrics-server, may take over. As in Kubernetes they have
no APIService until that server is installed: helm refuses to install a chart if one of its objects exists."""
VERSION_PRIORITIES = {
    ("", "v1"): 1,
    ("autoscaling", "v2"): 30,
    ("flowcontrol.apiserver.k8s.io", "v1"): 21,
}
_STABILITY_PRIORITIES = {"": 15, "beta": 12, "alpha": 9}
CUSTOM_PRIORITY = 1000
_CUSTOM = {"groupPriorityMinimum": CUSTOM_PRIORITY, "versionPriority": 100}
_SPEC = Path("spec")


def build_local_api_service(group: str, version: str) -> Object:
    """The APIService of a group version that this server serves itself."""
    built_in = group in GROUP_PRIORITIES
    priorities = _CUSTOM
    if built_in:
        stage = next((stage for stage in ("alpha", "beta") if stage in version), "")
        version_priority = VERSION_PRIORITIES.get((group, version), _STABILITY_PRIORITIES[stage])
        priorities = {"groupPriorityMinimum": GROUP_PRIORITIES[group], "versionPriority": version_priority}
    return {
        "apiVersion": f"{GROUP}/v1",
        "kind": "APIService",
        "metadata": {"name": f"{version}.{group}", "labels": {AUTOMANAGED: "onstart" if built_in else "true"}},
        "spec": {**({"group": group} if group else {}), "version": version, **priorities},
    }


def build_built_in_api_services(schema: Schema) -> dict[str, Object]:
    """The APIServices of the built-in groups by name. Replaceable groups and that of APIServices itself have none."""
    excluded_groups = {GROUP, *REPLACEABLE}
    versions = dict.fromkeys(
        (resource.group, resource.version) for resource in schema.served if resource.group not in excluded_groups
    )
    return {
        service["metadata"]["name"]: service for service in (build_local_api_service(*version) for version in versions)
    }


def _build_initial_status(obj: Object) -> Object:
    """Build the status of a new APIService. An API that this server serves itself is available at once."""
    if obj["spec"].get("service") is not None:
        return {}
    condition = {
        "type": "Available",
        "status": "True",
        "lastTransitionTime": obj["metadata"].get("creationTimestamp"),
        "reason": "Local",
        "message": "Local APIServices are always available",
    }
    return {"conditions": [condition]}


def _set_api_service_defaults(obj: Object) -> None:
    service = obj.setdefault("spec", {}).get("service")
    if service is not None:
        setdefault(service, "port", 443)


def _validate_name(obj: Object, key: str) -> list[FieldError]:
    spec, name = obj.get("spec") or {}, obj["metadata"].get(key)
    expected_name = f"{spec.get('version') or ''}.{spec.get('group') or ''}"
    text = f'must be `spec.version+"."+spec.group`: "{expected_name}"'
    return [] if name == expected_name else [invalid(f"metadata.{key}", name, text)]


def _validate_generate_name(obj: Object) -> list[FieldError]:
    return ratchet(_validate_name(obj, "generateName")) if obj["metadata"].get("generateName") else []


def _validate_api_service(obj: Object) -> list[FieldError]:
    spec, errors = obj.get("spec") or {}, _validate_name(obj, "name")
    group, version = spec.get("group") or "", spec.get("version") or ""
    if group:
        errors.extend(invalid(_SPEC.child("group"), group, text) for text in check_dns_subdomain(group))
    elif version != "v1":
        errors.append(required(_SPEC.child("group"), "only v1 may have an empty group and it better be legacy kube"))
    errors.extend(invalid(_SPEC.child("version"), version, text) for text in check_dns_1035_label(version))
    for key, maximum in (("groupPriorityMinimum", 20_000), ("versionPriority", 1000)):
        number = spec.get(key) or 0
        if not 0 < number <= maximum:
            text = f"must be positive and less than {maximum}"
            errors.append(invalid(_SPEC.child(key), number, text))
    return errors + _validate_backend_fields(spec)


def _validate_backend_fields(spec: Object) -> list[FieldError]:
    """The fields that describe another server, which only APIServices with a Service may have."""
    service, bundle, insecure = spec.get("service"), spec.get("caBundle"), bool(spec.get("insecureSkipTLSVerify"))
    errors = []
    if service is None:
        if bundle:
            size = f"{len(base64.b64decode(bundle))} bytes"
            errors.append(invalid(_SPEC.child("caBundle"), size, "local APIServices may not have a caBundle"))
        if insecure:
            text = "local APIServices may not have insecureSkipTLSVerify"
            errors.append(invalid(_SPEC.child("insecureSkipTLSVerify"), True, text))
        return errors
    service_path = _SPEC.child("service")
    errors.extend(required(service_path.child(key)) for key in ("namespace", "name") if not service.get(key))
    port = service.get("port") or 0
    if not 0 < port < 65536:
        text = "port is not valid: must be between 1 and 65535, inclusive"
        errors.append(invalid(service_path.child("port"), port, text))
    if insecure and bundle:
        text = "may not be true if caBundle is present"
        errors.append(invalid(_SPEC.child("insecureSkipTLSVerify"), True, text))
    return errors


def _build_api_service_row(obj: Object, now: float) -> list[Any]:
    service = (obj.get("spec") or {}).get("service")
    text = f"{service.get('namespace')}/{service.get('name')}" if service else "Local"
    return [name_of(obj), text, _format_availability(obj), format_object_age(obj, now)]


def _format_availability(obj: Object) -> str:
    for condition in (obj.get("status") or {}).get("conditions") or ():
        if condition.get("type") == "Available":
            status = condition.get("status")
            return "True" if status == "True" else f"{status} ({condition.get('reason', '')})"
    return "Unknown"


def _validate_condition_statuses(obj: Object) -> Iterator[FieldError]:
    for position, condition in enumerate((obj.get("status") or {}).get("conditions") or ()):
        path = Path("status", "conditions").index(position).child("status")
        yield from validate_choice(path, condition.get("status") or "", ("True", "False", "Unknown"))


RULES = (
    Rules(
        group=GROUP,
        kind="APIService",
        namespaced=False,
        name_rule=lambda _name: [],
        has_status=True,
        initial_status=_build_initial_status,
        unconditional_update=False,
        default=_set_api_service_defaults,
        check=_validate_api_service,
        check_new=_validate_generate_name,
        check_update=lambda new, _old: _validate_generate_name(new),
        check_status=lambda new, _old: ratchet(_validate_condition_statuses(new)),
        columns=parse_columns("Name", "Service", "Available", "Age"),
        row=_build_api_service_row,
    ),
)
