from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from tests.apiserver.authentication.token_review import review_token
from tests.apiserver.external_service import run_external_service
from tests.apiserver.harness import body_of, start_api_server
from tests.apiserver.http.secured_server import start_secured_server

pytestmark = pytest.mark.real_loop


def handle_token_review(body: Any) -> Any:
    if body["spec"]["token"] != "good":
        return {"status": {"authenticated": False, "error": "who is that?"}}
    return {"status": {"authenticated": True, "user": {"username": "jane", "groups": ["dev"], "uid": "7"}}}


async def test_a_service_outside_knows_tokens(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/authenticate"] = handle_token_review
        path = str(service.kubeconfig(tmp_path, "/authenticate"))
        settings = build_server_settings({"authentication-token-webhook-config-file": path})
        async with start_api_server(ServerConfig(**settings)) as api:
            status = await review_token(api, "good")
            assert status["user"] == {"username": "jane", "uid": "7", "groups": ["dev", "system:authenticated"]}
            await review_token(api, "good")
            assert len(service.asked) == 1, "the answer is kept"
            assert (await review_token(api, "bad"))["error"] == "who is that?"
            service.answers["/authenticate"] = lambda _: {"status": {"authenticated": "yes"}}
            assert "the response is invalid" in (await review_token(api, "odd"))["error"]
            service.answers.clear()
            assert "the server answered 404" in (await review_token(api, "worse"))["error"]


async def test_a_revoked_token_is_refused_when_its_answer_has_expired(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/authenticate"] = handle_token_review
        path = str(service.kubeconfig(tmp_path, "/authenticate"))
        settings = build_server_settings({"authentication-token-webhook-config-file": path})
        async with start_secured_server(ServerConfig(**settings)) as server:
            assert (await server.call("good", "/api"))[0] == 200
            service.answers["/authenticate"] = lambda _: {"status": {"authenticated": False}}
            await server.time.advance(121)
            assert (await server.call("good", "/api"))[0] == 401


@pytest.mark.parametrize(("code", "attempts"), [(500, 5), (502, 5), (429, 5), (503, 1), (403, 1)])
async def test_a_transient_failure_is_retried(tmp_path, monkeypatch, code, attempts):
    monkeypatch.setattr("orchestrator.apiserver.webhook_service.RETRY_SECONDS", (0, 0, 0, 0))
    async with run_external_service(tmp_path) as service:
        service.expect("/authenticate", code)
        path = str(service.kubeconfig(tmp_path, "/authenticate"))
        settings = build_server_settings({"authentication-token-webhook-config-file": path})
        async with start_api_server(ServerConfig(**settings)) as api:
            assert f"answered {code}" in (await review_token(api, "good"))["error"]
    assert [body["apiVersion"] for _, body in service.asked] == ["authentication.k8s.io/v1beta1"] * attempts


async def test_a_token_counts_only_for_the_audiences_that_the_webhook_confirms(tmp_path):
    status = {"authenticated": True, "user": {"username": "jane", "uid": None}, "audiences": ["vault"], "error": None}
    async with run_external_service(tmp_path) as service:
        service.answers["/authenticate"] = lambda _: {"status": status}
        path = str(service.kubeconfig(tmp_path, "/authenticate"))
        config = ServerConfig(**build_server_settings({"authentication-token-webhook-config-file": path}))
        async with start_secured_server(config) as server:
            spec = {"token": "for-vault", "audiences": ["vault", "other"]}
            review = await server.api.create("tokenreviews", {"spec": spec}, namespace="")
            assert body_of(review)["status"]["audiences"] == ["vault"]
            assert (await server.call("for-vault", "/api"))[0] == 401
        assert [body["spec"]["audiences"] for _, body in service.asked] == [spec["audiences"], list(config.audiences)]
