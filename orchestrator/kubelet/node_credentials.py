"""The node's own credentials for registries: those of ``docker login``, with its credential helpers."""

from __future__ import annotations

import asyncio
import json
import os
from pathlib import Path
from typing import Any

from actors.log import Log
from orchestrator.kubelet.credentials import HUB, matching, read_logins, registry_of
from orchestrator.kubelet.runtime.runtime import Login

HELPER_SECONDS = 30.0
HUB_KEY = "https://index.docker.io/v1/"
"""The name of Docker Hub in credential stores."""
TOKEN = "<token>"
"""A helper's user name for an identity token."""

log = Log(name="orchestrator.kubelet")


def config_file() -> Path:
    folder = os.environ.get("DOCKER_CONFIG")
    return (Path(folder) if folder else Path.home() / ".docker") / "config.json"


async def node_logins(image: str, file: Path) -> list[Login]:
    """The credentials for an image in a configuration file. Problems are logged, and another source may help."""
    try:
        if not await asyncio.to_thread(file.exists):
            return []
        config = json.loads(await asyncio.to_thread(file.read_bytes))
        found = matching(image, read_logins(config.get("auths")))
        registry = registry_of(image)
        key = HUB_KEY if registry == HUB else registry
        helper = (config.get("credHelpers") or {}).get(key) or config.get("credsStore")
        if helper:
            found = [*await _ask(str(helper), key), *found]
    except (OSError, ValueError, AttributeError) as failure:
        log.warning("the node's registry credentials are unusable", file=str(file), reason=str(failure))
        return []
    return found


async def _ask(helper: str, registry: str) -> list[Login]:
    """Ask a credential helper. Raises ``OSError`` if there is no such program, ``ValueError`` for its reply."""
    pipe = asyncio.subprocess.PIPE
    program = await asyncio.create_subprocess_exec(
        f"docker-credential-{helper}", "get", stdin=pipe, stdout=pipe, stderr=pipe
    )
    try:
        async with asyncio.timeout(HELPER_SECONDS):
            output, _ = await program.communicate(registry.encode())
    finally:
        if program.returncode is None:
            program.kill()
    if program.returncode:
        return []  # The helper has no credentials for this registry.
    answer: dict[str, Any] = json.loads(output)
    username, secret = str(answer["Username"]), str(answer["Secret"])
    return [Login("", "", secret) if username == TOKEN else Login(username, secret)]
