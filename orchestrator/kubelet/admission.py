"""Rejects pods that must not run on the node: for another operating system, an unsafe sysctl, or a host port that
another pod uses. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from orchestrator.apimachinery.names import sysctl_name
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.record import Record

OPERATING_SYSTEM = "linux"
ANY = ("", "0.0.0.0", "::")

HostPort = tuple[int, str, str]
"""Port, protocol, address."""


SAFE_SYSCTLS = frozenset(
    (
        "kernel.shm_rmid_forced",
        "net.ipv4.ip_local_port_range",
        "net.ipv4.ip_local_reserved_ports",
        "net.ipv4.ip_unprivileged_port_start",
        "net.ipv4.ping_group_range",
        "net.ipv4.tcp_fin_timeout",
        "net.ipv4.tcp_keepalive_intvl",
        "net.ipv4.tcp_keepalive_probes",
        "net.ipv4.tcp_keepalive_time",
        "net.ipv4.tcp_notsent_lowat",
        "net.ipv4.tcp_rmem",
        "net.ipv4.tcp_slow_start_after_idle",
        "net.ipv4.tcp_syncookies",
        "net.ipv4.tcp_wmem",
    )
)
"""Sysctls that affect only their own pod. Source: kubernetes.io/docs/tasks/administer-cluster/sysctl-cluster."""


def host_ports(pod: Pod) -> list[HostPort]:
    return [
        (port.host_port, port.protocol, port.host_ip)
        for container in pod.every_container()
        for port in container.ports or ()
        if port.host_port
    ]


def refuse(record: Record, others: Mapping[str, Record], unsafe_sysctls: tuple[str, ...] = ()) -> Verdict | None:
    """Why the node rejects a pod. None if the pod may run here, has ended or is being deleted."""
    pod = record.pod()
    system = pod.spec.os
    if system is not None and system.get("name") != OPERATING_SYSTEM and not pod.deleting and not is_terminal(pod):
        return Verdict("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
    security = pod.spec.security_context
    if security is not None and security.sysctls and not pod.deleting and not is_terminal(pod):
        unsafe = next((one.name for one in security.sysctls if not _is_allowed(one.name, unsafe_sysctls)), "")
        if unsafe:
            return Verdict("SysctlForbidden", f'forbidden sysctl: "{unsafe}" not allowlisted')
    wanted = host_ports(pod)
    if not wanted or pod.deleting or is_terminal(pod) or pod.status.get("podIP"):
        return None
    for other in others.values():
        if other.finished or other.observed.verdict is not None:
            continue
        held = other.pod()
        if not is_terminal(held) and any(_clash(one, two) for one in wanted for two in host_ports(held)):
            return Verdict("NodePorts", "Pod was rejected: Predicate NodePorts failed")
    return None


def _is_allowed(sysctl: str, patterns: tuple[str, ...]) -> bool:
    name = sysctl_name(sysctl)
    prefixes = tuple(one[:-1] for one in patterns if one.endswith("*"))
    return name in SAFE_SYSCTLS or name in patterns or name.startswith(prefixes)


def _clash(one: HostPort, two: HostPort) -> bool:
    return one[:2] == two[:2] and (one[2] == two[2] or one[2] in ANY or two[2] in ANY)
