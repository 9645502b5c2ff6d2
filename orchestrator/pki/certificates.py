"""The cluster's CA and its server and client certificates. Podium creates ECDSA P-256 keys, and also signs with RSA.

Certificates are valid from 1970, so that neither an unset clock nor a clock that is set back invalidates them.

``cryptography`` and ``ssl`` are imported inside the functions: an embedded cluster does not need the first, and
``podium test`` creates its keys before it needs the second.
"""

import base64
import datetime
import ipaddress
import os
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from orchestrator.private_files import create_private_directory, write_private_file

if TYPE_CHECKING:
    import ssl

    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

    from orchestrator.apimachinery.encoded import Object

    PrivateKey = EllipticCurvePrivateKey | RSAPrivateKey

CERT_DAYS = 365
DAY_SECONDS = 86400
UNIX_EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
NO_EXPIRY = datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.UTC)
"""The date that stands for no expiry (RFC 5280, section 4.1.2.5)."""
MIN_RSA_BITS = 2048
CURVES = ("secp256r1", "secp384r1", "secp521r1")


class CertKeyPair(NamedTuple):
    """A certificate and its private key, both as PEM."""

    certificate: bytes
    key: bytes

    def save(self, folder: Path, name: str) -> None:
        """Write ``<name>.crt`` and ``<name>.key``, so that after a crash ``load`` finds the old or the new pair.

        Two files cannot be replaced at once, so ``<name>.next`` holds the new pair until both files are written.
        """
        create_private_directory(folder)
        journal = folder / f"{name}.next"
        write_private_file(journal, self.certificate + b"\0" + self.key)
        write_private_file(folder / f"{name}.crt", self.certificate, mode=0o644)
        write_private_file(folder / f"{name}.key", self.key)
        journal.unlink()

    @classmethod
    def load(cls, folder: Path, name: str) -> CertKeyPair | None:
        """Read the pair; None if it does not exist. An interrupted ``save`` is read as if it had finished."""
        try:
            certificate, _, key = (folder / f"{name}.next").read_bytes().partition(b"\0")
            return cls(certificate, key)
        except FileNotFoundError:
            certificate_path, key_path = folder / f"{name}.crt", folder / f"{name}.key"
        if certificate_path.exists() and key_path.exists():
            return cls(certificate_path.read_bytes(), key_path.read_bytes())
        return None


def new_key() -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1())


def key_pem(key: PrivateKey) -> bytes:
    """The key in OpenSSL's traditional PEM format, whose first line names the key type. The Java client fabric8 assumes
    that keys in other formats are RSA keys."""
    from cryptography.hazmat.primitives import serialization as form

    return key.private_bytes(form.Encoding.PEM, form.PrivateFormat.TraditionalOpenSSL, form.NoEncryption())


@lru_cache(8)  # OpenSSL needs up to a second to validate an RSA key
def load_key(pem: bytes) -> PrivateKey:
    """Parse a private key. Raises ``ValueError`` with the reason why Podium cannot use the key."""
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        key = load_pem_private_key(pem, None)
    except TypeError:
        raise ValueError("the key is encrypted") from None
    except ValueError, UnsupportedAlgorithm:
        raise ValueError("the key is not a private key in PEM format") from None
    if isinstance(key, EllipticCurvePrivateKey) and key.curve.name in CURVES:
        return key
    if isinstance(key, RSAPrivateKey) and key.key_size >= MIN_RSA_BITS:
        return key
    raise ValueError(f"the key is neither ECDSA on a NIST curve nor RSA with at least {MIN_RSA_BITS} bits")


def make_ca(now: datetime.datetime, name: str = "podium") -> CertKeyPair:
    """A self-signed CA. It never expires, because an expiry would lock out clients and protect nothing."""
    from cryptography import x509

    key = new_key()
    subject = _build_subject_name(name, ())
    builder = _make_certificate_builder(subject, subject, key, NO_EXPIRY)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(_build_key_usage(signs_certificates=True), critical=True)
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    return _sign_certificate(builder.add_extension(identifier, critical=False), key, key)


