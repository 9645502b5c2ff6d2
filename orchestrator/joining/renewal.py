"""Renews the node's certificate early, so that it stays valid even if the API server is unreachable for months."""

from __future__ import annotations

from pathlib import Path

from actors import Actor, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.certs import Pair
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.joining.certificates import new_certificate
from orchestrator.joining.errors import JoinError
from orchestrator.joining.record import CLIENT

LOOK_SECONDS = 3600.0
RENEWED_AT = 0.7
"""The fraction of its lifetime after which a certificate is renewed. The remaining time allows for retries."""


class Look(Tell, wire_name="orchestrator.joining.renewal.Look"):
    """Renew the certificate if it is old enough."""


class Renewal(Actor):
    def __init__(self, client: Client, transport: HttpTransport, folder: Path, node: str) -> None:
        self._client = client
        self._transport = transport
        self._folder = folder
        self._node = node

    async def start(self) -> None:
        self.context.ref.tell_nowait(Look())

    async def receive(self, message: Look) -> None:
        await self._look()
        self.context.send_after(LOOK_SECONDS, Look())

    async def _look(self) -> None:
        held = Pair.load(self._folder, CLIENT)
        assert held is not None, "a node that runs has one"
        if self.context.clock.time() < renewal_time(held.certificate):
            return
        try:
            made = await new_certificate(self._client, self._node, self.context.clock)
        except (JoinError, StatusError, TransportError) as failure:
            self.context.log.warning("the certificate of this node was not renewed", reason=str(failure))
            return
        made.save(self._folder, CLIENT)
        self._transport.renew(made.certificate, made.key)
        self.context.log.info("the certificate of this node is renewed")


def renewal_time(certificate: bytes) -> float:
    """When to renew a certificate (PEM), in Unix seconds."""
    from cryptography import x509

    found = x509.load_pem_x509_certificate(certificate)
    first, last = found.not_valid_before_utc.timestamp(), found.not_valid_after_utc.timestamp()
    return first + (last - first) * RENEWED_AT
