"""Webhook authorizers in a chain with others."""

from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.authorization.access_review import build_review_spec
from orchestrator.apiserver.authorization.authorizer import add_selectors
from orchestrator.apiserver.authorization.modes import parse_authorization_modes
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.client.protocol import Identity, Verb
from tests.apiserver.authorization.callers import as_remote_user, config_with_webhook
from tests.apiserver.authorization.rules import parse_request
from tests.apiserver.external_service import run_external_service
from tests.apiserver.harness import body_of, request, start_api_server
from tests.apiserver.http.secured_server import start_secured_server
from tests.apiserver.registry.claims import GPU, create_allocated_claim, device_entry, patch_claim_status

pytestmark = pytest.mark.real_loop
RBAC = {"type": "RBAC", "name": "rbac"}


def decide_by_user(body: Any) -> Any:
    """Allows jane everything, denies joe, and has no opinion about others."""
    name = body["spec"]["user"]
    return {"status": {"allowed": name == "jane", "denied": name == "joe", "reason": f"I know {name}"}}


async def test_a_webhook_allows_denies_or_leaves_it_to_others(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = decide_by_user
        async with start_api_server(config_with_webhook(service, tmp_path, RBAC)) as api:
            get = request(Verb.GET, "serviceaccounts", "default")
            assert (await as_remote_user(api, "jane").ask(get)).code == 200
            assert (await as_remote_user(api, "jane").ask(get)).code == 200
            assert len(service.asked) == 1, "the answer is kept"
            attributes = service.asked[0][1]["spec"]["resourceAttributes"]
            assert attributes == {
                "namespace": "default",
                "verb": "get",
                "version": "v1",
                "resource": "serviceaccounts",
                "name": "default",
            }
            refused = await as_remote_user(api, "joe", "system:authenticated").ask(get)
            assert body_of(refused)["message"].endswith('in the namespace "default": I know joe')
            assert (await as_remote_user(api, "jim").ask(get)).code == 403
            assert (await as_remote_user(api, "root", "system:masters").ask(get)).code == 200
            assert len(service.asked) == 3, "superusers are not asked about"


@pytest.mark.parametrize(
    ("user", "decision"),
    [("jane", {"allowed": True}), ("joe", {"allowed": False, "denied": True}), ("jim", {"allowed": False})],
)
async def test_a_review_distinguishes_a_denial_from_no_opinion(tmp_path: Path, user: str, decision: Any) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = decide_by_user
        async with start_api_server(config_with_webhook(service, tmp_path, RBAC)) as api:
            spec = {"user": user, "resourceAttributes": {"verb": "get", "resource": "pods"}}
            review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
            response = await api.ask(request(Verb.CREATE, "subjectaccessreviews", body=review, namespace=""))
            prefix = "w: " if user == "jim" else ""  # Several authorizers can have no opinion, so each is named.
            assert body_of(response)["status"] == {**decision, "reason": f"{prefix}I know {user}"}


async def test_a_webhook_decides_about_the_parts_of_a_claims_status(tmp_path: Path) -> None:
    def all_but_binding(body: Any) -> Any:
        return {"status": {"allowed": body["spec"]["resourceAttributes"]["subresource"] != "binding", "reason": "no"}}

    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = all_but_binding
        async with start_api_server(config_with_webhook(service, tmp_path, RBAC)) as api:
            await create_allocated_claim(api)
            assert (await patch_claim_status(as_remote_user(api, "jane"), devices=[device_entry(GPU)])).code == 200
            attributes = service.asked[-1][1]["spec"]["resourceAttributes"]
            assert (attributes["verb"], attributes["subresource"], attributes["name"]) == (
                "arbitrary-node:patch",
                "driver",
                GPU,
            )
            refused = await patch_claim_status(as_remote_user(api, "jane"), allocation=None, devices=None)
            assert refused.code == 422
            assert body_of(refused)["message"].endswith("at the cluster scope: w: no")


async def test_conditions_decide_which_requests_reach_the_webhook(tmp_path: Path) -> None:
    conditions = [{"expression": "has(request.resourceAttributes) && request.resourceAttributes.verb != 'get'"}]
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = decide_by_user
        async with start_api_server(config_with_webhook(service, tmp_path, matchConditions=conditions)) as api:
            assert (await as_remote_user(api, "jane").ask(request(Verb.GET, "serviceaccounts", "default"))).code == 403
            assert not service.asked
            assert (await as_remote_user(api, "jane").list("serviceaccounts")).code == 200


@pytest.mark.parametrize(("policy", "code"), [("NoOpinion", 200), ("Deny", 500)])
async def test_the_failure_policy_decides_without_an_answer(tmp_path: Path, policy: str, code: int) -> None:
    always = {"type": "AlwaysAllow", "name": "all"}
    async with (
        run_external_service(tmp_path) as service,
        start_api_server(config_with_webhook(service, tmp_path, always, failurePolicy=policy)) as api,
    ):
        assert (await as_remote_user(api, "jane").list("pods")).code == code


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
    async with run_external_service(tmp_path) as service:
        with pytest.raises(ValueError) as refused:  # noqa: PT011 - the message is compared below
            config_with_webhook(service, tmp_path, **more)
        assert why in str(refused.value)


async def test_a_failing_match_condition_counts_as_a_failure_of_the_webhook(tmp_path):
    fields = {
        "failurePolicy": "Deny",
        "matchConditions": [{"expression": "true"}, {"expression": "request.extra['absent'] == []"}],
    }
    async with run_external_service(tmp_path) as service:
        config = config_with_webhook(service, tmp_path, {"type": "AlwaysAllow", "name": "all"}, **fields)
        async with start_api_server(config) as api:
            assert (await as_remote_user(api, "jane").list("pods")).code == 500
        assert not service.asked


def test_a_review_has_the_path_or_the_field_selector_and_no_empty_fields():
    selector = {"requirements": [{"key": "a", "operator": "In", "values": ["b"]}]}
    pods = {"verb": "list", "version": "v1", "resource": "pods", "fieldSelector": selector}
    assert [build_review_spec(Identity("jane"), parse_request(text)) for text in ("get /logs", "list pods?a=b")] == [
        {"user": "jane", "nonResourceAttributes": {"path": "/logs", "verb": "get"}},
        {"user": "jane", "resourceAttributes": pods},
    ]


async def test_a_webhook_is_not_asked_about_components_or_after_a_decision(tmp_path):
    async with run_external_service(tmp_path) as service:
        modes = parse_authorization_modes("RBAC,Webhook", str(service.kubeconfig(tmp_path, "/authorize")), 0, 0, "v1")
        async with start_api_server(ServerConfig(authorizers=modes)) as api:
            assert (await as_remote_user(api, "system:kube-scheduler").list("pods")).code == 200
            assert (await api.as_("component").list("pods")).code == 403
        assert not service.asked


async def test_a_changed_decision_applies_when_the_old_decision_has_expired(tmp_path: Path) -> None:
    async with (
        run_external_service(tmp_path) as service,
        start_secured_server(config_with_webhook(service, tmp_path, RBAC)) as server,
    ):
        jane, get = as_remote_user(server.api, "jane"), request(Verb.GET, "serviceaccounts", "default")
        for allowed, code in ((True, 200), (False, 403), (True, 200)):
            service.answers["/authorize"] = lambda _, allowed=allowed: {"status": {"allowed": allowed}}
            assert (await jane.ask(get)).code == code
            await server.time.advance(301)


@pytest.mark.parametrize(
    ("flags", "version", "field"), [({}, "v1beta1", "group"), ({"authorization-webhook-version": "v1"}, "v1", "groups")]
)
async def test_a_review_has_the_version_of_the_flag(tmp_path, flags, version, field):
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = decide_by_user
        path = str(service.kubeconfig(tmp_path, "/authorize"))
        flags = flags | {"authorization-mode": "RBAC,Webhook", "authorization-webhook-config-file": path}
        async with start_api_server(ServerConfig(**build_server_settings(flags))) as api:
            await as_remote_user(api, "jane", "dev").ask(request(Verb.GET, "serviceaccounts", "default"))
    [(_, review)] = service.asked
    assert (review["apiVersion"], review["spec"][field]) == (f"authorization.k8s.io/{version}", ["dev"])


async def test_a_denial_with_null_fields_stops_the_chain(tmp_path):
    conditions = [{"expression": "request.resourceAttributes.subresource == '' && request.uid == ''"}]
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = lambda _: {
            "spec": None,
            "status": {"allowed": None, "denied": True, "reason": None},
        }
        config = config_with_webhook(
            service,
            tmp_path,
            {"type": "AlwaysAllow", "name": "all"},
            failurePolicy="NoOpinion",
            matchConditions=conditions,
        )
        async with start_api_server(config) as api:
            assert (await as_remote_user(api, "jane").list("secrets")).code == 403


def test_a_review_has_both_selectors():
    attributes = add_selectors(parse_request("list pods"), "a=b,c!=d", "team=a,!old,size>1")
    requested = build_review_spec(Identity("jane", ()), attributes)["resourceAttributes"]
    assert requested["fieldSelector"]["requirements"] == [
        {"key": "a", "operator": "In", "values": ["b"]},
        {"key": "c", "operator": "NotIn", "values": ["d"]},
    ]
    assert requested["labelSelector"]["requirements"] == [
        {"key": "old", "operator": "DoesNotExist"},
        {"key": "team", "operator": "In", "values": ["a"]},
    ]
