"""The addresses and ranges that a machine's node gets."""

import socket

import pytest

from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host import addresses
from orchestrator.cluster.network.machine import ClusterNetwork


@pytest.mark.parametrize(
    "resolve", [addresses.resolve_host, addresses.find_source_address, addresses.resolve_local_address]
)
def test_a_name_with_both_families_stands_for_its_ipv4_address(monkeypatch, resolve):
    entries = [(socket.AF_INET6, 0, 0, "", ("::1", 0, 0, 0)), (socket.AF_INET, 0, 0, "", ("127.0.0.1", 0))]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *arguments, **options: entries)
    assert resolve("server") == "127.0.0.1"


def test_the_server_takes_the_first_ranges_of_the_cluster():
    config = ClusterConfig(cluster_cidr="10.244.0.0/16,fd00:1::/56", service_cidr="10.96.0.0/16,fd00:2::/112")
    assert config.pod_cidr == "10.244.0.0/24,fd00:1::/64"


@pytest.mark.parametrize(
    ("document", "message"),
    [
        ({"nodeIP": "127.0.0.1", "nodes": 2}, "expected one node"),
        ({"nodeIP": "198.51.100.77"}, "IPv4 address of this machine"),
        ({"nodeIP": "::1"}, "IPv4 address of this machine"),
        ({"clusterCIDR": "10.1.0.0/25"}, "from /8 to /24"),
        ({"clusterCIDR": "10.1.0.0/16,fd00:1::/56"}, "expected one range"),
    ],
)
def test_an_address_or_range_that_cannot_work_is_refused(document, message):
    with pytest.raises(ConfigError, match=message):
        ClusterNetwork(ClusterConfig(**settings(document), runtime="process"))
