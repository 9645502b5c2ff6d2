"""``podium backup`` on the data directories of stopped clusters."""

import asyncio
import json
import os
import shutil
import socket
import subprocess
import tarfile
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from orchestrator.apimachinery.encoded import encode
from orchestrator.cli import last_start
from orchestrator.cli.backup.locking import lock_data_dir
from orchestrator.cli.backup.restore import compute_revision_bump
from orchestrator.cluster.config import ClusterConfig, load
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.cluster.membership import list_node_names
from orchestrator.daemon.datadir import LOG_FILE, DataDirKind, inspect_data_dir
from orchestrator.daemon.kubeconfig_files import publish_kubeconfig, record_copy
from orchestrator.store.log.encryption import load_keys
from orchestrator.store.log.sqlite_log import SqliteLog
from tests.cli.backup.harness import SECRET, archive, create_keys, original, podium, read_keys, write_file, write_log
from tests.e2e.daemon import COMMAND

__all__ = ["archive", "original", "podium"]  # fixtures

pytestmark = pytest.mark.slow


def test_a_crashed_cluster_is_restored_with_state_keys_and_volumes(podium, original, tmp_path, monkeypatch):
    monkeypatch.chdir(original / "store")
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind("gateway.sock")
    podium("backup", "create", "--volumes", "--data-dir", original)
    archive, copy = Path(podium("backup", "list", "--data-dir", original).split()[-1]), tmp_path / "copy"
    assert (archive.parent, archive.stat().st_mode & 0o777) == (original / "backups", 0o600)
    podium("backup", "restore", archive, "--data-dir", copy)
    assert read_keys(copy) == [SECRET]
    assert ((copy / "pki/ca.key").read_text(), (copy / "pki/ca.key").stat().st_mode & 0o777) == ("authority", 0o600)
    assert (copy / "claims/data/file").read_text() == "precious"
    assert sorted(path.name for path in copy.iterdir()) == [
        "claims",
        "incarnation.json",
        "options.json",
        "pki",
        "store",
    ]


def test_a_backup_without_the_file_of_its_service_range_keeps_the_range(podium, tmp_path):
    parts = encode({"metadata": {"name": "kubernetes"}, "spec": {"cidrs": ["10.80.0.0/18"]}}).parts()
    write_log(tmp_path / "original", ["networking.k8s.io/servicecidrs/kubernetes"], parts=parts)
    podium("backup", "create", tmp_path / "archive", "--data-dir", tmp_path / "original")
    podium("backup", "restore", tmp_path / "archive", "--data-dir", tmp_path / "copy")
    assert (tmp_path / "copy/service-range").read_text() == "10.80.0.0/18\n"


def test_settings_and_their_files_work_after_a_restore_and_a_move(podium, tmp_path):
    etc, data_dir, moved = tmp_path / "etc", tmp_path / "original", tmp_path / "moved"
    write_file(etc / "static/web.yaml", "kind: Pod")
    settings = {
        "dataDir": str(data_dir),
        "clusterDomain": "example.test",
        "encryptionKeys": str(etc / "store.keys"),
        "kubelet": {"staticPodPath": "static"},
        "backup": {"destination": "../saved", "encryptionKey": "backup.key"},
    }
    write_file(etc / "podium.yaml", yaml.safe_dump(settings))
    write_log(data_dir, [SECRET], load_keys(etc / "store.keys"))
    last_start.save_start_options(data_dir, {"nodes": 2, "config": str(etc / "podium.yaml")})
    podium("backup", "create", "--data-dir", data_dir)
    (etc / "backup.key").rename(tmp_path / "key")
    shutil.rmtree(etc)
    (archive,) = (tmp_path / "saved").iterdir()
    podium("backup", "restore", archive, "--encryption-key", tmp_path / "key", "--data-dir", tmp_path / "copy")
    (tmp_path / "copy").rename(moved)
    options = last_start.load_start_options(moved)
    config = load(moved / options["config"], ClusterConfig())
    assert (options["nodes"], config.cluster_domain, config.data_dir) == (2, "example.test", None)
    assert Path(config.kubelet["staticPodPath"], "web.yaml").read_text() == "kind: Pod"
    assert config.backup.encryption_key.read_text().startswith("age1")
    assert not any(b"plain text" in path.read_bytes() for path in moved.rglob("*") if path.is_file())
    assert read_keys(moved, load_keys(config.encryption_keys)) == [SECRET]


def test_secrets_that_are_encrypted_at_rest_reach_an_archive_only_encrypted_or_on_request(podium, tmp_path):
    data_dir, config = tmp_path / "original", tmp_path / "podium.yaml"
    write_file(config, "encryptionKeys: store.keys")
    write_log(data_dir, [SECRET], load_keys(tmp_path / "store.keys"))
    last_start.save_start_options(data_dir, {"config": str(config)})
    create = ("backup", "create", "--data-dir", data_dir)
    assert "plain text, although the cluster encrypts them" in podium(*create, code=1)
    assert not (data_dir / "backups").exists()
    podium(*create, "--encryption-key", tmp_path / "backup.key")
    podium(*create, "--unencrypted")
    assert sorted(path.suffix for path in (data_dir / "backups").iterdir()) == [".age", ".gz"]


def test_a_stopped_group_is_restored_as_one_member_with_its_nodes_and_volumes(podium, tmp_path):
    group, copy = tmp_path / "group", tmp_path / "copy"
    keys = ["core/nodes/node-1-1", "core/nodes/node-2-1", "core/nodes/node-4-1", SECRET]
    write_file(group / "members.json", "{}")
    for number, count in ((1, 3), (2, 4)):
        write_log(group / f"member-{number}", keys[:count])
        write_file(group / f"member-{number}/claims/data-{number}/file", "precious")
    write_file(group / "member-3" / LOG_FILE, "damaged")
    assert "ignoring the log of one member" in podium(
        "backup", "create", tmp_path / "a", "--volumes", "--data-dir", group
    )
    assert "now has one member" in podium("backup", "restore", tmp_path / "a", "--data-dir", copy)
    assert (inspect_data_dir(copy).kind, read_keys(copy)) == (DataDirKind.SINGLE, keys)
    config = ClusterConfig(data_dir=copy, nodes=json.loads((copy / "options.json").read_text())["nodes"])
    assert list_node_names(config) == ["node-1-1", "node-2-1"]
    assert sorted(path.name for path in (copy / "claims").iterdir()) == ["data-1", "data-2"]
    podium("backup", "create", tmp_path / "b", "--data-dir", group)
    podium("backup", "restore", tmp_path / "b", "--force", "--data-dir", group)
    assert inspect_data_dir(group).kind is DataDirKind.SINGLE
    assert sorted(path.name for path in (group / "claims").iterdir()) == ["data-1", "data-2"]


def test_an_existing_cluster_is_only_moved_aside_and_only_on_request(podium, original, archive):
    write_file(original / "claims/data/file", "newer")
    write_file(original / "notes.txt", "not a file of the cluster")
    assert "already holds a cluster of one member" in podium(
        "backup", "restore", archive, "--data-dir", original, code=1
    )
    assert (original / "claims/data/file").read_text() == "newer"
    podium("backup", "restore", archive, "--force", "--data-dir", original)
    assert (original / "claims/data/file").read_text() == "precious"
    assert [path.read_text() for path in original.glob("replaced-*/claims/data/file")] == ["newer"]
    assert (original / "notes.txt").exists()


def test_a_backup_without_volumes_leaves_the_existing_volumes_in_use(podium, original, tmp_path):
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    with tarfile.open(tmp_path / "archive") as archive:
        assert archive.getnames() == ["manifest.json", "store.snapshot", "options.json", "pki/ca.key"]
    assert "has no volumes" in podium("backup", "restore", tmp_path / "archive", "--force", "--data-dir", original)
    assert (original / "claims/data/file").read_text() == "precious"


def test_a_truncated_archive_changes_nothing(podium, original, archive, tmp_path):
    archive.write_bytes(archive.read_bytes()[:-1])
    before = sorted(tmp_path.rglob("*"))
    for data_dir in (original, tmp_path / "new"):
        output = podium("backup", "restore", archive, "--force", "--data-dir", data_dir, code=1)
        assert "the backup is damaged or incomplete" in output
    assert sorted(tmp_path.rglob("*")) == before


