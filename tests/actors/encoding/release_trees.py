"""The source trees of the releases that exchange messages with the current code."""

import subprocess
from pathlib import Path

import pytest

from tests.e2e.binaries import skip_unavailable

RELEASES = ("b3de7e72", "7b8cd725", "2a87e8c4", "5d350f43", "f8f20230", "0a04c6a9")
CURRENT_TREE = Path(__file__).parents[3]


@pytest.fixture(scope="module", params=RELEASES)
def trees(request, tmp_path_factory):
    """The directories that contain the package ``actors``."""
    archive = subprocess.run(["git", "-C", CURRENT_TREE, "archive", request.param, "actors"], capture_output=True)
    if archive.returncode:
        skip_unavailable(f"the commit {request.param} is not in this clone; `git fetch --unshallow` gets it")
    tree = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
    return {"release": tree, "current": CURRENT_TREE}
