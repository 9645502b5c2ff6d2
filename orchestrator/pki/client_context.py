"""Creates the TLS context of every client. The command line uses this module, so it imports nothing slow.

``ssl.create_default_context`` rejects an authority without the extension ``keyUsage``, which ``openssl req -x509``
omits and Go does not require.
"""

import ssl
from pathlib import Path
from typing import Any

VERIFY_FLAGS = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
"""As in Go, a trusted authority need not be a root."""


class NamedServerContext(ssl.SSLContext):
    """A context that expects ``server_name`` in the server's certificate, whichever host a connection is made to."""

    server_name = ""

    def wrap_socket(self, *args: Any, **options: Any) -> ssl.SSLSocket:
        options["server_hostname"] = self.server_name
        return super().wrap_socket(*args, **options)

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        options["server_hostname"] = self.server_name
        return super().wrap_bio(*args, **options)


def create_client_context(
    authorities: str | Path | None = None, *, verify: bool = True, server_name: str = ""
) -> ssl.SSLContext:
    """A context that trusts ``authorities``: PEM text, a PEM file, or None for the authorities of the system.

    Without ``verify``, every server is accepted. ``server_name`` is expected in certificates instead of the host.
    Raises ``OSError`` or ``ValueError`` for unusable authorities.
    """
    context = (NamedServerContext if server_name else ssl.SSLContext)(ssl.PROTOCOL_TLS_CLIENT)
    if isinstance(context, NamedServerContext):
        context.server_name = server_name
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags = VERIFY_FLAGS
    if not verify:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if isinstance(authorities, Path):
        context.load_verify_locations(cafile=authorities)
    elif authorities is not None:
        context.load_verify_locations(cadata=authorities)
    elif verify:
        context.load_default_certs()
    return context
