"""What a data directory holds, and that no command founds an empty cluster on top of it."""

import os

import pytest

from orchestrator.cli.main import main
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DataDirKind, inspect_data_dir

LOG = "store/log.sqlite"
GROUP = ["members.json", "kubeconfig", f"member-1/{LOG}", f"member-2/{LOG}", f"member-10/{LOG}", "member-old/note"]


def create_files(folder, names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("{}")


@pytest.mark.parametrize(
    ("files", "kind", "daemon_dirs"),
    [
        ([], DataDirKind.EMPTY, ["."]),
        (["pki/ca.crt", "daemon.log"], DataDirKind.EMPTY, ["."]),
        ([LOG, "kubeconfig"], DataDirKind.SINGLE, ["."]),
        (["kubeconfig"], DataDirKind.EXTERNAL, ["."]),
        (["joined/node.json"], DataDirKind.NODE, ["."]),
        (["join.json", LOG], DataDirKind.MEMBER, ["."]),
        (["join.json", LOG, "member-2/join.json"], DataDirKind.MEMBER, [".", "member-2"]),
        (GROUP, DataDirKind.GROUP, ["member-1", "member-2", "member-10"]),
        ([f"member-1/{LOG}"], DataDirKind.GROUP, ["member-1"]),
    ],
)
def test_a_data_directory_is_recognized_by_its_files(tmp_path, files, kind, daemon_dirs):
    create_files(tmp_path, files)
    contents = inspect_data_dir(tmp_path)
    assert (contents.kind, contents.daemon_dirs) == (kind, tuple(tmp_path / name for name in daemon_dirs))
    assert contents.find_running_daemons() == {}


@pytest.mark.parametrize(
    ("files", "command", "message"),
    [
        (["kubeconfig"], "up --nodes 2", "name its etcd with --store"),
        ([LOG], "up --store etcd://127.0.0.1:1", "its state is not in etcd://127.0.0.1:1"),
        ([LOG], "up --detach --members 3", "start it without --members"),
        (["joined/node.json"], "up --detach --members 3", "holds a node of another machine's cluster"),
        (GROUP, "join https://127.0.0.1:1", "has a cluster of its own"),
        (GROUP, "store snapshot restore snapshot.db", "holds a group of members"),
        (GROUP, "store defrag", "select a member"),
        (["joined/node.json"], "store check", "holds a node of another machine's cluster"),
        (["joined/node.json"], "status", "`podium join --data-dir"),
    ],
)
def test_a_command_that_does_not_fit_the_directory_changes_nothing(tmp_path, capsys, files, command, message):
    create_files(tmp_path, files)
    paths_before = sorted(tmp_path.rglob("*"))
    assert main([*command.split(), "--data-dir", str(tmp_path)]) == 1
    assert message in capsys.readouterr().err
    assert sorted(tmp_path.rglob("*")) == paths_before


def test_a_daemon_removes_its_records_from_a_directory_that_was_renamed(tmp_path):
    data_dir, ticks = tmp_path / "old", datadir.process_start_ticks(os.getpid())
    data_dir.mkdir()
    with datadir.register_process(data_dir):
        datadir.write_record(data_dir, datadir.DaemonRecord(os.getpid(), ticks, "", 1, "process", "", "", 0.1))
        data_dir.rename(tmp_path / "new")
    assert os.listdir(tmp_path / "new") == []
