"""Builds the configuration of a pod's sandbox: names, DNS, namespaces, host ports and sysctls. Pure."""

from collections.abc import Collection, Iterable, Iterator
from ipaddress import ip_address

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.names import normalize_sysctl_name
from orchestrator.kubelet.container_config.confinement import read_selinux_options
from orchestrator.kubelet.container_config.resolver import ResolverConfig
from orchestrator.kubelet.pods.pod import Pod, is_sidecar
from orchestrator.kubelet.pods.resize import pod_size, spec_resources
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import HostPort, PidNamespaceMode, PodSharedSettings, SandboxConfig
from orchestrator.kubelet.support import CONTAINER_GROUPS

MAX_HOSTNAME = 63
MAX_FQDN = 64
"""The kernel's limit for a host name."""


def build_sandbox_config(
    pod: Pod,
    spec: Object,
    resolver: ResolverConfig,
    *,
    attempt: int,
    cluster_domain: str,
    handler: str,
    addresses: tuple[str, ...] = (),
) -> SandboxConfig:
    """The configuration of a pod's sandbox. Host ports without a ``hostIP`` listen on the node's ``addresses``.

    Raises ``RuntimeFailure`` if ``setHostnameAsFQDN`` is set and the FQDN is too long for a host name.
    """
    meta = pod.metadata
    hostname, domain = hostname_and_domain(pod, cluster_domain)
    security = spec.get("securityContext") or {}
    containers = [container for kind in CONTAINER_GROUPS for container in spec.get(kind) or ()]
    return SandboxConfig(
        meta.uid,
        meta.namespace,
        meta.name,
        attempt,
        meta.labels or {},
        meta.annotations or {},
        hostname=hostname,
        domain=domain,
        full_hostname=bool(spec.get("setHostnameAsFQDN")),
        host_aliases=tuple(
            (alias["ip"], tuple(alias.get("hostnames") or ())) for alias in spec.get("hostAliases") or ()
        ),
        host_network=pod.spec.host_network,
        sharing=read_shared_settings(pod, spec, handler),
        ports=() if pod.spec.host_network else host_ports(pod, addresses),
        dns_servers=resolver.servers,
        dns_searches=resolver.searches,
        dns_options=resolver.options,
        sysctls={normalize_sysctl_name(sysctl["name"]): sysctl["value"] for sysctl in security.get("sysctls") or ()},
        privileged=any(map(_is_privileged, containers)),
        selinux=read_selinux_options(security),
        host_users=spec.get("hostUsers") is not False,
        may_change_routes=any(map(_may_change_routes, containers)),
        declared_ports=tuple(
            (port.protocol, port.container_port) for container in pod.all_containers() for port in container.ports or ()
        ),
    )


def _is_privileged(container: Object) -> bool:
    return bool((container.get("securityContext") or {}).get("privileged"))


def _may_change_routes(container: Object) -> bool:
    added = ((container.get("securityContext") or {}).get("capabilities") or {}).get("add") or ()
    return _is_privileged(container) or any(name.upper().removeprefix("CAP_") in ("NET_ADMIN", "ALL") for name in added)


def hostname_and_domain(pod: Pod, cluster_domain: str) -> tuple[str, str]:
    """The host name of a pod, and its domain, which is empty without ``subdomain``."""
    override = pod.spec.hostname_override
    if override:
        return _truncate_hostname(override), ""
    meta, hostname = pod.metadata, _truncate_hostname(pod.spec.hostname or pod.metadata.name)
    domain = f"{pod.spec.subdomain}.{meta.namespace}.svc.{cluster_domain}" if pod.spec.subdomain else ""
    if pod.spec.set_hostname_as_fqdn and domain:
        full = f"{hostname}.{domain}"
        if len(full) > MAX_FQDN:
            text = f"expected a full host name of at most {MAX_FQDN} characters, found {full!r} with {len(full)}"
            raise RuntimeFailure("FailedCreatePodSandBox", text)
    return hostname, domain


def _truncate_hostname(name: str) -> str:
    return name if len(name) <= MAX_HOSTNAME else name[:MAX_HOSTNAME].rstrip("-.")


def read_shared_settings(pod: Pod, spec: Object, handler: str) -> PodSharedSettings:
    processes = PidNamespaceMode.POD if spec.get("shareProcessNamespace") else PidNamespaceMode.CONTAINER
    size = pod_size(pod.spec, spec_resources(pod.spec)) if pod.spec.resources is not None else None
    return PodSharedSettings(
        PidNamespaceMode.NODE if spec.get("hostPID") else processes, bool(spec.get("hostIPC")), handler, size
    )


def host_ports(pod: Pod, addresses: tuple[str, ...]) -> tuple[HostPort, ...]:
    """The host ports of all containers that run beside each other."""
    return tuple(
        HostPort(port.host_port, port.container_port, port.protocol, address)
        for container in (*pod.spec.containers, *filter(is_sidecar, pod.init_containers()))
        for port in container.ports or ()
        if port.host_port
        for address in ((_check_host_ip(port.host_ip),) if port.host_ip else addresses)
    )


def _check_host_ip(text: str) -> str:
    """The API does not validate ``hostIP``. Raises ``RuntimeFailure``."""
    try:
        ip_address(text)
    except ValueError:
        raise RuntimeFailure("FailedCreatePodSandBox", f"expected an IP address as hostIP, found {text!r}") from None
    return text


def explain_unreachable_ports(ports: Iterable[HostPort], pod_addresses: Collection[str]) -> Iterator[str]:
    """A message for each host port that the kernel cannot forward to a pod with the addresses ``pod_addresses``."""
    for port in ports:
        endpoint, family = f"{format_url_host(port.address)}:{port.port}", "IPv6" if ":" in port.address else "IPv4"
        if port.address == "::1":
            yield f"Nothing answers at host port {endpoint}, because the kernel forwards nothing that is sent to ::1"
        elif not any((":" in address) is (family == "IPv6") for address in pod_addresses):
            yield f"Nothing answers at host port {endpoint}, because the pod has no {family} address"
