"""What a service account token says of the objects that it is bound to."""

import jwt
import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.frontend_messages import Authenticate
from orchestrator.client.kinds import NODES, PODS, SERVICEACCOUNTS
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane


async def request_bound_token(harness: ControlPlaneHarness, kind: str, name: str) -> str:
    spec = {"boundObjectRef": {"kind": kind, "apiVersion": "v1", "name": name}}
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
    token_request: Object = await harness.client.create_sub(SERVICEACCOUNTS, "default", "default", "token", body)
    token: str = token_request["status"]["token"]
    return token


async def test_a_token_of_a_pod_names_its_node_with_the_uid() -> None:
    async with start_control_plane() as harness:
        await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        node = await harness.client.create(NODES, {"metadata": {"name": "n"}})
        spec = {"nodeName": "n", "containers": [{"name": "c", "image": "x"}]}
        await harness.client.create(PODS, {"metadata": {"name": "p", "namespace": "default"}, "spec": spec})
        token = await request_bound_token(harness, "Pod", "p")
        extra = (await harness.api.ask(Authenticate(token=token))).identity.extra
        assert extra["authentication.kubernetes.io/node-name"] == ["n"]
        assert extra["authentication.kubernetes.io/node-uid"] == [node["metadata"]["uid"]]
        await harness.client.delete(NODES, "n")
        assert (
            await harness.api.ask(Authenticate(token=token))
        ).identity.user == "system:serviceaccount:default:default"


async def test_a_token_of_a_node_ends_with_it() -> None:
    async with start_control_plane() as harness:
        await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        await harness.client.create(NODES, {"metadata": {"name": "n"}})
        token = await request_bound_token(harness, "Node", "n")
        assert (
            await harness.api.ask(Authenticate(token=token))
        ).identity.user == "system:serviceaccount:default:default"
        await harness.client.delete(NODES, "n")
        assert (await harness.api.ask(Authenticate(token=token))).identity is None


@pytest.mark.parametrize(
    ("spec", "lifetime"),
    [
        ({}, 365 * 86400),
        ({"expirationSeconds": 3600}, 3600),
        ({"audiences": ["vault"]}, 3607),
        ({"boundObjectRef": None}, 3607),
    ],
)
async def test_only_the_default_token_of_a_pod_lasts_a_year(spec: Object, lifetime: int) -> None:
    async with start_control_plane() as harness:
        await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        pod = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "x"}]}}
        await harness.client.create(PODS, pod, "default")
        spec = {"expirationSeconds": 3607, "boundObjectRef": {"kind": "Pod", "apiVersion": "v1", "name": "p"}} | spec
        status = (await harness.client.create_sub(SERVICEACCOUNTS, "default", "default", "token", {"spec": spec}))[
            "status"
        ]
        claims = jwt.decode(status["token"], options={"verify_signature": False})
        assert claims["exp"] - claims["iat"] == lifetime
        refresh_by = claims["iat"] + spec["expirationSeconds"]
        assert parse_time(status["expirationTimestamp"]) == refresh_by
        assert claims["kubernetes.io"].get("warnafter") == (refresh_by if lifetime > 3607 else None)


async def test_a_request_with_the_uid_of_another_account_is_refused():
    async with start_control_plane() as harness:
        await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        body = {"metadata": {"uid": "deleted"}, "spec": {}}
        with pytest.raises(StatusError, match="does not match the UID of the service account"):
            await harness.client.create_sub(SERVICEACCOUNTS, "default", "default", "token", body)


async def test_the_answer_has_the_uid_of_the_account():
    async with start_control_plane() as harness:
        account = await harness.client.create(SERVICEACCOUNTS, {"metadata": {"name": "a", "namespace": "default"}})
        answer = await harness.client.create_sub(SERVICEACCOUNTS, "a", "default", "token", {"spec": {}})
    assert answer["metadata"]["uid"] == account["metadata"]["uid"]
