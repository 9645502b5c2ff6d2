"""Who reaches whom, and with which source address."""

import json
import os
from ipaddress import IPv4Address

import pytest

from tests.e2e import workloads
from tests.e2e.binaries import needs_program
from tests.e2e.pod_network.site import DROPPED, HOST_PORT, MACHINE, NEIGHBOUR, PORT, REFUSED, build_policy, start_site

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="needs root"), needs_program("dockerd")]


@pytest.fixture(scope="module", params=["group", "podman", pytest.param("root", marks=pytest.mark.nightly)])
def site(request):
    with start_site(request.param) as site:
        site.run("podium up -d --runtime docker")
        site.deploy()
        yield site


@pytest.fixture
def policies(site):
    yield
    site.run("podium delete networkpolicies --all")
    site.expect("server", "client", site.server, PORT)


def list_external_frontends(site):
    balancer = site.service["status"]["loadBalancer"]["ingress"][0]
    return [(site.node, site.node_port), (balancer["ip"], balancer.get("ports", [{"port": 80}])[0]["port"])]


@pytest.mark.parametrize("udp", [False, True])
def test_a_pod_sees_its_client_directly_and_through_a_service(site, udp):
    assert site.connect("client", site.server, PORT, udp=udp) == f"server {site.client}"
    assert site.connect("client", site.cluster_ip, 80, udp=udp) == f"server {site.client}"
    assert site.connect("server", site.cluster_ip, 80, udp=udp).startswith("server")


def test_a_service_refuses_what_its_pod_refuses(site):
    assert site.connect("client", site.cluster_ip, 81) == REFUSED
    assert site.connect("client", site.cluster_ip, 82) == REFUSED


def test_pods_and_the_machine_reach_node_ports_and_load_balancers_at_the_same_addresses(site):
    for frontend in list_external_frontends(site):
        site.expect("server", "client", *frontend)
        site.expect("server", "machine", *frontend)
    site.expect("server", "machine", "127.0.0.1", site.node_port)
    assert site.connect("client", "127.0.0.1", site.node_port) == REFUSED


def test_pods_reach_other_machines_and_are_reached_at_host_ports(site):
    assert site.connect("client", NEIGHBOUR, PORT) == f"neighbour {MACHINE}"
    site.expect("machine", "client", MACHINE, PORT)
    site.expect("server", "neighbour", MACHINE, HOST_PORT)
    site.expect("server", "machine", MACHINE, HOST_PORT)


