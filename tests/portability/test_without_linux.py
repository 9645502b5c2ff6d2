"""What needs no containers uses no module or name that macOS or Windows lacks, or is refused there."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.nightly, pytest.mark.slow]
WITHOUT_LINUX = [sys.executable, str(Path(__file__).with_name("without_linux.py"))]


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_the_plugin_runs_clusters(system, tmp_path):
    shutil.copytree(Path(__file__).with_name("project"), tmp_path, dirs_exist_ok=True)
    options = ["-p", "orchestrator.testing.plugin", "-Werror", "--basetemp=tmp"]
    command = [*WITHOUT_LINUX, system, "pytest", "cases.py", *options]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    process = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert "4 passed" in process.stdout, process.stdout + process.stderr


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


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_a_benchmark_runs_and_omits_what_it_cannot_measure(system):
    process = run_podium(system, "bench", "reconcile", "--pods", 5, "--nodes", 1)
    assert process.returncode == 0, process.stderr
    assert "memory_max_mb" in process.stdout
    assert "client_microseconds_per_pod" not in process.stdout


@pytest.mark.parametrize("command", ["up", "doctor"])
def test_a_command_that_needs_unix_is_refused_on_windows(command):
    process = run_podium("windows", command)
    refusal = f"podium {command}: this command needs Linux or macOS; on Windows, run it in WSL 2\n"
    assert (process.returncode, process.stderr) == (2, refusal)
