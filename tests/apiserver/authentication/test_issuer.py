"""Tokens of an OpenID Connect issuer, which runs on a loopback port."""

import hashlib
import json
import time
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import aiohttp
import jwt
import msgspec
import pytest
import yaml

from actors import LoopClock
from orchestrator.apiserver.authentication.configuration import load_authentication_config
from orchestrator.apiserver.authentication.issuer import GOOGLE, REFRESH_SECONDS, JwtIssuer
from tests.apiserver.authentication.issuer import (
    SHARED_SECRET,
    USERNAME,
    config_with_issuer,
    publish_keys,
    sign_token,
)
from tests.apiserver.authentication.token_review import review_token
from tests.apiserver.external_service import ExternalService, run_external_service
from tests.apiserver.harness import start_api_server
from tests.apiserver.http.secured_server import start_secured_server

pytestmark = pytest.mark.real_loop


@pytest.fixture
async def issuer(tmp_path: Path) -> AsyncIterator[ExternalService]:
    async with run_external_service(tmp_path) as service:
        publish_keys(service, "a")
        yield service


async def test_a_token_names_user_and_groups(issuer: ExternalService, tmp_path: Path) -> None:
    async with start_api_server(config_with_issuer(issuer, tmp_path)) as api:
        status = await review_token(api, sign_token(issuer, jti="t"))
        extra = {"authentication.kubernetes.io/credential-id": ["JTI=t"]}
        groups = ["oidc:dev", "system:authenticated"]
        assert status["user"] == {"username": "oidc:jane", "groups": groups, "extra": extra}
        await review_token(api, sign_token(issuer))
    assert [path for path, _ in issuer.asked] == ["/.well-known/openid-configuration", "/keys"], "keys are kept"


@pytest.mark.parametrize(
    ("claims", "why"),
    [
        ({"aud": "other"}, "expected audience in ['podium'] got other"),
        ({"aud": [{}, "podium"]}, "expected string at $.aud[]"),
        ({"exp": 1}, "token is expired"),
        ({"exp": "soon"}, "the claim exp is not a time"),
        ({"nbf": time.time() + 3600}, "before the nbf"),
        ({"nbf": "soon"}, "the claim nbf is not a time"),
        ({"signer": "b"}, "failed to verify id token signature"),
        ({"sub": ""}, "empty username is not allowed"),
        ({"groups": [1]}, "expected a string or a list of strings"),
        ({"iss": "https://other.example.com"}, "this server reads no tokens"),
    ],
)
async def test_a_wrong_token_is_refused(
    issuer: ExternalService, tmp_path: Path, claims: dict[str, Any], why: str
) -> None:
    async with start_api_server(config_with_issuer(issuer, tmp_path)) as api:
        status = await review_token(api, sign_token(issuer, **claims))
        assert "authenticated" not in status
        assert why in status["error"]


async def test_an_unsigned_token_is_refused(issuer: ExternalService, tmp_path: Path) -> None:
    async with start_api_server(config_with_issuer(issuer, tmp_path)) as api:
        body = {"iss": issuer.url, "aud": "podium", "sub": "jane", "exp": time.time() + 60}
        assert "unsupported signing algorithm" in (await review_token(api, jwt.encode(body, None, "none")))["error"]
        symmetric = jwt.encode(body, SHARED_SECRET, "HS256", headers={"kid": "a"})
        assert "unsupported signing algorithm" in (await review_token(api, symmetric))["error"]


