"""The cases of OpenID Connect: the claims and headers of tokens, and the keys and discovery documents of issuers."""

import base64
import json
import re
import time
from functools import partial

from cryptography.hazmat.primitives.asymmetric import ec
from jwt.algorithms import ECAlgorithm

from tests.oracle.answers.services import Reply
from tests.oracle.answers.variants import Text, encode, iter_variants

KEY = ec.generate_private_key(ec.SECP256R1())
HEADER = {"alg": "ES256", "kid": "k"}
CLAIMS = {"iss": "$ISSUER", "aud": "cluster", "sub": "ann", "exp": Text("$NOW+600")}
JWK = {"kty": "EC", "crv": "P-256", "x": "$X", "y": "$Y", "kid": "k"}
DISCOVERY = {"issuer": "$ISSUER", "jwks_uri": "$ISSUER/keys", "id_token_signing_alg_values_supported": ["ES256"]}
DISCOVERY_VARIANTS = [
    (name, text)
    for name, text in iter_variants(DISCOVERY)
    if re.search(r"unchanged|extra f|missing|capitals|null|= 0", name)
]
"""kube-apiserver reads such a document once, so each variant needs an issuer of its own. It allows 64 issuers."""

BY_SUBJECT = {"claimMappings": {"username": {"claim": "sub", "prefix": ""}}}
EXTRA = {
    "role": "claims.?realm.role.orValue('')",
    "level": "has(claims.level) ? string(claims.level / 2.0) : 'none'",
    "type": "type(claims.realm.sizes[0]) == double ? 'double' : 'other'",
}
ISSUERS = {
    "claims": {
        "claimMappings": {
            "username": {"claim": "name", "prefix": "u:"},
            "groups": {"claim": "groups", "prefix": "g:"},
            "uid": {"claim": "id"},
        },
        "claimValidationRules": [{"claim": "tenant", "requiredValue": "t"}, {"claim": "blank", "requiredValue": ""}],
    },
    "email": {
        "claimMappings": {"username": {"claim": "email", "prefix": ""}, "groups": {"claim": "groups", "prefix": ""}}
    },
    "expressions": {
        "claimMappings": {
            "username": {"expression": "claims.name"},
            "groups": {"expression": "claims.?groups.orValue([])"},
            "uid": {"expression": "claims.id"},
            "extra": [{"key": f"example.com/{key}", "valueExpression": text} for key, text in EXTRA.items()],
        },
        "claimValidationRules": [
            {"expression": "!has(claims.nbf) || claims.exp - 3600.0 <= claims.nbf"},
            {"expression": "claims.active == true"},
        ],
        "userValidationRules": [{"expression": "!user.username.startsWith('system:') && !('admins' in user.groups)"}],
    },
    "keys": BY_SUBJECT,
    **{f"discovery-{number}": BY_SUBJECT for number in range(len(DISCOVERY_VARIANTS))},
}


def write_settings(directory, services):
    """The flags for the issuers, whose documents the services then have."""
    entries = []
    for name, settings in ISSUERS.items():
        url = f"{services.url}/{name}"
        issuer = {"url": url, "audiences": ["cluster"], "certificateAuthority": services.authority.decode()}
        entries.append({"issuer": issuer, **settings})
        number = name.partition("discovery-")[2]
        discovery = DISCOVERY_VARIANTS[int(number)][1] if number else encode(DISCOVERY)
        services.replies[f"/{name}/.well-known/openid-configuration"] = Reply(discovery.replace("$ISSUER", url))
    configuration = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration", "jwt": entries}
    (directory / "authentication.json").write_text(json.dumps(configuration))
    return {"authentication-config": str(directory / "authentication.json")}


def _insert_key(text, key):
    numbers = key.public_key().public_numbers()
    return text.replace("$X", _encode_part(numbers.x.to_bytes(32))).replace("$Y", _encode_part(numbers.y.to_bytes(32)))


