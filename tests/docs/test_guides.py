"""The examples of the guides work as written."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, list_blocks, run_script

pytestmark = pytest.mark.e2e


def run_on_cluster(script, folder, runtime="simulated"):
    (folder / "examples").symlink_to(ROOT / "examples")
    environment = {
        "HOME": str(folder),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
    }
    return run_script(f"podium test --runtime {runtime} -- bash -ec {shlex.quote(script)}", folder, environment)


def test_an_application_is_deployed_and_operated(tmp_path):
    script = "".join(block for block in list_blocks("deploy", "sh") if "podium up" not in block)
    output = run_on_cluster(script, tmp_path, "process")
    assert re.search("(?s)web scaled.*web rolled back.*# Three replicas.*web autoscaled.*nightly created", output)


def test_an_operator_keeps_its_budget_of_requests(tmp_path):
    shutil.copytree(ROOT / "examples/bench/kopf", tmp_path, dirs_exist_ok=True)
    (tmp_path / "test_budget.py").write_text(list_blocks("benchmark", "python")[0])
    subprocess.run([sys.executable, "-m", "pytest", "-q", "test_budget.py"], cwd=tmp_path, check=True)


def test_a_claim_is_bound(tmp_path):
    (tmp_path / "notes.yaml").write_text(list_blocks("storage", "yaml")[0])
    assert re.search(r"notes +Bound", run_on_cluster(list_blocks("storage", "sh")[0], tmp_path))


def test_a_controller_creates_its_secret(tmp_path):
    script = f"trap 'kill $!; wait' EXIT\n{list_blocks('write-a-controller', 'sh')[0]}"
    assert re.search(r"web +Opaque", run_on_cluster(script, tmp_path))


def test_a_controller_follows_the_secret_that_its_object_names(tmp_path):
    script = f"trap 'kill $!; wait' EXIT\n{list_blocks('write-a-controller', 'sh')[1]}"
    assert "site.example.com/web condition met" in run_on_cluster(script, tmp_path)
