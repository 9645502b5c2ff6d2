"""The process runtime, with real processes in real time."""

from __future__ import annotations

import asyncio
import os
import re
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from orchestrator.cluster.host.ports import free_port
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork
from orchestrator.kubelet.runtime.process.pod_files import end_shim, shim_pid
from orchestrator.kubelet.runtime.process.proc_stats import start_ticks
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.process.shim_client import is_shim_listening
from orchestrator.kubelet.runtime.runtime import ContainerConfig, HostPort, LogOptions, Mount, RunState, SandboxConfig
from tests.kubelet.runtime_conformance import ANY, REAL, UID, Kit, Promise, find, run, sandbox, text, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

FOREVER = ("sh", "-c", "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done")


@pytest.fixture
async def kit(tmp_path: Path) -> AsyncIterator[Kit]:
    runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), LoopbackNetwork(os.getpid()))
    yield Kit(runtime, "podium/sh", shell=True, run_forever=FOREVER)
    for pod in await runtime.pods():
        await runtime.remove_pod(pod.uid)
    await runtime.close()


@pytest.mark.parametrize("promise", ANY + REAL, ids=lambda one: one.__name__)
async def test_it_passes_the_conformance_suite(promise: Promise, kit: Kit) -> None:
    await promise(kit)


async def said(kit: Kit, container_id: str) -> bytes:
    """The first output of a container."""
    async for piece in kit.runtime.logs(container_id, LogOptions(follow=True)):
        return piece
    raise AssertionError(f"{container_id} ended without a word")


async def again(kit: Kit, tmp_path: Path) -> Kit:
    """A new runtime on the same directory, as after the daemon was killed."""
    await kit.runtime.close()
    runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), LoopbackNetwork())
    await runtime.start(lambda uid: None)
    return Kit(runtime, kit.image, shell=True, run_forever=FOREVER)


async def test_a_running_container_survives_the_daemon_and_is_adopted(kit: Kit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit)
    before = await find(kit, container_id)
    other = await again(kit, tmp_path)
    assert await find(other, container_id) == before
    await other.runtime.remove_pod(UID)


async def test_an_exit_while_the_daemon_is_down_is_known_afterwards(kit: Kit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit, "sh", "-c", "echo last words; sleep 0.2; exit 9")
    await kit.runtime.close()
    await asyncio.sleep(0.5)
    other = await again(kit, tmp_path)
    found = await find(other, container_id)
    assert (found.state, found.exit_code) == (RunState.EXITED, 9)
    assert await text(other, container_id, LogOptions()) == b"last words\n"
    await other.runtime.remove_pod(UID)


async def test_a_partially_created_sandbox_is_created_again(kit: Kit, tmp_path: Path) -> None:
    """The daemon was killed after it started the shim but before the pod had a network: the shim cannot be used."""
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    stored = tmp_path / "pods" / UID / "pod.json"
    stored.write_bytes(stored.read_bytes().replace(b'"ready":true', b'"ready":false'))
    other = await again(kit, tmp_path)
    held = await other.runtime.observe(UID)
    assert held is not None
    assert held.sandbox is not None
    assert not held.sandbox.ready
    assert not is_shim_listening(tmp_path / "pods" / UID)
    made = await other.runtime.create_sandbox(SandboxConfig(UID, "default", "pod-1", 1))
    assert made.ready
    assert made.ip == held.sandbox.ip
    await wait_for(other, await run(other), RunState.RUNNING)
    await other.runtime.remove_pod(UID)


async def test_an_orphaned_shim_can_be_ended_with_its_programs(kit: Kit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit, "sh", "-c", "echo $$; exec sleep 60")
    program = int(await said(kit, container_id))
    await kit.runtime.close()
    await asyncio.to_thread(end_shim, tmp_path / "pods" / UID)
    assert not is_shim_listening(tmp_path / "pods" / UID)
    assert start_ticks(program) == 0
    end_shim(tmp_path / "nowhere")


