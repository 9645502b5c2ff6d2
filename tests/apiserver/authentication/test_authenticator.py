"""The identity in a client certificate."""

import ssl
from datetime import UTC, datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from orchestrator.apiserver.authentication.authenticator import read_certificate_identity
from orchestrator.pki.certificates import new_key


def decode_certificate(subject):
    """A certificate with this subject, in the form in which the module ``ssl`` reports the certificate of a peer."""
    key, name, now = new_key(), x509.Name.from_rfc4514_string(subject), datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now)
    certificate = builder.add_extension(x509.BasicConstraints(True, None), True).sign(key, hashes.SHA256())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=certificate.public_bytes(serialization.Encoding.DER))
    return context.get_ca_certs()[0]


@pytest.mark.parametrize(("uids", "expected"), [([], ""), (["7"], "7"), (["7", "8"], None)])
def test_a_certificate_names_at_most_one_uid(uids, expected):
    subject = ",".join(["CN=jane", *(f"1.3.6.1.4.1.57683.2={uid}" for uid in uids)])
    identity = read_certificate_identity(decode_certificate(subject))
    assert (identity and identity.uid) == expected
