"""The process runtime, with real processes in real time."""

import asyncio
import os
import re
import signal
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from orchestrator.cluster.host.ports import find_free_port
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process import exit_check, shim_client
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork
from orchestrator.kubelet.runtime.process.pod_files import end_shim, shim_pid
from orchestrator.kubelet.runtime.process.proc_stats import start_ticks
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.process.shim_client import is_shim_listening
from orchestrator.kubelet.runtime.process.shim_tree import environment_of
from orchestrator.kubelet.runtime.runtime import ContainerConfig, HostPort, LogOptions, Mount, RunState, SandboxConfig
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

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

FOREVER = ("sh", "-c", "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done")


RESTARTED_RUNTIMES: list[ProcessRuntime] = []


@pytest.fixture
async def kit(tmp_path: Path) -> AsyncIterator[RuntimeKit]:
    runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), LoopbackNetwork(os.getpid()))
    yield RuntimeKit(runtime, "podium/sh", shell=True, run_forever=FOREVER)
    for pod in await runtime.pods():
        await runtime.remove_pod(pod.uid)
    await runtime.close()
    while RESTARTED_RUNTIMES:
        await RESTARTED_RUNTIMES.pop().close()


@pytest.mark.parametrize(
    "promise", COMMON_GUARANTEES + REAL_PROGRAM_GUARANTEES, ids=lambda guarantee: guarantee.__name__
)
async def test_it_passes_the_conformance_suite(promise: Guarantee, kit: RuntimeKit) -> None:
    await promise(kit)


async def read_first_output(kit: RuntimeKit, container_id: str) -> bytes:
    """The first output of a container."""
    async for chunk in kit.runtime.logs(container_id, LogOptions(follow=True)):
        return chunk
    raise AssertionError(f"{container_id} ended without a word")


async def restart_runtime(kit: RuntimeKit, tmp_path: Path) -> RuntimeKit:
    """A new runtime on the same directory, as after the daemon was killed."""
    await kit.runtime.close()
    runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), LoopbackNetwork())
    RESTARTED_RUNTIMES.append(runtime)
    await runtime.start(lambda uid: None)
    return RuntimeKit(runtime, kit.image, shell=True, run_forever=FOREVER)