async def test_a_pod_removed_after_the_runtime_was_closed_leaves_no_shim(kit: Kit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    program = int(await said(kit, await run(kit, "sh", "-c", "echo $$; exec sleep 60")))
    shim = shim_pid(tmp_path / "pods" / UID)
    await kit.runtime.close()
    await kit.runtime.remove_pod(UID)
    assert start_ticks(program) == 0
    assert start_ticks(shim) == 0


async def test_a_lost_shim_ends_its_pod(kit: Kit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit, "sh", "-c", "echo $PPID; exec sleep 60")
    shim = await said(kit, container_id)
    os.kill(int(shim), signal.SIGKILL)
    assert (await wait_for(kit, container_id, RunState.EXITED)).exit_code == 137
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert pod.sandbox is not None
    assert not pod.sandbox.ready


async def test_background_processes_end_with_their_container(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit, "sh", "-c", "sleep 61 & echo $!; wait")
    child = await said(kit, container_id)
    await kit.runtime.kill_container(container_id)
    await wait_for(kit, container_id, RunState.EXITED)
    assert start_ticks(int(child)) == 0


async def test_mounts_are_found_below_the_working_directory(kit: Kit, tmp_path: Path) -> None:
    (tmp_path / "config").mkdir()
    (tmp_path / "config" / "key").write_text("value")
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    mounts = (Mount(str(tmp_path / "config"), "/etc/config"),)
    container_id = await run(kit, "sh", "-c", "cat $PODIUM_ROOT/etc/config/key etc/config/key", mounts=mounts)
    await wait_for(kit, container_id, RunState.EXITED)
    assert await text(kit, container_id, LogOptions()) == b"valuevalue"


async def test_the_termination_message_is_read(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit, "sh", "-c", "printf because > dev/termination-log; exit 1")
    assert (await wait_for(kit, container_id, RunState.EXITED)).message == "because"


async def test_the_demo_web_server_answers_at_the_pods_address(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    ip = await sandbox(kit)
    image_id = await kit.runtime.ensure_image("podium/web:1.0", "IfNotPresent")
    await kit.runtime.start_container(
        await kit.runtime.create_container(UID, ContainerConfig("web", 0, "podium/web:1.0", image_id))
    )
    async with asyncio.timeout(10):
        while True:
            try:
                reader, writer = await asyncio.open_connection(ip, 8080)
                break
            except ConnectionRefusedError:
                await asyncio.sleep(0.01)
        writer.write(b"GET / HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n")
        answer = await reader.read()
    writer.close()
    assert answer.startswith(b"HTTP/1.1 200 OK\r\n")
    assert answer.endswith(f"Hello from pod-1 at {ip}\n".encode())


async def test_the_error_for_an_unknown_image_has_advice(kit: Kit) -> None:
    with pytest.raises(Exception, match="register one in the configuration") as failure:
        await kit.runtime.ensure_image("nginx:1.25", "IfNotPresent")
    assert "nginx" in str(failure.value)


async def lives(kit: Kit, pid: int) -> bool:
    """Whether a process still runs. One that was killed may need a moment to go."""
    for _ in range(100):
        if not start_ticks(pid):
            return False
        await asyncio.sleep(0.02)
    return True


async def test_a_detached_process_ends_with_its_container_and_not_with_others(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    detach = "setsid sleep 1000 & sleep 0.1; echo $!; while :; do sleep 0.05; done"
    first = await run(kit, "sh", "-c", detach, name="first")
    second = await run(kit, "sh", "-c", detach, name="second")
    ours, others = int(await said(kit, first)), int(await said(kit, second))
    await kit.runtime.kill_container(first)
    await wait_for(kit, first, RunState.EXITED)
    assert not await lives(kit, ours)
    assert start_ticks(others)
    await kit.runtime.remove_pod(UID)
    assert not await lives(kit, others)


@pytest.mark.parametrize(
    ("program", "problem"),
    [
        ("nosuch", 'exec: "nosuch": executable file not found in $PATH'),
        ("/no/such", 'exec: "/no/such": no such file or directory'),
    ],
)
async def test_a_missing_program_is_named_as_it_was_given(kit: Kit, program: str, problem: str) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    container_id = await run(kit)
    with pytest.raises(RuntimeFailure, match=re.escape(problem)):
        await kit.runtime.exec(container_id, [program], 10)


async def test_a_host_port_leads_to_the_pod_until_it_is_removed(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    port = free_port()
    ports = (HostPort(port, port, "TCP", "127.0.0.1"),)
    made = await kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod-1", 0, ports=ports))

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(await reader.read(100))
        writer.close()

    async with await asyncio.start_server(echo, made.ip, port):
        for _ in range(200):
            answer = await ask(port)
            if answer:
                break
            await asyncio.sleep(0.05)
    assert answer == b"hello"
    await kit.runtime.remove_pod(UID)
    assert await ask(port) is None


async def ask(port: int) -> bytes | None:
    """What the port replies; None if nobody listens."""
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
    except OSError:
        return None
    writer.write(b"hello")
    try:
        return await reader.read(100)
    finally:
        writer.close()


async def test_privileges_can_be_given_up(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    fields = {"no_new_privileges": True, "add_capabilities": ("CAP_NET_BIND_SERVICE",), "drop_capabilities": ("ALL",)}
    container_id = await run(kit, "grep", "-E", "^(CapBnd|NoNewPrivs)", "/proc/self/status", **fields)
    await wait_for(kit, container_id, RunState.EXITED)
    found = dict(line.split(b":\t") for line in (await text(kit, container_id, LogOptions())).splitlines())
    assert found[b"NoNewPrivs"] == b"1"
    if os.geteuid() == 0:
        assert int(found[b"CapBnd"], 16) == 1 << 10


async def test_the_built_in_server_stops_without_traffic(kit: Kit) -> None:
    await kit.runtime.start(lambda uid: None)
    await sandbox(kit)
    image_id = await kit.runtime.ensure_image("podium/web", "IfNotPresent")
    config = ContainerConfig("web", 0, "podium/web", image_id, env=(("PORT", "18080"),))
    container_id = await kit.runtime.create_container(UID, config)
    await kit.runtime.start_container(container_id)
    await said(kit, container_id)
    await kit.runtime.stop_container(container_id)
    assert (await wait_for(kit, container_id, RunState.EXITED)).exit_code == 0
