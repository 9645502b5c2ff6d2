"""The fixture ``cluster`` follows pytest's rules with each runner of async tests."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PROJECT = Path(__file__).with_name("fixture_project")
WITHOUT_ASYNCIO = ("-p", "no:asyncio", "-k", "not NeedsPytestAsyncio")
RUNNERS = {
    "podium": (9, WITHOUT_ASYNCIO),
    "anyio": (9, (*WITHOUT_ASYNCIO, "-o", "anyio_mode=auto")),
    "pytest-asyncio": (14, ("-o", "asyncio_mode=auto")),
    "fixtures on another loop": (
        13,
        ("-o", "asyncio_mode=auto", "-o", "asyncio_default_test_loop_scope=session", "-k", "not Replacement"),
    ),
}


def run_pytest(module, folder, *arguments):
    environment = {**os.environ, "PYTHONPATH": str(PROJECT.parents[2]), "PYTEST_ADDOPTS": "", "HOME": str(folder)}
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "--timeout=90", *arguments]
    command.append(shutil.copy(PROJECT / module, folder))
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False).stdout


@pytest.mark.nightly_except("podium", "pytest-asyncio")
@pytest.mark.parametrize("runner", RUNNERS)
def test_fixtures_prepare_override_and_clean_up_the_cluster(runner, tmp_path):
    count, arguments = RUNNERS[runner]
    output = run_pytest("lifetimes.py", tmp_path, *arguments)
    assert re.search(rf"(?m)^{count} passed(, \d deselected)? in", output), output


def test_a_shared_test_leaves_nothing_behind_and_a_blocked_cluster_is_explained(tmp_path):
    output = run_pytest("sharing.py", tmp_path)
    assert "1 failed, 2 passed, 1 warning in" in output, output
    assert "a fault never matched a request: answer the requests of nobody with 500" in output
    assert re.search(r"(?m)^E .*blocking call at .*sharing\.py:\d+.*to_thread", output), output


@pytest.mark.parametrize("arguments", [(), ("-n", "1", "--podium-strict")])
def test_the_summary_names_what_passing_tests_did_not_check(tmp_path, arguments):
    output = run_pytest("unchecked.py", tmp_path, "-W", "error:a fault", *arguments)
    assert ("4 passed, 2 errors in" if arguments else "4 passed in") in output, output
    rule, fault, program = (line for line in output.splitlines() if line.startswith("podium"))
    assert "matched the rule for the image mistyped (exit_code=3) (unchecked.py::test_a_mistyped_rule). " in rule
    assert "a fault found nothing to hit: the watches of pods/log by * end (unchecked.py::test_a_fault_in" in fault
    assert re.search(r": exit code 3 from `[^`]*` \(unchecked.py::test_programs\)\. ", program)


def test_an_unused_rule_fails_a_strict_run(tmp_path):
    command = [sys.executable, "-m", "pytest", "--podium-strict", "-k", "mistyped"]
    command.append(shutil.copy(PROJECT / "unchecked.py", tmp_path))
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (result.returncode, "podium (--podium-strict): no container matched" in result.stdout) == (1, True)


def test_skips_deselected_tests_and_exceptions_of_handlers_do_not_fail_a_strict_run(tmp_path):
    command = [sys.executable, "-m", "pytest", "--podium-strict", "-n1", "-W", "error:a fault", "-k", "not deselected"]
    command.append(shutil.copy(PROJECT / "excused.py", tmp_path))
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout
    rules, handler = (line for line in result.stdout.splitlines() if line.startswith("podium"))
    assert set(re.findall(r"the image (\S+) \(", rules)) == {"of-mark", "of-constant"}
    assert re.findall(r"Handler 'copy_secret' raised (\w+)", handler) == ["KeyError"]
