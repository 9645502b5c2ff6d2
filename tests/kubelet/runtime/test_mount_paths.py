"""Volumes of the process runtime are at their mountPath."""

import os
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.isolation import mount_paths
from orchestrator.kubelet.runtime.process.isolation.policy import TOKEN_PATH
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    Mount,
    RunState,
)
from orchestrator.kubelet.volumes.atomic import PayloadFile, write_atomically
from tests.kubelet.runtime.machine import (
    BY_DEFAULT,
    LANDLOCK,
    NAMESPACES,
    NOTHING,
    with_namespaces,
)
from tests.kubelet.runtime_conformance import (
    UID,
    run_container,
    wait_for_state,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def create_mount(machine, name, target, **options):
    """A volume whose file ``name`` has the volume's name."""
    volume = machine.create_volume(name)
    (volume / "name").write_text(f"{name}\n")
    return Mount(str(volume), str(target), **options)


@with_namespaces
@pytest.mark.parametrize("strict", [False, True])
async def test_volumes_are_at_their_mount_paths_and_the_machine_is_unchanged(machine, strict):
    parents = ("", "/etc", "/usr", "/usr/share", "/var/lib", "/var/run", "/dev/shm", machine.home, machine.data_dir)
    targets = [f"{parent}/podium-absent/volume" for parent in parents]
    mounts = tuple(create_mount(machine, str(index), target) for index, target in enumerate(targets))
    container_id = await machine.start_pod(pod={"strict": strict}, mounts=mounts)
    script = f"for path in {' '.join(targets)}; do cp $path/name $path/copy; cat $PODIUM_ROOT$path/copy; done"
    assert (await machine.run_script(container_id, script)).split() == [str(index) for index in range(len(targets))]
    assert [target for target in targets if os.access(os.path.dirname(target), os.F_OK)] == []
    assert machine.kit.runtime.list_container_warnings(container_id) == []
    assert await machine.run_script(container_id, f"cat {machine.data_dir}/ca.key") == ""


@with_namespaces
async def test_the_neighbors_of_a_new_mount_point_remain_the_files_of_the_machine(machine):
    (machine.home / "link").symlink_to("diary")
    container_id = await machine.start_pod(mounts=(create_mount(machine, "new", machine.home / "new"),))
    await machine.run_script(container_id, f"echo ! >> {machine.home}/link")
    await machine.kit.runtime.remove_pod(UID)
    assert (machine.home / "diary").read_text() == "dear diary!\n"


@with_namespaces
async def test_a_system_directory_with_a_volume_stays_read_only_for_a_strictly_confined_pod(machine):
    container_id = await machine.start_pod(pod={"strict": True}, mounts=(create_mount(machine, "a", "/usr/absent"),))
    script = "LC_ALL=C touch /usr /usr/share /usr/absent/new 2>&1 | grep -c Read-only"
    assert await machine.run_script(container_id, script) == "2\n"


@with_namespaces
@pytest.mark.parametrize("name", ["diary", "folder", "absent", "diary/below"])
async def test_a_single_file_replaces_whatever_the_machine_has_at_its_path(machine, name):
    (machine.home / "folder").mkdir()
    file = Mount(create_mount(machine, "one", "").source + "/name", str(machine.home / name), is_sub_path=True)
    assert await machine.run_script(await machine.start_pod(mounts=(file,)), f"cat {file.target}") == "one\n"
    assert sorted(os.listdir(machine.home)) == ["data", "diary", "folder"]
    assert (machine.home / "diary").read_text() == "dear diary"


@with_namespaces
async def test_volumes_are_nested_through_a_link_of_the_machine(machine):
    (machine.home / "link").symlink_to("/absent")
    mounts = (create_mount(machine, "inner", "/absent/a/b"), create_mount(machine, "outer", machine.home / "link/a"))
    script = f"cd {machine.home}/link/a && cat name b/name"
    assert await machine.run_script(await machine.start_pod(mounts=mounts), script) == "outer\ninner\n"


@with_namespaces
async def test_a_link_in_a_volume_is_not_followed_to_a_mount_point(machine):
    (machine.home / "alias").symlink_to("/outer")
    mounts = (create_mount(machine, "outer", "/outer"), create_mount(machine, "inner", machine.home / "alias/link/new"))
    (machine.data_dir / "outer/link").symlink_to(machine.home)
    ended = await wait_for_state(machine.kit, await machine.start_pod(mounts=mounts), RunState.EXITED)
    assert "a symbolic link is in the way" in ended.message
    assert not (machine.home / "new").exists()


@with_namespaces
@pytest.mark.parametrize("target", ["/usr", "/bin", "/run", "/proc/new"])
async def test_a_volume_that_would_break_the_container_is_only_below_its_root(machine, target):
    container_id = await machine.start_pod(mounts=(create_mount(machine, "volume", target),))
    assert await machine.run_script(container_id, f"cat {target}/name $PODIUM_ROOT{target}/name") == "volume\n"
    [warning] = machine.kit.runtime.list_container_warnings(container_id)
    assert f"is at $PODIUM_ROOT{target}, because" in warning


@with_namespaces
@pytest.mark.parametrize("has_script", [False, True])
async def test_a_volume_hides_the_script_of_a_command_only_if_it_has_that_script(machine, has_script):
    mount = create_mount(machine, "volume", machine.home)
    (machine.home / "run.sh").write_text("exit 3")
    if has_script:
        write_atomically(Path(mount.source), {"run.sh": PayloadFile(b"exit 4", 0o644)})
    await machine.start_pod()
    container_id = await run_container(
        machine.kit, "sh", "-c", f"sh {machine.home}/run.sh", name="script", mounts=(mount,), uses_podium_root=True
    )
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).exit_code == (4 if has_script else 3)
    assert len(machine.kit.runtime.list_container_warnings(container_id)) == (0 if has_script else 1)


