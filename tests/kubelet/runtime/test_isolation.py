"""The confinement of the process runtime's pods, on the real kernel."""

import asyncio
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec
import pytest

from orchestrator.kubelet.mountinfo import find_aliases
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.images import Program
from orchestrator.kubelet.runtime.process.isolation.landlock import SCOPES_ABI
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    LogOptions,
    Mount,
    PidNamespaceMode,
    PodSharedSettings,
    RunState,
    SandboxConfig,
)
from orchestrator.kubelet.volumes.atomic import PayloadFile, write_atomically
from orchestrator.kubelet.volumes.sub_path import resolve_sub_path
from tests.kubelet.runtime.machine import (
    BY_DEFAULT,
    FOREVER,
    LANDLOCK,
    NAMESPACES,
    NOTHING,
    OLDER_LANDLOCK,
    ROOT_LANDLOCK,
    UNMAPPED,
    Machine,
    needs_root,
    select_means,
    with_any_means,
    with_namespaces,
)
from tests.kubelet.runtime_conformance import (
    OTHER_UID,
    REAL_PROGRAM_GUARANTEES,
    UID,
    Guarantee,
    read_log,
    run_container,
    wait_for_state,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
MULTIPROCESSING = """
import multiprocessing
from multiprocessing.shared_memory import SharedMemory
if __name__ == "__main__":
    for method in ("fork", "spawn", "forkserver"):
        with multiprocessing.get_context(method).Pool(1) as pool:
            print(pool.map(abs, [-1, -2]), flush=True)
    memory = SharedMemory(create=True, size=1)
    memory.buf[0] = 7
    with multiprocessing.Manager() as manager:
        other = SharedMemory(memory.name)
        print(list(manager.list([1])), other.buf[0])
    memory.unlink()
"""


@with_namespaces
@pytest.mark.parametrize("guarantee", REAL_PROGRAM_GUARANTEES, ids=lambda guarantee: guarantee.__name__)
async def test_confined_containers_pass_the_conformance_suite(machine: Machine, guarantee: Guarantee) -> None:
    await guarantee(machine.kit)


@with_any_means
@pytest.mark.parametrize("strict", [False, True])
async def test_neither_a_program_nor_an_exec_reads_the_data_directory(machine: Machine, strict: bool) -> None:
    key = machine.data_dir / "ca.key"
    script = f"umount -l {machine.data_dir}; cat {key} /proc/*/root{key} $PODIUM_ROOT/../../../../ca.key; echo done"
    container_id = await machine.start_pod(pod={"strict": strict})
    assert await machine.run_script(container_id, script) == "done\n"
    reader_id = await run_container(machine.kit, "sh", "-c", f"exec 2>/dev/null; {script}", name="reader")
    await wait_for_state(machine.kit, reader_id, RunState.EXITED)
    assert await read_log(machine.kit, reader_id, LogOptions()) == b"done\n"


@with_any_means
async def test_a_pod_reads_neither_the_environment_nor_the_volumes_of_another_pod(machine: Machine) -> None:
    volume = machine.create_volume("volume")
    (volume / "password").write_text("from-volume\n")
    owner_id = await machine.start_pod(env=(("PASSWORD", "from-env"),), mounts=(Mount(str(volume), "/db"),))
    script = "cat /proc/[0-9]*/cwd/db/password | sort -u; cat /proc/[0-9]*/environ | grep -ao 'from-env' | sort -u"
    assert await machine.run_script(await machine.start_pod(OTHER_UID), script) == ""
    assert await machine.run_script(owner_id, script) == "from-volume\nfrom-env\n"


@with_any_means
async def test_a_pod_signals_only_its_own_processes(machine: Machine) -> None:
    if not machine.kernel.namespaces and machine.kernel.landlock_abi < SCOPES_ABI:
        pytest.skip("this Landlock does not restrict signals")
    container_id = await machine.start_pod()
    script = f"kill -0 {os.getpid()} && echo outside; sleep 600 & kill $! && echo inside"
    assert await machine.run_script(container_id, script) == "inside\n"


@with_namespaces
async def test_host_pid_and_host_path_show_what_they_ask_for(machine: Machine) -> None:
    sharing = PodSharedSettings(PidNamespaceMode.NODE)
    container_id = await machine.start_pod(pod={"sharing": sharing}, mounts=(Mount(str(machine.data_dir), "/host"),))
    assert await machine.run_script(container_id, f"test -d /proc/{os.getpid()} && cat host/ca.key") == "private key"


@with_any_means
async def test_only_a_strictly_confined_pod_is_kept_from_the_home_directory(machine: Machine) -> None:
    script = f"cat {machine.home}/diary; echo ! >> {machine.home}/diary"
    assert await machine.run_script(await machine.start_pod(pod={"strict": True}), script) == ""
    assert await machine.run_script(await machine.start_pod(OTHER_UID), script) == "dear diary"
    assert (machine.home / "diary").read_text() == "dear diary!\n"


@with_any_means
async def test_a_strictly_confined_pod_writes_only_to_its_own_places(machine: Machine) -> None:
    mounts = (
        Mount(str(machine.create_volume("open")), "/open"),
        Mount(str(machine.create_volume("closed")), "/closed", read_only=True),
    )
    container_id = await machine.start_pod(pod={"strict": True}, mounts=mounts)
    script = "touch open/a && echo open; touch closed/a && echo closed; mktemp >/dev/null && echo tmp"
    assert await machine.run_script(container_id, script) == "open\ntmp\n"


@with_any_means
async def test_a_program_runs_from_a_virtual_environment_in_the_hidden_home(machine: Machine) -> None:
    venv = machine.home / "venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)  # noqa: ASYNC221
    (next(venv.glob("lib/*/site-packages")) / "greeting.py").write_text("TEXT = 'hello'")
    program = f"import greeting; print(greeting.TEXT, flush=True); print(open('{machine.home}/diary').read())"
    (venv / "bin/app").write_text(f"#!{venv}/bin/python\n{program}")
    (venv / "bin/app").chmod(0o755)
    await machine.kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0, strict=True))
    container_id = await machine.kit.runtime.create_container(UID, ContainerConfig("app", 0, "app", ""))
    await machine.kit.runtime.start_container(container_id)
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).exit_code == 1
    assert await read_log(machine.kit, container_id, LogOptions(stream="Stdout")) == b"hello\n"


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK, OLDER_LANDLOCK])
@pytest.mark.parametrize("pod", [{"strict": True}, BY_DEFAULT])
async def test_a_strictly_confined_pod_connects_to_no_socket_of_the_machine(machine: Machine, pod) -> None:
    path = str(machine.home / "socket")
    client = f"import socket; print('trying'); socket.socket(socket.AF_UNIX).connect({path!r}); print('connected')"
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(path)
        os.chmod(path, 0o777)
        server.listen()
        script = f'/usr/bin/python3 -c "{client}"'
        assert await machine.run_script(await machine.start_pod(pod=pod), script) == "trying\n"
        assert await machine.run_script(await machine.start_pod(OTHER_UID), script) == "trying\nconnected\n"


