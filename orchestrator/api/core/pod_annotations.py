"""Validation of the annotations of a pod that Kubernetes interprets."""

from __future__ import annotations

import re

from orchestrator.api.core.deprecations import APP_ARMOR, CONTAINER_SECCOMP, POD_SECCOMP
from orchestrator.api.core.local_paths import descending_path
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid
from orchestrator.apimachinery.quoting import quote

_PATH = Path("metadata", "annotations")
_MIRROR = "kubernetes.io/config.mirror"
_COST = "controller.kubernetes.io/pod-deletion-cost"
_LOCAL = "localhost/"
_LISTS = ("initContainers", "containers", "ephemeralContainers")
_integer = re.compile(r"0|-0*[0-9]{1,10}|[1-9][0-9]{0,9}").fullmatch


def validate_pod_annotations(annotations: Object, spec: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    for key, value in annotations.items():
        if key == _MIRROR and not spec.get("nodeName"):
            errors.append(invalid(_PATH.key(key), value, "must set spec.nodeName if mirror pod annotation is set"))
        elif key == _COST and not (_integer(value) and -(2**31) <= float(value) < 2**31):
            errors.append(invalid(_PATH.key(key), value, "must be a 32bit integer"))
        elif key == POD_SECCOMP or key.startswith(CONTAINER_SECCOMP):
            errors.extend(_seccomp_errors(value, Path(str(_PATH), key)))
        elif key.startswith(APP_ARMOR):
            errors.extend(_app_armor_errors(key, value, spec))
    return errors


def validate_annotation_changes(new: Object, old: Object) -> list[FieldError]:
    """Validates only the annotations that differ, so that a stored pod with an invalid one stays updatable."""
    after, before = new["metadata"].get("annotations") or {}, old["metadata"].get("annotations") or {}
    if after == before:
        return []
    errors: list[FieldError] = []
    for key in before | after:
        if after.get(key) != before.get(key) and (key == _MIRROR or key.startswith(APP_ARMOR)):
            verb = "remove or update" if key in before else "add"
            what = "mirror pod annotation" if key == _MIRROR else "AppArmor annotations"
            errors.append(forbidden(_PATH.key(key), f"may not {verb} {what}"))
    changed = {key: value for key, value in after.items() if value != before.get(key)}
    return errors + validate_pod_annotations(changed, new.get("spec") or {})


def _seccomp_errors(profile: str, path: Path) -> list[FieldError]:
    if profile.startswith(_LOCAL):
        return descending_path(profile.removeprefix(_LOCAL), path)
    known = profile in ("runtime/default", "docker/default", "unconfined")
    return [] if known else [invalid(path, profile, "must be a valid seccomp profile")]


def _app_armor_errors(key: str, profile: str, spec: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    name = key.removeprefix(APP_ARMOR)
    if not any(each.get("name") == name for group in _LISTS for each in spec.get(group) or ()):
        errors.append(invalid(_PATH.key(key), name, "container not found"))
    if profile not in ("", "runtime/default", "unconfined") and not profile.startswith(_LOCAL):
        errors.append(invalid(_PATH.key(key), profile, f"invalid AppArmor profile name: {quote(profile)}"))
    return errors
