"""The checks of the baseline level, which prevents known privilege escalations."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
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

_APP_ARMOR = "container.apparmor.security.beta.kubernetes.io/"


def check_app_armor(metadata: Object, spec: Object) -> Violation | None:
    values: set[str] = set()

    def is_forbidden_profile(context: Object) -> bool:
        profile = context.get("appArmorProfile")
        if profile is None or profile.get("type") in ("RuntimeDefault", "Localhost"):
            return False
        values.add(profile.get("type") or "")
        return True

    offenders = describe_offenders(spec, is_forbidden_profile)
    annotations = sorted(
        f"{key}={quote(value)}"
        for key, value in (metadata.get("annotations") or {}).items()
        if key.startswith(_APP_ARMOR) and value not in ("", "runtime/default") and not value.startswith("localhost/")
    )
    if annotations:
        offenders = " and ".join(filter(None, (offenders, pluralize("annotation", annotations))))
    if not offenders:
        return None
    bad = [*sorted(values), *annotations]
    detail = f"{offenders} must not set AppArmor profile type to {join_quoted(bad)}"
    return Violation(pluralize("forbidden AppArmor profile", bad), detail)


_DEFAULT_CAPABILITIES = frozenset(
    (
        "AUDIT_WRITE",
        "CHOWN",
        "DAC_OVERRIDE",
        "FOWNER",
        "FSETID",
        "KILL",
        "MKNOD",
        "NET_BIND_SERVICE",
        "SETFCAP",
        "SETGID",
        "SETPCAP",
        "SETUID",
        "SYS_CHROOT",
    )
)


def _find_extra_capabilities(container: Object, allowed: frozenset[str]) -> set[str]:
    """The capabilities that a container adds beyond the ``allowed`` ones."""
    return set((security_context_of(container).get("capabilities") or {}).get("add") or ()) - allowed


def describe_extra_capabilities(spec: Object, allowed: frozenset[str]) -> str:
    bad = [container for container in containers_of(spec) if _find_extra_capabilities(container, allowed)]
    if not bad:
        return ""
    names = sorted(set().union(*(_find_extra_capabilities(container, allowed) for container in bad)))
    return f"{format_container_names(bad)} must not include {join_quoted(names)} in securityContext.capabilities.add"


def check_capabilities(metadata: Object, spec: Object) -> Violation | None:
    detail = describe_extra_capabilities(spec, _DEFAULT_CAPABILITIES)
    return Violation("non-default capabilities", detail) if detail else None


def check_host_namespaces(metadata: Object, spec: Object) -> Violation | None:
    shared = [f"{field}=true" for field in ("hostNetwork", "hostPID", "hostIPC") if spec.get(field)]
    return Violation("host namespaces", ", ".join(shared)) if shared else None


def check_host_path_volumes(metadata: Object, spec: Object) -> Violation | None:
    bad = [volume["name"] for volume in spec.get("volumes") or () if volume.get("hostPath") is not None]
    return Violation("hostPath volumes", f"{pluralize('volume', bad)} {join_quoted(bad)}") if bad else None


def check_host_ports(metadata: Object, spec: Object) -> Violation | None:
    used = {
        position: {str(port["hostPort"]) for port in container.get("ports") or () if port.get("hostPort")}
        for position, container in enumerate(containers_of(spec))
    }
    bad = [container for position, container in enumerate(containers_of(spec)) if used[position]]
    if not bad:
        return None
    return Violation(
        "hostPort",
        f"{format_container_names(bad)} "
        f"{format_containers_using(bad, 'hostPort', set().union(*used.values()), quoted=False)}",
    )


def _collect_handler_hosts(container: Object) -> set[str]:
    """The hosts that the probes and lifecycle handlers of a container name."""
    lifecycle = container.get("lifecycle") or {}
    handlers = [container.get(key) for key in ("livenessProbe", "readinessProbe", "startupProbe")]
    handlers += [lifecycle.get(key) for key in ("postStart", "preStop")]
    actions = [(handler or {}).get(key) or {} for handler in handlers for key in ("httpGet", "tcpSocket")]
    return {action["host"] for action in actions if action.get("host")}


def check_probe_and_hook_hosts(metadata: Object, spec: Object) -> Violation | None:
    bad = sorted(
        [container for container in containers_of(spec) if _collect_handler_hosts(container)],
        key=lambda container: str(container["name"]),
    )
    if not bad:
        return None
    hosts = set().union(*(_collect_handler_hosts(container) for container in bad))
    return Violation(
        "probe or lifecycle host",
        f"{format_container_names(bad)} {format_containers_using(bad, 'probe or lifecycle host', hosts, quoted=True)}",
    )


def check_privileged(metadata: Object, spec: Object) -> Violation | None:
    bad = [container for container in containers_of(spec) if security_context_of(container).get("privileged")]
    return (
        Violation("privileged", f"{format_container_names(bad)} must not set securityContext.privileged=true")
        if bad
        else None
    )


def check_proc_mount(metadata: Object, spec: Object) -> Violation | None:
    bad = [
        container
        for container in containers_of(spec)
        if security_context_of(container).get("procMount") not in (None, "Default")
    ]
    if not bad:
        return None
    kinds = sorted({security_context_of(container)["procMount"] for container in bad})
    return Violation(
        "procMount", f"{format_container_names(bad)} must not set securityContext.procMount to {join_quoted(kinds)}"
    )


SELINUX_TYPES = frozenset(("", "container_t", "container_init_t", "container_kvm_t"))


def check_selinux_options(types: frozenset[str], metadata: Object, spec: Object) -> Violation | None:
    bad_types: set[str] = set()
    fields: set[str] = set()

    def has_forbidden_options(context: Object) -> bool:
        options = context.get("seLinuxOptions") or {}
        kind = options.get("type") or ""
        set_fields = {field for field in ("user", "role") if options.get(field)}
        fields.update(set_fields)
        if kind not in types:
            bad_types.add(kind)
        return kind not in types or bool(set_fields)

    offenders = describe_offenders(spec, has_forbidden_options)
    if not offenders:
        return None
    details = [f"{pluralize('type', bad_types)} {join_quoted(sorted(bad_types))}"] if bad_types else []
    details += [f"{field} may not be set" for field in ("user", "role") if field in fields]
    return Violation(
        "seLinuxOptions", f"{offenders} set forbidden securityContext.seLinuxOptions: {'; '.join(details)}"
    )


_SECCOMP_POD = "seccomp.security.alpha.kubernetes.io/pod"
_SECCOMP_CONTAINER = "container.seccomp.security.alpha.kubernetes.io/"
_SECCOMP_TYPES = ("RuntimeDefault", "Localhost")


def check_seccomp_annotations(metadata: Object, spec: Object) -> Violation | None:
    annotations = metadata.get("annotations") or {}
    keys = {_SECCOMP_POD, *(_SECCOMP_CONTAINER + container["name"] for container in containers_of(spec))}
    bad = sorted(
        f"{key}={quote(annotations[key])}"
        for key in keys & annotations.keys()
        if annotations[key] not in ("runtime/default", "docker/default")
        and not annotations[key].startswith("localhost/")
    )
    return Violation("seccompProfile", f"forbidden {pluralize('annotation', bad)} {', '.join(bad)}") if bad else None


def check_seccomp_profile(metadata: Object, spec: Object) -> Violation | None:
    kinds: set[str] = set()

    def is_forbidden_profile(context: Object) -> bool:
        profile = context.get("seccompProfile")
        if profile is None or profile.get("type") in _SECCOMP_TYPES:
            return False
        kinds.add(profile.get("type") or "")
        return True

    offenders = describe_offenders(spec, is_forbidden_profile)
    if not offenders:
        return None
    return Violation(
        "seccompProfile",
        f"{offenders} must not set securityContext.seccompProfile.type to {join_quoted(sorted(kinds))}",
    )


SYSCTLS = {
    0: (
        "kernel.shm_rmid_forced",
        "net.ipv4.ip_local_port_range",
        "net.ipv4.tcp_syncookies",
        "net.ipv4.ping_group_range",
        "net.ipv4.ip_unprivileged_port_start",
    ),
    27: ("net.ipv4.ip_local_reserved_ports",),
    29: (
        "net.ipv4.tcp_keepalive_time",
        "net.ipv4.tcp_fin_timeout",
        "net.ipv4.tcp_keepalive_intvl",
        "net.ipv4.tcp_keepalive_probes",
    ),
    32: ("net.ipv4.tcp_rmem", "net.ipv4.tcp_wmem"),
    37: ("net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat"),
}
"""The safe sysctls by the minor version that allowed them."""


def check_sysctls(minor: int, metadata: Object, spec: Object) -> Violation | None:
    safe = {name for since, names in SYSCTLS.items() if since <= minor for name in names}
    bad = [sysctl["name"] for sysctl in security_context_of(spec).get("sysctls") or () if sysctl["name"] not in safe]
    return Violation("forbidden sysctls", ", ".join(bad)) if bad else None


def check_windows_host_process(metadata: Object, spec: Object) -> Violation | None:
    offenders = describe_offenders(spec, lambda context: bool((context.get("windowsOptions") or {}).get("hostProcess")))
    return (
        Violation("hostProcess", f"{offenders} must not set securityContext.windowsOptions.hostProcess=true")
        if offenders
        else None
    )
