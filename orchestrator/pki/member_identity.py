"""Recognises the certificate of a store member, which no CertificateSigningRequest can produce.

A member's certificate has the subject ``CN=podium-N`` and nothing else, the same DNS name, and both the server and the
client purpose. Every release has issued certificates of this form, so members of different releases accept each other.
The signer of CertificateSigningRequests refuses to issue any certificate that has this form.
"""

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cryptography import x509

MEMBER_SUBJECT = re.compile(r"CN=(podium-[0-9]+)")


def find_member_name(certificate: x509.Certificate) -> str | None:
    """The name of the member that the certificate identifies; None for any other certificate."""
    from cryptography import x509
    from cryptography.x509.oid import ExtendedKeyUsageOID

    match = MEMBER_SUBJECT.fullmatch(certificate.subject.rfc4514_string())
    if match is None:
        return None
    try:
        purposes = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return None
    has_both_purposes = {ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH} <= set(purposes)
    return match[1] if has_both_purposes and match[1] in names.get_values_for_type(x509.DNSName) else None
