"""Validation of fields that hold certificates in PEM format."""

import base64
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.field import FieldError, Path, enumerate_repeats, invalid, too_long

if TYPE_CHECKING:
    from cryptography.x509 import Certificate

MAX_BUNDLE_BYTES = 1024 * 1024


def parse_certificates(text: str) -> list[Certificate]:
    """Raises ``ValueError`` for a block that is no plain certificate. Text between the blocks is ignored."""
    from cryptography import x509

    certificates = []
    for position, block in enumerate(text.split("-----BEGIN ")[1:]):
        label, _, rest = block.partition("-----")
        body = rest.partition("-----END ")[0]
        if label != "CERTIFICATE":
            raise ValueError(f"entry {position} has bad block type: {label[:64]}")
        if ":" in body:
            raise ValueError(f"entry {position} has PEM block headers")
        try:
            certificates.append(x509.load_der_x509_certificate(base64.b64decode(body)))
        except ValueError, x509.InvalidVersion:
            raise ValueError(f"entry {position} does not parse as X.509") from None
    return certificates


def check_certificates(text: str) -> list[str]:
    try:
        parse_certificates(text)
    except ValueError as error:
        return [str(error)]
    return []


def validate_trust_anchors(text: str, path: Path) -> Iterator[FieldError]:
    if len(text.encode()) > MAX_BUNDLE_BYTES:
        yield too_long(path, MAX_BUNDLE_BYTES)
        return
    try:
        for position, certificate, is_repeat in enumerate_repeats(parse_certificates(text)):
            if not getattr(_find_extension(certificate, "BasicConstraints"), "ca", False):
                yield invalid(path, "<value omitted>", f"entry {position} does not have the CA bit set")
            elif is_repeat:
                yield invalid(path, "<value omitted>", f"duplicate trust anchor (index {position})")
    except ValueError as error:
        yield invalid(path, "<value omitted>", str(error))


def check_alternative_names(leaf: Certificate) -> list[str]:
    """Raises ``ValueError`` if the extensions are malformed."""
    from cryptography import x509

    for name in _find_extension(leaf, "SubjectAlternativeName") or ():
        if isinstance(name, x509.DNSName) and "" in name.value.split("."):
            return ["leaf certificate's DNSName should not have an empty label"]
        if isinstance(name, x509.RFC822Name) and not all(name.value.rpartition("@")):
            return ["leaf certificate should not contain invalid EmailAddress"]
    return []


def _find_extension(certificate: Certificate, name: str) -> Any:
    from cryptography import x509

    try:
        return certificate.extensions.get_extension_for_class(getattr(x509, name)).value
    except x509.ExtensionNotFound:
        return None
    except (x509.DuplicateExtension, x509.UnsupportedGeneralNameType) as error:
        raise ValueError(str(error)) from None
