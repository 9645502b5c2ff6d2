"""``make precheck`` finds the packages that have changed."""

import subprocess
from pathlib import Path

import pytest

from tests.support.changed import list_changed_files, list_test_folders, main


@pytest.mark.parametrize(
    ("file", "folders"),
    [
        ("orchestrator/controllers/workloads/deployment.py", ["tests/controllers"]),
        ("orchestrator/health.py", ["tests/orchestrator"]),
        ("actors/jobs/queue.py", ["tests/actors"]),
        ("tests/store/test_etcd.py", ["tests/store"]),
        ("pytest_podium/__init__.py", ["tests/testing"]),
        ("LICENSE", []),
    ],
)
def test_a_file_belongs_to_the_tests_of_its_package(file, folders, monkeypatch):
    monkeypatch.chdir(Path(__file__).parents[2])
    assert list_test_folders([file]) == folders


@pytest.mark.slow
def test_moved_edited_and_new_files_are_changes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    commit = "git -c user.name=Test -c user.email=test@example.com commit -m first"
    script = f"git init -q; echo 1 | tee old edited kept; git add .; {commit}"
    subprocess.run(["sh", "-ec", f"{script}; git mv old moved; echo 2 >edited; touch new"], check=True)
    assert list_changed_files("HEAD") == ["edited", "moved", "old", "new"]
    assert "no commit in common with nowhere" in main(["nowhere"])
