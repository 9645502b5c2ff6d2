"""What needs no containers uses no module or name that macOS or Windows lacks, or is refused there."""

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


def run_podium(system, *arguments):
    command = [*WITHOUT_LINUX, system, "orchestrator.cli.main", *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_a_simulated_daemon_starts_and_stops_on_macos(tmp_path):
    up = ["up", "--runtime", "simulated", "--listen", "127.0.0.1:0", "--data-dir", str(tmp_path)]
    command = [*WITHOUT_LINUX, "macos", "orchestrator.cli.main", *up]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as daemon:
        try:
            assert any("is up" in line for line in daemon.stdout)
            assert "simulated runtime" in run_podium("macos", "status", "--data-dir", tmp_path).stdout
            assert "Podium is down" in run_podium("macos", "down", "--data-dir", tmp_path).stdout
        finally:
            daemon.kill()
    assert not (tmp_path / "daemon.json").exists()


def test_a_benchmark_runs_on_macos():
    process = run_podium("macos", "bench", "reconcile", "--pods", 5, "--nodes", 1)
    assert process.returncode == 0, process.stderr
    assert "memory_max_mb" in process.stdout


@pytest.mark.parametrize("command", ["up", "doctor", "bench"])
def test_a_command_that_needs_unix_is_refused_on_windows(command):
    process = run_podium("windows", command)
    refusal = f"podium {command}: this command needs Linux or macOS; on Windows, run it in WSL 2\n"
    assert (process.returncode, process.stderr) == (2, refusal)
