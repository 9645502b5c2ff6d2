"""Reads certificates, and decides whether a certificate must be renewed."""

import hashlib
import ipaddress
import re
from typing import TYPE_CHECKING, Literal

import msgspec

from orchestrator.pki.certificates import DAY_SECONDS, CertKeyPair, load_key

if TYPE_CHECKING:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes

RENEWAL_SECONDS = 110 * DAY_SECONDS
"""A certificate is renewed when it has this long left, which is 30% of its year."""
EXPIRES_SOON = "expires soon"
CERTIFICATE_PATTERN = re.compile("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)


class CertificateSpec(msgspec.Struct, frozen=True):
    """A certificate that a process needs. ``name`` is the name of its files, and ``authority`` that of its issuer."""

    name: str
    usage: Literal["server", "client", "member"]
    user: str
    groups: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()
    authority: str = "ca"
    exported: bool = False
    """Whether users copy the certificate. During a rotation the new authority signs it, so that copies last."""


def split_certificates(pem: str) -> list[str]:
    """The certificates in a PEM text, without the text between them."""
    return [f"{certificate}\n" for certificate in CERTIFICATE_PATTERN.findall(pem)]


def parse_certificate(pem: bytes) -> x509.Certificate:
    """Parse the first certificate of a PEM text. Raises ``ValueError``."""
    from cryptography import x509

    return x509.load_pem_x509_certificate(pem)


def read_validity(pem: bytes) -> tuple[float, float]:
    """The Unix times at which a certificate becomes valid and expires. Raises ``ValueError``."""
    certificate = parse_certificate(pem)
    return certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp()


def hash_public_key(key: PublicKeyTypes) -> str:
    """The SHA-256 of a public key, as kubeadm writes it."""
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    return f"sha256:{hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).hexdigest()}"


def is_issued_by(certificate: bytes, authorities: str) -> bool:
    """Whether one of ``authorities`` (PEM) has signed the certificate. Dates are ignored."""
    from cryptography.exceptions import InvalidSignature

    for authority in split_certificates(authorities):
        try:
            parse_certificate(certificate).verify_directly_issued_by(parse_certificate(authority.encode()))
        except InvalidSignature, ValueError, TypeError:
            continue
        return True
    return False


def is_intact(pair: CertKeyPair) -> bool:
    """Whether certificate and key can be parsed and belong together."""
    try:
        return parse_certificate(pair.certificate).public_key() == load_key(pair.key).public_key()
    except ValueError:
        return False


def read_subject(pem: bytes) -> tuple[str, tuple[str, ...]]:
    """The user and the groups that a certificate names. Raises ``ValueError``."""
    from cryptography.x509.oid import NameOID

    subject = parse_certificate(pem).subject
    users = [str(name.value) for name in subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
    groups = tuple(str(name.value) for name in subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME))
    return users[0] if users else "", groups


def find_renewal_reason(pair: CertKeyPair | None, spec: CertificateSpec, authority: str, now: float) -> str:
    """Why ``pair`` must be replaced, as the predicate of a sentence; "" if it can stay."""
    if pair is None:
        return "is missing"
    if not is_intact(pair):
        return "is damaged"
    if not is_issued_by(pair.certificate, authority):
        return "has another issuer"
    hosts = {_normalize_host(host) for host in spec.hosts}
    if read_subject(pair.certificate) != (spec.user, spec.groups) or _read_hosts(pair.certificate) != hosts:
        return "has other names"
    not_before, not_after = read_validity(pair.certificate)
    if now < not_before:
        return "is not valid yet"
    if now >= not_after:
        return "has expired"
    return EXPIRES_SOON if now >= not_after - RENEWAL_SECONDS else ""


def _read_hosts(pem: bytes) -> set[str]:
    from cryptography import x509

    try:
        names = parse_certificate(pem).extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound:
        return set()
    return {str(name.value) for name in names.value}


def _normalize_host(host: str) -> str:
    try:
        return str(ipaddress.ip_address(host.partition("%")[0]))
    except ValueError:
        return host
