"""The checks of the restricted level, which asks pods to give up all that they do not need."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.pod_security.baseline import adding, seccomp
from orchestrator.apiserver.admission.pod_security.violation import (
    Violation,
    containers_of,
    listed,
    named,
    plural,
    security,
    setters,
    using,
)


def privilege_escalation(metadata: Object, spec: Object) -> Violation | None:
    bad = [one for one in containers_of(spec) if security(one).get("allowPrivilegeEscalation") is not False]
    if not bad:
        return None
    detail = f"{named(bad)} must set securityContext.allowPrivilegeEscalation=false"
    return Violation("allowPrivilegeEscalation != false", detail)


def dropped_capabilities(metadata: Object, spec: Object) -> Violation | None:
    keeping = [
        container
        for container in containers_of(spec)
        if "ALL" not in ((security(container).get("capabilities") or {}).get("drop") or ())
    ]
    details = [f'{named(keeping)} must set securityContext.capabilities.drop=["ALL"]'] if keeping else []
    added = adding(spec, frozenset(("NET_BIND_SERVICE",)))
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


def _source(volume: Object) -> str:
    return next((key for key, value in volume.items() if key != "name" and value is not None), "emptyDir")


def restricted_volumes(metadata: Object, spec: Object) -> Violation | None:
    bad = [volume for volume in spec.get("volumes") or () if _source(volume) not in _VOLUMES]
    if not bad:
        return None
    names = f"{plural('volume', bad)} {listed(volume['name'] for volume in bad)}"
    kinds = {_source(volume) for volume in bad}
    return Violation("restricted volume types", f"{names} {using(bad, 'restricted volume type', kinds, quoted=True)}")


def run_as_non_root(metadata: Object, spec: Object) -> Violation | None:
    who = setters(spec, lambda context: context.get("runAsNonRoot") is False)
    if who:
        return Violation("runAsNonRoot != true", f"{who} must not set securityContext.runAsNonRoot=false")
    if security(spec).get("runAsNonRoot"):
        return None
    silent = [container for container in containers_of(spec) if security(container).get("runAsNonRoot") is None]
    if not silent:
        return None
    return Violation("runAsNonRoot != true", f"pod or {named(silent)} must set securityContext.runAsNonRoot=true")


def run_as_user(metadata: Object, spec: Object) -> Violation | None:
    who = setters(spec, lambda context: context.get("runAsUser") == 0)
    return Violation("runAsUser=0", f"{who} must not set runAsUser=0") if who else None


def seccomp_set(metadata: Object, spec: Object) -> Violation | None:
    """Like the baseline check ``seccomp``, but the pod or each of its containers must also set a seccomp profile."""
    violation = seccomp(metadata, spec)
    if violation is not None or security(spec).get("seccompProfile") is not None:
        return violation
    silent = [container for container in containers_of(spec) if security(container).get("seccompProfile") is None]
    if not silent:
        return None
    types = 'must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"'
    return Violation("seccompProfile", f"pod or {named(silent)} {types}")
