"""Service account tokens, and the cache of verified ones."""

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from orchestrator.apiserver.authentication import tokens
from orchestrator.apiserver.authentication.tokens import InvalidToken, TokenClaims, TokenSigner
from orchestrator.pki.certificates import key_pem, new_key

CLAIMS = TokenClaims("default", "web", "1", audiences=("api",), id="t")


def test_a_token_is_verified_once_and_still_expires() -> None:
    signer = TokenSigner(key_pem(new_key()), "https://issuer")
    token = signer.sign(CLAIMS, 100, 200)
    assert signer.verify_token(token, 100) is signer.verify_token(token, 199)
    with pytest.raises(InvalidToken, match="has expired"):
        signer.verify_token(token, 200)


def test_a_token_stays_valid_when_the_clock_is_set_back() -> None:
    signer = TokenSigner(key_pem(new_key()), "https://issuer")
    assert signer.verify_token(signer.sign(CLAIMS, 100, 200), 0) == CLAIMS


def test_tokens_of_the_old_key_are_accepted_until_the_rotation_finishes() -> None:
    old_key, rotated_key = key_pem(new_key()), key_pem(new_key())
    signer = TokenSigner(old_key, "https://issuer")
    old_token = signer.sign(CLAIMS, 100, 200)
    signer.replace_keys([old_key, rotated_key])
    new_token = signer.sign(CLAIMS, 100, 200)
    assert signer.verify_token(old_token, 150) == signer.verify_token(new_token, 150) == CLAIMS
    assert len({key["kid"] for key in signer.jwks()["keys"]}) == 2
    signer.replace_keys([rotated_key])
    assert signer.verify_token(new_token, 150) == CLAIMS
    with pytest.raises(InvalidToken, match="Signature verification failed"):
        signer.verify_token(old_token, 150)


def test_a_wrong_token_is_refused_each_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tokens, "MAX_VERIFIED", 2)
    signer = TokenSigner(key_pem(new_key()), "https://issuer")
    good = [signer.sign(CLAIMS, 100, 200 + number) for number in range(3)]
    forged = TokenSigner(key_pem(new_key()), "https://issuer").sign(CLAIMS, 100, 200)
    for _ in range(2):
        with pytest.raises(InvalidToken, match="Signature verification failed"):
            signer.verify_token(forged, 150)
        assert all(signer.verify_token(token, 150) == CLAIMS for token in good)


KEYS = {
    "ES256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "ES384": lambda: ec.generate_private_key(ec.SECP384R1()),
    "RS256": lambda: rsa.generate_private_key(65537, 2048),
}


@pytest.mark.parametrize("algorithm", KEYS)
def test_keys_of_each_type_sign(algorithm: str) -> None:
    key = KEYS[algorithm]()
    signer = TokenSigner(
        key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()), "https://issuer"
    )
    token = signer.sign(CLAIMS, 100, 200)
    assert signer.verify_token(token, 150) == CLAIMS
    [public] = signer.jwks()["keys"]
    assert (public["alg"], public["kid"]) == (algorithm, jwt.get_unverified_header(token)["kid"])
    assert jwt.PyJWK(public).key == key.public_key()
    assert signer.discovery_document()["id_token_signing_alg_values_supported"] == [algorithm]
