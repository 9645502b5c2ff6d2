"""``Cluster``, the pytest plugin and ``podium test`` use no module or name that macOS or Windows lacks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow
WITHOUT_LINUX = [sys.executable, str(Path(__file__).with_name("without_linux.py"))]
TESTS = """
import asyncio

import pytest

from orchestrator import Cluster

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

def test_with_a_data_directory(tmp_path):
    async def restart():
        async with Cluster(data_dir=tmp_path) as cluster:
            await cluster.apply(DEPLOYMENT)
        async with Cluster(data_dir=tmp_path) as cluster:
            await cluster.wait("deployment/web", "available")

    asyncio.run(restart())
"""


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_the_plugin_runs_clusters(system, tmp_path):
    (tmp_path / "test_cluster.py").write_text(TESTS)
    command = [*WITHOUT_LINUX, system, "pytest", "-p", "orchestrator.testing.plugin", "-Werror", "--basetemp=tmp"]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    process = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    expected = ["3 passed"] if system == "macos" else ["1 failed, 2 passed", "a data directory needs Linux or macOS"]
    assert all(text in process.stdout for text in expected), process.stdout + process.stderr


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_podium_test_serves_a_command(system):
    podium = [*WITHOUT_LINUX, system, "orchestrator.cli.main"]
    process = subprocess.run([*podium, "test", "--", *podium, "get", "ns"], capture_output=True, text=True, check=False)
    assert (process.returncode, process.stderr) == (0, "")
    assert "kube-system" in process.stdout
