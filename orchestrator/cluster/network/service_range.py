"""Chooses the addresses of Services at the first start, apart from the machine's networks and other clusters.

With shared addresses the pods of the second cluster would reach the API server and the DNS of the first.
"""

import ipaddress
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import fields, replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.reservations import reserve
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY, compute_owner_hash
from orchestrator.machine_network.ranges import (
    CONTAINER_POOLS,
    SERVICE_POOLS,
    Pool,
    choose_range,
    find_conflict,
    list_candidates,
)
from orchestrator.machine_network.usage import UsedNetwork, read_used_networks
from orchestrator.network.proxy.addresses import DNS_HOST_NUMBER, list_fixed_addresses
from orchestrator.private_files import create_private_directory, write_private_file

RANGE_FILE = "service-range"
"""The file in the data directory that stores the chosen range, because the addresses of Services never change."""
DEFAULT_RANGE = next(str(field.default) for field in fields(ClusterConfig) if field.name == "service_cidr")
LOOPBACK_POOL = Pool("127.96.0.0/12", 18)
"""The Service range of a daemon that may not change routes.

Loopback addresses need no route, and programs on this machine can reach Services at them.
"""
NODE_LOOPBACK_POOL = ipaddress.IPv4Network("127.16.0.0/12")
DNS_PORTS = (53, 5353)
"""Where the DNS server of another daemon listens in its loopback range. The port depends on that daemon's user."""


class RangeArbiter:
    """Keeps a new cluster from the ranges that the machine's network does not show yet.

    These are the ranges of daemons that start at the same time, and of the stopped clusters in ``list_data_dirs()``.
    """

    def __init__(self, list_data_dirs: Callable[[], Iterable[Path]]) -> None:
        self._list_data_dirs = list_data_dirs

    def reserve(self, services: str) -> bool:
        """Reserve the range ``services`` for this process. Returns False if another cluster has the range."""
        for data_dir in self._list_data_dirs():
            with suppress(OSError, ValueError):
                if services in read_stored_ranges(data_dir):
                    return False
        return reserve_range(services)


def reserve_range(services: str) -> bool:
    """Reserve a Service range until this process ends. Returns False if another daemon has reserved the range."""
    return reserve(format_reservation(services))


def format_reservation(services: str) -> str:
    return f"services/{services}"


def assign_service_range(
    config: ClusterConfig,
    read_used: Callable[[], list[UsedNetwork]] = read_used_networks,
    *,
    is_available: Callable[[str], bool] = lambda services: True,
) -> ClusterConfig:
    """Return ``config`` with a range that this machine does not use yet. Raises StartError if there is none.

    A configured range stays, and so does that of members: all of them serve the same Services. ``is_available`` has
    the last word on each range that seems free.
    """
    has_stored_range = config.data_dir is not None and (config.data_dir / RANGE_FILE).exists()
    if config.member or (config.runtime == "simulated" and not has_stored_range):
        return config
    assert config.data_dir is not None
    if config.kernel and is_new_cluster(config.data_dir):
        _check_configured_ranges(config, read_used())
    elif config.kernel and config.pod_cidr:
        # An existing cluster may overlap a network, but no range works that has this machine's address or gateway.
        addresses = [entry for entry in read_used() if entry.network.prefixlen == 32 and entry.interface != "docker0"]
        _check_configured_ranges(replace(config, service_cidr=DEFAULT_RANGE), addresses)
    if config.service_cidr != DEFAULT_RANGE:
        if not config.kernel:
            _try_container_for_configured_range(config, config.data_dir)
        return config
    path = config.data_dir / RANGE_FILE
    if path.exists():
        return replace(config, service_cidr=_load_range(path))
    if not is_new_cluster(config.data_dir):
        return config  # An older version, which chose no range, created this data directory.
    if config.kernel:
        service_range = _choose_routed_range(config, read_used(), is_available)
    else:
        service_range = _allocate_container_range(config, config.data_dir, is_available)
        service_range = service_range or _choose_loopback_range(str(config.data_dir), is_available)
    save_range(path, service_range)
    return replace(config, service_cidr=service_range)


def has_process_range(config: ClusterConfig) -> bool:
    """Whether Podium has chosen a Service range that only processes reach: at loopback addresses, or for a switch."""
    if config.data_dir is None or config.service_cidr != DEFAULT_RANGE:
        return False
    stored = set(read_stored_ranges(config.data_dir)) - set(read_stored_ranges(config.data_dir / NETWORK_DIRECTORY))
    return any(map(is_movable_range, stored))


def is_container_range(services: str) -> bool:
    """Whether ``services`` is the first half of a range of ``CONTAINER_POOLS``, whose second half is for pods."""
    return any(services == str(next(network.subnets())) for pool in CONTAINER_POOLS for network in pool.list_ranges())


def is_movable_range(services: str) -> bool:
    """Whether ``services`` is of a kind that Podium chooses without root, and replaces when pods need another kind."""
    return services.startswith("127.") or is_container_range(services)


def move_process_range(config: ClusterConfig, is_available: Callable[[str], bool], *, to_loopback: bool) -> str:
    """Store and return a Service range at loopback addresses, or else for a switch if such a range is free."""
    assert config.data_dir is not None
    owner, services = str(config.data_dir), config.service_cidr
    if to_loopback == services.startswith("127."):
        return services
    if to_loopback:
        services = _choose_loopback_range(owner, is_available)
    else:
        with suppress(OSError):
            candidates, used = list_candidates(CONTAINER_POOLS, owner), read_used_networks()
            chosen = choose_range(candidates, used, lambda network: is_available(str(next(network.subnets()))))
            services = str(next(chosen.subnets()))
    save_range(config.data_dir / RANGE_FILE, services)
    return services


