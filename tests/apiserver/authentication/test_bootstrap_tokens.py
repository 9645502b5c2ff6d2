"""Tokens by which new nodes ask for their certificate."""

import base64

import pytest

from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.config import ServerConfig
from tests.apiserver.authentication.token_review import review_token
from tests.apiserver.harness import ApiServerHarness, start_api_server

TOKEN = "abcdef.0123456789abcdef"


async def create_token_secret(api: ApiServerHarness, kind: str = "bootstrap.kubernetes.io/token", **data: str) -> None:
    fields = {
        "token-id": "abcdef",
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-authentication": "true",
        **data,
    }
    encoded = {name.replace("_", "-"): base64.b64encode(text.encode()).decode() for name, text in fields.items()}
    secret = {"metadata": {"name": "bootstrap-token-abcdef"}, "type": kind, "data": encoded}
    assert (await api.create("secrets", secret, namespace="kube-system")).code == 201


async def test_a_token_is_a_user_with_groups() -> None:
    async with start_api_server() as api:
        await create_token_secret(
            api, auth_extra_groups="system:bootstrappers:worker", expiration=rfc3339(api.system.clock.time() + 9)
        )
        status = await review_token(api, TOKEN)
        groups = ["system:bootstrappers", "system:bootstrappers:worker", "system:authenticated"]
        assert status["user"] == {"username": "system:bootstrap:abcdef", "groups": groups}
        assert "user" in await review_token(api, "abcdef.0123456789abcdee")
        assert "authenticated" not in await review_token(api, "abcdef.0123456789abcdee")
        await api.system.clock.sleep(10)
        assert "authenticated" not in await review_token(api, TOKEN)


@pytest.mark.parametrize(
    "data",
    [
        {"kind": "Opaque"},
        {"usage-bootstrap-authentication": "false"},
        {"token-id": "abcdeg"},
        {"expiration": "tomorrow"},
        {"auth-extra-groups": "system:masters"},
    ],
)
async def test_a_secret_that_is_no_valid_token_authenticates_nobody(data: dict[str, str]) -> None:
    async with start_api_server() as api:
        await create_token_secret(api, **data)
        assert "authenticated" not in await review_token(api, TOKEN)


async def test_bootstrap_tokens_can_be_refused() -> None:
    async with start_api_server(ServerConfig(bootstrap_tokens=False)) as api:
        await create_token_secret(api)
        assert "authenticated" not in await review_token(api, TOKEN)
