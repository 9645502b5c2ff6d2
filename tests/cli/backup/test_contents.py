"""Each entry of a data directory is in a backup, or is left out for a reason."""

import tarfile

import pytest

from orchestrator.cli.backup.manifest import CLUSTER_PATHS
from orchestrator.cli.clusters.files import CLUSTER_FILES
from orchestrator.daemon.log_file import LOG_FILES
from tests.cli.backup.harness import original, podium, write_file  # noqa: F401
from tests.cli.backup.left_out import LEFT_OUT, REWRITTEN, list_unknown_entries

pytestmark = pytest.mark.slow


def test_each_file_that_a_reset_deletes_is_backed_up_or_listed_as_left_out():
    known = {path.partition("/")[0] for path in (*CLUSTER_PATHS, *REWRITTEN, *LEFT_OUT)}
    assert set(CLUSTER_FILES) - known - set(LOG_FILES) == set()
    assert not set(CLUSTER_PATHS) & set(LEFT_OUT)


def test_a_new_file_is_noticed(tmp_path):
    for name in ("pki/new", "nodes/a/files.json", "network/router.json", "network/new", "new"):
        write_file(tmp_path / name, "")
    assert list_unknown_entries(tmp_path) == ["network/new", "new"]


def test_the_archive_names_the_engine_and_the_pod_range(podium, original, tmp_path):  # noqa: F811
    for name in ("uses-podman", "cluster-range"):
        write_file(original / name, "")
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    with tarfile.open(tmp_path / "archive") as archive:
        assert {"uses-podman", "cluster-range"} <= set(archive.getnames())


def test_a_restore_records_the_pod_range_of_an_archive_without_the_record(podium, original, tmp_path):  # noqa: F811
    write_file(tmp_path / "podium.yaml", "clusterCIDR: 10.40.0.0/16")
    write_file(original / "options.json", f'{{"config": "{tmp_path}/podium.yaml"}}')
    write_file(original / "kind-name", "tests")
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    podium("backup", "restore", tmp_path / "archive", "--force", "--data-dir", original)
    assert (original / "cluster-range").read_text() == "10.40.0.0/16"
    assert (original / "kind-name").read_text() == "tests"


@pytest.mark.parametrize(
    ("in_archive", "programs", "docker_answers", "expected"),
    [
        (True, ["podman"], True, True),
        (True, [], True, False),
        (False, ["podman"], False, True),
        (False, ["podman"], True, False),
    ],
)
def test_a_restored_cluster_gets_an_engine_that_the_machine_has(
    podium,  # noqa: F811
    original,  # noqa: F811
    tmp_path,
    monkeypatch,
    in_archive,
    programs,
    docker_answers,
    expected,
):
    write_file(original / "runtime", "docker\n")
    if in_archive:
        write_file(original / "uses-podman", "")
    podium("backup", "create", tmp_path / "archive", "--data-dir", original)
    for name in programs:
        write_file(tmp_path / "bin" / name, "")
        (tmp_path / "bin" / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setattr("orchestrator.cli.backup.owners.may_use_podman", lambda: bool(programs))
    monkeypatch.setattr("orchestrator.cli.backup.owners.check_docker", lambda: None if docker_answers else "stopped")
    podium("backup", "restore", tmp_path / "archive", "--data-dir", tmp_path / "new")
    assert (tmp_path / "new/uses-podman").exists() is expected
