"""The census notices a planted leak."""

import subprocess
import sys

import pytest

PLANTED = """
import runpy
from orchestrator.client.workqueue import WorkQueue
WorkQueue.cancel_delay = lambda queue, key: None
runpy.run_module("tests.census", run_name="__main__")
"""


@pytest.mark.slow
def test_the_census_fails_if_deleted_objects_keep_their_timers(pytestconfig):
    result = subprocess.run([sys.executable, "-c", PLANTED], cwd=pytestconfig.rootpath, capture_output=True, text=True)
    assert result.returncode == 1
    assert "WorkQueue._delayed keeps growing" in result.stdout, result.stderr
