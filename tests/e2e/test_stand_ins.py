"""The stand-ins of a daemon serve their components' metrics, and warn of writes that have no effect."""

import json
import ssl
import subprocess
from contextlib import closing
from http.client import HTTPSConnection

import pytest

from orchestrator.cluster.host.ports import find_free_port
from tests.e2e.binaries import require_binary
from tests.e2e.daemon import Daemon

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def addresses():
    return {name: f"127.0.0.1:{find_free_port('127.0.0.1')}" for name in ("kube-scheduler", "kube-controller-manager")}


@pytest.fixture(scope="module")
def daemon(tmp_path_factory, addresses):
    folder = tmp_path_factory.mktemp("stand-ins")
    settings = {
        "systemPods": True,
        "metricsAddresses": addresses,
        "apiserver": {"service-account-issuer": "https://own"},
    }
    (folder / "settings.yaml").write_text(json.dumps(settings))
    daemon = Daemon(folder / "data", "process", require_binary("kubectl-1.37"))
    daemon.up("--config", str(folder / "settings.yaml"))
    yield daemon
    daemon.down()


def test_each_port_gives_its_own_metrics_only_to_authorized_clients(daemon, addresses):
    def fetch(component, token="", path="/metrics"):
        context = ssl.create_default_context(cafile=daemon.data_dir / "pki/ca.crt")
        with closing(HTTPSConnection(addresses[component], context=context)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
            response = connection.getresponse()
            return response.status, response.read().decode()

    token = daemon.kubectl("create", "token", "default").strip()
    for component in addresses:
        assert [fetch(component, text)[0] for text in ("", "wrong", token)] == [401, 401, 403]
        assert fetch(component, path="/healthz") == (200, "ok")
    daemon.kubectl(
        "create", "clusterrolebinding", "scraper", "--clusterrole=system:monitoring", "--serviceaccount=default:default"
    )
    spec = {"storageClassName": "x", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    daemon.apply(
        json.dumps({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "a"}, "spec": spec})
    )
    claims = 'pv_collector_unbound_pvc_count{namespace="default",storage_class="x",volume_attributes_class=""} 1'
    daemon.wait("the claim is counted", lambda: claims in fetch("kube-controller-manager", token)[1])
    texts = [fetch(component, token)[1] for component in addresses]
    assert [("scheduler_pending_pods" in text, claims in text) for text in texts] == [(True, False), (False, True)]


@pytest.mark.parametrize(
    ("command", "warning"),
    [
        ("scale deployment coredns --replicas 1", "deployment/coredns is a stand-in"),
        ("set env daemonset kube-proxy A=b", "daemonset/kube-proxy is a stand-in"),
        ("delete daemonset kube-proxy --dry-run=server", "daemonset/kube-proxy is a stand-in"),
        ("create configmap coredns --from-literal Corefile=.", "reads no Corefile"),
        ("label deployment coredns a=b", ""),
        ("create configmap other --from-literal a=b", ""),
    ],
)
def test_a_write_without_effect_gets_a_warning(daemon, command, warning):
    daemon.wait("the stand-ins exist", lambda: daemon.kubectl("get", "-n", "kube-system", "daemonset/kube-proxy"))
    words = [daemon.binary, "-n", "kube-system", *command.split()]
    errors = subprocess.run(words, env=daemon.environment(), capture_output=True, text=True, check=True).stderr
    assert warning in errors if warning else not errors
