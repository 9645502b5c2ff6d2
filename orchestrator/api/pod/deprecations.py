"""Warnings for deprecated node labels and annotations in pods and pod templates."""

from collections.abc import Iterator

from orchestrator.api.kind_warnings import DEPRECATED_NODE_LABELS
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import check_label_value

_SYSCTLS = 'non-functional in v1.11+; use the "sysctls" field instead'
_ANNOTATIONS = {
    "scheduler.alpha.kubernetes.io/critical-pod": 'non-functional in v1.16+; use the "priorityClassName" field instead',
    "security.alpha.kubernetes.io/sysctls": _SYSCTLS,
    "security.alpha.kubernetes.io/unsafe-sysctls": _SYSCTLS,
}
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
POD_SECCOMP = "seccomp.security.alpha.kubernetes.io/pod"
CONTAINER_SECCOMP = "container.seccomp.security.alpha.kubernetes.io/"
APP_ARMOR = "container.apparmor.security.beta.kubernetes.io/"


def collect_node_affinity_warnings(affinity: Object, path: Path) -> Iterator[str]:
    """Warns about deprecated node labels, and invalid label values in preferred terms, which validation accepts."""
    for position, term in enumerate((affinity.get(_REQUIRED) or {}).get("nodeSelectorTerms") or ()):
        terms = path.child(_REQUIRED, "nodeSelectorTerms").index(position).child("matchExpressions")
        for number, expression in enumerate(term.get("matchExpressions") or ()):
            yield from collect_label_warnings(expression.get("key"), terms.index(number).child("key"))
    for position, weighted in enumerate(affinity.get(_PREFERRED) or ()):
        terms = path.child(_PREFERRED).index(position).child("preference", "matchExpressions")
        for number, expression in enumerate((weighted.get("preference") or {}).get("matchExpressions") or ()):
            yield from collect_label_warnings(expression.get("key"), terms.index(number).child("key"))
            for index, value in enumerate(expression.get("values") or ()):
                value_path = terms.index(number).child("values").index(index)
                yield from (f"{value_path}: {value} is invalid, {text}" for text in check_label_value(value))


def collect_label_warnings(key: str | None, path: Path) -> list[str]:
    return [f"{path}: {key} is {DEPRECATED_NODE_LABELS[key]}"] if key in DEPRECATED_NODE_LABELS else []


def collect_annotation_warnings(annotations: Object, path: Path) -> list[str]:
    return [f"{path.key(key)}: {text}" for key, text in _ANNOTATIONS.items() if key in annotations]


def collect_seccomp_warnings(annotations: Object, key: str, holder: Object, path: Path) -> Iterator[str]:
    """Warns about a seccomp annotation without a profile field. ``holder`` is the pod spec or the container that the
    annotation ``key`` is about."""
    if key in annotations and _get_security_profile(holder, "seccompProfile") is None:
        yield f'{path.key(key)}: non-functional in v1.27+; use the "seccompProfile" field instead'


def collect_app_armor_warnings(annotations: Object, container: Object, spec: Object, path: Path) -> Iterator[str]:
    """Warns about an annotation unless the container has a profile, or the pod has the same one."""
    key = f"{APP_ARMOR}{container.get('name')}"
    if key not in annotations or _get_security_profile(container, "appArmorProfile") is not None:
        return
    profile = _get_security_profile(spec, "appArmorProfile") or {}
    local = f"localhost/{profile.get('localhostProfile')}"
    annotation_values = {"Unconfined": "unconfined", "RuntimeDefault": "runtime/default", "Localhost": local}
    if annotations[key] != annotation_values.get(profile.get("type", "")):
        yield f'{path.key(key)}: deprecated since v1.30; use the "appArmorProfile" field instead'


def _get_security_profile(holder: Object, key: str) -> Object | None:
    profile: Object | None = (holder.get("securityContext") or {}).get(key)
    return profile