@pytest.mark.parametrize("renames", range(7))
def test_an_interrupted_restore_blocks_the_start_until_it_is_repeated(podium, original, archive, monkeypatch, renames):
    remaining, rename = iter(range(renames)), Path.rename

    def rename_until_crash(path, target):
        if next(remaining, None) is None:
            raise KeyboardInterrupt
        return rename(path, target)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "rename", rename_until_crash)
        podium("backup", "restore", archive, "--force", "--data-dir", original, code=130)
    output = podium("up", "--detach", "--listen", "127.0.0.1:0", "--data-dir", original, code=1)
    assert "run `podium backup restore` again" in output
    podium("backup", "restore", archive, "--data-dir", original)
    assert (read_keys(original), (original / "claims/data/file").read_text()) == ([SECRET], "precious")


@pytest.mark.parametrize("encrypted", [False, True])
def test_a_failed_backup_leaves_the_earlier_archive(podium, original, archive, tmp_path, encrypted):
    before = archive.read_bytes()
    (original / LOG_FILE).write_text("damaged")
    options = ["--encryption-key", tmp_path / "key"] if encrypted else []
    assert "cannot read the store" in podium("backup", "create", archive, *options, "--data-dir", original, code=1)
    assert (archive.read_bytes(), list(tmp_path.glob(".*"))) == (before, [])


def test_an_encrypted_backup_needs_its_private_key_and_must_be_whole(podium, original, tmp_path):
    archive, key, other, public = (tmp_path / name for name in ("archive", "key", "other", "public"))
    assert "keep a copy" in podium("backup", "create", archive, "--encryption-key", other, "--data-dir", original)
    podium("backup", "create", archive, "--encryption-key", key, "--data-dir", original)
    public.write_text(key.read_text().split()[3])
    podium("backup", "create", archive, "--encryption-key", public, "--data-dir", original)
    restore = ("backup", "restore", archive, "--data-dir", tmp_path / "copy")
    assert "the backup is encrypted" in podium(*restore, code=1)
    assert "only public keys" in podium(*restore, "--encryption-key", public, code=1)
    assert "not encrypted for the key" in podium(*restore, "--encryption-key", other, code=1)
    assert "line 1 of" in podium(*restore, "--encryption-key", original / "pki/ca.key", code=1)
    podium(*restore, "--encryption-key", key)
    assert (read_keys(tmp_path / "copy"), key.stat().st_mode & 0o777) == ([SECRET], 0o600)
    archive.write_bytes(archive.read_bytes()[:-1])
    assert "the backup is damaged" in podium(*restore, "--force", "--encryption-key", key, code=1)


def test_retention_deletes_only_the_rotated_backups_of_the_same_data_directory(podium, original, tmp_path):
    create_keys(original)

    def create_backup(data_dir, *options):
        return Path(podium("backup", "create", f"{tmp_path}/saved/", *options, "--data-dir", data_dir).split(":")[0])

    shutil.copytree(original, tmp_path / "copy")
    unrelated = [create_backup(original), create_backup(tmp_path / "copy", "--keep", 2)]
    rotated = [create_backup(original, "--keep", 2) for _ in range(3)]
    assert set((tmp_path / "saved").iterdir()) == {*unrelated, *rotated[1:]}
    rotated[1].rename(rotated[1].with_name(rotated[1].name.replace("-rotated-2", "-rotated-9")))
    newest = create_backup(original, "--keep", 1)
    assert set((tmp_path / "saved").iterdir()) == {*unrelated, newest}, "the clock has gone back"


def test_revisions_skip_further_the_later_the_restore_is():
    assert 10**9 == compute_revision_bump(100, 0) < compute_revision_bump(100, 160) < compute_revision_bump(100, 220)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["create"], "holds no cluster"),
        (["restore", "."], "is a directory"),
        (["restore", "absent"], "No such file"),
        (["restore", __file__], "is not a backup"),
        (["list", "ftp://host/path"], "expected a path or s3://"),
    ],
)
def test_a_mistake_gets_one_sentence(podium, tmp_path, arguments, message):
    output = podium("backup", *arguments, "--data-dir", tmp_path / "empty", code=1)
    assert (message in output, output.count("\n"), list(tmp_path.iterdir())) == (True, 1, [])


def test_a_snapshot_of_the_store_says_what_it_leaves_out(podium, original, tmp_path):
    for action, data_dir in (("save", original), ("restore", tmp_path / "copy")):
        output = podium("store", "snapshot", action, tmp_path / "file", "--data-dir", data_dir)
        assert "lacks the certificate authority" in output


