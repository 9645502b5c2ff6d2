"""Who owns restored files, and what an ordinary user is told about the files of others."""

import os
import shutil
import subprocess

import pytest

from orchestrator.cli.backup.attributes import IDENTITY, find_container_id, find_machine_id
from tests.cli.backup.harness import original, podium, write_claims, write_file  # noqa: F401
from tests.e2e.ordinary import UID, ordinary_user

ROOTLESS = [(0, 1000, 1), (1, 200000, 65536)]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
pytestmark = pytest.mark.slow


@pytest.fixture
def user():
    with ordinary_user(docker=False) as user:
        yield user


def run_as(user, *arguments):
    command = [*user.switch, "-C", user.home, user.python, "-m", "orchestrator.cli.main", *arguments]
    result = subprocess.run(command, env=user.environment, capture_output=True, text=True)
    return result.returncode, result.stdout + result.stderr


def test_ids_are_translated_between_a_machine_and_its_containers():
    assert [find_machine_id(ROOTLESS, number) for number in (0, 999)] == [1000, 200998]
    assert [find_container_id(ROOTLESS, number, 1001) for number in (1000, 200998, 1001, 999)] == [0, 999, 0, 999]
    assert find_container_id(IDENTITY, 1001, 1001) == 1001


@needs_root
def test_root_restores_for_the_owner_of_the_directory(podium, original, user, tmp_path):  # noqa: F811
    os.chown(original / "claims/data/file", 999, 998)
    write_claims(original, {"default/data": "data"})
    podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original)
    data_dir = user.home / "new/.podium"
    for options in ([], ["--force"], ["--force", "--volumes-only"]):
        podium("backup", "restore", tmp_path / "archive", "--data-dir", data_dir, *options)
        paths = [path for path in (data_dir.parent, *data_dir.parent.rglob("*")) if "/claims/" not in str(path)]
        assert {(path.stat().st_uid, path.stat().st_gid) for path in paths} == {(UID, UID)}
        assert (data_dir / "claims/data/file").stat()[4:6] == (999, 998)


@needs_root
def test_an_account_gets_no_keys_in_a_new_directory_outside_its_home(podium, original, tmp_path):  # noqa: F811
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    (tmp_path / "shared").mkdir()
    shutil.chown(tmp_path / "shared", "nobody")
    podium("backup", "restore", tmp_path / "archive", "--data-dir", tmp_path / "shared/new")
    assert (tmp_path / "shared/new/pki/ca.key").stat().st_uid == 0


@needs_root
def test_a_restore_that_cannot_keep_an_owner_fails_and_changes_nothing(podium, original, user):  # noqa: F811
    os.chown(original / "claims/data/file", 999, 999)
    podium("backup", "create", user.home / "archive", "--volumes", "--data-dir", original)
    os.chown(user.home / "archive", UID, UID)
    code, output = run_as(user, "backup", "restore", "archive")
    assert (code, "claims/data/file cannot get its owner 999:999" in output) == (1, True), output
    assert not (user.home / ".podium").exists()


@needs_root
@pytest.mark.parametrize("name", ["store", "store/log.sqlite", "pki/ca.key"])
def test_an_unreadable_file_is_not_taken_for_a_lost_one(original, user, name):  # noqa: F811
    write_file(original / "kubeconfig", "")
    data_dir = shutil.copytree(original, user.home / ".podium")
    subprocess.run(["chown", "-R", f"{UID}:{UID}", data_dir], check=True)
    os.chown(data_dir / name, 0, 0)
    os.chown(data_dir / "claims/data/file", 0, 0)
    code, output = run_as(user, "up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")
    assert (code, f"may not read {data_dir / name}, which belongs to root" in output) == (1, True), output
    assert "reset" not in output + run_as(user, "status")[1]
    subprocess.run(output.split("`")[1].removeprefix("sudo "), shell=True, check=True)
    assert ((data_dir / name).stat().st_uid, (data_dir / "claims/data/file").stat().st_uid) == (UID, 0)


@needs_root
def test_a_store_on_its_own_disk_does_not_count_as_unreadable(original, user):  # noqa: F811
    data_dir = shutil.copytree(original, user.home / ".podium")
    subprocess.run(["chown", "-R", f"{UID}:{UID}", data_dir], check=True)
    (data_dir / "store/lost+found").mkdir(0o700)
    code, output = run_as(user, "backup", "create", "archive")
    assert code == 0, output
