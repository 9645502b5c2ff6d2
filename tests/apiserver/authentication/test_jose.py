"""The keys of an issuer's key set."""

import json

import pytest
from jwt.algorithms import RSAAlgorithm

from orchestrator.apiserver.authentication.jose import parse_key_set
from tests.apiserver.authentication.issuer import KEYS


def test_only_its_type_makes_a_key_symmetric():
    public_key = KEYS["a"].public_key()
    keys = [{"kty": "oct", "k": "eHh4"}, RSAAlgorithm.to_jwk(public_key, as_dict=True) | {"k": "eHh4"}]
    assert [key.public_key for key in parse_key_set(json.dumps({"keys": keys}).encode())] == [None, public_key]
    with pytest.raises(ValueError, match="unsupported type"):
        parse_key_set(b'{"keys": [{"kty": "other", "k": "eHh4"}]}')
