"""The source of earlier releases, from this repository's history."""

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.e2e.binaries import skip_unavailable

RELEASES = ("accc0bcf", "b3de7e72", "7b8cd725", "2a87e8c4", "5d350f43", "f8f20230", "0a04c6a9", "1f2faf91", "629cf431")
CURRENT_TREE = Path(__file__).parents[2]
TIMEOUT_SECONDS = 120


def extract_release(commit, tree, paths=("actors", "orchestrator")):
    """Write the source of ``commit`` into the directory ``tree``, and return that directory."""
    git = ["git", "-C", str(CURRENT_TREE)]
    if subprocess.run([*git, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True).returncode:
        skip_unavailable(f"the commit {commit} is not in this clone; `git fetch --unshallow` gets it")
    archive = subprocess.run([*git, "archive", commit, *paths], capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", str(tree)], input=archive.stdout, check=True)
    program = "import actors, orchestrator; print(actors.__file__, orchestrator.__file__)"
    assert run_python(tree, "-c", program).count(str(tree)) == 2
    return tree


def install_release(commit, tree):
    """Extract a release with its locked version of cryptography. With version 51, earlier releases approve no node."""
    extract_release(commit, tree)
    lock = subprocess.check_output(["git", "-C", CURRENT_TREE, "show", f"{commit}:requirements.lock"], text=True)
    requirement = re.search(r"^cryptography==\S+", lock, re.MULTILINE)[0]
    run_python(tree, "-m", "pip", "install", "--quiet", "--no-deps", "--target", tree, requirement)
    return tree


def run_python(tree, *arguments):
    """Run Python so that it and its child processes import the source in ``tree``. Return the output."""
    environment = {**os.environ, "PYTHONPATH": str(tree)}
    command = [sys.executable, *map(str, arguments)]
    result = subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout
