"""Signed tokens and sets of public keys, read as kube-apiserver's library go-jose reads them. Pure."""

import base64
import hashlib
import re
from typing import Any, NamedTuple

import msgspec
from cryptography import x509
from jwt import PyJWTError, get_algorithm_by_name

from orchestrator.api.codec.answers import Answer, AnswerError, CaseInsensitive, WithoutDuplicates

CURVES = {"ES256": "P-256", "ES384": "P-384", "ES512": "P-521"}
ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", *CURVES)
_PARSERS = {"RSA": "RS256", "EC": "ES256", "OKP": "EdDSA"}
"""For each type of public key, an algorithm that parses it."""
_is_base64url = re.compile(r"[A-Za-z0-9_-]*").fullmatch


class JsonWebKey(WithoutDuplicates, frozen=True, omit_defaults=True):
    use: str = ""
    kty: str = ""
    kid: str = ""
    crv: str = ""
    alg: str = ""
    k: str = ""
    x: str = ""
    y: str = ""
    n: str = ""
    e: str = ""
    x5c: list[str] = []
    x5t: str = ""
    x5t_s256: str = msgspec.field(name="x5t#S256", default="")


class KeySet(CaseInsensitive, frozen=True):
    keys: list[JsonWebKey] = []


class Header(WithoutDuplicates, frozen=True):
    alg: str = ""
    kid: str = ""
    nonce: str = ""
    jwk: JsonWebKey | None = None
    x5c: list[str] = []
    crit: list[str] = []
    b64: Any = True


class VerifyingKey(NamedTuple):
    jwk: JsonWebKey
    public_key: Any


class SignedToken:
    """The parts of a token in compact form. The constructor raises ``ValueError``."""

    def __init__(self, token: str) -> None:
        signed, _, signature = token.rpartition(".")
        answer = Answer(decode_base64url(signed.partition(".")[0]))
        answer.decode(dict[str, Any])  # The members without a field must be valid too.
        self.header = header = answer.decode(Header)
        if set(header.crit) - {"b64"} or header.b64 is False:
            raise AnswerError("the header demands an unsupported extension")
        if header.jwk is not None and _parse_key(header.jwk) is None:
            raise AnswerError("the header has a symmetric key")
        _parse_certificates(header.x5c)
        self._signed, self._signature = signed.encode(), decode_base64url(signature)

    def is_signed_by(self, key: VerifyingKey) -> bool:
        """The header's algorithm must be one of ``ALGORITHMS``."""
        algorithm, jwk = self.header.alg, key.jwk
        fits = (jwk.kty, jwk.crv) == ("EC", CURVES[algorithm]) if algorithm in CURVES else jwk.kty == "RSA"
        return (
            fits
            and self.header.kid in ("", jwk.kid)
            and get_algorithm_by_name(algorithm).verify(self._signed, key.public_key, self._signature)
        )


def parse_key_set(content: bytes) -> list[VerifyingKey]:
    """The keys for signatures. Raises ``ValueError`` if any key of the set is invalid."""
    keys = [VerifyingKey(jwk, _parse_key(jwk)) for jwk in Answer(content).decode(KeySet).keys]
    return [key for key in keys if key.jwk.use in ("", "sig")]


def decode_base64url(text: str) -> bytes:
    """Raises ``ValueError``, also for padding."""
    if not _is_base64url(text):
        raise AnswerError("expected base64url without padding")
    return base64.urlsafe_b64decode(text + "==")


def _parse_key(jwk: JsonWebKey) -> Any:
    """The public key, or None for a symmetric key."""
    for number in (jwk.k, jwk.x, jwk.y, jwk.n, jwk.e):
        decode_base64url(number)
    if jwk.kty == "oct" and jwk.k and not jwk.x5c:
        return None
    if jwk.kty not in _PARSERS or (jwk.kty, jwk.crv) in (("EC", "secp256k1"), ("OKP", "Ed448")):
        raise AnswerError(f"the key {jwk.kid!r} has an unsupported type or curve")
    try:
        public_key = get_algorithm_by_name(_PARSERS[jwk.kty]).from_jwk(msgspec.to_builtins(jwk))
    except PyJWTError as error:
        raise AnswerError(f"the key {jwk.kid!r} is invalid: {error}") from error
    certificates = _parse_certificates(jwk.x5c)
    if certificates and certificates[0].public_key() != public_key:
        raise AnswerError(f"the key {jwk.kid!r} differs from the key of its certificate")
    for text, hash_name in ((jwk.x5t, "sha1"), (jwk.x5t_s256, "sha256")):
        digest = hashlib.new(hash_name, base64.b64decode(jwk.x5c[0]) if jwk.x5c else b"").digest()
        thumbprint = decode_base64url(text)
        if len(thumbprint) == 2 * len(digest):  # Some issuers encode the hexadecimal digits.
            thumbprint = bytes.fromhex(thumbprint.decode())
        if thumbprint and (thumbprint != digest if certificates else len(thumbprint) != len(digest)):
            raise AnswerError(f"the key {jwk.kid!r} has a wrong thumbprint")
    return public_key


def _parse_certificates(chain: list[str]) -> list[x509.Certificate]:
    return [x509.load_der_x509_certificate(base64.b64decode(text)) for text in chain]
