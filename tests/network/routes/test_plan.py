from orchestrator.client.nodes.joining import (
    KUBELET_AUTHORITY_ANNOTATION,
    MACHINE_ADDRESS_ANNOTATION,
    NETWORKS_ANNOTATION,
)
from orchestrator.client.view import View
from orchestrator.network.routes.plan import Machine, plan_routes, tunnel_link_local_address, tunnel_mac_address
from tests.controllers.views import view


def joined_node(name: str, address: str, pods: str, created: int = 1) -> View:
    metadata = {
        "name": name,
        "annotations": {KUBELET_AUTHORITY_ANNOTATION: "pem"},
        "creationTimestamp": f"2026-01-01T00:00:0{created}Z",
    }
    status = {"addresses": [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}]}
    return view({"kind": "Node", "metadata": metadata, "spec": {"podCIDR": pods}, "status": status})


def server_node(networks: str) -> View:
    metadata = {
        "name": "node-1",
        "annotations": {NETWORKS_ANNOTATION: networks},
        "creationTimestamp": "2026-01-01T00:00:00Z",
    }
    return view({"kind": "Node", "metadata": metadata, "spec": {}, "status": {}})


NODES = [
    joined_node("a", "10.0.0.2", "10.240.0.0/20"),
    joined_node("b", "10.0.0.3", "10.240.16.0/20"),
    server_node("10.241.0.0/20,10.112.0.0/20"),
]


def test_the_server_has_routes_to_the_pods_of_all_others() -> None:
    assert plan_routes(NODES, {"node-1"}, "") == {
        "10.240.0.0/20": Machine("10.0.0.2", "10.240.0.0/20"),
        "10.240.16.0/20": Machine("10.0.0.3", "10.240.16.0/20"),
    }


def test_a_joined_machine_reaches_pods_and_nodes_of_the_server() -> None:
    server = Machine("10.0.0.1", "10.241.0.0/20")
    assert plan_routes(NODES, {"a"}, "10.0.0.1") == {
        "10.240.16.0/20": Machine("10.0.0.3", "10.240.16.0/20"),
        "10.241.0.0/20": server,
        "10.112.0.0/20": server,
    }


def with_ipv6(node: View, *ranges: str) -> View:
    spec = {**node.spec, "podCIDRs": [node.spec["podCIDR"], *ranges]}
    return view({**node.object, "spec": spec})


def test_the_ipv6_range_of_a_machine_is_behind_the_same_address() -> None:
    machine = Machine("10.0.0.2", "10.240.0.0/20")
    both = with_ipv6(NODES[0], "fd00:1:2:100::/64")
    assert plan_routes([both], {"node-1"}, "") == dict.fromkeys(("10.240.0.0/20", "fd00:1:2:100::/64"), machine)
    late = with_ipv6(joined_node("c", "10.0.0.9", "10.240.32.0/20", created=5), "fd00:1:2:100::/64")
    assert plan_routes([both, late], {"node-1"}, "")["fd00:1:2:100::/64"] == machine
    for wrong in ("fd00::/8", "2001:db8:1::/48", "::1/128", "fe80::/64", "10.250.0.0/20", "nonsense"):
        assert list(plan_routes([with_ipv6(NODES[0], wrong)], {"node-1"}, "")) == ["10.240.0.0/20"]


def test_the_server_names_the_ranges_of_its_pods_and_nodes() -> None:
    node = server_node("10.241.0.0/20,10.112.0.0/20,fd00:1:2:1::/64,fd00:1:2:2::/64")
    routes = plan_routes([node], {"a"}, "10.0.0.1")
    assert set(routes) == {"10.241.0.0/20", "10.112.0.0/20", "fd00:1:2:1::/64", "fd00:1:2:2::/64"}
    assert set(routes.values()) == {Machine("10.0.0.1", "10.241.0.0/20")}


def test_a_node_cannot_claim_the_range_of_an_older_one() -> None:
    late = joined_node("c", "10.0.0.9", "10.240.0.0/20", created=5)
    assert plan_routes([late, *NODES], {"node-1"}, "")["10.240.0.0/20"].address == "10.0.0.2"
    assert "10.240.0.0/20" not in plan_routes([late, *NODES], {"a"}, "10.0.0.1")


def test_ranges_that_are_no_networks_of_a_machine_are_ignored() -> None:
    for wrong in ("0.0.0.0/0", "8.8.8.0/24", "10.0.0.0/8", "127.0.0.0/16", "nonsense", "192.168.1.0/24"):
        assert plan_routes([joined_node("a", "10.0.0.2", wrong)], {"node-1"}, "") == {}


def test_both_ends_of_a_tunnel_derive_the_same_hardware_address() -> None:
    assert tunnel_mac_address("10.240.16.0/20") == "0a:7e:0a:f0:10:00"
    assert tunnel_link_local_address("10.240.16.0/20") == "fe80::af0:1000"


def member_node(name: str, address: str, networks: str) -> View:
    annotations = {NETWORKS_ANNOTATION: networks, MACHINE_ADDRESS_ANNOTATION: address}
    return view({"kind": "Node", "metadata": {"name": name, "annotations": annotations}, "spec": {}, "status": {}})


def test_a_member_has_routes_to_the_members_on_other_machines_only() -> None:
    nodes = [
        member_node("own", "10.0.0.1", "10.255.240.0/20"),
        member_node("beside", "10.0.0.1", "10.255.224.0/20"),
        member_node("far", "10.0.0.2", "10.255.208.0/20"),
    ]
    assert plan_routes(nodes, {"own"}, "", "10.0.0.1") == {"10.255.208.0/20": Machine("10.0.0.2", "10.255.208.0/20")}
