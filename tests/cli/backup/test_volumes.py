"""Restoring only the volumes of a backup."""

import shutil

import pytest

from orchestrator.cli.backup import packing, replacement
from orchestrator.cli.backup.claims import match_directories
from orchestrator.cli.backup.writers import group_volumes
from orchestrator.kubelet.volumes.pauses import record_written_volume
from tests.cli.backup.harness import original, podium, write_claims, write_file  # noqa: F401

pytestmark = pytest.mark.slow


def test_only_the_volumes_of_the_archive_are_replaced(podium, original, tmp_path):  # noqa: F811
    write_claims(original, {"default/data": "data"})
    podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original)
    for name in ("claims/data/file", "claims/later/file", "pki/ca.key"):
        write_file(original / name, "newer")
    restore = ("backup", "restore", tmp_path / "archive", "--volumes-only", "--data-dir", original)
    assert "--force" in podium(*restore, code=1)
    assert (original / "claims/data/file").read_text() == "newer"
    assert "restored 1 volume from" in podium(*restore, "--force")
    assert (original / "claims/data/file").read_text() == "precious"
    kept = [original / "claims/later/file", original / "pki/ca.key", *original.glob("replaced-*/claims/data/file")]
    assert [path.read_text() for path in kept] == ["newer"] * 3


def test_volumes_are_restored_where_the_log_is_lost(podium, original, tmp_path):  # noqa: F811
    write_claims(original, {"default/data": "data"})
    podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original)
    write_file(original / "kubeconfig", "")
    for name in ("store", "claims"):
        shutil.rmtree(original / name)
    assert "copied 1 volume" in podium(
        "backup", "restore", tmp_path / "archive", "--volumes-only", "--data-dir", original
    )
    assert (original / "claims/data/file").read_text() == "precious"


def test_an_archive_without_volumes_is_refused(podium, original, tmp_path):  # noqa: F811
    podium("backup", "create", tmp_path / "state", "--data-dir", original)
    output = podium("backup", "restore", tmp_path / "state", "--volumes-only", "--data-dir", original, code=1)
    assert "the backup has no volumes" in output


SAVED = {"a-b/c": "a-b-c-pvc-1", "a/b-c": "a-b-c-pvc-2", "x/c": "x-c-pvc-3"}
REINSTALLED = {"a-b/c": "a-b-c-pvc-4", "a/b-c": "a-b-c-pvc-5", "x/c": ""}


@pytest.fixture
def restore(podium, original, tmp_path):  # noqa: F811
    """Restores into a cluster whose claims were all created again."""
    for claims, text in ((SAVED, "saved"), (REINSTALLED, "new")):
        write_claims(original, claims)
        for claim, directory in claims.items():
            write_file(original / "claims" / (directory or "unused") / "file", f"{text} {claim}")
        if claims is SAVED:
            podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original)
            shutil.rmtree(original / "claims")
    command = "backup", "restore", tmp_path / "archive", "--data-dir", original
    return lambda *options, code=0: podium(*command, *options, code=code)


def read_files(folder, pattern="claims/a-*/file"):
    return [path.read_text() for path in sorted(folder.glob(pattern))]


def test_claims_get_their_files_by_namespace_and_name(restore, original):  # noqa: F811
    output = restore("--volumes-only", "--force")
    assert read_files(original) == ["saved a-b/c", "saved a/b-c"]
    assert read_files(original, "replaced-*/claims/a-*/file") == ["new a-b/c", "new a/b-c"]
    assert "restored 2 volumes" in output
    assert "the claim x/c was not restored: it has no local volume" in output
    assert "the volume data was not restored: no claim uses it" in output
    assert sorted(path.name for path in (original / "claims").iterdir()) == ["a-b-c-pvc-4", "a-b-c-pvc-5", "unused"]


def test_only_the_named_claim_is_restored(restore, original):  # noqa: F811
    assert "restored 1 volume" in restore("--claim", "b-c")
    assert read_files(original) == ["new a-b/c", "saved a/b-c"]


