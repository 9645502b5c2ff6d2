"""The DNS configuration of pods."""

from __future__ import annotations

from typing import Any

from orchestrator.kubelet.container_config.resolver import ResolverConfig, parse_resolv_conf, pod_resolver_config
from tests.kubelet.pod_builders import pod

CLUSTER = ("10.96.0.10",)
OF_THE_CLUSTER = ResolverConfig(
    CLUSTER, ("default.svc.cluster.local", "svc.cluster.local", "cluster.local"), ("ndots:5",)
)


def asked(**spec: Any) -> ResolverConfig:
    return pod_resolver_config(pod(**spec), CLUSTER, "cluster.local")


def test_a_pod_uses_the_cluster_dns_by_default() -> None:
    assert asked() == OF_THE_CLUSTER
    assert asked(dnsPolicy="ClusterFirst") == OF_THE_CLUSTER
    assert asked(dnsPolicy="Default") == ResolverConfig()


def test_a_pod_on_the_host_network_uses_the_configuration_of_the_node() -> None:
    assert asked(hostNetwork=True) == ResolverConfig()
    assert asked(hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet") == OF_THE_CLUSTER


def test_without_cluster_dns_pods_use_the_configuration_of_the_node() -> None:
    assert pod_resolver_config(pod(), (), "cluster.local") == ResolverConfig()


def test_the_search_domains_of_the_node_follow_those_of_the_cluster() -> None:
    of_node = ResolverConfig(("192.0.2.1",), ("corp.example.com", "cluster.local"))
    made = pod_resolver_config(pod(), CLUSTER, "cluster.local", of_node)
    assert made.servers == CLUSTER
    assert made.searches == ("default.svc.cluster.local", "svc.cluster.local", "cluster.local", "corp.example.com")


def test_the_policy_none_uses_only_the_dns_config_of_the_pod() -> None:
    config = {
        "nameservers": ["192.0.2.1"],
        "searches": ["a.b"],
        "options": [{"name": "ndots", "value": "2"}, {"name": "edns0"}],
    }
    assert asked(dnsPolicy="None", dnsConfig=config) == ResolverConfig(("192.0.2.1",), ("a.b",), ("ndots:2", "edns0"))


def test_a_dns_config_adds_entries_and_replaces_options() -> None:
    config = {"nameservers": ["192.0.2.1", "10.96.0.10"], "options": [{"name": "ndots", "value": "2"}]}
    made = asked(dnsConfig=config)
    assert made.servers == ("10.96.0.10", "192.0.2.1")
    assert made.options == ("ndots:2",)
    assert made.searches == OF_THE_CLUSTER.searches


def test_the_number_of_name_servers_is_limited() -> None:
    config = {"nameservers": [f"192.0.2.{last}" for last in range(1, 6)]}
    assert len(asked(dnsConfig=config).servers) == 3


def test_a_dns_config_extends_the_configuration_of_the_node() -> None:
    of_node = parse_resolv_conf("# a comment\nsearch old\nnameserver 192.0.2.9\nsearch a b\noptions ndots:1 rotate\n")
    assert of_node == ResolverConfig(("192.0.2.9",), ("a", "b"), ("ndots:1", "rotate"))
    config = {"options": [{"name": "ndots", "value": "3"}]}
    made = pod_resolver_config(pod(dnsPolicy="Default", dnsConfig=config), CLUSTER, "cluster.local", of_node)
    assert made == ResolverConfig(("192.0.2.9",), ("a", "b"), ("ndots:3", "rotate"))
