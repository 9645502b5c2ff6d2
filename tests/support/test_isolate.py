"""Steps that run at the same time do not fail because of each other's temporary directories."""

import getpass
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.binaries import needs_program

ROOT = Path(__file__).parents[2]
PYTEST = [sys.executable, "-m", "pytest", "-q", "-c", "pyproject.toml", "-p", "no:cacheprovider"]
MOUNT_AND_RUN = 'mount --bind "$0" "$1" && shift && exec "$@"'

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    *map(needs_program, ("dockerd", "docker", "tini")),
]


def run_after_a_run_with_a_mount(folder, *prefix):
    """Run a passing test while an old run, which pytest would remove, has ``folder/volume`` mounted."""
    runs = folder / f"pytest-of-{getpass.getuser()}"
    for path in (folder / "volume", runs / "pytest-0/mounted", runs / "pytest-9"):
        path.mkdir(parents=True)
    (folder / "volume/file").touch()
    (folder / "test_passing.py").write_text("def test_passing(tmp_path):\n    assert tmp_path.is_dir()\n")
    mount = ["unshare", "--mount", "sh", "-c", MOUNT_AND_RUN, folder / "volume", runs / "pytest-0/mounted"]
    environment = os.environ | {"TMPDIR": str(folder)}
    result = subprocess.run(
        [*mount, *prefix, *PYTEST, folder / "test_passing.py"],
        cwd=ROOT,
        env=environment,
        capture_output=True,
        text=True,
    )
    assert result.returncode == 0, result.stdout + result.stderr


def test_an_isolated_step_does_not_inherit_the_mounts_of_other_runs(tmp_path):
    run_after_a_run_with_a_mount(tmp_path, sys.executable, "-m", "tests.support.isolate")
    assert (tmp_path / "volume/file").exists()
    assert not list(tmp_path.glob("pytest-of-*/*/mounted"))


def test_a_run_passes_although_it_cannot_remove_the_directory_of_another_run(tmp_path):
    run_after_a_run_with_a_mount(tmp_path)
    assert list(tmp_path.glob("pytest-of-*/garbage-*/mounted"))
