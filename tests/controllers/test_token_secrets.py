"""Secrets of the type ``kubernetes.io/service-account-token`` get a token that works."""

from __future__ import annotations

from base64 import b64decode

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.frontend_messages import Authenticate
from orchestrator.client.kinds import SECRETS, SERVICEACCOUNTS
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

ACCOUNT = "kubernetes.io/service-account.name"


def token_secret(name: str = "robot", account: str = "robot") -> Object:
    metadata = {"name": name, "namespace": "default", "annotations": {ACCOUNT: account}}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "kubernetes.io/service-account-token"}


async def make_account(s: ControlPlaneHarness) -> None:
    await s.client.create(SERVICEACCOUNTS, {"metadata": {"name": "robot", "namespace": "default"}})


async def names(s: ControlPlaneHarness) -> list[str]:
    return [one["metadata"]["name"] for one in (await s.client.list(SECRETS, "default")).objects()]


async def test_a_token_secret_is_filled_with_a_token_of_its_account() -> None:
    async with start_control_plane("token-secrets", certificate="PEM") as s:
        await make_account(s)
        await s.client.create(SECRETS, token_secret())
        await s.settle()
        data = (await s.client.get(SECRETS, "robot", "default"))["data"]
        assert [b64decode(data[key]) for key in ("ca.crt", "namespace")] == [b"PEM", b"default"]
        answer = await s.api.ask(Authenticate(token=b64decode(data["token"]).decode()))
        assert answer.identity.user == "system:serviceaccount:default:robot"


async def test_a_token_that_was_removed_is_made_again() -> None:
    async with start_control_plane("token-secrets") as s:
        await make_account(s)
        await s.client.create(SECRETS, token_secret())
        await s.settle()
        await s.client.patch(SECRETS, "robot", "default", {"data": {"token": None}})
        await s.settle()
        assert "token" in (await s.client.get(SECRETS, "robot", "default"))["data"]


async def test_a_token_secret_ends_with_its_account() -> None:
    async with start_control_plane("token-secrets") as s:
        await make_account(s)
        await s.client.create(SECRETS, token_secret())
        await s.client.create(SECRETS, token_secret("orphan", "none"))
        await s.settle()
        assert await names(s) == ["robot"]
        await s.client.delete(SERVICEACCOUNTS, "robot", "default")
        await s.settle()
        assert await names(s) == []


async def test_other_secrets_are_left_alone() -> None:
    async with start_control_plane("token-secrets") as s:
        await s.client.create(SECRETS, {"metadata": {"name": "mine", "namespace": "default"}, "type": "Opaque"})
        await s.settle()
        assert "data" not in await s.client.get(SECRETS, "mine", "default")


async def test_a_server_without_a_key_leaves_the_secret_empty() -> None:
    async with start_control_plane("token-secrets", tokens=False) as s:
        await make_account(s)
        await s.client.create(SECRETS, token_secret())
        await s.settle()
        assert "data" not in await s.client.get(SECRETS, "robot", "default")
