"""The cluster's CA and its server and client certificates. All keys are ECDSA P-256, created at the first start.

``cryptography`` and ``ssl`` are imported inside the functions: an embedded cluster does not need the first, and
``podium test`` creates its keys before it needs the second.
"""

from __future__ import annotations

import base64
import datetime
import ipaddress
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    import ssl

    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey

    from orchestrator.apimachinery.encoded import Object

CA_DAYS = 3650
CERT_DAYS = 365
SKEW = datetime.timedelta(hours=1)
"""Certificates are valid from this long before their creation, to tolerate clock skew."""


class CertKeyPair(NamedTuple):
    """A certificate and its private key, both as PEM."""

    certificate: bytes
    key: bytes

    def save(self, folder: Path, name: str) -> None:
        """Write ``<name>.crt``, then ``<name>.key`` atomically and readable only by its owner.

        The key comes last, so its existence means that the pair is complete.
        """
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{name}.crt").write_bytes(self.certificate)
        write_private_file(folder / f"{name}.key", self.key)

    @classmethod
    def load(cls, folder: Path, name: str) -> CertKeyPair | None:
        """Read the pair; None if it does not exist."""
        certificate, key = folder / f"{name}.crt", folder / f"{name}.key"
        return cls(certificate.read_bytes(), key.read_bytes()) if certificate.exists() and key.exists() else None


def write_private_file(path: Path, data: bytes) -> None:
    """Write a file atomically, readable only by its owner."""
    draft = path.with_name(path.name + ".part")
    draft.touch(mode=0o600)
    draft.chmod(0o600)
    draft.write_bytes(data)
    draft.replace(path)


def new_key() -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1())


def key_pem(key: EllipticCurvePrivateKey) -> bytes:
    """The key in OpenSSL's traditional PEM format, whose first line names the key type. The Java client fabric8 assumes
    that keys in other formats are RSA keys."""
    from cryptography.hazmat.primitives import serialization as form

    return key.private_bytes(form.Encoding.PEM, form.PrivateFormat.TraditionalOpenSSL, form.NoEncryption())


def load_key(pem: bytes) -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    key = load_pem_private_key(pem, None)
    if not isinstance(key, EllipticCurvePrivateKey):
        raise ValueError(f"expected an ECDSA key, found {type(key).__name__}")
    return key


def make_ca(now: datetime.datetime, name: str = "podium") -> CertKeyPair:
    """A self-signed CA."""
    from cryptography import x509

    key = new_key()
    subject = _build_subject_name(name, ())
    builder = _make_certificate_builder(subject, subject, key, now, CA_DAYS)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(_build_key_usage(signs_certificates=True), critical=True)
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    return _sign_certificate(builder.add_extension(identifier, critical=False), key, key)


def make_serving_cert(
    ca: CertKeyPair,
    now: datetime.datetime,
    hosts: Sequence[str],
    user: str = "kube-apiserver",
    groups: Sequence[str] = (),
) -> CertKeyPair:
    """A server's certificate for these host names and IP addresses."""
    from cryptography import x509
    from cryptography.x509.oid import ExtendedKeyUsageOID

    names: list[x509.GeneralName] = [_build_alternative_name(host) for host in dict.fromkeys(hosts)]
    extra = x509.SubjectAlternativeName(names)
    return _issue_certificate(ca, now, user, groups, ExtendedKeyUsageOID.SERVER_AUTH, extra)


def make_client_cert(ca: CertKeyPair, now: datetime.datetime, user: str, groups: Sequence[str] = ()) -> CertKeyPair:
    """A client certificate that authenticates ``user`` with ``groups``."""
    from cryptography.x509.oid import ExtendedKeyUsageOID

    return _issue_certificate(ca, now, user, groups, ExtendedKeyUsageOID.CLIENT_AUTH, None)


