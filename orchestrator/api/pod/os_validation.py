"""Validation of the fields of a pod spec that depend on the operating system."""

from collections.abc import Iterator

from orchestrator.api.pod.security_validation import iter_containers
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import NameRule, check_dns_label, check_dns_subdomain

MAX_CREDENTIAL_BYTES = 64 * 1024
MAX_DOMAIN_BYTES = 255
MAX_USER_BYTES = 104
_LINUX_SECURITY_FIELDS = (
    *("appArmorProfile", "seLinuxOptions", "seccompProfile", "fsGroup", "fsGroupChangePolicy", "sysctls"),
    *("capabilities", "readOnlyRootFilesystem", "privileged", "allowPrivilegeEscalation", "procMount"),
    *("runAsUser", "runAsGroup", "supplementalGroups", "supplementalGroupsPolicy", "seLinuxChangePolicy"),
)
_FORBIDDEN_IN_USER = '"/\\:;|=,+*?<>@[]'
_FORBIDDEN_IN_NETBIOS_NAME = frozenset('\\/:*?"<>|')
_MAX_NETBIOS_CHARACTERS = 15


def validate_os(spec: Object, path: Path) -> list[FieldError]:
    system = (spec["os"] or {}).get("name")
    if system == "windows":
        return ratchet(forbidden(place, "cannot be set for a windows pod") for place in _find_linux_fields(spec, path))
    if system == "linux":
        text = "windows options cannot be set for a linux pod"
        return ratchet(forbidden(place, text) for place, _ in _iter_windows_options(spec, path))
    return [
        not_supported(path.child("os"), system, ("linux", "windows")) if system else required(path.child("os", "name"))
    ]


def _find_linux_fields(spec: Object, path: Path) -> Iterator[Path]:
    yield from (path.child(key) for key in ("hostUsers", "shareProcessNamespace") if spec.get(key) is not None)
    yield from (path.child(key) for key in ("hostPID", "hostIPC") if spec.get(key))
    for place, holder in ((path, spec), *iter_containers(spec, path)):
        security = holder.get("securityContext") or {}
        yield from (
            place.child("securityContext", key) for key in _LINUX_SECURITY_FIELDS if security.get(key) is not None
        )


def _iter_windows_options(spec: Object, path: Path) -> Iterator[tuple[Path, Object]]:
    for place, holder in ((path, spec), *iter_containers(spec, path)):
        if (options := (holder.get("securityContext") or {}).get("windowsOptions")) is not None:
            yield place.child("securityContext", "windowsOptions"), options


def validate_windows_options(spec: Object, path: Path) -> list[FieldError]:
    if _has_windows_options(spec, *(spec.get("containers") or ())):
        errors = _validate_host_process(spec, path)
    elif _has_windows_options(*(spec.get("initContainers") or ()), *(spec.get("ephemeralContainers") or ())):
        errors = ratchet(_validate_host_process(spec, path))
    else:
        return []
    for place, options in _iter_windows_options(spec, path):
        for key, rule in _OPTION_RULES:
            errors += ratchet(validate_format(place.child(key), options.get(key), rule))
    return errors


def _has_windows_options(*holders: Object) -> bool:
    return bool([holder for holder in holders if "windowsOptions" in (holder.get("securityContext") or ())])


def _check_credential(credential: str) -> list[str]:
    if len(credential.encode()) > MAX_CREDENTIAL_BYTES:
        return [f"gmsaCredentialSpec size must be under {MAX_CREDENTIAL_BYTES // 1024} KiB"]
    return [] if credential else ["gmsaCredentialSpec cannot be an empty string"]


def _check_user_name(name: str) -> list[str]:
    """Check a name of the form USER or DOMAIN, backslash, USER."""
    if not name:
        return ["runAsUserName cannot be an empty string"]
    if min(name) < " " or "\x7f" in name:
        return ["runAsUserName cannot contain control characters"]
    domain, separator, user = name.rpartition("\\")
    if "\\" in domain:
        return ["runAsUserName cannot contain more than one backslash"]
    problems = (
        (len(domain.encode()) > MAX_DOMAIN_BYTES, f"Domain length must be under {MAX_DOMAIN_BYTES + 1} characters"),
        (separator and not _is_domain(domain), "Domain doesn't match the NetBios nor the DNS format"),
        (not user, "User cannot be empty"),
        (len(user.encode()) > MAX_USER_BYTES, f"User length must not be longer than {MAX_USER_BYTES} characters"),
        (user and not user.strip(". "), "User cannot contain only periods or spaces"),
        (set(user) & set(_FORBIDDEN_IN_USER), f"User cannot contain the following characters: {_FORBIDDEN_IN_USER}"),
    )
    return [f"runAsUserName's {text}" for applies, text in problems if applies]


def _is_domain(name: str) -> bool:
    if 0 < len(name) <= _MAX_NETBIOS_CHARACTERS:
        return name[0] != "." and _FORBIDDEN_IN_NETBIOS_NAME.isdisjoint(name)
    return not any(map(check_dns_label, name.lower().split(".")))


_OPTION_RULES: tuple[tuple[str, NameRule], ...] = (
    ("gmsaCredentialSpecName", check_dns_subdomain),
    ("gmsaCredentialSpec", _check_credential),
    ("runAsUserName", _check_user_name),
)


def _validate_host_process(spec: Object, path: Path) -> list[FieldError]:
    """Validates Windows ``hostProcess``: all containers set it or none does, and it requires the host network."""
    pod_value = ((spec.get("securityContext") or {}).get("windowsOptions") or {}).get("hostProcess")
    container_values = [(place, _read_host_process(container)) for place, container in iter_containers(spec, path)]
    errors: list[FieldError] = []
    for place, value in container_values:
        if pod_value is not None and value is not None and pod_value != value:
            text = f"pod hostProcess value must be identical if both are specified, was {str(pod_value).lower()}"
            errors.append(invalid(place.child("securityContext", "windowsOptions", "hostProcess"), value, text))
    used = [bool(pod_value if value is None else value) for _, value in container_values]
    if any(used):
        if not all(used):
            text = "If pod contains any hostProcess containers then all containers must be HostProcess containers"
            errors.append(invalid(path, "", text))
        if not spec.get("hostNetwork"):
            text = "hostNetwork must be true if pod contains any hostProcess containers"
            errors.append(invalid(path.child("hostNetwork"), False, text))
    return errors


def _read_host_process(container: Object) -> bool | None:
    host_process: bool | None = ((container.get("securityContext") or {}).get("windowsOptions") or {}).get(
        "hostProcess"
    )
    return host_process
