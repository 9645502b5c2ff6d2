"""``apply``, ``logs --export``, ``version`` and completion against a daemon that has applied a folder of manifests."""

import json
import os
import subprocess
import sys

import pytest

from orchestrator.cli.main import main
from orchestrator.cli.verb import why
from orchestrator.cluster.degradation import Degradation
from tests.cli.archives import read_archive
from tests.e2e.binaries import require_binary

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
PODIUM = [sys.executable, "-m", "orchestrator.cli.main"]
MANIFESTS = """
apiVersion: v1
kind: Pod
metadata: {name: web}
spec: {containers: [{name: server, image: web}]}
---
apiVersion: v1
kind: Secret
metadata: {name: password}
stringData: {password: hunter2}
"""


@pytest.fixture(scope="module")
def data_dir(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    (home / "web.yaml").write_text(MANIFESTS)
    selection = ["--data-dir", str(home / "data")]
    options = ["-d", "--runtime=simulated", "--listen=127.0.0.1:0", "--manifests=web.yaml"]
    with pytest.MonkeyPatch.context() as patch:
        for name, path in {"HOME": home, "XDG_CACHE_HOME": home, "KUBECONFIG": home / "data/kubeconfig"}.items():
            patch.setenv(name, str(path))
        subprocess.run([*PODIUM, "up", *options, *selection], cwd=home, check=True)
        yield home / "data"
        subprocess.run([*PODIUM, "down", "--grace-period=0", *selection], check=True)


@pytest.fixture
def podium(data_dir, capfd):
    def run(*arguments, code=0):
        capfd.readouterr()
        exit_code, output = main(list(map(str, arguments))), capfd.readouterr()
        assert exit_code == code, output.err
        return output.err if code else output.out

    return run


@pytest.fixture
def kubectl():
    return require_binary("kubectl-1.37")


def write_config_map(path, data):
    metadata = {"name": path.stem}
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}))
    return path


def read_config_map(podium, name):
    return json.loads(podium("get", "configmap", name, "-o", "json"))


def test_apply_wins_over_other_verbs_but_not_over_other_tools(podium, tmp_path):
    file = write_config_map(tmp_path / "owned.json", {"a": "1"})
    podium("create", "-f", file)
    podium("patch", "configmap/owned", "-p", '{"data": {"a": "2"}}')
    podium("apply", "-f", file)
    assert read_config_map(podium, "owned")["data"] == {"a": "1"}
    podium("apply", "-f", write_config_map(file, {"a": "3"}), "--field-manager=operator", "--force-conflicts")
    assert "--force-conflicts takes" in podium("apply", "-f", write_config_map(file, {"a": "4"}), code=1)


def test_a_misspelled_kind_or_an_old_api_version_gets_a_suggestion(podium, tmp_path):
    (tmp_path / "old.yaml").write_text("apiVersion: extensions/v1beta1\nkind: deployment\nmetadata: {name: a}")
    assert podium("apply", "-f", tmp_path / "old.yaml", code=1).endswith("did you mean Deployment in apps/v1?\n")


def test_apply_sends_characters_that_yaml_forbids(podium, tmp_path):
    data = {"a": "\x9b\x7f\x85 \u2028\U0001f600"}
    podium("apply", "-f", write_config_map(tmp_path / "control.json", data))
    assert read_config_map(podium, "control")["data"] == data


@pytest.mark.e2e
@pytest.mark.parametrize("mode", ["--server-side=false", "--server-side=true"])
def test_kubectl_and_podium_remove_the_fields_that_the_other_has_applied(podium, kubectl, tmp_path, mode):
    file = write_config_map(tmp_path / f"shared-{mode[14:]}.json", {"a": "1", "b": "1"})
    subprocess.run([kubectl, "apply", mode, "-f", file], check=True)
    podium("apply", "-f", write_config_map(file, {"a": "2", "c": "2"}))
    assert read_config_map(podium, file.stem)["data"] == {"a": "2", "c": "2"}
    assert podium("apply", "-f", file).endswith("unchanged\n")
    if mode.endswith("false"):
        subprocess.run([kubectl, "apply", "-f", write_config_map(file, {"a": "3"})], check=True)
        assert read_config_map(podium, file.stem)["data"] == {"a": "3"}


def write_manifest(path, api_version, kind, spec):
    path.write_text(
        json.dumps({"apiVersion": api_version, "kind": kind, "metadata": {"name": path.stem}, "spec": spec})
    )
    return path


