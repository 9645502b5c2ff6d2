from dataclasses import replace

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.ingress_settings import IngressSettings
from orchestrator.cluster.network.builder import NetworkBuilder, list_exposed_addresses
from orchestrator.cluster.network.exposure import resolve_host_port_exposure
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout, NetworkLayout, PodLayout
from orchestrator.network.dns import entry_names
from orchestrator.network.ingress import router


def list_exposed(folder, host="192.0.2.7", **settings):
    config = ClusterConfig(folder, (host, 6443), runtime="process", **settings)
    return list_exposed_addresses(resolve_host_port_exposure(config))


def test_a_new_cluster_exposes_host_ports_whenever_it_listens_on_the_network(tmp_path):
    assert list_exposed(tmp_path, "127.0.0.1") == ()
    (tmp_path / "store").mkdir()
    assert list_exposed(tmp_path) == ("192.0.2.7",)
    assert list_exposed(tmp_path, expose_host_ports=False) == ()


def test_an_existing_cluster_exposes_host_ports_only_while_it_opts_in(tmp_path):
    (tmp_path / "store").mkdir()
    assert list_exposed(tmp_path, expose_host_ports=True) == ("192.0.2.7",)
    assert list_exposed(tmp_path) == ()


def test_an_ingress_shows_the_address_of_the_network_also_without_exposed_host_ports(tmp_path, monkeypatch):
    monkeypatch.setattr(router, "IngressRouter", lambda client, informers, recorder, addresses, *_, **__: addresses)
    for host in ("192.0.2.7", "127.0.0.1"):
        config = ClusterConfig(tmp_path, (host, 6443), runtime="process", expose_host_ports=False)
        layout = MachineLayout(NetworkLayout(True), PodLayout("process"))
        addresses = NetworkBuilder(config, ClusterNetwork(config), layout).create_ingress_factory(
            None, None, None, None
        )()
        assert router.choose_published_addresses(addresses) == [host]


@pytest.mark.parametrize(("enabled", "expected"), [(True, "192.0.2.7"), (False, "")])
def test_dns_leads_pods_to_the_ingress_router_only_while_it_is_on(tmp_path, monkeypatch, enabled, expected):
    monkeypatch.setattr(entry_names, "EntryNames", lambda hosts, ingress: ingress)
    config = ClusterConfig(tmp_path, ("192.0.2.7", 6443), runtime="process", machine_address="192.0.2.7")
    config = replace(config, ingress=IngressSettings(enabled=enabled))
    layout = MachineLayout(NetworkLayout(True), PodLayout("process"))
    builder = NetworkBuilder(config, ClusterNetwork(config), layout)
    monkeypatch.setattr(builder, "get_node_address", lambda name: "192.0.2.7")
    assert builder.create_dns_factory(None, None).keywords["entry_names"].for_pods == expected
