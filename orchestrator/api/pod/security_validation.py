"""Validation of the security contexts of pods and containers."""

from collections.abc import Iterator

from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required, too_long

MAX_ID = 2**31 - 1
MAX_PROFILE_PATH = 4095
_PROFILES = ("Localhost", "RuntimeDefault", "Unconfined")
_CHANGES = ("Always", "OnRootMismatch")
_GROUPS = ("Merge", "Strict")
_LABELS = ("MountOption", "Recursive")


def iter_containers(spec: Object, path: Path) -> Iterator[tuple[Path, Object]]:
    """Yield the init, regular and ephemeral containers of a pod spec with their paths."""
    for key in ("initContainers", "containers", "ephemeralContainers"):
        for position, container in enumerate(spec.get(key) or ()):
            yield path.child(key).index(position), container


def validate_container_security(security: Object, path: Path, *, shares_users: bool = True) -> list[FieldError]:
    """Validates a container's security context. ``shares_users``: the pod runs in the node's user namespace."""
    errors = _validate_id_ranges(security, path, "runAsUser", "runAsGroup")
    mount = security.get("procMount")
    if mount is not None and mount not in ("Default", "Unmasked"):
        errors.append(not_supported(path.child("procMount"), mount, ("Default", "Unmasked")))
    if mount == "Unmasked" and shares_users:
        errors.append(invalid(path.child("procMount"), mount, "`hostUsers` must be false to use `Unmasked`"))
    errors.extend(validate_seccomp(security.get("seccompProfile"), path.child("seccompProfile")))
    if security.get("allowPrivilegeEscalation") is False:
        if security.get("privileged"):
            text = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true"
            errors.append(invalid(path, security, text))
        if "CAP_SYS_ADMIN" in ((security.get("capabilities") or {}).get("add") or ()):
            text = "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN"
            errors.append(invalid(path, security, text))
    errors.extend(_validate_app_armor(security.get("appArmorProfile"), path.child("appArmorProfile")))
    return errors


def validate_pod_security(security: Object, path: Path) -> list[FieldError]:
    """Validates a pod's security context, except its sysctls."""
    errors = _validate_id_ranges(security, path, "fsGroup", "runAsUser", "runAsGroup")
    for position, number in enumerate(security.get("supplementalGroups") or ()):
        if not 0 <= number <= MAX_ID:
            errors.append(_build_id_range_error(path.child("supplementalGroups").index(position), number))
    change = security.get("fsGroupChangePolicy")
    if change not in (None, *_CHANGES):
        errors.append(not_supported(path.child("fsGroupChangePolicy"), change, _CHANGES))
    errors.extend(validate_seccomp(security.get("seccompProfile"), path.child("seccompProfile")))
    errors.extend(_validate_app_armor(security.get("appArmorProfile"), path.child("appArmorProfile")))
    for key, known in (("supplementalGroupsPolicy", _GROUPS), ("seLinuxChangePolicy", _LABELS)):
        if security.get(key) not in (None, *known):
            errors.append(not_supported(path.child(key), security[key], known))
    return errors


def _validate_id_ranges(security: Object, path: Path, *keys: str) -> list[FieldError]:
    ids = ((key, security.get(key)) for key in keys)
    return [
        _build_id_range_error(path.child(key), number)
        for key, number in ids
        if number is not None and not 0 <= number <= MAX_ID
    ]


def _build_id_range_error(path: Path, number: int) -> FieldError:
    return invalid(path, number, f"must be between 0 and {MAX_ID}, inclusive")


def validate_seccomp(profile: Object | None, path: Path) -> list[FieldError]:
    if profile is None:
        return []
    kind, local = profile.get("type"), profile.get("localhostProfile")
    errors: list[FieldError] = []
    if not kind:
        errors.append(required(path.child("type"), "type is required when seccompProfile is set"))
    elif kind not in _PROFILES:
        errors.append(not_supported(path.child("type"), kind, _PROFILES))
    place = path.child("localhostProfile")
    if kind != "Localhost":
        text = "can only be set when seccomp type is Localhost"
        return [*errors, invalid(place, profile, text)] if local is not None else errors
    if local is None:
        return [required(place, "must be set when seccomp type is Localhost")]
    if local.startswith("/"):
        errors.append(invalid(place, local, "must be a relative path"))
    if ".." in local.split("/"):
        errors.append(invalid(place, local, "must not contain '..'"))
    return errors


def _validate_app_armor(profile: Object | None, path: Path) -> list[FieldError]:
    if profile is None:
        return []
    kind, local, place = profile.get("type"), profile.get("localhostProfile"), path.child("localhostProfile")
    if not kind:
        return [required(path.child("type"), "type is required when appArmorProfile is set")]
    if kind not in _PROFILES:
        return [not_supported(path.child("type"), kind, _PROFILES)]
    if kind != "Localhost":
        return [] if local is None else [invalid(place, local, "can only be set when AppArmor type is Localhost")]
    if not local:
        return [required(place, "must be set when AppArmor type is Localhost")]
    errors = [invalid(place, local, "must not be padded with whitespace")] if local != local.strip() else []
    return [*errors, too_long(place, MAX_PROFILE_PATH)] if len(local) > MAX_PROFILE_PATH else errors


def validate_user_namespace(spec: Object, path: Path) -> list[FieldError]:
    """Validates that a pod with its own user namespace (``hostUsers: false``) does not share the node's network, PID or
    IPC namespace."""
    shared = (("hostNetwork", "hostNetwork"), ("hostPID", "HostPID"), ("hostIPC", "HostIPC"))
    text = "when `hostUsers` is false"
    return [forbidden(path.child(name), text) for key, name in shared if spec.get(key)] + ratchet(
        forbidden(place.child("volumeDevices"), text)
        for place, container in iter_containers(spec, path)
        if container.get("volumeDevices")
    )
