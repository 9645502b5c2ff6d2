"""Configuration files of authentication and authorization are read again when they change."""

from pathlib import Path
from typing import Any

import jwt
import yaml

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.apiserver.reloading import CHECK_SECONDS
from orchestrator.client.protocol import Identity
from tests.apiserver.authentication.issuer import SHARED_SECRET
from tests.apiserver.authentication.token_review import review_token
from tests.apiserver.harness import ApiServerHarness, start_api_server

RELOAD_SECONDS = CHECK_SECONDS + 0.1
"""After this time a changed file was read."""
ALL, NODE, RBAC = ({"type": mode, "name": mode.lower()} for mode in ("AlwaysAllow", "Node", "RBAC"))
JWT = {
    "issuer": {"url": "https://login.example.com", "audiences": ["podium"]},
    "claimMappings": {"username": {"claim": "sub", "prefix": ""}},
}


def write_config(path: Path, kind: str, **fields: Any) -> None:
    path.write_text(yaml.safe_dump({"apiVersion": "apiserver.config.k8s.io/v1", "kind": kind, **fields}))


def config_from_files(**files: Path) -> ServerConfig:
    return ServerConfig(**build_server_settings({f"{name}-config": str(path) for name, path in files.items()}))


def as_jane(api: ApiServerHarness) -> ApiServerHarness:
    return ApiServerHarness(api.system, api.api, Identity("jane", (), remote=True))


async def test_changed_authorizers_decide(tmp_path: Path) -> None:
    path = tmp_path / "authorization.yaml"
    write_config(path, "AuthorizationConfiguration", authorizers=[RBAC])
    async with start_api_server(config_from_files(authorization=path)) as api:
        assert (await as_jane(api).list("pods")).code == 403
        write_config(path, "AuthorizationConfiguration", authorizers=[RBAC, ALL])
        await api.system.clock.sleep(RELOAD_SECONDS)
        assert (await as_jane(api).list("pods")).code == 200
        for wrong in ([ALL], [], [RBAC, {"type": "Magic", "name": "m"}]):
            write_config(path, "AuthorizationConfiguration", authorizers=wrong)
            await api.system.clock.sleep(RELOAD_SECONDS)
            assert (await as_jane(api).list("pods")).code == 200, "a wrong file changes nothing"
        path.unlink()
        await api.system.clock.sleep(RELOAD_SECONDS)
        write_config(path, "AuthorizationConfiguration", authorizers=[RBAC])
        await api.system.clock.sleep(RELOAD_SECONDS)
        assert (await as_jane(api).list("pods")).code == 403


async def test_an_issuer_that_is_added_is_known(tmp_path: Path) -> None:
    path = tmp_path / "authentication.yaml"
    token = jwt.encode({"iss": "https://login.example.com"}, SHARED_SECRET, "HS256")
    write_config(path, "AuthenticationConfiguration", jwt=[])
    async with start_api_server(config_from_files(authentication=path)) as api:

        async def is_known() -> bool:
            """The issuer refuses the algorithm before it needs a key."""
            return "unsupported signing algorithm" in (await review_token(api, token))["error"]

        assert not await is_known()
        write_config(path, "AuthenticationConfiguration", jwt=[JWT], anonymous={"enabled": False})
        await api.system.clock.sleep(RELOAD_SECONDS)
        assert not await is_known(), "the rule for anonymous callers needs a restart"
        write_config(path, "AuthenticationConfiguration", jwt=[JWT])
        await api.system.clock.sleep(RELOAD_SECONDS)
        assert await is_known()
