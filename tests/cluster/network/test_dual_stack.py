"""What real nodes need for a second IP family."""

from ipaddress import IPv6Network
from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.dual_stack import (
    check_dual_stack_support,
    enable_ipv6_forwarding,
    get_pod_ipv6_range,
)
from orchestrator.cluster.network.machine import ClusterNetwork
from orchestrator.cluster.network.node_addresses import NodeAddresses

DUAL_STACK_CIDR = "10.96.0.0/12,fd00:10:96::/112"


def get_node_ipv6_range(config):
    return NodeAddresses(str(config.data_dir)).ipv6


def make_config(folder: Path, **settings: str) -> ClusterConfig:
    return ClusterConfig(data_dir=folder, runtime="docker", **{"service_cidr": DUAL_STACK_CIDR, **settings})  # type: ignore[arg-type]


def test_each_cluster_has_ranges_of_its_own(tmp_path: Path) -> None:
    ranges = [
        find(make_config(tmp_path / name)) for name in ("a", "b") for find in (get_pod_ipv6_range, get_node_ipv6_range)
    ]
    assert len(set(ranges)) == 4
    assert all(
        network is not None and network.subnet_of(IPv6Network("fd00::/8")) and network.prefixlen == 64
        for network in ranges
    )
    named = make_config(tmp_path, pod_cidr="10.244.0.0/16,fd00:10:244::/64")
    assert get_pod_ipv6_range(named) == IPv6Network("fd00:10:244::/64")
    assert get_pod_ipv6_range(make_config(tmp_path, service_cidr="10.96.0.0/12")) is None


def test_what_the_machine_cannot_do_is_refused_at_the_start(tmp_path: Path) -> None:
    setting = tmp_path / "disable_ipv6"
    setting.write_text("0\n")
    check_dual_stack_support(make_config(tmp_path), routed=True, disabled=setting)
    with pytest.raises(ConfigError, match="two IP families need a daemon that runs as root"):
        check_dual_stack_support(make_config(tmp_path), routed=False, disabled=setting)
    small = make_config(tmp_path, pod_cidr="10.244.0.0/16,fd00:10:244::/120")
    with pytest.raises(ConfigError, match="podCIDR: expected an IPv6 network with at least as many addresses"):
        check_dual_stack_support(small, routed=True, disabled=setting)
    setting.write_text("1\n")
    with pytest.raises(ConfigError, match="IPv6 is disabled on this machine"):
        check_dual_stack_support(make_config(tmp_path), routed=True, disabled=setting)
    with pytest.raises(ConfigError, match="two IP families need a daemon that runs as root"):
        ClusterNetwork(make_config(tmp_path))
    single_stack = ClusterConfig(data_dir=tmp_path, runtime="docker", listen=("::1", 6443))
    with pytest.raises(ConfigError, match="pods reach the API by IPv4"):
        ClusterNetwork(single_stack)


def test_a_machine_that_forwards_still_listens_to_its_router_but_to_no_pod(tmp_path: Path) -> None:
    before = {
        "eth0": "1",
        "eth1": "0",
        "all": "1",
        "default": "1",
        "docker0": "1",
        "br-7": "1",
        "pd12": "1",
        "veth3": "1",
    }
    for interface, accept in before.items():
        (tmp_path / interface).mkdir()
        (tmp_path / interface / "accept_ra").write_text(accept)
    (tmp_path / "all/forwarding").write_text("0")
    enable_ipv6_forwarding(tmp_path)
    assert (tmp_path / "all/forwarding").read_text() == "1"
    assert {name: (tmp_path / name / "accept_ra").read_text() for name in before} == {**before, "eth0": "2"}
