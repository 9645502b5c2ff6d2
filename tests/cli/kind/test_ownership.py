"""``podium kind`` lists and deletes only its own clusters, and leaves every other kubeconfig entry alone."""

import json
import os
import shutil
import subprocess

import pytest
import yaml

from orchestrator.cli.kind import create, ownership
from orchestrator.cli.kind.plan import ClusterPlan
from orchestrator.cli.main import main
from tests.e2e.images import IMAGE, require_docker

# The commands run in this process, and a daemon is meant to outlive its command.
pytestmark = pytest.mark.filterwarnings("ignore:subprocess .* is still running:ResourceWarning")
REAL_KIND = """\
apiVersion: v1
kind: Config
current-context: kind-real  # A rewrite would lose this comment.
clusters: [{name: kind-real, cluster: {server: "https://127.0.0.1:1", certificate-authority-data: Y2E=}}]
contexts: [{name: kind-real, context: {cluster: kind-real, user: kind-real}}]
users: [{name: kind-real, user: {client-certificate-data: Y2VydA==, client-key-data: a2V5}}]
"""


@pytest.fixture
def kubeconfig(tmp_path, monkeypatch):
    """The user's kubeconfig, with an entry of the real kind."""
    path = tmp_path / ".kube/config"
    path.parent.mkdir()
    path.write_text(REAL_KIND)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(path))
    for name in ("PODIUM_DATA_DIR", "KIND_CLUSTER_NAME"):
        monkeypatch.delenv(name, raising=False)
    return path


@pytest.fixture
def podium(kubeconfig, capfd):
    def run(line, code=0):
        """Returns standard output, or after a failure standard error."""
        exit_code = main(line.split())
        output, errors = capfd.readouterr()
        assert exit_code == code, errors
        return errors if code else output

    return run


