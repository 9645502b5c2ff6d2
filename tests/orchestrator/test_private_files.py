"""Files with credentials are private under every umask. ``cli/test_secret_marker.py`` checks a whole daemon."""

import errno
import os

import pytest
from structlog.testing import capture_logs

from actors.durable.sqlite import SqliteStore
from actors.durable.store import Change
from orchestrator.cluster.config import ClusterConfig
from orchestrator.daemon.lifecycle import prepare_start
from orchestrator.daemon.systemd import ServiceNotifier
from orchestrator.private_files import create_private_directory, write_private_file
from orchestrator.store.snapshot_file import write_snapshot_file
from tests.apiserver.audit.log_lines import write_lines

pytestmark = pytest.mark.usefixtures("open_umask")


def read_modes(folder):
    return {path.name: path.stat().st_mode & 0o777 for path in folder.rglob("*")}


def test_new_parents_are_private_and_existing_parents_keep_their_mode(tmp_path):
    (tmp_path / "old").mkdir(0o755)
    create_private_directory(tmp_path / "old/parent/child")
    assert read_modes(tmp_path) == {"old": 0o755, "parent": 0o700, "child": 0o700}


def test_a_start_restricts_what_an_earlier_release_left_open(tmp_path):
    for name in ("nodes", "claims", "claims/volume", "unrelated"):
        (tmp_path / name).mkdir()
    for name in ("daemon.log", "daemon.log.1"):
        (tmp_path / name).touch()
    (tmp_path / "daemon.log.2").symlink_to("unrelated")
    prepare_start(ClusterConfig(tmp_path, runtime="simulated"), ServiceNotifier(), detached=False)
    open_names = {name for name, mode in read_modes(tmp_path).items() if mode & 0o077}
    assert open_names == {"volume", "unrelated", "daemon.log.2"}


def test_a_start_warns_about_a_file_that_stays_open(tmp_path, monkeypatch):
    def refuse_chmod(*arguments, **options):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    (tmp_path / "claims").mkdir()
    monkeypatch.setattr(os, "chmod", refuse_chmod)  # Root, who runs CI, may change every file.
    with capture_logs() as logs:
        prepare_start(ClusterConfig(tmp_path, runtime="simulated"), ServiceNotifier(), detached=False)
    assert [(entry["path"], entry["reason"]) for entry in logs] == [
        (str(tmp_path / "claims"), "Operation not permitted")
    ]


def test_compressed_audit_logs_of_an_earlier_release_are_restricted(tmp_path):
    (tmp_path / "audit-2026-01-01T00-00-00.000.log.gz").touch()
    write_lines(tmp_path, b"line\n")
    assert list(read_modes(tmp_path).values()) == [0o600, 0o600]


def test_a_snapshot_is_not_written_to_a_draft_that_someone_has_opened(tmp_path):
    with (tmp_path / "snapshot.part").open("w+b") as old_draft:
        write_snapshot_file(tmp_path / "snapshot", [b"content"])
        assert old_draft.read() == b""
    assert read_modes(tmp_path) == {"snapshot": 0o600}


async def test_the_store_of_durable_actors_and_its_journal_are_private(tmp_path):
    store = SqliteStore(tmp_path / "state")
    await store.open()
    await store.commit([Change("key", b"state")])
    modes = read_modes(tmp_path)
    await store.close()
    assert modes == {"state": 0o600, "state-wal": 0o600}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can keep another user as the owner")
def test_a_file_that_root_replaces_keeps_its_owner(tmp_path):
    path = tmp_path / "kubeconfig"
    path.touch()
    os.chown(path, 1234, 5678)
    write_private_file(path, b"new")
    assert (path.read_bytes(), path.stat().st_uid, path.stat().st_gid) == (b"new", 1234, 5678)
