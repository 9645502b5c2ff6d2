"""ObjectMeta: its validation at create and update, generated names, and accessors for owners and generation."""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Protocol

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
    required,
    too_long,
    validate_immutable,
)
from orchestrator.apimachinery.names import (
    NameRule,
    check_dns_label,
    check_dns_subdomain,
    check_label_key,
    check_label_value,
    check_path_segment,
)
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import parse_time, rfc3339, rfc3339_micro

__all__ = [
    "MAX_ANNOTATION_BYTES",
    "check_dns_label",
    "check_dns_subdomain",
    "controller_of",
    "find_newest_default",
    "generate_name",
    "generation",
    "owner_reference",
    "parse_time",
    "rfc3339",
    "rfc3339_micro",
    "validate_annotations",
    "validate_field_manager",
    "validate_finalizer_domains",
    "validate_labels",
    "validate_object_meta",
    "validate_object_meta_update",
]

STAND_IN_LABEL = "podium.dev/stands-in-for"
"""Marks an object of kube-system that only represents a part of Podium."""
BUILT_IN_LABEL = "podium.dev/built-in"
"""Marks the classes that a daemon has added, as opposed to those of the user."""
MAX_ANNOTATION_BYTES = 256 * 1024
"""Maximum size of all annotations of an object, keys and values together."""
MAX_GENERATED_BASE = 58
"""``generateName`` is cut to this length, so that the name with its suffix is at most 63 characters, as labels are."""
MAX_MANAGER_BYTES = 128
MAX_SUBRESOURCE_BYTES = 256
_SUFFIX_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
_SUFFIX_LENGTH = 5
ORPHAN = "orphan"
FOREGROUND = "foregroundDeletion"
STANDARD_FINALIZERS = frozenset((ORPHAN, FOREGROUND, "kubernetes"))
TOPOLOGY_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")
"""The labels of a node that are copied to its pods."""
MIRROR = "kubernetes.io/config.mirror"
"""The annotation of mirror pods: copies of the pods that a node runs from local files."""

_METADATA = Path("metadata")
_Validator = Callable[[Any, Path], list[FieldError]]


class RandomSource(Protocol):
    """A source of random numbers, such as ``random.Random``."""

    def random(self) -> float: ...


def generate_name(base: str, random: RandomSource) -> str:
    """Appends five random characters to ``base``, which is cut if too long. The alphabet has no vowels, so the
    characters form no words."""
    alphabet, pick, alphabet_size = _SUFFIX_ALPHABET, random.random, len(_SUFFIX_ALPHABET)
    suffix = "".join([alphabet[int(pick() * alphabet_size)] for _ in range(_SUFFIX_LENGTH)])
    return base[:MAX_GENERATED_BASE] + suffix


def validate_object_meta(
    meta: Object,
    namespaced: bool,
    path: Path = _METADATA,
    name_rule: NameRule = check_dns_subdomain,
) -> list[FieldError]:
    """The errors in a new object's metadata. ``generateName`` must already be resolved to a name."""
    errors: list[FieldError] = []
    base = meta.get("generateName")
    if base and (texts := _check_generate_name(base, name_rule)):
        errors.extend(invalid(path.child("generateName"), base, text) for text in texts)
    name = meta.get("name")
    if not name:
        errors.append(required(path.child("name"), "name or generateName is required"))
    elif texts := name_rule(name):
        errors.extend(invalid(path.child("name"), name, text) for text in texts)
    errors.extend(_validate_namespace(meta.get("namespace"), namespaced, path))
    if (meta.get("generation") or 0) < 0:
        errors.append(_build_negative_error(path.child("generation"), meta["generation"]))
    _validate_parts(meta, path, _FIELD_VALIDATORS, errors)
    return errors


def validate_object_meta_update(
    new: Object, old: Object, path: Path = _METADATA, *, name_rule: NameRule = check_path_segment
) -> list[FieldError]:
    """The errors in updated metadata, such as changed immutable fields or new finalizers on an object being deleted.

    A changed ``generateName`` must be a path segment and satisfy ``name_rule``.
    """
    errors: list[FieldError] = []
    base = new.get("generateName")
    if base and base != old.get("generateName"):
        texts = dict.fromkeys((*_check_generate_name(base, check_path_segment), *_check_generate_name(base, name_rule)))
        errors.extend(invalid(path.child("generateName"), base, text) for text in texts)
    finalizers = new.get("finalizers")
    if finalizers and finalizers != old.get("finalizers"):
        errors.extend(_validate_finalizers(finalizers, path.child("finalizers"), old.get("finalizers") or ()))
    if old.get("deletionTimestamp"):
        errors.extend(_validate_no_new_finalizers(new.get("finalizers"), old.get("finalizers"), path))
    if not new.get("resourceVersion"):
        errors.append(invalid(path.child("resourceVersion"), "", "must be specified for an update"))
    new_generation, old_generation = new.get("generation") or 0, old.get("generation") or 0
    if new_generation < 0:
        errors.append(_build_negative_error(path.child("generation"), new_generation))
    if new_generation < old_generation:
        errors.append(invalid(path.child("generation"), new_generation, "must not be decremented"))
    for key in _IMMUTABLE:
        if new.get(key) != old.get(key):
            errors.extend(validate_immutable(path.child(key), new.get(key), old.get(key)))
    grace = new.get("deletionGracePeriodSeconds")
    if grace != old.get("deletionGracePeriodSeconds"):  # Here 0 differs from an absent value.
        errors.append(invalid(path.child("deletionGracePeriodSeconds"), grace, "field is immutable"))
    _validate_changed_parts(new, old, path, errors)
    return errors


