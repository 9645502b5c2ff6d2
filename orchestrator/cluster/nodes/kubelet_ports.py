"""The HTTPS ports of this process's nodes, which metrics-server, Prometheus and other clients of kubelets use."""

import socket
import ssl
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial

from actors import ChildSpec, Ref, System
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.client.client import Client
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.protocol import ApiRequest
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.specs import build_component_spec
from orchestrator.health import BackgroundWork

STANDARD_PORT = 10250
"""The standard kubelet port. A node uses it unless another program listens there."""
TlsContextFactory = Callable[[str, str], ssl.SSLContext]
"""Makes the TLS context of a node, by its name and address."""
KUBELET_PORT = BackgroundWork(
    "kubelet-port",
    "a node has no kubelet port, so other machines and programs cannot read its logs and metrics",
    "check that the address belongs to this machine, and restart the daemon",
    min_failures=1,
    min_seconds=0,
)


class KubeletPorts:
    """Opens the kubelets' ports before the nodes register, because the Node objects contain the port numbers.

    Only the listening sockets exist until the first client connects.
    """

    def __init__(self) -> None:
        self._listeners: dict[str, socket.socket] = {}
        self._second_listeners: dict[str, socket.socket] = {}

    def prepare(self, addresses: Mapping[str, str], system: System | None = None) -> None:
        """Open a listening socket at each node's address. A failure is reported to ``system``."""
        for name, address in addresses.items():
            try:
                self._listeners[name] = _listen_on_kubelet_port(address)
            except OSError as failure:
                KUBELET_PORT.report_failure(failure, subject=name, system=system)

    def add_address(self, address: str) -> None:
        """Serve each port at a second address too, if the port is free there."""
        for name, port in self.ports_by_node.items():
            with suppress(OSError):
                self._second_listeners[name] = _create_listener(address, port)

    def release(self) -> None:
        for listener in (*self._listeners.values(), *self._second_listeners.values()):
            listener.close()

    @property
    def ports_by_node(self) -> dict[str, int]:
        """The port of each node."""
        return {name: listener.getsockname()[1] for name, listener in self._listeners.items()}

    def build_specs(
        self,
        api: Ref[ApiRequest],
        find_kubelet: Callable[[str], Ref[NodeRequest]],
        clients: Mapping[str, Client],
        make_tls: TlsContextFactory,
    ) -> Iterable[ChildSpec]:
        """The actors that serve the ports. ``clients`` has the API client of each node."""
        from orchestrator.apiserver.kubelets.port import KubeletPort

        for name, listener in (*self._listeners.items(), *self._second_listeners.items()):
            actor = name if listener is self._listeners[name] else f"{name}-loopback"
            backend, tls = (
                Backend(node=name, kubelet=find_kubelet(name)),
                partial(make_tls, name, listener.getsockname()[0]),
            )
            yield build_component_spec(partial(KubeletPort, api, clients[name], backend, listener, tls), actor)


def _listen_on_kubelet_port(address: str) -> socket.socket:
    with suppress(OSError):
        return _create_listener(address, STANDARD_PORT)
    return _create_listener(address, find_free_port(address))


def _create_listener(address: str, port: int) -> socket.socket:
    listener = socket.create_server((address, port))
    listener.setblocking(False)
    return listener
