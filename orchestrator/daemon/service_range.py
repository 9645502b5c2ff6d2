"""Chooses the addresses of Services at the first start, so that two clusters of one machine do not share them.

With shared addresses the pods of the second cluster would reach the API server and the DNS of the first.
"""

from __future__ import annotations

import errno
import hashlib
import ipaddress
import socket
from collections.abc import Callable, Iterator
from dataclasses import fields, replace
from pathlib import Path

from orchestrator.composition.owners import NETWORK
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.errors import StartError

FILE = "service-range"
"""The file in the data directory that stores the chosen range, because the addresses of Services never change."""
DEFAULT = next(str(field.default) for field in fields(ClusterConfig) if field.name == "service_cidr")
OTHERS = ipaddress.IPv4Network("10.80.0.0/12")
PREFIX = 18
"""The prefix length that splits a /12 range into 64 networks. The search for a free network begins at a position
derived from the data directory, because clusters that start at the same time would otherwise all take the first."""
LOOPBACK = ipaddress.IPv4Network("127.96.0.0/12")
"""The Service range of a daemon that may not change routes.

Loopback addresses need no route, and programs on this machine can reach Services at them.
"""
CONTAINED = ipaddress.IPv4Network("10.160.0.0/11")
"""A daemon on Docker that may not change routes takes one network of this range for Services and pods.

See ``engine_range``.
"""
DNS_HOST_NUMBER, DNS_PORTS = 10, (53, 5353)
"""Where the DNS server of another daemon listens in its loopback range. The port depends on that daemon's user."""


def with_own_range(config: ClusterConfig, is_local: Callable[[str], bool] | None = None) -> ClusterConfig:
    """``config`` with a range that no other cluster of this machine uses. Raises StartError if there is none.

    A configured range stays, and so does that of members: all of them serve the same Services. ``is_local`` says
    whether an address is one of this machine.
    """
    if config.member or config.runtime == "simulated":
        return config
    assert config.data_dir is not None
    if config.service_cidr != DEFAULT:
        if not config.kernel:
            _contain_configured(config, config.data_dir)
        return config
    path = config.data_dir / FILE
    if path.exists():
        return replace(config, service_cidr=path.read_text().strip())
    if (config.data_dir / "store").exists():
        return config  # An older version, which chose no range, created this data directory.
    owner = str(config.data_dir)
    if config.kernel:
        found = next(_free(owner, is_local or is_local_address), None)
    else:
        found = _contain(config, config.data_dir) or next(_free_loopback(owner), None)
    if found is None:
        network = OTHERS if config.kernel else LOOPBACK
        raise StartError(f"expected a free range for Services in {network}: set serviceCIDR")
    _keep(path, found)
    return replace(config, service_cidr=found)


def _contain(config: ClusterConfig, data_dir: Path) -> str | None:
    """A range for the network container; None if there can be no such container."""
    from orchestrator.daemon.engine_range import engine_ranges

    ranges = engine_ranges(config)
    if ranges is None:
        return None
    left = [ranges.own] if ranges.own is not None and ranges.own.subnet_of(CONTAINED) else []
    whole = next(filter(ranges.is_free, (*left, *_candidates(str(data_dir), CONTAINED))), None)
    if whole is None:
        return None
    services = str(next(whole.subnets()))
    _keep_contained(data_dir, services)
    return services


def _contain_configured(config: ClusterConfig, data_dir: Path) -> None:
    """Use the network container for a configured Service range, if that range and the adjacent one of the same size,
    which pods need, are both free.
    """
    if config.service_ipv6 is not None or is_contained(config):
        return
    services = ipaddress.IPv4Network(config.service_cidr)
    if not services.is_loopback:
        from orchestrator.daemon.engine_range import engine_ranges

        ranges = engine_ranges(config)
        if ranges is not None and ranges.is_free(services.supernet()):
            _keep_contained(data_dir, config.service_cidr)


def _keep_contained(data_dir: Path, services: str) -> None:
    # Anyone with access to this directory can get sockets from the network container.
    (data_dir / NETWORK).mkdir(mode=0o700, parents=True, exist_ok=True)
    _keep(data_dir / NETWORK / FILE, services)


def is_contained(config: ClusterConfig) -> bool:
    """Whether the range of Services was chosen for the network container."""
    return config.data_dir is not None and kept_ranges(config.data_dir / NETWORK) == [config.service_cidr]


def kept_ranges(data_dir: Path) -> list[str]:
    """The ranges that were chosen for the cluster in ``data_dir``; none if they were configured."""
    path = data_dir / FILE
    return path.read_text().strip().split(",") if path.exists() else []


def _candidates(owner: str, pool: ipaddress.IPv4Network) -> list[ipaddress.IPv4Network]:
    networks = list(pool.subnets(new_prefix=PREFIX))
    first = int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big") % len(networks)
    return networks[first:] + networks[:first]


def _free(owner: str, is_local: Callable[[str], bool]) -> Iterator[str]:
    for text in (DEFAULT, *map(str, _candidates(owner, OTHERS))):
        if not is_local(str(ipaddress.IPv4Network(text)[1])):
            yield text


def _free_loopback(owner: str) -> Iterator[str]:
    for network in _candidates(owner, LOOPBACK):
        if all(_is_free(str(network[DNS_HOST_NUMBER]), port) for port in DNS_PORTS):
            yield str(network)


def _is_free(address: str, port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, port))
        except PermissionError:
            return True  # another daemon of this user could not bind this port either
        except OSError:
            return False
    return True


def _keep(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".tmp")
    draft.write_text(text + "\n")
    draft.replace(path)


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
