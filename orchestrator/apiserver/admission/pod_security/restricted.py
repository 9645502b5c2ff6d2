"""The checks of the restricted level, which asks pods to give up all that they do not need."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.pod_security.baseline import check_seccomp_profile, describe_extra_capabilities
from orchestrator.apiserver.admission.pod_security.violation import (
    Violation,
    containers_of,
    describe_offenders,
    format_container_names,
    format_containers_using,
    join_quoted,
    pluralize,
    security_context_of,
)


def check_privilege_escalation(metadata: Object, spec: Object) -> Violation | None:
    bad = [
        container
        for container in containers_of(spec)
        if security_context_of(container).get("allowPrivilegeEscalation") is not False
    ]
    if not bad:
        return None
    detail = f"{format_container_names(bad)} must set securityContext.allowPrivilegeEscalation=false"
    return Violation("allowPrivilegeEscalation != false", detail)


def check_dropped_capabilities(metadata: Object, spec: Object) -> Violation | None:
    keeping = [
        container
        for container in containers_of(spec)
        if "ALL" not in ((security_context_of(container).get("capabilities") or {}).get("drop") or ())
    ]
    details = (
        [f'{format_container_names(keeping)} must set securityContext.capabilities.drop=["ALL"]'] if keeping else []
    )
    added = describe_extra_capabilities(spec, frozenset(("NET_BIND_SERVICE",)))
    if added:
        details.append(added)
    return Violation("unrestricted capabilities", "; ".join(details)) if details else None


_VOLUMES = frozenset(
    (
        "configMap",
        "csi",
        "downwardAPI",
        "emptyDir",
        "ephemeral",
        "image",
        "persistentVolumeClaim",
        "projected",
        "secret",
    )
)


def _get_volume_type(volume: Object) -> str:
    return next((key for key, value in volume.items() if key != "name" and value is not None), "emptyDir")


def check_volume_types(metadata: Object, spec: Object) -> Violation | None:
    bad = [volume for volume in spec.get("volumes") or () if _get_volume_type(volume) not in _VOLUMES]
    if not bad:
        return None
    names = f"{pluralize('volume', bad)} {join_quoted(volume['name'] for volume in bad)}"
    kinds = {_get_volume_type(volume) for volume in bad}
    return Violation(
        "restricted volume types",
        f"{names} {format_containers_using(bad, 'restricted volume type', kinds, quoted=True)}",
    )


def check_run_as_non_root(metadata: Object, spec: Object) -> Violation | None:
    offenders = describe_offenders(spec, lambda context: context.get("runAsNonRoot") is False)
    if offenders:
        return Violation("runAsNonRoot != true", f"{offenders} must not set securityContext.runAsNonRoot=false")
    if security_context_of(spec).get("runAsNonRoot"):
        return None
    unset_containers = [
        container for container in containers_of(spec) if security_context_of(container).get("runAsNonRoot") is None
    ]
    if not unset_containers:
        return None
    return Violation(
        "runAsNonRoot != true",
        f"pod or {format_container_names(unset_containers)} must set securityContext.runAsNonRoot=true",
    )


def check_run_as_user(metadata: Object, spec: Object) -> Violation | None:
    offenders = describe_offenders(spec, lambda context: context.get("runAsUser") == 0)
    return Violation("runAsUser=0", f"{offenders} must not set runAsUser=0") if offenders else None


def check_seccomp_required(metadata: Object, spec: Object) -> Violation | None:
    """Like the baseline check ``check_seccomp_profile``, but the pod or each of its containers must also set a seccomp
    profile."""
    violation = check_seccomp_profile(metadata, spec)
    if violation is not None or security_context_of(spec).get("seccompProfile") is not None:
        return violation
    unset_containers = [
        container for container in containers_of(spec) if security_context_of(container).get("seccompProfile") is None
    ]
    if not unset_containers:
        return None
    types = 'must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"'
    return Violation("seccompProfile", f"pod or {format_container_names(unset_containers)} {types}")
