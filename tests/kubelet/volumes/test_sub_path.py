"""The directory of a volume that ``subPath`` names."""

from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Mount
from orchestrator.kubelet.volumes.sub_path import create_nested_mount_points, resolve_sub_path


def test_missing_directories_get_the_mode_of_the_volume(tmp_path: Path) -> None:
    tmp_path.chmod(0o777)
    created = resolve_sub_path(tmp_path, "data/main")
    assert created == tmp_path / "data" / "main"
    assert [oct(directory.stat().st_mode & 0o777) for directory in (created, created.parent)] == ["0o777", "0o777"]


def test_an_existing_file_is_found_through_links_of_the_volume(tmp_path: Path) -> None:
    (tmp_path / "..data").mkdir()
    (tmp_path / "..data" / "key").write_text("")
    (tmp_path / "key").symlink_to("..data/key")
    assert resolve_sub_path(tmp_path, "key") == tmp_path / "..data" / "key"


@pytest.mark.parametrize("below", ["../other", "/etc", "a/../../other", "out", "out/new", "dangling"])
def test_a_path_out_of_the_volume_is_refused(tmp_path: Path, below: str) -> None:
    volume = tmp_path / "volume"
    volume.mkdir()
    (tmp_path / "other").mkdir()
    (volume / "out").symlink_to(tmp_path / "other")
    (volume / "dangling").symlink_to(tmp_path / "missing")
    with pytest.raises(RuntimeFailure, match="subPath"):
        resolve_sub_path(volume, below)
    assert list((tmp_path / "other").iterdir()) == []
    assert not (tmp_path / "missing").exists()


@pytest.mark.parametrize("path", ["a\0b", "a" * 300, "loop/a"])
def test_a_path_that_the_file_system_refuses_fails_the_container(tmp_path: Path, path: str) -> None:
    (tmp_path / "loop").symlink_to("loop")
    with pytest.raises(RuntimeFailure, match="subPath"):
        resolve_sub_path(tmp_path, path)


@pytest.mark.parametrize(("is_generated", "places"), [(True, {"inner": True, "message": False}), (False, {})])
def test_only_a_generated_volume_gets_places_for_the_mounts_inside_it(tmp_path, is_generated, places):
    (outer := tmp_path / "outer").mkdir()
    others = [Mount(str(tmp_path / "other"), target) for target in ("/config/inner", "/beside")]
    create_nested_mount_points([Mount(str(outer), "/config", is_generated=is_generated), *others], "/config/message")
    assert {path.name: path.is_dir() for path in tmp_path.rglob("*")} == {"outer": True, **places}
