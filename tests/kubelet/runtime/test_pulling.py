"""Failed pulls on Docker and containerd, whose errors are only text."""

from __future__ import annotations

import asyncio
import contextlib
import uuid

import pytest

from orchestrator.kubelet.runtime.docker.images import read_pulled_names
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.errors import ImageFailure, OnlyLocalImage
from orchestrator.kubelet.runtime.pulling import is_missing_or_unreachable
from orchestrator.kubelet.runtime.runtime import Login, Logins
from tests.e2e.containerd import add_image, allow_plain_http, start_containerd
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.registry import PASSWORD, USER, serve_registry


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        ("pull access denied for web, repository does not exist or may require 'docker login'", True),
        ("manifest for localhost:500/web:503 not found: manifest unknown", True),
        ('Get "https://registry.example/v2/": net/http: TLS handshake timeout', True),
        ("toomanyrequests: You have reached your pull rate limit", False),
        ('Head "https://registry.example/v2/web/manifests/1": received unexpected HTTP status: 503 Unavailable', False),
        ("pinging container registry registry.example: invalid status code from registry 502 (Bad Gateway)", False),
        ("write /var/lib/docker/tmp/layer: no space left on device", False),
        ("the Docker engine did not answer in time", False),
    ],
)
def test_errors_are_classified(error, expected):
    assert is_missing_or_unreachable(error) is expected


def test_a_digest_proves_a_pull_only_in_the_classic_image_store():
    inspected = {"RepoDigests": ["web@sha256:1"]}
    assert read_pulled_names(inspected, {"DriverStatus": [["Backing Filesystem", "extfs"]]}) == ["web@sha256:1"]
    assert read_pulled_names(inspected, {"DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]]}) == []
    assert read_pulled_names(inspected, {"BuildahVersion": "1.40"}) == []


async def find_logins(name):
    return Logins((Login(USER, PASSWORD),))


async def assert_pull_fails(runtime, image, error_type, logins=find_logins):
    with pytest.raises(ImageFailure) as raised:
        await runtime.ensure_image(image, "Always", logins)
    assert type(raised.value) is error_type, raised.value.message


async def check_failed_pulls(runtime, store_local_image, configure_registry=lambda host: None):
    failures = []
    async with contextlib.AsyncExitStack() as cleanup:
        cleanup.push_async_callback(runtime.close)
        with serve_registry(uuid.uuid4().hex, failures) as host:
            configure_registry(host)
            pulled, local = f"{host}/team/pulled:1", f"{host}/team/local:1"
            await runtime.ensure_image(pulled, "Always", find_logins)
            cleanup.push_async_callback(runtime.remove_image, pulled)
            await store_local_image(local)
            cleanup.push_async_callback(runtime.remove_image, local)
            await assert_pull_fails(runtime, pulled, ImageFailure, logins=None)
            await assert_pull_fails(runtime, local, OnlyLocalImage, logins=None)
            for status, local_error in ((404, OnlyLocalImage), (429, ImageFailure), (503, ImageFailure)):
                failures.append(status)
                await assert_pull_fails(runtime, pulled, ImageFailure)
                await assert_pull_fails(runtime, local, local_error)
        await assert_pull_fails(runtime, pulled, ImageFailure)
        await assert_pull_fails(runtime, local, OnlyLocalImage)


@pytest.mark.e2e
@pytest.mark.real_loop
async def test_only_a_local_image_replaces_a_failed_pull_on_docker(tmp_path):
    require_docker()

    async def tag_image(name):
        process = await asyncio.create_subprocess_exec("docker", "tag", IMAGE, name)
        assert await process.wait() == 0

    await check_failed_pulls(DockerRuntime("test/node-1", tmp_path), tag_image)


@pytest.fixture
def containerd(tmp_path_factory):
    with start_containerd(tmp_path_factory.mktemp("containerd")) as containerd:
        yield containerd


@pytest.mark.e2e
@pytest.mark.real_loop
async def test_only_a_local_image_replaces_a_failed_pull_on_containerd(tmp_path, containerd):
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    runtime = CriRuntime("test/node-1", tmp_path, containerd.socket)
    await check_failed_pulls(
        runtime, lambda name: add_image(containerd.socket, name), lambda host: allow_plain_http(containerd.socket, host)
    )
