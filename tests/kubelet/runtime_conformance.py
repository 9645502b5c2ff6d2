"""The conformance suite of runtimes: each function tests one guarantee of the runtime in ``RuntimeKit``.

``RuntimeKit`` names an image whose program writes a line and then runs until it is stopped, and one that runs shell
commands if the runtime has real programs.
"""

import asyncio
import contextlib
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from orchestrator.kubelet.logs.publisher import LogPublisher
from orchestrator.kubelet.runtime.errors import ExecTimeout, ImageFailure, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    LogOptions,
    RunState,
    Runtime,
    RuntimeContainer,
    RuntimePod,
    SandboxConfig,
)
from orchestrator.kubelet.settings import LogRotation
from tests.support.polling import wait_until

UID = "aaaaaaaa-0000-4000-8000-000000000001"
OTHER_UID = "aaaaaaaa-0000-4000-8000-000000000002"
WAIT_SECONDS = 20.0


class RuntimeKit(msgspec.Struct):
    """The runtime under test, and an image for it. ``shell`` is False if containers run no real programs."""

    runtime: Runtime
    image: str
    shell: bool
    run_forever: tuple[str, ...] = ()
    keeps_input: bool = True
    """False if the engine ends a container's input with its first client even without ``stdinOnce``, as Podman does."""


async def start_runtime(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)


async def create_sandbox(kit: RuntimeKit, uid: str = UID) -> str:
    sandbox = await kit.runtime.create_sandbox(SandboxConfig(uid, "default", f"pod-{uid[-1]}", 0))
    return sandbox.ip


async def run_container(
    kit: RuntimeKit, *command: str, name: str = "app", attempt: int = 0, uid: str = UID, **fields: object
) -> str:
    image_id = await kit.runtime.ensure_image(kit.image, "IfNotPresent")
    config = ContainerConfig(name, attempt, kit.image, image_id, command or kit.run_forever, **fields)  # type: ignore[arg-type]
    container_id = await kit.runtime.create_container(uid, config)
    await kit.runtime.start_container(container_id)
    return container_id


async def find_container(kit: RuntimeKit, container_id: str, uid: str = UID) -> RuntimeContainer:
    pod = await kit.runtime.observe(uid)
    assert pod is not None
    return next(container for container in pod.containers if container.id == container_id)


async def wait_for_state(kit: RuntimeKit, container_id: str, state: RunState) -> RuntimeContainer:
    async def find_in_state() -> RuntimeContainer | None:
        container = await find_container(kit, container_id)
        return container if container.state is state else None

    return await wait_until(find_in_state, timeout_seconds=WAIT_SECONDS, description=f"{container_id} is {state}")


async def read_log(kit: RuntimeKit, container_id: str, options: LogOptions) -> bytes:
    return b"".join([chunk async for chunk in kit.runtime.logs(container_id, options)])