def test_a_udp_flow_follows_the_endpoints_of_a_service_without_a_selector(site):
    site.apply(workloads.service("manual", selector=None, ports=[{"port": 80, "protocol": "UDP"}]))
    cluster_ip = site.get("service/manual")["spec"]["clusterIP"]
    for name, address in (("server", site.server), ("neighbour", NEIGHBOUR), ("client", site.client)):
        subset = {"addresses": [{"ip": address}], "ports": [{"port": PORT, "protocol": "UDP"}]}
        site.apply({"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "manual"}, "subsets": [subset]})
        site.expect(name, "client", cluster_ip, 80, udp=True, keep="flow")


def test_an_ingress_policy_stops_pods_at_every_address_but_not_the_machine(site, policies):
    site.apply(build_policy("server", "Ingress"))
    site.expect(DROPPED, "client", site.server, PORT)
    for frontend in list_external_frontends(site):
        assert site.connect("client", *frontend) == DROPPED
        site.expect("server", "machine", *frontend)
    assert site.connect("client", site.server, PORT, ignores_routes=True) == DROPPED
    site.expect("neighbour", "server", NEIGHBOUR, PORT)
    site.apply(build_policy("server", "Ingress", ingress=[{"from": [{"podSelector": {}}]}]))
    for frontend in list_external_frontends(site):
        site.expect("server", "client", *frontend)


def test_an_egress_policy_restricts_other_machines_but_not_the_own_machine(site, policies):
    site.apply(build_policy("client", "Egress"))
    site.expect(DROPPED, "client", site.cluster_ip, 80)
    assert site.connect("client", NEIGHBOUR, PORT) == DROPPED
    site.expect("neighbour", "server", NEIGHBOUR, PORT)
    site.expect("machine", "client", MACHINE, PORT)
    site.apply(build_policy("client", "Egress", egress=[{"to": [{"ipBlock": {"cidr": f"{NEIGHBOUR}/32"}}]}]))
    site.expect("neighbour", "client", NEIGHBOUR, PORT)


def test_without_policies_each_datagram_and_broadcast_arrives_once(site):
    attempts = {name: attempt for name, attempt in site.list_detours().items() if "IPv6" not in name}
    assert site.find_deliveries("client", "server", attempts) == sorted(attempts)


@pytest.mark.parametrize(("pod", "direction"), [("server", "Ingress"), ("client", "Egress")])
def test_no_socket_option_or_kind_of_address_bypasses_a_policy(site, policies, pod, direction):
    site.apply(build_policy(pod, direction))
    site.expect(DROPPED, "client", site.server, PORT)
    node_port = {"host": site.node, "port": site.service["spec"]["ports"][1]["nodePort"]}
    attempts = site.list_detours() | {"node port": node_port | {"options": {"SO_DONTROUTE": 1}}}
    assert site.find_deliveries("client", "server", attempts) == []
    assert site.find_deliveries("client", "client", {"own": {"host": "239.1.1.1"}}) == ["own"]


def test_a_policy_applies_at_an_external_address_that_the_node_has(site, policies):
    if site.setup == "podman":
        pytest.skip("the node has a loopback address")
    ports = [{"port": 8080, "targetPort": PORT}]
    site.apply(workloads.service("external", selector={"app": "server"}, externalIPs=[site.node], ports=ports))
    site.expect("server", "client", site.node, 8080)
    site.apply(build_policy("server", "Ingress"))
    site.expect(DROPPED, "client", site.server, PORT)
    assert site.connect("client", site.node, 8080) == DROPPED
    site.expect("server", "machine", site.node, 8080)
    site.run("podium delete service external")


def test_an_egress_policy_applies_to_the_container_port_of_a_host_port_but_not_to_its_replies(site, policies):
    attempts = {"from the port": {"host": NEIGHBOUR, "from_server": True}}
    site.apply(build_policy("server", "Egress"))
    site.expect(DROPPED, "server", NEIGHBOUR, PORT)
    assert site.find_deliveries("server", "neighbour", attempts) == []
    site.expect("server", "neighbour", MACHINE, HOST_PORT)
    site.apply(build_policy("server", "Egress", egress=[{}]))
    site.expect("neighbour", "server", NEIGHBOUR, PORT)
    assert site.find_deliveries("server", "neighbour", attempts) == list(attempts)


def run_pod_that_sends_at_once(site, name):
    """The pod sends its name to the neighbour and to ``server``, and ends."""
    pod = site.build_pod(name)
    script = f"for to in {NEIGHBOUR, site.server}: socket.socket(type=2).sendto(b'{name}', (to, {PORT}))"
    pod["spec"]["containers"][0]["command"] = ["/usr/bin/python3", "-c", f"import socket\n{script}"]
    pod["spec"]["restartPolicy"] = "Never"
    site.apply(pod)


def list_receivers(site, name):
    site.run(
        f"podium wait pod/{name} --for jsonpath={{.status.phase}}=Succeeded --timeout 2m; podium delete pod {name}"
    )
    return [agent for agent in ("neighbour", "server") if name in json.loads(site.call(agent, "list_datagrams"))]


def test_a_new_pod_is_isolated_from_its_first_packet_whatever_the_router_knows_by_arp(site, policies):
    site.apply(build_policy("isolated", "Egress"))
    run_pod_that_sends_at_once(site, "free")
    assert list_receivers(site, "free") == ["neighbour", "server"]
    if site.setup != "root":
        pid = site.get_router_pid()
        following = [IPv4Address(site.server) + number for number in range(1, 20)]
        unused = [address for address in following if str(address) != site.client]
        entries = (f"neigh replace {address} dev eth0 lladdr 02:00:00:00:00:01" for address in unused)
        site.run_as_root("".join(f"nsenter -n -t {pid} ip {entry}\n" for entry in entries))
    run_pod_that_sends_at_once(site, "isolated")
    try:
        assert list_receivers(site, "isolated") == []
    finally:
        if site.setup != "root":
            site.run_as_root(f"nsenter -n -t {pid} ip neigh flush nud permanent dev eth0")


@pytest.mark.nightly
def test_an_isolated_pod_waits_for_a_slow_update_of_the_rules(site, policies):
    site.apply(build_policy("late", "Egress"))
    pid = site.run_as_root("pgrep -f 'nftables/worker.py$'").strip() if site.setup == "root" else site.get_router_pid()
    site.run_as_root(f"kill -STOP {pid}")
    try:
        run_pod_that_sends_at_once(site, "late")
        message = site.machine.wait("podium get pod late -o jsonpath='{..waiting.message}'")
        assert message.startswith("the NetworkPolicies cannot be applied")
    finally:
        site.run_as_root(f"kill -CONT {pid}")
    assert list_receivers(site, "late") == []


def test_an_egress_policy_follows_the_addresses_of_the_machine(site, policies):
    old, new = "192.0.2.20", "192.0.2.21"
    site.apply(build_policy("client", "Egress"))
    site.expect(DROPPED, "client", NEIGHBOUR, PORT)
    site.run_as_root(f"ip address add {old}/24 dev eth0")
    site.expect("machine", "client", old, PORT)
    site.run_as_root(f"""
        ip address del {old}/24 dev eth0; ip address add {new}/24 dev eth0
        ip -n neighbour address add {old}/24 dev eth0""")
    site.expect("machine", "client", new, PORT)
    site.expect("neighbour", "server", old, PORT)
    assert site.connect("client", old, PORT) == DROPPED


def test_a_pod_with_its_own_routing_rules_answers_through_its_service(site):
    ports = [{"name": name, "port": 80, "targetPort": PORT, "protocol": name.upper()} for name in ("tcp", "udp")]
    pod = site.build_pod("vpn", securityContext={"capabilities": {"add": ["NET_ADMIN"]}})
    site.apply(pod, workloads.service("vpn", ports=ports))
    cluster_ip = site.get("service/vpn")["spec"]["clusterIP"]
    site.expect("vpn", "client", cluster_ip, 80)
    site.run_as_root(f"""nsenter -n -t $(pgrep -of 'agent.py [v]pn') sh -e <<'END'
        ip route add 198.51.100.0/24 via $(ip route show default | cut -d' ' -f3)
        ip rule add lookup main suppress_prefixlength 0
        ip rule add pref 98 to {site.client} lookup main
        {"" if site.setup == "podman" else "ip route add $(ip route show default) table 128; ip rule add lookup 128"}
END""")
    for udp in (False, True):
        assert site.connect("client", cluster_ip, 80, udp=udp) == f"vpn {site.client}"
    site.expect("server", "vpn", site.cluster_ip, 80)
    site.expect("machine", "vpn", MACHINE, PORT)
    site.run("podium delete pod/vpn service/vpn --now")


def test_pods_reach_ingresses_at_the_address_of_their_node(site, policies):
    site.run("podium create ingress web --rule 'web.test/*=server:80'")
    [entry] = json.loads(site.machine.wait("podium get ingress web -o jsonpath='{.status.loadBalancer.ingress}'"))
    port = entry.get("ports", [{"port": 80}])[0]["port"]
    request = "GET / HTTP/1.1\r\nHost: other.test\r\n\r\n"
    site.expect("HTTP/1.1 404", "client", site.node, port, message=request)
    if site.setup != "podman":
        return
    site.apply(build_policy("client", "Egress"))
    site.expect(DROPPED, "client", site.node, port, message=request)
    site.run(f"podman kill {site.router}")
    site.expect("HTTP/1.1 404", "server", site.node, port, message=request)
    assert site.connect("client", site.node, port, message=request) == DROPPED
    site.apply(build_policy("client", "Egress", egress=[{"to": [{"ipBlock": {"cidr": f"{site.node}/32"}}]}]))
    site.expect("HTTP/1.1 404", "client", site.node, port, message=request)
    assert site.connect("client", site.server, PORT) == DROPPED


@pytest.mark.nightly
def test_a_policy_that_exceeds_a_netlink_buffer_is_enforced(site, policies):
    peers = [{"ipBlock": {"cidr": f"198.18.{number // 250}.{number % 250}/32"}} for number in range(3000)]
    site.apply(build_policy("client", "Egress", egress=[{"to": [*peers, {"podSelector": {}}]}]))
    site.expect(DROPPED, "client", NEIGHBOUR, PORT)
    site.expect("server", "client", site.server, PORT)
    assert site.connect("client", NEIGHBOUR, PORT) == DROPPED


@pytest.mark.parametrize("is_killed", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_connections_and_policies_outlive_the_daemon(site, policies, is_killed):
    def check_traffic():
        assert site.connect("client", site.cluster_ip, 80, keep=f"open-{is_killed}") == f"server {site.client}"
        assert site.connect("client", site.cluster_ip, 80) == f"server {site.client}"
        assert site.connect("server", site.client, PORT) == DROPPED

    site.apply(build_policy("client", "Ingress"))
    site.expect(DROPPED, "server", site.client, PORT)
    check_traffic()
    site.kill_daemon() if is_killed else site.run("podium down --keep-containers")
    check_traffic()
    assert "NetworkPolicies" not in site.run("podium up -d")
    check_traffic()


def test_a_router_that_dies_is_replaced_and_lets_no_forbidden_packet_pass(site, policies):
    if site.setup == "root":
        pytest.skip("root needs no router")
    site.apply(build_policy("server", "Egress"))
    site.expect(DROPPED, "server", site.client, PORT)
    site.run(f"{site.engine} kill {site.router}")
    for _ in range(40):
        is_replaced = site.connect("client", site.cluster_ip, 80).startswith("server")
        assert site.connect("server", site.client, PORT) in (DROPPED, "OSError")
        if is_replaced:
            break
    assert is_replaced
    assert site.connect("server", NEIGHBOUR, PORT) == DROPPED