def replace_process_range(config: ClusterConfig, is_available: Callable[[str], bool]) -> bool:
    """Store a range for the network container as the Service range. Returns False if there is no such range."""
    assert config.data_dir is not None
    if services := _allocate_container_range(config, config.data_dir, is_available):
        save_range(config.data_dir / RANGE_FILE, services)
    return bool(services)


def is_new_cluster(data_dir: Path) -> bool:
    """Whether no daemon has run in ``data_dir``, and no backup was restored into it."""
    return not any(any(data_dir.glob(pattern)) for pattern in ("store", "nodes", "member-*/store"))


def _check_configured_ranges(config: ClusterConfig, used: list[UsedNetwork]) -> None:
    """Raises StartError if a configured range would hide hosts that this machine reaches."""
    fixed = list_fixed_addresses(config.service_cidr) if config.service_cidr != DEFAULT_RANGE else []
    claims = {
        f"serviceCIDR {config.service_cidr}": [ipaddress.IPv4Network(text) for text in fixed if ":" not in text],
        f"podCIDR {config.pod_cidr}": [config.pod_ipv4] if config.pod_ipv4 and config.runtime != "cri" else [],
    }
    for setting, claimed in claims.items():
        if conflict := find_conflict(claimed, used):
            remedy = "set another range, or remove the setting so that Podium chooses a range"
            raise StartError(f"{setting} overlaps this machine's network {conflict}; {remedy}")


def _choose_routed_range(config: ClusterConfig, used: list[UsedNetwork], is_available: Callable[[str], bool]) -> str:
    default = [] if config.name else [ipaddress.IPv4Network(DEFAULT_RANGE)]
    candidates = [*default, *list_candidates(SERVICE_POOLS, str(config.data_dir))]
    configured = [UsedNetwork(network) for network in (config.pod_ipv4, *config.balancer_pool) if network]
    try:
        return str(choose_range(candidates, [*used, *configured], lambda network: is_available(str(network))))
    except OSError as error:
        raise StartError(f"expected a free range for Services, but {error.strerror}: set serviceCIDR") from None


def _load_range(path: Path) -> str:
    """Raises StartError if the file is damaged. A new range would not contain the addresses of existing Services."""
    try:
        text = path.read_text().strip()
        for network in text.split(","):
            ipaddress.ip_network(network)
    except ValueError:
        raise StartError(
            f"{path} is damaged; restore it from a backup, or write the range of Services into it, "
            f"such as {DEFAULT_RANGE}"
        ) from None
    return text


def _allocate_container_range(config: ClusterConfig, data_dir: Path, is_available: Callable[[str], bool]) -> str:
    """A range for the network container; "" if there can be no such container."""
    from orchestrator.cluster.network.engine_range import query_used_ranges

    ranges = query_used_ranges(config)
    if ranges is None:
        return ""
    candidates = list_candidates(CONTAINER_POOLS, str(data_dir))
    candidates.sort(key=lambda network: network != ranges.own)
    used = [entry for entry in ranges.used if ranges.own != candidates[0] or not entry.network.subnet_of(candidates[0])]
    try:
        chosen = choose_range(candidates, used, lambda network: is_available(str(next(network.subnets()))))
    except OSError:
        return ""
    services = str(next(chosen.subnets()))
    _save_container_range(data_dir, services)
    return services


def _try_container_for_configured_range(config: ClusterConfig, data_dir: Path) -> None:
    """Use the network container for a configured Service range, if that range and the adjacent one of the same size,
    which pods need, are both free.
    """
    if config.service_ipv6 is not None or uses_network_container(config):
        return
    services = ipaddress.IPv4Network(config.service_cidr)
    if not services.is_loopback:
        from orchestrator.cluster.network.engine_range import query_used_ranges

        ranges = query_used_ranges(config)
        if ranges is not None and ranges.is_free(services.supernet()):
            _save_container_range(data_dir, config.service_cidr)


def _save_container_range(data_dir: Path, services: str) -> None:
    # Anyone with access to this directory can get sockets from the network container.
    create_private_directory(data_dir / NETWORK_DIRECTORY)
    save_range(data_dir / NETWORK_DIRECTORY / RANGE_FILE, services)


def uses_network_container(config: ClusterConfig) -> bool:
    """Whether the range of Services was chosen for the network container."""
    return config.data_dir is not None and read_stored_ranges(config.data_dir / NETWORK_DIRECTORY) == [
        config.service_cidr
    ]


def read_stored_ranges(data_dir: Path) -> list[str]:
    """The ranges that were chosen for the cluster in ``data_dir``; none if they were configured."""
    path = data_dir / RANGE_FILE
    return path.read_text().strip().split(",") if path.is_file() else []


def derive_loopback_address(config: ClusterConfig) -> str:
    """A loopback address of this cluster's own, for the nodes of a daemon that may not change the network."""
    return str(NODE_LOOPBACK_POOL[int(compute_owner_hash(config.data_dir), 16) % NODE_LOOPBACK_POOL.num_addresses])


def _choose_loopback_range(owner: str, is_available: Callable[[str], bool]) -> str:
    for network in list_candidates([LOOPBACK_POOL], owner):
        has_no_dns = all(_is_udp_port_free(str(network[DNS_HOST_NUMBER]), port) for port in DNS_PORTS)
        if has_no_dns and is_available(str(network)):
            return str(network)
    raise StartError(f"expected a free range for Services in {LOOPBACK_POOL.network}: set serviceCIDR")


def _is_udp_port_free(address: str, port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, port))
        except PermissionError:
            return True  # another daemon of this user could not bind this port either
        except OSError:
            return False
    return True


def save_range(path: Path, text: str) -> None:
    create_private_directory(path.parent)
    write_private_file(path, f"{text}\n".encode(), mode=0o644)
