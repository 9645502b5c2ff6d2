"""Forwards fixed ports of the machine to ports of its nodes, for the setting ``portMappings``."""

import socket
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from actors import Actor, Exit, Tell
from orchestrator.health import BackgroundWork
from orchestrator.network.proxy.balancer import EndpointBalancer
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import Frontend, ServicePort
from orchestrator.network.proxy.userspace.tcp import TcpForwarder
from orchestrator.network.proxy.userspace.udp import UdpForwarder

if TYPE_CHECKING:
    from orchestrator.network.routes.sockets import ContainerSockets

RETRY_SECONDS = 5.0
LISTENERS = BackgroundWork(
    "port-mappings",
    "a port of the setting portMappings is not open",
    "free the port, or choose one that this user may open",
    min_failures=1,
    min_seconds=0,
)


class ForwardedPort(NamedTuple):
    frontend: Frontend
    target: Endpoint
    container_port: int = 0
    """The port of the network container to which Docker leads ``frontend``; 0 if the daemon opens ``frontend``."""


class OpenPorts(Tell, wire_name="orchestrator.network.OpenPorts"):
    """Open the ports that are not open. A new network container needs new listeners."""

    has_new_container: bool = False


class PortForwarder(Actor):
    """Keeps a listener for each of ``ports``. ``sockets`` provides the listeners in the network container."""

    def __init__(self, ports: Sequence[ForwardedPort], sockets: ContainerSockets | None) -> None:
        self._ports = ports
        self._sockets = sockets
        self._forwarders: dict[ForwardedPort, TcpForwarder | UdpForwarder] = {}
        self._is_retrying = False

    async def start(self) -> None:
        await self._open_ports()
        if self._sockets is not None:
            watch = self._sockets.watch_restarts(lambda: self.context.send_after(0, OpenPorts(has_new_container=True)))
            self.context.task(watch, "network container")

    async def receive(self, message: OpenPorts) -> None:
        if message.has_new_container:
            for port in [port for port in self._forwarders if port.container_port]:
                await self._forwarders.pop(port).abort()
        else:
            self._is_retrying = False
        await self._open_ports()

    async def stop(self, exit: Exit) -> None:
        for forwarder in self._forwarders.values():
            await forwarder.abort()

    async def _open_ports(self) -> None:
        for port in self._ports:
            has_container = self._sockets is not None and self._sockets.is_running()
            if port in self._forwarders or (port.container_port and not has_container):
                continue
            subject = f"{port.frontend.protocol} port {port.frontend.port} of {port.frontend.address}"
            try:
                self._forwarders[port] = await self._open_port(port)
            except OSError as error:
                LISTENERS.report_failure(error, subject=subject)
                if not self._is_retrying:
                    self._is_retrying = True
                    self.context.send_after(RETRY_SECONDS, OpenPorts())
            else:
                LISTENERS.report_success(subject=subject)

    async def _open_port(self, port: ForwardedPort) -> TcpForwarder | UdpForwarder:
        is_tcp, listener = port.frontend.protocol == "TCP", None
        balancer = EndpointBalancer(ServicePort(port.frontend, "portMappings", (port.target,)), self.context.random)
        forwarder = (TcpForwarder if is_tcp else UdpForwarder)(balancer, self.context.clock.monotonic)
        if port.container_port and self._sockets is not None:
            kind = socket.SOCK_STREAM if is_tcp else socket.SOCK_DGRAM
            listener = await self._sockets.bind("0.0.0.0", port.container_port, kind)
        await forwarder.open(listener)
        return forwarder
