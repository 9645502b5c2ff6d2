"""IPv6 for dual-stack clusters: the machine settings that it needs, and default address ranges."""

import hashlib
from ipaddress import IPv6Network
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.addresses import INTERNAL_INTERFACE_PREFIXES

IPV6_SYSCTL_DIRECTORY = Path("/proc/sys/net/ipv6/conf")
DISABLE_IPV6_FILE = IPV6_SYSCTL_DIRECTORY / "lo/disable_ipv6"
PODS_SUBNET, NODES_SUBNET, FIRST_MACHINE_SUBNET = 1, 2, 256
"""Subnet numbers in the cluster's IPv6 prefix: this machine's pods, its nodes, and the first for other machines."""


def check_dual_stack_support(config: ClusterConfig, *, routed: bool, disabled: Path = DISABLE_IPV6_FILE) -> None:
    """Check that real nodes of this machine can have IPv6 addresses. Raises ``ConfigError`` if they cannot."""
    if config.service_ipv6 is None:
        return
    if not routed:
        text = "two IP families need a daemon that runs as root, and no range in 127.0.0.0/8"
        raise ConfigError("serviceCIDR", f"{text}; found {config.service_cidr}")
    if not has_ipv6(disabled):
        raise ConfigError("serviceCIDR", f"IPv6 is disabled on this machine; found {config.service_cidr}")
    if config.pod_ipv4 and config.pod_ipv6 and config.pod_ipv6.num_addresses < config.pod_ipv4.num_addresses:
        text = f"expected an IPv6 network with at least as many addresses as {config.pod_ipv4}"
        raise ConfigError("podCIDR", f"{text}, found {config.pod_ipv6}")


def has_ipv6(disabled: Path = DISABLE_IPV6_FILE) -> bool:
    return disabled.exists() and disabled.read_text().strip() == "0"


def enable_ipv6_forwarding(settings: Path = IPV6_SYSCTL_DIRECTORY) -> None:
    """Enable IPv6 forwarding between pods and Services. Raises ``OSError``.

    A forwarding machine ignores router advertisements unless ``accept_ra`` is 2, so external interfaces that accept
    them are set to 2. Interfaces that lead to containers are never set to 2, because a pod could then pose as a router.
    """
    if (settings / "all/forwarding").read_text().strip() == "1":
        return
    for interface in settings.iterdir():
        outside = interface.name not in ("all", "default") and not interface.name.startswith(
            INTERNAL_INTERFACE_PREFIXES
        )
        if outside and (interface / "accept_ra").read_text().strip() == "1":
            (interface / "accept_ra").write_text("2")
    (settings / "all/forwarding").write_text("1")


def get_machine_ipv6_pool(config: ClusterConfig) -> IPv6Network | None:
    """The IPv6 range from which each joining machine gets a subnet for its pods; None without IPv6."""
    if "," in config.cluster_cidr:
        return IPv6Network(config.cluster_cidr.partition(",")[2].strip())
    return (
        None
        if config.service_ipv6 is None
        else derive_ipv6_subnet(str(config.data_dir), FIRST_MACHINE_SUBNET).supernet(new_prefix=56)
    )


def get_pod_ipv6_range(config: ClusterConfig) -> IPv6Network | None:
    """The IPv6 range of pods; None in a cluster with one family."""
    return (
        None
        if config.service_ipv6 is None
        else config.pod_ipv6 or derive_ipv6_subnet(str(config.data_dir), PODS_SUBNET)
    )


def derive_ipv6_subnet(owner: str, number: int) -> IPv6Network:
    """The /64 subnet ``number`` of a unique local prefix (RFC 4193) derived from the data directory ``owner``."""
    site = int.from_bytes(hashlib.sha256(owner.encode()).digest()[:5], "big")
    return IPv6Network(((0xFD << 120) | (site << 80) | (number << 64), 64))