@pytest.fixture
def without_docker(monkeypatch, tmp_path, podium):
    """Lets the command create real daemons with simulated containers."""
    build_settings = ClusterPlan.build_settings
    monkeypatch.setattr(ClusterPlan, "build_settings", lambda plan: build_settings(plan) | {"runtime": "simulated"})
    monkeypatch.setattr(create, "_check_engine", lambda cluster: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")
    yield
    podium("kind delete clusters --all")


def list_names(kubeconfig):
    document = yaml.safe_load(kubeconfig.read_text())
    return {entry["name"] for section in ("clusters", "contexts", "users") for entry in document[section]}


def test_a_name_in_the_kubeconfig_is_refused_and_never_deleted(without_docker, podium, kubeconfig, tmp_path):
    assert "has a cluster kind-real that is not this cluster's" in podium("kind create cluster -n real", code=1)
    for line in ("kind delete cluster --name real", "kind delete clusters real", "kind delete clusters -A"):
        podium(line)
    assert podium("kind get clusters") == ""
    assert kubeconfig.read_text() == REAL_KIND
    assert not (tmp_path / ".podium").exists()


@pytest.mark.parametrize("section", ["clusters", "contexts", "users"])
def test_one_foreign_entry_in_any_kubeconfig_takes_the_name(without_docker, podium, kubeconfig, monkeypatch, section):
    other = kubeconfig.with_name("other")
    other.write_text(json.dumps({section: [{"name": "kind-kind", section[:-1]: {}}]}))
    monkeypatch.setenv("KUBECONFIG", f"{kubeconfig}:{other}")
    assert f"{other} has a {section[:-1]} kind-kind" in podium("kind create cluster", code=1)


@pytest.mark.parametrize("marker", [None, "", "other"])
def test_a_directory_without_its_own_marker_is_not_listed_or_deleted(without_docker, podium, tmp_path, marker):
    data_dir = tmp_path / ".podium/clusters/kind-dev"
    (data_dir / "store").mkdir(parents=True)
    (data_dir / "service-range").write_text("10.96.0.0/16")
    if marker is not None:
        (data_dir / "kind-name").write_text(marker)
    before = sorted(data_dir.iterdir())
    assert podium("kind get clusters") == podium("kind get nodes -A") == ""
    podium("kind delete clusters --all")
    for line in ("create cluster -n dev", "delete cluster -n dev", "delete clusters dev", "get kubeconfig -n dev"):
        assert "was not created by `podium kind`" in podium(f"kind {line}", code=1)
    assert sorted(data_dir.iterdir()) == before


@pytest.mark.parametrize("name", ["../..", "a/b", "Upper", "x" * 49])
def test_an_invalid_name_creates_and_deletes_nothing(without_docker, podium, tmp_path, name):
    assert "cluster name" in podium(f"kind create cluster --name {name}", code=1)
    podium(f"kind delete cluster --name {name}")
    assert ownership.KindCluster(name).data_dir.parent == tmp_path / ".podium/clusters"
    assert not (tmp_path / ".podium").exists()


@pytest.mark.slow
def test_a_cluster_comes_and_goes_beside_the_entry_of_a_real_kind(without_docker, podium, kubeconfig, tmp_path):
    assert podium("kind create cluster --name dev") == ""
    assert list_names(kubeconfig) == {"kind-real", "kind-dev"}
    assert yaml.safe_load(podium("kind get kubeconfig --name dev"))["current-context"] == "kind-dev"
    assert podium("kind get clusters") + podium("kind get nodes -n dev") == "dev\ndev-control-plane\n"
    assert podium("list -o name") == "kind-dev\n"
    assert "node(s) already exist" in podium("kind create cluster --name dev", code=1)
    assert "unknown node" in podium("kind load docker-image web --name dev --nodes dev-worker", code=1)
    assert "--internal" in podium("kind get kubeconfig --name dev --internal", code=1)

    taken = tmp_path / "taken"  # The real kind has replaced the entries in this copy.
    podium(f"kind export kubeconfig --name dev --kubeconfig {taken}")
    taken.write_text(foreign := REAL_KIND.replace("kind-real", "kind-dev"))
    assert "not this cluster's" in podium(f"kind export kubeconfig --name dev --kubeconfig {taken}", code=1)

    podium(f"kind delete clusters --all --kubeconfig {taken}")
    assert taken.read_text() == foreign
    assert yaml.safe_load(kubeconfig.read_text()) == yaml.safe_load(REAL_KIND) | {"current-context": ""}
    assert not any((tmp_path / ".podium/clusters").iterdir())


@pytest.mark.nightly
def test_the_entries_of_a_removed_directory_do_not_take_the_name(without_docker, podium, kubeconfig, tmp_path):
    podium("kind create cluster")
    podium("down kind-kind")
    shutil.rmtree(tmp_path / ".podium")
    podium("kind create cluster")
    assert list_names(kubeconfig) == {"kind-real", "kind-kind"}
    assert podium("get nodes -o name") == "node/kind-control-plane\n"


@pytest.mark.slow
def test_a_failed_start_frees_the_name_unless_it_is_retained(without_docker, podium, kubeconfig, tmp_path):
    config = tmp_path / "kind.yaml"
    config.write_text("{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, networking: {apiServerAddress: 192.0.2.1}}")
    assert "cannot listen on 192.0.2.1" in podium(f"kind create cluster --config {config}", code=1)
    assert not any((tmp_path / ".podium/clusters").iterdir())
    podium(f"kind create cluster --config {config} --retain", code=1)
    assert podium("kind get clusters") == "kind\n"
    assert kubeconfig.read_text() == REAL_KIND


@pytest.mark.e2e
def test_the_name_of_a_real_kind_cluster_is_refused(podium, tmp_path):
    require_docker()
    name = f"real-{os.getpid()}"
    command = ["docker", "create", "--label", f"{ownership.NODE_CONTAINER_LABEL}={name}", IMAGE]
    container = subprocess.check_output(command, text=True).strip()
    try:
        for line in ("create cluster", "delete cluster", "export kubeconfig"):
            assert "belongs to the real kind" in podium(f"kind {line} --name {name}", code=1)
        podium("kind delete clusters --all")
        assert podium("kind get clusters") == ""
    finally:
        subprocess.run(["docker", "rm", container], check=True, capture_output=True)  # Fails if the container is gone.


def test_install_replaces_another_program_only_on_request(podium, tmp_path):
    real, link = tmp_path / "real-kind", tmp_path / "bin/kind"
    real.write_text("the real kind")
    link.parent.mkdir()
    link.symlink_to(real)
    assert "--force" in podium(f"kind install {link.parent}", code=1)
    assert link.is_symlink()
    podium(f"kind install {link.parent} --force")
    podium(f"kind install {link.parent}")
    assert real.read_text() == "the real kind"
    assert subprocess.check_output([link, "version"], text=True).startswith("kind v0.32.0 podium")
    assert podium("kind -q version") == podium("kind version -q -v=3") == "0.32.0\n"
