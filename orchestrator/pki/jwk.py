"""Converts keys for PyJWT, which deprecates the keys of ``cryptography`` from version 2.16 on."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes, PublicKeyTypes
    from jwt import PyJWK


def to_jwk(key: PrivateKeyTypes | PublicKeyTypes, algorithm: str) -> PyJWK:
    """The key as a JSON Web Key that signs or verifies with ``algorithm``. Raises ``jwt.PyJWTError``."""
    import jwt

    return jwt.PyJWK(jwt.get_algorithm_by_name(algorithm).to_jwk(key, as_dict=True), algorithm)