@needs_root
@with_namespaces
@pytest.mark.parametrize("user", [None, 1000, 1_000_650_000])
async def test_a_strictly_confined_user_owns_its_volumes_but_is_nobody_on_the_machine(
    machine: Machine, user: int | None
) -> None:
    volume = machine.create_volume("volume")
    (volume / "token").write_text("token\n")
    (volume / "token").chmod(0o600)
    os.chown(volume / "token", user or 0, 0)
    container_id = await machine.start_pod(pod={"strict": True}, user=user, mounts=(Mount(str(volume), "/data"),))
    script = "id -u; cat data/token; touch data/new; head -c1 /etc/shadow; stat -c %u:%g /etc/passwd >/dev/stdout"
    assert await machine.run_script(container_id, script) == f"{user or 0}\ntoken\n65534:65534\n"
    assert (volume / "new").stat().st_uid == (user or 0)


@needs_root
@with_namespaces
async def test_only_a_privileged_container_has_the_devices_and_settings_of_the_machine(machine: Machine) -> None:
    script = "test -w /proc/sys/kernel/core_pattern && echo settings; test -e /dev/kmsg && echo devices"
    assert await machine.run_script(await machine.start_pod(), script) == ""
    privileged_id = await machine.start_pod(OTHER_UID, privileged=True)
    assert await machine.run_script(privileged_id, script) == "settings\ndevices\n"


@with_namespaces
async def test_a_termination_message_is_written_at_the_absolute_path(machine: Machine) -> None:
    await machine.start_pod()
    container_id = await run_container(machine.kit, "sh", "-c", "echo bye > /dev/termination-log", name="writer")
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).message == "bye\n"


@with_any_means
async def test_a_termination_message_is_not_read_through_a_link(machine: Machine) -> None:
    await machine.start_pod()
    container_id = await run_container(
        machine.kit, "ln", "-sf", str(machine.data_dir / "ca.key"), "dev/termination-log", name="linker"
    )
    ended = await wait_for_state(machine.kit, container_id, RunState.EXITED)
    assert (ended.exit_code, ended.message) == (0, "")