async def test_a_new_key_is_fetched(issuer: ExternalService, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orchestrator.apiserver.authentication.issuer.REFRESH_SECONDS", 0.0)
    async with start_api_server(config_with_issuer(issuer, tmp_path)) as api:
        assert (await review_token(api, sign_token(issuer)))["authenticated"]
        assert "error" in await review_token(api, sign_token(issuer, "b"))
        publish_keys(issuer, "a", "b")
        assert (await review_token(api, sign_token(issuer, "b")))["authenticated"]


async def test_the_metrics_report_the_fetches_of_keys(issuer: ExternalService, tmp_path: Path) -> None:
    config = replace(config_with_issuer(issuer, tmp_path), authorize=False)
    async with start_api_server(config) as api, api.serve_http(config) as port, aiohttp.ClientSession() as session:
        await review_token(api, sign_token(issuer))
        async with session.get(f"http://127.0.0.1:{port}/metrics") as response:
            lines = (await response.text()).splitlines()
    fetch, key_set = (line for line in lines if line.startswith("apiserver_authentication_jwt_authenticator_jwks"))
    assert 'result="success"' in fetch
    assert f'jwt_issuer_hash="sha256:{hashlib.sha256(issuer.url.encode()).hexdigest()}"' in key_set


async def test_an_issuer_that_does_not_answer_is_named(issuer: ExternalService, tmp_path: Path) -> None:
    issuer.answers.clear()
    async with start_api_server(config_with_issuer(issuer, tmp_path)) as api:
        assert "the server answered 404" in (await review_token(api, sign_token(issuer)))["error"]


async def test_expressions_map_and_check_claims(issuer: ExternalService, tmp_path: Path) -> None:
    mappings = {
        "username": {"expression": "claims.sub + '@' + claims.realm.name"},
        "groups": {"expression": "claims.roles.split(',')"},
        "uid": {"claim": "sub"},
        "extra": [{"key": "example.com/realm", "valueExpression": "claims.realm.name"}],
    }
    rules = [{"expression": "claims.realm.level > 1", "message": "level too low"}]
    users = [{"expression": "!user.username.startsWith('system:')", "message": "reserved"}]
    config = config_with_issuer(issuer, tmp_path, mappings, claimValidationRules=rules, userValidationRules=users)
    async with start_api_server(config) as api:
        status = await review_token(api, sign_token(issuer, roles="a,b", realm={"name": "r", "level": 2}))
        groups = ["a", "b", "system:authenticated"]
        user = {"username": "jane@r", "uid": "jane", "groups": groups, "extra": {"example.com/realm": ["r"]}}
        assert status["user"] == user
        for claims, expected_error in (
            ({"realm": {"name": "r", "level": 1}}, "level too low"),
            ({"realm": {"name": "r", "level": 2}, "sub": "system:x"}, "reserved"),
            ({}, "error evaluating"),
        ):
            assert expected_error in (await review_token(api, sign_token(issuer, roles="a", **claims)))["error"]


async def test_a_claim_may_be_required(issuer: ExternalService, tmp_path: Path) -> None:
    config = config_with_issuer(
        issuer, tmp_path, claimValidationRules=[{"claim": "hd", "requiredValue": "example.com"}]
    )
    async with start_api_server(config) as api:
        assert "required claim hd not present" in (await review_token(api, sign_token(issuer)))["error"]
        assert "does not match" in (await review_token(api, sign_token(issuer, hd="other")))["error"]
        assert (await review_token(api, sign_token(issuer, hd="example.com")))["authenticated"]


@pytest.mark.parametrize(
    ("entry", "why"),
    [
        ({"issuer": {"url": "http://a", "audiences": ["x"]}}, "issuer.url: URL scheme must be https"),
        ({"issuer": {"url": "https://a"}}, "issuer.audiences: at least one is required"),
        ({"issuer": {"url": "https://a", "audiences": ["x", "y"]}}, "must be MatchAny for multiple audiences"),
        ({"issuer": {"url": "https://a", "audiences": ["x"], "certificateAuthority": "x"}}, "expected PEM"),
        ({"claimMappings": {"username": {"claim": "sub"}}}, "username.prefix: it is required"),
        ({"claimMappings": {"username": {}}}, "username: claim or expression is required"),
        ({"claimMappings": {"username": {"expression": "claims."}}}, "username.expression: "),
        ({"claimMappings": {"username": {"expression": "claims.email"}}}, "claims.email_verified must be used"),
        ({"claimValidationRules": [{"expression": "'a'"}]}, "must evaluate to bool"),
        ({"claimRules": []}, "unknown field `claimRules`"),
    ],
)
def test_a_wrong_configuration_is_refused(tmp_path: Path, entry: dict[str, Any], why: str) -> None:
    good = {"issuer": {"url": "https://a", "audiences": ["x"]}, "claimMappings": USERNAME}
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration"}
    (tmp_path / "a").write_text(yaml.safe_dump({**head, "jwt": [good | entry]}))
    with pytest.raises(ValueError) as refused:  # noqa: PT011 - the message is compared below
        load_authentication_config(tmp_path / "a")
    assert why in str(refused.value)


async def test_a_key_that_keeps_its_id_is_fetched_again_at_a_limited_rate(issuer, tmp_path):
    async with start_secured_server(config_with_issuer(issuer, tmp_path)) as server:
        assert (await review_token(server.api, sign_token(issuer)))["authenticated"]
        publish_keys(issuer, "b")
        issuer.answers["/keys"](None)["keys"][0]["kid"] = "a"
        assert "error" in await review_token(server.api, sign_token(issuer, signer="b"))
        await server.time.advance(REFRESH_SECONDS + 1)
        assert (await review_token(server.api, sign_token(issuer, signer="b", jti="new")))["authenticated"]
    assert [path for path, _ in issuer.asked].count("/keys") == 2


async def test_a_token_with_distributed_groups_is_refused(issuer, tmp_path):
    mappings = USERNAME | {"groups": {"claim": "roles", "prefix": ""}}
    async with start_api_server(config_with_issuer(issuer, tmp_path, mappings)) as api:
        names = {"_claim_names": {"roles": "source"}, "_claim_sources": {"source": {}}}
        assert "is a distributed claim" in (await review_token(api, sign_token(issuer, **names)))["error"]
        assert (await review_token(api, sign_token(issuer, roles=["dev"], **names)))["authenticated"]


@pytest.mark.parametrize(("url", "is_accepted"), [(GOOGLE, True), ("https://login.example.com", False)])
async def test_only_google_may_omit_the_scheme_of_its_issuer(issuer, tmp_path, url, is_accepted):
    async def answer_locally(*_):
        return json.dumps({"issuer": url, **issuer.answers["/keys"](None)}).encode()

    [config] = config_with_issuer(issuer, tmp_path).authentication.jwt
    config = msgspec.structs.replace(config, issuer=msgspec.structs.replace(config.issuer, url=url))
    reader = JwtIssuer(config, SimpleNamespace(request_bytes=answer_locally), LoopClock())
    identity = await reader.authenticate(sign_token(issuer, iss=url.removeprefix("https://")))
    assert (identity is not None) == is_accepted


async def test_a_token_may_begin_at_most_a_minute_from_now(issuer, tmp_path):
    async with start_secured_server(config_with_issuer(issuer, tmp_path)) as server:
        now = server.api.system.clock.time()
        for seconds, status in ((59, 200), (61, 401)):
            assert (await server.call(sign_token(issuer, nbf=now + seconds), "/api"))[0] == status


async def test_expressions_get_numbers_as_doubles(issuer, tmp_path):
    rules = [{"expression": "claims.exp - 1.0 > 0.0 && type(claims.sizes[0]) == double"}]
    async with start_api_server(config_with_issuer(issuer, tmp_path, claimValidationRules=rules)) as api:
        assert (await review_token(api, sign_token(issuer, exp=2**32, sizes=[1])))["authenticated"]
