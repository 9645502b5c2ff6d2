"""A pull with Docker may take any time while it makes progress."""

import asyncio
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.runtime.docker.images import PULL_SILENCE_SECONDS, DockerPuller
from orchestrator.kubelet.runtime.errors import RuntimeFailure

IMAGE = "registry.test/big:1"


async def pull_with_pauses(*pauses):
    async def pull(name, **options):
        for seconds in pauses:
            await asyncio.sleep(seconds)
            yield {"status": "Downloading"}

    async def inspect(name):
        return {"Id": "sha256:1"}

    docker = SimpleNamespace(images=SimpleNamespace(pull=pull, inspect=inspect))
    return await DockerPuller(docker, IMAGE).pull_image(IMAGE, None)


async def test_a_pull_that_makes_progress_has_no_deadline():
    assert await pull_with_pauses(*[PULL_SILENCE_SECONDS - 1] * 20) == "sha256:1"


async def test_a_pull_without_progress_fails():
    with pytest.raises(RuntimeFailure, match="no progress for 300 s"):
        await pull_with_pauses(1, PULL_SILENCE_SECONDS + 1)
