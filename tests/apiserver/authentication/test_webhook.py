from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import server_settings
from tests.apiserver.authentication.test_bootstrap_tokens import review
from tests.apiserver.harness import start_api_server
from tests.apiserver.outside import outside

pytestmark = pytest.mark.real_loop


def known(body: Any) -> Any:
    if body["spec"]["token"] != "good":
        return {"status": {"authenticated": False, "error": "who is that?"}}
    return {"status": {"authenticated": True, "user": {"username": "jane", "groups": ["dev"], "uid": "7"}}}


async def test_a_service_outside_knows_tokens(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        program.answers["/authenticate"] = known
        path = str(program.kubeconfig(tmp_path, "/authenticate"))
        settings = server_settings({"authentication-token-webhook-config-file": path})
        async with start_api_server(ServerConfig(**settings)) as api:
            found = await review(api, "good")
            assert found["user"] == {"username": "jane", "uid": "7", "groups": ["dev", "system:authenticated"]}
            await review(api, "good")
            assert len(program.asked) == 1, "the answer is kept"
            assert (await review(api, "bad"))["error"] == "who is that?"
            program.answers["/authenticate"] = lambda _: {"status": {"authenticated": "yes"}}
            assert "the response is invalid" in (await review(api, "odd"))["error"]
            program.answers.clear()
            assert "the server answered 404" in (await review(api, "worse"))["error"]
