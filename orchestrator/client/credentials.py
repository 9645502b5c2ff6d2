"""The TLS context and the ``Authorization`` header for the credentials of a kubeconfig.

Every HTTP client of an API server uses this module, including that of the command line, so it does not import aiohttp.
"""

from __future__ import annotations

import ssl
from base64 import b64encode
from pathlib import Path
from typing import Any

from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.pki.loading import load_certificate_and_key


class NamedServerContext(ssl.SSLContext):
    """A context that expects ``server_name`` in the server's certificate (``tls-server-name`` of a kubeconfig),
    whichever host a connection is made to."""

    server_name = ""

    def wrap_socket(self, *args: Any, **options: Any) -> ssl.SSLSocket:
        return super().wrap_socket(*args, **options | {"server_hostname": self.server_name})

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        return super().wrap_bio(*args, **options | {"server_hostname": self.server_name})


def list_identity_headers(access: ClusterAccess) -> list[tuple[str, str]]:
    """The headers for authentication and impersonation. A name may occur several times."""
    return [*build_authorization_headers(access).items(), *access.impersonation]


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
    # ``create_default_context`` would set VERIFY_X509_STRICT, which rejects the certificates of many clusters.
    context = (NamedServerContext if access.server_name else ssl.SSLContext)(ssl.PROTOCOL_TLS_CLIENT)
    if isinstance(context, NamedServerContext):
        context.server_name = access.server_name
    if access.authority:
        context.load_verify_locations(cadata=access.authority.decode("ascii", "ignore"))
    else:
        context.load_default_certs()
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # As in Go, the authority need not be a root.
    if access.insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if access.certificate:
        load_certificate_and_key(context, access.certificate + b"\n" + access.key)
    return context
