"""Turns the deprecated AppArmor annotations of a new pod into the fields that nodes apply. Pure."""

from collections.abc import Iterator

from orchestrator.api.pod.deprecations import APP_ARMOR, collect_app_armor_warnings
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path

_PROFILE_TYPES = {"unconfined": "Unconfined", "runtime/default": "RuntimeDefault"}
_LOCAL = "localhost/"
_MAX_NAME_LENGTH = 4095


def copy_app_armor_annotations(pod: Object) -> None:
    spec = pod["spec"]
    for group, position, profile in list(_iter_annotated_profiles(pod)):
        containers = spec[group] = list(spec[group])
        security = {**(containers[position].get("securityContext") or {}), "appArmorProfile": profile}
        containers[position] = {**containers[position], "securityContext": security}


def list_copy_warnings(pod: Object) -> list[str]:
    """The warnings about the annotations that ``copy_app_armor_annotations`` will copy."""
    annotations, spec, path = pod["metadata"].get("annotations"), pod.get("spec"), Path("metadata", "annotations")
    if not annotations or not spec:
        return []
    containers = (spec[group][position] for group, position, _ in _iter_annotated_profiles(pod))
    return [text for container in containers for text in collect_app_armor_warnings(annotations, container, spec, path)]


def _iter_annotated_profiles(pod: Object) -> Iterator[tuple[str, int, Object]]:
    """The list, the position and the profile of each container whose profile only an annotation names."""
    annotations, spec = pod["metadata"].get("annotations"), pod["spec"]
    if not annotations or (spec.get("os") or {}).get("name") == "windows":
        return
    pod_profile = (spec.get("securityContext") or {}).get("appArmorProfile")
    for group in ("initContainers", "containers"):
        for position, container in enumerate(spec.get(group) or ()):
            profile = _parse_profile(annotations.get(f"{APP_ARMOR}{container.get('name')}", ""))
            if (
                profile
                and profile != pod_profile
                and not (container.get("securityContext") or {}).get("appArmorProfile")
            ):
                yield group, position, profile


def _parse_profile(annotation: str) -> Object | None:
    if annotation in _PROFILE_TYPES:
        return {"type": _PROFILE_TYPES[annotation]}
    name = annotation.removeprefix(_LOCAL)
    is_valid = annotation.startswith(_LOCAL) and 0 < len(name) <= _MAX_NAME_LENGTH and name == name.strip()
    return {"type": "Localhost", "localhostProfile": name} if is_valid else None
