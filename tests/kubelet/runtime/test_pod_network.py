"""The Docker network of a cluster that other machines can join."""

import ipaddress
from pathlib import Path

import msgspec

from orchestrator.kubelet.runtime.docker.network.pod_network import (
    TENTATIVE,
    DockerNetwork,
    network_spec,
    skip_duplicate_address_detection,
)
from orchestrator.kubelet.runtime.docker.network.resolv_conf import add_resolv_conf_mount, write_resolv_conf
from orchestrator.kubelet.runtime.docker.specification import build_sandbox_spec
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Mount, SandboxConfig

NETWORK = DockerNetwork("podium-abc", "pdabc", ipaddress.IPv4Network("10.240.16.0/20"))
POD = SandboxConfig("uid", "default", "web", 0, dns_servers=("10.96.0.10",), dns_searches=("default.svc",))
CONTAINER = ContainerConfig("c", 0, "nginx", "sha256:1")


def test_the_network_has_the_range_and_the_bridge_of_the_cluster() -> None:
    spec = network_spec(NETWORK, 20)
    assert spec["IPAM"] == {"Config": [{"Subnet": "10.240.16.0/20", "Gateway": "10.240.16.1"}]}
    assert spec["Options"] == {"com.docker.network.bridge.name": "pdabc"}


def test_it_has_a_range_of_each_family_in_clusters_with_two() -> None:
    spec = network_spec(NETWORK._replace(ipv6=ipaddress.IPv6Network("fd00:1::/64")), 28)
    assert spec["EnableIPv6"]
    assert spec["IPAM"]["Config"][1] == {"Subnet": "fd00:1::/64", "Gateway": "fd00:1::1"}
    assert spec["Options"]["com.docker.network.bridge.gateway_mode_ipv6"] == "nat-unprotected"
    assert "EnableIPv6" not in network_spec(NETWORK, 28)


class FakeAddress(dict[str, int]):
    def get_attr(self, name: str) -> str:
        return "fd00:1::1"


class FakeNetlink:
    def __init__(self, flags: int) -> None:
        self.flags = flags
        self.calls: list[tuple[str, int]] = []

    def link_lookup(self, ifname: str) -> list[int]:
        return [7]

    def get_addr(self, family: int, index: int) -> list[FakeAddress]:
        return [FakeAddress(flags=self.flags)]

    def addr(self, verb: str, flags: int = 0, **place: object) -> None:
        self.calls.append((verb, flags))


def test_the_bridge_has_its_address_before_the_first_pod() -> None:
    for flags, calls in ((0x80, []), (0x80 | TENTATIVE, [("del", 0), ("add", 2)])):
        netlink = FakeNetlink(flags)
        skip_duplicate_address_detection(netlink, "pdabc", ipaddress.IPv6Network("fd00:1::/64"))
        assert netlink.calls == calls


def test_newer_engines_are_configured_to_let_other_machines_in() -> None:
    assert network_spec(NETWORK, 28)["Options"]["com.docker.network.bridge.gateway_mode_ipv4"] == "nat-unprotected"


def test_pods_join_it_unless_they_have_the_network_of_the_node() -> None:
    assert build_sandbox_spec("owner", POD, "podium-abc")["HostConfig"]["NetworkMode"] == "podium-abc"
    of_node = msgspec.structs.replace(POD, host_network=True)
    assert build_sandbox_spec("owner", of_node, "podium-abc")["HostConfig"]["NetworkMode"] == "host"
    assert "NetworkMode" not in build_sandbox_spec("owner", POD)["HostConfig"]


def test_containers_see_the_name_servers_of_the_pod(tmp_path: Path) -> None:
    assert add_resolv_conf_mount(CONTAINER, tmp_path) is CONTAINER
    write_resolv_conf(tmp_path, POD)
    mounts = add_resolv_conf_mount(CONTAINER, tmp_path).mounts
    assert [mount.target for mount in mounts] == ["/etc/resolv.conf"]
    assert Path(mounts[0].source).read_text() == "nameserver 10.96.0.10\nsearch default.svc\n"
    own = msgspec.structs.replace(CONTAINER, mounts=(Mount("/mine", "/etc/resolv.conf"),))
    assert add_resolv_conf_mount(own, tmp_path) is own