@with_any_means
async def test_a_sub_path_that_was_replaced_with_a_link_shows_nothing(machine: Machine) -> None:
    (machine.create_volume("volume") / "part").symlink_to(machine.data_dir)
    await machine.start_pod()
    mounts = (Mount(str(machine.data_dir / "volume/part"), "/part", is_sub_path=True),)
    container_id = await run_container(
        machine.kit, "cat", "part/ca.key", name="reader", mounts=mounts, uses_podium_root=True
    )
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).exit_code != 0
    assert b"private key" not in await read_log(machine.kit, container_id, LogOptions())


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK, NOTHING])
async def test_a_sub_path_keeps_its_content_when_the_volume_is_updated(machine: Machine) -> None:
    volume = machine.data_dir / "volume"
    write_atomically(volume, {"key": PayloadFile(b"old ", 0o644)})
    whole = Mount(str(volume), "/whole", read_only=True, is_generated=True)
    part = msgspec.structs.replace(whole, source=str(resolve_sub_path(volume, "key")), target="/one", is_sub_path=True)
    container_id = await machine.start_pod(mounts=(whole, part))
    write_atomically(volume, {"key": PayloadFile(b"new", 0o644)})
    assert await machine.run_script(container_id, "cat one whole/key") == "old new"


@with_any_means
async def test_the_environment_is_not_on_disk_but_reaches_an_exec_after_a_restart(machine: Machine) -> None:
    await machine.start_pod()
    command = (*FOREVER, "tiger-lily")
    container_id = await run_container(machine.kit, *command, name="db", env=(("PASSWORD", "tiger-lily"),))
    files = [path for path in machine.data_dir.rglob("*") if path.is_file()]
    assert [path for path in files if b"tiger-lily" in path.read_bytes()] == []
    await machine.kit.runtime.close()
    machine.kit = machine.create_kit()
    await machine.kit.runtime.start(lambda uid: None)
    assert await machine.run_script(container_id, f"echo $PASSWORD; cat {machine.data_dir}/ca.key") == "tiger-lily\n"


@needs_root
@pytest.mark.parametrize("is_link", [False, True])
def test_a_pod_keeps_its_resolver_when_the_machine_replaces_the_file(tmp_path: Path, is_link: bool) -> None:
    select_means(NAMESPACES)
    command = ["unshare", "--mount", "--net", sys.executable, "-m", "tests.kubelet.runtime.replaced_resolver"]
    result = subprocess.run(
        [*command, tmp_path, str(is_link)], capture_output=True, text=True, cwd=Path(__file__).parents[3]
    )
    assert result.stdout == "nameserver 192.0.2.10\n", result.stderr


def test_a_hidden_directory_is_found_below_every_bind_mount_of_its_file_system() -> None:
    mounts = (
        "1 0 8:1 / / rw - ext4\n2 1 8:2 / /disk rw - ext4\n3 1 8:2 /users /home rw - ext4\n4 1 8:2 /a /b rw - ext4\n"
    )
    assert find_aliases(Path("/home/ann/data"), mounts) == {Path("/home/ann/data"), Path("/disk/users/ann/data")}


@with_namespaces
async def test_a_detached_process_ends_with_its_container(machine: Machine) -> None:
    container_id = await machine.start_pod()
    detaching_id = await run_container(machine.kit, "sh", "-c", "setsid sleep 601 & sleep 0.2", name="detaching")
    await wait_for_state(machine.kit, detaching_id, RunState.EXITED)
    script = "while grep -aq '60[1]' /proc/[0-9]*/cmdline -x -z; do sleep 0.05; done; echo gone"
    assert await machine.run_script(container_id, script) == "gone\n"


@pytest.mark.parametrize("means", [NOTHING])
async def test_without_any_means_a_strictly_confined_pod_does_not_start(machine: Machine) -> None:
    with pytest.raises(RuntimeFailure, match="neither namespaces nor Landlock"):
        await machine.start_pod(pod={"strict": True})
    assert await machine.kit.runtime.pods() == []
    assert "pods are not confined" in machine.kernel.describe_limits(strict=False)


@pytest.mark.parametrize("means", [NOTHING])
async def test_without_any_means_the_refusal_and_the_note_name_the_setting(machine):
    with pytest.raises(RuntimeFailure, match="strictConfinement: false"):
        await machine.start_pod(pod=BY_DEFAULT)
    assert "strictConfinement: false" in machine.kernel.describe_limits(strict=True)


