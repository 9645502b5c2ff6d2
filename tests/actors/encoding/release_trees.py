"""The source of the actor library in the releases."""

import subprocess

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.releases import CURRENT_TREE, RELEASES


@pytest.fixture(scope="module", params=RELEASES[-1:])
def trees(request, tmp_path_factory):
    """The directories that contain the package ``actors``, by default with the last release."""
    archive = subprocess.run(["git", "-C", CURRENT_TREE, "archive", request.param, "actors"], capture_output=True)
    if archive.returncode:
        skip_unavailable(f"the commit {request.param} is not in this clone; `git fetch --unshallow` gets it")
    tree = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
    return {"release": tree, "current": CURRENT_TREE}