async def a_pod_is_unknown_until_its_sandbox_is_made(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    assert await kit.runtime.observe(UID) is None
    await create_sandbox(kit)
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert pod.sandbox is not None
    assert (pod.sandbox.ready, pod.sandbox.attempt, pod.containers) == (True, 0, ())


async def two_pods_have_two_addresses(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    first, second = await create_sandbox(kit), await create_sandbox(kit, OTHER_UID)
    assert first
    assert first != second


async def a_second_sandbox_beside_a_ready_one_is_refused(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    with pytest.raises(RuntimeFailure):
        await create_sandbox(kit)


async def a_started_container_runs(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container = await wait_for_state(kit, await run_container(kit), RunState.RUNNING)
    assert (container.name, container.attempt, container.image) == ("app", 0, kit.image)
    assert container.started_at > 0


async def the_same_attempt_is_not_created_twice(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    await run_container(kit)
    with pytest.raises(RuntimeFailure):
        await run_container(kit)


async def a_container_without_a_sandbox_is_refused(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    with pytest.raises(RuntimeFailure):
        await run_container(kit)


async def a_container_ends_when_it_is_stopped(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    await wait_for_state(kit, container_id, RunState.RUNNING)
    while kit.shell and not await read_log(kit, container_id, LogOptions()):  # noqa: ASYNC110
        await asyncio.sleep(0.02)  # Before it writes this line, it ignores the signal.
    await kit.runtime.stop_container(container_id)
    container = await wait_for_state(kit, container_id, RunState.EXITED)
    assert container.finished_at >= container.started_at


async def a_killed_container_says_137(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    await kit.runtime.kill_container(container_id)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 137


async def both_attempts_of_a_container_are_seen_in_order(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    first = await run_container(kit)
    await kit.runtime.kill_container(first)
    await wait_for_state(kit, first, RunState.EXITED)
    await run_container(kit, attempt=1)
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert [container.attempt for container in pod.containers] == [0, 1]


async def a_removed_container_is_forgotten(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    await kit.runtime.kill_container(container_id)
    await wait_for_state(kit, container_id, RunState.EXITED)
    await kit.runtime.remove_container(container_id)
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert pod.containers == ()


async def a_stopped_sandbox_is_not_ready_and_keeps_ends(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    await kit.runtime.kill_container(container_id)
    await wait_for_state(kit, container_id, RunState.EXITED)
    await kit.runtime.stop_sandbox(UID)
    pod = await kit.runtime.observe(UID)
    assert pod is not None
    assert pod.sandbox is None or not pod.sandbox.ready
    assert [container.exit_code for container in pod.containers] == [137]


async def a_removed_pod_is_forgotten(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    await run_container(kit)
    await kit.runtime.remove_pod(UID)
    assert await kit.runtime.observe(UID) is None
    assert await kit.runtime.pods() == []
    await kit.runtime.remove_pod(UID)


async def stopping_and_removing_what_is_gone_is_no_error(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await kit.runtime.kill_container(f"{UID}.app.0")
    await kit.runtime.remove_container(f"{UID}.app.0")
    await kit.runtime.stop_sandbox(UID)
    assert await kit.runtime.pods() == []


async def an_unknown_image_is_an_image_failure(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    with pytest.raises(ImageFailure) as failure:
        await kit.runtime.ensure_image("foo:non-existent", "IfNotPresent")
    assert failure.value.reason == "ErrImagePull"


async def a_change_is_reported(kit: RuntimeKit) -> None:
    changed_uids: list[str] = []
    await kit.runtime.start(changed_uids.append)
    await create_sandbox(kit)
    container_id = await run_container(kit, *(("sh", "-c", "exit 0") if kit.shell else ()))
    if not kit.shell:
        pytest.skip("nothing ends by itself here")
    await wait_for_state(kit, container_id, RunState.EXITED)
    await asyncio.sleep(0.1)
    assert UID in changed_uids


async def the_machine_has_a_size(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    machine = await kit.runtime.machine()
    assert machine.cpu_millis > 0
    assert machine.memory_bytes > 0


async def stats_name_the_containers_that_run(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    await wait_for_state(kit, await run_container(kit), RunState.RUNNING)
    async with asyncio.timeout(WAIT_SECONDS):
        while True:
            stats = await kit.runtime.collect_stats()
            assert [(pod_stats.uid, [c.name for c in pod_stats.containers]) for pod_stats in stats] == [(UID, ["app"])]
            if stats[0].containers[0].memory_bytes > 0:  # The kernel counts a new process's memory with a delay.
                return
            await asyncio.sleep(0.02)


# Guarantees that need real programs


async def the_exit_status_of_the_program_is_seen(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container = await wait_for_state(kit, await run_container(kit, "sh", "-c", "exit 7"), RunState.EXITED)
    assert (container.exit_code, container.signal) == (7, 0)


async def logs_are_exactly_what_was_written_to_both_streams(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo one; sleep 0.1; echo two >&2; sleep 0.1; printf three")
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert await read_log(kit, container_id, LogOptions()) == b"one\ntwo\nthree"
    assert await read_log(kit, container_id, LogOptions(tail_lines=1)) == b"three"
    assert await read_log(kit, container_id, LogOptions(tail_lines=0)) == b""
    assert await read_log(kit, container_id, LogOptions(limit_bytes=5)) == b"one\nt"
    stamped = (await read_log(kit, container_id, LogOptions(timestamps=True))).splitlines()
    assert [line.split(b"Z ", 1)[1] for line in stamped] == [b"one", b"two", b"three"]


async def a_long_line_is_one_line(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    script = "x=0123456789; for i in 1 2 3 4 5 6 7 8 9 10 11 12; do x=$x$x; done; echo first; echo $x; echo $x"
    long = b"0123456789" * 2**12 + b"\n"
    container_id = await run_container(kit, "sh", "-c", script)
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert await read_log(kit, container_id, LogOptions()) == b"first\n" + long * 2
    assert await read_log(kit, container_id, LogOptions(tail_lines=1)) == long
    assert await read_log(kit, container_id, LogOptions(tail_lines=2, follow=True)) == long * 2
    stamped = (await read_log(kit, container_id, LogOptions(timestamps=True))).splitlines(keepends=True)
    assert [line.split(b"Z ", 1)[1] for line in stamped] == [b"first\n", long, long]


async def long_lines_reach_the_log_directory_once(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    script = r"""for x in 012 '€' "$(printf '\377\377')"; do
      for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16; do x=$x$x; done; echo first; echo "$x"
    done"""
    for tty in (False, True):
        container_id = await run_container(kit, "sh", "-c", script, name=f"tty-{tty:d}", tty=tty)
        await wait_for_state(kit, container_id, RunState.EXITED)
    with tempfile.TemporaryDirectory() as folder:
        for uid in ("before-restart", "after-restart"):
            publisher = LogPublisher(kit.runtime, Path(folder, "log"), Path(folder, "pods"), clock=None)
            await publisher.add_reader(SimpleNamespace(uid=uid, metadata=SimpleNamespace(namespace="a", name="b")))
        logs = [link.read_bytes() for link in publisher.root.glob("containers/*")]
    assert len(logs) == 2
    for log in logs:
        entries = [line.split(b" ", 3) for line in log.split(b"\n")[:-1]]
        lines = b"".join(text + b"\n" * (tag == b"F") for _, _, tag, text in entries).decode(errors="replace").split()
        assert lines[::2] == ["first"] * 3
        assert (lines[1], lines[5]) == ("012" * 2**16, "\ufffd" * 2**17)
        assert set(lines[3]) <= {"€", "\ufffd"}, "Docker replaces the characters that it splits"


async def logs_are_rotated_by_the_settings(kit: RuntimeKit) -> None:
    """For the runtimes that rotate a log while they write it."""
    await start_runtime(kit)
    await create_sandbox(kit)
    script = 'i=0; while [ $i -lt 2000 ]; do printf "%01000d\\n" $i; i=$((i+1)); done'
    container_id = await run_container(kit, "sh", "-c", script, log_rotation=LogRotation(200_000, 5))
    await wait_for_state(kit, container_id, RunState.EXITED)
    numbers = [int(line) for line in (await read_log(kit, container_id, LogOptions())).split()]
    assert 500 < len(numbers) < 1000
    assert numbers == list(range(2000 - len(numbers), 2000))


async def input_ends_with_its_first_client_if_configured(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    once = await run_container(kit, "cat", name="once", stdin=True, stdin_once=True)
    always = await run_container(kit, "cat", name="always", stdin=True)
    for container_id in (once, always):
        session = await kit.runtime.attach(container_id, stdin=True)
        await session.write(b"hello\n")
        await session.close_input()
        async with asyncio.timeout(WAIT_SECONDS):
            async for _, data in session.output():
                assert data == b"hello\n"
                if container_id == always and kit.runtime.name == "process":
                    break  # An engine ends the session with the client's input.
        await session.close()
    assert (await wait_for_state(kit, once, RunState.EXITED)).exit_code == 0
    if kit.keeps_input:
        assert (await find_container(kit, always)).state is RunState.RUNNING
    else:
        assert (await wait_for_state(kit, always, RunState.EXITED)).exit_code == 0


async def followed_logs_end_with_the_container(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo one; sleep 0.3; echo two")
    async with asyncio.timeout(WAIT_SECONDS):
        assert await read_log(kit, container_id, LogOptions(follow=True)) == b"one\ntwo\n"


async def exec_gives_output_and_status(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    result = await kit.runtime.exec(container_id, ["sh", "-c", "echo out; exit 3"], 10.0)
    assert (result.code, result.output) == (3, b"out\n")


async def exec_of_a_missing_program_is_an_error_and_no_exit_status(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    with pytest.raises(RuntimeFailure, match="no-such-program"):
        await kit.runtime.exec(container_id, ["no-such-program"], WAIT_SECONDS)


async def exec_that_takes_too_long_is_ended(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    with pytest.raises(ExecTimeout):
        await kit.runtime.exec(container_id, ["sleep", "30"], 0.2)


async def a_session_carries_input_output_and_status(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    session = await kit.runtime.open_exec(
        container_id, ["sh", "-c", "cat; echo err >&2; exit 5"], tty=False, stdin=True
    )
    await session.write(b"hello\n")
    await session.close_input()
    output_by_stream: dict[int, bytes] = {1: b"", 2: b""}
    async with asyncio.timeout(WAIT_SECONDS):
        async for stream, data in session.output():
            output_by_stream[stream] += data
        assert await session.wait() == 5
    await session.close()
    assert output_by_stream == {1: b"hello\n", 2: b"err\n"}


async def a_session_ends_with_its_program_even_if_input_is_left(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    session = await kit.runtime.open_exec(container_id, ["sh", "-c", "echo out; exit 5"], tty=False, stdin=True)

    async def write() -> None:
        with contextlib.suppress(OSError, RuntimeFailure):
            for _ in range(64):
                await session.write(bytes(32_768))

    writing = asyncio.create_task(write())
    async with asyncio.timeout(WAIT_SECONDS):
        assert [data async for _, data in session.output()] == [b"out\n"]
        assert await session.wait() == 5
        await session.close()
        await writing


async def a_command_without_a_terminal_outlives_its_session(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    script = "echo begun; cat; until test -e closed; do sleep 0.05; done; : >finished"
    session = await kit.runtime.open_exec(container_id, ["sh", "-c", script], tty=False, stdin=True)
    async with contextlib.aclosing(session.output()) as output:
        await anext(output)
    await session.close()
    await run_until_success(kit, container_id, ": >closed; test -e finished")


async def the_background_process_of_a_command_outlives_the_command(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    script = "(until test -e returned; do sleep 0.05; done; : >finished) >/dev/null 2>&1 &"
    await kit.runtime.exec(container_id, ["sh", "-c", script], WAIT_SECONDS)
    await run_until_success(kit, container_id, ": >returned; test -e finished")


async def run_until_success(kit: RuntimeKit, container_id: str, script: str) -> None:
    async def succeeds() -> bool:
        return (await kit.runtime.exec(container_id, ["sh", "-c", script], WAIT_SECONDS)).code == 0

    await wait_until(succeeds, timeout_seconds=WAIT_SECONDS, description=script)


async def only_the_main_process_gets_the_stop_signal(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    child = "(: >begun; until test -e signalled; do sleep 0.05; done; exit 7) &"
    container_id = await run_container(kit, "sh", "-c", f"trap ': >signalled; wait $!; exit $?' TERM; {child} wait")
    await run_until_success(kit, container_id, "test -e begun")
    await kit.runtime.stop_container(container_id)
    assert (await wait_for_state(kit, container_id, RunState.EXITED)).exit_code == 7


async def a_session_with_a_terminal_has_one(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    session = await kit.runtime.open_exec(container_id, ["sh", "-c", "test -t 0 && echo yes"], tty=True, stdin=True)
    async with asyncio.timeout(WAIT_SECONDS):
        output = b"".join([data async for _, data in session.output()])
    await session.close()
    assert output.strip() == b"yes"


async def the_environment_reaches_the_program(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    container_id = await run_container(kit, "sh", "-c", "echo $GREETING", env=(("GREETING", "hello there"),))
    await wait_for_state(kit, container_id, RunState.EXITED)
    assert await read_log(kit, container_id, LogOptions()) == b"hello there\n"


async def a_program_that_is_not_there_does_not_run(kit: RuntimeKit) -> None:
    await start_runtime(kit)
    await create_sandbox(kit)
    image_id = await kit.runtime.ensure_image(kit.image, "IfNotPresent")
    config = ContainerConfig("app", 0, kit.image, image_id, ("/no/such/program",))
    container_id = await kit.runtime.create_container(UID, config)
    assert "/no/such/program" in await kit.runtime.start_container(container_id)
    container = await wait_for_state(kit, container_id, RunState.EXITED)
    assert (container.reason, container.exit_code) == ("StartError", 128)


Guarantee = Callable[[RuntimeKit], Awaitable[None]]

COMMON_GUARANTEES: tuple[Guarantee, ...] = (
    a_pod_is_unknown_until_its_sandbox_is_made,
    two_pods_have_two_addresses,
    a_second_sandbox_beside_a_ready_one_is_refused,
    a_started_container_runs,
    the_same_attempt_is_not_created_twice,
    a_container_without_a_sandbox_is_refused,
    a_container_ends_when_it_is_stopped,
    a_killed_container_says_137,
    both_attempts_of_a_container_are_seen_in_order,
    a_removed_container_is_forgotten,
    a_stopped_sandbox_is_not_ready_and_keeps_ends,
    a_removed_pod_is_forgotten,
    stopping_and_removing_what_is_gone_is_no_error,
    an_unknown_image_is_an_image_failure,
    a_change_is_reported,
    the_machine_has_a_size,
    stats_name_the_containers_that_run,
)
REAL_PROGRAM_GUARANTEES: tuple[Guarantee, ...] = (
    the_exit_status_of_the_program_is_seen,
    logs_are_exactly_what_was_written_to_both_streams,
    a_long_line_is_one_line,
    long_lines_reach_the_log_directory_once,
    input_ends_with_its_first_client_if_configured,
    followed_logs_end_with_the_container,
    exec_gives_output_and_status,
    exec_of_a_missing_program_is_an_error_and_no_exit_status,
    exec_that_takes_too_long_is_ended,
    a_session_carries_input_output_and_status,
    a_session_ends_with_its_program_even_if_input_is_left,
    a_session_with_a_terminal_has_one,
    a_command_without_a_terminal_outlives_its_session,
    the_background_process_of_a_command_outlives_the_command,
    only_the_main_process_gets_the_stop_signal,
    the_environment_reaches_the_program,
    a_program_that_is_not_there_does_not_run,
)

__all__ = [
    "COMMON_GUARANTEES",
    "OTHER_UID",
    "REAL_PROGRAM_GUARANTEES",
    "UID",
    "Guarantee",
    "RuntimeKit",
    "RuntimePod",
    "create_sandbox",
    "find_container",
    "read_log",
    "run_container",
    "wait_for_state",
]
