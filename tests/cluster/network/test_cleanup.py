"""Which data directories are those of killed and deleted clusters."""

from __future__ import annotations

from pathlib import Path

from orchestrator.cluster.network.cleanup import DaemonMarker, find_abandoned_markers


def test_only_a_deleted_directory_without_a_daemon_is_abandoned(tmp_path: Path) -> None:
    folder = tmp_path / "run"
    homes = {name: tmp_path / name for name in ("running", "killed", "stopped", "deleted")}
    marks = {name: DaemonMarker(home, folder) for name, home in homes.items()}
    homes["killed"].mkdir()
    for mark in marks.values():
        mark.acquire()
    for name in ("killed", "deleted"):
        held = marks[name]._file
        assert held is not None
        held.close()  # as the kernel does for a killed process
    marks["stopped"].remove()
    assert list(find_abandoned_markers(folder).values()) == [homes["deleted"]]
    marks["running"].remove()