@needs_root
@pytest.mark.parametrize("means", [ROOT_LANDLOCK, UNMAPPED])
async def test_root_without_user_namespaces_runs_only_trusted_pods_and_hides_its_files(machine):
    with pytest.raises(RuntimeFailure, match="baseline or restricted"):
        await machine.start_pod(pod={"strict": True})
    script = f"cat {machine.home}/diary /etc/shadow; true >>/etc/passwd && echo written; head -c4 /etc/passwd"
    assert await machine.run_script(await machine.start_pod(pod=BY_DEFAULT), script) == "root"


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK, OLDER_LANDLOCK])
async def test_multiprocessing_works_in_a_strictly_confined_pod(machine):
    container_id = await machine.start_pod(pod=BY_DEFAULT)
    script = f"cat >main.py <<END{MULTIPROCESSING}END\n/usr/bin/python3 main.py 2>&1"
    assert await machine.run_script(container_id, script) == "[1, 2]\n" * 3 + "[1] 7\n"


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK])
async def test_a_strictly_confined_pod_does_not_reach_the_shared_memory_of_the_machine(machine):
    container_id = await machine.start_pod(pod=BY_DEFAULT)
    with tempfile.NamedTemporaryFile("w", dir="/dev/shm") as file:
        print("private", file=file, flush=True)
        assert await machine.run_script(container_id, f"cat {file.name}; rm -f {file.name}") == ""
        assert os.fstat(file.fileno()).st_nlink == 1


@with_any_means
async def test_a_strictly_confined_command_writes_to_its_own_terminal_by_name(machine):
    container_id = await machine.start_pod(pod=BY_DEFAULT)
    command = ["sh", "-c", "echo hello >/dev/stderr"]
    session = await machine.kit.runtime.open_exec(container_id, command, tty=True, stdin=True)
    output = b"".join([data async for _, data in session.output()])
    await session.close()
    assert output.strip() == b"hello"


@with_namespaces
@pytest.mark.parametrize("user", [None, pytest.param(1000, marks=needs_root)])
async def test_a_strictly_confined_container_writes_to_its_own_run_directory(machine, user):
    container_id = await machine.start_pod(pod=BY_DEFAULT, user=user)
    assert await machine.run_script(container_id, "echo 7 >/var/run/podium-test.pid; cat /run/podium-test.pid") == "7\n"
    assert await machine.run_script(await run_container(machine.kit, name="other"), "cat /run/podium-test.pid") == ""


@with_namespaces
@pytest.mark.parametrize("target", ["/var/run", "/var/run/app", "/run/app", "/var"])
async def test_a_strictly_confined_container_has_a_volume_at_or_near_its_run_directory(machine, target):
    volume = machine.create_volume("volume")
    container_id = await machine.start_pod(pod=BY_DEFAULT, mounts=(Mount(str(volume), target),), uses_podium_root=False)
    await machine.run_script(container_id, f"touch {target}/file")
    assert (volume / "file").exists()


async def run_image(machine, *argv):
    """The standard output of a strictly confined container whose image has the program ``argv``."""
    await machine.kit.runtime.close()
    machine.kit = machine.create_kit(Program(argv))
    await machine.kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0, **BY_DEFAULT))
    container_id = await machine.kit.runtime.create_container(UID, ContainerConfig("app", 0, "script", ""))
    await machine.kit.runtime.start_container(container_id)
    await wait_for_state(machine.kit, container_id, RunState.EXITED)
    return (await read_log(machine.kit, container_id, LogOptions(stream="Stdout"))).decode()


@pytest.fixture
def closed_folder():
    with tempfile.TemporaryDirectory(dir="/opt") as folder:
        yield Path(folder)


@needs_root
@with_namespaces
async def test_a_program_in_a_system_directory_runs_although_only_root_may_read_it(machine, closed_folder):
    script = closed_folder / "app/run.sh"
    (closed_folder / "private").write_text("private")
    script.parent.mkdir(0o700)
    script.write_text(f"echo hello; cat {closed_folder}/private")
    script.chmod(0o600)
    assert await run_image(machine, "/bin/sh", str(script)) == "hello\n"


@with_any_means
async def test_a_program_behind_a_wrapper_finds_its_environment_and_its_search_path(machine):
    environment, library = machine.home / "environment", machine.home / "library"
    await asyncio.to_thread(subprocess.check_call, ["/usr/bin/python3", "-m", "venv", "--without-pip", environment])
    (next(environment.glob("lib/*/site-packages")) / "installed.py").touch()
    library.mkdir()
    (library / "own.py").write_text("import installed; print('hello')")
    argv = ("env", f"PYTHONPATH=/nowhere:{library}", f"{environment}/bin/python", "-m", "own")
    assert await run_image(machine, *argv) == "hello\n"


