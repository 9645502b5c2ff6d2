"""Secrets of the type ``kubernetes.io/service-account-token`` get a token that works."""

from base64 import b64decode

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.frontend_messages import Authenticate
from orchestrator.client.kinds import SECRETS, SERVICEACCOUNTS
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

ACCOUNT = "kubernetes.io/service-account.name"


def token_secret(name: str = "robot", account: str = "robot") -> Object:
    metadata = {"name": name, "namespace": "default", "annotations": {ACCOUNT: account}}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "kubernetes.io/service-account-token"}


async def make_account(harness: ControlPlaneHarness) -> None:
    await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "robot", "namespace": "default"}})


async def list_secret_names(harness: ControlPlaneHarness) -> list[str]:
    return [secret["metadata"]["name"] for secret in (await harness.client.list(SECRETS, "default")).objects()]


async def test_a_token_secret_is_filled_with_a_token_of_its_account() -> None:
    async with start_control_plane("token-secrets", certificate="PEM") as harness:
        await make_account(harness)
        await harness.client.create(SECRETS, token_secret())
        await harness.settle()
        data = (await harness.client.get(SECRETS, "robot", "default"))["data"]
        assert [b64decode(data[key]) for key in ("ca.crt", "namespace")] == [b"PEM", b"default"]
        reply = await harness.api.ask(Authenticate(token=b64decode(data["token"]).decode()))
        assert reply.identity.user == "system:serviceaccount:default:robot"


async def test_a_token_that_was_removed_is_made_again() -> None:
    async with start_control_plane("token-secrets") as harness:
        await make_account(harness)
        await harness.client.create(SECRETS, token_secret())
        await harness.settle()
        await harness.client.patch(SECRETS, "robot", "default", {"data": {"token": None}})
        await harness.settle()
        assert "token" in (await harness.client.get(SECRETS, "robot", "default"))["data"]


async def test_a_token_secret_ends_with_its_account() -> None:
    async with start_control_plane("token-secrets") as harness:
        await make_account(harness)
        await harness.client.create(SECRETS, token_secret())
        await harness.client.create(SECRETS, token_secret("orphan", "none"))
        await harness.settle()
        assert await list_secret_names(harness) == ["robot"]
        await harness.client.delete(SERVICEACCOUNTS, "robot", "default")
        await harness.settle()
        assert await list_secret_names(harness) == []


async def test_other_secrets_are_left_alone() -> None:
    async with start_control_plane("token-secrets") as harness:
        await harness.client.create(SECRETS, {"metadata": {"name": "mine", "namespace": "default"}, "type": "Opaque"})
        await harness.settle()
        assert "data" not in await harness.client.get(SECRETS, "mine", "default")


async def test_a_server_without_a_key_leaves_the_secret_empty() -> None:
    async with start_control_plane("token-secrets", tokens=False) as harness:
        await make_account(harness)
        await harness.client.create(SECRETS, token_secret())
        await harness.settle()
        assert "data" not in await harness.client.get(SECRETS, "robot", "default")


async def test_a_token_secret_keeps_a_custom_namespace_and_leaves_the_list_of_its_account() -> None:
    async with start_control_plane("token-secrets") as harness:
        await make_account(harness)
        await harness.client.patch(SERVICEACCOUNTS, "robot", "default", {"secrets": [{"name": "robot"}, {"name": "x"}]})
        await harness.client.create(SECRETS, token_secret() | {"stringData": {"namespace": "custom"}})
        await harness.settle()
        assert b64decode((await harness.client.get(SECRETS, "robot", "default"))["data"]["namespace"]) == b"custom"
        await harness.client.delete(SECRETS, "robot", "default")
        await harness.settle()
        assert (await harness.client.get(SERVICEACCOUNTS, "robot", "default"))["secrets"] == [{"name": "x"}]
