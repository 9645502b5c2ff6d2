"""Runs the cases of ``decoy_project``, in which the developer's cluster must get no connection."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.testing.isolation.environment import isolate_environment
from orchestrator.testing.isolation.held_clients import read_address
from orchestrator.testing.isolation.patching import SERVICE_ACCOUNT
from tests.e2e.binaries import needs_program

UNSHARE = ["unshare", "--map-root-user", "--mount", "--net"]
POD_SCRIPT = f"""
ip link set lo up
mount -t tmpfs none /var/run
mkdir -p {SERVICE_ACCOUNT}
echo decoy | tee {SERVICE_ACCOUNT}/token {SERVICE_ACCOUNT}/namespace {SERVICE_ACCOUNT}/ca.crt
DECOY_IS_POD=1 exec "$@"
"""


def run_cases(folder, *arguments, prefix=()):
    shutil.copytree(Path(__file__).with_name("decoy_project"), folder, dirs_exist_ok=True)
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("KUBE", "PYTEST"))}
    environment["HOME"] = str(folder)
    command = [*prefix, sys.executable, "-m", "pytest", "-p", "decoy", "--tb=short", *arguments]
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.slow
def test_clients_and_operators_ignore_the_cluster_in_the_home_directory(tmp_path):
    run_cases(tmp_path, "client_cases.py", "operator_cases.py")


@pytest.mark.slow
@needs_program("unshare")
@needs_program("ip")
def test_clients_ignore_the_cluster_of_their_pod(tmp_path):
    if subprocess.call([*UNSHARE, "true"]):
        pytest.skip("needs user namespaces")
    run_cases(tmp_path, "client_cases.py", "pod_cases.py", prefix=[*UNSHARE, "sh", "-ec", POD_SCRIPT, "sh"])


def test_variables_that_override_the_kubeconfig_are_removed(tmp_path):
    overriding = {"HELM_KUBEAPISERVER", "HELM_KUBECONTEXT", "KUBERNETES_MASTER", "KUBERNETES_SERVICE_HOST"}
    environment = isolate_environment(dict.fromkeys([*overriding, "HOME"], "theirs"), tmp_path / "kubeconfig")
    assert [name for name, value in environment.items() if value == "theirs"] == ["HOME"]


@pytest.mark.parametrize("content", [b"", b"{", b"\xff", b"[]", b"contexts: [1]", b"current-context: gone"])
def test_a_broken_kubeconfig_of_the_developer_has_no_address(tmp_path, content):
    (tmp_path / "config").write_bytes(content)
    assert read_address(str(tmp_path / "config")) is None
