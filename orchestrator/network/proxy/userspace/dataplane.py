"""The dataplane of asyncio forwarders, one per Service address and port. All traffic passes through the event loop."""

import random
import socket
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from orchestrator.network.proxy.balancer import EndpointBalancer
from orchestrator.network.proxy.dataplane import DataplaneStatistics, ListenFailure
from orchestrator.network.proxy.plan import DataplanePlan
from orchestrator.network.proxy.service_ports import Frontend, ServicePort
from orchestrator.network.proxy.userspace.tcp import TcpForwarder
from orchestrator.network.proxy.userspace.udp import UdpForwarder

if TYPE_CHECKING:
    from orchestrator.network.routes.sockets import ContainerSockets

_FORWARDERS: dict[str, type[TcpForwarder] | type[UdpForwarder]] = {"TCP": TcpForwarder, "UDP": UdpForwarder}


class UserspaceDataplane:
    """The dataplane that runs an asyncio forwarder for each service port.

    ``now`` returns monotonic seconds, for session affinity. ``sockets`` binds addresses in the network container.
    """

    def __init__(
        self, random_: random.Random, now: Callable[[], float], sockets: ContainerSockets | None = None
    ) -> None:
        self._sockets = sockets
        self._random = random_
        self._now = now
        self._forwarders: dict[Frontend, TcpForwarder | UdpForwarder] = {}
        self._open_ports: dict[Frontend, ServicePort] = {}
        self._draining: list[TcpForwarder | UdpForwarder] = []
        """Closed forwarders that still have open connections."""

    async def apply(self, plan: DataplanePlan) -> list[ListenFailure]:
        for frontend in plan.close:
            self._drain_forwarder(self._forwarders.pop(frontend))
            del self._open_ports[frontend]
        failures: list[ListenFailure] = []
        for service_port in plan.open:
            forwarder = _FORWARDERS[service_port.frontend.protocol](
                EndpointBalancer(service_port, self._random), self._now
            )
            try:
                await forwarder.open(await self._bind_in_container(service_port.frontend))
            except OSError as error:
                failures.append(ListenFailure(service_port, error.strerror or str(error), error.errno or 0))
            else:
                self._forwarders[service_port.frontend] = forwarder
                self._open_ports[service_port.frontend] = service_port
        for service_port in plan.update:
            self._forwarders[service_port.frontend].update(service_port)
            self._open_ports[service_port.frontend] = service_port
        return failures

    async def _bind_in_container(self, frontend: Frontend) -> socket.socket | None:
        """A socket bound in the network container; None if the address belongs to this machine. Raises ``OSError``."""
        if self._sockets is None or not self._sockets.owns_address(frontend.address):
            return None
        kind = socket.SOCK_STREAM if frontend.protocol == "TCP" else socket.SOCK_DGRAM
        return await self._sockets.bind(frontend.address, frontend.port, kind)

    def _drain_forwarder(self, forwarder: TcpForwarder | UdpForwarder) -> None:
        forwarder.close()
        self._draining = [candidate for candidate in (*self._draining, forwarder) if candidate.connections]

    def list_open_ports(self) -> Mapping[Frontend, ServicePort]:
        return self._open_ports

    async def close(self) -> None:
        for forwarder in (*self._forwarders.values(), *self._draining):
            await forwarder.abort()
        self._forwarders.clear()
        self._open_ports.clear()
        self._draining.clear()

    def get_statistics(self) -> DataplaneStatistics:
        forwarders = [*self._forwarders.values(), *self._draining]
        return DataplaneStatistics(
            portals=len(self._forwarders),
            connections=sum(forwarder.connections for forwarder in forwarders),
            accepted=sum(forwarder.accepted for forwarder in forwarders),
            refused=sum(forwarder.refused for forwarder in forwarders),
        )
