"""``Cluster``, the pytest plugin and ``podium test`` use no module or name that macOS or Windows lacks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow
WITHOUT_LINUX = [sys.executable, str(Path(__file__).with_name("without_linux.py"))]
TESTS = """
import pytest

DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}},
    },
}

async def test_in_virtual_time(cluster):
    await cluster.apply(DEPLOYMENT)
    await cluster.wait("deployment/web", "available")

@pytest.mark.cluster(shared=True)
def test_shared_and_served(cluster, kubeconfig):
    cluster.apply(DEPLOYMENT)
    cluster.wait("deployment/web", "available")
"""


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_the_plugin_runs_clusters(system, tmp_path):
    (tmp_path / "test_cluster.py").write_text(TESTS)
    command = [*WITHOUT_LINUX, system, "pytest", "-p", "orchestrator.testing.plugin", "-Werror", "--basetemp=tmp"]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    process = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert "2 passed" in process.stdout, process.stdout + process.stderr


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_podium_test_serves_a_command(system):
    podium = [*WITHOUT_LINUX, system, "orchestrator.cli.main"]
    process = subprocess.run([*podium, "test", "--", *podium, "get", "ns"], capture_output=True, text=True, check=False)
    assert (process.returncode, process.stderr) == (0, "")
    assert "kube-system" in process.stdout
