"""Where the clients of external addresses go, and whether they are masqueraded. The rules are those of kube-proxy."""

import random

import pytest

from orchestrator.network.proxy.balancer import EndpointBalancer
from orchestrator.network.proxy.balancer_addresses import BalancerRole, choose_balancer_role
from orchestrator.network.proxy.dnat_rules import build_dnat_ruleset
from orchestrator.network.proxy.nftables.flows import find_allowed_destinations
from orchestrator.network.proxy.service_ports import Frontend, build_service_ports
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.destinations import find_destinations
from tests.network.proxy.manifests import endpoint, endpoint_slice, service

MACHINE, BALANCER, POD, OUTSIDER = "192.0.2.1", "192.0.2.200", "10.0.0.9", "203.0.113.5"
ENDPOINTS = {"here": "10.0.0.1", "near": "10.0.1.1", "far": "10.0.2.1"}
INTERFACES = {BALANCER: "eth0", "10.0.0.1": "bridge", "10.0.1.1": "eth0", "10.0.2.1": "tunnel"}
LOCATION = ProxyLocation(node_addresses=(MACHINE,), nodes=(("here", MACHINE),), pod_ranges=("10.0.0.0/24",))
FRONTENDS = {
    "ClusterIP": Frontend("TCP", "10.96.0.9", 80),
    "NodePort": Frontend("TCP", MACHINE, 30080),
    "ExternalIP": Frontend("TCP", "198.51.100.7", 80),
    "LoadBalancer": Frontend("TCP", BALANCER, 80),
}


def build_ports(policy, *nodes, location=LOCATION, **spec):
    spec |= {"clusterIP": "10.96.0.9", "externalIPs": ["198.51.100.7"], "externalTrafficPolicy": policy}
    balancer = service(type="LoadBalancer", **spec) | {"status": {"loadBalancer": {"ingress": [{"ip": BALANCER}]}}}
    endpoints = (endpoint(ENDPOINTS[node], node) | {"targetRef": {"kind": "Pod"}} for node in nodes)
    return build_service_ports(balancer, [endpoint_slice(*endpoints)], location)


def follow_rules(service_ports, frontend, client):
    rules = build_dnat_ruleset(service_ports.values(), pod_ranges=LOCATION.pod_ranges)
    return find_destinations(rules, FRONTENDS[frontend], client)


@pytest.mark.parametrize("affinity", ["None", "ClientIP"])
@pytest.mark.parametrize(
    ("frontends", "policy", "nodes", "client", "expected"),
    [
        ("ClusterIP", "Local", "far", POD, {"10.0.2.1:8080"}),
        ("ClusterIP", "Local", "far", OUTSIDER, {"masqueraded 10.0.2.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Cluster", "far", OUTSIDER, {"masqueraded 10.0.2.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Cluster", "here", POD, {"masqueraded 10.0.0.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Local", "here far", OUTSIDER, {"10.0.0.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Local", "here far", POD, {"10.0.0.1:8080", "10.0.2.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Local", "far", POD, {"10.0.2.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Local", "here", "10.0.0.1", {"masqueraded 10.0.0.1:8080"}),
        ("NodePort ExternalIP LoadBalancer", "Cluster", "here", "10.0.0.1", {"masqueraded 10.0.0.1:8080"}),
        ("ClusterIP NodePort LoadBalancer", "Local", "far", MACHINE, {"masqueraded 10.0.2.1:8080"}),
        ("ClusterIP NodePort LoadBalancer", "Cluster", "here", MACHINE, {"masqueraded 10.0.0.1:8080"}),
        ("NodePort ExternalIP", "Local", "far", OUTSIDER, {"nowhere"}),
        ("LoadBalancer", "Local", "far", OUTSIDER, {"masqueraded 10.0.2.1:8080"}),
    ],
)
def test_the_kernel_chooses_endpoints_and_masquerades_by_policy(frontends, policy, nodes, client, expected, affinity):
    service_ports = build_ports(policy, *nodes.split(), sessionAffinity=affinity)
    for frontend in frontends.split():
        assert follow_rules(service_ports, frontend, client) == expected, frontend


def test_the_address_of_another_load_balancer_drops_clients_on_a_machine_without_endpoints():
    service_ports = build_ports("Local", "far", loadBalancerClass="example.com/l2")
    assert follow_rules(service_ports, "LoadBalancer", OUTSIDER) == {"nowhere"}


def test_a_listener_gives_only_programs_of_the_machine_the_endpoints_of_other_nodes():
    balancer = EndpointBalancer(build_ports("Local", "far")[FRONTENDS["NodePort"]], random.Random(0))
    assert balancer.pick_endpoint(MACHINE, 0).address == ENDPOINTS["far"]
    assert balancer.pick_endpoint(OUTSIDER, 0) is None


def test_the_host_has_no_privilege_at_the_address_of_one_of_its_nodes():
    location = ProxyLocation(node_addresses=(MACHINE,), nodes=(("here", MACHINE), ("near", "192.0.2.2")))
    service_port = build_ports("Local", "near", location=location)[FRONTENDS["NodePort"]]
    assert EndpointBalancer(service_port, random.Random(0)).pick_endpoint(MACHINE, 0) is None


def test_only_the_udp_flows_of_pods_may_stay_with_an_endpoint_of_another_node():
    allowed = find_allowed_destinations(build_ports("Local", "far")[FRONTENDS["NodePort"]], {}, LOCATION.pod_ranges)
    assert [allowed.allows(client, (ENDPOINTS["far"], 8080)) for client in (POD, OUTSIDER)] == [True, False]


@pytest.mark.parametrize(
    ("policy", "node", "with_pool", "without_pool"),
    [
        ("Cluster", "here", BalancerRole.ANSWERS, BalancerRole.SILENT),
        ("Cluster", "near", BalancerRole.ANSWERS, BalancerRole.SILENT),
        ("Local", "here", BalancerRole.ANSWERS, BalancerRole.ANSWERS),
        ("Local", "near", BalancerRole.SILENT, BalancerRole.SILENT),
        ("Local", "far", BalancerRole.HIDES_CLIENTS, BalancerRole.SILENT),
    ],
)
def test_a_machine_with_endpoints_answers_for_a_local_load_balancer(policy, node, with_pool, without_pool):
    ports = [build_ports(policy, node)[FRONTENDS["LoadBalancer"]]]
    assert choose_balancer_role(ports, INTERFACES.get, is_in_pool=True) is with_pool
    assert choose_balancer_role(ports, INTERFACES.get, is_in_pool=False) is without_pool
