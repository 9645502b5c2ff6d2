"""Rejects pods that must not run on the node: for another operating system, an unsafe sysctl, or a host port that
another pod uses. Pure."""

from collections.abc import Mapping

from orchestrator.apimachinery.names import normalize_sysctl_name
from orchestrator.kubelet.node_fit import build_rejection, is_new
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.status.phase import is_terminal

OPERATING_SYSTEM = "linux"
OS_LABEL = "kubernetes.io/os"
PORTS_MESSAGE = "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports"
WILDCARD_ADDRESSES = ("", "0.0.0.0", "::")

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
        for container in pod.all_containers()
        for port in container.ports or ()
        if port.host_port
    ]


def check_admission(
    pod_state: PodState, others: Mapping[str, PodState], unsafe_sysctls: tuple[str, ...] = ()
) -> TerminationVerdict | None:
    """Why the node rejects a pod. None if the pod may run here, has ended or is being deleted."""
    pod = pod_state.pod()
    if (pod.metadata.labels or {}).get(OS_LABEL, OPERATING_SYSTEM) != OPERATING_SYSTEM and is_new(pod):
        message = f"Failed to admit pod as the `{OS_LABEL}` label doesn't match node label"
        return build_rejection("PodOSSelectorNodeLabelDoesNotMatch", message)
    system = pod.spec.os
    if system is not None and system.get("name") != OPERATING_SYSTEM and not pod.deleting and not is_terminal(pod):
        return build_rejection("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
    security = pod.spec.security_context
    if security is not None and security.sysctls and not pod.deleting and not is_terminal(pod):
        unsafe = next(
            (sysctl.name for sysctl in security.sysctls if not _is_sysctl_allowed(sysctl.name, unsafe_sysctls)), ""
        )
        if unsafe:
            return build_rejection("SysctlForbidden", f'forbidden sysctl: "{unsafe}" not allowlisted')
    wanted = host_ports(pod)
    if not wanted or pod.deleting or is_terminal(pod) or pod.status.get("podIP"):
        return None
    wanted_addresses: dict[tuple[int, str], set[str]] = {}
    for port, protocol, address in wanted:
        wanted_addresses.setdefault((port, protocol), set()).add(address)
    for other in others.values():
        if other.finished or other.observed.verdict is not None:
            continue
        other_pod = other.pod()
        if not is_terminal(other_pod) and any(
            _overlaps_addresses(address, wanted_addresses.get((port, protocol)))
            for port, protocol, address in host_ports(other_pod)
        ):
            return build_rejection("NodePorts", PORTS_MESSAGE)
    return None


def _is_sysctl_allowed(sysctl: str, patterns: tuple[str, ...]) -> bool:
    name = normalize_sysctl_name(sysctl)
    prefixes = tuple(pattern[:-1] for pattern in patterns if pattern.endswith("*"))
    return name in SAFE_SYSCTLS or name in patterns or name.startswith(prefixes)


def _overlaps_addresses(address: str, addresses: set[str] | None) -> bool:
    return addresses is not None and (
        address in addresses or address in WILDCARD_ADDRESSES or not addresses.isdisjoint(WILDCARD_ADDRESSES)
    )
