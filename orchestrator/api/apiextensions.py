"""Defaults, validation and table columns of CustomResourceDefinition."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from orchestrator.api.cells import columns, name_of
from orchestrator.api.custom.declaration import approval_errors, bundle_errors, conversion_errors, version_errors
from orchestrator.api.custom.ineffective import ineffective
from orchestrator.api.custom.vetting import is_cost_error, status_errors, vet
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.zeros import zero_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, immutable, invalid, not_supported, required
from orchestrator.apimachinery.names import dns_1035_label, dns_subdomain
from orchestrator.apimachinery.tables import Column

_SPEC = Path("spec")
_SHARED = _SPEC.child("validation", "openAPIV3Schema")


def _default(obj: Object) -> None:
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


def _storage_version(obj: Object) -> str:
    versions = (obj.get("spec") or {}).get("versions") or ()
    return next((each.get("name", "") for each in versions if each.get("storage")), "")


def _initial(obj: Object) -> Object:
    status = zero_status(obj) or {}
    status["storedVersions"] = [_storage_version(obj)]
    status["conditions"] = []  # `kubectl wait` fails on null, and it may run before the first condition is set
    return status


def _update(new: Object, old: Object) -> None:
    """Adds a new storage version to ``status.storedVersions``."""
    status, version = old.get("status"), _storage_version(new)
    if status is not None and version and version not in (status.get("storedVersions") or ()):
        new["status"] = {**status, "storedVersions": [*(status.get("storedVersions") or ()), version]}


def _check(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    names, group = spec.get("names") or {}, spec.get("group") or ""
    errors: list[FieldError] = []
    wanted = f"{names.get('plural', '')}.{group}"
    if obj["metadata"].get("name") not in (None, wanted):
        text = 'must be spec.names.plural+"."+spec.group'
        errors.append(invalid("metadata.name", obj["metadata"].get("name"), text))
    if not group:
        errors.append(required(_SPEC.child("group")))
    else:
        faults = dns_subdomain(group)
        errors.extend(invalid(_SPEC.child("group"), group, text) for text in faults)
        if not faults and "." not in group:
            errors.append(invalid(_SPEC.child("group"), group, "should be a domain with at least one dot"))
    if not spec.get("scope"):
        errors.append(required(_SPEC.child("scope")))
    elif spec["scope"] not in ("Cluster", "Namespaced"):
        errors.append(not_supported(_SPEC.child("scope"), spec["scope"], ("Cluster", "Namespaced")))
    for key in ("plural", "singular", "kind", "listKind"):
        name = names.get(key) or ""
        if not name:
            errors.append(required(_SPEC.child("names", key)))
        else:
            mixed = "may have mixed case, but should otherwise match: " if key in ("kind", "listKind") else ""
            text = name.lower() if mixed else name
            errors.extend(invalid(_SPEC.child("names", key), name, mixed + fault) for fault in dns_1035_label(text))
    for key in ("shortNames", "categories"):
        for position, name in enumerate(names.get(key) or ()):
            place = _SPEC.child("names", key).index(position)
            errors.extend(invalid(place, name, fault) for fault in dns_1035_label(name))
    if names.get("kind") and names["kind"] == names.get("listKind"):
        text = "kind and listKind may not be the same"
        errors.append(invalid(_SPEC.child("names", "listKind"), names["listKind"], text))
    errors.extend(_check_versions(spec.get("versions") or []))
    if spec.get("conversion") is not None:
        errors.extend(conversion_errors(spec["conversion"], _SPEC.child("conversion")))
    if spec.get("preserveUnknownFields"):
        text = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead"
        errors.append(invalid(_SPEC.child("preserveUnknownFields"), True, text))
    return errors


def _check_new(obj: Object) -> list[FieldError]:
    errors = list(approval_errors(obj, None))
    if not any(each.get("storage") for each in obj["spec"].get("versions") or ()):
        errors.append(invalid("status.storedVersions", None, "must have at least one stored version"))
    return errors


def _check_versions(versions: list[Object]) -> list[FieldError]:
    path = _SPEC.child("versions")
    errors: list[FieldError] = []
    names = [each.get("name") or "" for each in versions]
    shared = _shared_schema(versions)
    if shared is not None:
        errors.extend(_check_schema(shared, _SHARED, versions))
    for position, version in enumerate(versions):
        place = path.index(position)
        errors.extend(invalid(place.child("name"), names[position], t) for t in dns_1035_label(names[position]))
        schema = (version.get("schema") or {}).get("openAPIV3Schema")
        if not schema:
            errors.append(required(place.child("schema", "openAPIV3Schema")))
        elif shared is None:
            errors.extend(_check_schema(schema, place.child("schema", "openAPIV3Schema"), [version]))
        errors.extend(version_errors(version, place))
    if sum(bool(each.get("storage")) for each in versions) != 1:
        text = "must have exactly one version marked as storage version"
        errors.append(invalid(path, versions or None, text))
    if len(set(names)) != len(names):
        errors.append(invalid(path, names, "must contain unique version names"))
    return errors


def _check_schema(schema: Object, path: Path, versions: list[Object]) -> list[FieldError]:
    """The errors in a schema that ``versions`` have."""
    has_status = any("status" in (each.get("subresources") or {}) for each in versions)
    return (status_errors(schema, path) if has_status else []) + vet(schema, path)


def _shared_schema(versions: list[Object]) -> Object | None:
    """The schema that all versions share, or None. As in Kubernetes, a shared schema's errors are reported once."""
    schemas = [(each.get("schema") or {}).get("openAPIV3Schema") for each in versions]
    first: Object | None = schemas[0] if schemas else None
    return first if first and all(each == first for each in schemas) else None


