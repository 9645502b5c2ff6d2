"""The runtimes recover from connections that die without an error."""

import asyncio
import tempfile
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime import relist
from orchestrator.kubelet.runtime.docker import engine as docker_engine
from orchestrator.kubelet.runtime.docker.address import find_address
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import LogOptions, RunState
from tests.e2e.containerd import start_containerd
from tests.e2e.images import IMAGE
from tests.kubelet.lossy_relay import start_lossy_relay
from tests.kubelet.runtime.docker_image import import_busybox_image
from tests.kubelet.runtime_conformance import UID, RuntimeKit, create_sandbox, run_container, wait_for_state
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e

FOREVER = ("sh", "-c", "echo up; sleep 1000")


@pytest.fixture(autouse=True)
def missed_events(monkeypatch):
    sources = []
    monkeypatch.setattr(relist, "RELIST_SECONDS", 0.5)
    monkeypatch.setattr(relist, "LIST_SECONDS", 5)
    monkeypatch.setattr(relist, "report_missed_events", lambda source, _: sources.append(source))
    return sources


@asynccontextmanager
async def run_behind_relay(socket, create_runtime, image):
    """Yields a kit with a sandbox, the relay in front of its engine, and the UIDs that the runtime has reported."""
    with tempfile.TemporaryDirectory() as folder:
        path, changed_pods = Path(folder, "relay.sock"), []
        async with start_lossy_relay(path, socket) as relay:
            kit = RuntimeKit(create_runtime(path), image, shell=True, run_forever=FOREVER)
            await kit.runtime.start(changed_pods.append)
            try:
                await create_sandbox(kit)
                yield kit, relay, changed_pods
            finally:
                await kit.runtime.close()
                cleaner = create_runtime(socket)
                await cleaner.remove_pod(UID)
                await cleaner.close()


@pytest.fixture
async def docker(tmp_path, monkeypatch):
    def create_runtime(socket):
        monkeypatch.setenv("DOCKER_HOST", f"unix://{socket}")
        return DockerRuntime(f"test-{tmp_path.name}/node-1", tmp_path)

    image = import_busybox_image()
    async with run_behind_relay(find_address().socket, create_runtime, image) as parts:
        yield parts


async def run_docker(*arguments):
    process = await asyncio.create_subprocess_exec("docker", *arguments, stdout=asyncio.subprocess.DEVNULL)
    assert await process.wait() == 0


async def read_to_end(chunks):
    async with asyncio.timeout(60):
        return [chunk async for chunk in chunks]


async def test_docker_exits_are_noticed_and_the_event_stream_works_again_after_it_died_silently(docker, missed_events):
    kit, relay, changed_pods = docker
    first, second = await run_container(kit, name="first"), await run_container(kit, name="second")
    relay.drop_connections()
    changed_pods.clear()
    await run_docker("kill", first)
    await wait_until(lambda: missed_events == ["docker"] and UID in changed_pods, timeout_seconds=90)
    relister = kit.runtime._watcher.relister
    await wait_until(lambda: kit.runtime._inspect_cache._listening, timeout_seconds=90)
    relister.interval_seconds = 1000
    await run_docker("kill", second)
    await wait_until(lambda: second in relister._announced_exits, description="the exit has its event")


async def test_exits_on_a_working_docker_engine_do_not_count_as_missed(docker, missed_events):
    kit, _, _ = docker
    for number in range(4):
        await wait_for_state(
            kit, await run_container(kit, "sleep", f"0.{3 * number}", name=f"c{number}"), RunState.EXITED
        )
    await run_container(kit, "/missing", name="broken")
    await kit.runtime.remove_pod(UID)
    relister = kit.runtime._watcher.relister
    await wait_until(lambda: not relister._known and not relister._announced_exits)
    assert missed_events == []


async def test_giving_up_on_docker_ends_followed_logs_and_sessions_with_an_error(docker):
    kit, _, _ = docker
    container_id = await run_container(kit)
    log = kit.runtime.logs(container_id, LogOptions(follow=True))
    assert await anext(log) == b"up\n"
    session = await kit.runtime.open_exec(container_id, ["sleep", "1000"], tty=False, stdin=False)
    await kit.runtime._close_client()
    with pytest.raises(RuntimeFailure):
        await read_to_end(log)
    assert await read_to_end(session.output()) == []
    with pytest.raises(RuntimeFailure, match="was closed"):
        await session.wait()
    await session.close()


async def test_closing_the_docker_client_wakes_the_reader_of_a_stream(docker):
    client = docker_engine.DockerEngine().connect()
    async with docker_engine.open_request(client, "events", timeout=None) as response, response:
        await docker_engine.disconnect(client)
        with pytest.raises(RuntimeFailure, match="does not answer"), docker_engine.translate_engine_errors("Failed"):
            await read_to_end(response.content)


async def test_a_command_whose_connection_broke_is_not_reported_as_successful(docker, monkeypatch):
    monkeypatch.setattr("orchestrator.kubelet.runtime.docker.session.EXIT_POLL_SECONDS", (0.1,))
    kit, relay, _ = docker
    session = await kit.runtime.open_exec(await run_container(kit), ["sleep", "1000"], tty=False, stdin=False)
    relay.reset_connections()
    await read_to_end(session.output())
    with pytest.raises(RuntimeFailure, match="still running"):
        await session.wait()
    await session.close()


async def test_a_followed_docker_log_on_a_dead_connection_ends_with_its_container(docker):
    kit, relay, _ = docker
    container_id = await run_container(kit)
    log = kit.runtime.logs(container_id, LogOptions(follow=True))
    assert await anext(log) == b"up\n"
    relay.drop_connections()
    await run_docker("kill", container_id)
    assert await read_to_end(log) == []


async def test_docker_refuses_to_attach_to_a_container_that_has_ended(docker):
    kit, _, _ = docker
    container_id = await run_container(kit, "echo")
    await wait_for_state(kit, container_id, RunState.EXITED)
    with pytest.raises(RuntimeFailure, match="not running"):
        await kit.runtime.attach(container_id, stdin=False)


@pytest.fixture
def engine(tmp_path_factory):
    with start_containerd(tmp_path_factory.mktemp("containerd")) as engine:
        yield engine


async def test_a_dead_connection_to_containerd_is_replaced(tmp_path, engine, monkeypatch):
    from orchestrator.kubelet.runtime.cri import client, runtime

    for module in (client, runtime):
        monkeypatch.setattr(module, "HEALTH_CHECK_SECONDS", 3)

    def create_runtime(socket):
        return runtime.CriRuntime(f"test-{tmp_path.name}/node-1", tmp_path, socket)

    async with run_behind_relay(engine.socket, create_runtime, IMAGE) as (kit, relay, changed_pods):
        container_id = await run_container(kit)
        relay.drop_connections()
        await wait_until(lambda: kit.runtime.problem, timeout_seconds=150)
        changed_pods.clear()
        direct = create_runtime(engine.socket)
        await direct.kill_container(container_id)
        await direct.close()
        await wait_until(lambda: not kit.runtime.problem and UID in changed_pods, timeout_seconds=60)
        await wait_for_state(kit, container_id, RunState.EXITED)
