"""Chooses the IPv4 ranges of Services, pods and nodes. Pure.

Each kind of range has a pool in 10.0.0.0/8, and two small pools for machines that use that block. Docker takes no
networks from 172.16.0.0/16, and 198.19.0.0/16 is reserved for benchmarks (RFC 2544).
"""

import errno
import hashlib
from collections.abc import Callable, Iterable, Sequence
from ipaddress import IPv4Network
from typing import NamedTuple

from orchestrator.machine_network.usage import Usage, UsedNetwork

PREFIX_LENGTH = 20


class Pool(NamedTuple):
    """A network that is divided into ranges of equal size."""

    network: str
    prefix_length: int = PREFIX_LENGTH

    def list_ranges(self) -> list[IPv4Network]:
        return list(IPv4Network(self.network).subnets(new_prefix=self.prefix_length))


SERVICE_POOLS = (Pool("10.80.0.0/12", 18), Pool("172.16.128.0/18"), Pool("198.19.128.0/18"))
POD_POOLS = (Pool("10.240.0.0/12"), Pool("172.16.192.0/18"), Pool("198.19.192.0/18"))
NODE_POOLS = (Pool("10.112.0.0/12"), Pool("172.16.64.0/18"), Pool("198.19.64.0/18"))
CONTAINER_POOLS = (Pool("10.160.0.0/11", 18), Pool("172.16.0.0/18"), Pool("198.19.0.0/18"))
"""For a daemon on Docker without root, whose Services and pods share one range."""


def choose_range(
    candidates: Sequence[IPv4Network],
    used: Sequence[UsedNetwork],
    is_available: Callable[[IPv4Network], bool] = lambda candidate: True,
) -> IPv4Network:
    """The first candidate that overlaps no used network, or else the first that overlaps only summary routes.

    ``is_available`` has the last word on each candidate that seems free. Raises ``OSError`` if none remains.
    """
    specific = [entry for entry in used if entry.usage is not Usage.SUMMARY]
    for avoided in (used, specific):
        for candidate in candidates:
            if not any(candidate.overlaps(entry.network) for entry in avoided) and is_available(candidate):
                return candidate
    obstacles = (str(entry) for entry in specific if any(map(entry.network.overlaps, candidates)))
    raise OSError(errno.EADDRINUSE, f"all ranges are in use, for example by {next(obstacles, 'other clusters')}")


def list_candidates(pools: Iterable[Pool], owner: str) -> list[IPv4Network]:
    """The ranges of the pools, in the order in which the cluster ``owner`` tries them.

    The order within a pool depends on ``owner``, so that a cluster gets the same range at each start, and clusters that
    start at the same time rarely compete.
    """
    candidates = []
    for pool in pools:
        ranges = pool.list_ranges()
        first = derive_owner_number(owner) % len(ranges)
        candidates += ranges[first:] + ranges[:first]
    return candidates


def derive_owner_number(owner: str) -> int:
    """A 32-bit hash of a data directory. It is also the metric by which a later daemon finds the cluster's routes."""
    return int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big")


def find_conflict(claimed: Sequence[IPv4Network], used: Iterable[UsedNetwork]) -> UsedNetwork | None:
    """The first network with other hosts that overlaps one of the ``claimed`` networks."""
    reached = (entry for entry in used if entry.usage is Usage.REACHED)
    return next((entry for entry in reached if any(map(entry.network.overlaps, claimed))), None)