@pytest.mark.parametrize(
    ("name", "message"),
    [("c", "has a-b/c and x/c; choose one"), ("a/c", "no files of the claim a/c"), ("x/c", "start its pod first")],
)
def test_a_name_that_cannot_be_restored_changes_no_claim(restore, original, name, message):  # noqa: F811
    assert message in restore("--claim", "a/b-c", "--claim", name, code=1)
    assert read_files(original) == ["new a-b/c", "new a/b-c"]


def test_a_restore_that_reaches_no_claim_fails(restore, original):  # noqa: F811
    write_claims(original, {"other/other": ""})
    assert "no such claim; create it first" in restore("--volumes-only", "--force", code=1)


@pytest.mark.parametrize("is_exchanged", [False, True])
def test_an_interruption_loses_no_files(restore, original, monkeypatch, is_exchanged):  # noqa: F811
    def interrupt(*paths, exchange=replacement._try_exchange):
        assert not is_exchanged or exchange(*paths)
        raise KeyboardInterrupt

    monkeypatch.setattr(replacement, "_try_exchange", interrupt)
    restore("--claim", "b-c", code=130)
    files = [read_files(original)[1], *read_files(original, "replaced-*/claims/*/file")]
    assert files == ["new a/b-c", "saved a/b-c"][:: -1 if is_exchanged else 1]


def test_files_that_a_killed_restore_has_left_are_kept(restore, original):  # noqa: F811
    write_file(original / "claims/.restore.a-b-c-pvc-5/file", "older")
    restore("--claim", "b-c")
    assert read_files(original, "replaced-*/claims/*/file") == ["new a/b-c", "older"]


def test_a_file_system_without_an_exchange_restores_too(restore, original, monkeypatch):  # noqa: F811
    monkeypatch.setattr(replacement, "_try_exchange", lambda *paths: False)
    restore("--claim", "b-c")
    assert read_files(original, "**/a-b-c-pvc-5/file") == ["saved a/b-c", "new a/b-c"]


def test_a_machine_without_state_matches_directories_and_refuses_a_doubt(tmp_path):
    for name in ("n-again-pvc-5", "n-twice-pvc-2", "n-twice-pvc-6"):
        (tmp_path / name).mkdir()
    again, twice, lost = match_directories(["n-again-pvc-1", "n-twice-pvc-2", "n-lost-pvc-3"], tmp_path)
    assert (again.target, again.problem, lost.target, lost.problem) == ("n-again-pvc-5", "", "n-lost-pvc-3", "")
    assert "n-twice-pvc-2 or n-twice-pvc-6" in twice.problem


@pytest.mark.parametrize("change", ["overwrite", "create", "delete"])
def test_a_volume_that_changes_while_it_is_read_fails_the_backup(podium, original, tmp_path, monkeypatch, change):  # noqa: F811
    folder, pack_volume = original / "claims/data", packing.pack_volume

    def pack_and_change(name, directory):
        yield from pack_volume(name, directory)
        if change == "delete":
            (folder / "file").unlink()
        else:
            (folder / ("file" if change == "overwrite" else "new")).write_text("changed meanwhile")

    monkeypatch.setattr(packing, "pack_volume", pack_and_change)
    output = podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original, code=1)
    assert "claims/data has changed while it was read" in output
    assert not (tmp_path / "archive").exists()


def test_volumes_that_pods_connect_are_read_in_one_pause(tmp_path):
    volumes = {name: tmp_path / "claims" / name for name in "abcde"}
    for uid, names in {"1": "a", "2": "c", "3": "ac", "4": "d", "5": "x"}.items():
        for name in names:
            record_written_volume(tmp_path / "nodes/n/volumes" / uid, tmp_path / "claims" / name, uid)
    groups = {
        "".join(sorted(group.volumes)): sorted(writer.title for writer in group.writers)
        for group in group_volumes([tmp_path], volumes)
    }
    assert groups == {"be": [], "ac": ["1", "2", "3"], "d": ["4"]}
