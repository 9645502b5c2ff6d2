"""Trusts server certificates whose subject equals their issuer's name, as those of Knative and Tekton webhooks do.

If such a certificate has no key identifier, OpenSSL treats it as self-signed and does not look for its issuer, whereas
Go does.
"""

import asyncio
import ssl
from datetime import UTC, datetime

from orchestrator.pki.client_context import create_client_context

SELF_SIGNED = 18
"""X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT of OpenSSL."""
SECONDS = 10.0


async def trust_self_issued(
    context: ssl.SSLContext, authorities: bytes, address: tuple[str, int], name: str | None, error: Exception
) -> bool:
    """Let ``context`` trust the certificate of the server at ``address`` if one of ``authorities`` (PEM) has signed it.

    ``error`` is the error of OpenSSL, and ``name`` is the server name that the client expects.

    Returns True if the connection can now be tried again. OpenSSL still checks names, dates and purpose.
    """
    if getattr(error, "verify_code", 0) != SELF_SIGNED or not authorities:
        return False
    certificate = await _fetch_server_certificate(address, name)
    if not _is_signed_by_authority(certificate, authorities):
        return False
    context.load_verify_locations(cadata=certificate)
    return True


async def _fetch_server_certificate(address: tuple[str, int], name: str | None) -> bytes:
    """The certificate that a server presents, in DER. Raises ``OSError`` and ``TimeoutError``."""
    unchecked = create_client_context(verify=False)
    async with asyncio.timeout(SECONDS):
        _, writer = await asyncio.open_connection(*address, ssl=unchecked, server_hostname=name)
        try:
            certificate: bytes = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
            return certificate
        finally:
            writer.close()


def _is_signed_by_authority(der: bytes, authorities: bytes) -> bool:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature

    certificate, now = x509.load_der_x509_certificate(der), datetime.now(UTC)
    for authority in x509.load_pem_x509_certificates(authorities):
        try:
            signs = authority.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
            certificate.verify_directly_issued_by(authority)
        except x509.ExtensionNotFound, InvalidSignature, ValueError, TypeError:
            continue
        if signs and authority.not_valid_before_utc <= now <= authority.not_valid_after_utc:
            return True
    return False
