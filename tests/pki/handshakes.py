"""TLS handshakes in memory."""

import ssl
from contextlib import suppress

from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.loading import load_certificate_and_key


def connect(
    server: ssl.SSLContext | CertKeyPair,
    authorities: str | ssl.SSLContext,
    host: str = "localhost",
    client: CertKeyPair | None = None,
) -> bytes:
    """Verify ``server`` by ``authorities`` or a context, and return its certificate (DER). Raises ``ssl.SSLError``."""
    if isinstance(server, CertKeyPair):
        pair, server = server, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        load_certificate_and_key(server, b"\n".join(pair))
    if isinstance(context := authorities, str):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=authorities)
    if client is not None:
        load_certificate_and_key(context, b"\n".join(client))
    upstream, downstream = ssl.MemoryBIO(), ssl.MemoryBIO()
    client_end = context.wrap_bio(downstream, upstream, server_hostname=host)
    server_end = server.wrap_bio(upstream, downstream, server_side=True)
    for end in (client_end, server_end) * 2:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    assert server_end.version()
    return client_end.getpeercert(binary_form=True)
