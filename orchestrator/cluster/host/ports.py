"""Ports for servers that begin to listen later, or again after a restart."""

import errno
import random
import socket
from collections.abc import Collection
from itertools import islice

PORTS = range(10_000, 30_000)
"""The ports to choose from. They lie below the NodePorts and the ephemeral ports of Linux, macOS and Windows."""
MAX_CANDIDATES = 100


def find_free_port(host: str = "127.0.0.1") -> int:
    """A port that is free now and is outside the ephemeral range, so the system does not assign it to others."""
    return find_free_ports(1, host)[0]


def find_free_ports(count: int, host: str = "127.0.0.1", exclude: Collection[int] = ()) -> list[int]:
    """Find ``count`` distinct ports that are free now, outside the ephemeral range, and not in ``exclude``."""
    candidates = random.SystemRandom().sample(PORTS, MAX_CANDIDATES)
    ports = list(islice((port for port in candidates if port not in exclude and is_port_free(host, port)), count))
    if len(ports) < count:
        raise OSError(errno.EADDRINUSE, f"no port of {PORTS.start} to {PORTS.stop - 1} is free on {host}")
    return ports


def open_listener(host: str, port: int) -> socket.socket:
    """A socket that listens at ``host`` and ``port``; ``::`` is every IPv4 and IPv6 address. Raises ``OSError``."""
    if ":" not in host:
        return socket.create_server((host, port))
    return socket.create_server((host, port), family=socket.AF_INET6, dualstack_ipv6=host == "::")


def is_port_free(host: str, port: int) -> bool:
    try:
        with open_listener(host, port):
            return True
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            return False
        raise
