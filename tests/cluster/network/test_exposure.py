from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.builder import ClusterNetwork
from orchestrator.cluster.network.exposure import resolve_host_port_exposure


def list_exposed(folder, host="192.0.2.7", **settings):
    config = ClusterConfig(folder, (host, 6443), runtime="process", **settings)
    return ClusterNetwork(resolve_host_port_exposure(config)).list_exposed_addresses()


def test_a_new_cluster_exposes_host_ports_whenever_it_listens_on_the_network(tmp_path):
    assert list_exposed(tmp_path, "127.0.0.1") == ()
    (tmp_path / "store").mkdir()
    assert list_exposed(tmp_path) == ("192.0.2.7",)
    assert list_exposed(tmp_path, expose_host_ports=False) == ()


def test_an_existing_cluster_exposes_host_ports_only_while_it_opts_in(tmp_path):
    (tmp_path / "store").mkdir()
    assert list_exposed(tmp_path, expose_host_ports=True) == ("192.0.2.7",)
    assert list_exposed(tmp_path) == ()
