"""Subprocesses in a pod."""

import subprocess
import sys

from orchestrator.testing.explore.processes import start_process

LOOKUPS = [sys.executable, "lookups.py"]


def test_a_command_finds_the_cluster_and_keeps_its_sitecustomize(beside, tmp_path, capfd):
    (tmp_path / "sitecustomize.py").write_text("print('customized')")
    assert beside.command(*LOOKUPS, PYTHONPATH=str(tmp_path)).wait() == 0
    assert "customized" in capfd.readouterr().out


def test_the_command_of_podium_test_finds_its_cluster():
    subprocess.run([sys.executable, "-m", "orchestrator.cli.main", "test", "--", *LOOKUPS], check=True)


def test_the_operator_of_podium_explore_does_not_see_the_service_account(tmp_path):
    (kubeconfig := tmp_path / "kubeconfig").write_text("current-context: explored")
    command = [sys.executable, "-c", "import pykube; print(pykube.KubeConfig.from_env().current_context)"]
    start_process(command, ".", kubeconfig, tmp_path / "log").wait()
    assert (tmp_path / "log").read_text() == "explored\n"
