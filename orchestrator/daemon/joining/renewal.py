"""Renews the node's certificate early, so that it stays valid even if the API server is unreachable for months."""

from __future__ import annotations

from pathlib import Path

from actors import Actor, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.daemon.joining.certificates import request_certificate
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import CLIENT_CERT_NAME
from orchestrator.pki.certificates import CertKeyPair

CHECK_SECONDS = 3600.0
RENEWAL_FRACTION = 0.7
"""The fraction of its lifetime after which a certificate is renewed. The remaining time allows for retries."""


class CheckCertificate(Tell, wire_name="orchestrator.joining.renewal.Look"):
    """Renew the certificate if it is old enough."""


class CertificateRenewer(Actor):
    def __init__(self, client: Client, transport: HttpTransport, folder: Path, node: str) -> None:
        self._client = client
        self._transport = transport
        self._folder = folder
        self._node = node

    async def start(self) -> None:
        self.context.ref.tell_nowait(CheckCertificate())

    async def receive(self, message: CheckCertificate) -> None:
        await self._renew_if_due()
        self.context.send_after(CHECK_SECONDS, CheckCertificate())

    async def _renew_if_due(self) -> None:
        current = CertKeyPair.load(self._folder, CLIENT_CERT_NAME)
        assert current is not None, "a node that runs has one"
        if self.context.clock.time() < renewal_time(current.certificate):
            return
        try:
            renewed = await request_certificate(self._client, self._node, self.context.clock)
        except (JoinError, StatusError, TransportError) as failure:
            self.context.log.warning("the certificate of this node was not renewed", reason=str(failure))
            return
        renewed.save(self._folder, CLIENT_CERT_NAME)
        self._transport.renew_certificate(renewed.certificate, renewed.key)
        self.context.log.info("the certificate of this node is renewed")


def renewal_time(certificate: bytes) -> float:
    """When to renew a certificate (PEM), in Unix seconds."""
    from cryptography import x509

    parsed = x509.load_pem_x509_certificate(certificate)
    not_before, not_after = parsed.not_valid_before_utc.timestamp(), parsed.not_valid_after_utc.timestamp()
    return not_after - min(not_after - not_before, 365 * 86400) * (1 - RENEWAL_FRACTION)
