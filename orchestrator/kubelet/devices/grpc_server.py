"""A gRPC server that can stop while clients are connected."""

from collections.abc import Collection
from typing import Any
from weakref import WeakSet

from grpclib.protocol import H2Protocol
from grpclib.server import Server


class DisconnectingServer(Server):
    """Closes the connections of its clients when it closes.

    grpclib leaves them open, and ``wait_closed`` waits until each client has disconnected.
    """

    def __init__(self, services: Collection[Any]) -> None:
        super().__init__(services)
        self._protocols: WeakSet[H2Protocol] = WeakSet()

    def _protocol_factory(self) -> H2Protocol:
        protocol = super()._protocol_factory()
        self._protocols.add(protocol)
        return protocol

    def close(self) -> None:
        super().close()
        for protocol in self._protocols:
            if hasattr(protocol, "connection"):  # The attribute is set when the connection is made.
                protocol.connection.close()
