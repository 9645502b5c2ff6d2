"""The node's own credentials for registries: those of ``docker login``, with its credential helpers."""

import asyncio
import contextlib
import json
import os
from pathlib import Path
from typing import Any

from actors.log import Log
from orchestrator.kubelet.images.credentials import HUB, logins_for_image, read_logins, registry_of
from orchestrator.kubelet.runtime.runtime import Login

HELPER_SECONDS = 30.0
HUB_KEY = "https://index.docker.io/v1/"
"""The name of Docker Hub in credential stores."""
TOKEN_USERNAME = "<token>"
"""A helper's user name for an identity token."""

log = Log(name="orchestrator.kubelet")


def docker_config_path() -> Path:
    folder = os.environ.get("DOCKER_CONFIG")
    return (Path(folder) if folder else Path.home() / ".docker") / "config.json"


async def node_logins(image: str, file: Path) -> list[Login]:
    """The credentials for an image in a configuration file. Problems are logged, and another source may help."""
    try:
        if not await asyncio.to_thread(file.exists):
            return []
        config = json.loads(await asyncio.to_thread(file.read_bytes))
        logins = logins_for_image(image, read_logins(config.get("auths")))
        registry = registry_of(image)
        key = HUB_KEY if registry == HUB else registry
        helper = (config.get("credHelpers") or {}).get(key) or config.get("credsStore")
        if helper:
            logins = [*await _query_credential_helper(str(helper), key), *logins]
    except (OSError, ValueError, AttributeError, KeyError, TypeError) as failure:
        log.warning("the node's registry credentials are unusable", file=str(file), reason=str(failure))
        return []
    return logins


async def _query_credential_helper(helper: str, registry: str) -> list[Login]:
    """Ask a credential helper. Raises ``OSError`` if there is no such program, ``ValueError`` for its reply."""
    pipe = asyncio.subprocess.PIPE
    program = await asyncio.create_subprocess_exec(
        f"docker-credential-{helper}", "get", stdin=pipe, stdout=pipe, stderr=pipe
    )
    assert program.stdin is not None
    with contextlib.suppress(RuntimeError):  # uvloop raises this error if the program has already exited.
        program.stdin.write(registry.encode())
    program.stdin.close()
    try:
        async with asyncio.timeout(HELPER_SECONDS):
            output, _ = await program.communicate()
    finally:
        if program.returncode is None:
            program.kill()
    if program.returncode:
        return []  # The helper has no credentials for this registry.
    reply: dict[str, Any] = json.loads(output)
    username, secret = str(reply["Username"]), str(reply["Secret"])
    return [Login("", "", secret) if username == TOKEN_USERNAME else Login(username, secret)]
