"""Service account tokens: signed JWTs that are bound to a ServiceAccount, pod, Secret or node."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import Object

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

ALGORITHMS = {"P-256": "ES256", "P-384": "ES384", "P-521": "ES512"}
"""The signature algorithm for each curve of the key."""
MAX_VERIFIED = 4096
"""The most verified tokens whose claims are cached, about 1 KB each; a full cache is cleared."""


class InvalidToken(Exception):
    """The token is invalid; the message says why."""


@dataclass(frozen=True, slots=True)
class TokenClaims:
    """The claims of a token: its ServiceAccount, the other objects to which it is bound, and its audiences."""

    namespace: str
    account: str
    account_uid: str
    pod: str = ""
    pod_uid: str = ""
    secret: str = ""
    secret_uid: str = ""
    node: str = ""
    node_uid: str = ""
    audiences: tuple[str, ...] = ()
    id: str = ""


class TokenKey:
    """A key that signs tokens. ``pem`` is a private key, ECDSA (as ``pki.certificates`` creates it) or RSA.

    The key is parsed at its first use, because the ``cryptography`` package takes 8 MB of memory.
    """

    def __init__(self, pem: bytes) -> None:
        self.pem = pem

    @cached_property
    def private_key(self) -> EllipticCurvePrivateKey | RSAPrivateKey:
        from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
        from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
        from cryptography.hazmat.primitives.serialization import load_pem_private_key

        key = load_pem_private_key(self.pem, None)
        if not isinstance(key, EllipticCurvePrivateKey | RSAPrivateKey):
            raise ValueError(f"expected an ECDSA or RSA key, found {type(key).__name__}")
        return key

    @cached_property
    def public_jwk(self) -> dict[str, str]:
        """The public key as a JSON Web Key."""
        from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
        from jwt.algorithms import ECAlgorithm, RSAAlgorithm

        key = self.private_key
        if isinstance(key, RSAPrivateKey):
            jwk = RSAAlgorithm.to_jwk(key.public_key(), as_dict=True)
            return {"kty": "RSA", "alg": "RS256", "n": jwk["n"], "e": jwk["e"]}
        jwk = ECAlgorithm.to_jwk(key.public_key(), as_dict=True)
        return {"kty": "EC", "alg": ALGORITHMS[jwk["crv"]], "crv": jwk["crv"], "x": jwk["x"], "y": jwk["y"]}

    @cached_property
    def key_id(self) -> str:
        numbers = [self.public_jwk[name] for name in ("x", "y", "n", "e") if name in self.public_jwk]
        return _encode_base64url(hashlib.sha256(".".join(numbers).encode()).digest())


class TokenSigner:
    """Signs tokens with the private key ``pem``, and verifies them. During a rotation it has several keys."""

    def __init__(self, pem: bytes, issuer: str) -> None:
        self._keys = [TokenKey(pem)]
        self._verified: BoundedDict[str, tuple[TokenClaims, float]] = BoundedDict(MAX_VERIFIED, PART_BYTES)
        self.issuer = issuer

    def replace_keys(self, pems: Sequence[bytes]) -> None:
        """Accept the tokens of these keys only, and sign with the last key."""
        if list(pems) != [key.pem for key in self._keys]:
            self._keys = [TokenKey(pem) for pem in pems]
            self._verified.clear()

    @property
    def key_id(self) -> str:
        return self._keys[-1].key_id

    def derive_secret(self, purpose: str) -> bytes:
        """A secret for another purpose, which changes when a rotation finishes. Each server derives the same one."""
        return hashlib.sha256(f"{purpose}\n".encode() + self._keys[0].pem).digest()

    def sign(self, claims: TokenClaims, issued: float, expires: float, warn_after: float | None = None) -> str:
        """``warn_after`` is the time at which a token with an extended lifetime should have been replaced."""
        import jwt

        bound: Object = {
            "namespace": claims.namespace,
            "serviceaccount": {"name": claims.account, "uid": claims.account_uid},
        }
        for kind, name, uid in (
            ("pod", claims.pod, claims.pod_uid),
            ("secret", claims.secret, claims.secret_uid),
            ("node", claims.node, claims.node_uid),
        ):
            if name:
                bound[kind] = {"name": name, "uid": uid} if uid else {"name": name}
        if warn_after is not None:
            bound["warnafter"] = int(warn_after)
        body = {
            "aud": list(claims.audiences),
            "exp": int(expires),
            "iat": int(issued),
            "iss": self.issuer,
            "jti": claims.id,
            "kubernetes.io": bound,
            "nbf": int(issued),
            "sub": f"system:serviceaccount:{claims.namespace}:{claims.account}",
        }
        key = self._keys[-1]
        return jwt.encode(body, key.private_key, algorithm=key.public_jwk["alg"], headers={"kid": key.key_id})

    def verify_token(self, token: str, now: float) -> TokenClaims:
        """Verify signature, issuer and lifetime of a token and return its claims. Raises ``InvalidToken``.

        The signature of a token is verified once: clients send the same one with every request. ``nbf`` is the time
        of issue, so it can be in the future only if a clock is wrong, and it is not checked.
        """
        verified = self._verified.get(token)
        if verified is None:
            verified = self._verify_signature(token)
            self._verified.put(token, verified)
        claims, expires = verified
        if now >= expires:
            raise InvalidToken("service account token has expired")
        return claims

    def _verify_signature(self, token: str) -> tuple[TokenClaims, float]:
        """Verify the token's signature and issuer. Returns its claims, and the time at which it expires."""
        import jwt

        options: Any = {"verify_aud": False, "verify_exp": False, "verify_nbf": False, "verify_iat": False}
        try:
            key_id = jwt.get_unverified_header(token).get("kid")
            key = next((key for key in self._keys if key.key_id == key_id), self._keys[-1])
            body = jwt.decode(
                token,
                key.private_key.public_key(),
                algorithms=[key.public_jwk["alg"]],
                issuer=self.issuer,
                options=options,
            )
        except jwt.PyJWTError as error:
            raise InvalidToken(str(error)) from error
        bound = body.get("kubernetes.io") or {}
        account, pod, secret, node = (bound.get(kind) or {} for kind in ("serviceaccount", "pod", "secret", "node"))
        claims = TokenClaims(
            bound.get("namespace", ""),
            account.get("name", ""),
            account.get("uid", ""),
            pod.get("name", ""),
            pod.get("uid", ""),
            secret.get("name", ""),
            secret.get("uid", ""),
            node.get("name", ""),
            node.get("uid", ""),
            tuple(body.get("aud") or ()),
            body.get("jti", ""),
        )
        return claims, body.get("exp", 0)

    def jwks(self) -> Object:
        return {"keys": [{"use": "sig", "kid": key.key_id, **key.public_jwk} for key in self._keys]}

    def discovery_document(self) -> Object:
        return {
            "issuer": self.issuer,
            "jwks_uri": f"{self.issuer}/openid/v1/jwks",
            "response_types_supported": ["id_token"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": sorted({key.public_jwk["alg"] for key in self._keys}),
        }


def _encode_base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
