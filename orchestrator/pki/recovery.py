"""The token by which a node proves that it holds a certificate that TLS refuses because of its dates.

The token is a JWT that the certificate's key has signed, with the certificate in its header (RFC 7515, ``x5c``).
"""

import base64
import ssl

from orchestrator.pki.certificates import CertKeyPair, load_key
from orchestrator.pki.inspection import is_issued_by, parse_certificate
from orchestrator.pki.jwk import to_jwk

TOKEN_PREFIX = "podium-recovery."
AUDIENCE = "podium.dev/certificate-recovery"
ALGORITHM = "ES256"


def create_recovery_token(pair: CertKeyPair) -> str:
    import jwt

    der = ssl.PEM_cert_to_DER_cert(pair.certificate.decode())
    headers = {"x5c": [base64.b64encode(der).decode()]}
    return TOKEN_PREFIX + jwt.encode({"aud": AUDIENCE}, to_jwk(load_key(pair.key), ALGORITHM), ALGORITHM, headers)


def verify_recovery_token(token: str, authorities: str) -> bytes:
    """The certificate (PEM) whose key has signed the token. Raises ``ValueError`` unless ``authorities`` issued it."""
    import jwt
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePublicKey

    signed_token = token.removeprefix(TOKEN_PREFIX)
    try:
        der = base64.b64decode(jwt.get_unverified_header(signed_token)["x5c"][0])
        certificate = ssl.DER_cert_to_PEM_cert(der).encode()
        if not is_issued_by(certificate, authorities):
            raise ValueError("the certificate is not from a trusted authority")
        key = parse_certificate(certificate).public_key()
        if not isinstance(key, EllipticCurvePublicKey):
            raise ValueError("the certificate does not have an ECDSA key")
        jwt.decode(signed_token, to_jwk(key, ALGORITHM), [ALGORITHM], audience=AUDIENCE)
    except (jwt.PyJWTError, LookupError, TypeError) as error:
        raise ValueError(f"the token is malformed: {error}") from error
    return certificate