def test_apply_replaces_a_port_that_kubectl_has_applied(podium, tmp_path):
    file = write_manifest(tmp_path / "moved.json", "v1", "Service", {"ports": [{"port": 80}]})
    podium("apply", "-f", file, "--field-manager=kubectl")
    podium("apply", "-f", write_manifest(file, "v1", "Service", {"ports": [{"port": 81}]}))
    assert podium("get", "service/moved", "-o", "jsonpath={.spec.ports[*].port}").split() == ["81"]


@pytest.mark.parametrize(
    ("kind", "field", "new_type"),
    [("Deployment", "strategy", "Recreate"), ("StatefulSet", "updateStrategy", "OnDelete")],
)
def test_apply_changes_the_default_strategy(podium, tmp_path, kind, field, new_type):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    file = write_manifest(tmp_path / "strategy.json", "apps/v1", kind, spec)
    podium("apply", "-f", file)
    write_manifest(file, "apps/v1", kind, spec | {field: {"type": new_type}, "replicas": -1})
    assert "spec.replicas" in podium("apply", "-f", file, code=1)
    assert json.loads(podium("get", "-f", file, "-o", "json"))["spec"][field]["type"] == "RollingUpdate"
    podium("apply", "-f", write_manifest(file, "apps/v1", kind, spec | {field: {"type": new_type}}))
    assert json.loads(podium("get", "-f", file, "-o", "json"))["spec"][field] == {"type": new_type}


@pytest.mark.e2e
def test_a_kustomization_is_applied_and_deleted(podium, kubectl, tmp_path, monkeypatch):
    (tmp_path / "kubectl").symlink_to(kubectl)
    (tmp_path / "kustomization.yaml").write_text("configMapGenerator: [{name: built, literals: [A=1]}]")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert podium("apply", "-k", tmp_path).startswith("configmap/built-")
    assert "deleted" in podium("delete", "-k", tmp_path)
    monkeypatch.setenv("PATH", "")
    assert "needs kubectl or kustomize" in podium("apply", "-k", tmp_path, code=1)


def test_version_asks_the_server_of_the_kubeconfig(podium):
    kubelet_version = podium("get", "nodes", "-o", "jsonpath={.items[0].status.nodeInfo.kubeletVersion}").strip()
    assert podium("version").endswith(f"Kubernetes {kubelet_version}\n")


def test_an_export_has_objects_events_and_logs_but_no_secrets(podium, tmp_path):
    podium("wait", "pod/web", "--for=condition=Ready")
    podium("logs", "--export", tmp_path / "logs.tar.gz")
    files = read_archive(tmp_path / "logs.tar.gz")
    assert {"objects/pods.yaml", "events.txt", "pods/default/web/server.log", "daemon/daemon.log"} <= files.keys()
    assert "errors.txt" not in files
    assert [name for name, content in files.items() if b"hunter2" in content or b"aHVudGVyMg" in content] == []


def test_an_export_has_the_log_of_a_daemon_that_is_down(podium, tmp_path):
    (tmp_path / "daemon.log").write_text("crashed")
    podium("logs", "--export", tmp_path / "logs.tar.gz", "--data-dir", tmp_path)
    assert read_archive(tmp_path / "logs.tar.gz").keys() == {"daemon/daemon.log", "errors.txt"}


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("podium test --kubernetes-version 1.35", "1.35"),
        ("podium desc", "describe"),
        ("podium get pods -o y", "yaml"),
        ("podium get pods --output cu", "custom-columns="),
        ("podium -n kube-public get cm kube-r", "kube-root-ca.crt"),
        ("podium delete pod/", "pod/web"),
        ("podium logs web -c ", "server"),
    ],
)
def test_the_shell_completes(data_dir, tmp_path, line, expected):
    variables = {"_ARGCOMPLETE": "1", "_ARGCOMPLETE_STDOUT_FILENAME": str(tmp_path / "output")}
    subprocess.run(PODIUM, env={**os.environ, **variables, "COMP_LINE": line, "COMP_POINT": str(len(line))}, check=True)
    assert (tmp_path / "output").read_text().split() == [expected]


def test_why_short_omits_the_degradations_of_the_cluster(data_dir, monkeypatch, capfd):
    monkeypatch.setattr(why, "fetch_degradations", lambda connection: [Degradation("no DNS", "run as root")])
    assert main(["why", "secret/password"]) == 0
    first_line, *details = capfd.readouterr().out.splitlines()
    assert "degraded: no DNS. Next: run as root." in details
    assert main(["why", "secret/password", "--short"]) == 0
    assert capfd.readouterr().out.splitlines() == [first_line]