@with_namespaces
@pytest.mark.parametrize(
    ("limit", "is_temporary", "entries", "warnings"),
    [(3, False, "data diary new other", 0), (2, False, "data diary other", 1), (2, True, "diary new", 1)],
)
async def test_a_directory_is_mirrored_up_to_a_limit(machine, monkeypatch, limit, is_temporary, entries, warnings):
    monkeypatch.setattr(mount_paths, "MAX_MIRRORED_ENTRIES", limit)
    monkeypatch.setattr(mount_paths, "TEMPORARY_FOLDERS", [str(machine.home)] * is_temporary)
    (machine.home / "other").touch()
    mounts = (create_mount(machine, "new", machine.home / "new"),)
    container_id = await machine.start_pod(mounts=mounts, env=(("OPTIONS", f"-v --input={machine.home}/diary"),))
    assert (await machine.run_script(container_id, f"ls {machine.home}")).split() == entries.split()
    assert len(machine.kit.runtime.list_container_warnings(container_id)) == warnings


@pytest.mark.parametrize("means", [LANDLOCK, NOTHING])
async def test_without_namespaces_a_warning_says_where_the_volume_is(machine):
    container_id = await machine.start_pod(mounts=(create_mount(machine, "volume", "/data"),))
    assert machine.kit.runtime.list_container_warnings(container_id) == [
        "The volume for /data is at $PODIUM_ROOT/data, because this machine permits no mount namespaces"
    ]


@pytest.mark.parametrize(("means", "target"), [(NAMESPACES, "/usr"), (LANDLOCK, "/data"), (NOTHING, "/data")])
async def test_a_container_that_would_miss_its_volume_is_not_created(machine, target):
    with pytest.raises(RuntimeFailure, match=f"FailedMount: the volume for {target} .*uses-podium-root"):
        await machine.start_pod(mounts=(create_mount(machine, "volume", target),), uses_podium_root=False)
    assert (await machine.kit.runtime.observe(UID)).containers == ()


@pytest.mark.parametrize("means", [LANDLOCK])
async def test_the_token_and_a_host_path_at_its_own_path_need_no_annotation(machine):
    token = Mount(str(machine.create_volume("token")), TOKEN_PATH, read_only=True, is_generated=True)
    diary = Mount(str(machine.home / "diary"), str(machine.home / "diary"))
    container_id = await machine.start_pod(pod=BY_DEFAULT, mounts=(token, diary), uses_podium_root=False)
    assert await machine.run_script(container_id, f"cat {diary.target}") == "dear diary"


@pytest.mark.parametrize("means", [LANDLOCK])
async def test_a_built_in_server_needs_no_annotation_unless_it_has_another_command(machine):
    await machine.start_pod()
    mounts = (create_mount(machine, "volume", "/data"),)
    assert await machine.kit.runtime.create_container(UID, ContainerConfig("web", 0, "podium/web", "", mounts=mounts))
    with pytest.raises(RuntimeFailure, match="FailedMount"):
        await machine.kit.runtime.create_container(
            UID, ContainerConfig("sh", 0, "podium/web", "", ("sh",), mounts=mounts)
        )


@with_namespaces
async def test_a_termination_message_is_read_from_the_path_that_the_container_chose(machine):
    path = machine.home / "message"
    await machine.start_pod()
    command = ("sh", "-c", f"echo bye > {path}")
    container_id = await run_container(machine.kit, *command, name="writer", termination_message_path=str(path))
    assert (await wait_for_state(machine.kit, container_id, RunState.EXITED)).message == "bye\n"
    assert not path.exists()
