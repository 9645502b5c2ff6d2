"""The deadline of a pull with Docker, and the name of the pulled image."""

import asyncio
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.runtime.docker.images import PULL_SILENCE_SECONDS, DockerPuller
from orchestrator.kubelet.runtime.errors import RuntimeFailure

IMAGE = "registry.test/big:1"


def build_engine(*pauses):
    tags = []

    async def pull(name, **options):
        for seconds in pauses:
            await asyncio.sleep(seconds)
            yield {"status": "Downloading"}

    async def inspect(name):
        return {"Id": "sha256:1"}

    async def add_tag(name, repository, *, tag):
        tags.append((repository, tag))

    return SimpleNamespace(images=SimpleNamespace(pull=pull, inspect=inspect, tag=add_tag), tags=tags)


async def pull_with_pauses(*pauses):
    return await DockerPuller(build_engine(*pauses), IMAGE).pull_image(IMAGE, None)


async def test_a_pull_that_makes_progress_has_no_deadline():
    assert await pull_with_pauses(*[PULL_SILENCE_SECONDS - 1] * 20) == "sha256:1"


async def test_a_pull_without_progress_fails():
    with pytest.raises(RuntimeFailure, match="no progress for 300 s"):
        await pull_with_pauses(1, PULL_SILENCE_SECONDS + 1)


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("registry.test:5000/web", [("registry.test:5000/web", "latest")]),
        ("registry.test:5000/web:1", [("registry.test:5000/web", "1")]),
        ("web", [("docker.io/library/web", "latest")]),  # Podman would take a short name for a build.
        (f"web@sha256:{'0' * 64}", []),
    ],
)
async def test_an_image_from_a_mirror_is_tagged_with_its_original_name(image, expected):
    docker = build_engine()
    await DockerPuller(docker, image).pull_image("mirror.test/web", None)
    assert docker.tags == expected
