"""Defaults, validation and table columns of CustomResourceDefinition."""

from collections.abc import Iterator
from typing import Any

from orchestrator.api.codec.zeros import build_zero_status
from orchestrator.api.custom.definition_validation import (
    validate_approval,
    validate_ca_bundle,
    validate_conversion,
    validate_definition_version,
)
from orchestrator.api.custom.schema_validation import is_cost_error, validate_schema, validate_status_root
from orchestrator.api.custom.schema_warnings import warn_ineffective_settings
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.table_cells import name_of, parse_columns
from orchestrator.api.value_validation import validate_formats
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported, required, validate_immutable
from orchestrator.apimachinery.names import check_dns_1035_label, check_dns_subdomain

_WRONG_NAME = 'must be spec.names.plural+"."+spec.group'
_SPEC = Path("spec")
_NAME_KEYS = ("plural", "singular", "kind", "listKind")
_SHARED_SCHEMA_PATH = _SPEC.child("validation", "openAPIV3Schema")


def _set_crd_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    names = spec.setdefault("names", {})
    kind = names.get("kind") or ""
    if not names.get("singular"):
        names["singular"] = kind.lower()
    if not names.get("listKind") and kind:
        names["listKind"] = f"{kind}List"
    if spec.get("conversion") is None:
        spec["conversion"] = {"strategy": "None"}
    for version in spec.get("versions") or ():
        for key in ("served", "storage"):
            setdefault(version, key, False)
    service = ((spec["conversion"].get("webhook") or {}).get("clientConfig") or {}).get("service")
    if service is not None:
        setdefault(service, "port", 443)


def _find_storage_version(obj: Object) -> str:
    versions = (obj.get("spec") or {}).get("versions") or ()
    return next((version.get("name", "") for version in versions if version.get("storage")), "")


def _build_initial_status(obj: Object) -> Object:
    status = build_zero_status(obj) or {}
    status["storedVersions"] = [_find_storage_version(obj)]
    status["conditions"] = []  # `kubectl wait` fails on null, and it may run before the first condition is set
    return status


def _record_stored_version(new: Object, old: Object) -> None:
    """Adds a new storage version to ``status.storedVersions``."""
    status, version = old.get("status"), _find_storage_version(new)
    if status is not None and version and version not in (status.get("storedVersions") or ()):
        new["status"] = {**status, "storedVersions": [*(status.get("storedVersions") or ()), version]}


