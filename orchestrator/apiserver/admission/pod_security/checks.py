"""All checks of the Pod Security Standards as a table: by level, and by the release that introduced each form.

See https://kubernetes.io/docs/concepts/security/pod-security-standards/.
"""

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.pod_security import baseline, restricted
from orchestrator.apiserver.admission.pod_security.policy import Level
from orchestrator.apiserver.admission.pod_security.violation import CheckFunction, Violation


class SecurityCheck(NamedTuple):
    name: str
    level: Level
    versions: Mapping[int, CheckFunction]
    """The check's functions in ascending order, each with the Kubernetes minor version that introduced it."""
    replaces: str = ""
    """The baseline check that the restricted level leaves out, because this one is stricter."""


def skip_for_windows(run: CheckFunction) -> CheckFunction:
    def check(metadata: Object, spec: Object) -> Violation | None:
        return None if (spec.get("os") or {}).get("name") == "windows" else run(metadata, spec)

    return check


def skip_for_user_namespace(run: CheckFunction) -> CheckFunction:
    """Skips the check for pods with their own user namespace, whose root user is unprivileged on the node (KEP-127)."""

    def check(metadata: Object, spec: Object) -> Violation | None:
        return None if spec.get("hostUsers") is False else run(metadata, spec)

    return check


CHECKS = (
    SecurityCheck("appArmorProfile", Level.BASELINE, {0: baseline.check_app_armor}),
    SecurityCheck("capabilities_baseline", Level.BASELINE, {0: baseline.check_capabilities}),
    SecurityCheck("hostNamespaces", Level.BASELINE, {0: baseline.check_host_namespaces}),
    SecurityCheck("hostPathVolumes", Level.BASELINE, {0: baseline.check_host_path_volumes}),
    SecurityCheck("hostPorts", Level.BASELINE, {0: baseline.check_host_ports}),
    SecurityCheck("hostProbesAndHostLifecycle", Level.BASELINE, {34: baseline.check_probe_and_hook_hosts}),
    SecurityCheck("privileged", Level.BASELINE, {0: baseline.check_privileged}),
    SecurityCheck(
        "procMount",
        Level.BASELINE,
        {0: baseline.check_proc_mount, 35: skip_for_user_namespace(baseline.check_proc_mount)},
    ),
    SecurityCheck(
        "seLinuxOptions",
        Level.BASELINE,
        {
            0: partial(baseline.check_selinux_options, baseline.SELINUX_TYPES),
            31: partial(baseline.check_selinux_options, baseline.SELINUX_TYPES | {"container_engine_t"}),
        },
    ),
    SecurityCheck(
        "seccompProfile_baseline",
        Level.BASELINE,
        {0: baseline.check_seccomp_annotations, 19: baseline.check_seccomp_profile},
    ),
    SecurityCheck(
        "sysctls", Level.BASELINE, {minor: partial(baseline.check_sysctls, minor) for minor in baseline.SYSCTLS}
    ),
    SecurityCheck("windowsHostProcess", Level.BASELINE, {0: baseline.check_windows_host_process}),
    SecurityCheck(
        "allowPrivilegeEscalation",
        Level.RESTRICTED,
        {8: restricted.check_privilege_escalation, 25: skip_for_windows(restricted.check_privilege_escalation)},
    ),
    SecurityCheck(
        "capabilities_restricted",
        Level.RESTRICTED,
        {22: restricted.check_dropped_capabilities, 25: skip_for_windows(restricted.check_dropped_capabilities)},
        replaces="capabilities_baseline",
    ),
    SecurityCheck("procMount_restricted", Level.RESTRICTED, {35: baseline.check_proc_mount}, replaces="procMount"),
    SecurityCheck(
        "restrictedVolumes", Level.RESTRICTED, {0: restricted.check_volume_types}, replaces="hostPathVolumes"
    ),
    SecurityCheck(
        "runAsNonRoot",
        Level.RESTRICTED,
        {0: restricted.check_run_as_non_root, 35: skip_for_user_namespace(restricted.check_run_as_non_root)},
    ),
    SecurityCheck(
        "runAsUser",
        Level.RESTRICTED,
        {23: restricted.check_run_as_user, 35: skip_for_user_namespace(restricted.check_run_as_user)},
    ),
    SecurityCheck(
        "seccompProfile_restricted",
        Level.RESTRICTED,
        {19: restricted.check_seccomp_required, 25: skip_for_windows(restricted.check_seccomp_required)},
        replaces="seccompProfile_baseline",
    ),
)
"""All checks, in the order in which messages list the violations."""
