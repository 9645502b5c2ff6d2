"""Chooses the addresses of Services at the first start, so that two clusters of one machine do not share them.

With shared addresses the pods of the second cluster would reach the API server and the DNS of the first.
"""

from __future__ import annotations

import errno
import hashlib
import ipaddress
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import fields, replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.host.reservations import reserve
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY
from orchestrator.private_files import create_private_directory, write_private_file

RANGE_FILE = "service-range"
"""The file in the data directory that stores the chosen range, because the addresses of Services never change."""
DEFAULT_RANGE = next(str(field.default) for field in fields(ClusterConfig) if field.name == "service_cidr")
ALTERNATIVE_POOL = ipaddress.IPv4Network("10.80.0.0/12")
PREFIX_LENGTH = 18
"""The prefix length that splits a /12 range into 64 networks. The search for a free network begins at a position
derived from the data directory, because clusters that start at the same time would otherwise all take the first."""
LOOPBACK_POOL = ipaddress.IPv4Network("127.96.0.0/12")
"""The Service range of a daemon that may not change routes.

Loopback addresses need no route, and programs on this machine can reach Services at them.
"""
CONTAINER_POOL = ipaddress.IPv4Network("10.160.0.0/11")
"""A daemon on Docker that may not change routes takes one network of this range for Services and pods.

See ``engine_range``.
"""
DNS_HOST_NUMBER, DNS_PORTS = 10, (53, 5353)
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
    return reserve(f"services/{services}")


def assign_service_range(
    config: ClusterConfig,
    is_local: Callable[[str], bool] | None = None,
    *,
    is_available: Callable[[str], bool] = lambda services: True,
) -> ClusterConfig:
    """Return ``config`` with a range that no other cluster of this machine uses. Raises StartError if there is none.

    A configured range stays, and so does that of members: all of them serve the same Services. ``is_local`` says
    whether an address is one of this machine. ``is_available`` has the last word on each range that seems free.
    """
    if config.member or config.runtime == "simulated":
        return config
    assert config.data_dir is not None
    if config.service_cidr != DEFAULT_RANGE:
        if not config.kernel:
            _try_container_for_configured_range(config, config.data_dir)
        return config
    path = config.data_dir / RANGE_FILE
    if path.exists():
        return replace(config, service_cidr=_load_range(path))
    if (config.data_dir / "store").exists():
        return config  # An older version, which chose no range, created this data directory.
    owner = str(config.data_dir)
    if config.kernel:
        free_ranges = _iter_free_ranges(owner, is_local or is_local_address)
        allowed_ranges = (text for text in free_ranges if not config.name or text != DEFAULT_RANGE)
        service_range = next(filter(is_available, allowed_ranges), None)
    else:
        service_range = _allocate_container_range(config, config.data_dir, is_available) or next(
            filter(is_available, _iter_free_loopback_ranges(owner)), None
        )
    if service_range is None:
        network = ALTERNATIVE_POOL if config.kernel else LOOPBACK_POOL
        raise StartError(f"expected a free range for Services in {network}: set serviceCIDR")
    _save_range(path, service_range)
    return replace(config, service_cidr=service_range)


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


def _allocate_container_range(config: ClusterConfig, data_dir: Path, is_available: Callable[[str], bool]) -> str | None:
    """A range for the network container; None if there can be no such container."""
    from orchestrator.cluster.network.engine_range import query_used_ranges

    ranges = query_used_ranges(config)
    if ranges is None:
        return None
    previous = [ranges.own] if ranges.own is not None and ranges.own.subnet_of(CONTAINER_POOL) else []
    networks = filter(ranges.is_free, (*previous, *_candidate_networks(str(data_dir), CONTAINER_POOL)))
    services = next(filter(is_available, (str(next(network.subnets())) for network in networks)), None)
    if services is not None:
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
    _save_range(data_dir / NETWORK_DIRECTORY / RANGE_FILE, services)


def uses_network_container(config: ClusterConfig) -> bool:
    """Whether the range of Services was chosen for the network container."""
    return config.data_dir is not None and read_stored_ranges(config.data_dir / NETWORK_DIRECTORY) == [
        config.service_cidr
    ]


def read_stored_ranges(data_dir: Path) -> list[str]:
    """The ranges that were chosen for the cluster in ``data_dir``; none if they were configured."""
    path = data_dir / RANGE_FILE
    return path.read_text().strip().split(",") if path.exists() else []


def _candidate_networks(owner: str, pool: ipaddress.IPv4Network) -> list[ipaddress.IPv4Network]:
    networks = list(pool.subnets(new_prefix=PREFIX_LENGTH))
    first = int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big") % len(networks)
    return networks[first:] + networks[:first]


def _iter_free_ranges(owner: str, is_local: Callable[[str], bool]) -> Iterator[str]:
    for text in (DEFAULT_RANGE, *map(str, _candidate_networks(owner, ALTERNATIVE_POOL))):
        if not is_local(str(ipaddress.IPv4Network(text)[1])):
            yield text


def _iter_free_loopback_ranges(owner: str) -> Iterator[str]:
    for network in _candidate_networks(owner, LOOPBACK_POOL):
        if all(_is_udp_port_free(str(network[DNS_HOST_NUMBER]), port) for port in DNS_PORTS):
            yield str(network)


def _is_udp_port_free(address: str, port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, port))
        except PermissionError:
            return True  # another daemon of this user could not bind this port either
        except OSError:
            return False
    return True


def _save_range(path: Path, text: str) -> None:
    create_private_directory(path.parent)
    write_private_file(path, f"{text}\n".encode(), mode=0o644)


def is_local_address(address: str) -> bool:
    """Whether this machine can bind ``address``.

    That is true of all Service addresses for which a cluster has added a local route.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL:
                return False
            raise
    return True
