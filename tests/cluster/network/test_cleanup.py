"""Which data directories are those of killed and deleted clusters."""

from pathlib import Path

from orchestrator.cluster.network.cleanup import DaemonMarker, find_abandoned_markers


def test_only_a_deleted_directory_without_a_daemon_is_abandoned(tmp_path: Path) -> None:
    folder = tmp_path / "run"
    data_dirs = {name: tmp_path / name for name in ("running", "killed", "stopped", "deleted")}
    markers = {name: DaemonMarker(data_dir, folder) for name, data_dir in data_dirs.items()}
    data_dirs["killed"].mkdir()
    for marker in markers.values():
        marker.acquire()
    for name in ("killed", "deleted"):
        lock_file = markers[name]._file
        assert lock_file is not None
        lock_file.close()  # as the kernel does for a killed process
    markers["stopped"].remove()
    assert list(find_abandoned_markers(folder).values()) == [data_dirs["deleted"]]
    markers["running"].remove()
