"""Validation of the statuses of a pod's containers."""

from collections.abc import Iterator

from orchestrator.api.pod.security_validation import MAX_ID
from orchestrator.api.value_validation import validate_choice, validate_max_bytes, validate_unique
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required
from orchestrator.apimachinery.names import format_range_error
from orchestrator.apimachinery.work_budget import charge_work

MAX_USER_ID = 2**32 - 1
MAX_HEALTH_MESSAGE_BYTES = 1024
_STATUS = Path("status")
_GROUPS = (
    ("containerStatuses", "containers"),
    ("initContainerStatuses", "initContainers"),
    ("ephemeralContainerStatuses", "ephemeralContainers"),
)


def validate_container_statuses(status: Object, old_pod: Object) -> Iterator[FieldError]:
    spec, old_status = old_pod.get("spec") or {}, old_pod.get("status") or {}
    for key, group in _GROUPS:
        if key not in status:
            continue
        for position, report in enumerate(status[key] or ()):
            if "user" in report:
                yield from _validate_user(report["user"] or {}, spec, _STATUS.child(key).index(position).child("user"))
            if "allocatedResourcesStatus" in report:
                place = _STATUS.child(key).index(position).child("allocatedResourcesStatus")
                if group != "ephemeralContainers":
                    yield from _validate_devices(report, _find_by_name(spec.get(group), report), status, place)
                elif report["allocatedResourcesStatus"]:
                    yield forbidden(place, "must not be specified in container status")
        for position, old_report in enumerate(old_status.get(key) or ()):
            if "terminated" in (old_report.get("state") or ()) and _is_revived(old_report, status[key], spec, group):
                yield forbidden(
                    _STATUS.child(key).index(position).child("state"), "may not be transitioned to non-terminated state"
                )


def _find_by_name(entries: list[Object] | None, report: Object) -> Object | None:
    charge_work(len(entries or ()))
    return next((entry for entry in entries or () if entry.get("name") == report.get("name")), None)


def _is_revived(old_report: Object, reports: list[Object], spec: Object, group: str) -> bool:
    """Whether a terminated container gets another state although no policy restarts the container."""
    report = _find_by_name(reports, old_report)
    if report is None or "terminated" in (report.get("state") or ()):
        return False
    if group == "ephemeralContainers":
        return True
    container, exit_code = (
        _find_by_name(spec.get(group), report),
        (old_report["state"]["terminated"] or {}).get("exitCode") or 0,
    )
    return not (container and _is_restarted(container, spec, exit_code)) and not _can_restart_all(spec)


def _is_restarted(container: Object, spec: Object, exit_code: int) -> bool:
    for rule in container.get("restartPolicyRules") or ():
        codes = rule.get("exitCodes") or {}
        if (exit_code in (codes.get("values") or ())) == (codes.get("operator") == "In"):
            return True
    policy = container.get("restartPolicy") or spec.get("restartPolicy")
    return exit_code != 0 if policy == "OnFailure" else policy != "Never"


def _can_restart_all(spec: Object) -> bool:
    containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
    return any(
        rule.get("action") == "RestartAllContainers"
        for container in containers
        for rule in container.get("restartPolicyRules") or ()
    )


def _validate_user(user: Object, spec: Object, path: Path) -> Iterator[FieldError]:
    linux, path = user.get("linux"), path.child("linux")
    if linux is None:
        return
    if (spec.get("os") or {}).get("name") == "windows":
        yield forbidden(path, "cannot be set for a windows pod")
        return
    ids = [(path.child("uid"), linux.get("uid"), MAX_USER_ID), (path.child("gid"), linux.get("gid"), MAX_ID)]
    for position, group in enumerate(linux.get("supplementalGroups") or ()):
        ids.append((path.child("supplementalGroups").index(position), group, MAX_ID))
    yield from (
        invalid(place, number, format_range_error(0, limit))
        for place, number, limit in ids
        if not 0 <= (number or 0) <= limit
    )


def _validate_devices(report: Object, container: Object | None, status: Object, path: Path) -> Iterator[FieldError]:
    known_names = set(_iter_resource_names(container or {}, status))
    for position, resource in enumerate(report["allocatedResourcesStatus"] or ()):
        place, name = path.index(position), resource.get("name") or ""
        if container is not None and name not in known_names:
            source = "claims" if name.startswith("claim:") else "requests"
            yield invalid(place.child("name"), name, f"must match one of the container's resource {source}")
        yield from validate_unique(place.child("resources"), resource.get("resources"), "resourceID")
        for number, device in enumerate(resource.get("resources") or ()):
            device_path = place.child("resources").index(number)
            yield from validate_choice(
                device_path.child("health"), device.get("health") or "", ("Healthy", "Unhealthy", "Unknown")
            )
            yield from validate_max_bytes(device_path.child("message"), device.get("message"), MAX_HEALTH_MESSAGE_BYTES)
            if device.get("message") == "":
                yield required(device_path.child("message"), "must be non-empty if specified")


def _iter_resource_names(container: Object, status: Object) -> Iterator[str]:
    resources, extended = container.get("resources") or {}, status.get("extendedResourceClaimStatus") or {}
    yield from resources.get("requests") or ()
    for claim in resources.get("claims") or ():
        yield f"claim:{claim.get('name')}/{claim.get('request') or ''}".removesuffix("/")
    for mapping in extended.get("requestMappings") or ():
        if mapping.get("containerName") == container.get("name"):
            yield f"claim:{extended.get('resourceClaimName')}/{mapping.get('requestName')}"