_IMMUTABLE = ("name", "namespace", "uid", "creationTimestamp", "deletionTimestamp")


def validate_finalizer_domains(meta: Object, stored: Collection[str] = ()) -> list[FieldError]:
    """The errors for finalizers without a domain. Those in ``stored``, which the object has already, are accepted."""
    text = "name is neither a standard finalizer name nor is it fully qualified"
    return [
        invalid(_METADATA.child("finalizers").index(position), name, text)
        for position, name in enumerate(meta["finalizers"])
        if "/" not in name and name not in STANDARD_FINALIZERS and name not in stored
    ]


def _check_generate_name(base: str, name_rule: NameRule) -> list[str]:
    """What is wrong with a ``generateName``. As the start of a path segment it may be "." or ".."."""
    return name_rule(f"{base}a" if name_rule is check_path_segment else _mask_trailing_dash(base))


def _mask_trailing_dash(base: str) -> str:
    """Makes ``generateName`` fit for name validation by masking a final dash, which is legal since a suffix follows."""
    return f"{base[:-2]}a" if len(base) > 1 and base.endswith("-") else base


def _build_negative_error(path: Path, value: int) -> FieldError:
    return invalid(path, value, "must be greater than or equal to 0")


def _validate_namespace(namespace: str | None, namespaced: bool, path: Path) -> list[FieldError]:
    if not namespaced:
        return [forbidden(path.child("namespace"), "not allowed on this type")] if namespace else []
    if not namespace:
        return [required(path.child("namespace"))]
    return [invalid(path.child("namespace"), namespace, text) for text in check_dns_label(namespace)]


