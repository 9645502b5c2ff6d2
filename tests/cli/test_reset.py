"""What ``podium reset`` deletes, and what it does not."""

import io
import os
import shutil
from pathlib import Path

import pytest

from orchestrator.cli.clusters.files import CLUSTER_FILES
from orchestrator.cli.main import main
from orchestrator.daemon.datadir import DaemonRecord, process_start_ticks, write_record
from orchestrator.daemon.encryption_key import record_key_file, register_key_user
from orchestrator.kubelet.runtime.docker import tool
from orchestrator.store.log.encryption import load_keys

pytestmark = pytest.mark.real_loop


def create_cluster_files(folder: Path) -> None:
    """Create everything that a cluster may create, and a file of the user."""
    for name in CLUSTER_FILES:
        (folder / name / "below").mkdir(parents=True)
    (folder / "podium.yaml").write_text("nodes: 3")


def run_reset(folder: Path) -> int:
    return main(["reset", "--yes", "--data-dir", str(folder)])


def test_only_what_a_cluster_creates_is_deleted(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    create_cluster_files(tmp_path)
    assert run_reset(tmp_path) == 0
    assert os.listdir(tmp_path) == ["podium.yaml"]
    assert capsys.readouterr().out == f"deleted the cluster in {tmp_path}\nkept in {tmp_path}: podium.yaml\n"


def test_the_keys_that_a_restore_has_moved_aside_are_deleted(tmp_path, capsys):
    for name in ("replaced-20270115T030000Z-x1/pki", "replaced-by-me", "backups"):
        (tmp_path / name).mkdir(parents=True)
    assert run_reset(tmp_path) == 0
    assert sorted(os.listdir(tmp_path)) == ["backups", "replaced-by-me"]
    output = capsys.readouterr().out
    assert "replaced-20270115T030000Z-x1, which a restore had moved aside" in output
    assert "backups, replaced-by-me; backups contain the cluster's keys" in output


def start_with_key(data_dir: Path, key_file: Path) -> None:
    (data_dir / "store").mkdir(parents=True)
    (data_dir / "store/log.sqlite").write_text("log")
    register_key_user(key_file, data_dir)
    load_keys(key_file)
    record_key_file(data_dir, key_file)


def test_a_created_encryption_key_is_deleted_with_its_last_cluster(tmp_path, capsys):
    key_file = tmp_path / "etc/store.keys"
    for name in ("first", "second"):
        start_with_key(tmp_path / name, key_file)
    assert run_reset(tmp_path / "first") == 0
    assert key_file.exists()
    assert f"because the cluster in {tmp_path}/second has used" in capsys.readouterr().out
    assert run_reset(tmp_path / "second") == 0
    assert os.listdir(key_file.parent) == []


def test_a_created_encryption_key_is_kept_if_the_secrets_may_remain_in_etcd(tmp_path, capsys):
    start_with_key(tmp_path / "data", tmp_path / "store.keys")
    shutil.rmtree(tmp_path / "data/store")
    for name in ("service-range", "kubeconfig"):
        (tmp_path / "data" / name).touch()
    assert run_reset(tmp_path / "data") == 0
    assert (tmp_path / "store.keys").exists()
    assert "store.keys stays, because those Secrets may need it" in capsys.readouterr().out


def test_an_encryption_key_of_the_user_is_kept_and_named(tmp_path, capsys):
    load_keys(tmp_path / "store.keys")
    start_with_key(tmp_path / "data", tmp_path / "store.keys")
    assert run_reset(tmp_path / "data") == 0
    assert (tmp_path / "store.keys").exists()
    assert f"kept the encryption key {tmp_path}/store.keys" in capsys.readouterr().out


def test_members_are_deleted_too(tmp_path: Path) -> None:
    (tmp_path / "member-1" / "store").mkdir(parents=True)
    create_cluster_files(tmp_path / "member-2")
    assert run_reset(tmp_path) == 0
    assert sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*")) == [
        "member-2",
        "member-2/podium.yaml",
    ]


def test_nothing_is_deleted_while_a_member_runs(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for number in (1, 2):
        create_cluster_files(tmp_path / f"member-{number}")
    shutil.rmtree(tmp_path / "member-2" / "daemon.json")
    ticks = process_start_ticks(os.getpid())
    assert ticks is not None
    write_record(tmp_path / "member-2", DaemonRecord(os.getpid(), ticks, "", 1, "process", "", "", 0.1))
    assert run_reset(tmp_path) == 1
    assert (tmp_path / "member-1" / "store").exists()
    assert f"Podium runs in {tmp_path}/member-2" in capsys.readouterr().err


def test_files_of_another_user_are_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    create_cluster_files(tmp_path)
    monkeypatch.setattr(tool, "try_remove_locally", lambda folder: folder.name != "claims")
    assert run_reset(tmp_path) == 1
    assert capsys.readouterr().err.startswith(
        f"podium reset: {tmp_path}/claims: there are files of another user; repeat it when Docker answers"
    )


def test_without_an_answer_nothing_is_deleted(tmp_path, capsys, monkeypatch):
    create_cluster_files(tmp_path)
    monkeypatch.setattr("sys.stdin", io.StringIO())
    assert main(["reset", "--data-dir", str(tmp_path)]) == 1
    assert "--yes" in capsys.readouterr().err
    assert (tmp_path / "store").exists()


def test_a_directory_without_a_cluster_keeps_entries_that_have_common_names(tmp_path, capsys):
    for name in ("volumes/photo", "history/notes", "pki/ca.key", "kubeconfig", "daemon.json"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("mine")
    before = set(tmp_path.rglob("*"))
    assert run_reset(tmp_path) == 0
    assert set(tmp_path.rglob("*")) == before
    assert "there is no cluster" in capsys.readouterr().out


def test_a_reset_that_has_failed_halfway_can_be_repeated(tmp_path, monkeypatch):
    create_cluster_files(tmp_path)
    remove = tool.try_remove_locally
    with monkeypatch.context() as patch:
        patch.setattr(tool, "try_remove_locally", lambda folder: folder.name != "claims" and remove(folder))
        assert run_reset(tmp_path) == 1
    assert run_reset(tmp_path) == 0
    assert os.listdir(tmp_path) == ["podium.yaml"]


def test_a_mount_point_is_emptied_and_a_symbolic_link_is_not_followed(tmp_path, monkeypatch):
    data_dir = tmp_path / "data"
    create_cluster_files(data_dir)
    (data_dir / "history").rename(tmp_path / "history")
    (data_dir / "history").symlink_to(tmp_path / "history")
    monkeypatch.setattr(os.path, "ismount", lambda path: path == data_dir / "claims")
    assert run_reset(data_dir) == 0
    assert sorted(path.name for path in data_dir.rglob("*")) == ["claims", "podium.yaml"]
    assert (tmp_path / "history/below").exists()


def test_the_substitutes_of_host_paths_are_kept_and_named(tmp_path, capsys):
    create_cluster_files(tmp_path)
    (tmp_path / "host-paths/mnt/data").mkdir(parents=True)
    assert run_reset(tmp_path) == 0
    assert (tmp_path / "host-paths/mnt/data").exists()
    assert f"kept {tmp_path}/host-paths, which has the files of hostPath volumes" in capsys.readouterr().out
