"""The built-in images run on Docker and containerd, without a registry."""

import uuid

import pytest

from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.pulling import is_built_in
from orchestrator.kubelet.runtime.runtime import ContainerConfig, LogOptions
from tests.e2e.containerd import start_containerd
from tests.e2e.images import require_docker
from tests.kubelet.runtime_conformance import UID, RuntimeKit, create_sandbox, read_log, start_runtime
from tests.support.polling import wait_until


def test_only_the_names_of_podium_are_built_in():
    assert all(map(is_built_in, ("podium/web", "docker.io/podium/sh:2", "podium.dev/web:latest")))
    assert not any(map(is_built_in, ("web", "podium/other", "registry.test/podium/web", "podium/web@sha256:12")))


@pytest.fixture(params=["docker", "cri"])
def containerd(request, tmp_path_factory):
    if request.param == "docker":
        require_docker()
        yield None
    else:
        with start_containerd(tmp_path_factory.mktemp("containerd")) as containerd:
            yield containerd


@pytest.mark.nightly
@pytest.mark.e2e
@pytest.mark.real_loop
async def test_the_images_are_built_and_run(tmp_path, containerd):
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    tag = uuid.uuid4().hex
    owner, images = f"test-{tag}/node-1", []
    runtime = CriRuntime(owner, tmp_path, containerd.socket) if containerd else DockerRuntime(owner, tmp_path)
    kit = RuntimeKit(runtime, "", shell=True)

    async def run_and_read_log(name, *args):
        images.append(f"podium/{name}:{tag}")
        image_id = await runtime.ensure_image(images[-1], "Always")
        container = await runtime.create_container(UID, ContainerConfig(name, 0, images[-1], image_id, args=args))
        await runtime.start_container(container)
        return await wait_until(lambda: read_log(kit, container, LogOptions()), timeout_seconds=60, description=name)

    await start_runtime(kit)
    try:
        await create_sandbox(kit)
        assert b"listens on" in await run_and_read_log("web")
        assert await run_and_read_log("sh", "-c", "echo abc | tr a-z A-Z") == b"ABC\n"
    finally:
        await runtime.remove_pod(UID)
        for image in images:
            await runtime.remove_image(image)
        await runtime.close()
