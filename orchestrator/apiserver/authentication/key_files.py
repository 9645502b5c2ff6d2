"""Reads the keys of service account tokens from the files that the flags of kube-apiserver name."""

import hashlib
import re
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePublicKey
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_public_key
from cryptography.x509 import load_pem_x509_certificate

from orchestrator.apiserver.authentication.tokens import TokenKey, encode_base64url

PEM_BLOCK = re.compile(rb"-----BEGIN ([A-Z ]*(?:KEY|CERTIFICATE))-----.*?-----END \1-----", re.DOTALL)
CURVES = ("secp256r1", "secp384r1", "secp521r1")


def load_token_keys(path: Path) -> list[TokenKey]:
    """The keys of the private keys, public keys and certificates in a file. Raises ``ValueError``."""
    try:
        keys = [_parse_key(match[0], match[1]) for match in PEM_BLOCK.finditer(path.read_bytes())]
    except (OSError, TypeError, UnsupportedAlgorithm) as error:  # TypeError: the key is encrypted
        raise ValueError(f"cannot read {path}: {error}") from error
    if not keys:
        raise ValueError(f"expected a key in PEM format in {path}")
    return keys


def load_signing_key(path: Path) -> TokenKey:
    """The first private key in a file. Raises ``ValueError``."""
    for key in load_token_keys(path):
        if b"PRIVATE KEY" in key.pem:
            return key
    raise ValueError(f"expected a private key in {path}")


def _parse_key(pem: bytes, label: bytes) -> TokenKey:
    key = TokenKey(pem)
    public: object
    if label == b"CERTIFICATE":
        public = load_pem_x509_certificate(pem).public_key()
    else:
        public = key.public_key if b"PRIVATE" in label else load_pem_public_key(pem)
    if not (
        isinstance(public, RSAPublicKey) or (isinstance(public, EllipticCurvePublicKey) and public.curve.name in CURVES)
    ):
        raise ValueError("expected an RSA key, or an ECDSA key on P-256, P-384 or P-521")
    # Users publish such a key themselves, under the ID that Kubernetes derives from it.
    digest = hashlib.sha256(public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()
    key.public_key, key.key_id = public, encode_base64url(digest)
    return key
