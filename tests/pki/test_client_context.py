"""The TLS context of clients, and the rule that no other code creates such a context."""

import datetime
import re
import ssl
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from orchestrator.pki.certificates import CertKeyPair, key_pem, make_ca, make_serving_cert, new_key
from orchestrator.pki.client_context import create_client_context
from orchestrator.store.etcd_backend.settings import EtcdSettings
from tests.pki.handshakes import connect

ROOT = Path(__file__).parents[2]
NOW = datetime.datetime.now(datetime.UTC)
OWN_CONTEXT = re.compile(
    r"create_default_context\b(?!``)|_create_(unverified|stdlib)_context|PROTOCOL_TLS(_CLIENT)?\b|SSLContext\(\)"
    r"|\bssl=True|\b(urlopen|HTTPSConnection)\((?![^)]*context=)"
)
"""Code that creates a client's context, or leaves that to a library."""
EXEMPT_FILES = {
    "orchestrator/pki/client_context.py",
    # The actor library cannot import ``orchestrator``, and the command line is too slow if it imports the library.
    "actors/durable/etcd_client.py",
    "actors/remoting/security.py",
}


def make_authority_without_key_usage() -> CertKeyPair:
    key, name = new_key(), x509.Name.from_rfc4514_string("CN=plain")
    day = datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, NOW - day, NOW + day)
    certificate = builder.add_extension(x509.BasicConstraints(True, None), critical=True).sign(key, hashes.SHA256())
    return CertKeyPair(certificate.public_bytes(serialization.Encoding.PEM), key_pem(key))


def test_only_one_function_creates_the_contexts_of_clients():
    sources = (path for package in ("actors", "orchestrator", "podium") for path in (ROOT / package).rglob("*.py"))
    found = {path.relative_to(ROOT).as_posix() for path in sources if OWN_CONTEXT.search(path.read_text("utf-8"))}
    assert found == EXEMPT_FILES


def test_an_authority_without_key_usage_is_trusted(tmp_path):
    authority = make_authority_without_key_usage()
    server = make_serving_cert(authority, NOW, ["localhost"])
    (tmp_path / "ca.crt").write_bytes(authority.certificate)
    context = EtcdSettings(ca_file=tmp_path / "ca.crt").build_tls_context()
    assert context.verify_flags == ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    assert connect(server, context)
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default of Python 3.13
    with pytest.raises(ssl.SSLCertVerificationError, match="key usage"):
        connect(server, context)


def test_the_authority_and_the_name_of_a_server_are_verified_unless_that_is_turned_off():
    authority, other = make_ca(NOW), make_ca(NOW, "other")
    server, trusted = make_serving_cert(authority, NOW, ["localhost"]), authority.certificate.decode()
    for authorities, host in ((other.certificate.decode(), "localhost"), (trusted, "elsewhere")):
        with pytest.raises(ssl.SSLCertVerificationError):
            connect(server, create_client_context(authorities), host)
        assert connect(server, create_client_context(authorities, verify=False), host)
    assert connect(server, create_client_context(trusted, server_name="localhost"), "elsewhere")
