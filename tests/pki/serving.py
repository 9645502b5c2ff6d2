"""The TLS context of the servers that tests start."""

import ssl
from pathlib import Path

from orchestrator.pki.certificates import CertKeyPair, create_server_context


def build_server_tls_context(
    serving: CertKeyPair, ca: CertKeyPair, folder: Path, name: str = "apiserver"
) -> ssl.SSLContext:
    """A server-side TLS context with optional client certificates. Saves ``serving`` in ``folder`` as ``name``."""
    serving.save(folder, name)
    context = create_server_context(ca.certificate.decode())
    context.load_cert_chain(folder / f"{name}.crt", folder / f"{name}.key")
    return context
