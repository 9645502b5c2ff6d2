"""All checks of the Pod Security Standards as a table: by level, and by the release that introduced each form.

See https://kubernetes.io/docs/concepts/security/pod-security-standards/.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.pod_security import baseline, restricted
from orchestrator.apiserver.admission.pod_security.policy import Level
from orchestrator.apiserver.admission.pod_security.violation import Run, Violation


class Check(NamedTuple):
    name: str
    level: Level
    versions: Mapping[int, Run]
    """The check's functions in ascending order, each with the Kubernetes minor version that introduced it."""
    replaces: str = ""
    """The baseline check that the restricted level leaves out, because this one is stricter."""


def unless_windows(run: Run) -> Run:
    def check(metadata: Object, spec: Object) -> Violation | None:
        return None if (spec.get("os") or {}).get("name") == "windows" else run(metadata, spec)

    return check


def unless_own_users(run: Run) -> Run:
    """Skips the check for pods with their own user namespace, whose root user is unprivileged on the node (KEP-127)."""

    def check(metadata: Object, spec: Object) -> Violation | None:
        return None if spec.get("hostUsers") is False else run(metadata, spec)

    return check


CHECKS = (
    Check("appArmorProfile", Level.BASELINE, {0: baseline.app_armor}),
    Check("capabilities_baseline", Level.BASELINE, {0: baseline.capabilities}),
    Check("hostNamespaces", Level.BASELINE, {0: baseline.host_namespaces}),
    Check("hostPathVolumes", Level.BASELINE, {0: baseline.host_path_volumes}),
    Check("hostPorts", Level.BASELINE, {0: baseline.host_ports}),
    Check("hostProbesAndHostLifecycle", Level.BASELINE, {34: baseline.handler_hosts}),
    Check("privileged", Level.BASELINE, {0: baseline.privileged}),
    Check("procMount", Level.BASELINE, {0: baseline.proc_mount, 35: unless_own_users(baseline.proc_mount)}),
    Check(
        "seLinuxOptions",
        Level.BASELINE,
        {
            0: partial(baseline.selinux_options, baseline.SELINUX_TYPES),
            31: partial(baseline.selinux_options, baseline.SELINUX_TYPES | {"container_engine_t"}),
        },
    ),
    Check("seccompProfile_baseline", Level.BASELINE, {0: baseline.seccomp_annotations, 19: baseline.seccomp}),
    Check("sysctls", Level.BASELINE, {minor: partial(baseline.sysctls, minor) for minor in baseline.SYSCTLS}),
    Check("windowsHostProcess", Level.BASELINE, {0: baseline.windows_host_process}),
    Check(
        "allowPrivilegeEscalation",
        Level.RESTRICTED,
        {8: restricted.privilege_escalation, 25: unless_windows(restricted.privilege_escalation)},
    ),
    Check(
        "capabilities_restricted",
        Level.RESTRICTED,
        {22: restricted.dropped_capabilities, 25: unless_windows(restricted.dropped_capabilities)},
        replaces="capabilities_baseline",
    ),
    Check("procMount_restricted", Level.RESTRICTED, {35: baseline.proc_mount}, replaces="procMount"),
    Check("restrictedVolumes", Level.RESTRICTED, {0: restricted.restricted_volumes}, replaces="hostPathVolumes"),
    Check(
        "runAsNonRoot",
        Level.RESTRICTED,
        {0: restricted.run_as_non_root, 35: unless_own_users(restricted.run_as_non_root)},
    ),
    Check("runAsUser", Level.RESTRICTED, {23: restricted.run_as_user, 35: unless_own_users(restricted.run_as_user)}),
    Check(
        "seccompProfile_restricted",
        Level.RESTRICTED,
        {19: restricted.seccomp_set, 25: unless_windows(restricted.seccomp_set)},
        replaces="seccompProfile_baseline",
    ),
)
"""All checks, in the order in which messages list the violations."""
