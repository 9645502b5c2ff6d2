"""Which service ports the router serves, and which keep a socket in the daemon."""

from ipaddress import IPv4Network

import pytest

from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import STATE_FILE, RouterMode, RouterState, write_router_state
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.entry_rules import PlanScope
from orchestrator.network.proxy.service_ports import ExternalPolicy, Frontend, ServicePort
from orchestrator.network.router.services import RouterForwarding

LOWER, UPPER = IPv4Network("198.18.0.0/24"), IPv4Network("198.18.1.0/24")
ADDRESSES = RouterAddresses(LOWER, UPPER, range(30000, 32768), "127.16.0.9")
CLUSTER, POD = Frontend("TCP", "198.18.0.7", 80), Endpoint("198.18.1.5", 8080, pod=True)


class RecordingClient:
    def __init__(self, folder):
        self.folder, self.commands, self.get_addresses = folder, [], lambda: ADDRESSES
        write_router_state(folder, RouterState(RouterMode.ACTIVE))

    async def send_request(self, verb, body):
        self.commands.append(body.decode())
        return b""


@pytest.fixture
def client(tmp_path):
    return RecordingClient(tmp_path)


def build_ports(*frontends, endpoint=POD):
    return {
        key: ServicePort(key, "a/b", (endpoint,), external=None if key == CLUSTER else ExternalPolicy(CLUSTER))
        for key in frontends
    }


@pytest.mark.parametrize(
    ("addresses", "destination", "seen"),
    [
        (ADDRESSES, "127.16.0.9", "198.18.0.255"),
        (ADDRESSES._replace(services=UPPER, pods=LOWER), "127.16.0.9", "198.18.1.0"),
        (ADDRESSES, "127.18.0.7", "198.18.0.7"),
        (ADDRESSES, "192.0.2.1", "192.0.2.1"),
        (ADDRESSES._replace(node_alias=""), "127.18.0.7", ""),
        (ADDRESSES._replace(services=IPv4Network("10.0.0.0/16")), "127.0.0.1", ""),
    ],
)
def test_only_the_aliases_among_loopback_addresses_lead_to_the_router(addresses, destination, seen):
    assert addresses.translate_address(destination) == seen


async def test_a_node_port_has_a_rule_for_pods_and_a_socket_for_the_machine(client):
    forwarding, node_port = RouterForwarding(client), Frontend("TCP", "127.16.0.9", 30080)
    await forwarding.install_rules(build_ports(CLUSTER, node_port), {}, None)
    assert list(forwarding.list_sockets()) == [node_port]
    assert not forwarding.may_bypass_policies(forwarding.list_sockets()[node_port])
    await forwarding.install_rules({}, {}, PlanScope([node_port], ()))
    assert "delete element inet podium-services fronts { 198.18.0.255 . tcp . 30080 }" in client.commands[-1]
    assert not forwarding.list_sockets()


async def test_the_end_of_a_load_balancer_leaves_the_rule_of_its_cluster_ip(client):
    forwarding, balancer = RouterForwarding(client), Frontend("TCP", "127.18.0.7", 80)
    await forwarding.install_rules(build_ports(CLUSTER, balancer), {}, None)
    await forwarding.install_rules({}, {}, PlanScope([balancer], ()))
    assert len(client.commands) == 1


async def test_an_endpoint_on_the_machine_keeps_a_socket_that_all_pods_may_use(client):
    forwarding = RouterForwarding(client)
    await forwarding.install_rules(build_ports(CLUSTER, endpoint=Endpoint("127.0.0.1", 6443)), {}, None)
    assert not forwarding.may_bypass_policies(forwarding.list_sockets()[CLUSTER])
    assert forwarding.may_bypass_policies(build_ports(CLUSTER)[CLUSTER])
    assert CLUSTER.address not in client.commands[0]


async def test_pods_do_not_reach_the_socket_of_a_node_port_that_leads_to_the_machine_and_to_pods(client):
    forwarding, node_port = RouterForwarding(client), Frontend("TCP", "127.16.0.9", 30080)
    port = ServicePort(node_port, "a/b", (Endpoint("127.0.0.1", 6443), POD), external=ExternalPolicy(CLUSTER))
    await forwarding.install_rules({node_port: port}, {}, None)
    assert forwarding.list_sockets() == {node_port: port}
    assert f"198.18.0.255 . tcp . 30080 : {POD.address} . {POD.port}" in client.commands[0]
    assert "6443" not in client.commands[0]


@pytest.mark.parametrize("record", ['{"mode": "adopting"}', '{"mode": "unavailable"}', "damaged"])
async def test_sockets_serve_all_ports_until_the_router_is_active(client, record):
    (client.folder / STATE_FILE).write_text(record)
    forwarding = RouterForwarding(client)
    await forwarding.install_rules(build_ports(CLUSTER), {}, None)
    assert (list(forwarding.list_sockets()), client.commands) == ([CLUSTER], [])
    write_router_state(client.folder, RouterState(RouterMode.ACTIVE))
    forwarding.follow_container()
    await forwarding.install_rules(build_ports(CLUSTER), {}, None)
    assert not forwarding.list_sockets()
    assert POD.address in client.commands[0]
