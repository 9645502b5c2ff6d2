"""Generates certificates and their times when a request is sent, because some rules compare them with the clock."""

import base64
from datetime import datetime, timedelta
from functools import cache
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding

SUBJECT = x509.Name.from_rfc4514_string("CN=sample")


class Generated(NamedTuple):
    kind: str
    options: dict[str, Any]

    def generate(self, now: datetime) -> str:
        if self.kind == "time":
            return f"{now + timedelta(**self.options):%Y-%m-%dT%H:%M:%SZ}"
        return _build_request(**self.options) if self.kind == "request" else _build_certificate(now, self.options)


@cache
def _generate_key(name: str) -> Any:
    if name.startswith("rsa"):
        return rsa.generate_private_key(65537, int(name[3:]))
    if name.startswith("p"):
        return ec.generate_private_key({"p224": ec.SECP224R1, "p256": ec.SECP256R1}[name]())
    return (
        ed448.Ed448PrivateKey.generate() if name == "ed448" else ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32))
    )


def _build_request(key: str = "ed25519", *, pem: bool = False, damaged: bool = False) -> str:
    request = x509.CertificateSigningRequestBuilder(SUBJECT).sign(
        _generate_key(key), None if key.startswith("ed") else SHA256()
    )
    content = request.public_bytes(Encoding.PEM if pem else Encoding.DER)
    return base64.b64encode(content.replace(b"sample", b"simple") if damaged else content).decode()


def _build_certificate(now: datetime, options: dict[str, Any]) -> str:
    start, end = (now + timedelta(minutes=minutes) for minutes in (options.get("start", 0), options.get("end", 60)))
    names = [x509.DNSName(options.get("host", "a")), x509.RFC822Name(options.get("email", "a@example.com"))]
    certificate = (
        x509.CertificateBuilder(
            SUBJECT, SUBJECT, _generate_key(options.get("key", "ed25519")).public_key(), 1, start, end
        )
        .add_extension(x509.BasicConstraints(options.get("ca", True), None), critical=True)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .sign(_generate_key("ed25519"), None)
    )
    text = certificate.public_bytes(Encoding.PEM).decode().replace("CERTIFICATE", options.get("label", "CERTIFICATE"))
    text = text * options.get("copies", 1) + options.get("suffix", "")
    return base64.b64encode(text.encode()).decode() if options.get("encoded") else text
