"""Validation of the annotations of a pod that Kubernetes interprets."""

import re
from collections.abc import Iterator
from typing import TypedDict

from orchestrator.api.pod.deprecations import APP_ARMOR, CONTAINER_SECCOMP, POD_SECCOMP
from orchestrator.api.pod.placement_validation import validate_tolerations
from orchestrator.api.pod.security_validation import iter_containers
from orchestrator.api.pod.volumes.files import validate_descending_path
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_json_annotation
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid
from orchestrator.apimachinery.quoting import quote

_PATH = Path("metadata", "annotations")
MIRROR = "kubernetes.io/config.mirror"
_COST = "controller.kubernetes.io/pod-deletion-cost"
_TOLERATIONS = "scheduler.alpha.kubernetes.io/tolerations"
_PROFILE_NAMES = {"Unconfined": ("unconfined",), "RuntimeDefault": ("runtime/default", "docker/default")}
_LOCAL = "localhost/"
_CONTAINER_LISTS = ("initContainers", "containers", "ephemeralContainers")
_is_integer = re.compile(r"0|-0*[0-9]{1,10}|[1-9][0-9]{0,9}").fullmatch


class _Toleration(TypedDict, total=False):
    key: str | None
    operator: str | None
    value: str | None
    effect: str | None
    tolerationSeconds: int | None


def validate_pod_annotations(annotations: Object, spec: Object, path: Path = _PATH) -> list[FieldError]:
    errors: list[FieldError] = []
    for key, value in annotations.items():
        if key == MIRROR and not spec.get("nodeName"):
            errors.append(invalid(path.key(key), value, "must set spec.nodeName if mirror pod annotation is set"))
        elif key == _COST and not (_is_integer(value) and -(2**31) <= float(value) < 2**31):
            errors.append(invalid(path.key(key), value, "must be a 32bit integer"))
        elif key == POD_SECCOMP or key.startswith(CONTAINER_SECCOMP):
            errors.extend(_validate_seccomp_profile(value, Path(str(path), key)))
        elif key.startswith(APP_ARMOR):
            errors.extend(_validate_app_armor_profile(key, value, spec, path))
        elif key == _TOLERATIONS and value:
            errors.extend(ratchet(validate_json_annotation(key, value, path, list[_Toleration], validate_tolerations)))
    return errors


def validate_annotation_changes(new: Object, old: Object) -> list[FieldError]:
    """Validates only the annotations that differ, so that a stored pod with an invalid one stays updatable."""
    after, before = new["metadata"].get("annotations") or {}, old["metadata"].get("annotations") or {}
    if after == before:
        return []
    errors: list[FieldError] = []
    for key in before | after:
        if after.get(key) != before.get(key) and (key == MIRROR or key.startswith(APP_ARMOR)):
            verb = "remove or update" if key in before else "add"
            description = "mirror pod annotation" if key == MIRROR else "AppArmor annotations"
            errors.append(forbidden(_PATH.key(key), f"may not {verb} {description}"))
    changed = {key: value for key, value in after.items() if value != before.get(key)}
    return errors + validate_pod_annotations(changed, new.get("spec") or {})


def validate_annotated_fields(annotations: Object, spec: Object, path: Path) -> Iterator[FieldError]:
    """Validate that the annotations for seccomp and AppArmor agree with the fields that replace them."""
    pod_security = spec.get("securityContext") or {}
    yield from _validate_same_profile("seccomp", annotations.get(POD_SECCOMP), pod_security, path)
    for place, container in iter_containers(spec, path):
        name, security = container.get("name") or "", container.get("securityContext") or {}
        yield from _validate_same_profile("seccomp", annotations.get(CONTAINER_SECCOMP + name), security, place)
        if (spec.get("os") or {}).get("name") != "windows":
            yield from _validate_same_profile(
                "appArmor", annotations.get(APP_ARMOR + name), pod_security | security, place
            )


def _validate_same_profile(module: str, annotation: str | None, security: Object, path: Path) -> Iterator[FieldError]:
    if annotation is None or not (profile := security.get(f"{module}Profile")):
        return
    kind, place = profile.get("type"), path.child("securityContext", f"{module}Profile")
    if kind == "Localhost" and annotation.startswith(_LOCAL):
        if annotation.removeprefix(_LOCAL) != profile.get("localhostProfile"):
            yield forbidden(
                place.child("localhostProfile"), f"{module.lower()} profile in annotation and field must match"
            )
    elif kind == "Localhost" or (kind in _PROFILE_NAMES and annotation not in _PROFILE_NAMES[kind]):
        yield forbidden(place.child("type"), f"{module.lower()} type in annotation and field must match")


def _validate_seccomp_profile(profile: str, path: Path) -> list[FieldError]:
    if profile.startswith(_LOCAL):
        return validate_descending_path(profile.removeprefix(_LOCAL), path)
    known = profile in ("runtime/default", "docker/default", "unconfined")
    return [] if known else [invalid(path, profile, "must be a valid seccomp profile")]


def _validate_app_armor_profile(key: str, profile: str, spec: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    name = key.removeprefix(APP_ARMOR)
    if not any(container.get("name") == name for group in _CONTAINER_LISTS for container in spec.get(group) or ()):
        errors.append(invalid(path.key(key), name, "container not found"))
    if profile not in ("", "runtime/default", "unconfined") and not profile.startswith(_LOCAL):
        errors.append(invalid(path.key(key), profile, f"invalid AppArmor profile name: {quote(profile)}"))
    return errors