def test_a_second_backup_waits_for_the_first(original, tmp_path):
    create_keys(original)
    command = [*COMMAND, "backup", "create", tmp_path / "archive", "--data-dir", original]
    with ExitStack() as first_backup:
        first_backup.enter_context(lock_data_dir(original))
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as second_backup:
            notice, was_created = second_backup.stderr.readline(), (tmp_path / "archive").exists()
            first_backup.close()
    assert ("waiting for another backup" in notice, was_created) == (True, False)
    assert (second_backup.returncode, (tmp_path / "archive").exists()) == (0, True)


def test_saving_a_stopped_member_adds_nothing_to_its_log(podium, original, tmp_path):
    async def read_log():
        log = SqliteLog(original / LOG_FILE)
        try:
            return await log.open()
        finally:
            await log.close()

    before = asyncio.run(read_log())
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    assert asyncio.run(read_log()) == before


def test_an_archive_from_a_clock_that_was_ahead_does_not_outlive_newer_archives(podium, original, tmp_path):
    create_keys(original)

    def create_backup():
        return Path(podium("backup", "create", f"{tmp_path}/saved/", "--keep", 2, "--data-dir", original).split(":")[0])

    first = create_backup()
    first.rename(first.with_name(first.name.replace("-rotated-2", "-rotated-9")))
    newer = {create_backup(), create_backup()}
    assert set((tmp_path / "saved").iterdir()) == newer


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_backup_by_root_leaves_the_default_folder_to_the_owner_of_the_cluster(podium, original):
    os.chown(original, 65534, 65534)
    podium("backup", "create", "--data-dir", original)
    assert (original / "backups").stat().st_uid == 65534


def test_a_merged_kubeconfig_follows_a_restore_to_the_keys_before_a_rotation(podium, tmp_path, monkeypatch):
    def start_daemon():
        config = ClusterConfig(data_dir=data_dir, listen=("127.0.0.1", 6443))
        kubeconfig = load_or_create_pki(config, "https://127.0.0.1:6443", time.time()).kubeconfig
        publish_kubeconfig(data_dir, kubeconfig)
        return kubeconfig

    monkeypatch.setenv("HOME", str(tmp_path))
    data_dir, merged = tmp_path / "data", tmp_path / "merged"
    write_log(data_dir, [SECRET])
    merged.write_text(start_daemon())
    record_copy(data_dir, merged)
    podium("backup", "create", tmp_path / "archive", "--data-dir", data_dir)
    podium("certificate", "rotate", "authority", "--data-dir", data_dir)
    podium("certificate", "rotate", "authority", "--finish", "--force", "--data-dir", data_dir)
    start_daemon()
    podium("backup", "restore", tmp_path / "archive", "--force", "--data-dir", data_dir)
    restored = json.loads(start_daemon())
    assert json.loads(merged.read_text()) == restored


@pytest.mark.parametrize("name", ["ca.key", "ca.crt", "tokens.key", "keyring.json"])
def test_a_backup_with_damaged_keys_deletes_no_older_archive(podium, original, name):
    create_keys(original)
    podium("backup", "create", "--keep", 1, "--data-dir", original)
    archives = list((original / "backups").iterdir())
    (original / "pki" / name).write_text("")
    error = podium("backup", "create", "--keep", 1, "--data-dir", original, code=1)
    assert str(original / "pki" / name.partition(".")[0]) in error
    assert list((original / "backups").iterdir()) == archives
    assert "keep an older archive" in podium("backup", "create", "--data-dir", original)


def test_the_settings_for_etcd_are_restored_but_inactive(podium, original, tmp_path):
    write_file(tmp_path / "etc/password", "secret")
    write_file(tmp_path / "etc/podium.yaml", "nodes: 2\netcd: {user: podium, passwordFile: password}")
    last_start.save_start_options(original, {"store": "etcd://127.0.0.1:1", "config": f"{tmp_path}/etc/podium.yaml"})
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    shutil.rmtree(tmp_path / "etc")
    assert "etcd.yaml" in podium("backup", "restore", tmp_path / "archive", "--data-dir", tmp_path / "copy")
    assert last_start.load_start_options(tmp_path / "copy") == {"config": "restored-settings/config.yaml"}
    assert not load(tmp_path / "copy/restored-settings/config.yaml", ClusterConfig()).store
    config = load(tmp_path / "copy/restored-settings/etcd.yaml", ClusterConfig())
    assert (config.store, config.etcd.read_password(), config.nodes) == ("etcd://127.0.0.1:1", "secret", 2)
