"""Runs the actor library's tests with the tests and the ready callbacks shuffled. Also the pytest plugin for that."""

import random
import re
import subprocess
import sys
from pathlib import Path


def pytest_collection_modifyitems(config, items):
    random.Random(config.getoption("--seed")).shuffle(items)


def run_seed(seed: int) -> dict[str, int]:
    options = ["-qx", "-p", "no:cacheprovider", "-p", __name__, f"--seed={seed}"]
    command = [sys.executable, "-m", "pytest", *options, Path(__file__).parent]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, f"pytest exited with {result.returncode}\n{result.stdout}{result.stderr}"
    return {"tests": int(re.findall(r"(\d+) passed", result.stdout)[-1])}
