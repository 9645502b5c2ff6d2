"""Routes and firewalls in the real kernel. Each test has a network namespace of its own."""

import asyncio
import os
import socket
import subprocess
from ipaddress import IPv4Network

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.conflicts import find_address_conflicts
from orchestrator.cluster.network.foreign_firewall import find_blocking_chains
from orchestrator.cluster.network.machine_ranges import build_reached_networks_annotation
from orchestrator.cluster.network.node_addresses import NodeAddresses
from orchestrator.machine_network.ranges import derive_owner_number
from orchestrator.machine_network.usage import Usage, is_local_address, read_used_networks
from orchestrator.network.proxy.addresses import RoutedAddresses
from orchestrator.network.routes.kernel import KernelRoutes
from orchestrator.network.routes.plan import Machine
from tests.e2e.binaries import needs_program
from tests.e2e.machines import require_namespaces
from tests.support.leak_guard import refuse_stray_packets

pytestmark = pytest.mark.slow


def run_script(script):
    subprocess.run(["sh", "-ec", script], check=True)


@pytest.fixture(autouse=True)
def namespace():
    """Moves this thread, from which new threads and programs inherit the namespace."""
    require_namespaces()
    from pyroute2 import netns

    name = f"pdk{os.getpid()}"
    run_script(f"ip netns add {name}; ip -n {name} link set lo up; ip -n {name} link add eth0 up type bridge")
    netns.pushns(name)
    yield
    netns.popns()
    run_script(f"ip netns delete {name}")


def test_addresses_routes_and_rules_count_but_routes_for_everything_else_do_not():
    run_script("""
    ip address add 10.1.0.2/24 dev eth0 noprefixroute; ip route add 10.240.0.0/16 dev eth0 table 51820
    for network in 0.0.0.0/0 0.0.0.0/1 8.0.0.0/5 10.0.0.0/8; do ip route add $network dev eth0; done
    ip rule add to 10.3.0.0/16 table 7; ip route add throw 10.4.0.0/16 table 52
    """)
    used = (entry for entry in read_used_networks() if entry.network.prefixlen < 32 and not entry.network.is_loopback)
    assert {str(entry.network): entry.usage for entry in used} == {
        **dict.fromkeys(("10.1.0.0/24", "10.240.0.0/16", "10.3.0.0/16"), Usage.REACHED),
        "10.4.0.0/16": Usage.RESERVED,
        "10.0.0.0/8": Usage.SUMMARY,
    }
    assert list(build_reached_networks_annotation().values()) == ["10.240.0.0/16"]


def test_nodes_take_only_their_addresses_and_find_their_range_again():
    network = asyncio.run(NodeAddresses("/one").prepare(3))
    assert asyncio.run(NodeAddresses("/one").prepare(2)) == network
    assert [is_local_address(str(network[number])) for number in (1, 2, 3)] == [True, True, False]
    other = asyncio.run(NodeAddresses("/two").prepare(1))
    asyncio.run(NodeAddresses("/one").release())
    assert (is_local_address(str(network[1])), is_local_address(str(other[1]))) == (False, True)
    run_script(f"ip route add {network[0]}/24 dev eth0")
    assert asyncio.run(NodeAddresses("/one").prepare(1)) != network


def test_the_route_of_a_whole_range_stays_until_the_addresses_of_services_are_known():
    run_script(f"ip route add local 10.96.0.0/12 dev lo proto 193 metric {derive_owner_number('/one')}")
    addresses = RoutedAddresses(owner="/one")
    asyncio.run(addresses.prepare())
    assert is_local_address("10.100.0.6")
    asyncio.run(addresses.set_addresses(["10.100.0.5"]))
    assert list(map(is_local_address, ("10.96.0.10", "10.100.0.5", "10.100.0.6"))) == [True, True, False]


def test_a_cluster_that_stops_leaves_shared_addresses_to_the_others():
    for owner in ("/one", "/two", "/one"):
        asyncio.run(RoutedAddresses(owner=owner).prepare())
    for owner, remains in (("/one", True), ("/two", False)):
        asyncio.run(RoutedAddresses(owner=owner).release())
        assert is_local_address("10.96.0.1") is remains


@needs_program("nft")
@pytest.mark.parametrize(
    ("rules", "blocks"),
    [
        ("tcp dport 23 drop", False),
        ("policy drop; iif lo accept", True),
        ("ct state established accept; counter reject", True),
        ("policy drop; ip saddr 10.0.0.0/8 tcp dport 22 accept", True),
        ("policy drop; ip saddr { 10.0.0.0/8, 192.0.2.1 } accept", False),
        ('policy drop; iifname "pd*" accept', False),
        ("policy drop; iifname vmap { lo : accept, pd0 : accept }", False),
        ("jump zones; reject", False),
    ],
)
def test_a_firewall_is_reported_if_it_refuses_by_default_and_does_not_admit_pods(rules, blocks):
    zones = 'set trusted { type ifname; elements = { "pd0" }; }; chain zones { iifname @trusted accept; }'
    run_script(f"nft 'table inet own {{ {zones}; chain in {{ type filter hook input priority 0; {rules}; }}; }}'")
    assert bool(list(find_blocking_chains("pd0", IPv4Network("10.240.0.0/20")))) is blocks


@needs_program("nft")
def test_the_leak_guard_refuses_missing_cluster_ips_and_leaves_nothing():
    run_script("ip address add 192.168.1.2/24 dev eth0; ip route add default via 192.168.1.1")
    with refuse_stray_packets(), pytest.raises(ConnectionRefusedError):
        socket.create_connection(("10.100.0.5", 80), timeout=5)
    assert subprocess.getoutput("nft list tables") == ""


def test_the_range_of_another_machine_in_a_local_network_is_a_conflict(tmp_path):
    def list_problems():
        return [str(conflict) for conflict in find_address_conflicts(ClusterConfig(tmp_path), read_used_networks())]

    run_script("ip address add 192.168.1.2/24 dev eth0")
    KernelRoutes(str(tmp_path)).replace({"10.240.16.0/20": Machine("192.168.1.3", "10.240.16.0/20")})
    assert list_problems() == []
    run_script("ip route add 10.240.0.0/15 dev eth0 table 52")
    [problem] = list_problems()
    assert "10.240.16.0/20 of another machine conflicts with this machine's network 10.240.0.0/15" in problem