def extend_ca(ca: CertKeyPair) -> bytes:
    """A self-signed certificate without expiry for the name and key of ``ca``.

    Whatever the authority has signed or will sign is valid under both certificates.
    """
    from cryptography import x509

    old, key = x509.load_pem_x509_certificate(ca.certificate), load_key(ca.key)
    builder = _make_certificate_builder(old.subject, old.subject, key, NO_EXPIRY)
    kept = (x509.BasicConstraints, x509.KeyUsage, x509.SubjectKeyIdentifier, x509.NameConstraints)
    for extension in old.extensions:
        if isinstance(extension.value, kept):
            builder = builder.add_extension(extension.value, extension.critical)
    return _sign_certificate(builder, key, key).certificate


def create_name_suffix() -> str:
    """A random text that distinguishes the name of a new authority from the names of its predecessors."""
    return os.urandom(4).hex()


def may_sign_certificates(certificate: x509.Certificate) -> bool:
    from cryptography import x509

    extensions = {type(extension.value): extension.value for extension in certificate.extensions}
    constraints, usage = extensions.get(x509.BasicConstraints), extensions.get(x509.KeyUsage)
    return constraints is not None and constraints.ca and (usage is None or usage.key_cert_sign)


def build_authority_identifier(issuer: x509.Certificate) -> x509.AuthorityKeyIdentifier:
    """The extension that names the issuer's key. OpenSSL requires the identifier that the issuer has chosen."""
    from cryptography import x509

    try:
        identifier = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    except x509.ExtensionNotFound:
        identifier = x509.SubjectKeyIdentifier.from_public_key(issuer.public_key())
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)


def make_serving_cert(
    ca: CertKeyPair,
    now: datetime.datetime,
    hosts: Sequence[str],
    user: str = "kube-apiserver",
    groups: Sequence[str] = (),
    *,
    key: PrivateKey | None = None,
) -> CertKeyPair:
    """A server's certificate for these host names and IP addresses, by default with a new key."""
    from cryptography import x509
    from cryptography.x509.oid import ExtendedKeyUsageOID

    names: list[x509.GeneralName] = [_build_alternative_name(host) for host in dict.fromkeys(hosts)]
    extra = x509.SubjectAlternativeName(names)
    return _issue_certificate(ca, now, user, groups, ExtendedKeyUsageOID.SERVER_AUTH, extra, key=key)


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


def create_server_context(authorities: str) -> ssl.SSLContext:
    """A server-side TLS context that accepts client certificates from ``authorities`` (PEM), but has no certificate."""
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_verify_locations(cadata=authorities)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # trusts an intermediate authority, but not its issuer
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
    ca: CertKeyPair,
    now: datetime.datetime,
    user: str,
    groups: Sequence[str],
    purpose: Any,
    extra: Any,
    *,
    key: PrivateKey | None = None,
) -> CertKeyPair:
    from cryptography import x509

    issuer = x509.load_pem_x509_certificate(ca.certificate)
    issuer_key, key = load_key(ca.key), key or new_key()
    expiry = now + datetime.timedelta(days=CERT_DAYS)
    builder = _make_certificate_builder(_build_subject_name(user, groups), issuer.subject, key, expiry)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_build_key_usage(signs_certificates=False), critical=True)
    purposes = purpose if isinstance(purpose, tuple) else (purpose,)
    builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    builder = builder.add_extension(build_authority_identifier(issuer), critical=False)
    if extra is not None:
        builder = builder.add_extension(extra, critical=False)
    return _sign_certificate(builder, key, issuer_key)


def _make_certificate_builder(
    subject: x509.Name, issuer: x509.Name, key: PrivateKey, expiry: datetime.datetime
) -> x509.CertificateBuilder:
    from cryptography import x509

    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(UNIX_EPOCH)
        .not_valid_after(expiry)
    )


def _sign_certificate(builder: x509.CertificateBuilder, key: PrivateKey, signer: PrivateKey) -> CertKeyPair:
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
