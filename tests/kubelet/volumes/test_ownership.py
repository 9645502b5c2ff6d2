"""Group and modes of volumes with ``fsGroup``. The expected modes are those of Kubernetes' volume_linux.go."""

import os
from pathlib import Path

import pytest

from orchestrator.kubelet.volumes.ownership import apply_fs_group, has_fs_group, set_file_owner

GROUP = 4711 if os.geteuid() == 0 else os.getegid()


@pytest.fixture
def volume(tmp_path: Path) -> Path:
    """A volume with a directory, a private file in it, and a link to a file outside."""
    (tmp_path / "outside").write_text("")
    (tmp_path / "outside").chmod(0o600)
    root = tmp_path / "volume"
    (root / "folder").mkdir(parents=True)
    (root / "folder" / "file").write_text("")
    (root / "folder" / "file").chmod(0o400)
    (root / "folder").chmod(0o700)
    (root / "link").symlink_to(tmp_path / "outside")
    root.chmod(0o755)
    return root


def read_group_and_mode(path: Path) -> tuple[int, str]:
    status = path.stat()
    return status.st_gid, oct(status.st_mode & 0o7777)


def test_a_writable_volume_lets_the_group_write_and_inherit(volume: Path) -> None:
    apply_fs_group(volume, GROUP, read_only=False)
    assert read_group_and_mode(volume) == (GROUP, "0o2775")
    assert read_group_and_mode(volume / "folder") == (GROUP, "0o2770")
    assert read_group_and_mode(volume / "folder" / "file") == (GROUP, "0o660")


def test_a_read_only_volume_lets_the_group_read(volume: Path) -> None:
    apply_fs_group(volume, GROUP, read_only=True)
    assert read_group_and_mode(volume / "folder") == (GROUP, "0o2750")
    assert read_group_and_mode(volume / "folder" / "file") == (GROUP, "0o440")


def test_the_target_of_a_link_stays_as_it_is(volume: Path, tmp_path: Path) -> None:
    before = read_group_and_mode(tmp_path / "outside")
    apply_fs_group(volume, GROUP, read_only=False)
    assert read_group_and_mode(tmp_path / "outside") == before


def test_a_volume_is_recognized_by_its_root(volume: Path) -> None:
    assert not has_fs_group(volume, GROUP, read_only=False)
    apply_fs_group(volume, GROUP, read_only=False)
    assert has_fs_group(volume, GROUP, read_only=False)
    assert not has_fs_group(volume, GROUP + 1, read_only=False)
    volume.chmod(0o755)
    assert not has_fs_group(volume, GROUP, read_only=False)


def test_without_permission_others_get_what_the_group_should_have(
    volume: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def deny_chown(*args: object, **kwargs: object) -> None:
        raise PermissionError

    monkeypatch.setattr(os, "chown", deny_chown)
    apply_fs_group(volume, GROUP, read_only=False)
    assert read_group_and_mode(volume / "folder")[1] == "0o2777"
    assert read_group_and_mode(volume / "folder" / "file")[1] == "0o666"
    (volume / "token").write_text("")
    (volume / "token").chmod(0o600)
    set_file_owner(volume / "token", 1001)
    assert read_group_and_mode(volume / "token")[1] == "0o606"
