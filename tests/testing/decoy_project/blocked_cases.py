"""Tests that have a cluster but no kubeconfig. These cases run in order."""

import os
import subprocess
import sys

import decoy
import kr8s
import kubernetes
import lightkube
import pykube
import pytest
from launcher_cases import REQUESTS, create_requests
from lightkube.resources.core_v1 import Namespace

pytestmark = pytest.mark.cluster(nodes=0)
FIXTURE = "fixture.`?kubeconfig"


def list_namespaces():
    kubernetes.config.load_kube_config()
    kubernetes.client.CoreV1Api().list_namespace()


NEW_REQUESTS = (
    list_namespaces,
    lambda: kubernetes.client.CoreV1Api().list_namespace(),
    lambda: kr8s.api().version(),
    lambda: list(lightkube.Client(trust_env=False).list(Namespace)),
    lambda: pykube.HTTPClient(pykube.KubeConfig.from_env()).get(url="namespaces"),
)


def check_blocked():
    for send in (*NEW_REQUESTS, *REQUESTS.values()):
        with pytest.raises(Exception, match=FIXTURE):
            send()


def test_the_clients_of_a_test_with_a_cluster_fail(cluster):
    check_blocked()


def test_the_same_holds_with_the_typed_client(kube_client):
    check_blocked()


@pytest.mark.cluster(shared=True)
def test_the_same_holds_in_a_shared_cluster(cluster):
    check_blocked()


@pytest.mark.parametrize(
    "arguments",
    [
        ["-m", "orchestrator.cli.main", "get", "pods"],
        ["-c", "import kubernetes as k; k.config.load_kube_config(); k.client.CoreV1Api().list_namespace()"],
    ],
)
def test_a_subprocess_fails_and_names_the_fixture(cluster, arguments):
    result = subprocess.run([sys.executable, *arguments], capture_output=True, text=True)
    assert result.returncode
    assert "request-the-fixture-kubeconfig" in result.stderr


@pytest.fixture(scope="module")
def prepared(shared_cluster):
    check_blocked()
    yield
    check_blocked()


def test_the_same_holds_for_the_cluster_of_a_module(prepared):
    check_blocked()


def test_a_kubeconfig_still_leads_to_its_cluster(prepared, kubeconfig):
    for send in create_requests().values():
        send()


def test_a_later_test_without_fixtures_is_untouched():
    assert "KUBECONFIG" not in os.environ
    list_namespaces()
    assert decoy.CONNECTIONS
    decoy.CONNECTIONS.clear()
