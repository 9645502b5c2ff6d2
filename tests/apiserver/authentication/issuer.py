"""The keys, tokens and configuration of an external token issuer."""

import json
import time
from pathlib import Path
from typing import Any

import jwt
import yaml
from cryptography.hazmat.primitives.asymmetric import rsa

from orchestrator.apiserver.authentication.configuration import load_authentication_config
from orchestrator.apiserver.config import ServerConfig
from orchestrator.pki.jwk import to_jwk
from tests.apiserver.external_service import ExternalService

KEYS = {name: rsa.generate_private_key(65537, 2048) for name in ("a", "b")}
SIGNING_KEYS = {name: to_jwk(key, "RS256") for name, key in KEYS.items()}
SHARED_SECRET = jwt.PyJWK({"kty": "oct", "k": "x" * 44}, "HS256")
USERNAME = {"username": {"claim": "sub", "prefix": "oidc:"}, "groups": {"claim": "groups", "prefix": "oidc:"}}


def publish_keys(service: ExternalService, *names: str) -> None:
    """Publish the keys."""
    keys = [json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(KEYS[name].public_key())) | {"kid": name} for name in names]
    service.answers["/keys"] = lambda _: {"keys": keys}
    document = {"issuer": service.url, "jwks_uri": f"{service.url}/keys"}
    service.answers["/.well-known/openid-configuration"] = lambda _: document


def sign_token(service: ExternalService, key: str = "a", *, signer: str = "", **claims: Any) -> str:
    body = {"iss": service.url, "aud": "podium", "sub": "jane", "exp": time.time() + 60, "groups": ["dev"], **claims}
    return jwt.encode(body, SIGNING_KEYS[signer or key], "RS256", headers={"kid": key})


def config_with_issuer(service: ExternalService, folder: Path, mappings: Any = None, **fields: Any) -> ServerConfig:
    issuer = {"url": service.url, "audiences": ["podium"], "certificateAuthority": service.authority}
    entry = {"issuer": issuer, "claimMappings": mappings or USERNAME, **fields}
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration"}
    (folder / "authn.yaml").write_text(yaml.safe_dump({**head, "jwt": [entry]}))
    return ServerConfig(authentication=load_authentication_config(folder / "authn.yaml"))
