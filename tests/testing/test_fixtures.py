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
