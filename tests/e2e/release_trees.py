"""The source trees between which the tests upgrade."""

from pathlib import Path

import pytest

from orchestrator.daemon.datadir import read_record
from tests.e2e.releases import RELEASES, extract_release


@pytest.fixture(scope="module", params=RELEASES)
def release_tree(request, tmp_path_factory):
    return extract_release(request.param, tmp_path_factory.mktemp("release"))


def find_source_tree(member_dir):
    """The source tree of a running member."""
    variables = Path(f"/proc/{read_record(member_dir).pid}/environ").read_text().split("\0")
    return Path(dict(variable.split("=", 1) for variable in variables if "=" in variable)["PYTHONPATH"])
