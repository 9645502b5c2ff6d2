"""Runs the checks of one standard on pods, and formats the violations."""

from collections.abc import Iterable
from functools import lru_cache

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.pod_security.checks import CHECKS
from orchestrator.apiserver.admission.pod_security.policy import Standard
from orchestrator.apiserver.admission.pod_security.violation import CheckFunction, Violation

NEWEST = max(minor for check in CHECKS for minor in check.versions)
"""The last Kubernetes minor version that changed a check. Later versions use the same checks."""


@lru_cache(256)
def list_checks(standard: Standard) -> tuple[CheckFunction, ...]:
    """The checks of a standard. The restricted level includes the baseline checks that no restricted check replaces."""
    if not standard.level:
        return ()
    minor = NEWEST if standard.minor is None else min(standard.minor, NEWEST)
    checks = [check for check in CHECKS if check.level <= standard.level and min(check.versions) <= minor]
    replaced = {check.replaces for check in checks}
    return tuple(
        check.versions[max(since for since in check.versions if since <= minor)]
        for check in checks
        if check.name not in replaced
    )


def find_violations(standard: Standard, metadata: Object, spec: Object) -> list[Violation]:
    results = (run(metadata, spec) for run in list_checks(standard))
    return [violation for violation in results if violation is not None]


def warn_of_existing_violations(namespace: str, standard: Standard, pods: Iterable[Object]) -> list[str]:
    """Warnings about the pods that a namespace already has when it begins to enforce ``standard``.

    Pods with equal violations share one line, with the first of their names.
    """
    names: dict[str, list[str]] = {}
    for pod in pods:
        pod_violations = find_violations(standard, pod["metadata"], pod["spec"])
        if pod_violations:
            names.setdefault(", ".join(violation.reason for violation in pod_violations), []).append(
                pod["metadata"]["name"]
            )
    if not names:
        return []
    head = f'existing pods in namespace "{namespace}" violate the new PodSecurity enforce level "{standard}"'
    return [head, *sorted(f"{_format_pod_group(sorted(group))}: {reasons}" for reasons, group in names.items())]


def _format_pod_group(names: list[str]) -> str:
    others = len(names) - 1
    if not others:
        return names[0]
    return f"{names[0]} (and {others} other pod{'s' if others > 1 else ''})"
