"""Runs the cases of ``decoy_project``, in which the developer's cluster must get no connection."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.isolation.environment import isolate_environment
from orchestrator.testing.isolation.held_clients import read_address
from orchestrator.testing.isolation.patching import SERVICE_ACCOUNT
from tests.e2e.binaries import needs_program

UNSHARE = ["unshare", "--map-root-user", "--mount", "--net"]
UNPROTECTED = "error:Podium does not know"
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
    environment = {name: value for name, value in environment.items() if not name.lower().endswith("_proxy")}
    environment["HOME"] = str(folder)
    command = [*prefix, sys.executable, "-m", "pytest", "-p", "decoy", "--tb=short", "-W", UNPROTECTED, *arguments]
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.slow
def test_clients_and_operators_ignore_the_cluster_in_the_home_directory(tmp_path):
    run_cases(tmp_path, "client_cases.py", "operator_cases.py")


@pytest.mark.slow
def test_clients_from_before_a_test_are_refused_and_a_proxy_is_bypassed(tmp_path):
    run_cases(tmp_path, "launcher_cases.py", prefix=["env", "DECOY_IS_PROXY=1"])


@pytest.mark.slow
def test_a_test_with_a_cluster_but_no_kubeconfig_reaches_no_cluster(tmp_path):
    run_cases(tmp_path, "blocked_cases.py")


@pytest.mark.slow
@needs_program("unshare")
@needs_program("ip")
def test_clients_ignore_the_cluster_of_their_pod(tmp_path):
    if subprocess.call([*UNSHARE, "true"]):
        pytest.skip("needs user namespaces")
    run_cases(tmp_path, "client_cases.py", "pod_cases.py", prefix=[*UNSHARE, "sh", "-ec", POD_SCRIPT, "sh"])


def test_variables_that_override_the_kubeconfig_are_removed(tmp_path):
    overriding = {"HELM_KUBEAPISERVER", "HELM_KUBECONTEXT", "KUBERNETES_MASTER", "KUBERNETES_SERVICE_HOST"}
    overriding |= {"K8S_AUTH_HOST", "K8S_AUTH_CONTEXT", "KUBE_HOST", "KUBE_CTX", "KUBE_TOKEN", "KUBERNETES_AUTH_TOKEN"}
    inherited = dict.fromkeys([*overriding, "HOME", "KUBE_HOSTNAME"], "theirs")
    environment = isolate_environment(inherited, tmp_path / "kubeconfig")
    assert [name for name, value in environment.items() if value == "theirs"] == ["HOME", "KUBE_HOSTNAME"]


@pytest.mark.parametrize("name", ["K8S_AUTH_KUBECONFIG", "KUBE_CONFIG", "KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS"])
def test_a_variable_that_names_a_kubeconfig_is_redirected_if_it_is_set(tmp_path, name):
    assert isolate_environment({name: "theirs"}, tmp_path / "ours")[name] == str(tmp_path / "ours")
    assert name not in isolate_environment({}, tmp_path / "ours")


@pytest.mark.parametrize(
    ("inherited", "upper", "lower"),
    [
        ({}, "127.0.0.1", "127.0.0.1"),
        ({"no_proxy": "corp"}, "corp,127.0.0.1", "corp,127.0.0.1"),
        ({"NO_PROXY": "a", "no_proxy": "127.0.0.1,b"}, "a,127.0.0.1", "127.0.0.1,b"),
        ({"NO_PROXY": "*"}, "*", "*"),
    ],
)
def test_the_cluster_joins_the_hosts_that_need_no_proxy(tmp_path, inherited, upper, lower):
    environment = isolate_environment({"HTTPS_PROXY": "proxy", **inherited}, tmp_path / "kubeconfig")
    assert (environment["NO_PROXY"], environment["no_proxy"], environment["HTTPS_PROXY"]) == (upper, lower, "proxy")


API = "class Api:\n    _instances = {}\n    def call_api(self): ...\n    def open_websocket(self): ..."
AUTH = "class KubeAuth:\n    def __init__(self): ..."


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "source", "difference"),
    [
        ("_core", API, "there is no module kr8s._api"),
        ("_api", API.replace("_instances", "_clients"), "Api has no _instances"),
        ("_api", API.replace("call_api", "call"), "has no attribute 'call_api'"),
        ("_api", API, "object has no attribute 'auth'"),
    ],
)
def test_a_library_that_has_changed_causes_a_warning(tmp_path, module, source, difference):
    (package := tmp_path / "kr8s").mkdir()
    (package / "__init__.py").write_text(f"from . import _auth\nfrom .{module} import Api")
    (package / "_auth.py").write_text(AUTH)
    (package / f"{module}.py").write_text(source)
    program = f"""
import contextlib, pathlib
from {ClientDefaults.__module__} import ClientDefaults
ClientDefaults(contextlib.ExitStack()).isolate(pathlib.Path("kubeconfig"))
import kr8s
kr8s.Api().open_websocket()
"""
    environment = {"HOME": str(tmp_path)}
    result = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, env=environment, capture_output=True, check=True
    )
    assert "RuntimeWarning: Podium does not know this version of kr8s" in result.stderr.decode()
    assert difference in result.stderr.decode()


@pytest.mark.parametrize("content", [b"", b"{", b"\xff", b"[]", b"contexts: [1]", b"current-context: gone"])
def test_a_broken_kubeconfig_of_the_developer_has_no_address(tmp_path, content):
    (tmp_path / "config").write_bytes(content)
    assert read_address(str(tmp_path / "config")) is None
