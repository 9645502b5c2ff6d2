"""The docker runtime, with the Docker engine of this machine."""

import asyncio
import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.docker import pause
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from orchestrator.kubelet.runtime.errors import ExecTimeout, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import LogOptions, RunState, SandboxConfig
from orchestrator.kubelet.streaming.dialing import connect_through_runtime
from tests.e2e.images import is_podman
from tests.kubelet.runtime.docker_image import (
    APPLETS,
    build_busybox_archive,
    image,  # noqa: F401
)
from tests.kubelet.runtime_conformance import (
    COMMON_GUARANTEES,
    REAL_PROGRAM_GUARANTEES,
    UID,
    Guarantee,
    RuntimeKit,
    create_sandbox,
    find_container,
    logs_are_rotated_by_the_settings,
    read_log,
    run_container,
    wait_for_state,
)
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e

FOREVER = ("sh", "-c", "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done")


@pytest.fixture
async def kit(tmp_path: Path, image: str) -> AsyncIterator[RuntimeKit]:  # noqa: F811
    runtime = DockerRuntime(f"test-{tmp_path.name}/node-1", tmp_path)
    yield RuntimeKit(runtime, image, shell=True, run_forever=FOREVER, keeps_input=not is_podman())
    for pod in await runtime.pods():
        await runtime.remove_pod(pod.uid)
    await runtime.close()


@pytest.mark.parametrize(
    "promise", COMMON_GUARANTEES + REAL_PROGRAM_GUARANTEES, ids=lambda guarantee: guarantee.__name__
)
async def test_it_passes_the_conformance_suite(promise: Guarantee, kit: RuntimeKit) -> None:
    await promise(kit)


async def test_another_kubelet_of_the_same_owner_adopts_running_containers(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    before = await find_container(kit, container_id)
    await kit.runtime.close()
    assert isinstance(kit.runtime, DockerRuntime)
    await kit.runtime.start(lambda uid: None)
    assert await find_container(kit, container_id) == before


async def test_the_files_of_an_image_are_unpacked_without_those_of_the_engine(kit: RuntimeKit, tmp_path: Path) -> None:
    assert isinstance(kit.runtime, DockerRuntime)
    await kit.runtime.start(lambda uid: None)
    folder = tmp_path / "files"
    folder.mkdir()
    await kit.runtime.unpack_image(await kit.runtime.ensure_image(kit.image, "IfNotPresent"), folder)
    assert [path.name for path in folder.iterdir()] == ["bin"]
    assert sorted(path.name for path in (folder / "bin").iterdir()) == sorted(("busybox", *APPLETS))


async def test_another_owner_does_not_see_the_pod(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    other = DockerRuntime("somebody-else", tmp_path)
    assert await other.pods() == []
    await other.close()


async def test_sandboxes_leave_their_network_one_by_one(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    configs = [SandboxConfig(f"uid-{n}", "default", f"pod-{n}", 0, host_network=n >= 4) for n in range(6)]
    connected = {created.id for created in await asyncio.gather(*map(kit.runtime.create_sandbox, configs))}
    leaving, concurrent_counts = set(), []

    async def track_disconnects(request, send):
        """A request makes a sandbox leave if it disconnects it, or deletes it while it is connected."""
        sandbox_id = request.url.name if request.method == "DELETE" else ""
        if request.url.name == "disconnect":
            sandbox_id = json.loads(await request.body.as_bytes())["Container"]
        if sandbox_id not in connected:
            return await send(request)
        leaving.add(sandbox_id)
        concurrent_counts.append(len(leaving))
        response = await send(request)
        leaving.remove(sandbox_id)
        if response.ok:
            connected.remove(sandbox_id)
        return response

    kit.runtime._docker_client.session._middlewares = (track_disconnects,)
    await asyncio.gather(*(kit.runtime.remove_pod(config.pod_uid) for config in configs))
    assert (max(concurrent_counts), connected, await kit.runtime.pods()) == (1, set(), [])


async def test_a_sandbox_that_was_disconnected_is_not_ready(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    created = await kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0))
    assert created.ready
    await asyncio.to_thread(subprocess.run, ["docker", "network", "disconnect", "bridge", created.id], check=True)
    assert not (await kit.runtime.observe(UID)).sandbox.ready
    await kit.runtime.remove_pod(UID)
    assert await kit.runtime.pods() == []


async def test_a_disconnected_sandbox_is_reported(kit: RuntimeKit) -> None:
    if is_podman():
        pytest.skip("the runtime does not follow Podman's network events")
    changed = asyncio.Event()
    await kit.runtime.start(lambda uid: changed.set())
    created = await kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0))
    await changed.wait()
    assert (await kit.runtime.observe(UID)).sandbox.ready
    changed.clear()
    await asyncio.to_thread(subprocess.run, ["docker", "network", "disconnect", "bridge", created.id], check=True)
    await changed.wait()


