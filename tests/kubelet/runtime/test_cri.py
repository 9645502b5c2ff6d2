"""The cri runtime, with a containerd of the tests' own."""

import asyncio
import contextlib
import os
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from orchestrator.kubelet.runtime.errors import ExecTimeout, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerConfig, LogOptions, RunState, SandboxConfig
from orchestrator.kubelet.settings import LogRotation
from tests.e2e.containerd import Containerd, add_image, start_containerd
from tests.e2e.images import IMAGE
from tests.kubelet.runtime_conformance import (
    COMMON_GUARANTEES,
    REAL_PROGRAM_GUARANTEES,
    UID,
    Guarantee,
    RuntimeKit,
    a_command_without_a_terminal_outlives_its_session,
    a_session_ends_with_its_program_even_if_input_is_left,
    create_sandbox,
    find_container,
    read_log,
    run_container,
    start_runtime,
    wait_for_state,
)
from tests.support.polling import wait_until

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

pytestmark = pytest.mark.e2e

FOREVER = ("sh", "-c", "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done")


@pytest.fixture(scope="module")
def engine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Containerd]:
    with start_containerd(tmp_path_factory.mktemp("containerd")) as engine:
        yield engine


@pytest.fixture
def socket(engine: Containerd) -> Path:
    return engine.socket


@pytest.fixture
async def runtime(tmp_path: Path, socket: Path, request) -> AsyncIterator[CriRuntime]:
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    runtime = CriRuntime(f"test-{tmp_path.name}/node-1", tmp_path, socket, **getattr(request, "param", {}))
    yield runtime
    for pod in await runtime.pods():
        await runtime.remove_pod(pod.uid)
    await runtime.close()


@pytest.fixture
def kit(runtime: CriRuntime) -> RuntimeKit:
    return RuntimeKit(runtime, IMAGE, shell=True, run_forever=FOREVER)


UNSUPPORTED_GUARANTEE = a_session_ends_with_its_program_even_if_input_is_left
"""Not kept with containerd: it stops reading a connection while one of its streams is full, and then every other time
does not report the end."""


@pytest.mark.parametrize(
    "promise",
    [guarantee for guarantee in COMMON_GUARANTEES + REAL_PROGRAM_GUARANTEES if guarantee is not UNSUPPORTED_GUARANTEE],
    ids=lambda guarantee: guarantee.__name__,
)
async def test_it_passes_the_conformance_suite(promise: Guarantee, kit: RuntimeKit) -> None:
    if promise is a_command_without_a_terminal_outlives_its_session:
        version = subprocess.check_output(["containerd", "--version"], text=True)  # noqa: ASYNC221
        if "containerd/v2" in version:
            pytest.skip("containerd 2 kills a command whose client has disconnected")
    await promise(kit)


async def test_pods_start_after_the_image_of_sandboxes_was_removed(kit: RuntimeKit, runtime: CriRuntime) -> None:
    await runtime.start(lambda uid: None)
    [name] = [name for image in await runtime.images() for name in image.names if "pause:" in name]
    await runtime.remove_image(name)
    await create_sandbox(kit)
    await wait_for_state(kit, await run_container(kit), RunState.RUNNING)


async def test_a_restarted_kubelet_adopts_its_own_pods_alone(kit: RuntimeKit, tmp_path: Path, socket: Path) -> None:
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    before = await wait_for_state(kit, container_id, RunState.RUNNING)
    await kit.runtime.close()
    changed_uids: list[str] = []
    await kit.runtime.start(changed_uids.append)
    assert await find_container(kit, container_id) == before
    other = CriRuntime("somebody-else", tmp_path, socket)
    assert await other.pods() == []
    await other.close()
    await kit.runtime.kill_container(container_id)
    await wait_until(lambda: UID in changed_uids, timeout_seconds=5)
    await run_container(kit, attempt=1)


