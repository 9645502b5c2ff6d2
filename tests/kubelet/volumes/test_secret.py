"""The volumes that hold Secrets, and their end."""

import asyncio
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes import secret
from orchestrator.kubelet.volumes.memory import release_memory_volumes
from orchestrator.kubelet.volumes.removal import remove_directory
from orchestrator.kubelet.volumes.secret import (
    create_secret_volume,
    holds_secrets,
    refuse_secret_on_disk,
    remove_secret_volume,
)
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.harness import PLACEMENT, node  # noqa: F401


@pytest.fixture(params=["tmpfs", "link"])
def folder(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setattr(secret, "LOGIND_STATE", tmp_path / "no-logind")
    if request.param == "link":
        monkeypatch.setenv("PATH", "")  # Without the program ``mount``, the daemon cannot mount.
    yield tmp_path / "uid" / "volumes" / "db"
    monkeypatch.undo()
    for directory in release_memory_volumes(tmp_path / "uid"):
        asyncio.run(remove_directory(directory))


def read_filesystem_type(path: Path) -> str:
    return subprocess.run(["/usr/bin/stat", "-fc", "%T", path], capture_output=True, text=True).stdout.strip()


def test_secrets_tokens_and_certificates_count_but_config_maps_do_not() -> None:
    projected = [
        {"projected": {"sources": [{kind: {}}]}} for kind in ("serviceAccountToken", "podCertificate", "configMap")
    ]
    assert [holds_secrets(volume) for volume in ({"secret": {}}, *projected)] == [True, True, True, False]


def test_the_files_are_in_memory_until_the_volume_is_removed(folder: Path) -> None:
    create_secret_volume(folder, 2**20)
    (folder / "password").write_text("tiger-lily")
    create_secret_volume(folder, 2**20)
    file = (folder / "password").resolve()
    assert (read_filesystem_type(file), file.read_text()) == ("tmpfs", "tiger-lily")
    remove_secret_volume(folder)
    assert not file.exists()


def test_a_volume_is_created_again_after_a_reboot(folder: Path) -> None:
    folder.parent.mkdir(parents=True)
    folder.symlink_to("/dev/shm/gone")
    create_secret_volume(folder, 2**20)
    assert read_filesystem_type(folder) == "tmpfs"


def test_the_files_of_an_earlier_release_stay_where_containers_use_them(folder: Path) -> None:
    folder.mkdir(parents=True)
    (folder / "password").write_text("tiger-lily")
    create_secret_volume(folder, 2**20)
    assert (folder / "password").read_text() == "tiger-lily"


@pytest.mark.parametrize(("user", "in_memory"), [(999, True), (1000, False), (1001, True)])
def test_secrets_stay_on_the_disk_if_a_logout_would_delete_them(tmp_path, monkeypatch, user, in_memory):
    for name in ("secret.LOGIND_STATE", "secret.LINGERING_USERS", "memory.RUNTIME_FOLDERS", "memory.SHARED_MEMORY"):
        monkeypatch.setattr(f"orchestrator.kubelet.volumes.{name}", tmp_path)
    monkeypatch.setattr("os.geteuid", lambda: user)
    monkeypatch.setattr("pwd.getpwuid", lambda uid: SimpleNamespace(pw_name=f"user-{uid}"))
    (tmp_path / "user-1001").touch()  # This user lingers.
    (folder := tmp_path / "uid/volumes/db").mkdir(parents=True)
    obstacle = create_secret_volume(folder, 2**20)
    assert (folder.is_symlink(), "loginctl enable-linger" in obstacle) == (in_memory, not in_memory)


@pytest.mark.real_loop
@pytest.mark.parametrize("on_disk", [False, True])
async def test_with_encryption_keys_a_secret_that_cannot_be_in_memory_is_not_mounted(node, on_disk):  # noqa: F811
    node.configure(encrypts_secrets=True)
    pod = view(manifest(container()))
    for source in ({"secret": {"secretName": "db"}}, {"projected": {"sources": [{"secret": {"name": "db"}}]}}):
        with pytest.raises(RuntimeFailure, match="with encryptionKeys, a Secret must stay in memory"):
            await node.volumes.prepare(pod, {"volumes": [{"name": "db", **source}]}, PLACEMENT, secrets_on_disk=on_disk)


def test_tokens_and_the_volumes_of_running_containers_may_stay_on_the_disk(tmp_path):
    refuse_secret_on_disk({"projected": {"sources": [{"serviceAccountToken": {}}]}}, tmp_path, "no memory")
    with pytest.raises(RuntimeFailure, match="but no memory"):
        refuse_secret_on_disk({"secret": {}}, tmp_path, "no memory")
    (tmp_path / "password").touch()
    refuse_secret_on_disk({"secret": {}}, tmp_path, "no memory")
