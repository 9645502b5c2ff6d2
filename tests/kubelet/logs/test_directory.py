"""The files of a node's /var/log."""

import re
from pathlib import PurePath

import pytest

from orchestrator.kubelet.logs.directory import LogDirectory, format_link_path, format_pod_path
from orchestrator.kubelet.runtime.process.shim_log import rotate_log
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer
from orchestrator.kubelet.settings import LogRotation

LOG = PurePath("pods/default_web_uid/main/0.log")


def test_a_copy_is_rotated_by_the_settings_and_removed_with_all_its_files(tmp_path):
    logs = LogDirectory(tmp_path, LogRotation(2, 3))
    for number in range(5):
        logs.append_lines(LOG, [b"%d\n" % number])
    files = {path.name: path.read_text() for path in (tmp_path / LOG.parent).iterdir()}
    assert files == {"0.log": "4\n", "0.log.1": "3\n", "0.log.2": "2\n"}
    logs.remove_entry(LOG)
    assert not any((tmp_path / LOG.parent).iterdir())


def test_names_fit_the_file_system_and_the_patterns_of_collectors():
    container = RuntimeContainer("uid.main.0", "uid", "main", 0, "", "", RunState.RUNNING)
    assert re.fullmatch(
        r"containers/web_default_main-[0-9a-f]{64}\.log", str(format_link_path("default", "web", container))
    )
    assert len(format_link_path("default", "w" * 253, container).name) == 255
    assert len(format_pod_path("default", "w" * 253, "uid").name) == 255


def test_a_line_that_was_cut_off_is_removed(tmp_path):
    logs = LogDirectory(tmp_path)
    logs.append_lines(LOG, [b"one\n", b"tw"])
    assert logs.read_last_lines(LOG) == [b"one\n"]
    assert (tmp_path / LOG).read_bytes() == b"one\n"


def test_a_copy_continues_after_a_crash_during_its_rotation(tmp_path):
    logs = LogDirectory(tmp_path)
    logs.append_lines(LOG, [b"one\n"])
    (tmp_path / LOG).rename(tmp_path / f"{LOG}.1")
    assert logs.read_last_lines(LOG) == [b"one\n"]


@pytest.mark.parametrize(("place", "target"), [(LOG, "0.log"), (LOG.parent, "")])
def test_links_of_pods_are_not_followed(tmp_path, place, target):
    root, outside = tmp_path / "log", tmp_path / "outside"
    outside.mkdir()
    (outside / "0.log").write_text("kept")
    (root / place).parent.mkdir(parents=True)
    (root / place).symlink_to(outside / target)
    logs = LogDirectory(root)
    with pytest.raises(OSError, match="symbolic link"):
        logs.append_lines(LOG, [b"line\n"])
    logs.remove_entry(LOG.parents[1])
    assert ((outside / "0.log").read_text(), logs.list_entries()) == ("kept", [])


@pytest.mark.parametrize(("rotations", "has_gap"), [(0, False), (1, False), (3, False), (5, True)])
def test_every_file_that_the_runtime_still_has_is_linked(tmp_path, rotations, has_gap):
    logs, source = LogDirectory(tmp_path / "node", LogRotation(2, 4)), tmp_path / "log"
    source.write_text("0")
    assert not logs.link_log(LOG, source)
    for number in range(rotations):
        rotate_log(str(source), 4)
        source.write_text(str(number + 1))
    assert bool(logs.link_log(LOG, source)) == has_gap
    texts = [path.read_text() for path in sorted((tmp_path / "node" / LOG.parent).iterdir())]
    assert texts == [str(number) for number in range(rotations, -1, -1)][:4]