async def test_a_running_container_survives_the_daemon_and_is_adopted(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    before = await find_container(kit, container_id)
    other = await restart_runtime(kit, tmp_path)
    assert await find_container(other, container_id) == before
    await other.runtime.remove_pod(UID)


@pytest.mark.parametrize("name", ["pod.json", "container.json"])
async def test_a_pod_whose_files_a_power_cut_has_emptied_is_created_again(
    kit: RuntimeKit, tmp_path: Path, name: str
) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    await run_container(kit)
    await asyncio.to_thread(lambda: next(tmp_path.rglob(name)).write_bytes(b""))
    other = await restart_runtime(kit, tmp_path)
    await create_sandbox(other)
    assert (await find_container(other, await run_container(other))).state is RunState.RUNNING
    await other.runtime.remove_pod(UID)


async def test_an_exit_while_the_daemon_is_down_is_known_afterwards(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo last words; sleep 0.2; exit 9")
    await kit.runtime.close()
    await asyncio.sleep(0.5)
    other = await restart_runtime(kit, tmp_path)
    ended = await find_container(other, container_id)
    assert (ended.state, ended.exit_code) == (RunState.EXITED, 9)
    assert await read_log(other, container_id, LogOptions()) == b"last words\n"
    await other.runtime.remove_pod(UID)


async def test_a_partially_created_sandbox_is_created_again(kit: RuntimeKit, tmp_path: Path) -> None:
    """The daemon was killed after it started the shim but before the pod had a network: the shim cannot be used."""
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    stored = tmp_path / "pods" / UID / "pod.json"
    stored.write_bytes(stored.read_bytes().replace(b'"ready":true', b'"ready":false'))
    other = await restart_runtime(kit, tmp_path)
    runtime_pod = await other.runtime.observe(UID)
    assert runtime_pod is not None
    assert runtime_pod.sandbox is not None
    assert not runtime_pod.sandbox.ready
    assert not is_shim_listening(tmp_path / "pods" / UID)
    recreated = await other.runtime.create_sandbox(SandboxConfig(UID, "default", "pod-1", 1))
    assert recreated.ready
    assert recreated.ip == runtime_pod.sandbox.ip
    await wait_for_state(other, await run_container(other), RunState.RUNNING)
    await other.runtime.remove_pod(UID)


async def test_an_orphaned_shim_can_be_ended_with_its_programs(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo $$; exec sleep 60")
    program = int(await read_first_output(kit, container_id))
    await kit.runtime.close()
    await asyncio.to_thread(end_shim, tmp_path / "pods" / UID)
    assert not is_shim_listening(tmp_path / "pods" / UID)
    assert start_ticks(program) == 0
    end_shim(tmp_path / "nowhere")


async def test_a_pod_removed_after_the_runtime_was_closed_leaves_no_shim(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    program = int(await read_first_output(kit, await run_container(kit, "sh", "-c", "echo $$; exec sleep 60")))
    shim = shim_pid(tmp_path / "pods" / UID)
    await kit.runtime.close()
    await kit.runtime.remove_pod(UID)
    assert start_ticks(program) == 0
    assert start_ticks(shim) == 0


async def test_a_lost_shim_ends_its_pod(kit: RuntimeKit, tmp_path: Path) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo $PPID; exec sleep 60")
    shim = await read_first_output(kit, container_id)
    os.kill(int(shim), signal.SIGKILL)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 137
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert pod.sandbox is not None
    assert not pod.sandbox.ready


async def test_background_processes_end_with_their_container(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "sleep 61 & echo $!; wait")
    child = await read_first_output(kit, container_id)
    await kit.runtime.kill_container(container_id)
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert start_ticks(int(child)) == 0


async def test_no_process_outlives_its_container_while_another_container_runs(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    neighbor = await run_container(kit, name="neighbor")
    daemon = "(env -i setsid sleep 62 >/dev/null 2>&1 & echo $!)"
    container_id = await run_container(kit, "sh", "-c", f"{daemon}; exec sleep 60")
    background = ["sh", "-c", "sleep 63 >/dev/null 2>&1 & echo $!"]
    session = await kit.runtime.open_exec(container_id, ["sh", "-c", "echo $$; exec sleep 64"], tty=False, stdin=False)
    outputs = [await read_first_output(kit, container_id), (await anext(session.output()))[1]]
    outputs.append((await kit.runtime.exec(container_id, background, 20)).output)
    spared = int((await kit.runtime.exec(neighbor, background, 20)).output)
    assert all(start_ticks(int(output)) for output in outputs)
    await kit.runtime.stop_container(container_id)

    async def have_all_ended() -> bool:
        return not any(start_ticks(int(output)) for output in outputs)

    await wait_until(have_all_ended, timeout_seconds=20, description="the container's processes have ended")
    await session.close()
    assert start_ticks(spared)


def test_the_environment_of_a_process_is_found_while_the_process_starts_another_program() -> None:
    script = 'exec /bin/sh -c "$0" "$0"'
    with subprocess.Popen(["/bin/sh", "-c", script, script], env={"PODIUM_ROOT": "/neighbor"}) as process:
        try:
            misses = sum(b"PODIUM_ROOT=/neighbor" not in environment_of(process.pid) for _ in range(3000))
        finally:
            process.kill()
    assert misses == 0


async def test_mounts_are_found_below_the_working_directory(kit: RuntimeKit, tmp_path: Path) -> None:
    (tmp_path / "config").mkdir()
    (tmp_path / "config" / "key").write_text("value")
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    mounts = (Mount(str(tmp_path / "config"), "/etc/config"),)
    container_id = await run_container(
        kit, "sh", "-c", "cat $PODIUM_ROOT/etc/config/key etc/config/key", mounts=mounts, uses_podium_root=True
    )
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert await read_log(kit, container_id, LogOptions()) == b"valuevalue"


async def test_the_termination_message_is_read(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "printf because > dev/termination-log; exit 1")
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).message == "because"


async def test_the_demo_web_server_answers_at_the_pods_address(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    ip = await create_sandbox(kit)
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
        response = await reader.read()
    writer.close()
    assert response.startswith(b"HTTP/1.1 200 OK\r\n")
    assert response.endswith(f"Hello from pod-1 at {ip}\n".encode())


async def test_the_error_for_an_unknown_image_has_advice(kit: RuntimeKit) -> None:
    with pytest.raises(Exception, match="register one in the configuration") as failure:
        await kit.runtime.ensure_image("nginx:1.25", "IfNotPresent")
    assert "nginx" in str(failure.value)


async def is_still_running(kit: RuntimeKit, pid: int) -> bool:
    """Whether a process still runs. One that was killed may need a moment to go."""
    for _ in range(100):
        if not start_ticks(pid):
            return False
        await asyncio.sleep(0.02)
    return True


async def test_a_detached_process_ends_with_its_container_and_not_with_others(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    detach = "setsid sleep 1000 & sleep 0.1; echo $!; while :; do sleep 0.05; done"
    first = await run_container(kit, "sh", "-c", detach, name="first")
    second = await run_container(kit, "sh", "-c", detach, name="second")
    ours, others = int(await read_first_output(kit, first)), int(await read_first_output(kit, second))
    await kit.runtime.kill_container(first)
    await wait_for_state(kit, first, RunState.EXITED)
    assert not await is_still_running(kit, ours)
    assert start_ticks(others)
    await kit.runtime.remove_pod(UID)
    assert not await is_still_running(kit, others)


@pytest.mark.parametrize(
    ("program", "problem"),
    [
        ("nosuch", 'exec: "nosuch": executable file not found in $PATH'),
        ("/no/such", 'exec: "/no/such": no such file or directory'),
    ],
)
async def test_a_missing_program_is_named_as_it_was_given(kit: RuntimeKit, program: str, problem: str) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    with pytest.raises(RuntimeFailure, match=re.escape(problem)):
        await kit.runtime.exec(container_id, [program], 10)


async def test_a_host_port_leads_to_the_pod_until_it_is_removed(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    port = find_free_port()
    ports = (HostPort(port, port, "TCP", "127.0.0.1"),)
    pod_sandbox = await kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod-1", 0, ports=ports))

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(await reader.read(100))
        writer.close()

    async with await asyncio.start_server(echo, pod_sandbox.ip, port):
        for _ in range(200):
            response = await send_hello(port)
            if response:
                break
            await asyncio.sleep(0.05)
    assert response == b"hello"
    await kit.runtime.remove_pod(UID)
    assert await send_hello(port) is None


async def send_hello(port: int) -> bytes | None:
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


async def test_privileges_can_be_given_up(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    fields = {"no_new_privileges": True, "add_capabilities": ("CAP_NET_BIND_SERVICE",), "drop_capabilities": ("ALL",)}
    container_id = await run_container(kit, "grep", "-E", "^(CapBnd|NoNewPrivs)", "/proc/self/status", **fields)
    await wait_for_state(kit, container_id, RunState.EXITED)
    process_status = dict(line.split(b":\t") for line in (await read_log(kit, container_id, LogOptions())).splitlines())
    assert process_status[b"NoNewPrivs"] == b"1"
    if os.geteuid() == 0:
        assert int(process_status[b"CapBnd"], 16) == 1 << 10


async def test_the_built_in_server_stops_without_traffic(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    image_id = await kit.runtime.ensure_image("podium/web", "IfNotPresent")
    config = ContainerConfig("web", 0, "podium/web", image_id, env=(("PORT", "18080"),))
    container_id = await kit.runtime.create_container(UID, config)
    await kit.runtime.start_container(container_id)
    await read_first_output(kit, container_id)
    await kit.runtime.stop_container(container_id)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 0


async def test_logs_are_rotated_by_the_settings(kit):
    await logs_are_rotated_by_the_settings(kit)


@pytest.fixture
def missed_events(monkeypatch):
    sources = []
    monkeypatch.setattr(exit_check, "RELIST_SECONDS", 0.1)
    monkeypatch.setattr(exit_check, "EVENT_DELAY_SECONDS", 0.1)
    monkeypatch.setattr(exit_check, "report_missed_events", lambda source, _: sources.append(source))
    return sources


async def test_an_exit_is_noticed_although_the_connection_to_the_shim_is_dead(kit, missed_events):
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    pod = kit.runtime._pods[UID]
    pod.link._writer.transport.pause_reading()
    os.kill(pod.states[container_id]["pid"], signal.SIGTERM)
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert missed_events == ["shim"]
    await wait_for_state(kit, await run_container(kit, "true", attempt=1), RunState.EXITED)


async def test_a_frozen_shim_is_named_and_keeps_the_exit_status(kit, missed_events, monkeypatch):
    failures = []
    monkeypatch.setattr(shim_client, "CALL_SECONDS", 3)
    work = SimpleNamespace(report_failure=lambda _, subject: failures.append(subject))
    monkeypatch.setattr(exit_check, "SHIM_REPORTS", work)
    await kit.runtime.start(lambda uid: None)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sleep", "1000")
    pod = kit.runtime._pods[UID]
    os.kill(shim_pid(pod.folder), signal.SIGSTOP)
    try:
        os.kill(pod.states[container_id]["pid"], signal.SIGTERM)
        await wait_until(lambda: len(failures) > 1)
    finally:
        os.kill(shim_pid(pod.folder), signal.SIGCONT)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 143
    assert (missed_events, set(failures)) == (["shim"], {"pod default/pod-1"})