async def test_pods_start_after_the_image_of_sandboxes_was_removed(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await asyncio.to_thread(subprocess.run, ["docker", "rmi", "--force", pause.PAUSE_IMAGE], check=True)
    await create_sandbox(kit)
    await wait_for_state(kit, await run_container(kit), RunState.RUNNING)


async def test_containers_share_the_address_of_their_pod(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    first = await run_container(kit, "sh", "-c", "cat /proc/self/net/dev | /bin/busybox wc -l", name="one")
    second = await run_container(kit, "sh", "-c", "cat /proc/self/net/dev | /bin/busybox wc -l", name="two")
    for container_id in (first, second):
        await wait_for_state(kit, container_id, RunState.EXITED)
    assert await read_log(kit, first, LogOptions()) == await read_log(kit, second, LogOptions())


@pytest.mark.parametrize("nearby", [True, False], ids=["directly", "through the engine"])
async def test_a_command_that_is_given_up_ends_with_what_it_started(
    kit: RuntimeKit, nearby: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not nearby:
        monkeypatch.setattr(os, "killpg", deny_killpg)
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    with pytest.raises(ExecTimeout):
        await kit.runtime.exec(container_id, ["sh", "-c", "sleep 61 & sleep 62"], 1)
    remaining = await kit.runtime.exec(container_id, ["sh", "-c", "cat /proc/[0-9]*/cmdline"], 10)
    assert b"sleep\x006" not in remaining.output


def deny_killpg(group: int, number: int) -> None:
    """Stands for an engine whose processes belong to another user or machine."""
    raise PermissionError


@pytest.fixture(params=["65532", "", "web"])
def user(request: pytest.FixtureRequest, kit: RuntimeKit) -> Iterator[str]:
    """The user of the kit's image."""
    kit.image = f"podium.test/user-{request.param or 'none'}:1"
    change = ["--change", f"USER {request.param}"] if request.param else []
    command = ["docker", "import", *change, "-", kit.image]
    subprocess.run(command, input=build_busybox_archive(), check=True, capture_output=True, timeout=60)
    yield request.param
    subprocess.run(["docker", "rmi", "--force", kit.image], check=True, capture_output=True, timeout=60)


async def test_the_user_of_the_image_decides_whether_it_is_not_root(kit: RuntimeKit, user: str) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    if user == "65532":
        await wait_for_state(kit, await run_container(kit, non_root=True), RunState.RUNNING)
    else:
        with pytest.raises(RuntimeFailure, match="non-numeric user" if user else "image will run as root"):
            await run_container(kit, non_root=True)
    await kit.runtime.remove_pod(UID)


async def test_files_of_root_are_deleted_through_the_engine(
    kit: RuntimeKit, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "volume" / "of root").mkdir(parents=True)
    (tmp_path / "outside").write_text("")
    (tmp_path / "volume" / "link").symlink_to(tmp_path / "outside")
    assert isinstance(kit.runtime, DockerRuntime)
    await kit.runtime.start(lambda uid: None)
    monkeypatch.setattr(shutil, "rmtree", lambda *args, **kwargs: None)
    await kit.runtime.remove_tree(tmp_path / "volume")
    assert os.listdir(tmp_path) == ["outside"]


async def test_the_termination_message_is_read(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo because > /dev/termination-log; exit 1")
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).message == "because\n"
    await kit.runtime.remove_pod(UID)


def list_container_ids():
    return set(subprocess.check_output(["docker", "ps", "--all", "--quiet"]).split())


async def test_a_server_that_listens_on_localhost_alone_is_reached(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    await run_container(kit, "/bin/busybox", "httpd", "-f", "-p", "127.0.0.1:5000", "-h", "/bin")
    pod_containers, sandbox, received = list_container_ids(), (await kit.runtime.observe(UID)).sandbox, b""
    async with asyncio.timeout(60):
        while not received:
            with contextlib.suppress(ConnectionRefusedError):
                reader, writer = await connect_through_runtime(kit.runtime, sandbox.id, sandbox.ip, 5000)
                writer.write(b"GET /nothing HTTP/1.0\r\n\r\n")
                received = await reader.read()
                writer.close()
    assert b"404 Not Found" in received
    # The engine removes the sender after it has exited. Until then, Podman refuses to remove the sandbox.
    await wait_until(lambda: list_container_ids() <= pod_containers, interval_seconds=0.2)


PRIVILEGED_SCRIPT = """
set -e
echo 1 > /proc/sys/net/ipv4/ip_forward
/bin/busybox mkdir /mnt && /bin/busybox mount -t tmpfs none /mnt
test -c /dev/loop-control -o -c /dev/kmsg
test -w /sys/kernel
/bin/busybox grep Seccomp: /proc/self/status
"""


async def test_a_privileged_container_gets_what_the_machine_has(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", PRIVILEGED_SCRIPT, privileged=True)
    ended = await wait_for_state(kit, container_id, RunState.EXITED)
    output = await read_log(kit, container_id, LogOptions())
    assert (ended.exit_code, output.split()) == (0, [b"Seccomp:", b"0"]), output
    everything = await run_container(
        kit, "sh", "-c", "/bin/busybox chroot / true", name="all", add_capabilities=("ALL",)
    )
    assert (await wait_for_state(kit, everything, RunState.EXITED)).exit_code == 0
    await kit.runtime.remove_pod(UID)


CGROUP_1 = """
cd /sys/fs/cgroup
cat cpu/cpu.shares cpu/cpu.cfs_quota_us memory/memory.limit_in_bytes memory/memory.memsw.limit_in_bytes
"""
CGROUP_2 = "cd /sys/fs/cgroup; cat cpu.weight cpu.max memory.max memory.swap.max"


async def test_the_kernel_has_the_limits_of_a_container(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    script = f"cat /proc/self/oom_score_adj; if test -d /sys/fs/cgroup/memory; then {CGROUP_1} else {CGROUP_2}; fi 2>&1"
    container_id = await run_container(kit, "sh", "-c", script, cpu_millis=5, memory_bytes=1 << 25, oom_score=900)
    await wait_for_state(kit, container_id, RunState.EXITED)
    score, *values = (await read_log(kit, container_id, LogOptions())).split()
    assert score == b"900"
    cgroup_v1, cgroup_v2 = [b"2", b"1000", b"33554432", b"33554432"], [b"1", b"1000", b"100000", b"33554432", b"0"]
    # Some kernels do not count swap.
    assert values in (cgroup_v1, cgroup_v2) or values[:3] == cgroup_v1[:3] or values[:4] == cgroup_v2[:4]
    await kit.runtime.remove_pod(UID)


async def test_a_restarted_kubelet_uses_an_engine_that_was_lost_before_the_restart(tmp_path: Path, image: str) -> None:  # noqa: F811
    runtime = DockerRuntime(f"test-{tmp_path.name}/node-1", tmp_path)
    runtime.problem = "the engine does not answer"
    try:
        await runtime.start(lambda uid: None)
        assert (runtime.problem, await runtime.pods()) == ("", [])
    finally:
        await runtime.close()


async def test_logs_are_rotated_by_the_settings(kit):
    if is_podman():
        pytest.skip("Podman keeps one file")
    await logs_are_rotated_by_the_settings(kit)
