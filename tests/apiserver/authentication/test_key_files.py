"""The flags for the issuer, the keys and the audiences of service account tokens."""

import base64
import hashlib

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from orchestrator.apiserver.authentication.tokens import InvalidToken, TokenClaims, TokenSigner
from orchestrator.apiserver.flags import FlagError, build_server_settings, check_cluster_flags, read_issuer_settings
from orchestrator.pki.certificates import key_pem, new_key

CLAIMS = TokenClaims("default", "app", "1")


def encode_public(key, encoding=Encoding.PEM):
    return key.public_key().public_bytes(encoding, PublicFormat.SubjectPublicKeyInfo)


def create_signer(folder, **flags):
    flags = {f"service-account-{name.replace('_', '-')}": value for name, value in flags.items()}
    return TokenSigner(key_pem(new_key()), "https://own", read_issuer_settings(check_cluster_flags(flags, folder)))


def test_a_token_is_signed_with_the_given_key_and_accepted_only_with_its_key_and_issuer(tmp_path):
    key = rsa.generate_private_key(65537, 2048)
    (tmp_path / "sa.key").write_bytes(key_pem(key))
    (tmp_path / "other.pub").write_bytes(encode_public(new_key()))
    (tmp_path / "sa.pub").write_bytes(encode_public(new_key()) + encode_public(key))
    signer = create_signer(tmp_path, issuer="https://old", signing_key_file="sa.key", jwks_uri="https://old/keys")
    token = signer.sign(CLAIMS, 0, 10)
    key_id = base64.urlsafe_b64encode(hashlib.sha256(encode_public(key, Encoding.DER)).digest()).decode().rstrip("=")
    assert jwt.get_unverified_header(token)["kid"] == key_id == signer.jwks()["keys"][-1]["kid"]
    assert signer.discovery_document().items() > {"issuer": "https://old", "jwks_uri": "https://old/keys"}.items()
    verifier = create_signer(tmp_path, issuer="https://new,https://old", key_file="other.pub,sa.pub")
    assert verifier.verify_token(token, 1) == CLAIMS
    for issuer, file in (("https://older", "sa.pub"), ("https://old", "other.pub")):
        with pytest.raises(InvalidToken):
            create_signer(tmp_path, issuer=issuer, key_file=file).verify_token(token, 1)


def test_the_audiences_default_to_the_issuers():
    flags = {"service-account-issuer": "a,b"}
    assert build_server_settings(flags)["audiences"] == ("a", "b")
    assert build_server_settings(flags | {"api-audiences": "api,vault"})["audiences"] == ("api", "vault")


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"key_file": "missing"}, "cannot read"),
        ({"key_file": "empty"}, "expected a key in PEM format"),
        ({"key_file": "ed25519"}, "expected an RSA key"),
        ({"signing_key_file": "public"}, "expected a private key"),
        ({"jwks_uri": "http://keys"}, "expected an https URL"),
    ],
)
def test_an_unusable_value_is_refused(tmp_path, flags, message):
    (tmp_path / "empty").touch()
    (tmp_path / "ed25519").write_bytes(encode_public(ed25519.Ed25519PrivateKey.generate()))
    (tmp_path / "public").write_bytes(encode_public(new_key()))
    with pytest.raises(FlagError, match=message):
        create_signer(tmp_path, **flags)
