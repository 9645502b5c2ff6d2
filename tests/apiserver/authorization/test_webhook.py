"""Webhook authorizers in a chain with others."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from orchestrator.apiserver.authorization.configuration import load_authorization_config
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Identity, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, request, start_api_server
from tests.apiserver.outside import Outside, outside
from tests.apiserver.registry.test_claim_status import GPU, allocated_claim, change, report

pytestmark = pytest.mark.real_loop
RBAC = {"type": "RBAC", "name": "rbac"}


def user(api: ApiServerHarness, name: str, *groups: str) -> ApiServerHarness:
    return ApiServerHarness(api.system, api.api, Identity(name, groups, remote=True))


def config(program: Outside, folder: Path, *others: Any, **more: Any) -> ServerConfig:
    connection = {"type": "KubeConfigFile", "kubeConfigFile": str(program.kubeconfig(folder, "/authorize"))}
    webhook = {
        "timeout": "3s",
        "subjectAccessReviewVersion": "v1",
        "failurePolicy": "NoOpinion",
        "connectionInfo": connection,
        "matchConditionSubjectAccessReviewVersion": "v1",
        **more,
    }
    entries = [{"type": "Webhook", "name": "w", "webhook": webhook}, *others]
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration"}
    (folder / "authz.yaml").write_text(yaml.safe_dump({**head, "authorizers": entries}))
    return ServerConfig(authorizers=load_authorization_config(folder / "authz.yaml"))


def rule(body: Any) -> Any:
    """Allows jane everything, denies joe, and has no opinion about others."""
    name = body["spec"]["user"]
    return {"status": {"allowed": name == "jane", "denied": name == "joe", "reason": f"I know {name}"}}


async def test_a_webhook_allows_denies_or_leaves_it_to_others(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        program.answers["/authorize"] = rule
        async with start_api_server(config(program, tmp_path, RBAC)) as api:
            get = request(Verb.GET, "serviceaccounts", "default")
            assert (await user(api, "jane").ask(get)).code == 200
            assert (await user(api, "jane").ask(get)).code == 200
            assert len(program.asked) == 1, "the answer is kept"
            attributes = program.asked[0][1]["spec"]["resourceAttributes"]
            assert attributes == {
                "namespace": "default",
                "verb": "get",
                "version": "v1",
                "resource": "serviceaccounts",
                "name": "default",
            }
            refused = await user(api, "joe", "system:authenticated").ask(get)
            assert body_of(refused)["message"].endswith('in the namespace "default": I know joe')
            assert (await user(api, "jim").ask(get)).code == 403
            assert (await user(api, "root", "system:masters").ask(get)).code == 200
            assert len(program.asked) == 3, "superusers are not asked about"
            spec = {"user": "jane", "resourceAttributes": {"verb": "get", "resource": "pods"}}
            review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
            answer = await api.ask(request(Verb.CREATE, "subjectaccessreviews", body=review, namespace=""))
            assert body_of(answer)["status"] == {"allowed": True, "reason": "I know jane"}


async def test_a_webhook_decides_about_the_parts_of_a_claims_status(tmp_path: Path) -> None:
    def all_but_binding(body: Any) -> Any:
        return {"status": {"allowed": body["spec"]["resourceAttributes"]["subresource"] != "binding", "reason": "no"}}

    async with outside(tmp_path) as program:
        program.answers["/authorize"] = all_but_binding
        async with start_api_server(config(program, tmp_path, RBAC)) as api:
            await allocated_claim(api)
            assert (await change(user(api, "jane"), devices=[report(GPU)])).code == 200
            asked = program.asked[-1][1]["spec"]["resourceAttributes"]
            assert (asked["verb"], asked["subresource"], asked["name"]) == ("arbitrary-node:patch", "driver", GPU)
            refused = await change(user(api, "jane"), allocation=None, devices=None)
            assert refused.code == 422
            assert body_of(refused)["message"].endswith("at the cluster scope: no")


async def test_conditions_decide_who_is_asked(tmp_path: Path) -> None:
    conditions = [{"expression": "has(request.resourceAttributes) && request.resourceAttributes.verb != 'get'"}]
    async with outside(tmp_path) as program:
        program.answers["/authorize"] = rule
        async with start_api_server(config(program, tmp_path, matchConditions=conditions)) as api:
            assert (await user(api, "jane").ask(request(Verb.GET, "serviceaccounts", "default"))).code == 403
            assert not program.asked
            assert (await user(api, "jane").list("serviceaccounts")).code == 200


@pytest.mark.parametrize(("policy", "code"), [("NoOpinion", 200), ("Deny", 403)])
async def test_the_failure_policy_decides_without_an_answer(tmp_path: Path, policy: str, code: int) -> None:
    always = {"type": "AlwaysAllow", "name": "all"}
    async with (
        outside(tmp_path) as program,
        start_api_server(config(program, tmp_path, always, failurePolicy=policy)) as api,
    ):
        assert (await user(api, "jane").list("pods")).code == code


@pytest.mark.parametrize(
    ("more", "why"),
    [
        ({"timeout": "31s"}, "timeout: must be > 0s and <= 30s"),
        ({"timeout": "soon"}, "timeout: invalid duration"),
        ({"failurePolicy": "Ignore"}, "failurePolicy: expected NoOpinion or Deny"),
        ({"connectionInfo": {"type": "InClusterConfig"}}, "expected the type KubeConfigFile"),
        ({"matchConditions": [{"expression": "request."}]}, "matchConditions[0].expression"),
        ({"retries": 1}, "unknown field `retries`"),
    ],
)
async def test_a_wrong_configuration_is_refused(tmp_path: Path, more: dict[str, Any], why: str) -> None:
    async with outside(tmp_path) as program:
        with pytest.raises(ValueError) as refused:  # noqa: PT011 - the message is compared below
            config(program, tmp_path, **more)
        assert why in str(refused.value)