def make_member_cert(ca: CertKeyPair, now: datetime.datetime, name: str) -> CertKeyPair:
    """The certificate of a store member, for connections to and from other members."""
    from cryptography import x509
    from cryptography.x509.oid import ExtendedKeyUsageOID

    names = x509.SubjectAlternativeName([x509.DNSName(name)])
    purposes = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
    return _issue_certificate(ca, now, name, (), purposes, names)


def build_server_tls_context(
    serving: CertKeyPair, ca: CertKeyPair, folder: Path, name: str = "apiserver"
) -> ssl.SSLContext:
    """A server-side TLS context with optional client certificates. Saves ``serving`` in ``folder`` as ``name``."""
    import ssl

    serving.save(folder, name)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(folder / f"{name}.crt", folder / f"{name}.key")
    context.load_verify_locations(cadata=ca.certificate.decode())
    context.verify_mode = ssl.CERT_OPTIONAL
    context.num_tickets = 0  # Kubernetes clients do not resume sessions, and tickets cost a sixth of a handshake
    context.set_alpn_protocols(["http/1.1"])
    return context


def build_kubeconfig(server: str, ca: CertKeyPair, client: CertKeyPair, name: str = "podium") -> Object:
    """A kubeconfig with embedded certificates and key."""
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [
            {"name": name, "cluster": {"server": server, "certificate-authority-data": _encode_base64(ca.certificate)}}
        ],
        "users": [
            {
                "name": f"{name}-admin",
                "user": {
                    "client-certificate-data": _encode_base64(client.certificate),
                    "client-key-data": _encode_base64(client.key),
                },
            }
        ],
        "contexts": [{"name": name, "context": {"cluster": name, "user": f"{name}-admin", "namespace": "default"}}],
        "current-context": name,
    }


def serving_hosts(service_address: str, cluster_domain: str, hosts: Sequence[str]) -> list[str]:
    """All host names and addresses under which clients reach the API server."""
    service = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", f"kubernetes.default.svc.{cluster_domain}"]
    return [*hosts, "localhost", "127.0.0.1", *service, service_address]


def _issue_certificate(
    ca: CertKeyPair, now: datetime.datetime, user: str, groups: Sequence[str], purpose: Any, extra: Any
) -> CertKeyPair:
    from cryptography import x509

    issuer = x509.load_pem_x509_certificate(ca.certificate)
    issuer_key, key = load_key(ca.key), new_key()
    builder = _make_certificate_builder(_build_subject_name(user, groups), issuer.subject, key, now, CERT_DAYS)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_build_key_usage(signs_certificates=False), critical=True)
    purposes = purpose if isinstance(purpose, tuple) else (purpose,)
    builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    authority = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
    builder = builder.add_extension(authority, critical=False)
    if extra is not None:
        builder = builder.add_extension(extra, critical=False)
    return _sign_certificate(builder, key, issuer_key)


def _make_certificate_builder(
    subject: x509.Name, issuer: x509.Name, key: EllipticCurvePrivateKey, now: datetime.datetime, days: int
) -> x509.CertificateBuilder:
    from cryptography import x509

    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - SKEW)
        .not_valid_after(now + datetime.timedelta(days=days))
    )


def _sign_certificate(
    builder: x509.CertificateBuilder, key: EllipticCurvePrivateKey, signer: EllipticCurvePrivateKey
) -> CertKeyPair:
    from cryptography.hazmat.primitives import hashes, serialization

    certificate = builder.sign(signer, hashes.SHA256())
    return CertKeyPair(certificate.public_bytes(serialization.Encoding.PEM), key_pem(key))


def _build_key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    from cryptography import x509

    return x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _build_subject_name(user: str, groups: Sequence[str]) -> x509.Name:
    from cryptography import x509
    from cryptography.x509.oid import NameOID

    organizations = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group) for group in groups]
    return x509.Name([*organizations, x509.NameAttribute(NameOID.COMMON_NAME, user)])


def _build_alternative_name(host: str) -> x509.GeneralName:
    from cryptography import x509

    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _encode_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