def _check_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    names, names_before = after.get("names") or {}, before.get("names") or {}
    errors: list[FieldError] = []
    if _is_established(old):
        errors += immutable(_SPEC.child("scope"), after.get("scope"), before.get("scope"))
        errors += immutable(_SPEC.child("names", "kind"), names.get("kind"), names_before.get("kind"))
        conversion, path = after.get("conversion") or {}, _SPEC.child("conversion")
        if not any(bundle_errors(before.get("conversion") or {}, path)):
            errors.extend(bundle_errors(conversion, path))
    errors += immutable(_SPEC.child("group"), after.get("group"), before.get("group"))
    errors += immutable(_SPEC.child("names", "plural"), names.get("plural"), names_before.get("plural"))
    errors.extend(_check_stored(new))
    errors.extend(approval_errors(new, old))
    return errors


def _version_names(obj: Object) -> set[str | None]:
    return {each.get("name") for each in (obj.get("spec") or {}).get("versions") or ()}


def _check_stored(obj: Object) -> Iterator[FieldError]:
    """Validates that every version in ``status.storedVersions`` is still in ``spec.versions``."""
    path, names = Path("status").child("storedVersions"), _version_names(obj)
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
    return any(each.get("type") == "Established" and each.get("status") == "True" for each in conditions)


def _row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    names = spec.get("names") or {}
    versions = [
        f"{each.get('name')}(storage)" if each.get("storage") else each.get("name", "")
        for each in spec.get("versions") or ()
        if each.get("served") or each.get("storage")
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


def _warn(obj: Object) -> list[str]:
    versions = obj["spec"].get("versions") or ()
    return ineffective((each.get("schema") or {}).get("openAPIV3Schema") or {} for each in versions)


def _in_schema(error: FieldError) -> str:
    """The text of an error from the root of its schema on, the same for all versions; "" for other errors."""
    return str(error).partition(".openAPIV3Schema")[2] if ".openAPIV3Schema" in error.field else ""


class _DefinitionRules(Rules):
    __slots__ = ()

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        """Ignores what an earlier release may have accepted: the errors that the stored schemas have too, and CEL cost
        errors in unchanged schemas."""
        errors = Rules.validate_update(self, new, old)
        if all((each.get("spec") or {}).get("conversion") == {} for each in (new, old)):  # Earlier versions stored it.
            errors = [each for each in errors if each.field != "spec.conversion.strategy"]
        if any(map(_in_schema, errors)):
            stored = set(map(_in_schema, _check(old))) - {""}
            errors = [each for each in errors if is_cost_error(each) or _in_schema(each) not in stored]
        before = {each.get("name"): each.get("schema") for each in (old.get("spec") or {}).get("versions") or ()}
        versions = enumerate((new.get("spec") or {}).get("versions") or ())
        same = [place for place, each in versions if each.get("schema") == before.get(each.get("name"))]
        places = tuple(str(_SPEC.child("versions").index(place)) for place in same) + ((str(_SHARED),) if same else ())
        return [each for each in errors if not (each.field.startswith(places) and is_cost_error(each))]

    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """For an update, returns only the warnings that the old object did not already cause."""
        found = Rules.warnings(self, new, old)
        known = set(_warn(old)) if found and old is not None else set()
        return [each for each in found if each not in known]


RULES = (
    _DefinitionRules(
        group="apiextensions.k8s.io",
        kind="CustomResourceDefinition",
        namespaced=False,
        has_status=True,
        unconditional_update=False,
        initial_status=_initial,
        counts=spec_changed,
        default=_default,
        update=_update,
        check=_check,
        check_new=_check_new,
        check_update=_check_update,
        columns=(
            *columns("Name", "Scope", "Versions"),
            Column("Created At", "date"),
            *columns("Group*", "Kind*", "ShortNames*"),
            Column("Established", "boolean", priority=1),
        ),
        row=_row,
        warn=_warn,
    ),
)
