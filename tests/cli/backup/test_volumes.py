"""Restoring only the volumes of a backup."""

import pytest

from tests.cli.backup.harness import archive, original, podium, write_file  # noqa: F401

pytestmark = pytest.mark.slow


def test_only_the_volumes_of_the_archive_are_replaced(podium, original, archive):  # noqa: F811
    for name in ("claims/data/file", "claims/later/file", "pki/ca.key"):
        write_file(original / name, "newer")
    restore = ("backup", "restore", archive, "--volumes-only", "--data-dir", original)
    assert "--force" in podium(*restore, code=1)
    assert (original / "claims/data/file").read_text() == "newer"
    assert "restored 1 volume from" in podium(*restore, "--force")
    assert (original / "claims/data/file").read_text() == "precious"
    kept = [original / "claims/later/file", original / "pki/ca.key", *original.glob("replaced-*/claims/data/file")]
    assert [path.read_text() for path in kept] == ["newer"] * 3


def test_an_archive_without_volumes_is_refused(podium, original, tmp_path):  # noqa: F811
    podium("backup", "create", tmp_path / "state", "--data-dir", original)
    output = podium("backup", "restore", tmp_path / "state", "--volumes-only", "--data-dir", original, code=1)
    assert "the backup has no volumes" in output