def _encode_part(data):
    content = data.encode(errors="surrogateescape") if isinstance(data, str) else data
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def iter_cases():
    times = [Text(text) for text in ("$NOW-3600", "$NOW-10", "$NOW+40", "$NOW+120", "$NOW+600.5", '"$NOW+600"', "1e18")]
    groups = [["system:authenticated", "a"], ["system:unauthenticated"], ["a", "a"], ["admins"], ["", "a"]]
    special = {".exp": [*times[:2], *times[3:]], ".nbf": times, ".iat": times, ".groups": groups}
    special |= {".aud": [["cluster"], ["other", "cluster"], ["other"], ["cluster", 1], ["cluster", None], "Cluster"]}
    special |= {".iss": ["$ISSUER/"], ".email": ["system:anonymous"], ".name": ["system:anonymous"]}
    user = {"name": "Ann", "id": "1", "groups": ["dev", "ops"], "nbf": Text("$NOW-5")}
    standard = {"iat": Text("$NOW-5"), "jti": "j", "nonce": "n", "at_hash": "h"}
    distributed = {"_claim_names": {"other": "s"}, "_claim_sources": {"s": {"access_token": "t"}}}
    documents = {
        "claims": CLAIMS | user | standard | distributed | {"tenant": "t", "blank": ""},
        "email": CLAIMS | {"email": "ann@example.com", "email_verified": True, "groups": ["dev"]},
        "expressions": CLAIMS | user | {"level": 3, "active": True, "realm": {"role": "r", "sizes": [1]}},
    }
    for issuer, claims in documents.items():
        for name, text in iter_variants(claims, special):
            yield f"token of {issuer}: {name}", partial(_log_in, issuer, claims=text)
    special = {".alg": ["none", "HS256", "RS256", "ES384", "es256"], ".crit": [["b64"], ["exp"]]}
    for name, text in iter_variants(HEADER | {"typ": "JWT", "nonce": "n", "crit": [], "x5c": [], "b64": True}, special):
        yield f"token header: {name}", partial(_log_in, "keys", header=text)
    forms = {"padded": "{}.{}.{}==", "unsigned": "{}.{}.", "with four parts": "{}.{}.{}.", "with a dollar": "{}.{}.${}"}
    for name, form in forms.items():
        yield f"token form: {name}", partial(_log_in, "keys", form=form)
    others = [{"kty": "oct", "k": "AA"}, {"kty": "RSA"}, {}, None]
    others += [{"kty": "OKP", "crv": curve, "x": "B" * 42 + "A"} for curve in ("X25519", "Ed25519")]
    special = {".keys": [[other, JWK] for other in others], ".keys[0].use": ["enc"], ".keys[0].x5t": ["A" * 27 + "="]}
    key = JWK | {"use": "sig", "alg": "ES256", "x5c": [], "x5t": "A" * 27, "key_ops": ["verify"]}
    for name, text in iter_variants({"keys": [key]}, special):
        yield f"key set: {name}", partial(_log_in, "keys", keys=text)
    for number, (name, _) in enumerate(DISCOVERY_VARIANTS):
        yield f"discovery: {name}", partial(_log_in, f"discovery-{number}")


def _log_in(issuer, session, *, claims=None, header=None, keys=None, form="{}.{}.{}"):
    """The issuer ``keys`` gets a new key for each token, so that the API server has to fetch its key set."""
    key = ec.generate_private_key(ec.SECP256R1()) if issuer == "keys" else KEY
    session.services.replies[f"/{issuer}/keys"] = Reply(_insert_key(keys or encode({"keys": [JWK]}), key))
    session.services.replies["/authenticate"] = Reply("{}")
    text = (claims or encode(CLAIMS)).replace("$ISSUER", f"{session.services.url}/{issuer}")
    text = re.sub(r"\$NOW([+-]\d+)", lambda match: str(int(time.time()) + int(match[1])), text)
    parts = _encode_part(header or encode(HEADER)), _encode_part(text)
    signature = ECAlgorithm(ECAlgorithm.SHA256).sign(".".join(parts).encode(), key)
    return session.log_in(form.format(*parts, _encode_part(signature)))
