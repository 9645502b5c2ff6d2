"""Chooses the ports of the engine's machine at which a cluster's API, Ingresses and node ports are published. Pure."""

import re
from collections.abc import Iterable, Set
from itertools import chain
from typing import NamedTuple

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli.container.engine import LOOPBACK
from orchestrator.cli.errors import CommandError

API_PORT, HTTP_PORT, HTTPS_PORT = 6443, 80, 443
"""The ports in the container."""
DEFAULT_NODE_PORTS = "30000-30099"
MAX_NODE_PORTS = 500
"""The most node ports that are published. The engine runs a proxy process for each port."""
PORT_LIMIT = 2**16


class PublishedPorts(msgspec.Struct, frozen=True, rename="camel"):
    """The ports of the engine's machine. The engine listens at ``bind_address``, and clients connect to ``host``."""

    host: str
    bind_address: str
    api: int
    http: int
    https: int
    first_node_port: int
    node_port_count: int
    node_port_offset: int
    """The difference between a published port and the Service's ``nodePort``."""
    is_private: bool = False
    """Whether only the API is at ``bind_address``, and Ingresses and node ports are at the loopback address."""

    @property
    def api_url(self) -> str:
        return f"https://{format_url_host(self.host)}:{self.api}"

    def list_ports(self) -> list[int]:
        first = self.first_node_port + self.node_port_offset
        return [self.api, self.http, self.https, *range(first, first + self.node_port_count)]

    def format_node_port_url(self, node_port: int) -> str:
        return f"http://{format_url_host(self.host)}:{node_port + self.node_port_offset}"

    def format_publish_options(self) -> list[str]:
        address = format_url_host(self.bind_address)
        pairs = [f"{self.http}:{HTTP_PORT}", f"{self.https}:{HTTPS_PORT}"]
        pairs.append(f"{self._format_node_ports(self.node_port_offset)}:{self._format_node_ports(0)}")
        workloads = (f"--publish={LOOPBACK if self.is_private else address}:{pair}" for pair in pairs)
        return [f"--publish={address}:{self.api}:{API_PORT}", *workloads]

    def describe(self) -> str:
        host = LOOPBACK if self.is_private else format_url_host(self.host)
        text = (
            f"Ingresses at http://{host}:{self.http} and https://{host}:{self.https} · "
            f"node ports {self._format_node_ports(0)} at {host}:{self._format_node_ports(self.node_port_offset)}"
        )
        remedy = f"--listen {format_url_host(self.host)}:{self.api} publishes them to its network"
        return f"{text} · only on the engine's machine; {remedy}" if self.is_private else text

    def _format_node_ports(self, offset: int) -> str:
        return f"{self.first_node_port + offset}-{self.first_node_port + offset + self.node_port_count - 1}"


class PortRequest(NamedTuple):
    """What a start needs. ``api`` is the port that the user has chosen, or 0."""

    host: str
    bind_address: str
    api: int
    node_ports: range
    is_named: bool
    is_private: bool = False


def choose_ports(request: PortRequest, previous: PublishedPorts | None, taken: Set[int]) -> PublishedPorts:
    """Keep the ``previous`` ports that are not ``taken``, and otherwise prefer the usual ports.

    Raises ``CommandError`` if no port is left.
    """
    used = {*taken, request.api}

    def take_block(candidates: Iterable[int], count: int = 1) -> int:
        for first in candidates:
            if 0 < first <= PORT_LIMIT - count and used.isdisjoint(range(first, first + count)):
                used.update(range(first, first + count))
                return first
        raise CommandError("podium up: the engine's machine has no free ports for the cluster")

    api, http, https = (previous.api, previous.http, previous.https) if previous else (0, 0, 0)
    first, count = request.node_ports[0], min(len(request.node_ports), MAX_NODE_PORTS)
    last_block = first + (previous.node_port_offset if previous else 0)
    offset = take_block(chain([last_block], range(first, PORT_LIMIT, count)), count) - first
    api = request.api or take_block(chain([api, 0 if request.is_named else API_PORT], range(16443, PORT_LIMIT)))
    http = take_block(chain([http, HTTP_PORT], range(8080, PORT_LIMIT)))
    https = take_block(chain([https, HTTPS_PORT], range(8443, PORT_LIMIT)))
    return PublishedPorts(
        request.host, request.bind_address, api, http, https, first, count, offset, request.is_private
    )


def find_refused_port(message: str, ports: PublishedPorts) -> int:
    """The port that an engine's error names; 0 if there is none. Each engine and version has its own wording."""
    numbers = map(int, re.findall(r"(?:(?<=:)|(?<=port ))\d+(?!\w|\.\d)", message))
    return next((number for number in numbers if number in ports.list_ports()), 0)
