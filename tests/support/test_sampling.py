import subprocess
import sys
from pathlib import Path

import pytest

SOURCE = """
from pytest import mark as marks
pytestmark = marks.nightly_except(1)

@marks.parametrize("size", [1, 10])
@marks.parametrize("kind", ["pod"])
def test_sampled(kind, size): pass

@marks.parametrize("size", [2])
def test_without_sample(size): pass

def test_plain(): pass
"""


@pytest.mark.slow
def test_only_the_other_cases_of_a_sampled_test_become_nightly(tmp_path):
    (tmp_path / "test_cases.py").write_text(SOURCE)
    command = [sys.executable, "-m", "pytest", "-p", "tests.support.sampling", "--collect-only", "-q", "-m", "nightly"]
    environment = {"PYTHONPATH": str(Path(__file__).parents[2]), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    output = subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)
    assert [line for line in output.splitlines() if "::" in line] == ["test_cases.py::test_sampled[pod-10]"]
