"""The TLS context and the ``Authorization`` header for the credentials of a kubeconfig.

Every HTTP client of an API server uses this module, including that of the command line, so it does not import aiohttp.
"""

from __future__ import annotations

import ssl
import tempfile
from base64 import b64encode
from pathlib import Path

from orchestrator.client.kubeconfig import ClusterAccess


def build_authorization_headers(access: ClusterAccess) -> dict[str, str]:
    """The header with the bearer token or the password, if any. Raises ``OSError`` for an unreadable token file."""
    token = Path(access.token_file).read_text().strip() if access.token_file else access.token
    if token:
        return {"Authorization": f"Bearer {token}"}
    if access.user:
        user_and_password = b64encode(f"{access.user}:{access.password}".encode()).decode()
        return {"Authorization": f"Basic {user_and_password}"}
    return {}


def create_tls_context(access: ClusterAccess) -> ssl.SSLContext | None:
    """A context that verifies the server and presents the client certificate, or None if the server uses plain HTTP."""
    if access.server.lower().startswith("http:"):
        return None
    context = ssl.create_default_context(cadata=access.authority.decode() if access.authority else None)
    # Python 3.13 sets VERIFY_X509_STRICT by default, which rejects the certificates of many clusters.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # As in Go, the authority need not be a root.
    if access.insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if access.certificate:
        load_client_certificate(context, access.certificate, access.key)
    return context


def load_client_certificate(context: ssl.SSLContext, certificate: bytes, key: bytes) -> None:
    """Load a PEM certificate and its key. OpenSSL reads them only from a file, here a private temporary file."""
    with tempfile.NamedTemporaryFile() as pem_file:
        pem_file.write(certificate + b"\n" + key)
        pem_file.flush()
        context.load_cert_chain(pem_file.name)