@with_any_means
async def test_a_script_imports_its_project_but_sees_nothing_beside_it(machine):
    project = machine.home / "project"
    (project / "scripts").mkdir(parents=True)
    (project / "pyproject.toml").touch()
    (project / "library.py").write_text("TEXT = 'hello'")
    (project / "scripts/run.py").write_text(
        f"import sys; sys.path.append('{project}'); import library; print(library.TEXT); open('{machine.home}/diary')"
    )
    await machine.kit.runtime.create_sandbox(SandboxConfig(UID, "default", "pod", 0, **BY_DEFAULT))
    container_id = await machine.kit.runtime.create_container(UID, ContainerConfig("app", 0, "script", ""))
    await machine.kit.runtime.start_container(container_id)
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).exit_code == 1
    assert await read_log(machine.kit, container_id, LogOptions(stream="Stdout")) == b"hello\n"


@with_any_means
async def test_the_failure_of_a_hidden_program_names_the_remedy(machine):
    (machine.home / "tool").write_text("#!/bin/sh\n")
    (machine.home / "tool").chmod(0o755)
    await machine.start_pod(pod=BY_DEFAULT)
    container_id = await run_container(machine.kit, str(machine.home / "tool"), name="tool")
    assert "the setting images" in (await wait_for_state(machine.kit, container_id, RunState.EXITED)).message


@pytest.mark.parametrize("means", [LANDLOCK])
async def test_the_alias_of_the_temporary_directory_ends_with_the_pod(machine):
    alias = await machine.run_script(await machine.start_pod(), "printf $TMPDIR")
    assert await asyncio.to_thread(os.path.islink, alias)
    await machine.kit.runtime.remove_pod(UID)
    assert not await asyncio.to_thread(os.path.lexists, alias)


@with_namespaces
@pytest.mark.parametrize("pod", [{}, BY_DEFAULT], ids=["standard", "strict"])
async def test_a_pod_runs_programs_from_its_own_directories(machine, pod):
    script = "for d in /run /dev/shm .; do cp /bin/echo $d/echo && $d/echo $d; done"
    assert await machine.run_script(await machine.start_pod(pod=pod), script) == "/run\n/dev/shm\n.\n"


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK, OLDER_LANDLOCK])
@pytest.mark.parametrize("pod", [{}, BY_DEFAULT], ids=["standard", "strict"])
async def test_a_pod_moves_and_links_files_between_folders_of_its_volume(machine, pod):
    container_id = await machine.start_pod(pod=pod, mounts=(Mount(str(machine.create_volume("volume")), "/data"),))
    rename = """/usr/bin/python3 -c 'import os; os.rename("new/a", "done/a")'"""
    script = f"cd data; mkdir new done; touch new/a new/b; {rename}; ln new/b done/b; ls done"
    assert await machine.run_script(container_id, script) == "a\nb\n"


@with_any_means
@pytest.mark.parametrize("pod", [{}, BY_DEFAULT], ids=["standard", "strict"])
async def test_a_read_only_root_leaves_only_volumes_and_the_termination_message_writable(machine, pod):
    mounts = (Mount(str(machine.create_volume("volume")), "/run/app"),)
    container_id = await machine.start_pod(pod=pod, mounts=mounts, read_only_root=True)
    folders = f"/ /tmp /var/tmp /run /etc $TMPDIR $HOME {machine.home} {machine.data_dir} run/app"
    script = f"for d in {folders}; do touch $d/written && rm $d/written && echo $d; done"
    assert await machine.run_script(container_id, script) == "run/app\n"
    assert await machine.run_script(container_id, "echo bye >dev/termination-log; cat dev/termination-log") == "bye\n"


@with_namespaces
@pytest.mark.parametrize("pod", [{}, BY_DEFAULT], ids=["standard", "strict"])
async def test_volumes_at_the_temporary_folders_stay_writable_in_a_read_only_root(machine, pod):
    targets = ("/tmp", "/var/run/app", "/var/cache/app")
    mounts = tuple(Mount(str(machine.create_volume(f"volume{index}")), path) for index, path in enumerate(targets))
    container_id = await machine.start_pod(pod=pod, mounts=mounts, read_only_root=True)
    script = f"for d in {' '.join(targets)} /dev/shm /var/cache; do touch $d/written && echo $d; done"
    assert (await machine.run_script(container_id, script)).split() == [*targets, "/dev/shm"]
