"""TLS contexts of servers, and certificates that exist only in memory and are renewed when they are used."""

import ssl
from collections.abc import Callable

from actors.remoting.reloading import ReloadingContext
from orchestrator.pki.certificates import CertKeyPair, create_server_context
from orchestrator.pki.inspection import RENEWAL_SECONDS, CertificateSpec, read_validity
from orchestrator.pki.key_directory import issue_certificate
from orchestrator.pki.keyring import KeyEntry
from orchestrator.pki.loading import load_certificate_and_key
from orchestrator.pki.system_time import read_system_time


class TransientCertificate:
    """A certificate without files. ``get_issuer`` returns the authority that must have signed the certificate."""

    def __init__(
        self, spec: CertificateSpec, get_issuer: Callable[[], KeyEntry], read_time: Callable[[], float] | None = None
    ) -> None:
        self._spec = spec
        self._get_issuer = get_issuer
        self._read_time = read_time or read_system_time
        self._issuer: KeyEntry | None = None
        self._renew_at = 0.0
        self._pair = CertKeyPair(b"", b"")

    def get_pair(self) -> CertKeyPair:
        """The certificate and its key. They are created first if the issuer has changed or a renewal is due."""
        issuer, now = self._get_issuer(), self._read_time()
        if issuer != self._issuer or now >= self._renew_at:
            self._pair = issue_certificate(self._spec, issuer, now)
            self._issuer, self._renew_at = issuer, read_validity(self._pair.certificate)[1] - RENEWAL_SECONDS
        return self._pair


def build_renewing_context(certificate: TransientCertificate, get_authorities: Callable[[], str]) -> ssl.SSLContext:
    """A server's context that follows renewals of its certificate and changes of its clients' authorities (PEM)."""
    contexts: dict[tuple[CertKeyPair, str], ssl.SSLContext] = {}

    def get_context() -> ssl.SSLContext:
        inputs = pair, authorities = certificate.get_pair(), get_authorities()
        if inputs not in contexts:
            context = create_server_context(authorities)
            load_certificate_and_key(context, pair.certificate + pair.key)
            contexts.clear()
            contexts[inputs] = context
        return contexts[inputs]

    return ReloadingContext(get_context)