async def test_containers_outlive_a_runtime_that_is_killed(
    kit: RuntimeKit, runtime: CriRuntime, engine: Containerd
) -> None:
    async def wait_for_runtime_state(is_down: bool) -> None:
        await wait_until(lambda: bool(runtime.problem) is is_down)

    await runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    before = await wait_for_state(kit, container_id, RunState.RUNNING)
    await asyncio.to_thread(engine.kill)
    await wait_for_runtime_state(True)
    assert "does not answer" in runtime.problem
    await asyncio.to_thread(engine.start)
    await wait_for_runtime_state(False)
    assert await find_container(kit, container_id) == before
    await run_container(kit, attempt=1)


async def test_a_command_that_is_given_up_ends_with_what_it_started(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    with pytest.raises(ExecTimeout):
        await kit.runtime.exec(container_id, ["sh", "-c", "sleep 61 & sleep 62"], 1)
    session = await kit.runtime.open_exec(
        container_id, ["sh", "-c", "sleep 63 & echo; sleep 64"], tty=True, stdin=False
    )
    async with contextlib.aclosing(session.output()) as output:  # type: ignore[type-var]
        async for _ in output:
            break
    await session.close()
    remaining = await kit.runtime.exec(container_id, ["sh", "-c", "cat /proc/[0-9]*/cmdline"], 10)
    assert b"sleep\x006" not in remaining.output


@pytest.mark.parametrize("user", ["65532", "", "web"])
async def test_the_user_of_the_image_decides_whether_it_is_not_root(kit: RuntimeKit, socket: Path, user: str) -> None:
    kit.image = f"podium.test/user-{user or 'none'}:1"
    await add_image(socket, kit.image, User=user)
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    if user == "65532":
        container_id = await run_container(kit, "sh", "-c", "busybox id -u; busybox id -g", non_root=True, group=7)
        await wait_for_state(kit, container_id, RunState.EXITED)
        assert await read_log(kit, container_id, LogOptions()) == b"65532\n7\n"
    else:
        with pytest.raises(RuntimeFailure, match="non-numeric user" if user else "image will run as root"):
            await run_container(kit, non_root=True)


CONFINEMENT_SCRIPT = """
cat /proc/self/oom_score_adj
busybox grep -E '^(Seccomp|NoNewPrivs|CapEff):' /proc/self/status
test -c /proc/interrupts && echo masked
touch /file 2>/dev/null || echo read-only
echo because > /dev/termination-log
exit 4
"""


async def test_a_container_is_confined_as_configured(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    limits = {"cpu_millis": 5, "memory_bytes": 1 << 25, "oom_score": 900}
    security = {"read_only_root": True, "no_new_privileges": True, "drop_capabilities": ("ALL",)}
    container_id = await run_container(kit, "sh", "-c", CONFINEMENT_SCRIPT, **limits, **security)
    ended = await wait_for_state(kit, container_id, RunState.EXITED)
    assert (ended.exit_code, ended.message) == (4, "because\n")
    output = (await read_log(kit, container_id, LogOptions())).decode().split()
    assert output == [
        *("900", "CapEff:", "0000000000000000", "NoNewPrivs:", "1", "Seccomp:", "2", "masked", "read-only"),
    ]


async def test_a_privileged_container_gets_what_the_machine_has(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await kit.runtime.create_sandbox(SandboxConfig(UID, "default", "privileged", 0, privileged=True))
    script = "echo 1 > /proc/sys/net/ipv4/ip_forward && test -w /sys/kernel && busybox grep Seccomp: /proc/self/status"
    container_id = await run_container(kit, "sh", "-c", script, privileged=True)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 0
    assert (await read_log(kit, container_id, LogOptions())).split() == [b"Seccomp:", b"0"]


async def test_a_server_that_listens_on_localhost_alone_is_reached(runtime: CriRuntime, kit: RuntimeKit) -> None:
    await runtime.start(lambda uid: None)
    await create_sandbox(kit)
    await run_container(kit, "/bin/busybox", "httpd", "-f", "-p", "127.0.0.1:5000", "-h", "/bin")
    received = b""
    async with asyncio.timeout(60):
        while not received:
            session = await runtime.open_localhost(UID, 5000)
            await session.write(b"GET /nothing HTTP/1.0\r\n\r\n")
            received = b"".join([data async for _, data in session.output()])
            await session.close()
    assert b"404 Not Found" in received
    pid = await runtime.network_pid(UID)
    assert pid is not None
    assert os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net")


async def create_task_without_starting_it(socket: Path, container_id: str) -> None:
    """Leave the state of a start that was interrupted. The two requests are encoded by hand."""
    from orchestrator.kubelet.runtime.cri import api_pb2 as api
    from orchestrator.kubelet.runtime.cri.client import CriClient
    from orchestrator.kubelet.runtime.cri.containerd import NAMESPACE_METADATA, SERVICES_PREFIX

    async def call(method: str, body: bytes) -> bytes:
        path, request = f"{SERVICES_PREFIX}.{method}", api.Empty.FromString(body)
        reply = await client.call_path(path, request, api.Empty, reason="Test", metadata=NAMESPACE_METADATA)
        return reply.SerializeToString()

    def encode_text(field: int, text: str) -> bytes:
        return bytes([field << 3 | 2, len(text)]) + text.encode()

    with contextlib.closing(CriClient(socket)) as client:
        mount = await call("snapshots.v1.Snapshots/Mounts", encode_text(1, "overlayfs") + encode_text(2, container_id))
        await call("tasks.v1.Tasks/Create", encode_text(1, container_id) + bytes([3 << 3 | 2]) + mount[1:])


def precede_calls(monkeypatch, method, earlier_method):
    """Before each call of ``method``, call ``earlier_method`` on the same object, as a concurrent client might."""
    from orchestrator.kubelet.runtime.cri.client import CriClient

    call_path = CriClient.call_path
    preceded_paths = []

    async def call_after_other_client(client, path, *arguments, **options):
        if path.endswith(method):
            await call_path(client, path.removesuffix(method) + earlier_method, *arguments, **options)
            preceded_paths.append(path)
        return await call_path(client, path, *arguments, **options)

    monkeypatch.setattr(CriClient, "call_path", call_after_other_client)
    return preceded_paths


async def test_the_cleanup_accepts_a_sandbox_that_is_removed_meanwhile(kit, socket, tmp_path, monkeypatch):
    from orchestrator.kubelet.runtime.cri.cleanup import remove_pods

    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    preceded_paths = precede_calls(monkeypatch, "StopPodSandbox", "RemovePodSandbox")
    assert await remove_pods(socket, f"test-{tmp_path.name}/node") == 1
    assert preceded_paths


@pytest.mark.parametrize("is_deleted_meanwhile", [False, True])
async def test_a_pod_is_removed_although_an_interrupted_start_has_left_a_task(
    kit, socket, monkeypatch, is_deleted_meanwhile
):
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    image_id = await kit.runtime.ensure_image(IMAGE, "IfNotPresent")
    container_id = await kit.runtime.create_container(UID, ContainerConfig("app", 0, IMAGE, image_id, FOREVER))
    await create_task_without_starting_it(socket, container_id)
    preceded_paths = precede_calls(monkeypatch, "Tasks/Delete", "Tasks/Delete") if is_deleted_meanwhile else []
    await kit.runtime.remove_pod(UID)
    assert bool(preceded_paths) == is_deleted_meanwhile
    assert await kit.runtime.observe(UID) is None


@pytest.mark.parametrize("runtime", [{"log_rotation": LogRotation(1024, 3)}], indirect=True)
async def test_logs_are_rotated_by_the_settings(kit, runtime):
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit, "cat", stdin=True)
    log = runtime.locate_log(await find_container(kit, container_id))
    session = await runtime.attach(container_id, stdin=True)
    lines = [b"%02000d\n" % number for number in range(4)]
    for line in lines:
        await session.write(line)
        await wait_until(lambda: log.stat().st_size)
        await runtime._rotate_logs()
    await session.close()
    assert await read_log(kit, container_id, LogOptions()) == b"".join(lines[2:])
