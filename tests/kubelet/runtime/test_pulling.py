"""Failed pulls on Docker and containerd, whose errors are only text."""

import asyncio
import contextlib
import uuid

import pytest

from orchestrator.kubelet.images.provider import ImageProvider
from orchestrator.kubelet.images.pull_records import PullRecords
from orchestrator.kubelet.runtime.docker.images import read_pulled_names
from orchestrator.kubelet.runtime.docker.podman_names import choose_newest, list_spellings
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.docker.specification import convert_mounts_with_commas
from orchestrator.kubelet.runtime.docker.tool import bind_mount
from orchestrator.kubelet.runtime.errors import ImageFailure
from orchestrator.kubelet.runtime.pulling import is_missing_or_unreachable
from orchestrator.kubelet.runtime.runtime import Login, Logins
from tests.e2e.containerd import add_image, allow_plain_http, start_containerd
from tests.e2e.images import IMAGE, is_podman, require_docker, uses_containerd_store
from tests.e2e.registry import PASSWORD, USER, serve_registry


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        ("pull access denied for web, repository does not exist or may require 'docker login'", True),
        ("manifest for localhost:500/web:503 not found: manifest unknown", True),
        ('Get "https://registry.example/v2/": net/http: TLS handshake timeout', True),
        ("connection refused", True),
        ("lookup registry.example on 127.0.0.53:53: no such host", True),
        ("the Docker engine does not answer: Cannot connect to unix socket [Connection refused]", False),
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
    assert read_pulled_names(inspected, {"DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]]}) is None
    assert read_pulled_names(inspected, {"BuildahVersion": "1.40"}) is None


async def find_logins(name):
    return Logins((Login(USER, PASSWORD),))


async def find_no_logins(name):
    return Logins()


async def is_used_after_failed_pull(provider, image, logins=find_logins):
    try:
        provided = await provider.provide_image(image, "Always", logins)
    except ImageFailure:
        return False
    assert provided.pull_error
    return True


async def check_failed_pulls(runtime, store_local_image, configure_registry=lambda host: None, records=None):
    """Without ``records``, the runtime alone has to know which image came from the registry."""
    provider, failures = ImageProvider(runtime.ensure_image, records), []

    async def list_used_images(logins=find_logins):
        return [image for image in (pulled, local) if await is_used_after_failed_pull(provider, image, logins)]

    async with contextlib.AsyncExitStack() as cleanup:
        cleanup.push_async_callback(runtime.close)
        with serve_registry(uuid.uuid4().hex, failures) as host:
            configure_registry(host)
            pulled, local = f"{host}/team/pulled:1", f"{host}/team/local:1"
            await provider.provide_image(pulled, "Always", find_logins)
            cleanup.push_async_callback(runtime.remove_image, pulled)
            await store_local_image(local)
            cleanup.push_async_callback(runtime.remove_image, local)
            assert await list_used_images(find_no_logins) == [local]
            for status, used_images in ((404, [local]), (429, []), (503, [])):
                failures.append(status)
                assert await list_used_images() == used_images, status
        assert await list_used_images() == [local]


@pytest.mark.e2e
@pytest.mark.real_loop
async def test_only_a_local_image_replaces_a_failed_pull_on_docker(tmp_path):
    require_docker()

    async def tag_image(name):
        process = await asyncio.create_subprocess_exec("docker", "tag", IMAGE, name)
        assert await process.wait() == 0

    knows_origin = not is_podman() and not uses_containerd_store()
    records = None if knows_origin else PullRecords(tmp_path / "pulls")
    await check_failed_pulls(DockerRuntime("test/node-1", tmp_path), tag_image, records=records)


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


@pytest.mark.parametrize("name", ["shop", "library/shop:latest", "docker.io/shop", "localhost/shop:latest"])
def test_podman_stores_a_short_name_under_two_names(name):
    assert list_spellings(name) == ["localhost/shop:latest", "docker.io/library/shop:latest"]


@pytest.mark.parametrize("name", ["ghcr.io/a/shop:1", "localhost:5001/shop:1", "shop@sha256:1", "sha256:" + "a" * 64])
def test_other_names_have_one_spelling(name):
    assert list_spellings(name) == [name]


def test_an_image_that_has_lost_one_spelling_is_the_older_one_whatever_its_date():
    names = list_spellings("shop:1")
    built, pulled = ({"Created": f"202{n}-01-01T00:00:00.123456789Z", "NamesHistory": [names[n]]} for n in (0, 1))
    assert choose_newest([built, pulled], names) is pulled
    assert choose_newest([built, pulled | {"NamesHistory": names}], names) is built


def test_a_helper_container_mounts_a_path_with_a_comma_as_a_bind():
    plain, comma = bind_mount("/usr"), bind_mount("/Doe, Jane")
    converted = convert_mounts_with_commas({"Mounts": [plain, comma]})
    assert converted == {"Mounts": [plain], "Binds": ["/Doe, Jane:/Doe, Jane:ro"]}
