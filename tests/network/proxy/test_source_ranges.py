"""Who may connect to the addresses of a load balancer."""

from typing import Any

import pytest

from orchestrator.network.proxy.service_ports import build_service_ports
from orchestrator.network.proxy.source_ranges import is_client_allowed
from orchestrator.network.proxy.topology import ProxyLocation

LOCATION = ProxyLocation(node_addresses=("127.0.0.1", "198.51.100.1"))
BALANCER, BALANCER_IPV6, CLUSTER = "192.0.2.7", "2001:db8::7", "10.96.0.9"


def build_source_ranges(*ranges: str, **ingress: str) -> dict[tuple[str, int], tuple[str, ...]]:
    """The limited addresses and ports of a Service whose load balancer has two addresses of its own."""
    spec = {
        "type": "LoadBalancer",
        "clusterIPs": [CLUSTER, "fd00::9"],
        "externalIPs": [BALANCER, "192.0.2.8", BALANCER_IPV6],
        "loadBalancerSourceRanges": list(ranges),
        "ports": [{"port": 80, "nodePort": 30080}],
    }
    entries = [{"ip": address, "ipMode": "VIP", **ingress} for address in (BALANCER, BALANCER_IPV6, CLUSTER)]
    status = {"loadBalancer": {"ingress": entries}}
    service: dict[str, Any] = {"metadata": {"namespace": "default", "name": "web"}, "spec": spec, "status": status}
    service_ports = build_service_ports(service, [], LOCATION)
    assert len(service_ports) == 7, "two cluster addresses, three external ones and two of the node"
    return {
        (frontend.address, frontend.port): service_port.source_ranges
        for frontend, service_port in service_ports.items()
        if service_port.source_ranges
    }


def test_only_the_addresses_of_the_load_balancer_itself_are_limited() -> None:
    assert build_source_ranges(" 203.0.113.0/24", "203.0.113.9/32") == {(BALANCER, 80): ("203.0.113.0/24",)}


def test_ranges_limit_the_addresses_of_their_family() -> None:
    both = build_source_ranges("203.0.113.0/24", "2001:db8:1::/48")
    assert both == {(BALANCER, 80): ("203.0.113.0/24",), (BALANCER_IPV6, 80): ("2001:db8:1::/48",)}


def test_a_node_in_the_ranges_may_connect_from_the_address_of_the_load_balancer() -> None:
    balancers = (f"{CLUSTER}/32", f"{BALANCER}/32")
    assert build_source_ranges("198.51.100.0/24") == {(BALANCER, 80): (*balancers, "198.51.100.0/24")}


def test_nothing_is_limited_without_a_range_or_by_one_of_all_addresses_or_for_a_proxy() -> None:
    assert (
        build_source_ranges()
        == build_source_ranges("0.0.0.0/0", "203.0.113.0/24")
        == build_source_ranges("203.0.113.0/24", ipMode="Proxy")
        == {}
    )


@pytest.mark.parametrize(
    ("client", "expected"),
    [("203.0.113.5", True), ("203.0.114.5", False), ("2001:db8::1", False), ("fe80::1%eth0", False), ("", False)],
)
def test_a_client_is_admitted_by_its_address(client: str, expected: bool) -> None:
    assert is_client_allowed(("203.0.113.0/24",), client) is expected
    assert is_client_allowed((), client)
