"""Service account tokens: signed JWTs that are bound to a ServiceAccount, pod, Secret or node."""

import base64
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.pki.jwk import to_jwk

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey, EllipticCurvePublicKey
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey, RSAPublicKey
    from jwt import PyJWK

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
    def public_key(self) -> EllipticCurvePublicKey | RSAPublicKey:
        return self.private_key.public_key()

    @cached_property
    def public_jwk(self) -> dict[str, str]:
        """The public key as a JSON Web Key."""
        from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
        from jwt.algorithms import ECAlgorithm, RSAAlgorithm

        key = self.public_key
        if isinstance(key, RSAPublicKey):
            jwk = RSAAlgorithm.to_jwk(key, as_dict=True)
            return {"kty": "RSA", "alg": "RS256", "n": jwk["n"], "e": jwk["e"]}
        jwk = ECAlgorithm.to_jwk(key, as_dict=True)
        return {"kty": "EC", "alg": ALGORITHMS[jwk["crv"]], "crv": jwk["crv"], "x": jwk["x"], "y": jwk["y"]}

    @cached_property
    def signing_jwk(self) -> PyJWK:
        return to_jwk(self.private_key, self.public_jwk["alg"])

    @cached_property
    def verifying_jwk(self) -> PyJWK:
        return to_jwk(self.public_key, self.public_jwk["alg"])

    @cached_property
    def key_id(self) -> str:
        numbers = [self.public_jwk[name] for name in ("x", "y", "n", "e") if name in self.public_jwk]
        return encode_base64url(hashlib.sha256(".".join(numbers).encode()).digest())


@dataclass(frozen=True, slots=True)
class IssuerSettings:
    """What the flags of kube-apiserver add to the cluster's own keys."""

    issuers: tuple[str, ...] = ()
    """The accepted issuers. New tokens name the first."""
    jwks_uri: str = ""
    signing_key: TokenKey | None = None
    trusted_keys: tuple[TokenKey, ...] = ()


class TokenSigner:
    """Signs tokens with the private key ``pem``, and verifies them. During a rotation it has several keys."""

    def __init__(self, pem: bytes, issuer: str, settings: IssuerSettings = IssuerSettings()) -> None:
        self._settings = settings
        self._keys = [TokenKey(pem)]
        self._verified: BoundedDict[str, tuple[TokenClaims, float]] = BoundedDict(MAX_VERIFIED, PART_BYTES)
        self.issuers = settings.issuers or (issuer,)
        self.issuer = self.issuers[0]
        self._jwks_uri = settings.jwks_uri or f"{issuer}/openid/v1/jwks"

    def replace_keys(self, pems: Sequence[bytes]) -> None:
        """Accept the tokens of these keys only, and sign with the last key."""
        if list(pems) != [key.pem for key in self._keys]:
            self._keys = [TokenKey(pem) for pem in pems]
            self._verified.clear()

    @property
    def key_id(self) -> str:
        return self._signing_key.key_id

    @property
    def _signing_key(self) -> TokenKey:
        return self._settings.signing_key or self._keys[-1]

    @property
    def _keys_by_id(self) -> dict[str, TokenKey]:
        return {key.key_id: key for key in (*self._keys, *self._settings.trusted_keys, self._signing_key)}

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
        key = self._signing_key
        return jwt.encode(body, key.signing_jwk, algorithm=key.public_jwk["alg"], headers={"kid": key.key_id})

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
            key = self._keys_by_id.get(key_id or "", self._signing_key)
            body = jwt.decode(
                token,
                key.verifying_jwk,
                algorithms=[key.public_jwk["alg"]],
                options=options,
            )
        except jwt.PyJWTError as error:
            raise InvalidToken(str(error)) from error
        if body.get("iss") not in self.issuers:
            raise InvalidToken("Invalid issuer")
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
        return {"keys": [{"use": "sig", "kid": key.key_id, **key.public_jwk} for key in self._keys_by_id.values()]}

    def discovery_document(self) -> Object:
        return {
            "issuer": self.issuer,
            "jwks_uri": self._jwks_uri,
            "response_types_supported": ["id_token"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": sorted(
                {key.public_jwk["alg"] for key in self._keys_by_id.values()}
            ),
        }


def encode_base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