def _validate_crd(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    names, group = spec.get("names") or {}, spec.get("group") or ""
    errors: list[FieldError] = []
    expected_name = f"{names.get('plural', '')}.{group}"
    if obj["metadata"].get("name") not in (None, expected_name):
        errors.append(invalid("metadata.name", obj["metadata"].get("name"), _WRONG_NAME))
    if not group:
        errors.append(required(_SPEC.child("group")))
    else:
        messages = check_dns_subdomain(group)
        errors.extend(invalid(_SPEC.child("group"), group, text) for text in messages)
        if not messages and "." not in group:
            errors.append(invalid(_SPEC.child("group"), group, "should be a domain with at least one dot"))
    if not spec.get("scope"):
        errors.append(required(_SPEC.child("scope")))
    elif spec["scope"] not in ("Cluster", "Namespaced"):
        errors.append(not_supported(_SPEC.child("scope"), spec["scope"], ("Cluster", "Namespaced")))
    errors.extend(required(_SPEC.child("names", key)) for key in _NAME_KEYS if not names.get(key))
    errors.extend(_validate_names(names, _SPEC.child("names")))
    errors.extend(_validate_versions(spec.get("versions") or []))
    if spec.get("conversion") is not None:
        errors.extend(validate_conversion(spec["conversion"], _SPEC.child("conversion")))
    if spec.get("preserveUnknownFields"):
        text = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead"
        errors.append(invalid(_SPEC.child("preserveUnknownFields"), True, text))
        if (strategy := (spec.get("conversion") or {}).get("strategy", "")) != "None":
            text = "must be None if spec.preserveUnknownFields is true"
            errors.append(invalid(_SPEC.child("conversion", "strategy"), strategy, text))
    return errors


def _validate_names(names: Object, path: Path) -> Iterator[FieldError]:
    for key in _NAME_KEYS:
        if name := names.get(key):
            mixed = "may have mixed case, but should otherwise match: " if key in ("kind", "listKind") else ""
            messages = check_dns_1035_label(name.lower() if mixed else name)
            yield from (invalid(path.child(key), name, mixed + message) for message in messages)
    for key in ("shortNames", "categories"):
        yield from validate_formats(path.child(key), names.get(key), check_dns_1035_label)
    if names.get("kind") and names["kind"] == names.get("listKind"):
        yield invalid(path.child("listKind"), names["listKind"], "kind and listKind may not be the same")


def _validate_crd_status(new: Object, old: Object) -> list[FieldError]:
    return ratchet(
        _validate_names((new.get("status") or {}).get("acceptedNames") or {}, Path("status", "acceptedNames"))
    )


def _default_stored_versions(new: Object, old: Object) -> None:
    status = new.get("status") or {}
    if not status.get("storedVersions"):
        new["status"] = status | {"storedVersions": [_find_storage_version(new)]}


def _validate_new_crd(obj: Object) -> list[FieldError]:
    errors = [*validate_approval(obj, None), *_validate_storage_is_recorded(obj)]
    if (base := obj["metadata"].get("generateName")) and base != obj["metadata"].get("name"):
        errors += ratchet([invalid("metadata.generateName", base, _WRONG_NAME)])
    if not any(version.get("storage") for version in obj["spec"].get("versions") or ()):
        errors.append(invalid("status.storedVersions", None, "must have at least one stored version"))
    return errors


def _validate_versions(versions: list[Object]) -> list[FieldError]:
    path = _SPEC.child("versions")
    errors: list[FieldError] = []
    names = [entry.get("name") or "" for entry in versions]
    shared = _find_shared_schema(versions)
    if shared is not None:
        errors.extend(_validate_schema(shared, _SHARED_SCHEMA_PATH, versions))
    for position, version in enumerate(versions):
        version_path = path.index(position)
        errors.extend(
            invalid(version_path.child("name"), names[position], message)
            for message in check_dns_1035_label(names[position])
        )
        schema = (version.get("schema") or {}).get("openAPIV3Schema")
        if not schema:
            errors.append(required(version_path.child("schema", "openAPIV3Schema")))
        elif shared is None:
            errors.extend(_validate_schema(schema, version_path.child("schema", "openAPIV3Schema"), [version]))
        errors.extend(validate_definition_version(version, version_path))
    if sum(bool(entry.get("storage")) for entry in versions) != 1:
        text = "must have exactly one version marked as storage version"
        errors.append(invalid(path, versions or None, text))
    if len(set(names)) != len(names):
        errors.append(invalid(path, names, "must contain unique version names"))
    return errors


def _validate_schema(schema: Object, path: Path, versions: list[Object]) -> list[FieldError]:
    """The errors in a schema that ``versions`` have."""
    has_status = any("status" in (version.get("subresources") or {}) for version in versions)
    return (validate_status_root(schema, path) if has_status else []) + validate_schema(schema, path)


def _find_shared_schema(versions: list[Object]) -> Object | None:
    """The schema that all versions share, or None. As in Kubernetes, a shared schema's errors are reported once."""
    schemas = [(version.get("schema") or {}).get("openAPIV3Schema") for version in versions]
    first: Object | None = schemas[0] if schemas else None
    return first if first and all(schema == first for schema in schemas) else None


def _validate_crd_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    names, names_before = after.get("names") or {}, before.get("names") or {}
    errors: list[FieldError] = []
    if _is_established(old):
        errors += validate_immutable(_SPEC.child("scope"), after.get("scope", ""), before.get("scope"))
        errors += validate_immutable(_SPEC.child("names", "kind"), names.get("kind", ""), names_before.get("kind"))
        conversion, path = after.get("conversion") or {}, _SPEC.child("conversion")
        if not any(validate_ca_bundle(before.get("conversion") or {}, path)):
            errors.extend(validate_ca_bundle(conversion, path))
    errors += validate_immutable(_SPEC.child("group"), after.get("group", ""), before.get("group"))
    errors += validate_immutable(_SPEC.child("names", "plural"), names.get("plural", ""), names_before.get("plural"))
    errors.extend(_validate_stored_versions(new))
    errors.extend(_validate_storage_is_recorded(new))
    errors.extend(validate_approval(new, old))
    return errors


def _collect_version_names(obj: Object) -> set[str | None]:
    return {version.get("name") for version in (obj.get("spec") or {}).get("versions") or ()}


def _validate_storage_is_recorded(obj: Object) -> Iterator[FieldError]:
    """Only the first storage version is recorded, and an entry counts for the first version of its name."""
    recorded = (obj.get("status") or {}).get("storedVersions") or []
    unclaimed = {*recorded, _find_storage_version(obj)}
    for version in obj["spec"].get("versions") or ():
        name = version.get("name", "")
        if version.get("storage") and name not in unclaimed:
            yield invalid("status.storedVersions", recorded, f"must have the storage version {name}")
        unclaimed.discard(name)


def _validate_stored_versions(obj: Object) -> Iterator[FieldError]:
    """Validates that every version in ``status.storedVersions`` is still in ``spec.versions``."""
    path, names = Path("status").child("storedVersions"), _collect_version_names(obj)
    for position, version in enumerate((obj.get("status") or {}).get("storedVersions") or ()):
        if version not in names:
            text = (
                f"missing from spec.versions; {version} was previously a storage version, and must remain in "
                "spec.versions until a storage migration ensures no data remains persisted in "
                f"{version} and removes {version} from status.storedVersions"
            )
            yield invalid(path.index(position), version, text)


def _is_established(obj: Object) -> bool:
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return any(condition.get("type") == "Established" and condition.get("status") == "True" for condition in conditions)


def _build_crd_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    names = spec.get("names") or {}
    versions = [
        f"{version.get('name')}(storage)" if version.get("storage") else version.get("name", "")
        for version in spec.get("versions") or ()
        if version.get("served") or version.get("storage")
    ]
    return [
        name_of(obj),
        spec.get("scope") or "",
        ",".join(versions),
        obj["metadata"].get("creationTimestamp"),
        spec.get("group") or "",
        names.get("kind") or "",
        ",".join(names.get("shortNames") or ()),
        _is_established(obj),
    ]


def _collect_schema_warnings(obj: Object) -> list[str]:
    versions = obj["spec"].get("versions") or ()
    return warn_ineffective_settings((version.get("schema") or {}).get("openAPIV3Schema") or {} for version in versions)


def _strip_to_schema_root(error: FieldError) -> str:
    """The text of an error from the root of its schema on, the same for all versions; "" for other errors."""
    return str(error).partition(".openAPIV3Schema")[2] if ".openAPIV3Schema" in error.field else ""


class _CrdRules(Rules):
    __slots__ = ()

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        """Ignores what an earlier release may have accepted: the errors that the stored schemas have too, and CEL cost
        errors in unchanged schemas."""
        errors = Rules.validate_update(self, new, old)
        if all((crd.get("spec") or {}).get("conversion") == {} for crd in (new, old)):  # Earlier versions stored it.
            errors = [error for error in errors if error.field != "spec.conversion.strategy"]
        if any(map(_strip_to_schema_root, errors)):
            stored = set(map(_strip_to_schema_root, _validate_crd(old))) - {""}
            errors = [error for error in errors if is_cost_error(error) or _strip_to_schema_root(error) not in stored]
        old_schemas = {
            version.get("name"): version.get("schema") for version in (old.get("spec") or {}).get("versions") or ()
        }
        versions = enumerate((new.get("spec") or {}).get("versions") or ())
        unchanged = [
            index for index, version in versions if version.get("schema") == old_schemas.get(version.get("name"))
        ]
        unchanged_paths = tuple(str(_SPEC.child("versions").index(index)) for index in unchanged) + (
            (str(_SHARED_SCHEMA_PATH),) if unchanged else ()
        )
        return [error for error in errors if not (error.field.startswith(unchanged_paths) and is_cost_error(error))]

    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """For an update, returns only the warnings that the old object did not already cause."""
        warnings = Rules.warnings(self, new, old)
        old_warnings = set(_collect_schema_warnings(old)) if warnings and old is not None else set()
        return [warning for warning in warnings if warning not in old_warnings]


RULES = (
    _CrdRules(
        group="apiextensions.k8s.io",
        kind="CustomResourceDefinition",
        namespaced=False,
        has_status=True,
        unconditional_update=False,
        initial_status=_build_initial_status,
        bumps_generation=spec_changed,
        default=_set_crd_defaults,
        on_update=_record_stored_version,
        check=_validate_crd,
        check_new=_validate_new_crd,
        check_update=_validate_crd_update,
        check_status=_validate_crd_status,
        on_status_update=_default_stored_versions,
        columns=(
            *parse_columns("Name", "Scope", "Versions"),
            Column("Created At", "date"),
            *parse_columns("Group*", "Kind*", "ShortNames*"),
            Column("Established", "boolean", priority=1),
        ),
        row=_build_crd_row,
        warn=_collect_schema_warnings,
    ),
)
