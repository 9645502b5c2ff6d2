"""Atomic replacement of all files of a volume."""

import os
from pathlib import Path

import pytest

from orchestrator.kubelet.volumes.atomic import PayloadFile, preserve_generation_path, write_atomically


def make_payload(**contents: str) -> dict[str, PayloadFile]:
    return {name: PayloadFile(text.encode(), 0o640) for name, text in contents.items()}


def test_files_are_read_through_the_data_link(tmp_path: Path) -> None:
    assert write_atomically(tmp_path, make_payload(key="one") | {"deep/er": PayloadFile(b"two", 0o600)})
    assert (tmp_path / "key").read_text() == "one"
    assert (tmp_path / "deep" / "er").read_text() == "two"
    assert os.readlink(tmp_path / "key") == "..data/key"
    assert (tmp_path / "key").stat().st_mode & 0o777 == 0o640


def test_nothing_is_written_when_nothing_changed(tmp_path: Path) -> None:
    write_atomically(tmp_path, make_payload(key="one"))
    assert not write_atomically(tmp_path, make_payload(key="one"))


def test_a_change_replaces_all_files_at_once(tmp_path: Path) -> None:
    write_atomically(tmp_path, make_payload(old="1", kept="1"))
    before = os.readlink(tmp_path / "..data")
    os.utime(tmp_path / "kept", (0, 0), follow_symlinks=False)
    assert write_atomically(tmp_path, make_payload(kept="2", new="2"))
    assert sorted(path.name for path in tmp_path.iterdir() if not path.name.startswith("..")) == ["kept", "new"]
    assert (tmp_path / "kept").read_text() == "2"
    assert not (tmp_path / before).exists()
    assert (tmp_path / "kept").lstat().st_mtime == 0, "a reader never misses the link"


def test_a_placeholder_keeps_the_content_of_an_existing_file(tmp_path):
    placeholder = PayloadFile(b"", 0o644, is_placeholder=True)
    write_atomically(tmp_path, {"token": PayloadFile(b"valid", 0o644)})
    write_atomically(tmp_path, {"token": placeholder, "other": placeholder})
    assert [(tmp_path / name).read_bytes() for name in ("token", "other")] == [b"valid", b""]


@pytest.mark.parametrize(("sub_path", "file"), [("deep", "key"), ("deep/key", "")])
def test_a_preserved_path_keeps_its_content_after_an_update(tmp_path, sub_path, file):
    write_atomically(tmp_path, {"deep/key": PayloadFile(b"old", 0o644)})
    preserved = preserve_generation_path((tmp_path / sub_path).resolve(), "app")
    write_atomically(tmp_path, {"deep/key": PayloadFile(b"new", 0o644)})
    assert (preserved / file).read_text() == "old"
    assert preserve_generation_path(tmp_path / "plain/file", "app") == tmp_path / "plain/file"


def test_an_empty_volume_is_created_and_an_update_keeps_mount_points(tmp_path):
    write_atomically(tmp_path / "volume", {})
    (tmp_path / "volume/mounted").touch()
    write_atomically(tmp_path / "volume", make_payload(key="1"))
    assert (tmp_path / "volume/mounted").exists()
