"""The TLS context and the ``Authorization`` header for the credentials of a kubeconfig.

Every HTTP client of an API server uses this module, including that of the command line, so it does not import aiohttp.
"""

import ssl
from base64 import b64encode
from pathlib import Path

from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.pki.client_context import create_client_context
from orchestrator.pki.loading import load_certificate_and_key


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
    authorities = access.authority.decode("ascii", "ignore") if access.authority else None
    context = create_client_context(authorities, verify=not access.insecure, server_name=access.server_name)
    if access.certificate:
        load_certificate_and_key(context, access.certificate + b"\n" + access.key)
    return context