def validate_labels(labels: Mapping[str, str], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for key, value in labels.items():
        if texts := check_label_key(key):
            errors.extend(invalid(path, key, text) for text in texts)
        if texts := check_label_value(value):
            errors.extend(invalid(path, value, text) for text in texts)
    return errors


def validate_annotations(annotations: Mapping[str, str], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    size = 0
    for key, value in annotations.items():
        if texts := check_label_key(key.lower()):
            errors.extend(invalid(path, key, text) for text in texts)
        size += _count_bytes(key) + _count_bytes(value)
    if size > MAX_ANNOTATION_BYTES:
        errors.append(too_long(path, MAX_ANNOTATION_BYTES))
    return errors


def _count_bytes(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode())


def _validate_finalizers(finalizers: list[str], path: Path, stored: Collection[str] = ()) -> list[FieldError]:
    errors = [invalid(path, name, text) for name in finalizers if name not in stored for text in check_label_key(name)]
    if ORPHAN in finalizers and FOREGROUND in finalizers:
        errors.append(invalid(path, finalizers, f"finalizer {ORPHAN} and {FOREGROUND} cannot be both set"))
    return errors


def _validate_no_new_finalizers(new: list[str] | None, old: list[str] | None, path: Path) -> list[FieldError]:
    extra = sorted(set(new or ()) - set(old or ()))
    if not extra:
        return []
    formatted = "[]string{" + ", ".join(map(quote, extra)) + "}"
    text = f"no new finalizers can be added if the object is being deleted, found new finalizers {formatted}"
    return [forbidden(path.child("finalizers"), text)]


def _validate_owners(owners: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    controller = ""
    for position, owner in enumerate(owners):
        _validate_owner(owner, path.index(position), errors)
        if owner.get("controller"):
            current = f"{owner.get('kind', '')}/{owner.get('name', '')}"
            if controller:
                text = (
                    "Only one reference can have Controller set to true. "
                    f'Found "true" in references for {controller} and {current}'
                )
                errors.append(invalid(path, owners, text))
            controller = controller or current
    return errors


def _validate_owner(owner: Object, path: Path, errors: list[FieldError]) -> None:
    version = owner.get("apiVersion") or ""
    if not version:
        errors.append(required(path.child("apiVersion"), "must not be empty"))
    elif version.count("/") > 1 or version.endswith("/"):
        errors.append(invalid(path.child("apiVersion"), version, "must be <group>/<version> or <version>"))
    errors.extend(
        required(path.child(key), "must not be empty") for key in ("kind", "name", "uid") if not owner.get(key)
    )
    if version == "v1" and owner.get("kind") == "Event":
        errors.append(invalid(path, owner, "/v1, Kind=Event is disallowed from being an owner"))


def _validate_managed_fields(entries: list[Object], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, entry in enumerate(entries):
        operation = entry.get("operation")
        if operation not in ("Apply", "Update") or entry.get("fieldsType", "FieldsV1") != "FieldsV1":
            _validate_entry_types(entry, path.index(position), errors)
        if (manager := entry.get("manager")) and not _is_plain_manager_name(manager):
            errors.extend(validate_field_manager(manager, path.index(position).child("manager")))
        if len(entry.get("subresource") or "") > MAX_SUBRESOURCE_BYTES:
            errors.append(too_long(path.index(position).child("subresource"), MAX_SUBRESOURCE_BYTES))
    return errors


def _validate_entry_types(entry: Object, path: Path, errors: list[FieldError]) -> None:
    operation = entry.get("operation")
    if not operation:
        errors.append(required(path.child("operation"), "must not be empty"))
    elif operation not in ("Apply", "Update"):
        errors.append(not_supported(path.child("operation"), operation, ("Apply", "Update")))
    kind = entry.get("fieldsType")
    if kind and kind != "FieldsV1":
        errors.append(invalid(path.child("fieldsType"), kind, "must be `FieldsV1`"))


def _is_plain_manager_name(manager: str) -> bool:
    return manager.isascii() and manager.isprintable() and len(manager) <= MAX_MANAGER_BYTES


def validate_field_manager(manager: str, path: Path) -> list[FieldError]:
    """The errors in a field manager's name: at most 128 bytes, printable characters only."""
    if _is_plain_manager_name(manager):
        return []
    errors = [too_long(path, MAX_MANAGER_BYTES)] if _count_bytes(manager) > MAX_MANAGER_BYTES else []
    for position, char in enumerate(manager):
        if not char.isprintable():
            text = f"invalid character U+{ord(char):04X} (at position {position})"
            errors.append(invalid(path, manager, text))
    return errors


_FIELD_VALIDATORS: dict[str, _Validator] = {
    "labels": validate_labels,
    "annotations": validate_annotations,
    "ownerReferences": _validate_owners,
    "finalizers": _validate_finalizers,
    "managedFields": _validate_managed_fields,
}
_UPDATE_VALIDATORS = tuple((key, check) for key, check in _FIELD_VALIDATORS.items() if key != "finalizers")


def _validate_parts(meta: Object, path: Path, parts: Mapping[str, _Validator], errors: list[FieldError]) -> None:
    for key, check in parts.items():
        value = meta.get(key)
        if value:
            errors.extend(check(value, path.child(key)))


def _validate_changed_parts(new: Object, old: Object, path: Path, errors: list[FieldError]) -> None:
    """Validate only the changed parts; unchanged parts are accepted even if newer rules would reject them."""
    for key, check in _UPDATE_VALIDATORS:
        value = new.get(key)
        if value and value != old.get(key):
            errors.extend(check(value, path.child(key)))


def controller_of(meta: Object) -> Object | None:
    """The owner reference with ``controller: true``, or None."""
    for owner in meta.get("ownerReferences") or ():
        if owner.get("controller"):
            return owner  # type: ignore[no-any-return]
    return None


def owner_reference(owner: Object, *, controller: bool = True, block_deletion: bool = True) -> Object:
    """An owner reference to ``owner``, a complete object."""
    meta = owner["metadata"]
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": meta["name"],
        "uid": meta["uid"],
        "controller": controller,
        "blockOwnerDeletion": block_deletion,
    }


def generation(obj: Object) -> int:
    """Returns ``metadata.generation``, or 0 if it is not set."""
    return int(obj.get("metadata", {}).get("generation") or 0)


def find_newest_default(classes: Iterable[Object], annotation_keys: tuple[str, ...], built_in: str = "") -> str:
    """The name of the newest class with one of the annotations ``annotation_keys``, "" for none. Among classes created
    in the same second, the first by name wins, except that the class named ``built_in`` counts as the oldest."""
    defaults = [
        (-parse_time(metadata["creationTimestamp"]), metadata["name"] == built_in, metadata["name"])
        for metadata in (candidate["metadata"] for candidate in classes)
        if any((metadata.get("annotations") or {}).get(key) == "true" for key in annotation_keys)
    ]
    return min(defaults)[-1] if defaults else ""
