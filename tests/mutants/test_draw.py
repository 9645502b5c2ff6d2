"""The verdicts of random bugs in a small project."""

import os
import re
import subprocess
import sys

import pytest

from tests.mutants.patches import ROOT

pytestmark = pytest.mark.slow
SOURCE = """
import functools

ODD = [number for number in range(4) if number % 2]
INVERSES = [1 / divisor for divisor in range(4) if divisor]

@functools.cache
def clamp(number):
    if number < 0:
        return 0
    if number == 1:
        return 1
    if number > 9:
        return 9
    return number

def wait(is_done):
    while True:
        if is_done:
            return
"""


@pytest.fixture
def draw(tmp_path):
    """Return a function that writes the tests, and returns the verdicts by condition."""
    (tmp_path / "tests").mkdir()
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}

    def run(tests, *options, source=SOURCE):
        (tmp_path / "product.py").write_text(source)
        (tmp_path / "tests/test_product.py").write_text(f"import os, pytest\nfrom product import *\n{tests}")
        command = [sys.executable, "-m", "tests.mutants.draw", "product.py", *options]
        process = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
        if "possible bugs" not in process.stdout:
            raise RuntimeError(process.stderr)
        verdicts = {match[2]: match[1] for match in re.finditer(r"(\S+) +\w+ product.py:\d+ \((.*)\)", process.stdout)}
        assert (process.returncode == 0) == (set(verdicts.values()) <= {"caught", "timeout"})
        return verdicts

    return run


def test_each_bug_gets_its_verdict_despite_caches_and_imports(draw):
    tests = """
def test_filling_the_cache(): clamp(-1)
def test_clamp(): assert (clamp(-1), clamp(1), clamp(5)) == (0, 1, 5)
def test_odd(): assert ODD == [1, 3]
def test_wait(): wait(True)
def test_broken(): assert clamp(10) == 0
"""
    assert draw(tests) == {
        "number % 2": "caught",
        "divisor": "caught",
        "number < 0": "caught",
        "number == 1": "survived",
        "number > 9": "unreached",
        "is_done": "timeout",
    }


def test_a_test_that_passed_only_during_the_recording_catches_nothing(draw):
    assert draw("def test_once(): clamp(-1); os.mkdir('once')")["number < 0"] == "undecided"


def test_a_shared_fixture_is_built_again_for_each_bug(draw):
    tests = """
@pytest.fixture(scope="module")
def limits(): return clamp(-1), clamp(1), clamp(10)
def test_low(limits): assert limits[0] == 0
def test_high(limits): assert limits[2] == 9
"""
    verdicts = draw(tests)
    assert [verdicts[f"number {text}"] for text in ("< 0", "== 1", "> 9")] == ["caught", "survived", "caught"]


def test_a_bug_with_tests_beyond_the_budget_is_not_reported_as_a_survivor(draw):
    tests = "def test_a(): clamp(1)\ndef test_b(): clamp(1)"
    assert draw(tests, "--budget", "1e-9")["number == 1"] == "over-budget"
    assert draw(tests)["number == 1"] == "survived"


def test_results_are_reused_until_the_test_or_the_source_changes(draw, tmp_path):
    tests = "def test_a(): os.makedirs('ran', exist_ok=True); low = clamp(-1)"
    draw(tests)
    (tmp_path / "ran").rmdir()
    assert draw(tests)["number < 0"] == "survived"
    assert not (tmp_path / "ran").exists()
    draw(tests, "--fresh")
    assert (tmp_path / "ran").exists()
    tests += "; assert low == 0"
    assert draw(tests)["number < 0"] == "caught"
    assert draw(tests, source=SOURCE.replace("< 0", "<= 0"))["number <= 0"] == "caught"


def test_tests_that_cannot_be_collected_end_the_run(draw):
    with pytest.raises(RuntimeError, match="No module named 'missing'"):
        draw("import missing")
