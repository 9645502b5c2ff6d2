"""Validation of a container's environment variables."""

from orchestrator.api.pod.field_references import validate_field_reference, validate_resource_reference
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_found, required
from orchestrator.apimachinery.names import check_config_key, check_dns_label, check_dns_subdomain, check_env_var_name

_FIELD_PATHS = (
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
)
_ENV_SOURCES = ("fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef")


def validate_env(variables: list[Object], volumes: dict[str, Object], path: Path, errors: list[FieldError]) -> None:
    """Validates variables: each has a value or one source."""
    for position, variable in enumerate(variables):
        name = variable.get("name")
        if not name:
            errors.append(required(path.index(position).child("name")))
        elif messages := check_env_var_name(name):
            errors.extend(invalid(path.index(position).child("name"), name, text) for text in messages)
        source = variable.get("valueFrom")
        if source is not None:
            _validate_env_source(variable, source, volumes, path.index(position).child("valueFrom"), errors)


def validate_env_from(sources: list[Object], path: Path, errors: list[FieldError]) -> None:
    """Validates ``envFrom``: objects whose keys become variables."""
    for position, source in enumerate(sources):
        source_path = path.index(position)
        if prefix := source.get("prefix"):
            errors.extend(invalid(source_path.child("prefix"), prefix, text) for text in check_env_var_name(prefix))
        kinds = [key for key in ("configMapRef", "secretRef") if source.get(key) is not None]
        for key in kinds:
            name, name_path = source[key].get("name"), source_path.child(key, "name")
            errors.extend(
                [invalid(name_path, name, text) for text in check_dns_subdomain(name)]
                if name
                else [required(name_path)]
            )
        if not kinds:
            errors.append(invalid(path, "", "must specify one of: `configMapRef` or `secretRef`"))
        elif len(kinds) > 1:
            errors.append(invalid(path, "", "may not have more than one field specified at a time"))


def _validate_env_source(
    variable: Object, source: Object, volumes: dict[str, Object], path: Path, errors: list[FieldError]
) -> None:
    kinds = [key for key in _ENV_SOURCES if source.get(key) is not None]
    for key in kinds:
        content, source_path = source[key], path.child(key)
        match key:
            case "fieldRef":
                errors.extend(validate_field_reference(content, source_path, _FIELD_PATHS))
            case "resourceFieldRef":
                errors.extend(validate_resource_reference(content, source_path, in_volume=False))
            case "fileKeyRef":
                _validate_file_reference(content, volumes, source_path, errors)
            case _:
                _validate_key_reference(content, source_path, errors)
    if not kinds:
        text = "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        errors.append(invalid(path, "", text))
    elif variable.get("value"):
        errors.append(invalid(path, "", "may not be specified when `value` is not empty"))
    elif len(kinds) > 1:
        errors.append(invalid(path, "", "may not have more than one field specified at a time"))


def _validate_key_reference(reference: Object, path: Path, errors: list[FieldError]) -> None:
    name, key = reference.get("name") or "", reference.get("key")
    name_errors = validate_format(path.child("name"), name, check_dns_subdomain)
    errors.extend(name_errors if name else ratchet(name_errors))
    if not key:
        errors.append(required(path.child("key")))
    else:
        errors.extend(invalid(path.child("key"), key, text) for text in check_config_key(key))


def _validate_file_reference(
    reference: Object, volumes: dict[str, Object], path: Path, errors: list[FieldError]
) -> None:
    checks = (("key", check_env_var_name), ("volumeName", check_dns_label), ("path", _validate_no_backsteps))
    for name, check in checks:
        if not reference.get(name):
            errors.append(required(path.child(name)))
        else:
            errors.extend(invalid(path.child(name), reference[name], text) for text in check(reference[name]))
    volume, volume_path = reference.get("volumeName"), path.child("volumeName")
    if volume and volume not in volumes:
        errors.append(not_found(volume_path, volume))
    elif volume and "emptyDir" not in volumes[volume]:
        errors.append(invalid(volume_path, volume, "referenced volume must be of type emptyDir"))


def _validate_no_backsteps(path: str) -> list[str]:
    return ["must not contain '..'"] if ".." in path.split("/") else []
