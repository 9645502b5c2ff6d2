"""``make test-charts``, with the chart in ``examples/chart``."""

import os
import sys
from pathlib import Path

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.daemon import run_command
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.workloads import CHART

pytestmark = pytest.mark.e2e


def test_the_containers_of_a_chart_run_as_specified(newest_kubectl: Path) -> None:
    require_docker()
    programs = (f"--helm={require_binary('helm')}", f"--kubectl={newest_kubectl}", f"--image={IMAGE}")
    output = run_command([sys.executable, "-m", "tests.charts", str(CHART), *programs], dict(os.environ), 600)
    assert output.split() == ["chart", "1", "containers", "as", "specified"]
