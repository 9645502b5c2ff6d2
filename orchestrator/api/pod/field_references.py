"""Validation of references to fields of the pod itself, in variables and in files of the downward API."""

from collections.abc import Collection

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported, required
from orchestrator.apimachinery.names import check_label_key

_KNOWN = frozenset(
    (
        *("metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"),
        *("spec.nodeName", "spec.restartPolicy", "spec.serviceAccountName", "spec.schedulerName", "spec.host"),
        *("status.phase", "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs"),
    )
)
"""All fields that a ``fieldRef`` can name. Each use of ``fieldRef`` accepts a subset."""
_WITH_KEYS = ("metadata.annotations", "metadata.labels")
_RESOURCES = ("cpu", "ephemeral-storage", "memory")
_AMOUNTS = tuple(f"{kind}.{name}" for kind in ("limits", "requests") for name in _RESOURCES)
_HUGE_PAGES = ("limits.hugepages-", "requests.hugepages-")
_BYTES = frozenset(("1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"))
_BYTES_TEXT = "only divisor's values 1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei are supported with the"


def validate_field_reference(reference: Object, path: Path, allowed: Collection[str]) -> list[FieldError]:
    """Validates a ``fieldRef``. ``allowed``: the fields that may be named here."""
    version, field = reference.get("apiVersion") or "", reference.get("fieldPath") or ""
    field_path = path.child("fieldPath")
    if not version:
        return [required(path.child("apiVersion"))]
    if not field:
        return [required(field_path)]
    base, bracket, rest = field.partition("['")
    keyed = bool(bracket) and rest.endswith("']")
    if error := _find_conversion_error(version, field, base, keyed=keyed):
        return [invalid(field_path, field, f"error converting fieldPath: {error}")]
    if keyed:
        key = rest[:-2].lower() if base == "metadata.annotations" else rest[:-2]
        return [invalid(path, key, text) for text in check_label_key(key)]
    field = "spec.nodeName" if field == "spec.host" else field
    return [] if field in allowed else [not_supported(field_path, field, sorted(allowed))]


def _find_conversion_error(version: str, field: str, base: str, *, keyed: bool) -> str:
    if version != "v1":
        return f"unsupported pod version: {version}"
    if keyed:
        return "" if base in _WITH_KEYS else f"field label does not support subscript: {field}"
    return "" if field in _KNOWN else f"field label not supported: {field}"


def validate_resource_reference(reference: Object, path: Path, *, in_volume: bool) -> list[FieldError]:
    """Validates a ``resourceFieldRef``. In a volume it must name the container."""
    resource, errors = reference.get("resource") or "", []
    if in_volume and not reference.get("containerName"):
        errors.append(required(path.child("containerName")))
    elif not resource:
        errors.append(required(path.child("resource")))
    elif resource not in _AMOUNTS and not resource.startswith(_HUGE_PAGES):
        errors.append(not_supported(path.child("resource"), resource, _AMOUNTS))
    divisor = str(reference.get("divisor") or "0")
    if divisor != "0" and (text := _find_divisor_error(resource, divisor)):
        errors.append(invalid(path.child("divisor"), resource, text))
    return errors


def _find_divisor_error(resource: str, divisor: str) -> str:
    kind = resource.partition(".")[2]
    if kind == "cpu":
        return "" if divisor in ("1m", "1") else "only divisor's values 1m and 1 are supported with the cpu resource"
    if divisor in _BYTES:
        return ""
    names = {"memory": "memory", "ephemeral-storage": "local ephemeral storage"}
    name = names.get(kind) or ("hugepages" if kind.startswith("hugepages-") else "")
    return f"{_BYTES_TEXT} {name} resource" if name else ""
