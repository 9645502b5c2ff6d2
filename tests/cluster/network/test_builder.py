"""The addresses of the nodes of one machine."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from dns.rdatatype import RdataType

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host import addresses
from orchestrator.cluster.network.builder import NetworkBuilder, get_advertise_address
from orchestrator.cluster.network.dual_stack import NODES_SUBNET, derive_ipv6_subnet
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout, NetworkLayout, PodLayout
from orchestrator.cluster.network.machine_name import CurrentExternalAddress
from orchestrator.cluster.network.node_addresses import NodeAddresses
from orchestrator.network.dns.messages import Question
from orchestrator.network.dns.resolver import resolve_question
from orchestrator.network.dns.zone import Zone


def make_network(folder: Path, ranges: tuple[str, ...] = ("10.112.16.0/20",), **settings: Any) -> NetworkBuilder:
    config = ClusterConfig(data_dir=folder, runtime="docker", kernel=bool(ranges), **settings)
    return NetworkBuilder(
        config, ClusterNetwork(config), MachineLayout(NetworkLayout(True, *ranges), PodLayout("docker"))
    )


def test_each_node_of_a_machine_has_an_address(tmp_path: Path) -> None:
    network = make_network(tmp_path, nodes=2)
    assert [network.get_node_address(f"node-{number}") for number in (1, 2)] == ["10.112.16.1", "10.112.16.2"]


def test_nodes_of_a_member_are_counted_from_its_own_first(tmp_path: Path) -> None:
    network = make_network(tmp_path, nodes=2, member=3, members={3: "tcp://127.0.0.1:7003"})
    assert network.get_node_address("node-3-2") == "10.112.16.2"


def test_without_a_network_all_nodes_have_the_loopback_address(tmp_path: Path) -> None:
    network = make_network(tmp_path, (), nodes=2)
    assert network.get_node_address("node-2") == "127.0.0.1"


@pytest.mark.parametrize(
    ("host", "address"), [("127.0.0.1", "127.0.0.1"), ("192.0.2.7", "192.0.2.7"), ("0.0.0.0", "192.0.2.9")]
)
def test_node_ports_answer_where_the_api_server_does(
    host: str, address: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(addresses, "external_address", lambda: "192.0.2.9")
    network = make_network(tmp_path, listen=(host, 6443))
    assert get_advertise_address(ClusterConfig(listen=(host, 6443))) == address
    assert set(network.list_external_addresses()) == {"127.0.0.1", address, "10.112.16.1"}


@pytest.mark.parametrize(("host", "others"), [("192.0.2.7", []), ("0.0.0.0", ["2001:db8::9"])])
def test_node_ports_answer_by_ipv6_too(
    host: str, others: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(addresses, "find_external_ipv6_address", lambda: "2001:db8::9")
    assert make_network(tmp_path, listen=(host, 6443)).list_external_ipv6() == ()
    network = make_network(
        tmp_path, ("10.112.16.0/20", "fd00::/64"), listen=(host, 6443), service_cidr="10.96.0.0/12,fd00:10:96::/112"
    )
    assert network.list_external_ipv6() == ("::1", *others, "fd00::1")


class FakeLoopback:
    """The addresses of the loopback interface."""

    def __init__(self, *addresses: str) -> None:
        self.held = set(addresses)

    def link_lookup(self, ifname: str) -> list[int]:
        return [1]

    def get_addr(self, family: int, index: int) -> list[Any]:
        return [SimpleNamespace(get_attr=lambda name, address=address: address) for address in self.held]

    def addr(self, verb: str, address: str, **attributes: Any) -> None:
        (self.held.remove if verb == "del" else self.held.add)(address)


def test_a_node_gets_an_ipv6_address_that_programs_can_listen_at(tmp_path: Path) -> None:
    config = ClusterConfig(data_dir=tmp_path, service_cidr="10.96.0.0/12,fd00:10:96::/112")
    node_range, kernel = derive_ipv6_subnet(str(config.data_dir), NODES_SUBNET), FakeLoopback("::1", "fd00::7")
    assert node_range is not None
    nodes = NodeAddresses(str(tmp_path))
    for wanted in ([str(node_range[1]), str(node_range[2])], [str(node_range[1])], []):
        nodes._sync_ipv6_addresses(kernel, wanted)
        assert kernel.held == {"::1", "fd00::7", *wanted}, "those of others stay"


def test_the_name_of_the_machine_follows_its_address(monkeypatch: pytest.MonkeyPatch) -> None:
    zone = Zone({"host.docker.internal": CurrentExternalAddress("10.96.0.11")})
    for address in "192.0.2.9", "", "198.51.100.9":
        monkeypatch.setattr(addresses, "external_address", lambda address=address: address)
        reply = resolve_question(Question("host.docker.internal", RdataType.A), zone, "cluster.local")
        assert [record.data for record in reply.answers] == [address or "10.96.0.11"]
