"""The list of medium tests follows their durations, and divides the unit tests without losing any."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.medium import HEADER, LIST_FILE

pytestmark = pytest.mark.slow
MODULES = {
    "test_a.py": """
import time, pytest
def test_quick(): pass
def test_computing(): sum(number % 7 for number in range(4_000_000))
def test_sleeping(): time.sleep(0.2)
def test_skipped(): pytest.skip()
@pytest.mark.slow
def test_slow(): pass
""",
    "test_b.py": "def test_listed(): pass",
    "test_c.py": "import pytest\npytestmark = pytest.mark.dev_packages\ndef test_packages(): pass",
}
QUICK = ("-p", "tests.support.quick")


@pytest.fixture
def run(tmp_path):
    """Runs pytest in a project with a stale list."""
    for name, source in MODULES.items():
        (tmp_path / name).write_text(source)
    entries = ["test_a.py::test_gone", "test_a.py::test_quick", "test_a.py::test_skipped", "test_b.py", "test_gone.py"]
    (tmp_path / LIST_FILE).parent.mkdir(parents=True)
    (tmp_path / LIST_FILE).write_text("\n".join([HEADER, *entries]))
    command = [sys.executable, "-m", "pytest", "-v", "-p", "tests.support.medium", "--rootdir=."]
    environment = {"PYTHONPATH": str(Path(__file__).parents[2]), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return lambda *arguments: subprocess.check_output([*command, *arguments], cwd=tmp_path, env=environment, text=True)


def test_each_unit_test_is_either_quick_or_medium(run):
    assert re.findall(r"::test_(\w+) [A-Z]", run(*QUICK, "--quick")) == ["computing", "sleeping"]
    assert re.findall(r"::test_(\w+) [A-Z]", run("-m", "medium")) == ["quick", "skipped", "listed", "packages"]


@pytest.mark.parametrize("options", [(), ("-p", "xdist.plugin", "-n", "1")], ids=["serial", "xdist"])
def test_a_path_runs_all_its_unit_tests_and_reports_the_others(run, options):
    output = run(*QUICK, *options, "test_a.py")
    assert "3 passed, 1 skipped" in output
    assert "Tests left out: 1 slow." in output


def test_an_update_changes_only_the_entries_of_passed_and_deleted_tests(run, tmp_path):
    run(*QUICK, "--update-medium", "test_a.py")
    medium = [f"test_a.py::test_{name}" for name in ("computing", "skipped", "sleeping")]
    assert (tmp_path / LIST_FILE).read_text().splitlines() == [HEADER, *medium, "test_b.py"]
