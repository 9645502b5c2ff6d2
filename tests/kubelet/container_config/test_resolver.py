"""The DNS configuration of pods."""

from typing import Any

from orchestrator.kubelet.container_config.resolver import ResolverConfig, parse_resolv_conf, pod_resolver_config
from tests.kubelet.pod_builders import pod

CLUSTER_DNS_SERVERS = ("10.96.0.10",)
CLUSTER_RESOLVER_CONFIG = ResolverConfig(
    CLUSTER_DNS_SERVERS, ("default.svc.cluster.local", "svc.cluster.local", "cluster.local"), ("ndots:5",)
)


def resolver_config_for(**spec: Any) -> ResolverConfig:
    return pod_resolver_config(pod(**spec), CLUSTER_DNS_SERVERS, "cluster.local")


def test_a_pod_uses_the_cluster_dns_by_default() -> None:
    assert resolver_config_for() == CLUSTER_RESOLVER_CONFIG
    assert resolver_config_for(dnsPolicy="ClusterFirst") == CLUSTER_RESOLVER_CONFIG
    assert resolver_config_for(dnsPolicy="Default") == ResolverConfig()


def test_a_pod_on_the_host_network_uses_the_configuration_of_the_node() -> None:
    assert resolver_config_for(hostNetwork=True) == ResolverConfig()
    assert resolver_config_for(hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet") == CLUSTER_RESOLVER_CONFIG


def test_without_cluster_dns_pods_use_the_configuration_of_the_node() -> None:
    assert pod_resolver_config(pod(), (), "cluster.local") == ResolverConfig()


def test_the_policy_default_uses_no_server_on_the_loopback_interface_of_the_node() -> None:
    def resolve(*servers: str) -> ResolverConfig:
        node_config = ResolverConfig(servers, ("corp.example.com",), ("edns0",))
        return pod_resolver_config(pod(dnsPolicy="Default"), CLUSTER_DNS_SERVERS, "cluster.local", node_config)

    assert resolve("127.0.0.1", "192.0.2.1") == ResolverConfig(("192.0.2.1",), ("corp.example.com",), ("edns0",))
    assert resolve("127.0.0.53", "::1") == ResolverConfig(CLUSTER_DNS_SERVERS, ("corp.example.com",), ("edns0",))


def test_the_search_domains_of_the_node_follow_those_of_the_cluster() -> None:
    node_config = ResolverConfig(("192.0.2.1",), ("corp.example.com", "cluster.local"))
    resolver = pod_resolver_config(pod(), CLUSTER_DNS_SERVERS, "cluster.local", node_config)
    assert resolver.servers == CLUSTER_DNS_SERVERS
    assert resolver.searches == ("default.svc.cluster.local", "svc.cluster.local", "cluster.local", "corp.example.com")


def test_the_policy_none_uses_only_the_dns_config_of_the_pod() -> None:
    config = {
        "nameservers": ["192.0.2.1"],
        "searches": ["a.b"],
        "options": [{"name": "ndots", "value": "2"}, {"name": "edns0"}],
    }
    assert resolver_config_for(dnsPolicy="None", dnsConfig=config) == ResolverConfig(
        ("192.0.2.1",), ("a.b",), ("ndots:2", "edns0")
    )


def test_a_dns_config_adds_entries_and_replaces_options() -> None:
    config = {"nameservers": ["192.0.2.1", "10.96.0.10"], "options": [{"name": "ndots", "value": "2"}]}
    resolver = resolver_config_for(dnsConfig=config)
    assert resolver.servers == ("10.96.0.10", "192.0.2.1")
    assert resolver.options == ("ndots:2",)
    assert resolver.searches == CLUSTER_RESOLVER_CONFIG.searches


def test_the_number_of_name_servers_is_limited() -> None:
    config = {"nameservers": [f"192.0.2.{last}" for last in range(1, 6)]}
    assert len(resolver_config_for(dnsConfig=config).servers) == 3


def test_a_dns_config_extends_the_configuration_of_the_node() -> None:
    node_config = parse_resolv_conf(
        "# a comment\nsearch old\nnameserver 192.0.2.9\nsearch a b\noptions ndots:1 rotate\n"
    )
    assert node_config == ResolverConfig(("192.0.2.9",), ("a", "b"), ("ndots:1", "rotate"))
    config = {"options": [{"name": "ndots", "value": "3"}]}
    resolver = pod_resolver_config(
        pod(dnsPolicy="Default", dnsConfig=config), CLUSTER_DNS_SERVERS, "cluster.local", node_config
    )
    assert resolver == ResolverConfig(("192.0.2.9",), ("a", "b"), ("ndots:3", "rotate"))


def test_the_policy_default_uses_the_node_resolver_instead_of_cluster_dns() -> None:
    node_config = ResolverConfig(("127.0.0.11", *CLUSTER_DNS_SERVERS))
    resolver = pod_resolver_config(pod(dnsPolicy="Default"), CLUSTER_DNS_SERVERS, "local", node_config, ("10.96.0.1",))
    assert resolver.servers == ("10.96.0.1",)
