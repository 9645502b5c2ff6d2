"""These cases run in order: the first imports the libraries, and the second fills their caches."""

import multiprocessing.forkserver
import os
import sys

import decoy
import pytest
from lookups import find_ports, read_port

pytestmark = pytest.mark.cluster(nodes=0)
ENVIRONMENT = dict(os.environ)
CLIENTS = []


def test_libraries_that_the_test_imports_find_its_cluster(kubeconfig):
    assert "kubernetes_asyncio" not in sys.modules
    assert find_ports() == {read_port(kubeconfig)}


def test_a_test_without_fixtures_finds_the_decoy():
    multiprocessing.forkserver.ensure_running()
    CLIENTS.append(sys.modules["kr8s"].api())
    assert find_ports() == {decoy.PORT}
    assert decoy.CONNECTIONS
    decoy.CONNECTIONS.clear()


def test_cached_configurations_are_replaced(monkeypatch, kubeconfig):
    import kubernetes
    import kubernetes_asyncio
    import lightkube

    port = read_port(kubeconfig)
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    assert kubernetes.client.CoreV1Api().read_namespace("default").metadata.name == "default"
    assert kubernetes_asyncio.client.Configuration.get_default_copy().host.endswith(f":{port}")
    assert lightkube.Client(trust_env=False).config.cluster.server.endswith(f":{port}")
    assert find_ports() == {port}


def test_a_child_of_an_earlier_fork_server_finds_the_cluster(kubeconfig):
    with multiprocessing.get_context("forkserver").Pool(1) as pool:
        assert pool.apply(os.getenv, ["KUBECONFIG"]) == str(kubeconfig)


async def test_an_async_test_finds_its_cluster(kubeconfig):
    from kubernetes_asyncio import client

    async with client.ApiClient() as api:
        assert (await client.CoreV1Api(api).read_namespace("default")).metadata.name == "default"


@pytest.fixture
def early_client():
    import kubernetes

    kubernetes.config.load_kube_config()
    return kubernetes.client.CoreV1Api()


def test_a_client_from_before_the_cluster_names_the_missing_fixture(early_client, kubeconfig):
    with pytest.raises(Exception, match="request-the-fixture-kubeconfig-first"):
        early_client.list_namespace()


class TestOwnFixture:
    @pytest.fixture
    def kubeconfig(self):
        return decoy.KUBECONFIG

    def test_beside_ignores_the_kubeconfig_of_another_cluster(self, beside):
        assert decoy.PORT not in find_ports()


def test_everything_is_restored():
    assert {name for name, _ in os.environ.items() ^ ENVIRONMENT.items()} == {"PYTEST_CURRENT_TEST"}
    assert sys.modules["kubernetes"].client.Configuration.get_default_copy().host.endswith(f":{decoy.PORT}")
    assert sys.modules["kr8s"].api() is CLIENTS[0]
    assert find_ports() == {decoy.PORT}
    decoy.CONNECTIONS.clear()


def test_the_shared_kubeconfig_is_the_default_of_its_module(shared_kubeconfig):
    assert find_ports() == {read_port(shared_kubeconfig)}
