"""Warns about a Secret of type ``kubernetes.io/tls`` whose certificate and key cannot serve TLS."""

import base64
import re

from orchestrator.apiserver.writes.write import Write

UNREADABLE = "failed to parse the certificate or the private key"

_find_block_types = re.compile(rb"^-----BEGIN ([A-Z0-9 ]+)-----", re.MULTILINE).findall


def warn_of_unusable_key_pair(write: Write) -> None:
    assert write.new is not None
    data = write.new.get("data") or {}
    if write.new.get("type") != "kubernetes.io/tls" or not data.keys() >= {"tls.crt", "tls.key"}:
        return  # Validation refuses a missing entry.
    try:
        problem = _find_problem(base64.b64decode(data["tls.crt"] or ""), base64.b64decode(data["tls.key"] or ""))
    except ValueError, TypeError:
        problem = UNREADABLE
    if problem:
        write.call.warnings.append(f"tls: {problem}")


def _find_problem(certificate: bytes, key: bytes) -> str:
    """What is wrong with the pair, or "". Raises ``ValueError`` or ``TypeError`` for an unreadable PEM block."""
    from cryptography import x509  # Imported late, because a daemon starts without this package.
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    for name, pem in (("certificate", certificate), ("key", key)):
        if not _find_block_types(pem):
            return f"failed to find any PEM data in {name} input"
    try:
        public_key = x509.load_pem_x509_certificate(certificate).public_key()
        # The check of an RSA key's primes would block the event loop, and the key is not used.
        private_key = load_pem_private_key(key, None, unsafe_skip_rsa_key_validation=True)
    except UnsupportedAlgorithm, x509.InvalidVersion:
        return UNREADABLE
    return "" if private_key.public_key() == public_key else "private key does not match public key"
