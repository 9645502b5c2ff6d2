"""Validation of the spec of a PersistentVolumeClaim, which pods and StatefulSets have as a template too."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain
from orchestrator.apimachinery.quantity import compare_quantities
from orchestrator.apimachinery.selectors import validate_label_selector

ACCESS_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")


def validate_access_modes(modes: list[str], path: Path, missing: str = "") -> list[FieldError]:
    if not modes:
        return [required(path, missing)]
    errors = [not_supported(path, mode, ACCESS_MODES) for mode in modes if mode not in ACCESS_MODES]
    if "ReadWriteOncePod" in modes and len(modes) > 1:
        errors.append(forbidden(path, "may not use ReadWriteOncePod with other access modes"))
    return errors


def validate_data_sources(spec: Object, path: Path) -> list[FieldError]:
    sources = {key: spec[key] for key in ("dataSource", "dataSourceRef") if spec.get(key) is not None}
    errors = [error for key, source in sources.items() for error in _validate_data_source(source, path.child(key))]
    if namespace := sources.get("dataSourceRef", {}).get("namespace"):
        place = path.child("dataSourceRef", "namespace")
        errors.extend(invalid(place, namespace, text) for text in check_dns_label(namespace))
        if "dataSource" in sources:
            errors.append(invalid(path, {}, "may not be specified when dataSourceRef.namespace is specified"))
    elif (
        len(
            {
                (data_source.get("apiGroup"), data_source.get("kind"), data_source.get("name"))
                for data_source in sources.values()
            }
        )
        > 1
    ):
        errors.append(invalid(path, {}, "must match dataSourceRef"))
    return errors


def _validate_data_source(source: Object, path: Path) -> list[FieldError]:
    errors = [required(path.child(key)) for key in ("name", "kind") if not source.get(key)]
    group, kind = source.get("apiGroup"), source.get("kind") or ""
    if group:
        errors.extend(invalid(path.child("apiGroup"), group, text) for text in check_dns_subdomain(group))
    elif kind != "PersistentVolumeClaim":
        errors.append(invalid(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"))
    return errors


def validate_claim_spec(spec: Object, path: Path) -> list[FieldError]:
    errors = validate_label_selector(spec.get("selector"), path.child("selector"))
    modes = spec.get("accessModes") or []
    mode_errors = validate_access_modes(modes, path.child("accessModes"), "at least 1 access mode is required")
    errors = mode_errors + errors if not modes else errors + mode_errors
    requests = (spec.get("resources") or {}).get("requests") or {}
    size = requests.get("storage")
    if size is None:
        errors.append(required(path.child("resources").key("storage")))
    elif compare_quantities(size, "0") <= 0:
        errors.append(invalid(path.child("resources").key("storage"), size, "must be greater than zero"))
    name = spec.get("storageClassName")
    if name:
        errors.extend(invalid(path.child("storageClassName"), name, text) for text in check_dns_subdomain(name))
    if spec.get("volumeMode") not in (None, "Block", "Filesystem"):
        errors.append(not_supported(path.child("volumeMode"), spec["volumeMode"], ("Block", "Filesystem")))
    name = spec.get("volumeAttributesClassName")
    if name:
        errors.extend(
            invalid(path.child("volumeAttributesClassName"), name, text) for text in check_dns_subdomain(name)
        )
    return errors
