"""Chooses the endpoint for a new connection: round robin, or the client's previous one with session affinity."""

import random
import socket
from collections import OrderedDict
from collections.abc import Container

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import ServicePort
from orchestrator.network.proxy.source_ranges import is_client_allowed

MAX_CLIENTS = 8192
"""The maximum number of clients with session affinity per Service port. The least recently seen client is dropped."""


class EndpointBalancer:
    """The round-robin position and the session affinity of one service port."""

    def __init__(self, service_port: ServicePort, random_: random.Random) -> None:
        self.service_port = service_port
        self._next_index = random_.randrange(1 << 16)
        self._clients: OrderedDict[str, tuple[Endpoint, float]] = OrderedDict()

    def pick_endpoint(self, client: str, now: float, tried: Container[Endpoint] = ()) -> Endpoint | None:
        """The next endpoint that is not in ``tried``; None if there is none, or none for this client."""
        if not is_client_allowed(self.service_port.source_ranges, client):
            return None
        seconds, endpoints = self.service_port.affinity_seconds, self.list_endpoints(client)
        if seconds:
            affinity = self._clients.get(client)
            if (
                affinity is not None
                and now - affinity[1] < seconds
                and affinity[0] not in tried
                and affinity[0] in endpoints
            ):
                return self._record_affinity(client, affinity[0], now)
        untried = [endpoint for endpoint in endpoints if endpoint not in tried]
        if not untried:
            return None
        self._next_index += 1
        chosen = untried[self._next_index % len(untried)]
        return self._record_affinity(client, chosen, now) if seconds else chosen

    def list_endpoints(self, client: str) -> tuple[Endpoint, ...]:
        """The endpoints that the client with this address may use."""
        endpoints = self._list_routed_endpoints(client)
        if self.service_port.guards_policies and not _is_own_address(client, self.service_port.frontend.address):
            return tuple(
                endpoint for endpoint in endpoints if endpoint.address == client or _is_loopback(endpoint.address)
            )
        return endpoints

    def _list_routed_endpoints(self, client: str) -> tuple[Endpoint, ...]:
        service_port, policy = self.service_port, self.service_port.external
        if policy is None or not policy.host_is_inside:
            return service_port.endpoints
        # With DNAT, the kernel has taken the clients of other machines. A program of this machine usually sends from
        # the address to which it connects.
        is_host = service_port.uses_dnat or client == service_port.frontend.address or client.startswith("127.")
        return policy.inside_endpoints if is_host else service_port.endpoints

    def _record_affinity(self, client: str, endpoint: Endpoint, now: float) -> Endpoint:
        self._clients[client] = (endpoint, now)
        self._clients.move_to_end(client)
        if len(self._clients) > MAX_CLIENTS:
            self._clients.popitem(last=False)
        return endpoint


def _is_loopback(address: str) -> bool:
    return address.startswith("127.") or address == "::1"


def _is_own_address(client: str, frontend_address: str) -> bool:
    """Whether a client's address is one of this machine: the kernel then also chooses it as the source of a reply."""
    if client == frontend_address or _is_loopback(client):
        return True
    try:
        with socket.socket(socket.AF_INET6 if ":" in client else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.connect((client, 1))  # Sends nothing.
            return bool(probe.getsockname()[0] == client)
    except OSError:
        return False
